import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WindowedStat } from './windowed-stat.ts'

test('a summary covers the current and the previous window', () => {
  const stat = new WindowedStat()
  stat.record(1_000, 70)
  stat.record(31_000, 10)
  assert.deepEqual(stat.summary(40_000), { average: 40, max: 70, sumPerSecond: 2 })
  assert.deepEqual(stat.summary(80_000), { average: 10, max: 10, sumPerSecond: 0.2 })
  assert.deepEqual(stat.summary(90_000), { average: NaN, max: NaN, sumPerSecond: 0 })
})
