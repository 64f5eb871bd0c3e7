import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { endTransaction, errorsOf, offsetKey, OffsetsHarness, offsetValue } from './fixture.test.ts'

function remove(harness: OffsetsHarness, groupId: string, topics: readonly (readonly [string, readonly number[]])[]) {
  const request = topics.map(([name, partitions]) => ({ name, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }))
  return harness.call('offsetDelete', { groupId, topics: request })
}

describe('OffsetDelete', () => {
  test('deletes offsets, accepts missing ones, and keeps the group', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0, 1], 5)
    const response = remove(harness, 'g', [['orders', [0, 9]]])
    assert.deepEqual([response.errorCode, errorsOf(response)], [0, [0, 0]])
    assert.deepEqual(harness.writtenKeys, ['-g/orders/0'])
    assert.deepEqual(harness.fetch('g', 'orders', [0, 1]), ['none', '5@'])
    remove(harness, 'g', [['orders', [1]]])
    assert.ok(harness.state.groups.has('g'))
  })

  test('does not delete the offsets of a subscribed topic', () => {
    const harness = new OffsetsHarness()
    harness.group('g', { isSubscribedTo: (topic) => topic === 'orders' })
    harness.commit('g', 'orders', [0], 5)
    harness.commit('g', 'clicks', [0], 5)
    const response = remove(harness, 'g', [
      ['orders', [0, 1]],
      ['clicks', [0]],
    ])
    const refused = ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC
    assert.deepEqual([response.errorCode, errorsOf(response)], [0, [refused, refused, 0]])
    assert.deepEqual(harness.writtenKeys, ['-g/clicks/0'])
  })

  test('deletes a pending offset, and committing the transaction does not restore it', () => {
    const harness = new OffsetsHarness()
    harness.replay({ type: 'pendingOffset', producerId: 7, producerEpoch: 0, key: offsetKey('g', 'orders', 0), value: offsetValue(9) })
    remove(harness, 'g', [['orders', [0]]])
    assert.deepEqual(harness.writtenKeys, ['-g/orders/0'])
    harness.replay(endTransaction(true))
    assert.deepEqual(harness.fetch('g', 'orders', [0]), ['none'])
  })

  test('an unknown group, an empty group id and a non-empty group cause top-level errors', () => {
    const harness = new OffsetsHarness()
    harness.group('busy', { offsetDeleteError: () => ErrorCode.NON_EMPTY_GROUP })
    for (const [groupId, error] of [
      ['nobody', ErrorCode.GROUP_ID_NOT_FOUND],
      ['', ErrorCode.INVALID_GROUP_ID],
      ['busy', ErrorCode.NON_EMPTY_GROUP],
    ] as const) {
      const response = remove(harness, groupId, [['orders', [0]]])
      assert.deepEqual([response.errorCode, response.topics.length, harness.written.length], [error, 0, 0])
    }
  })

  test('deletes nothing if the tombstones do not fit in one batch', () => {
    const harness = new OffsetsHarness({ recordBatchBytesMax: 2_000 })
    const partitions = Array.from({ length: 100 }, (_, i) => i)
    for (let i = 0; i < 100; i += 20) harness.commit('g', 'orders', partitions.slice(i, i + 20), 5)
    assert.equal(remove(harness, 'g', [['orders', partitions]]).errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
    assert.equal(harness.state.offsets.size, 100)
  })
})
