// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../sim/manual-clock.ts'
import { shutdownStallMsMax, watchShutdown } from './shutdown-watch.ts'

async function watch(progressEndsAt: number, completesAt: number) {
  const clock = new ManualClock()
  const startedAt = clock.mono()
  const elapsed = (): number => clock.mono() - startedAt
  const events: string[] = []
  const log = { write: (_level: string, event: string) => void events.push(event) }
  const shutdown = new Promise<void>((resolve) => clock.after(completesAt, resolve))
  const outcome = watchShutdown({ clock, log }, shutdown, () => Math.min(elapsed(), progressEndsAt))
  await clock.advance(completesAt)
  return { isOrderly: await outcome, events }
}

test('a shutdown that makes progress has no time limit, and reports the progress', async () => {
  const { isOrderly, events } = await watch(Infinity, 301_000)
  assert.equal(isOrderly, true)
  assert.deepEqual(events, Array(60).fill('shutdown-progress'))
})

test('a shutdown is abandoned once its progress has stalled for the limit', async () => {
  assert.equal((await watch(60_000, 59_000 + shutdownStallMsMax)).isOrderly, true)
  assert.equal((await watch(60_000, 61_000 + shutdownStallMsMax)).isOrderly, false)
  assert.deepEqual(await watch(0, 1_000 + shutdownStallMsMax), { isOrderly: false, events: [] })
})
