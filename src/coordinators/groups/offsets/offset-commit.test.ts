import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { OffsetsCaller, OffsetsTarget } from '../group.ts'
import { errorsOf, OffsetsHarness, wallStart } from './fixture.test.ts'

/** A commit for partitions 0 and 1 of `orders`. */
function request(
  changed: { readonly generationIdOrMemberEpoch?: number; readonly memberId?: string; readonly retentionTimeMs?: number } = {},
) {
  const partitions = [0, 1].map((partitionIndex) => ({ partitionIndex, committedOffset: 5, committedMetadata: '' }))
  return { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name: 'orders', partitions }], ...changed }
}

describe('OffsetCommit', () => {
  test('a commit without a generation creates a simple group, whose offsets can be fetched', () => {
    const harness = new OffsetsHarness()
    assert.deepEqual(harness.commit('g', 'orders', [0, 1], 5), [0, 0])
    const group = harness.state.groups.get('g')
    assert.deepEqual([group?.type, group?.stateName, group?.protocolType], ['classic', 'Empty', ''])
    assert.deepEqual(harness.fetch('g', 'orders', [0, 1, 2]), ['5@', '5@', 'none'])
  })

  test('a commit with a generation to an unknown group gets GROUP_ID_NOT_FOUND from version 9, and ILLEGAL_GENERATION before', () => {
    const harness = new OffsetsHarness()
    for (const [version, error] of [
      [10, ErrorCode.GROUP_ID_NOT_FOUND],
      [9, ErrorCode.GROUP_ID_NOT_FOUND],
      [8, ErrorCode.ILLEGAL_GENERATION],
      [2, ErrorCode.ILLEGAL_GENERATION],
    ] as const) {
      const commit = { ...request({ generationIdOrMemberEpoch: 0 }), topics: [{ topicId: harness.ids.orders, ...request().topics[0] }] }
      const named = commit.topics.map(({ name, topicId, partitions = [] }) =>
        version >= 10 ? { topicId, partitions } : { name: name ?? '', partitions },
      )
      assert.deepEqual(errorsOf(harness.call('offsetCommit', { ...commit, topics: named }, version)), [error, error])
      assert.deepEqual([harness.written.length, harness.state.groups.size], [0, 0])
    }
  })

  test('a member validation error is returned for every partition, and nothing is written', () => {
    const harness = new OffsetsHarness()
    const callers: [OffsetsCaller, OffsetsTarget | null][] = []
    harness.group('g', {
      commitError: (caller, target) => {
        callers.push([caller, target])
        return ErrorCode.FENCED_INSTANCE_ID
      },
    })
    const commit = { ...request({ generationIdOrMemberEpoch: 3, memberId: 'm' }), groupInstanceId: 'i' }
    assert.deepEqual(errorsOf(harness.call('offsetCommit', commit, 8)), [ErrorCode.FENCED_INSTANCE_ID, ErrorCode.FENCED_INSTANCE_ID])
    assert.equal(harness.written.length, 0)
    const [caller, target] = callers[0] ?? []
    assert.equal(target, null)
    const { memberId, groupInstanceId, generationIdOrMemberEpoch, version } = caller ?? {}
    assert.deepEqual(
      { memberId, groupInstanceId, generationIdOrMemberEpoch, version },
      {
        memberId: 'm',
        groupInstanceId: 'i',
        generationIdOrMemberEpoch: 3,
        version: 8,
      },
    )
  })

  test('a consumer group validates each partition, and one failure rejects the whole commit', () => {
    const harness = new OffsetsHarness()
    const targets: OffsetsTarget[] = []
    harness.group('g', {
      type: 'consumer',
      commitError: (_caller, target) => {
        if (target !== null) targets.push(target)
        return target?.partition === 1 ? ErrorCode.STALE_MEMBER_EPOCH : ErrorCode.NONE
      },
    })
    const commit = request({ generationIdOrMemberEpoch: 3, memberId: 'm' })
    assert.deepEqual(errorsOf(harness.call('offsetCommit', commit, 9)), [ErrorCode.STALE_MEMBER_EPOCH, ErrorCode.STALE_MEMBER_EPOCH])
    assert.equal(harness.written.length, 0)
    assert.deepEqual(
      targets,
      [0, 1].map((partition) => ({ topic: 'orders', topicId: harness.ids.orders, partition })),
    )
  })

  test('oversized metadata fails only its own partition, and is measured in characters as in Kafka', () => {
    const harness = new OffsetsHarness({ offsetMetadataMaxBytes: 4 })
    assert.deepEqual(harness.commit('g', 'orders', [0], 5, 'ääää'), [0])
    assert.deepEqual(harness.commit('g', 'orders', [0], 6, 'abcde'), [ErrorCode.OFFSET_METADATA_TOO_LARGE])
    assert.deepEqual(harness.fetch('g', 'orders', [0]), ['5@ääää'])
    const topics = [
      {
        name: 'orders',
        partitions: ['abcde', null].map((committedMetadata, partitionIndex) => ({ partitionIndex, committedOffset: 7, committedMetadata })),
      },
    ]
    assert.deepEqual(errorsOf(harness.call('offsetCommit', { ...request(), topics }, 9)), [ErrorCode.OFFSET_METADATA_TOO_LARGE, 0])
    assert.deepEqual(harness.fetch('g', 'orders', [0, 1]), ['5@ääää', '7@'])
  })

  test('the record holds the commit time, topic id, leader epoch and any requested expiry time', () => {
    const harness = new OffsetsHarness()
    const partitions = [{ partitionIndex: 3, committedOffset: 2 ** 40, committedLeaderEpoch: 6, committedMetadata: 'm' }]
    const byId = { groupId: 'g', memberId: '', topics: [{ topicId: harness.ids.orders, partitions }] }
    harness.call('offsetCommit', byId, 10)
    const value = {
      offset: 2 ** 40,
      leaderEpoch: 6,
      metadata: 'm',
      commitTimestamp: wallStart,
      expireTimestamp: -1,
      topicId: harness.ids.orders,
    }
    assert.deepEqual(harness.written[0]?.value, value)
    harness.call('offsetCommit', request({ retentionTimeMs: 60_000 }), 3)
    assert.deepEqual(harness.written[0]?.value, {
      ...value,
      offset: 5,
      leaderEpoch: -1,
      metadata: '',
      expireTimestamp: wallStart + 60_000,
    })
  })

  test('an offset of an unknown topic has no topic id', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'unheard', [0], 5)
    assert.equal(harness.state.offsets.get('g', 'unheard', 0)?.topicId, NO_UUID)
  })

  test('all partitions go in one batch, and a commit that exceeds it is rejected as in Kafka', () => {
    const harness = new OffsetsHarness({ recordBatchBytesMax: 2_000 })
    const some = Array.from({ length: 20 }, (_, i) => i)
    assert.deepEqual(new Set(harness.commit('g', 'orders', some, 5)), new Set([0]))
    assert.equal(harness.written.length, 20)
    const many = Array.from({ length: 60 }, (_, i) => i)
    assert.deepEqual(new Set(harness.commit('g', 'orders', many, 6)), new Set([ErrorCode.UNKNOWN_SERVER_ERROR]))
    assert.equal(harness.written.length, 0)
    assert.deepEqual(harness.fetch('g', 'orders', [0]), ['5@'])
  })

  test("a commit renews a classic member's session", () => {
    const harness = new OffsetsHarness()
    const member = {
      memberId: 'm',
      groupInstanceId: null,
      clientId: 'c',
      clientHost: '/127.0.0.1',
      rebalanceTimeout: 60_000,
      sessionTimeout: 10_000,
      subscription: Buffer.alloc(0),
      assignment: Buffer.alloc(0),
    }
    const value = {
      protocolType: 'consumer',
      generation: 1,
      protocol: 'range',
      leader: 'm',
      currentStateTimestamp: wallStart,
      members: [member],
    }
    harness.replay({ type: 'groupMetadata', key: { group: 'g' }, value })
    harness.now = 5_000
    assert.deepEqual(errorsOf(harness.call('offsetCommit', request({ generationIdOrMemberEpoch: 1, memberId: 'm' }), 9)), [0, 0])
    assert.equal(harness.state.deadlines.wakeAt(), 15_000)
    harness.now = 6_000
    const stale = request({ generationIdOrMemberEpoch: 0, memberId: 'm' })
    assert.deepEqual(errorsOf(harness.call('offsetCommit', stale, 9)), [ErrorCode.ILLEGAL_GENERATION, ErrorCode.ILLEGAL_GENERATION])
    assert.equal(harness.state.deadlines.wakeAt(), 15_000, 'a rejected commit does not renew the session')
  })

  test('a request without topics gets a response without topics', () => {
    const harness = new OffsetsHarness()
    assert.deepEqual(harness.call('offsetCommit', { groupId: 'g', memberId: '', topics: [] }, 9).topics, [])
  })

  test('the empty group id is valid', () => {
    const harness = new OffsetsHarness()
    assert.deepEqual(harness.commit('', 'orders', [0], 5), [0])
    assert.deepEqual(harness.fetch('', 'orders', [0]), ['5@'])
  })
})
