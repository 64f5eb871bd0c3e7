// Bugs in eligible leader replicas (ELR, KIP-966), which decide the leader when the ISR is empty.
const replication = (seeds, overrides) => ({ simulation: 'replication', seeds, ...(overrides === undefined ? {} : { overrides }) })

/** Brokers often restart with lost records. */
const losses = { isLossy: true, crashes: 0.2, minIsr: 2, brokers: 3, produceEveryMs: 10 }

const change = 'controller/state/partitions/partition-change.ts'

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const eligibleMutants = [
  {
    name: 'the last replica standing leads again despite data loss',
    history:
      'KIP-966, and the README of redpanda-data/kafka-fsync: a local loss of unflushed records becomes global when the others truncate to match',
    rule: 'REP-11',
    edits: [
      {
        file: 'controller/state/brokers/broker-registration.ts',
        find: 'return context.version >= 3 && existing.epoch === request.previousBrokerEpoch',
        replace: 'return context.version >= 0 || existing.epoch === request.previousBrokerEpoch',
      },
    ],
    detectors: [replication(200), replication(500, losses)],
  },
  {
    name: 'a replica that lost records leaves the ISR but stays in the ELR',
    history: 'KIP-966: the ELR may contain only replicas that lost nothing',
    rule: 'REP-11',
    edits: [{ file: change, find: ' && !isr.includes(replica) && !lossy.includes(replica)', replace: ' && !isr.includes(replica)' }],
    detectors: [replication(200), replication(500, losses)],
  },
  {
    name: 'the last known leader is elected automatically',
    history: 'Kafka’s PartitionChangeBuilder.canElectLastKnownLeader: an unclean election although unclean elections are disabled',
    rule: 'REP-11',
    edits: [
      {
        file: change,
        find: 'uncleanLeader(partition, goal, election, context) : soleReplica(goal, context)',
        replace:
          'uncleanLeader(partition, goal, election, context) : goal.isr.length + goal.elr.length === 0 && context.isActive(partition.lastKnownElr[0]) ? partition.lastKnownElr[0] : soleReplica(goal, context)',
      },
    ],
    detectors: [{ test: 'controller/state/partitions/eligible-leaders.test.ts' }, { test: 'controller/state/simulation.test.ts' }],
  },
  {
    name: 'a replica joins the ELR although the ISR is large enough to commit',
    history: 'KIP-966: it lacks the records that were acknowledged after it left the ISR',
    rule: 'REP-11',
    edits: [
      {
        file: change,
        find: 'if (!context.elrEnabled || canCommit(isr, replicas, context) ||',
        replace: 'if (!context.elrEnabled ||',
      },
      { file: change, find: 'elected.unclean || canCommit(isr, goal.replicas, context)', replace: 'elected.unclean' },
    ],
    detectors: [replication(200)],
  },
  {
    name: 'a replica does not join the ELR when the ISR is too small to commit',
    history: 'KAFKA-12241: the ISR shrinks to a leader with a failing disk, then its directory fails, and no replica is electable',
    rule: 'REP-15',
    edits: [
      {
        file: change,
        find: 'new Set([...partition.eligibleLeaderReplicas, ...partition.isr])',
        replace: 'new Set(partition.eligibleLeaderReplicas)',
      },
    ],
    detectors: [{ test: 'controller/state/partitions/eligible-leaders.test.ts' }],
  },
  {
    name: 'a replica stays in the ELR after its directory fails',
    history: 'KIP-858 with KIP-966: the records in that directory are lost',
    rule: 'REP-11',
    edits: [
      {
        file: 'controller/state/brokers/fencing.ts',
        find: '    lossy: [broker],\n    bumpEpoch: true,\n',
        replace: '    bumpEpoch: true,\n',
      },
    ],
    detectors: [{ test: 'controller/state/partitions/eligible-leaders.test.ts' }],
  },
]
