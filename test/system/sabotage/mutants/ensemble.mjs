// Bugs in ZooKeeper mode.

/** Controllers are repeatedly deposed without noticing. */
const replaced = {
  quorum: 'zookeeper',
  ensemble: {
    servers: 3,
    sessionMs: 1_000,
    tickMs: 250,
    electionMs: 50,
    lagMsMax: 60,
    faults: ['sessionExpiry', 'isolateFromEnsembleOneWay', 'isolateFromEnsemble', 'ensembleLag', 'controllerRemoved', 'controllerRemoved'],
    pauseMsMax: 600,
    faultMsMax: 2_000,
  },
  faults: ['resets'],
  nodes: 3,
  classicMembers: 0,
  consumerMembers: 0,
  hasAdmin: true,
  diskDelayMs: 0,
  healsInTwoSteps: false,
  faultsMs: 8_000,
  pauseMsMax: 1_800,
  producers: 1,
  readers: 1,
  durable: false,
}

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const ensembleMutants = [
  {
    name: 'a deposed controller keeps writing to ZooKeeper',
    history: 'KAFKA-6082: a zombie controller overwrites its successor’s decisions',
    rule: 'ZK-3',
    edits: [
      {
        file: 'metadata/zookeeper/quorum/znode-writer.ts',
        find: "{ op: 'check', path: paths.controllerEpoch, version: this.epochVersion }",
        replace: "{ op: 'check', path: paths.controllerEpoch, version: -1 }",
      },
      {
        file: 'metadata/zookeeper/quorum/znode-writer.ts',
        find: "{ op: 'set', path: paths.log, data, version: multi.versionAfter - 1 }",
        replace: "{ op: 'set', path: paths.log, data, version: -1 }",
      },
    ],
    detectors: [{ simulation: 'cluster', seeds: 40, overrides: replaced }],
  },
]
