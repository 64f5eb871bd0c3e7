import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasSettled, ManualClock } from '../../sim/manual-clock.ts'
import { Wakeup } from './wakeup.ts'

test('a notification ends only the waits whose condition holds, and cancels their timers', async () => {
  const clock = new ManualClock()
  const wakeup = new Wakeup(clock)
  let count = 0
  const isFirstDone = hasSettled(wakeup.until(() => count >= 1, 10))
  const isSecondDone = hasSettled(wakeup.until(() => count >= 2))
  count = 1
  wakeup.notify()
  await clock.advance(100)
  assert.deepEqual([isFirstDone(), isSecondDone(), clock.events], [true, false, 0])
})

test('a wait ends at its timeout, and its condition is not checked again', async () => {
  const clock = new ManualClock()
  const wakeup = new Wakeup(clock)
  let checks = 0
  const isDone = hasSettled(wakeup.until(() => ++checks > 1, 10))
  assert.equal(await clock.until(isDone, 100, () => 'no timeout'), 10)
  wakeup.notify()
  assert.equal(checks, 1)
})
