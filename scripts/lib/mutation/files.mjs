// The files that `npm run mutate` mutates: pure code whose mistakes can destroy data.
//
// Each has the test files that must kill its mutants. Every survivor runs all tests that cover it, so list only quick unit tests. They must
// pass in any order; docs/internals/mutation-testing.md lists the parts of node:test that they may use.

/** @type {Record<string, string[]>} */
export const testsByFile = {
  'src/broker/replication/follower-progress.ts': ['src/broker/replication/follower-progress.test.ts'],
  'src/broker/replication/truncation.ts': ['src/broker/replication/truncation.test.ts'],
  'src/broker/retention/agreed-limits.ts': ['src/broker/retention/agreed-limits.test.ts'],
  'src/broker/tiered-storage/topics/stored-offsets.ts': ['src/broker/tiered-storage/topics/stored-offsets.test.ts'],
  'src/controller/state/unclean-recovery/compare-logs.ts': ['src/controller/state/unclean-recovery/unclean-recovery.test.ts'],
}
