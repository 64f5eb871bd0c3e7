import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from './batch-builder.ts'
import { batchCrcIsValid } from './batch-header.ts'
import { BatchTrimmer } from './batch-trimmer.ts'
import { decodeRecords } from './records.ts'
import { decompressedBatchBytesMax, DecompressedBatches } from './decompressed-batches.ts'

const recordsOf = (prefix: string) => Array.from({ length: 10 }, (_unused, index) => ({ value: Buffer.from(`${prefix}${index}`) }))

test('parts of batches, taken in any order, are valid batches with the same records', () => {
  const trimmer = new BatchTrimmer(new DecompressedBatches())
  const [short, long] = [buildBatch({ timestamp: 1 }, recordsOf('a')), buildBatch({ timestamp: 1 }, recordsOf('longer'))]
  const parts = [
    [short, 0, 1],
    [short, 2, 2],
    [short, 5, 6],
    [short, 6, 7],
    [long, 8, 9],
    [long, 0, 0],
  ] as const
  for (const [batch, first, last] of parts) {
    const trimmed = trimmer.trim(batch, first, last) ?? assert.fail('not trimmed')
    assert.ok(batchCrcIsValid(trimmed, 0, trimmed.length))
    assert.deepEqual(decodeRecords(trimmed, 0), decodeRecords(batch, 0).slice(first, last + 1))
  }
})

test('a corrupt batch, or a large part of a compressed one, is not trimmed', () => {
  assert.equal(new BatchTrimmer(new DecompressedBatches()).trim(buildBatch({ timestamp: 1, codec: 'gzip' }, recordsOf('a')), 0, 1), null)
  const corrupt = buildBatch({ timestamp: 1 }, recordsOf('a'))
  corrupt.write('b', corrupt.lastIndexOf('a9'))
  assert.equal(new BatchTrimmer(new DecompressedBatches()).trim(corrupt, 9, 9), null)
})

const jobs = Array.from({ length: 1_000 }, (_unused, index) => ({ value: Buffer.from(`job ${index}`) }))

test('a few records of a compressed batch are sent alone', () => {
  const trimmer = new BatchTrimmer(new DecompressedBatches())
  for (const codec of ['gzip', 'lz4', 'snappy', 'zstd'] as const) {
    const batch = buildBatch({ timestamp: 1, codec }, jobs)
    for (const first of [0, 2, 998, 500]) {
      const trimmed = trimmer.trim(batch, first, first + 1) ?? assert.fail('not trimmed')
      assert.ok(trimmed.length < 100 && batchCrcIsValid(trimmed, 0, trimmed.length))
      assert.deepEqual(decodeRecords(trimmed, 0), decodeRecords(batch, 0).slice(first, first + 2))
    }
  }
})

test('a compressed batch stays whole if its part is larger, or if its records exceed the limit', () => {
  const trimmer = new BatchTrimmer(new DecompressedBatches())
  const startingWith = (bytes: number) => buildBatch({ timestamp: 1, codec: 'gzip' }, [{ value: Buffer.alloc(bytes) }, ...jobs])
  assert.equal(trimmer.trim(startingWith(100_000), 0, 0), null)
  assert.equal(trimmer.trim(startingWith(decompressedBatchBytesMax), 1, 1), null)
})

test('a batch is decompressed once, until it is evicted or released', () => {
  const cache = new DecompressedBatches(200_000)
  const [owner, batch] = [{}, buildBatch({ timestamp: 1, codec: 'lz4' }, jobs)]
  const first = cache.recordsOf(owner, batch)
  assert.equal(cache.recordsOf(owner, batch), first)
  for (const other of [{}, {}, {}]) assert.notEqual(cache.recordsOf(other, batch), first)
  const second = cache.recordsOf(owner, batch)
  assert.notEqual(second, first)
  cache.release(owner)
  assert.notEqual(cache.recordsOf(owner, batch), second)
})
