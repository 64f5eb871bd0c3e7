// Bugs that mix two histories in one bucket.
const histories = (overrides) => ({ simulation: 'tiered storage', seeds: 20, overrides: { nodes: 1, ...overrides } })

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const tieredStorageMutants = [
  {
    name: "a rolled-back cluster sees the abandoned history's objects",
    history: 'Both runs had the same leader epochs, so consumers got the abandoned records',
    rule: 'TS-10',
    edits: [{ file: 'log/remote/history-view.ts', find: 'return stamp === null || isInLineage(lineage, stamp)', replace: 'return true' }],
    detectors: [histories({ event: 'rollback' })],
  },
  {
    name: "a copy ignores its original's claims",
    history: "A copy with a short retention deleted the original's segments",
    rule: 'TS-11',
    edits: [
      {
        file: 'metadata/bucket-ownership.ts',
        find: 'it.generation >= ownership.generation',
        replace: 'it.generation > ownership.generation',
      },
    ],
    detectors: [histories({ event: 'copy' })],
  },
  {
    name: 'a new owner deletes the segments that it shares with the displaced history',
    history: 'The displaced history must stay restorable until an operator discards it',
    rule: 'TS-10',
    edits: [{ file: 'broker/tiered-storage/ownership/bucket-owner.ts', find: 'return kept.length > 0 &&', replace: 'return false &&' }],
    detectors: [histories({ event: 'rollback', takeOvers: 1, deletion: 'retention' })],
  },
]
