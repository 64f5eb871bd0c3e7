import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Actor, Scheduler } from './scheduler.ts'

function pausedUntil(time: number) {
  const scheduler = new Scheduler(1)
  const actor = new Actor('b1')
  const events: string[] = []
  actor.pauseUntil(time)
  const record = (name: string) => (): void => void events.push(`${name} at ${scheduler.now}`)
  return { scheduler, actor, events, record }
}

test('a short pause during a long one does not let later events overtake the delayed ones', () => {
  const { scheduler, actor, events, record } = pausedUntil(4_000)
  scheduler.afterFor(actor, 100, record('request'))
  scheduler.after(2_000, () => actor.pauseUntil(2_300))
  scheduler.afterFor(actor, 3_000, record('timer'))
  scheduler.runUntil(5_000, () => {})
  assert.deepEqual(events, ['request at 4000', 'timer at 4000'])
})

test('afterResume runs requests in order, after a timer that became due later in the pause', () => {
  const { scheduler, actor, events, record } = pausedUntil(4_000)
  scheduler.after(100, () => scheduler.afterResume(actor, record('first request')))
  scheduler.after(200, () => scheduler.afterResume(actor, record('second request')))
  scheduler.afterFor(actor, 3_000, record('timer'))
  scheduler.runUntil(5_000, () => {})
  assert.deepEqual(events, ['timer at 4000', 'first request at 4000', 'second request at 4000'])
})
