// Bugs that mix two histories in one bucket, or that delete the last intact copy of a record.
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
    edits: [
      { file: 'broker/tiered-storage/ownership/bucket-owner.ts', find: 'if (kept.length > 0 && stamp', replace: 'if (false && stamp' },
    ],
    detectors: [histories({ event: 'rollback', takeOvers: 1, deletion: 'retention' })],
  },
  {
    name: 'a replica deletes a segment whose remote data is corrupt',
    history: 'Only the size of the data object was checked before a local deletion',
    rule: 'TS-13',
    edits: [
      {
        file: 'broker/tiered-storage/local-retention.ts',
        find: 'if (bytes === null) throw',
        replace: 'if (bytes === null) continue\nif (false) throw',
      },
    ],
    detectors: [
      { simulation: 'tiered storage', seeds: 20, overrides: { nodes: 1, nodeFaults: [], hasLateDamage: true, localRetentionMs: 1000 } },
    ],
  },
  {
    name: 'a former leader keeps its findings of corrupt downloads',
    history: 'Found by simulation: as a follower, it never verified those copies again, and never deleted its local segments',
    rule: 'TS-13',
    edits: [
      {
        file: 'broker/tiered-storage/remote-damage.ts',
        find: 'if (this.unstored.get(id) === finding) this.unstored.delete(id)',
        replace: 'if (finding === null) this.unstored.delete(id)',
      },
    ],
    detectors: [{ test: 'broker/tiered-storage/remote-log-manager.test.ts' }],
  },
  {
    name: 'a rebuild trusts an earlier corrupt download',
    history: 'Found by simulation: the follower never read the intact segment again, and set its records aside for an operator',
    rule: 'D-3',
    edits: [{ file: 'broker/tiered-storage/rebuild-check.ts', find: 'overlaps(segment, range)', replace: 'false' }],
    detectors: [{ test: 'broker/tiered-storage/remote-log-manager.test.ts' }],
  },
]
