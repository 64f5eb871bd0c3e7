import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkCountBound, countBound, limitOf, offsetBound, readOffsetBound } from './bound.ts'
import { lossOf } from './record-loss.ts'

const topic = { name: 'orders', id: 'a-b_C' }
const counting = (...counts: readonly (number | null)[]) =>
  lossOf(
    'It removes',
    counts.map((records, partition) => ({
      topic: topic.name,
      partition,
      ...(records === null ? { records, reason: 'offline' } : { records }),
    })),
  )

test('an offset bound has no limit for an uncounted partition, and covers nothing that it lacks', () => {
  const counted = readOffsetBound(offsetBound([{ id: topic.id, records: Infinity, endOffsets: [7, Infinity] }]), topic)
  assert.deepEqual(
    [0, 1, 2].map((it) => limitOf(counted.get(topic.id), it)),
    [7, Infinity, 0],
  )
  assert.equal(limitOf(counted.get('another'), 0), 0)
})

test('a count bound refuses more records, a further uncounted partition and another topic', () => {
  const bound = countBound(counting(4, 0), [topic])
  for (const loss of [counting(4, 0), counting(1, 0)]) checkCountBound(bound, loss, [topic])
  for (const loss of [counting(4, 1), counting(0, null)])
    assert.throws(() => checkCountBound(bound, loss, [topic]), { code: 'POLICY_VIOLATION' })
  assert.throws(() => checkCountBound(bound, counting(0), [{ ...topic, id: 'another' }]), { code: 'INCONSISTENT_TOPIC_ID' })
})

test('a count bound also covers the records that a change removes later', () => {
  const later = (laterRecords: number) => ({ ...counting(1), laterRecords })
  checkCountBound(countBound(later(2)), later(2))
  assert.throws(() => checkCountBound(countBound(later(2)), later(3)), { code: 'POLICY_VIOLATION' })
})

test('a damaged bound, or one of the other kind, is refused', () => {
  const [offsets, count] = [offsetBound([{ id: topic.id, records: 1, endOffsets: [1] }]), countBound(counting(1), [topic])]
  for (const bound of ['', 'undefined', count, `${offsets}.`, `${offsets}.-1`])
    assert.throws(() => readOffsetBound(bound, topic), { code: 'INVALID_ARGUMENT' })
  for (const bound of ['', offsets, 'count~x~0']) assert.throws(() => checkCountBound(bound, counting(0)), { code: 'INVALID_ARGUMENT' })
})
