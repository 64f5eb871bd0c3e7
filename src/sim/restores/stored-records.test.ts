import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchOf } from '../cluster-requests.ts'
import { batchesIn } from './stored-records.ts'

function segmentOf(...baseOffsets: number[]): Buffer {
  const batches = baseOffsets.map(() => batchOf('value'))
  for (const [index, batch] of batches.entries()) batch.writeBigInt64BE(BigInt(baseOffsets[index] ?? 0))
  return Buffer.concat(batches)
}

function offsetsIn(segments: Record<string, Buffer>): number[] {
  return Array.from(batchesIn(new Map(Object.entries(segments))), (it) => Number(it.readBigInt64BE()))
}

test('a log ends at its first missing offset', () => {
  assert.deepEqual(offsetsIn({ '5.log': segmentOf(5, 6), '7.log': segmentOf(7, 9) }), [5, 6, 7])
})

test('a log ends at a batch whose base offset was in a lost sector, although its checksum is valid', () => {
  assert.deepEqual(offsetsIn({ '5.log': segmentOf(5, 0, 7) }), [5])
  assert.deepEqual(offsetsIn({ '5.log': segmentOf(5), '6.log': segmentOf(0, 7) }), [5])
})
