// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SystemClock } from './clock.ts'

test('a timer never fires early, even if the thread was busy when it was set', async () => {
  const clock = new SystemClock()
  // The clock's timers do not keep the process alive.
  const awake = setInterval(() => {}, 1000)
  for (const delay of [0, 1, 2.5, 19.9, 20.1, 45]) {
    const busyUntil = clock.mono() + 5
    while (clock.mono() < busyUntil);
    const due = clock.mono() + delay
    await new Promise<void>((resolve) => void clock.after(delay, resolve))
    assert.ok(clock.mono() >= due, `${delay} ms`)
  }
  clearInterval(awake)
})
