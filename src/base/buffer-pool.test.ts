import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BufferPool } from './buffer-pool.ts'

const kibibyte = 1024

test('a released block is reused for any size in its size class', () => {
  const pool = new BufferPool({ largestBytes: 64 * kibibyte, keptBytesMax: 64 * kibibyte })
  const block = pool.take(33 * kibibyte)
  assert.equal(block.length, 64 * kibibyte)
  assert.notEqual(pool.take(33 * kibibyte), block)
  pool.release(block)
  assert.notEqual(pool.take(32 * kibibyte), block)
  assert.equal(pool.take(64 * kibibyte), block)
  assert.notEqual(pool.take(64 * kibibyte), block)
})

test('small and very large buffers have the exact size and are not pooled', () => {
  const pool = new BufferPool({ largestBytes: 64 * kibibyte, keptBytesMax: 1024 * kibibyte })
  for (const bytes of [0, 1, 4 * kibibyte - 1, 64 * kibibyte + 1, 128 * kibibyte]) {
    const buffer = pool.take(bytes)
    assert.equal(buffer.length, bytes)
    pool.release(buffer)
    assert.notEqual(pool.take(bytes), buffer)
  }
})

test('the pool keeps no more than its limit', () => {
  const pool = new BufferPool({ largestBytes: 64 * kibibyte, keptBytesMax: 100 * kibibyte })
  const taken = [64, 32, 8].map((size) => pool.take(size * kibibyte))
  for (const block of taken) pool.release(block)
  assert.deepEqual(
    taken.map((block) => pool.take(block.length) === block),
    [true, true, false],
  )
})

test('blocks of an unused size class are evicted for other blocks', () => {
  const pool = new BufferPool({ largestBytes: 64 * kibibyte, keptBytesMax: 64 * kibibyte })
  pool.release(pool.take(64 * kibibyte))
  const block = pool.take(8 * kibibyte)
  pool.release(block)
  assert.notEqual(pool.take(8 * kibibyte), block)
  for (let i = 0; i < 1_000; i++) pool.take(8 * kibibyte)
  pool.release(block)
  assert.equal(pool.take(8 * kibibyte), block)
})
