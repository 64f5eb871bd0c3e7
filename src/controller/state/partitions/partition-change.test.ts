import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { NO_NODE, type NodeId } from '../../../base/units.ts'
import { noLastIsr } from '../../../metadata/last-isr.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import {
  allowsLogComparison,
  copyingReplicas,
  DIRECTORY_UNASSIGNED,
  directoryOf,
  isInIsrOrElr,
  needsLogComparison,
  partitionAfter,
  type PartitionImage,
  RECOVERED,
  RECOVERING,
} from '../../../metadata/partition-image.ts'
import type { Leadership } from './complete-replicas.ts'
import { progressOf } from './next-assignment.ts'
import { brokenPromise, type ChangeContext, partitionChange, type PartitionTarget } from './partition-change.ts'
import { reassignedTo } from './reassignments.ts'

function partitionWith(fields: Partial<PartitionImage>): PartitionImage {
  const { replicas = [1, 2, 3], isr = replicas } = fields
  return {
    topicId: 'AAAAAAAAAAAAAAAAAAAAeA',
    partition: 0,
    replicas,
    isr,
    addingReplicas: [],
    removingReplicas: [],
    leader: isr[0] ?? NO_NODE,
    leaderRecoveryState: RECOVERED,
    leaderEpoch: 0,
    partitionEpoch: 0,
    directories: replicas.map(() => DIRECTORY_UNASSIGNED),
    eligibleLeaderReplicas: [],
    lastKnownElr: [],
    lastIsr: noLastIsr,
    uncleanEpoch: -1,
    lossyEpoch: -1,
    ...fields,
  }
}

const healthy: ChangeContext = {
  metadataVersion: 30,
  isActive: () => true,
  isExcluded: () => false,
  isInMaintenance: () => false,
  hasReplica: () => true,
  hostOf: (broker) => broker,
  chooseLeader: (candidates) => candidates[0],
  minIsr: 2,
  elrEnabled: true,
  tracksLastIsr: false,
  hasHeartbeat: () => true,
  comparesLogs: () => false,
  directoryFor: () => DIRECTORY_UNASSIGNED,
}

/** The partition after the change; the same object if there is none. */
function changed(partition: PartitionImage, target: PartitionTarget, cluster: Partial<ChangeContext> = {}): PartitionImage {
  const context = { ...healthy, ...cluster }
  const draft = partitionChange(partition, target, context)
  return draft === null ? partition : partitionAfter(partition, newRecord('partitionChange', context.metadataVersion, draft).message)
}

function oneOf(...brokers: NodeId[]): (broker: NodeId) => boolean {
  return (broker) => brokers.includes(broker)
}

const brokers = [1, 2, 3, 4]
const withElr = 30
/** Has directories, but no ELR. */
const beforeElr = 20

/** One partition under random faults. The model knows which replicas really have every committed record; the controller does not. */
class Model {
  private readonly random: Prng
  private readonly seen: Set<string>
  private partition: PartitionImage
  private cluster: Pick<ChangeContext, 'metadataVersion' | 'minIsr' | 'elrEnabled' | 'tracksLastIsr' | 'comparesLogs'>
  private readonly allowsUnclean: boolean
  private readonly active = new Set(brokers)
  private readonly disks = new Map(brokers.map((id) => [id, DIRECTORY_UNASSIGNED]))
  /** The replicas that have every committed record. */
  private holders: Set<NodeId>
  /** The replicas that have been in sync since a record could last be committed, and have had no fault but a crash. */
  private unharmed: Set<NodeId>

  constructor(seed: number, seen: Set<string>) {
    const random = new Prng(seed)
    const elrEnabled = random.chance(0.6)
    const comparesLogs = random.chance(0.5)
    this.random = random
    this.seen = seen
    this.partition = partitionWith({ replicas: brokers.slice(0, random.between(1, 3)) })
    this.cluster = {
      metadataVersion: elrEnabled ? withElr : random.pick([withElr, beforeElr]),
      minIsr: random.between(1, 3),
      elrEnabled,
      tracksLastIsr: random.chance(0.5),
      comparesLogs: () => comparesLogs,
    }
    this.allowsUnclean = random.chance(0.25)
    this.holders = new Set(this.partition.replicas)
    this.unharmed = new Set(this.partition.replicas)
  }

  step(): void {
    const broker = this.random.pick(brokers)
    const common = [() => this.fence(broker), () => this.unfence(broker), () => this.unfence(broker), () => this.toggleIsr(broker)]
    const rare = [
      () => this.losePower(broker),
      () => this.losePower(broker),
      () => this.replaceDisk(broker),
      () => this.reassign(),
      () => this.reconfigure(),
      () => this.compareLogs(),
      () => this.change({ election: this.random.pick(['preferred', 'any']) }),
    ]
    this.random.pick(this.random.chance(0.65) ? common : rare)()
    if (this.canCommit() && this.random.chance(0.7)) this.holders = new Set(this.partition.isr)
  }

  /** The leader's rule, which differs from the controller's. */
  private canCommit(): boolean {
    const { leader, isr, replicas } = this.partition
    return leader !== NO_NODE && isr.length >= Math.min(this.cluster.minIsr, replicas.length - copyingReplicas(this.partition).length)
  }

  private isrWithout(broker: NodeId): NodeId[] {
    return this.partition.isr.filter((id) => id !== broker)
  }

  private fence(broker: NodeId): void {
    this.active.delete(broker)
    this.change({ isr: this.isrWithout(broker) })
  }

  private unfence(broker: NodeId): void {
    this.active.add(broker)
    this.change({})
  }

  /** The leader removes a follower that lags, or adds one that has caught up. */
  private toggleIsr(broker: NodeId): void {
    const { leader, isr, replicas } = this.partition
    if (leader === NO_NODE || broker === leader) return
    if (isr.includes(broker)) return this.change({ isr: this.isrWithout(broker) })
    if (!replicas.includes(broker) || !this.active.has(broker)) return
    this.holders.add(broker)
    this.unharmed.add(broker)
    this.change({ isr: [...isr, broker], leaderRecoveryState: RECOVERED })
  }

  private losePower(broker: NodeId): void {
    const isFlushed = this.cluster.tracksLastIsr && this.random.chance(0.5)
    if (!isFlushed) this.holders.delete(broker)
    this.active.delete(broker)
    this.unharmed.delete(broker)
    this.change({ isr: this.isrWithout(broker), lossy: [broker], isFlushed })
  }

  private replaceDisk(broker: NodeId): void {
    this.disks.set(broker, this.random.uuid())
    this.holders.delete(broker)
    this.unharmed.delete(broker)
    this.change({ isr: this.isrWithout(broker), lossy: [broker] })
  }

  private reassign(): void {
    const replicas = brokers.filter(() => this.random.chance(0.6))
    if (replicas.length > 0) this.change(reassignedTo(this.partition, this.random.chance(0.5) ? replicas : replicas.toReversed()))
  }

  /** Changes min ISR as `clearElr` does, and perhaps the features. */
  private reconfigure(): void {
    const { partition } = this
    const elrEnabled = partition.isr.length === 0 || this.random.chance(0.5)
    this.cluster = { ...this.cluster, minIsr: this.random.between(1, 3), elrEnabled, metadataVersion: withElr }
    if (partition.leader !== NO_NODE) this.partition = { ...partition, eligibleLeaderReplicas: [], lastKnownElr: [], lastIsr: noLastIsr }
    this.unharmed = new Set([...this.unharmed].filter((id) => isInIsrOrElr(this.partition, id)))
  }

  private compareLogs(): void {
    const reporting = this.partition.replicas.filter((id) => this.active.has(id))
    const mostComplete = reporting.find((id) => this.holders.has(id)) ?? reporting[0]
    if (mostComplete === undefined || !allowsLogComparison(this.partition)) return
    this.change({ mostComplete, isLossless: this.holders.has(mostComplete) })
  }

  private change(request: PartitionTarget): void {
    const before = this.partition
    const target: PartitionTarget = { election: this.allowsUnclean ? 'unclean' : 'online', ...request }
    this.partition = changed(before, target, {
      ...this.cluster,
      isActive: (id) => this.active.has(id),
      hasReplica: (id) => (directoryOf(before, id) ?? this.disks.get(id)) === this.disks.get(id),
      directoryFor: (id) => this.disks.get(id) ?? DIRECTORY_UNASSIGNED,
    })
    const { leader, isr, replicas, leaderRecoveryState } = this.partition
    for (const id of brokers.filter((it) => !replicas.includes(it))) {
      this.holders.delete(id)
      this.unharmed.delete(id)
    }
    const isUnclean = leader !== NO_NODE && !this.unharmed.has(leader)
    if (leader !== before.leader) this.seen.add(this.electionOf(before, target, isUnclean))
    if (isUnclean && target.isLossless !== true) {
      assert.equal(leaderRecoveryState, RECOVERING, 'a possible loss is recorded')
      this.holders = new Set([leader])
    }
    if (isUnclean || this.canCommit()) this.unharmed = new Set(isr)
    if (!this.cluster.elrEnabled) this.unharmed = new Set(isr.filter((id) => this.unharmed.has(id)))
    this.check(before)
  }

  /** Fails if nothing permits the election. */
  private electionOf(before: PartitionImage, { election, mostComplete }: PartitionTarget, isUnclean: boolean): string {
    const { leader, replicas } = this.partition
    if (leader === NO_NODE) return 'no leader'
    if (mostComplete !== undefined) return 'most complete log'
    if (!isUnclean && !before.isr.includes(leader)) return before.eligibleLeaderReplicas.includes(leader) ? 'from the ELR' : 'just joined'
    if (!isUnclean) return election === 'preferred' ? 'preferred' : 'from the ISR'
    assert.ok(![...this.unharmed].some((id) => this.active.has(id)), 'a clean election was possible')
    if (election === 'any' || election === 'unclean') return election
    assert.ok(this.unharmed.size === 0 && !this.cluster.comparesLogs(), 'the partition had to wait')
    if (before.isr.includes(leader)) return 'last ISR member'
    assert.equal(replicas.length, 1)
    return 'sole replica'
  }

  private check(before: PartitionImage): void {
    const { leader, isr, replicas, eligibleLeaderReplicas, lastIsr, leaderEpoch } = this.partition
    const listed = [...(needsLogComparison(this.partition) ? [] : isr), ...eligibleLeaderReplicas, ...lastIsr.complete]
    for (const id of listed) assert.ok(this.holders.has(id), `replica ${id} is listed as complete, and lacks records`)
    if (leader === NO_NODE) assert.ok(![...this.unharmed].some((id) => this.active.has(id)), 'a complete replica could lead')
    else assert.ok(this.active.has(leader) && directoryOf(this.partition, leader) === this.disks.get(leader))
    if (before.replicas.every((id) => replicas.includes(id) || before.addingReplicas.includes(id))) return
    this.seen.add('replica removed')
    assert.ok(this.holders.size >= Math.min(this.cluster.minIsr, replicas.length), 'too few copies remain')
    assert.ok(leaderEpoch > before.leaderEpoch, 'the removed replica is fenced')
  }
}

test('through any faults, only replicas with every committed record are trusted, and one of them leads if it can', () => {
  const seen = new Set<string>()
  for (let seed = 1; seed <= 1_000; seed += 1) {
    const model = new Model(seed, seen)
    try {
      for (let step = 0; step < 60; step += 1) model.step()
    } catch (cause) {
      throw new Error(`seed ${seed}`, { cause })
    }
  }
  const clean = ['preferred', 'from the ISR', 'from the ELR', 'just joined']
  const unclean = ['most complete log', 'last ISR member', 'sole replica', 'unclean', 'any']
  assert.deepEqual(seen, new Set([...clean, ...unclean, 'no leader', 'replica removed']))
})

test('no stored partition and no request fails an assertion, however inconsistent', () => {
  const random = new Prng(1)
  const some = (): NodeId[] => Array.from({ length: random.below(4) }, () => random.pick(brokers))
  for (let round = 0; round < 10_000; round += 1) {
    const partition = partitionWith({
      replicas: some(),
      isr: some(),
      addingReplicas: some(),
      removingReplicas: some(),
      leader: random.pick([NO_NODE, NO_NODE, ...brokers]),
      eligibleLeaderReplicas: some(),
      lastKnownElr: some(),
      lastIsr: { complete: some(), presumed: some(), isInDoubt: random.chance(0.2) },
    })
    const election = random.pick(['preferred', 'online', 'unclean', 'any'] as const)
    const [mostComplete] = partition.replicas
    const targets = [{}, { isr: some() }, { lossy: some() }, { replicas: some() }, mostComplete === undefined ? {} : { mostComplete }]
    const { leader, isr } = changed(
      partition,
      { election, ...random.pick(targets) },
      {
        isActive: oneOf(...some()),
        hostOf: (id) => id >> 1,
        minIsr: random.below(4),
        elrEnabled: random.chance(0.5),
        tracksLastIsr: random.chance(0.5),
      },
    )
    assert.ok(leader === NO_NODE || isr.includes(leader))
  }
})

/** Replica 4 replaces replica 1, and the other two lag. */
const moving = { replicas: [4, 2, 3, 1], addingReplicas: [4], removingReplicas: [1], isr: [1, 4] }

test('a reassignment keeps the second copy of the records when its broker leaves the ISR', () => {
  const fenced = changed(partitionWith(moving), { isr: [4] }, { elrEnabled: false, isActive: oneOf(4) })
  assert.deepEqual(fenced.replicas, moving.replicas)
  const afterPowerLoss = changed(partitionWith(moving), { isr: [4], lossy: [1], isFlushed: true }, { isActive: oneOf(4) })
  assert.deepEqual(afterPowerLoss.replicas, moving.replicas)
  assert.deepEqual(changed(fenced, { isr: [4, 2] }, { elrEnabled: false }).replicas, [4, 2, 3])
})

test('a reassignment removes no replica whose log may be the most complete one', () => {
  const cluster = { elrEnabled: false, minIsr: 1, comparesLogs: () => true }
  const leaderless = partitionWith({ ...moving, isr: [4], leader: NO_NODE })
  const inDoubt = { ...leaderless, lastKnownElr: [4] }
  assert.equal(changed(inDoubt, {}, cluster), inDoubt)
  for (const partition of [leaderless, inDoubt]) {
    const { leader, replicas } = changed(partition, { mostComplete: 1 }, cluster)
    assert.deepEqual([leader, replicas], [1, moving.replicas])
  }
})

test('a stored ISR member that is not a replica leaves the ISR, and never leads (KAFKA-9672)', () => {
  const stored = partitionWith({ isr: [9, 1, 2] })
  const { leader, isr } = changed(stored, {})
  assert.deepEqual([leader, isr], [1, [1, 2]])
  const alone = changed(partitionWith({ isr: [9] }), {}, { elrEnabled: false })
  assert.deepEqual([alone.leader, alone.isr], [NO_NODE, [9]])
})

test('a reassignment waits for its copies, and for min ISR', () => {
  const progress = (isr: NodeId[], target: PartitionTarget = {}): string =>
    progressOf({ replicas: moving.replicas, isr, adding: [4], removing: [1] }, partitionWith({}), target, healthy)
  assert.equal(progress([1, 2, 3]), 'copying')
  assert.equal(progress([1, 4]), 'below-min-isr')
  assert.equal(progress([1, 2, 4], { mostComplete: 1 }), 'isr-in-doubt')
  assert.equal(progress([1, 2, 4]), 'complete')
  assert.deepEqual(changed(partitionWith({ removingReplicas: [1, 2, 3] }), {}).replicas, [1, 2, 3], 'some replica must stay')
})

test('a move within a host completes in the change that would bring both brokers into the ISR', () => {
  const hostOf = (id: NodeId): NodeId => id % 10
  const after = (before: NodeId[], isr: NodeId[]): unknown => {
    const partition = partitionWith({ replicas: [2, 11, 4, 1], addingReplicas: [11, 4], removingReplicas: [1], isr: before })
    const next = changed(partition, { isr }, { hostOf })
    return [next.replicas, next.isr, next.addingReplicas, next.removingReplicas]
  }
  const moved = [[2, 11, 4], [2, 11], [4], []]
  assert.deepEqual(after([2, 1], [2, 1, 11]), moved)
  assert.deepEqual(after([2, 11], [2, 11, 1]), moved)
  assert.deepEqual(after([2], [2, 1]), [[2, 11, 4, 1], [2, 1], [11, 4], [1]])
  assert.deepEqual(after([2, 1, 11], [2, 1, 11]), [[2, 11, 4, 1], [2, 1, 11], [11, 4], [1]], 'the host was declared later')
})

test('the assertion notices each kind of broken promise', () => {
  const partition = partitionWith({ isr: [1], eligibleLeaderReplicas: [2] })
  const kept = { leader: 1, replicas: [1, 2, 3], isr: [1], elr: [2], isUnclean: false, isInDoubt: false }
  const problem = (after: Partial<Leadership>, target: PartitionTarget = {}, before = partition): string | null =>
    brokenPromise(before, { ...kept, ...after }, target, 2)
  assert.equal(problem({}), null)
  assert.equal(problem({ elr: [2, 3] }), 'an ELR member may lack committed records')
  assert.equal(problem({}, { lossy: [2] }), 'an ELR member may lack committed records')
  assert.equal(problem({ isr: [1, 3] }, { isr: [1, 3] }), 'the ISR can commit without the ELR')
  assert.equal(problem({ leader: 2 }), 'the leader is outside the ISR')
  assert.equal(problem({ replicas: [2, 3] }), 'an ISR member is not a replica')
  assert.equal(problem({ isr: [1, 3], elr: [] }), 'an ISR member may lack committed records')
  const inDoubt = partitionWith({ isr: [1], leader: NO_NODE, lastKnownElr: [1] })
  assert.equal(problem({ elr: [] }, {}, inDoubt), 'an ISR member may lack committed records')
})

type Case = readonly [
  partition: Partial<PartitionImage>,
  target: PartitionTarget,
  cluster: Partial<ChangeContext>,
  expected: Partial<PartitionImage>,
]

const offline = { isr: [], leader: NO_NODE }
/** Broker 1 has every record, and is away. */
const away = { ...offline, eligibleLeaderReplicas: [1] }
const without1 = { isActive: oneOf(2, 3) }
const durable = { tracksLastIsr: true }
const compared = { comparesLogs: () => true }
const lastIsr = (complete: NodeId[], presumed: NodeId[] = [], isInDoubt = false) => ({ lastIsr: { complete, presumed, isInDoubt } })
const unclean = { election: 'unclean' } as const
const any = { election: 'any' } as const
const preferred = { election: 'preferred' } as const

// prettier-ignore
const cases: Record<string, Case> = {
  'the leader stays, although the preferred replica could lead': [{ leader: 2 }, {}, {}, { leader: 2, partitionEpoch: 0 }],
  'a preferred election takes the first replica': [{ leader: 2 }, preferred, {}, { leader: 1 }],
  'a preferred election takes no other replica': [{ leader: 3 }, preferred, without1, { leader: 3 }],
  'a preferred election takes no broker in maintenance': [{ leader: 2 }, preferred, { isInMaintenance: oneOf(1) }, { leader: 2 }],
  'a preferred election is never unclean': [{ isr: [1], leader: NO_NODE, lastKnownElr: [1] }, preferred, { elrEnabled: false }, { leader: NO_NODE }],
  'an excluded broker is the last candidate': [{}, { isr: [2, 3] }, { isExcluded: oneOf(2) }, { leader: 3 }],
  'an excluded broker leads if no other can': [{}, { isr: [2] }, { isExcluded: oneOf(2) }, { leader: 2 }],
  'an ISR member without its directory cannot lead': [{}, {}, { hasReplica: oneOf(2, 3) }, { leader: 2, partitionEpoch: 1 }],
  'a replica can lead as it joins the ISR with a new directory': [{ isr: [1] }, { isr: [2] }, { hasReplica: oneOf(1) }, { leader: 2 }],
  'an ELR member that can commit alone ends the ELR': [{ ...offline, eligibleLeaderReplicas: [1, 2] }, {}, { minIsr: 1 }, { isr: [1], eligibleLeaderReplicas: [] }],
  'an elected ELR member leaves the ELR': [{ ...offline, eligibleLeaderReplicas: [1, 2] }, {}, {}, { isr: [1], eligibleLeaderReplicas: [2] }],
  'without ELR, an ISR without a leader still shrinks': [{ leader: NO_NODE }, { isr: [2] }, { elrEnabled: false, isActive: oneOf() }, { isr: [2] }],
  'a reassignment that only adds completes': [{ isr: [1, 2], addingReplicas: [3] }, { isr: [1, 2, 3] }, {}, { addingReplicas: [] }],
  'a reassignment that only removes completes': [{}, { removing: [3] }, {}, { replicas: [1, 2], removingReplicas: [] }],
  'a reassignment that swaps a replica completes': [moving, { isr: [1, 4, 2] }, {}, { replicas: [4, 2, 3], isr: [4, 2] }],
  'without ELR, the last member stays in the ISR': [{ isr: [1] }, { isr: [] }, { elrEnabled: false }, { isr: [1], leader: NO_NODE, lastKnownElr: [] }],

  'an unclean election prefers the last known leader': [{ ...away, lastKnownElr: [9, 3] }, unclean, without1, { leader: 3, lastKnownElr: [] }],
  'an unclean election avoids a broker in maintenance': [away, unclean, { ...without1, isInMaintenance: oneOf(2) }, { leader: 3 }],
  'an unclean election avoids an empty disk': [away, unclean, { ...without1, hasReplica: oneOf(3) }, { leader: 3 }],
  'an unclean election takes an empty disk as the last resort': [away, unclean, { ...without1, hasReplica: oneOf() }, { leader: 2 }],
  'an automatic election takes no adding replica': [{ ...away, addingReplicas: [2, 3] }, unclean, without1, { leader: NO_NODE }],
  'an operator can elect an adding replica': [{ ...away, addingReplicas: [2, 3] }, any, without1, { leader: 2 }],
  'an unclean election waits for the log of a durable replica': [{ ...away, ...lastIsr([1, 3]) }, unclean, { ...without1, ...durable, ...compared }, { leader: NO_NODE }],
  'an unclean election does not wait for a comparison that is off': [{ ...away, ...lastIsr([1, 3]) }, unclean, { ...without1, ...durable }, { leader: 2 }],
  'an unclean election does not wait for durable replicas that are away': [away, unclean, { ...without1, ...durable, ...compared }, { leader: 2 }],
  'the loss of the last ELR member begins the doubt': [away, { ...unclean, lossy: [1] }, compared, { leader: NO_NODE }],
  'without ELR or a comparison, the last member waits after a loss': [{ isr: [2], leader: NO_NODE, lastKnownElr: [2] }, {}, { elrEnabled: false }, { leader: NO_NODE }],
  'without ELR, an unclean election takes the last member': [{ isr: [2], leader: NO_NODE, lastKnownElr: [2] }, unclean, { elrEnabled: false }, { leader: 2, leaderRecoveryState: RECOVERING }],
  'without ELR, a loss of any last member begins the doubt': [{ isr: [1, 2] }, { isr: [], lossy: [2] }, { elrEnabled: false }, { lastKnownElr: [1, 2] }],
  'in doubt, an unclean election waits for the comparison': [offline, unclean, compared, { leader: NO_NODE }],
  'in doubt, complete durable logs are always compared': [{ ...offline, ...lastIsr([2]) }, unclean, durable, { leader: NO_NODE }],
  'in doubt, an unclean election without a comparison takes any replica': [offline, unclean, {}, { leader: 1 }],
  'an operator does not wait for the comparison': [offline, any, compared, { leader: 1, leaderRecoveryState: RECOVERING }],
  'a sole replica does not resume on an empty disk': [{ ...offline, replicas: [1] }, {}, { hasReplica: oneOf() }, { leader: NO_NODE }],
  'a lossless comparison keeps the evidence, and needs no recovery': [{ ...offline, ...lastIsr([1, 2]) }, { mostComplete: 2, isLossless: true }, durable, { leaderRecoveryState: RECOVERED, ...lastIsr([1, 2]) }],

  'a revocation moves the ELR to the front of the last known ELR': [{ isr: [1], eligibleLeaderReplicas: [3], lastKnownElr: [2] }, { isr: [1], revokesEligibility: true }, {}, { eligibleLeaderReplicas: [], lastKnownElr: [3, 2] }],
  'a revocation leaves only the ISR complete': [{ isr: [1], ...lastIsr([1, 2]) }, { isr: [1], revokesEligibility: true }, durable, { lastIsr: { complete: [1], presumed: [2], isInDoubt: false } }],
  'a lossy replica moves to the last known ELR': [{ isr: [1, 2] }, { lossy: [2, 3] }, {}, { isr: [1], eligibleLeaderReplicas: [], lastKnownElr: [2] }],
  'the last known ELR ends when the ISR can commit': [{ isr: [1], lastKnownElr: [3] }, { isr: [1, 2] }, {}, { lastKnownElr: [] }],
  'the last known ELR loses an elected replica and the eligible ones': [{ ...offline, eligibleLeaderReplicas: [1, 2], lastKnownElr: [1, 2, 3] }, {}, {}, { lastKnownElr: [3] }],
  'the last leader comes first in the last known ELR': [{ isr: [1], lastKnownElr: [2, 1] }, { isr: [] }, without1, { eligibleLeaderReplicas: [1], lastKnownElr: [1, 2] }],
  'the last known ELR has no ISR member': [{ isr: [1] }, {}, without1, { leader: NO_NODE, lastKnownElr: [] }],
  'a leaderless partition adds no last leader': [{ ...offline, eligibleLeaderReplicas: [1, 2] }, { lossy: [2] }, { isActive: oneOf() }, { lastKnownElr: [2] }],
  'a restarted broker is listed while no leader is known to run': [{}, { isr: [2, 3], restarted: 1 }, { hasHeartbeat: oneOf() }, { lastKnownElr: [1] }],
  'a restarted broker is not listed if the new leader runs': [{}, { isr: [2, 3], restarted: 1 }, { hasHeartbeat: oneOf(2) }, { lastKnownElr: [] }],
  'a restarted broker is not listed if no leader is elected': [{}, { isr: [2, 3], restarted: 1 }, { hasHeartbeat: oneOf(), isActive: oneOf() }, { lastKnownElr: [] }],

  'a durable replica that has fsynced stays complete': [{ isr: [1, 2] }, { lossy: [2], isFlushed: true }, durable, lastIsr([1, 2])],
  'a durable replica that loses its disk is forgotten': [{ isr: [1], ...lastIsr([1], [2]) }, { lossy: [2] }, durable, lastIsr([1])],
  'a replica of an unconfirmed shrink is presumed complete': [{ isr: [1, 2] }, { isr: [1], recentlyInSync: [1, 2, 3] }, durable, lastIsr([1, 2], [3])],
  'other topics keep no such lists': [{ isr: [1, 2] }, { isr: [1] }, {}, lastIsr([])],
  'new members of these lists need no record': [{ isr: [1] }, {}, durable, { partitionEpoch: 0 }],
  'an old metadata version flags the doubt': [{ isr: [1] }, { lossy: [1] }, { elrEnabled: false, metadataVersion: beforeElr }, { leaderRecoveryState: RECOVERING, lastKnownElr: [], ...lastIsr([], [], true) }],
  'a leader from the ISR is not in doubt': [{}, { isr: [1] }, { elrEnabled: false, metadataVersion: beforeElr }, lastIsr([])],
  'a leader from the ELR is not in doubt': [{ ...away, ...lastIsr([], [], true) }, {}, {}, { leader: 1, ...lastIsr([]) }],
  'a comparison ends the doubt': [{ ...offline, ...lastIsr([1], [], true) }, { mostComplete: 1, isLossless: true }, durable, lastIsr([1])],
  'a complete durable log needs no recovery state': [{ isr: [1] }, { lossy: [1], isFlushed: true }, { ...durable, elrEnabled: false, metadataVersion: beforeElr }, { leaderRecoveryState: RECOVERED, ...lastIsr([1], [], true) }],
  'a newer metadata version marks the doubt in the last known ELR': [{ isr: [1] }, { lossy: [1] }, { ...without1, elrEnabled: false }, { lastKnownElr: [1], ...lastIsr([]) }],

  'a shrinking ISR keeps the leader epoch': [{}, { isr: [1, 2] }, {}, { leaderEpoch: 0 }],
  'a shrinking ISR bumps the leader epoch before 3.6-IV0': [{}, { isr: [1, 2] }, { metadataVersion: 7 }, { leaderEpoch: 1 }],
  'a growing ISR never bumps the leader epoch': [{ isr: [1] }, { isr: [1, 2] }, { metadataVersion: 7 }, { leaderEpoch: 0 }],
  'a caller can bump the leader epoch': [{}, { bumpEpoch: true }, {}, { leader: 1, leaderEpoch: 1 }],
  'a leader reports its recovery': [{ leaderRecoveryState: RECOVERING }, { leaderRecoveryState: RECOVERED }, {}, { leaderRecoveryState: RECOVERED }],
  'a reported directory is recorded': [{ directories: ['a', 'b', 'c'] }, { directory: { broker: 2, id: 'x' } }, {}, { directories: ['a', 'x', 'c'] }],
  'an old metadata version records no directory': [{}, { directory: { broker: 2, id: 'x' } }, { metadataVersion: 7 }, { partitionEpoch: 0 }],
  'only a replica that enters the ISR replaces a lost directory': [
    { replicas: [1, 2, 3, 4], isr: [1], directories: ['a', 'b', 'c', 'd'] }, { isr: [1, 2, 3] }, { hasReplica: oneOf(2), directoryFor: () => 'x' }, { directories: ['a', 'b', 'x', 'd'] },
  ],
}

for (const [name, [partition, target, cluster, expected]] of Object.entries(cases))
  test(name, () => {
    const after = changed(partitionWith(partition), target, cluster)
    assert.deepEqual(after, { ...after, ...expected })
  })
