import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { type PartitionAssignment, type PartitionEffect, type PartitionInput, PartitionReplica } from './partition-replica.ts'

const topicId = 'topicAAAAAAAAAAAAAAAAA'
const lagMs = 1000

/** Broker 1 leads replicas 1, 2 and 3. Its log has 10 records, and its stored high watermark is 5. */
function assignment(changes: Partial<PartitionAssignment> = {}): PartitionAssignment {
  return {
    topicId,
    replicas: [1, 2, 3],
    isr: [1, 2, 3],
    leader: 1,
    leaderEpoch: 4,
    partitionEpoch: 10,
    leaderRecoveryState: 0,
    addingReplicas: [],
    hasEligibleOutsideIsr: false,
    minInsyncReplicas: 2,
    logEndOffset: 10,
    logStartOffset: 0,
    storedHighWatermark: 5,
    ...changes,
  }
}

class Fixture {
  readonly ineligible = new Set<number>()
  readonly excluded = new Set<number>()
  readonly brokerEpochs = new Map<number, number>()
  readonly replica: PartitionReplica
  readonly kafkaBrokers = new Set<number>()

  constructor(changes: Partial<PartitionAssignment> = {}, openingMs = 0) {
    const brokers = {
      openingMs: () => openingMs,
      isEligibleForIsr: (id: number, epoch: number) => !this.ineligible.has(id) && (epoch === -1 || epoch === this.epochOf(id)),
      brokerEpoch: (id: number) => this.epochOf(id),
      isExcluded: (id: number) => this.excluded.has(id),
      isKafka: (id: number) => this.kafkaBrokers.has(id),
    }
    this.replica = new PartitionReplica({ brokerId: 1, brokers, replicaLagTimeMaxMs: lagMs, isrRetryBackoffMs: 100 })
    this.replica.step(0, { type: 'assigned', assignment: assignment(changes) })
  }

  step(now: number, ...inputs: readonly PartitionInput[]): PartitionEffect[] {
    return inputs.flatMap((input) => [...this.replica.step(now, input)])
  }

  fetch(
    now: number,
    replica: number,
    fetchOffset: number,
    changes: { readonly leaderEpoch?: number; readonly brokerEpoch?: number } = {},
  ): PartitionEffect[] {
    const { leaderEpoch = this.replica.leaderEpoch, brokerEpoch = this.epochOf(replica) } = changes
    return this.step(now, { type: 'followerFetched', replica, brokerEpoch, leaderEpoch, fetchOffset, logStartOffset: 0 })
  }

  private epochOf(id: number): number {
    return this.brokerEpochs.get(id) ?? 100 + id
  }
}

const types = (effects: readonly PartitionEffect[]): string[] =>
  effects.map((effect) => effect.type).filter((type) => type !== 'lowWatermark')
const only = <T extends PartitionEffect['type']>(effects: readonly PartitionEffect[], type: T): Extract<PartitionEffect, { type: T }>[] =>
  effects.filter((effect): effect is Extract<PartitionEffect, { type: T }> => effect.type === type)
const accepted = (isr: readonly number[], partitionEpoch = 11) => ({ error: ErrorCode.NONE, isr, leaderEpoch: 4, partitionEpoch }) as const

test('a new leader starts at its stored high watermark, and waits for every ISR member to fetch in its epoch', () => {
  const fixture = new Fixture()
  assert.equal(fixture.replica.highWatermark, 5)
  assert.equal(fixture.replica.epochStartOffset, 10)
  assert.deepEqual(fixture.fetch(1, 2, 10), [])
  assert.deepEqual(only(fixture.fetch(2, 3, 8), 'highWatermark'), [{ type: 'highWatermark', offset: 8 }])
  assert.deepEqual(only(fixture.fetch(3, 3, 10), 'highWatermark'), [{ type: 'highWatermark', offset: 10 }])
})

test('a leader whose followers are caught up has no deadline and a step without effects allocates nothing', () => {
  const fixture = new Fixture()
  fixture.fetch(1, 2, 10)
  fixture.fetch(2, 3, 10)
  assert.equal(fixture.replica.wakeAt(), Infinity)
  const first = fixture.replica.step(3, { type: 'brokersChanged' })
  assert.equal(first, fixture.replica.step(4, { type: 'brokersChanged' }))
  assert.deepEqual(first, [])
})

test('a fetch is ignored if it has another epoch, a non-replica, a stale broker epoch or an offset beyond the log', () => {
  const fixture = new Fixture()
  fixture.brokerEpochs.set(3, 500)
  fixture.fetch(1, 2, 10)
  const nothing = [
    fixture.fetch(2, 3, 10, { leaderEpoch: 3 }),
    fixture.fetch(2, 3, 10, { leaderEpoch: 5 }),
    fixture.fetch(2, 3, 10, { brokerEpoch: 499 }),
    fixture.fetch(2, 9, 10),
    fixture.fetch(2, 3, 11),
  ]
  assert.deepEqual(nothing.flat(), [])
  assert.equal(fixture.replica.highWatermark, 5)
})

test('requests are rejected according to role and epoch', () => {
  const { replica } = new Fixture()
  const cases: readonly (readonly [number, ErrorCode])[] = [
    [replica.epochError(-1), ErrorCode.NONE],
    [replica.epochError(4), ErrorCode.NONE],
    [replica.epochError(3), ErrorCode.FENCED_LEADER_EPOCH],
    [replica.epochError(5), ErrorCode.UNKNOWN_LEADER_EPOCH],
    [replica.fetchError(2, 102, 4), ErrorCode.NONE],
    [replica.fetchError(2, 102, -1), ErrorCode.FENCED_LEADER_EPOCH],
    [replica.fetchError(9, 109, 4), ErrorCode.UNKNOWN_LEADER_EPOCH],
    [replica.fetchError(2, 101, 4), ErrorCode.NOT_LEADER_OR_FOLLOWER],
    [replica.appendError(-1), ErrorCode.NONE],
    [new Fixture({ leader: 2 }).replica.appendError(1), ErrorCode.NOT_LEADER_OR_FOLLOWER],
    [new Fixture({ leader: 2 }).replica.epochError(4), ErrorCode.NOT_LEADER_OR_FOLLOWER],
    [new Fixture({ isr: [1] }).replica.appendError(-1), ErrorCode.NOT_ENOUGH_REPLICAS],
    [new Fixture({ isr: [1] }).replica.appendError(1), ErrorCode.NONE],
    [new Fixture({ isr: [1], replicas: [1] }).replica.appendError(-1), ErrorCode.NONE],
  ]
  for (const [got, expected] of cases) assert.equal(got, expected)
})

test('acks=all produces complete in order when the high watermark advances, or time out', () => {
  const fixture = new Fixture()
  fixture.step(1, { type: 'appended', logEndOffset: 13 })
  fixture.step(
    1,
    { type: 'produce', ticket: 1, lastOffset: 10, deadline: 50 },
    { type: 'produce', ticket: 3, lastOffset: 12, deadline: 20 },
  )
  fixture.step(1, { type: 'produce', ticket: 2, lastOffset: 11, deadline: 50 })
  assert.equal(fixture.replica.wakeAt(), 20)
  fixture.fetch(2, 2, 12)
  assert.deepEqual(
    only(fixture.fetch(3, 3, 13), 'produceDone').map(({ ticket, error }) => [ticket, error]),
    [
      [1, 0],
      [2, 0],
    ],
  )
  assert.deepEqual(fixture.replica.wake(19), [])
  assert.deepEqual(fixture.replica.wake(20), [{ type: 'produceDone', ticket: 3, error: ErrorCode.REQUEST_TIMED_OUT }])
})

test('a produce of committed records is acknowledged immediately, unless the ISR has become too small', () => {
  const fixture = new Fixture({ storedHighWatermark: 10 })
  assert.deepEqual(fixture.step(1, { type: 'produce', ticket: 1, lastOffset: 9, deadline: 50 }), [
    { type: 'produceDone', ticket: 1, error: ErrorCode.NONE },
  ])
  fixture.step(2, { type: 'assigned', assignment: assignment({ isr: [1], partitionEpoch: 11 }) })
  const late = fixture.step(3, { type: 'produce', ticket: 2, lastOffset: 9, deadline: 50 })
  assert.deepEqual(late, [{ type: 'produceDone', ticket: 2, error: ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND }])
})

test('the high watermark advances only while the committed ISR has the minimum size', () => {
  const fixture = new Fixture({ isr: [1] })
  fixture.step(1, { type: 'appended', logEndOffset: 12 })
  assert.equal(fixture.replica.highWatermark, 5)
  const [proposal] = only(fixture.fetch(2, 2, 12), 'proposeIsr')
  assert.deepEqual(proposal?.isr, [
    { brokerId: 1, brokerEpoch: 101 },
    { brokerId: 2, brokerEpoch: 102 },
  ])
  assert.equal(fixture.replica.highWatermark, 5)
  const effects = fixture.step(3, { type: 'isrResponse', proposal: proposal?.proposal ?? 0, response: accepted([1, 2]) })
  assert.deepEqual(types(effects), ['isrChanged', 'highWatermark'])
  assert.equal(fixture.replica.highWatermark, 12)
  assert.equal(fixture.replica.partitionEpoch, 11)
})

test('a change of min.insync.replicas takes effect on the leader', () => {
  const fixture = new Fixture({ isr: [1] })
  assert.deepEqual(fixture.step(1, { type: 'configured', minInsyncReplicas: 1 }), [{ type: 'highWatermark', offset: 10 }])
})

test('a lagging follower is proposed for removal, and stays in the ISR until the controller accepts', () => {
  const fixture = new Fixture()
  fixture.fetch(1, 2, 10)
  fixture.fetch(1, 3, 10)
  fixture.step(500, { type: 'appended', logEndOffset: 11 })
  fixture.fetch(501, 2, 11)
  assert.equal(fixture.replica.wakeAt(), 500 + lagMs)
  assert.deepEqual(fixture.replica.wake(1499), [])
  const [proposal] = only(fixture.replica.wake(1500), 'proposeIsr')
  assert.deepEqual(
    proposal?.isr.map(({ brokerId }) => brokerId),
    [1, 2],
  )
  assert.equal(fixture.replica.highWatermark, 10)
  assert.deepEqual([fixture.replica.isr, fixture.replica.wakeAt()], [[1, 2, 3], Infinity])
  fixture.step(1501, { type: 'isrResponse', proposal: proposal?.proposal ?? 0, response: accepted([1, 2]) })
  assert.equal(fixture.replica.highWatermark, 11)
})

test('a follower stays in sync while each fetch reaches the log end offset as of its previous fetch', () => {
  const fixture = new Fixture({ isr: [1, 2], replicas: [1, 2] })
  for (let now = 100; now <= 3000; now += 100) {
    fixture.step(now, { type: 'appended', logEndOffset: 10 + now / 10 })
    fixture.fetch(now, 2, 10 + (now - 100) / 10)
    assert(fixture.replica.wakeAt() > now)
  }
})

test('a replica joins at the high watermark and the start of the epoch, if its broker is registered, unfenced and the same incarnation', () => {
  const fixture = new Fixture({ isr: [1, 2], minInsyncReplicas: 1, storedHighWatermark: 4 })
  fixture.fetch(1, 2, 6)
  assert.equal(fixture.replica.highWatermark, 6)
  assert.deepEqual(types(fixture.fetch(2, 3, 5)), [])
  assert.deepEqual(types(fixture.fetch(2, 3, 9)), [], 'below the start of the epoch')
  fixture.ineligible.add(3)
  assert.deepEqual(types(fixture.fetch(3, 3, 10)), [], 'fenced')
  fixture.ineligible.delete(3)
  assert.deepEqual(types(fixture.fetch(4, 3, 10, { brokerEpoch: 104 })), [], 'a broker epoch that is not in the metadata')
  fixture.brokerEpochs.set(3, 104)
  assert.deepEqual(types(fixture.step(5, { type: 'brokersChanged' })), ['proposeIsr'])
  assert.deepEqual(fixture.replica.maximalIsr, [1, 2, 3])
})

test('a follower that joins at the high watermark gets a full lag period to catch up', () => {
  const fixture = new Fixture({ isr: [1, 2] })
  fixture.step(5000, { type: 'appended', logEndOffset: 20 })
  fixture.fetch(5000, 3, 10)
  fixture.step(5010, { type: 'isrResponse', proposal: 1, response: accepted([1, 2, 3]) })
  fixture.fetch(5020, 2, 20)
  assert.deepEqual([fixture.replica.isr, fixture.replica.wakeAt()], [[1, 2, 3], 5010 + lagMs])
})

test('a proposed member holds the high watermark back as soon as it is proposed', () => {
  const fixture = new Fixture({ isr: [1, 2], minInsyncReplicas: 1 })
  fixture.fetch(1, 3, 10)
  fixture.fetch(2, 2, 10)
  fixture.step(3, { type: 'appended', logEndOffset: 20 })
  fixture.fetch(5000, 2, 20)
  assert.equal(fixture.replica.highWatermark, 10)
})

test('a replica that has stopped fetching is not proposed, even if it has all committed records', () => {
  const fixture = new Fixture({ isr: [1, 2], minInsyncReplicas: 1 })
  fixture.ineligible.add(3)
  fixture.fetch(1, 2, 10)
  fixture.fetch(2, 3, 10)
  fixture.step(3, { type: 'appended', logEndOffset: 11 })
  fixture.ineligible.delete(3)
  assert.deepEqual(types(fixture.step(2 + lagMs, { type: 'brokersChanged' })), [])
  assert.deepEqual(types(fixture.fetch(3 + lagMs, 3, 10)), ['proposeIsr'])
})

test('the high watermark waits for a caught-up replica that may join, but at most for the maximum lag', () => {
  const fixture = new Fixture({ isr: [1, 2], minInsyncReplicas: 1 })
  fixture.ineligible.add(3)
  fixture.fetch(1, 3, 10)
  fixture.step(2, { type: 'appended', logEndOffset: 12 })
  fixture.ineligible.delete(3)
  fixture.fetch(3, 2, 12)
  assert.equal(fixture.replica.highWatermark, 10)
  assert.equal(fixture.replica.wakeAt(), 2 + lagMs)
  assert.deepEqual(fixture.replica.wake(2 + lagMs), [{ type: 'highWatermark', offset: 12 }])
})

test('the AlterPartition error determines the maximal ISR and the retry', () => {
  const outcomes: readonly (readonly [Exclude<ErrorCode, 0>, readonly number[], number])[] = [
    [ErrorCode.INELIGIBLE_REPLICA, [1, 2], 110],
    [ErrorCode.OPERATION_NOT_ATTEMPTED, [1, 2], 110],
    [ErrorCode.INVALID_UPDATE_VERSION, [1, 2, 3], Infinity],
    [ErrorCode.FENCED_LEADER_EPOCH, [1, 2, 3], Infinity],
    [ErrorCode.NEW_LEADER_ELECTED, [1, 2, 3], Infinity],
    [ErrorCode.NOT_CONTROLLER, [1, 2, 3], 110],
    [ErrorCode.REQUEST_TIMED_OUT, [1, 2, 3], 110],
    [ErrorCode.STALE_BROKER_EPOCH, [1, 2, 3], 110],
  ]
  for (const [error, maximal, wakeAt] of outcomes) {
    const fixture = new Fixture({ isr: [1, 2] })
    fixture.fetch(1, 2, 10)
    const [proposal] = only(fixture.fetch(2, 3, 10), 'proposeIsr')
    assert.deepEqual(types(fixture.step(10, { type: 'isrResponse', proposal: proposal?.proposal ?? 0, response: { error } })), [])
    assert.deepEqual(fixture.replica.maximalIsr, maximal)
    assert.equal(fixture.replica.wakeAt(), wakeAt)
    const again = fixture.replica.wake(110)
    assert.deepEqual(types(again), wakeAt === Infinity ? [] : ['proposeIsr'])
  }
})

test('after an attempt with an unknown outcome, a rejection ends the proposal only once that attempt has expired', () => {
  const fixture = new Fixture({ isr: [1, 2] })
  fixture.fetch(1, 2, 10)
  fixture.fetch(2, 3, 10)
  fixture.step(10, { type: 'isrResponse', proposal: 1, response: { error: ErrorCode.REQUEST_TIMED_OUT } })
  fixture.replica.wake(110)
  fixture.step(120, { type: 'isrResponse', proposal: 2, response: { error: ErrorCode.INELIGIBLE_REPLICA } })
  assert.deepEqual(fixture.replica.maximalIsr, [1, 2, 3])
  fixture.replica.wake(220)
  fixture.step(10 + lagMs, { type: 'isrResponse', proposal: 3, response: { error: ErrorCode.INELIGIBLE_REPLICA } })
  assert.deepEqual(fixture.replica.maximalIsr, [1, 2])
})

test('newer metadata resolves a proposal, a late response is ignored, and a follower that removed itself must fetch again', () => {
  const fixture = new Fixture({ isr: [1, 2] })
  fixture.fetch(1, 2, 10)
  fixture.fetch(2, 3, 10)
  const effects = fixture.step(3, { type: 'assigned', assignment: assignment({ isr: [1, 3], partitionEpoch: 11 }) })
  assert.deepEqual(types(effects), ['isrChanged'])
  assert.deepEqual(fixture.step(4, { type: 'isrResponse', proposal: 1, response: accepted([1, 2, 3]) }), [])
  assert.deepEqual(fixture.replica.maximalIsr, [1, 3])
  assert.equal(fixture.replica.highWatermark, 10)
  fixture.fetch(5, 2, 10)
  assert.deepEqual(fixture.replica.maximalIsr, [1, 3, 2])
})

test('after a metadata snapshot, a removed follower rejoins without a new fetch, because it may only have been fenced', () => {
  const fixture = new Fixture({ isr: [1, 2, 3] })
  fixture.fetch(1, 2, 10)
  fixture.fetch(2, 3, 10)
  const effects = fixture.step(3, { type: 'assigned', assignment: assignment({ isr: [1, 3], partitionEpoch: 12, isReplaced: true }) })
  assert.deepEqual(types(effects), ['isrChanged', 'proposeIsr'])
  assert.deepEqual(fixture.replica.maximalIsr, [1, 3, 2])
})

test('a Kafka follower that the controller removed rejoins without a new fetch, because it never repeats its position', () => {
  const fixture = new Fixture({ isr: [1, 2, 3] })
  fixture.kafkaBrokers.add(2)
  fixture.fetch(1, 2, 10)
  const effects = fixture.step(3, { type: 'assigned', assignment: assignment({ isr: [1, 3], partitionEpoch: 12 }) })
  assert.deepEqual(types(effects), ['isrChanged', 'proposeIsr'])
  assert.deepEqual(fixture.replica.maximalIsr, [1, 3, 2])
})

test('metadata of the same or an older partition epoch changes nothing', () => {
  const fixture = new Fixture({ isr: [1, 2] })
  fixture.fetch(1, 3, 10)
  assert.deepEqual(fixture.step(2, { type: 'assigned', assignment: assignment({ isr: [1, 2] }) }), [])
  assert.deepEqual(
    fixture.step(2, { type: 'assigned', assignment: assignment({ isr: [1], partitionEpoch: 9, leader: 2, leaderEpoch: 3 }) }),
    [],
  )
  assert.deepEqual(fixture.replica.maximalIsr, [1, 2, 3])
})

test('a new epoch with the same leader resets follower progress and keeps produces waiting', () => {
  const fixture = new Fixture()
  fixture.fetch(1, 2, 10)
  fixture.step(2, { type: 'appended', logEndOffset: 11 }, { type: 'produce', ticket: 1, lastOffset: 10, deadline: 500 })
  const effects = fixture.step(3, { type: 'assigned', assignment: assignment({ leaderEpoch: 6, partitionEpoch: 12, logEndOffset: 11 }) })
  assert.deepEqual(effects, [{ type: 'becameLeader', epoch: 6, epochStartOffset: 11 }])
  fixture.fetch(4, 3, 11)
  assert.equal(fixture.replica.highWatermark, 5)
  assert.deepEqual(types(fixture.fetch(5, 2, 11)), ['highWatermark', 'produceDone'])
})

test('a deposed leader fails its produces before it becomes a follower, and keeps its high watermark', () => {
  const fixture = new Fixture()
  fixture.step(1, { type: 'appended', logEndOffset: 11 }, { type: 'produce', ticket: 1, lastOffset: 10, deadline: 500 })
  const effects = fixture.step(2, {
    type: 'assigned',
    assignment: assignment({ leader: 2, leaderEpoch: 5, partitionEpoch: 11, logEndOffset: 11 }),
  })
  assert.deepEqual(effects, [
    { type: 'produceDone', ticket: 1, error: ErrorCode.NOT_LEADER_OR_FOLLOWER },
    { type: 'lostLeadership', error: ErrorCode.NOT_LEADER_OR_FOLLOWER },
    { type: 'becameFollower', leader: 2, epoch: 5 },
  ])
  assert.equal(fixture.replica.highWatermark, 5)
  assert.equal(fixture.replica.wakeAt(), Infinity)
})

test("a follower's high watermark is the leader's, capped at its own log end offset", () => {
  const fixture = new Fixture({ leader: 2 })
  assert.deepEqual(fixture.step(1, { type: 'leaderResponded', leaderEpoch: 4, highWatermark: 12 }), [{ type: 'highWatermark', offset: 10 }])
  assert.deepEqual(fixture.step(2, { type: 'leaderResponded', leaderEpoch: 3, highWatermark: 10 }), [])
  assert.deepEqual(
    fixture.step(3, { type: 'appended', logEndOffset: 14 }, { type: 'leaderResponded', leaderEpoch: 4, highWatermark: 12 }),
    [{ type: 'highWatermark', offset: 12 }],
  )
  assert.deepEqual(fixture.step(4, { type: 'truncated', logEndOffset: 13 }), [])
  assert.deepEqual(fixture.step(5, { type: 'truncated', logEndOffset: 11 }), [{ type: 'highWatermark', offset: 11 }])
})

test('a stored high watermark is clamped to the bounds of the log', () => {
  assert.equal(new Fixture({ storedHighWatermark: 50 }).replica.highWatermark, 10)
  assert.equal(new Fixture({ storedHighWatermark: 0, logStartOffset: 3 }).replica.highWatermark, 3)
})

test('an unassigned partition has no leader and returns NOT_LEADER_OR_FOLLOWER', () => {
  const fixture = new Fixture()
  fixture.step(1, { type: 'produce', ticket: 7, lastOffset: 9, deadline: 500 })
  assert.deepEqual(types(fixture.step(2, { type: 'unassigned' })), ['produceDone', 'lostLeadership'])
  const { replica } = fixture
  assert.deepEqual([replica.role, replica.leader, replica.leaderEpoch, replica.isr], ['none', -1, -1, []])
  assert.equal(replica.epochError(-1), ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

test('the low watermark is the smallest log start offset of the live replicas', () => {
  const fixture = new Fixture()
  const at = (now: number, replica: number, logStartOffset: number): PartitionEffect[] =>
    fixture.step(now, { type: 'followerFetched', replica, brokerEpoch: 100 + replica, leaderEpoch: 4, fetchOffset: 10, logStartOffset })
  at(1, 2, 4)
  assert.deepEqual(only(at(1, 3, 0), 'lowWatermark'), [{ type: 'lowWatermark', offset: 0 }])
  fixture.step(2, { type: 'logStartMoved', logStartOffset: 6 })
  assert.equal(fixture.replica.lowWatermark, 0)
  fixture.ineligible.add(3)
  assert.deepEqual(only(fixture.step(3, { type: 'brokersChanged' }), 'lowWatermark'), [{ type: 'lowWatermark', offset: 4 }])
})

test("with flush.messages, the high watermark and acks=all wait for the leader's own fsync", () => {
  const fixture = new Fixture({ durableOffset: 10 })
  fixture.fetch(1, 2, 10)
  fixture.fetch(2, 3, 10)
  fixture.step(
    3,
    { type: 'appended', logEndOffset: 14, durableOffset: 10 },
    { type: 'produce', ticket: 1, lastOffset: 13, deadline: 1_000 },
  )
  assert.deepEqual([...fixture.fetch(4, 2, 14), ...fixture.fetch(4, 3, 14)], [])
  assert.equal(fixture.replica.highWatermark, 10)
  assert.deepEqual(fixture.step(5, { type: 'flushed', durableOffset: 12 }), [{ type: 'highWatermark', offset: 12 }])
  assert.deepEqual(fixture.step(6, { type: 'flushed', durableOffset: 14 }), [
    { type: 'highWatermark', offset: 14 },
    { type: 'produceDone', ticket: 1, error: ErrorCode.NONE },
  ])
})

test("a new leader's high watermark starts at its durable offset and never decreases", () => {
  const fixture = new Fixture({ durableOffset: 7, isr: [1], minInsyncReplicas: 1 })
  assert.equal(fixture.replica.highWatermark, 7)
  fixture.step(1, { type: 'flushed', durableOffset: 10 })
  assert.equal(fixture.replica.highWatermark, 10)
  fixture.step(2, { type: 'appended', logEndOffset: 12, durableOffset: 9 })
  assert.equal(fixture.replica.highWatermark, 10)
})

test("a follower's high watermark rises with its log start offset, and never falls with it", () => {
  const fixture = new Fixture({ leader: 2 })
  assert.deepEqual(fixture.step(1, { type: 'logStartMoved', logStartOffset: 3 }), [])
  const effects = fixture.step(2, { type: 'truncated', logEndOffset: 45 }, { type: 'logStartMoved', logStartOffset: 45 })
  assert.deepEqual(effects, [{ type: 'highWatermark', offset: 45 }])
  assert.equal(fixture.replica.highWatermark, 45)
})

test('a shrink whose response has overtaken a raise of min ISR commits nothing under the old minimum', () => {
  const fixture = new Fixture({ isr: [1, 2], minInsyncReplicas: 1 })
  const [{ proposal } = assert.fail()] = only(fixture.replica.wake(lagMs), 'proposeIsr')
  fixture.step(lagMs, { type: 'isrResponse', proposal, response: { ...accepted([1]), minIsr: 2 } })
  assert.equal(fixture.replica.highWatermark, 5)
  const shrunk = assignment({ isr: [1], partitionEpoch: 11 })
  fixture.step(lagMs, { type: 'configured', minInsyncReplicas: 2 }, { type: 'assigned', assignment: shrunk })
  assert.deepEqual([fixture.replica.isr, fixture.replica.highWatermark], [[1], 5])
})

test('metadata that a response has overtaken still raises the minimum ISR of a completed reassignment', () => {
  const fixture = new Fixture({ isr: [1, 2], addingReplicas: [3], minInsyncReplicas: 1 })
  const [expansion = assert.fail()] = only(fixture.fetch(1, 3, 10), 'proposeIsr')
  fixture.step(2, { type: 'isrResponse', proposal: expansion.proposal, response: accepted([1, 2, 3]) })
  fixture.step(3, { type: 'assigned', assignment: assignment({ partitionEpoch: 11, minInsyncReplicas: 2 }) }, append(11))
  const [shrink = assert.fail()] = only(fixture.replica.wake(2 * lagMs), 'proposeIsr')
  fixture.step(2 * lagMs, { type: 'isrResponse', proposal: shrink.proposal, response: accepted([1], 12) })
  assert.deepEqual([fixture.replica.isr, fixture.replica.appendError(-1)], [[1], ErrorCode.NOT_ENOUGH_REPLICAS])
})

test('a follower that may still be opening its replicas stays in the ISR until that time ends, or a record has waited for the maximum lag', () => {
  assert.equal(new Fixture({ storedHighWatermark: 9 }, 5 * lagMs).replica.wakeAt(), lagMs)
  const fixture = new Fixture({ storedHighWatermark: 10 }, 5 * lagMs)
  assert.equal(fixture.replica.wakeAt(), 5 * lagMs)
  fixture.step(2 * lagMs, { type: 'appended', logEndOffset: 11 })
  fixture.step(2.5 * lagMs, { type: 'appended', logEndOffset: 12 })
  assert.equal(fixture.replica.wakeAt(), 3 * lagMs)
})

const append = (logEndOffset: number): PartitionInput => ({ type: 'appended', logEndOffset })
/** An acks=1 request for the record before `end`. Its ticket is `end`. */
const acksOne = (end: number, deadline = Infinity): PartitionInput[] => [
  append(end),
  { type: 'acknowledge', ticket: end, lastOffset: end - 1, deadline },
]
const acknowledged = (effects: readonly PartitionEffect[]): number[] =>
  only(effects, 'produceDone').flatMap((it) => (it.error === ErrorCode.NONE ? it.ticket : []))
const proposed = (effects: readonly PartitionEffect[]): number[][] => only(effects, 'proposeIsr').map((it) => it.isr.map((m) => m.brokerId))

test('below the minimum ISR, a follower joins only with the records above the high watermark', () => {
  const fixture = new Fixture({ replicas: [1, 2], isr: [1] })
  fixture.step(1, ...acksOne(50))
  assert.deepEqual(proposed([...fixture.fetch(2, 2, 10), ...fixture.fetch(500, 2, 49)]), [])
  assert.deepEqual(proposed(fixture.fetch(501, 2, 50)), [[1, 2]])
  assert.equal(fixture.replica.highWatermark, 5)
})

test('below the minimum ISR, a follower that is always one fetch behind joins', () => {
  const fixture = new Fixture({ replicas: [1, 2], isr: [1] })
  const effects = [11, 12, 13, 14].flatMap((end) => [...fixture.step(end, ...acksOne(end)), ...fixture.fetch(end, 2, end - 1)])
  assert.deepEqual([proposed(effects), acknowledged(effects)], [[[1, 2]], [11, 12, 13]])
})

test('acks=1 succeeds when the whole ISR has the record, and fails if the leader is replaced first', () => {
  const fixture = new Fixture()
  assert.deepEqual(acknowledged([...fixture.step(1, ...acksOne(11), ...acksOne(12)), ...fixture.fetch(2, 2, 12)]), [])
  assert.deepEqual(acknowledged(fixture.fetch(3, 3, 11)), [11])
  const deposed = fixture.step(4, { type: 'assigned', assignment: assignment({ leader: 2, leaderEpoch: 5, partitionEpoch: 11 }) })
  assert.deepEqual(only(deposed, 'produceDone'), [{ type: 'produceDone', ticket: 12, error: ErrorCode.NOT_LEADER_OR_FOLLOWER }])
})

test("acks=1 waits for the leader's own fsync", () => {
  const fixture = new Fixture({ replicas: [1], isr: [1] })
  const request = { type: 'acknowledge', ticket: 11, lastOffset: 10, deadline: Infinity } as const
  assert.deepEqual(acknowledged(fixture.step(1, { type: 'appended', logEndOffset: 11, durableOffset: 10 }, request)), [])
  assert.deepEqual(acknowledged(fixture.step(2, { type: 'flushed', durableOffset: 11 })), [11])
})

test('acks=1 times out if a follower lacks the record', () => {
  const fixture = new Fixture()
  fixture.step(1, ...acksOne(11, 300))
  assert.equal(fixture.replica.wakeAt(), 300)
  assert.deepEqual(fixture.replica.wake(300), [{ type: 'produceDone', ticket: 11, error: ErrorCode.REQUEST_TIMED_OUT }])
})

test('acks=1 waits for a failed follower until the controller has removed it', () => {
  const fixture = new Fixture()
  fixture.step(1, ...acksOne(11))
  fixture.fetch(2, 2, 11)
  const waiting = fixture.replica.wake(lagMs)
  assert.deepEqual([proposed(waiting), acknowledged(waiting)], [[[1, 2]], []])
  assert.deepEqual(acknowledged(fixture.step(lagMs, { type: 'isrResponse', proposal: 1, response: accepted([1, 2]) })), [11])
})

const revocations = (effects: readonly PartitionEffect[]): number[] =>
  only(effects, 'proposeIsr').flatMap((it) => (it.revokesEligibility ? it.proposal : []))
const revoked = (proposal: number, partitionEpoch = 11): PartitionInput => ({
  type: 'isrResponse',
  proposal,
  response: { ...accepted([1], partitionEpoch), isRevoked: true },
})
const withEligible = { isr: [1], hasEligibleOutsideIsr: true }

test('below the minimum ISR, acks=1 first revokes the eligibility of other replicas, once', () => {
  const fixture = new Fixture(withEligible)
  assert.deepEqual(revocations(fixture.step(1, append(11))), [], 'acks=0 leaves them eligible')
  const waiting = fixture.step(2, ...acksOne(12), ...acksOne(13))
  assert.deepEqual([revocations(waiting), acknowledged(waiting)], [[1], []])
  const later = fixture.step(1e6, revoked(1), ...acksOne(14))
  assert.deepEqual([revocations(later), acknowledged(later), fixture.replica.highWatermark], [[], [12, 13, 14], 5])
})

test('the retry of a committed record needs no revocation', () => {
  const effects = new Fixture(withEligible).step(1, { type: 'acknowledge', ticket: 5, lastOffset: 4, deadline: Infinity })
  assert.deepEqual([revocations(effects), acknowledged(effects)], [[], [5]])
})

test('a waiting acks=1 request needs a revocation after the ISR has shrunk below the minimum', () => {
  const shrinks: readonly PartitionInput[] = [
    { type: 'isrResponse', proposal: 1, response: accepted([1]) },
    { type: 'assigned', assignment: assignment({ ...withEligible, partitionEpoch: 11, logEndOffset: 11 }) },
    { type: 'assigned', assignment: assignment({ ...withEligible, partitionEpoch: 11, leaderEpoch: 5, logEndOffset: 11 }) },
  ]
  for (const shrink of shrinks) {
    const fixture = new Fixture()
    fixture.step(1, ...acksOne(11))
    fixture.replica.wake(lagMs)
    const effects = fixture.step(lagMs, shrink)
    assert.deepEqual([revocations(effects), acknowledged(effects)], [[2], []])
  }
})

test('a revocation is repeated after a failure, until the metadata shows it', () => {
  for (const error of [ErrorCode.NETWORK_EXCEPTION, ErrorCode.OPERATION_NOT_ATTEMPTED]) {
    const fixture = new Fixture(withEligible)
    const failed = fixture.step(1, ...acksOne(11), { type: 'isrResponse', proposal: 1, response: { error } })
    assert.deepEqual([revocations(failed), acknowledged(failed)], [[1], []])
    assert.deepEqual(revocations(fixture.replica.wake(101)), [2])
    const shown = assignment({ isr: [1], partitionEpoch: 11, logEndOffset: 11 })
    assert.deepEqual(acknowledged(fixture.step(102, { type: 'assigned', assignment: shown })), [11])
  }
})

test('writes continue under a controller that ignores the revocation, and the leader asks again later', () => {
  const fixture = new Fixture(withEligible)
  const ignored = fixture.step(1, ...acksOne(11), { type: 'isrResponse', proposal: 1, response: accepted([1], 10) })
  assert.deepEqual(acknowledged([...ignored, ...fixture.step(10_000, ...acksOne(12))]), [11, 12])
  const again = fixture.step(10_001, ...acksOne(13))
  assert.deepEqual([revocations(again), acknowledged(again)], [[2], []])
})

test('a replica that is being copied counts towards the minimum ISR from its first time in the ISR', () => {
  const fixture = new Fixture({ isr: [1], addingReplicas: [2, 3], copyingReplicas: [2, 3] })
  assert.deepEqual([fixture.replica.appendError(-1), fixture.replica.highWatermark], [ErrorCode.NONE, 10])
  fixture.fetch(1, 2, 10)
  fixture.step(2, { type: 'isrResponse', proposal: 1, response: accepted([1, 2]) }, append(11))
  assert.deepEqual(proposed(fixture.replica.wake(2 + lagMs)), [[1]])
  // The controller has made broker 2 an eligible leader replica, which the leader's metadata does not show yet.
  fixture.step(3 + lagMs, { type: 'isrResponse', proposal: 2, response: accepted([1], 12) })
  assert.deepEqual([fixture.replica.appendError(-1), fixture.replica.highWatermark], [ErrorCode.NOT_ENOUGH_REPLICAS, 10])
})
