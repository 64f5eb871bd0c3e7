import assert from 'node:assert/strict'
import { test } from 'node:test'
import { joinBatches } from './join-batches.ts'
import type { Batches } from '../restore-engine/partition-writer.ts'

function appendOf(offset: number, sizeBytes = 100, followsHole = false): Batches {
  const batches = Buffer.alloc(sizeBytes)
  batches.writeBigInt64BE(BigInt(offset))
  return { batches, to: offset + 1, followsHole }
}

test('small appends are joined, but not across a hole, a large append or the offsets of a segment', async () => {
  async function* source() {
    yield* [appendOf(0), appendOf(1), appendOf(5, 100, true), appendOf(6), appendOf(7, 1_000_000), appendOf(8), appendOf(2 ** 32)]
    throw new Error('damaged')
  }
  const seen: unknown[] = []
  await assert.rejects(async () => {
    for await (const { batches, to, followsHole } of joinBatches(source())) seen.push([batches.length, to, followsHole])
  }, /damaged/)
  assert.deepEqual(seen, [
    [200, 2, false],
    [200, 7, true],
    [1_000_000, 8, false],
    [100, 9, false],
    [100, 2 ** 32 + 1, false],
  ])
})
