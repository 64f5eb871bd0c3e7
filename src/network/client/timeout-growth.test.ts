import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TimeoutGrowth } from './timeout-growth.ts'

test('each timeout adds more time up to the limit, which shortens no request', () => {
  const growth = new TimeoutGrowth(5_000)
  for (const expectedMs of [1_000, 2_000, 4_000, 5_000]) {
    assert.equal(growth.timeoutMs(0, 1_000), expectedMs)
    growth.onTimeout(0)
  }
  assert.equal(growth.timeoutMs(0, 9_000), 9_000)
})

test('only late responses keep the extra time', () => {
  const growth = new TimeoutGrowth(5_000)
  growth.onTimeout(0)
  growth.onResponse(10_000, 9_500)
  growth.onResponse(20_000, 20_500)
  assert.deepEqual([growth.timeoutMs(21_000, 1_000), growth.timeoutMs(23_000, 1_000)], [2_000, 1_000])
})

test('a peer that resumes after a pause soon has its usual timeout', () => {
  const growth = new TimeoutGrowth(5_000)
  growth.onTimeout(0)
  for (let now = 1; now <= 10; now += 1) growth.onResponse(now, 1_000)
  assert.equal(growth.timeoutMs(10, 1_000), 1_000)
})
