import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildBatch } from './batch-builder.ts'
import { batchCrcIsValid } from './batch-header.ts'
import { BatchTrimmer } from './batch-trimmer.ts'
import { decodeRecords } from './records.ts'

const recordsOf = (prefix: string) => Array.from({ length: 10 }, (_unused, index) => ({ value: Buffer.from(`${prefix}${index}`) }))

test('parts of batches, taken in any order, are valid batches with the same records', () => {
  const trimmer = new BatchTrimmer()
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

test('a compressed or corrupt batch is not trimmed', () => {
  assert.equal(new BatchTrimmer().trim(buildBatch({ timestamp: 1, codec: 'gzip' }, recordsOf('a')), 0, 1), null)
  const corrupt = buildBatch({ timestamp: 1 }, recordsOf('a'))
  corrupt.write('b', corrupt.lastIndexOf('a9'))
  assert.equal(new BatchTrimmer().trim(corrupt, 9, 9), null)
})
