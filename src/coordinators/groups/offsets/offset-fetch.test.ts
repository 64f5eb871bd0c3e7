import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { endTransaction, offsetKey, OffsetsHarness, offsetValue } from './fixture.test.ts'

const otherId = 'BmG1Xq2yRg2k3sTnJw7ZQg'

function pend(harness: OffsetsHarness, groupId: string, partition: number): void {
  harness.replay({
    type: 'pendingOffset',
    producerId: 7,
    producerEpoch: 0,
    key: offsetKey(groupId, 'orders', partition),
    value: offsetValue(9),
  })
}

describe('OffsetFetch', () => {
  test('returns -1 without an error for a partition, topic or group without commits', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0], 5, 'm')
    assert.deepEqual(harness.fetch('g', 'orders', [0, 7]), ['5@m', 'none'])
    assert.deepEqual(harness.fetch('g', 'clicks', [0]), ['none'])
    assert.deepEqual(harness.fetch('nobody', 'orders', [0]), ['none'])
  })

  test('null topics return all offsets of the group, and each group gets its own result', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [1, 0], 5)
    harness.commit('g', 'clicks', [3], 6)
    harness.commit('h', 'clicks', [0], 7)
    const all = ['g', 'h', 'nobody'].map((groupId) => ({ groupId, topics: null }))
    const { groups } = harness.call('offsetFetch', { groups: all, requireStable: false }, 10)
    const seen = groups.map(({ groupId, errorCode, topics }) => [
      groupId,
      errorCode,
      topics.map(({ name, topicId, partitions }) => [name, topicId, partitions.map((it) => [it.partitionIndex, it.committedOffset])]),
    ])
    const { orders, clicks } = harness.ids
    assert.deepEqual(seen, [
      [
        'g',
        0,
        [
          [
            'orders',
            orders,
            [
              [1, 5],
              [0, 5],
            ],
          ],
          ['clicks', clicks, [[3, 6]]],
        ],
      ],
      ['h', 0, [['clicks', clicks, [[0, 7]]]]],
      ['nobody', 0, []],
    ])
  })

  test('requireStable hides an offset that an open transaction may change', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0, 1], 5)
    pend(harness, 'g', 0)
    pend(harness, 'g', 2)
    const unstable = `error ${ErrorCode.UNSTABLE_OFFSET_COMMIT}`
    assert.deepEqual(harness.fetch('g', 'orders', [0, 1, 2], true), [unstable, '5@', unstable])
    assert.deepEqual(harness.fetch('g', 'orders', [0, 1, 2]), ['5@', '5@', 'none'])
    const { groups } = harness.call('offsetFetch', { groups: [{ groupId: 'g', topics: null }], requireStable: true }, 9)
    assert.deepEqual(
      groups[0]?.topics[0]?.partitions.map(({ errorCode, committedOffset }) => [errorCode, committedOffset]),
      [
        [ErrorCode.UNSTABLE_OFFSET_COMMIT, -1],
        [0, 5],
      ],
    )
    harness.replay(endTransaction(true))
    assert.deepEqual(harness.fetch('g', 'orders', [0, 1, 2], true), ['9@', '5@', '9@'])
  })

  test('an offset committed after that of an open transaction wins, and is stable once the transaction ends', () => {
    const harness = new OffsetsHarness()
    pend(harness, 'g', 0)
    harness.commit('g', 'orders', [0], 5)
    assert.deepEqual(harness.fetch('g', 'orders', [0], true), [`error ${ErrorCode.UNSTABLE_OFFSET_COMMIT}`])
    harness.replay(endTransaction(true))
    assert.deepEqual(harness.fetch('g', 'orders', [0], true), ['5@'])
  })

  test('an open transaction blocks stable fetches until its marker, however old it is', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0], 5)
    pend(harness, 'g', 0)
    harness.wall += 86_400_000
    assert.deepEqual(harness.fetch('g', 'orders', [0], true), [`error ${ErrorCode.UNSTABLE_OFFSET_COMMIT}`])
    harness.replay(endTransaction(false))
    assert.deepEqual(harness.fetch('g', 'orders', [0], true), ['5@'])
  })

  test("a member validation error becomes the group's error", () => {
    const harness = new OffsetsHarness()
    const request: unknown[] = []
    harness.group('g', {
      type: 'consumer',
      fetchError: (memberId, memberEpoch) => {
        request.push([memberId, memberEpoch])
        return ErrorCode.STALE_MEMBER_EPOCH
      },
    })
    const topics = [{ name: 'orders', partitionIndexes: [0] }]
    const { groups } = harness.call(
      'offsetFetch',
      { groups: [{ groupId: 'g', memberId: 'm', memberEpoch: 4, topics }], requireStable: false },
      9,
    )
    assert.deepEqual(groups[0]?.errorCode, ErrorCode.STALE_MEMBER_EPOCH)
    assert.deepEqual(groups[0].topics, [])
    harness.fetch('g', 'orders', [0])
    assert.deepEqual(request, [
      ['m', 4],
      [null, -1],
    ])
  })

  test('a dead group returns no offsets and no error', () => {
    const harness = new OffsetsHarness()
    harness.group('g', { fetchError: () => ErrorCode.GROUP_ID_NOT_FOUND })
    harness.replay({ type: 'offsetCommit', key: offsetKey('g', 'orders', 0), value: offsetValue(5) })
    assert.deepEqual(harness.fetch('g', 'orders', [0]), ['none'])
  })

  test('a recreated topic does not inherit the offsets of the deleted one', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0, 1], 5)
    harness.setTopic('orders', otherId)
    assert.deepEqual(harness.fetch('g', 'orders', [0]), ['none'])
    harness.commit('g', 'orders', [1], 6)
    assert.deepEqual(harness.fetch('g', 'orders', [0, 1]), ['none', '6@'])
    const all = harness.call('offsetFetch', { groups: [{ groupId: 'g', topics: null }], requireStable: false }, 10)
    assert.deepEqual(
      all.groups[0]?.topics.map(({ topicId, partitions }) => [topicId, partitions.map(({ partitionIndex }) => partitionIndex)]),
      [[otherId, [1]]],
    )
  })

  test('the topic id in the request selects the topic', () => {
    const harness = new OffsetsHarness()
    harness.replay({ type: 'offsetCommit', key: offsetKey('g', '', 0), value: offsetValue(5) })
    const fetched = (topicId: string): unknown => {
      const topics = [{ topicId, partitionIndexes: [0] }]
      const { groups } = harness.call('offsetFetch', { groups: [{ groupId: 'g', topics }], requireStable: false }, 10)
      const [topic] = groups[0]?.topics ?? []
      return [topic?.topicId, topic?.partitions[0]?.committedOffset]
    }
    assert.deepEqual(fetched(harness.ids.orders), [harness.ids.orders, 5])
    assert.deepEqual(fetched(otherId), [otherId, -1])
  })

  test('an offset without a topic id, as written before Kafka 4.1, matches by topic name', () => {
    const harness = new OffsetsHarness()
    harness.replay({
      type: 'offsetCommit',
      key: offsetKey('g', 'orders', 0),
      value: offsetValue(5, { topicId: 'AAAAAAAAAAAAAAAAAAAAAA', leaderEpoch: 3 }),
    })
    assert.deepEqual(harness.fetch('g', 'orders', [0]), ['5@'])
  })
})
