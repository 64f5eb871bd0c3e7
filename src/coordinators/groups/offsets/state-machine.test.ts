import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Ticket } from '../../../base/machine.ts'
import { NEVER } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { decode, encode } from '../../../protocol/codec.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Draft } from '../../../protocol/schema.ts'
import type { GroupCommand, GroupReply } from '../commands.ts'
import { GroupStateMachine } from '../group-state-machine.ts'
import type { GroupLogRecord } from '../records/group-record.ts'
import { endTransaction, offsetKey, OffsetsHarness, offsetValue } from './fixture.test.ts'

const context = { version: 9, clientId: 'client', clientHost: '/127.0.0.1' }

/** The full `GroupStateMachine`, with the dependencies of an `OffsetsHarness`. */
class Groups {
  readonly harness: OffsetsHarness
  readonly stateMachine: GroupStateMachine
  readonly log: GroupLogRecord[] = []
  private now = 0
  private ticket: Ticket = 0

  constructor(harness = new OffsetsHarness()) {
    this.harness = harness
    this.stateMachine = new GroupStateMachine(harness.state.deps)
  }

  call(command: GroupCommand): GroupReply {
    this.ticket += 1
    const { records, replies } = this.stateMachine.decide(this.now, this.ticket, command)
    this.append(records)
    const [response] = replies
    assert.ok(response !== undefined && replies.length === 1 && response.to === this.ticket)
    return response.reply
  }

  append(records: readonly GroupLogRecord[]): void {
    for (const record of records) this.stateMachine.replay(record)
    this.log.push(...records)
  }

  /** Runs all deadlines, advancing the clock as needed. */
  wakeUp(): void {
    while (this.stateMachine.wakeAt() !== NEVER) {
      this.now = Math.max(this.now, this.stateMachine.wakeAt())
      this.append(this.stateMachine.wake(this.now).records)
    }
  }

  commit(groupId: string, partitions: readonly number[]): readonly number[] {
    const topics = [
      { name: 'orders', partitions: partitions.map((partitionIndex) => ({ partitionIndex, committedOffset: 5, committedMetadata: '' })) },
    ]
    const schema = apis.offsetCommit.request
    const request = decode(schema, 9, encode(schema, 9, { groupId, memberId: '', topics }))
    const reply = this.call({ api: 'offsetCommit', request, context })
    assert.ok(reply.api === 'offsetCommit')
    return (reply.response.topics ?? []).flatMap((topic) => (topic.partitions ?? []).map(({ errorCode }) => errorCode ?? 0))
  }

  /** Sends TxnOffsetCommit for partition 0 of `orders` in group `g`, as producer 7 unless `changes` says otherwise. */
  txnCommit(committedOffset: number, changes: Partial<Draft<typeof apis.txnOffsetCommit.request>> = {}, version = 5): readonly number[] {
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }]
    const schema = apis.txnOffsetCommit.request
    const draft = { transactionalId: 't', groupId: 'g', producerId: 7, producerEpoch: 3, topics, ...changes }
    const reply = this.call({
      api: 'txnOffsetCommit',
      // The coordinator gets topic names in every version.
      request: decode(schema, 5, encode(schema, 5, draft)),
      context: { ...context, version },
    })
    assert.ok(reply.api === 'txnOffsetCommit')
    return reply.response.topics.flatMap((topic) => topic.partitions.map(({ errorCode }) => errorCode))
  }

  complete(committed: boolean, producerId = 7): void {
    assert.equal(this.call({ api: 'completeTransaction', marker: endTransaction(committed, producerId) }).response, ErrorCode.NONE)
  }

  /** Sends a ConsumerGroupHeartbeat for a subscriber of `orders`. Epoch 0 joins and -1 leaves. */
  heartbeat(groupId: string, memberEpoch: number): void {
    const schema = apis.consumerGroupHeartbeat.request
    const joining = memberEpoch === 0 ? { rebalanceTimeoutMs: 10_000, subscribedTopicNames: ['orders'], topicPartitions: [] } : {}
    const request = decode(schema, 1, encode(schema, 1, { groupId, memberId: 'm', memberEpoch, ...joining }))
    const reply = this.call({ api: 'consumerGroupHeartbeat', request, context })
    assert.ok(reply.api === 'consumerGroupHeartbeat' && reply.response.errorCode === ErrorCode.NONE)
  }

  committed(groupId: string, partition: number): number | undefined {
    const groups = [{ groupId, topics: [{ name: 'orders', partitionIndexes: [partition] }] }]
    const schema = apis.offsetFetch.request
    const request = decode(schema, 9, encode(schema, 9, { groups, requireStable: true }))
    const reply = this.call({ api: 'offsetFetch', request, context })
    assert.ok(reply.api === 'offsetFetch')
    const [partitionResult] = reply.response.groups?.[0]?.topics?.[0]?.partitions ?? []
    return partitionResult?.errorCode === ErrorCode.NONE ? partitionResult.committedOffset : undefined
  }

  list(): readonly string[] {
    const schema = apis.listGroups.request
    const reply = this.call({ api: 'listGroups', request: decode(schema, 5, encode(schema, 5, {})), context })
    assert.ok(reply.api === 'listGroups')
    return (reply.response.groups ?? []).map(({ groupId }) => groupId)
  }
}

describe('TxnOffsetCommit', () => {
  test('writes pending offsets, which a commit marker applies and an abort marker discards', () => {
    const groups = new Groups()
    assert.deepEqual(groups.txnCommit(9), [ErrorCode.NONE])
    assert.deepEqual(groups.log, [
      { type: 'pendingOffset', producerId: 7, producerEpoch: 3, key: offsetKey('g', 'orders', 0), value: offsetValue(9) },
    ])
    assert.equal(groups.committed('g', 0), undefined)
    groups.complete(true)
    groups.txnCommit(12)
    groups.complete(false)
    groups.complete(true)
    assert.equal(groups.committed('g', 0), 9)
  })

  test('the last record wins, not the last marker, also after a reload', () => {
    const groups = new Groups()
    groups.txnCommit(1)
    groups.txnCommit(2, { producerId: 8 })
    groups.complete(true, 8)
    groups.complete(true)
    assert.equal(groups.committed('g', 0), 2)
    groups.txnCommit(3)
    groups.commit('g', [0])
    groups.complete(true)
    const reloaded = new Groups()
    reloaded.append(groups.log)
    assert.deepEqual([groups.committed('g', 0), reloaded.committed('g', 0)], [5, 5])
  })

  test('rejects a generation for an unknown group, and too much metadata for that partition only', () => {
    const groups = new Groups()
    assert.deepEqual(groups.txnCommit(9, { generationIdOrMemberEpoch: 1, memberId: 'm' }), [ErrorCode.ILLEGAL_GENERATION])
    assert.deepEqual(groups.txnCommit(9, { generationIdOrMemberEpoch: 1, memberId: 'm' }, 6), [ErrorCode.GROUP_ID_NOT_FOUND])
    assert.deepEqual(groups.list(), [])
    const partitions = [4097, 4096].map((size, partitionIndex) => ({
      partitionIndex,
      committedOffset: 9,
      committedMetadata: 'x'.repeat(size),
    }))
    assert.deepEqual(groups.txnCommit(9, { topics: [{ name: 'orders', partitions }] }), [
      ErrorCode.OFFSET_METADATA_TOO_LARGE,
      ErrorCode.NONE,
    ])
    groups.complete(true)
    assert.deepEqual([groups.committed('g', 0), groups.committed('g', 1)], [-1, 9])
  })

  test('in a consumer group, needs the member epoch or no member at all', () => {
    const groups = new Groups()
    groups.heartbeat('g', 0)
    const errorOf = (memberId: string, epoch: number, version = 5) =>
      groups.txnCommit(9, { memberId, generationIdOrMemberEpoch: epoch }, version)[0]
    const before = groups.log.length
    assert.equal(errorOf('m', 3), ErrorCode.ILLEGAL_GENERATION)
    assert.equal(errorOf('m', 1), ErrorCode.ILLEGAL_GENERATION, 'the member got the partition in epoch 2')
    for (const epoch of [1, 3]) assert.equal(errorOf('m', epoch, 6), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(errorOf('other', 2), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(groups.log.length, before)
    assert.deepEqual([errorOf('m', 2), errorOf('', -1)], [ErrorCode.NONE, ErrorCode.NONE])
  })
})

describe('offsets in the group state machine', () => {
  test('replaying the same log gives the same groups and offsets', () => {
    const first = new Groups()
    first.commit('g', [0, 1])
    first.commit('h', [0])
    first.append([{ type: 'offsetCommit', key: offsetKey('g', 'orders', 1), value: null }])
    const second = new Groups()
    second.append(first.log)
    second.call({ api: 'activate' })
    assert.deepEqual(second.list(), ['g', 'h'])
    assert.deepEqual([second.committed('g', 0), second.committed('g', 1), second.committed('h', 0)], [5, -1, 5])
  })

  test('a pending offset creates its group, and is unstable until the transaction marker', () => {
    const groups = new Groups()
    groups.append([{ type: 'pendingOffset', producerId: 7, producerEpoch: 0, key: offsetKey('g', 'orders', 0), value: offsetValue(9) }])
    assert.deepEqual([groups.list(), groups.committed('g', 0)], [['g'], undefined])
    groups.append([endTransaction(true)])
    assert.equal(groups.committed('g', 0), 9)
  })

  test('after the last consumer-protocol member leaves, old offsets stay for the full retention, also after a failover', () => {
    const first = new Groups(new OffsetsHarness({ offsetsRetentionMs: 10_000 }))
    const { harness } = first
    first.commit('g', [0])
    first.heartbeat('g', 0)
    const expireAfter = (groups: Groups, ms: number): number | undefined => {
      harness.wall += ms
      groups.call({ api: 'expire', wallTime: harness.wall })
      return groups.committed('g', 0)
    }
    assert.equal(expireAfter(first, 12_000), 5, 'a member is subscribed')
    first.heartbeat('g', -1)
    assert.equal(expireAfter(first, 5_000), 5)
    const second = new Groups(harness)
    second.append(first.log)
    assert.equal(expireAfter(second, 4_999), 5)
    assert.equal(expireAfter(second, 1), -1)
    assert.deepEqual(second.list(), [])
  })

  test('expiry and the cleanup of deleted topics continue beyond one batch', () => {
    const partitions = Array.from({ length: 20 }, (_, i) => i)
    const filled = (): Groups => {
      const groups = new Groups(new OffsetsHarness({ recordBatchBytesMax: 1_500 }))
      for (let i = 0; i < 10; i += 1) assert.deepEqual(new Set(groups.commit(`g${i}`, partitions)), new Set([ErrorCode.NONE]))
      return groups
    }
    const expired = filled()
    expired.harness.wall += 10_000
    expired.call({ api: 'expire', wallTime: expired.harness.wall })
    assert.ok(expired.list().length > 0)
    expired.wakeUp()
    assert.deepEqual(expired.list(), [])

    const deleted = filled()
    deleted.harness.setTopic('orders', null)
    deleted.call({ api: 'topicsChanged', names: new Set(['orders']) })
    assert.equal(deleted.committed('g9', 0), 5)
    deleted.wakeUp()
    for (let i = 0; i < 10; i += 1) assert.equal(deleted.committed(`g${i}`, 19), -1)
    assert.equal(deleted.list().length, 10)
  })
})
