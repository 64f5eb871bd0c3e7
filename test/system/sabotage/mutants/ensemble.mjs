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

const staleServer = [{ test: 'metadata/zookeeper/quorum/stale-server.test.ts' }]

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
  {
    name: 'a controller confirms its lease with a sync and a read',
    history: 'ZooKeeper’s sync asks no follower, so a leader without a quorum returns stale data',
    rule: 'ZK-4',
    edits: [
      {
        file: 'metadata/zookeeper/quorum/election.ts',
        find: "await zk.multi([{ op: 'check', path: paths.controllerEpoch, version: epochVersion }])",
        replace: 'await zk.sync(paths.controllerEpoch); if (!(await isLatestElection(zk, epochVersion))) return false',
      },
    ],
    detectors: staleServer,
  },
  {
    name: 'a broker takes a stale ZooKeeper server for a restored ensemble',
    history: 'ZooKeeper’s sync asks no follower, so a leader without a quorum returns stale data',
    rule: 'ZK-2',
    edits: [
      {
        file: 'metadata/zookeeper/quorum/zookeeper-observer.ts',
        find: "await zk.multi([{ op: 'check', path: paths.activeController, version: -1 }])",
        replace: 'await zk.sync(paths.activeController)',
      },
    ],
    detectors: staleServer,
  },
]
