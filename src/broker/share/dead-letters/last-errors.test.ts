import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildDeadLetterBatch } from './dead-letter-batch.ts'
import { heldErrorBytesMax, LastErrors } from './last-errors.ts'

const error = { message: 'M'.repeat(2_000), stack: 'S'.repeat(4_000) }

test('held errors stay within the limits of a partition and of the broker, and are freed', () => {
  const memory = { bytes: 0 }
  const range = { firstOffset: 0, lastOffset: 2_048 }
  const reported = new Map(Array.from({ length: 2_049 }, (_, at) => [at, error]))
  const partitions = Array.from({ length: 5 }, () => new LastErrors(memory))
  for (const it of partitions) it.add([range], reported)
  assert.equal(memory.bytes, heldErrorBytesMax.broker)
  const discarded = (offset: number) => partitions.filter((it) => it.at(offset)?.message.includes('discarded')).length
  assert.deepEqual([0, 2_047, 2_048].map(discarded), [1, 1, 5])
  partitions[0]?.delete(range)
  assert.equal(memory.bytes, heldErrorBytesMax.broker - heldErrorBytesMax.partition)
  for (const it of partitions) it.clear()
  assert.equal(memory.bytes, 0)
})

test('a dead letter that is too large loses its stack, and then its message', async () => {
  const origin = { groupId: 'g', topicId: '', topic: 't', partition: 0, firstOffset: 0, lastOffset: 0 }
  const letter = { ...origin, deliveryCount: 1, cause: 'rejected', errorAt: () => error } as const
  for (const [bytesMax, expected] of [
    [7_000, [true, true]],
    [6_000, [true, false]],
    [2_000, [false, false]],
  ] as const) {
    const { records } = await buildDeadLetterBatch([{ letter, nextOffset: 0 }], null, { bytesMax, timestamp: 0 })
    assert.ok(records.length <= bytesMax)
    assert.deepEqual([records.includes(error.message), records.includes(error.stack)], expected)
  }
})
