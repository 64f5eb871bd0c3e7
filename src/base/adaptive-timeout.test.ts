import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AdaptiveTimeout } from './adaptive-timeout.ts'

function afterDelays(delays: readonly (readonly [endedAt: number, delayMs: number])[], maxMs = 30_000): AdaptiveTimeout {
  const timeout = new AdaptiveTimeout(maxMs)
  for (const [endedAt, delayMs] of delays) timeout.onDelay(endedAt, delayMs)
  return timeout
}

const twoDelays = [
  [1_000, 500],
  [2_000, 900],
] as const

test('delays raise the floor only after a missed deadline', () => {
  const timeout = afterDelays(twoDelays)
  assert.equal(timeout.floorMs(2_000), 0)
  timeout.onDeadlineMissed(2_000)
  assert.equal(timeout.floorMs(2_000), 2_000)
})

test('one pause that delays several responses raises nothing', () => {
  const timeout = afterDelays([
    [9_000, 8_000],
    [9_010, 7_000],
  ])
  timeout.onDeadlineMissed(9_010)
  assert.equal(timeout.floorMs(9_010), 0)
})

test('the floor stays while the delays last, and returns to 0 after them', () => {
  const timeout = afterDelays(twoDelays)
  timeout.onDeadlineMissed(2_000)
  for (let now = 3_000; now <= 100_000; now += 1_000) {
    timeout.onDelay(now, 500)
    assert.equal(timeout.floorMs(now), 2_000)
  }
  assert.equal(timeout.floorMs(124_000), 0)
})

test('the floor never exceeds its limit', () => {
  for (const maxMs of [0, 1_000]) {
    const timeout = afterDelays(twoDelays, maxMs)
    timeout.raise(2_000, 5_000)
    assert.equal(timeout.floorMs(2_000), maxMs)
  }
})
