import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { AcquiredRecords } from './acquired-records.ts'

const at = { topic: 'jobs', partition: 0 }
const textOf = (found: { readonly value: Buffer | null } | Error | null) =>
  found instanceof Error ? 'error' : found && String(found.value)

function batchAt(baseOffset: number, ...values: readonly string[]): Buffer {
  return buildBatch(
    { timestamp: 1, baseOffset, codec: 'gzip' },
    values.map((it) => ({ value: Buffer.from(it) })),
  )
}

function corrupted(batch: Buffer): Buffer {
  return Buffer.concat([batch.subarray(0, -4), Buffer.from('oops')])
}

test('an offset between batches is a gap, but one in a corrupt or missing batch is not', () => {
  const bytes = Buffer.concat([batchAt(0, 'a'), corrupted(batchAt(2, 'b')), batchAt(3, 'c'), batchAt(4, 'd').subarray(0, -1)])
  const read = new AcquiredRecords(at).reader(bytes)
  assert.deepEqual(
    [0, 1, 2, 3, 4].map((it) => textOf(read(it))),
    ['a', null, 'error', 'c', 'error'],
  )
})

test('a batch that arrives again is not decoded again', () => {
  const batch = batchAt(0, 'a', 'b')
  const records = new AcquiredRecords(at)
  assert.equal(textOf(records.reader(batch)(0)), 'a')
  const read = records.reader(corrupted(batch))
  assert.deepEqual([textOf(read(0)), textOf(read(1))], ['a', 'b'])
})
