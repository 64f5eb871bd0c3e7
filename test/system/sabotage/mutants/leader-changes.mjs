// Bugs in planned changes of a leader, and in its reaction to a stalled disk. Each name states the bug.

const leadership = 'broker/replication/leadership.ts'
const stallRule = 'broker/fitness/stall-rule.ts'
const replicaTest = { test: 'broker/replication/partition-replica.test.ts' }
const shutdownTest = { test: 'broker/cluster-tests/operations/acks-one-shutdown.test.ts' }

const plannedWork = (step, overrides) => ({
  simulation: 'planned-work',
  seeds: 12,
  overrides: { steps: [step, step, step], replicationFactor: 2, replicationDelayMs: 25, ...overrides },
})
const stalledDisks = (fault, overrides) => ({ simulation: 'stalled-disks', seeds: 8, overrides: { fault, nodes: 4, ...overrides } })
const roundTrip = 'As in Kafka, the successor lacked the records of the last replication round trip'

/** @type {readonly import('../mutants.mjs').Mutant[]} */
export const leaderChangeMutants = [
  {
    name: 'a shutdown ignores the records of earlier leaders',
    history: 'A leader that had restarted was stopped again, and 8 of 200 records remained',
    rule: 'REP-18',
    edits: [
      {
        file: leadership,
        find: 'Math.max(this.acks.acknowledgedOffset, this.acks.inheritedOffset)',
        replace: 'this.acks.acknowledgedOffset',
      },
    ],
    detectors: [shutdownTest],
  },
  {
    name: 'a drain does not wait for the backlog of a follower',
    history: 'A follower stays in the ISR for seconds while it is behind',
    rule: 'REP-18',
    edits: [{ file: 'broker/replicas/leader-transfer.ts', find: 'if (!replica.isReadyForTransfer) return false', replace: 'void replica' }],
    detectors: [shutdownTest],
  },
  {
    name: 'a stalled follower counts itself among the members that stay',
    history: 'Its withdrawal would take the ISR below the minimum',
    rule: 'LIVE-3',
    edits: [{ file: 'broker/fitness/stalled-replicas.ts', find: 'id !== config.nodeId && ', replace: '' }],
    detectors: [{ test: 'broker/fitness/stalled-replicas.test.ts' }],
  },
  {
    name: 'below the minimum ISR, a follower joins at the stale high watermark',
    history: 'Release 0.7.0 kept 5 of 6,000 records with acks=1 in a rolling restart',
    rule: 'REP-18',
    edits: [
      {
        file: leadership,
        find: 'if (reached > this.replicatedOffset)',
        replace: 'if (reached > this.replicatedOffset && this.isr.length >= this.effectiveMinIsr)',
      },
    ],
    detectors: [shutdownTest],
  },
  {
    name: 'a replica that is being copied raises the minimum ISR',
    history: 'As in Kafka, the move of a sole replica refused acks=all',
    rule: 'REP-18',
    edits: [{ file: leadership, find: ' - this.copyingReplicas.length)', replace: ')' }],
    detectors: [plannedWork('move', { replicationFactor: 1, minIsr: 2 })],
  },
  {
    name: 'an adding replica that has left the ISR stops counting before the metadata shows it as eligible',
    history: 'The leader would commit alone, and the controller could then elect that replica cleanly',
    rule: 'REP-1',
    edits: [{ file: leadership, find: '    this.copyingReplicas = this.copyingReplicas.filter((id) => !isr.includes(id))\n', replace: '' }],
    detectors: [replicaTest],
  },
  {
    name: 'a leader that is being removed acknowledges acks=1 alone',
    history: roundTrip,
    rule: 'REP-18',
    edits: [{ file: leadership, find: 'removingReplicas.includes(brokerId) || brokers.isLeaving()', replace: 'brokers.isLeaving()' }],
    detectors: [replicaTest],
  },
  {
    name: 'a leader acknowledges acks=1 alone although the preferred replica is in sync',
    history: roundTrip,
    rule: 'REP-18',
    edits: [
      {
        file: leadership,
        find: 'if (preferred === undefined || brokers.isExcluded(preferred.brokerId)) return false',
        replace: 'return false',
      },
    ],
    detectors: [plannedWork('restart')],
  },
  {
    name: 'a controlled shutdown does not wait for the followers',
    history: roundTrip,
    rule: 'REP-18',
    edits: [{ file: 'broker/replicas/leader-transfer.ts', find: 'while (fewest > 0 &&', replace: 'while (fewest < 0 &&' }],
    detectors: [shutdownTest],
  },
  {
    name: 'the drain does not wait for the leader',
    history: roundTrip,
    rule: 'REP-18',
    edits: [{ file: 'controller/state/partitions/maintenance-drain.ts', find: 'transferReadiness.get(id) ?? ', replace: '' }],
    detectors: [{ test: 'controller/state/partitions/leader-transfers.test.ts' }],
  },
  {
    name: 'a reassignment removes the leader at once',
    history: roundTrip,
    rule: 'REP-18',
    edits: [
      {
        file: 'controller/state/partitions/reassignments.ts',
        find: '...target, election, awaitsLeader }',
        replace: '...target, election }',
      },
    ],
    detectors: [plannedWork('removeLeader')],
  },
  {
    name: 'an election follows a new order of replicas at once',
    history: roundTrip,
    rule: 'REP-18',
    edits: [{ file: 'controller/state/partitions/elect-leaders.ts', find: 'state.transfers.awaitsLeaderOf(partition)', replace: 'false' }],
    detectors: [{ test: 'controller/state/partitions/leader-transfers.test.ts' }],
  },
  {
    name: 'a cancellation removes the leader at once',
    history: roundTrip,
    rule: 'REP-18',
    edits: [
      { file: 'controller/state/partitions/reassignments.ts', find: 'includes(leader) && hasMinIsr', replace: 'includes(leader) && false' },
    ],
    detectors: [plannedWork('cancel')],
  },
  {
    name: 'a leader whose disk has stalled waits for a demotion',
    history: 'In release 0.7.0, a host with two brokers stopped writes until an operator acted',
    rule: 'LIVE-6',
    edits: [{ file: stallRule, find: "? 'stalled-leader' :", replace: "? 'needed' :" }],
    detectors: [stalledDisks('several', { isDemotionEnabled: true })],
  },
  {
    name: 'a follower whose disk has stalled waits for the maximum lag',
    history: 'In release 0.7.0, the second stalled broker paused its partitions for 10 s',
    rule: 'LIVE-6',
    edits: [{ file: stallRule, find: "? 'stalled-follower' :", replace: "? 'needed' :" }],
    detectors: [stalledDisks('several', { isDemotionEnabled: true })],
  },
  {
    name: 'a stalled leader does not count a demoted follower',
    history: 'The ISR is at its minimum while a broker is demoted, so the leader could never leave',
    rule: 'LIVE-6',
    edits: [
      {
        file: leadership,
        find: 'this.flushes.goalOffset && this.isEligible(follower)',
        replace: 'this.flushes.goalOffset && follower.inIsr',
      },
    ],
    detectors: [stalledDisks('afterDemotion', { replicationFactor: 3, minIsr: 2 })],
  },
  {
    name: 'a leader leaves for followers that are just as slow',
    history: 'Leadership would circle while all disks are slow',
    rule: 'LIVE-7',
    edits: [{ file: stallRule, find: '>= followersMs + marginMs', replace: '>= slowSyncMs' }],
    detectors: [stalledDisks('allSlow', { minIsr: 1 })],
  },
]
