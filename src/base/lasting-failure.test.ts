import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../sim/manual-clock.ts'
import { LastingFailure } from './lasting-failure.ts'

test('a failure is a warning after five seconds, and then once a minute', async () => {
  const clock = new ManualClock()
  const failure = new LastingFailure(clock)
  const warnedAt: number[] = []
  for (let second = 0; second < 130; second += 1) {
    if (failure.onFailure() === 'warn') warnedAt.push(second)
    await clock.advance(1_000)
  }
  assert.deepEqual(warnedAt, [5, 65, 125])
})

test('a success or a long pause starts the count again', async () => {
  const clock = new ManualClock()
  const failure = new LastingFailure(clock)
  failure.onFailure()
  await clock.advance(6_000)
  failure.reset()
  assert.equal(failure.onFailure(), 'debug')
  await clock.advance(3_600_000)
  assert.equal(failure.onFailure(), 'debug')
})
