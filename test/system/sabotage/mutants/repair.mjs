// Bugs in automatic replica repair and balancing.

/** One edit in the controller, which the repair simulation must detect. */
const edit = (file, find, replace) => ({
  edits: [{ file: `controller/state/${file}`, find, replace }],
  detectors: [{ simulation: 'cluster', seeds: 60, overrides: { workload: 'repair' } }],
})

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const repairMutants = [
  {
    name: 'a move drops the old replica before the new one is in sync',
    history: 'Balancing would leave healthy partitions with two copies',
    rule: 'MOVE-1',
    ...edit('partitions/next-assignment.ts', "if (!ongoing.adding.every((id) => isr.includes(id))) return 'copying'", ''),
  },
  {
    name: 'a move ignores the repair delay',
    history: 'Every restart would copy all replicas of the broker',
    rule: 'MOVE-2',
    ...edit('repair/missing-brokers.ts', 'unplanned.filter((id) => this.forMs(id) >= repairDelayMs)', 'unplanned'),
  },
  {
    name: 'a move waits for a lost target',
    history: "Kafka's reassignments wait for a dead target until an operator cancels them",
    rule: 'MOVE-3',
    ...edit('repair/cancellations.ts', 'missing.lost.has(target) || missing.forMs(target) >= targetMissingMsMax', 'false'),
  },
]
