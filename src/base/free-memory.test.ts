import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freeMemory } from './free-memory.ts'

test('only a whole allocation is freed, and a second call does nothing', () => {
  const whole = Buffer.alloc(100_000)
  const slice = whole.subarray(1)
  freeMemory(slice)
  assert.equal(whole.length, 100_000)
  freeMemory(whole)
  freeMemory(whole)
  assert.deepEqual([whole.length, slice.length], [0, 0])
})
