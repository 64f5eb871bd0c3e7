import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasSettled, ManualClock } from '../../sim/manual-clock.ts'
import { sleep } from '../time-slices.ts'
import { waitAtMost, waitUntil } from './bounded-waits.ts'

function durationOf(wait: (clock: ManualClock) => Promise<void>): Promise<number> {
  const clock = new ManualClock(0)
  return clock.until(hasSettled(wait(clock)), 1_000, () => 'the wait does not end')
}

test('waitUntil ends at the first poll after the condition or the timeout', async () => {
  assert.equal(await durationOf((clock) => waitUntil(clock, 40, () => clock.mono() >= 5)), 7)
  assert.equal(await durationOf((clock) => waitUntil(clock, 40, () => false)), 47)
})

test('waitAtMost ends with the work or at the timeout', async () => {
  assert.equal(await durationOf((clock) => waitAtMost(clock, 40, sleep(clock, 5))), 5)
  assert.equal(await durationOf((clock) => waitAtMost(clock, 40, sleep(clock, 500))), 40)
})

test('waitAtMost passes a failure on, and leaves no timer', async () => {
  const clock = new ManualClock()
  await assert.rejects(waitAtMost(clock, 40, Promise.reject(new Error('failed'))), /failed/)
  await clock.advance(100)
  assert.equal(clock.events, 0)
})
