import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildTestBatch } from '../../sim/log-world.ts'
import { IncrementalCrcCheck } from './incremental-crc.ts'

const batches = [300, 0, 2_000].map((valueBytes) => buildTestBatch({ valueBytes }))
const bytes = Buffer.concat(batches)
const ends = batches.map((_, i) => batches.slice(0, i + 1).reduce((sum, it) => sum + it.length, 0))

test('valid batches pass for any step size', () => {
  for (let pieceBytes = 1; pieceBytes <= bytes.length; pieceBytes += 37) {
    const sums = new IncrementalCrcCheck(bytes)
    for (let until = pieceBytes; until < bytes.length + pieceBytes; until += pieceBytes) assert.ok(sums.upTo(until))
  }
})

test('a changed byte is reported from the end of its batch on, and not earlier', () => {
  for (const [i, end] of ends.entries()) {
    const changed = Buffer.from(bytes)
    changed[end - 1] = (changed[end - 1] ?? 0) ^ 1
    const sums = new IncrementalCrcCheck(changed)
    assert.equal(sums.upTo(end - 1), true, `batch ${i}`)
    assert.equal(sums.upTo(end), false)
    assert.equal(sums.upTo(bytes.length), false)
  }
})
