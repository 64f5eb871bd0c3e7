import assert from 'node:assert/strict'
import { test } from 'node:test'
import { backoffMs } from './backoff.ts'

test('the delay doubles up to the maximum', () => {
  const delays = [0, 1, 2, 3, 5_000].map((retries) => backoffMs({ firstMs: 20, maxMs: 100 }, retries))
  assert.deepEqual(delays, [20, 40, 80, 100, 100])
})

test('a first delay of 0 stays 0 after any number of retries', () => {
  assert.equal(backoffMs({ firstMs: 0, maxMs: 100 }, 5_000), 0)
})
