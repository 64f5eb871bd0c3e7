import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { AnyGroup } from '../group.ts'
import { endTransaction, offsetKey, OffsetsHarness, offsetValue, wallStart } from './fixture.test.ts'

const retentionMs = 10_000

/**
 * A group with an offset for partition 0 of `orders`, committed at `wallStart`. With `overrides` it is a stub, otherwise a simple group.
 */
function harnessWith(overrides: Partial<AnyGroup> | null): OffsetsHarness {
  const harness = new OffsetsHarness({ offsetsRetentionMs: retentionMs })
  if (overrides !== null) harness.group('g', overrides)
  harness.commit('g', 'orders', [0], 5)
  return harness
}

function expireAt(harness: OffsetsHarness, afterMs: number): readonly string[] {
  harness.wall = wallStart + afterMs
  harness.expire()
  return harness.writtenKeys
}

describe('offset expiry', () => {
  test("a simple group's offset expires after the retention, and the group is deleted with its last offset", () => {
    const harness = harnessWith(null)
    assert.deepEqual(expireAt(harness, retentionMs - 1), [])
    harness.commit('g', 'orders', [1], 6)
    assert.deepEqual(expireAt(harness, retentionMs), ['-g/orders/0'])
    assert.deepEqual(expireAt(harness, 2 * retentionMs), ['-g/orders/1', '-groupMetadata:g'])
    assert.equal(harness.state.groups.size, 0)
  })

  test('in an empty group, retention counts from when it became empty or from a later commit', () => {
    const harness = harnessWith({ isEmpty: true, expiryBasis: { kind: 'emptySince', at: wallStart + 3_000 } })
    harness.wall = wallStart + 5_000
    harness.commit('g', 'orders', [1], 6)
    assert.deepEqual(expireAt(harness, 3_000 + retentionMs - 1), [])
    assert.deepEqual(expireAt(harness, 3_000 + retentionMs), ['-g/orders/0'])
    assert.deepEqual(expireAt(harness, 5_000 + retentionMs), ['-g/orders/1', '-groupMetadata:g'])
  })

  test('offsets of subscribed topics are kept, others expire by commit time, and the group stays', () => {
    const harness = harnessWith({ isSubscribedTo: (topic) => topic === 'orders' })
    harness.commit('g', 'clicks', [0], 5)
    assert.deepEqual(expireAt(harness, 100 * retentionMs), ['-g/clicks/0'])
    assert.ok(harness.state.groups.has('g'))
  })

  test('a group whose expiry basis is never keeps all offsets', () => {
    assert.deepEqual(expireAt(harnessWith({ expiryBasis: { kind: 'never' } }), 100 * retentionMs), [])
  })

  test('an explicit expiry time overrides the retention, whether earlier or later', () => {
    const harness = harnessWith({ isEmpty: true })
    for (const [partition, afterMs] of [
      [1, 500],
      [2, 50_000],
    ] as const) {
      const value = offsetValue(5, { expireTimestamp: wallStart + afterMs })
      harness.replay({ type: 'offsetCommit', key: offsetKey('g', 'orders', partition), value })
    }
    assert.deepEqual(expireAt(harness, 499), [])
    assert.deepEqual(expireAt(harness, 500), ['-g/orders/1'])
    assert.deepEqual(expireAt(harness, retentionMs), ['-g/orders/0'])
    assert.deepEqual(expireAt(harness, 49_999), [])
    assert.deepEqual(expireAt(harness, 50_000), ['-g/orders/2', '-groupMetadata:g'])
  })

  test('a pending transactional offset keeps the committed offset and the group from expiring', () => {
    const harness = harnessWith(null)
    const pend = (partition: number): void =>
      harness.replay({
        type: 'pendingOffset',
        producerId: 7,
        producerEpoch: 0,
        key: offsetKey('g', 'orders', partition),
        value: offsetValue(9),
      })
    pend(0)
    pend(1)
    assert.deepEqual(expireAt(harness, retentionMs), [])
    harness.call('offsetDelete', { groupId: 'g', topics: [{ name: 'orders', partitions: [{ partitionIndex: 0 }] }] })
    assert.deepEqual(expireAt(harness, retentionMs), [])
    harness.replay(endTransaction(false))
    assert.deepEqual(expireAt(harness, retentionMs), ['-groupMetadata:g'])
  })

  test('an empty group without offsets is removed, one with members is not', () => {
    const harness = new OffsetsHarness()
    harness.group('empty', { isEmpty: true })
    harness.group('full', {})
    assert.deepEqual(expireAt(harness, 0), ['-groupMetadata:empty'])
  })

  test('setting the clock back expires nothing', () => {
    assert.deepEqual(expireAt(harnessWith(null), -1_000_000), [])
  })

  test('further batches use the time that the replicas agreed on, and not the local clock', () => {
    const harness = new OffsetsHarness({ recordBatchBytesMax: 2_000, offsetsRetentionMs: retentionMs })
    const partitions = Array.from({ length: 20 }, (_, i) => i)
    for (let i = 0; i < 5; i += 1) harness.commit(`g${i}`, 'orders', partitions, 5)
    harness.wall += retentionMs
    harness.commit('recent', 'orders', [0], 5)
    harness.expire()
    harness.wall += retentionMs
    while (harness.wake()) assert.ok(harness.written.length > 0)
    assert.deepEqual([...harness.state.groups.keys()], ['recent'])
  })

  test('a cleanup that does not fit in one batch continues in further batches', () => {
    const harness = new OffsetsHarness({ recordBatchBytesMax: 2_000, offsetsRetentionMs: retentionMs })
    const partitions = Array.from({ length: 20 }, (_, i) => i)
    for (let i = 0; i < 5; i += 1) for (const topic of ['orders', 'clicks']) harness.commit(`g${i}`, topic, partitions, 5)
    harness.wall += retentionMs
    harness.expire()
    const counts = [harness.written.length]
    while (harness.wake()) counts.push(harness.written.length)
    assert.deepEqual([harness.state.offsets.size, harness.state.groups.size], [0, 0])
    assert.equal(
      counts.reduce((sum, count) => sum + count, 0),
      205,
    )
    assert.ok(counts.length >= 3 && counts.length < 10, String(counts))
  })
})

describe('offsets of deleted topics', () => {
  test('are deleted regardless of subscriptions, and other topics keep theirs', () => {
    const harness = new OffsetsHarness()
    harness.group('g', { isSubscribedTo: () => true })
    harness.commit('g', 'orders', [0, 1], 5)
    harness.commit('g', 'clicks', [0], 5)
    harness.commit('h', 'orders', [0], 5)
    harness.replay({ type: 'pendingOffset', producerId: 7, producerEpoch: 0, key: offsetKey('h', 'orders', 3), value: offsetValue(9) })
    harness.setTopic('orders', null)
    harness.topicsChanged('orders', 'clicks')
    assert.deepEqual(harness.writtenKeys, ['-g/orders/0', '-g/orders/1', '-h/orders/0', '-h/orders/3'])
    harness.replay(endTransaction(true))
    assert.deepEqual(harness.fetch('h', 'orders', [0, 3]), ['none', 'none'])
    assert.ok(harness.state.groups.has('h'), 'the group stays until the next cleanup')
  })

  test('are deleted when the topic is recreated, except offsets of the new topic and those without a topic id', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0, 1], 5)
    harness.replay({
      type: 'offsetCommit',
      key: offsetKey('g', 'orders', 2),
      value: offsetValue(5, { topicId: 'AAAAAAAAAAAAAAAAAAAAAA' }),
    })
    harness.setTopic('orders', 'BmG1Xq2yRg2k3sTnJw7ZQg')
    harness.commit('g', 'orders', [1], 6)
    harness.topicsChanged('orders')
    assert.deepEqual(harness.writtenKeys, ['-g/orders/0'])
  })

  test('are not deleted when a topic is created or gets more partitions', () => {
    const harness = new OffsetsHarness()
    harness.commit('g', 'orders', [0], 5)
    harness.topicsChanged('orders', 'clicks', 'unheard')
    assert.deepEqual(harness.writtenKeys, [])
  })

  test('are deleted in several batches if they do not fit in one', () => {
    const harness = new OffsetsHarness({ recordBatchBytesMax: 1_000 })
    const partitions = Array.from({ length: 10 }, (_, i) => i)
    for (let i = 0; i < 10; i += 1) for (const topic of ['orders', 'clicks']) harness.commit(`g${i}`, topic, partitions, 5)
    harness.setTopic('orders', null)
    harness.topicsChanged('orders')
    harness.setTopic('clicks', null)
    harness.topicsChanged('clicks')
    while (harness.wake()) assert.ok(harness.written.length > 0)
    assert.equal(harness.state.offsets.size, 0)
  })
})
