// Bugs in eligible leader replicas (ELR, KIP-966), which decide the leader when the ISR is empty.
const replication = (seeds, overrides) => ({ simulation: 'replication', seeds, ...(overrides === undefined ? {} : { overrides }) })

/** Brokers often restart with lost records. */
const losses = { isLossy: true, crashes: 0.2, minIsr: 2, brokers: 3, produceEveryMs: 10 }

const change = 'controller/state/partitions/partition-change.ts'
const election = 'controller/state/partitions/leader-election.ts'
const lists = 'controller/state/partitions/complete-replicas.ts'

/** The detectors must notice the loss itself. */
const withoutAssertion = { file: change, find: 'if (problem !== null)', replace: 'if (false)' }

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
    edits: [{ file: lists, find: ' && !losesData(target, id)', replace: '' }, withoutAssertion],
    detectors: [replication(200), replication(500, losses)],
  },
  {
    name: 'the last known leader is elected automatically',
    history: 'Kafka’s PartitionChangeBuilder.canElectLastKnownLeader: an unclean election although unclean elections are disabled',
    rule: 'REP-11',
    edits: [
      {
        file: election,
        find: 'if (facts.replicas.length > 1) return awaitsReplica',
        replace:
          "if (facts.replicas.length > 1) return cluster.isActive(facts.lastKnownElr[0]) ? { situation: 'out-of-sync-replica', leader: facts.lastKnownElr[0] } : awaitsReplica",
      },
    ],
    detectors: [{ test: 'controller/state/partitions/eligible-leaders.test.ts' }, { test: 'controller/state/simulation.test.ts' }],
  },
  {
    name: 'a replica joins the ELR although the ISR is large enough to commit',
    history: 'KIP-966: it lacks the records that were acknowledged after it left the ISR',
    rule: 'REP-11',
    edits: [
      { file: lists, find: '!context.elrEnabled || canCommit(isr, replicas, context.minIsr)', replace: '!context.elrEnabled' },
      withoutAssertion,
    ],
    detectors: [replication(200)],
  },
  {
    name: 'a replica does not join the ELR when the ISR is too small to commit',
    history: 'KAFKA-12241: the ISR shrinks to a leader with a failing disk, then its directory fails, and no replica is electable',
    rule: 'REP-15',
    edits: [
      {
        file: lists,
        find: 'distinct([...partition.eligibleLeaderReplicas, ...partition.isr])',
        replace: 'partition.eligibleLeaderReplicas',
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
