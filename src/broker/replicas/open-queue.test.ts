import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBudget } from '../../base/concurrency/background-budget.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { OpenQueue } from './open-queue.ts'

test('partitions open in order, and other work runs in between', async () => {
  const clock = new ManualClock()
  const events: (number | string)[] = []
  const queue = new OpenQueue(clock)
  for (let partition = 0; partition < 50; partition++) queue.add(() => Promise.resolve().then(() => void events.push(partition)))
  clock.after(0, () => events.push('others'))
  await clock.advance(100)
  assert.deepEqual(
    events.filter((it) => it !== 'others'),
    [...Array(50).keys()],
  )
  assert.ok(events.indexOf('others') < events.indexOf(49))
})

test('beside clients, only start-up and a long queue get more than the usual share of the time', async () => {
  const clock = new ManualClock()
  createBudget(clock, { share: () => 0.25, traffic: () => clock.mono() })
  const queue = new OpenQueue(clock)
  const lastPauseMs = async (count: number, drains = false) => {
    const times = new Set<number>()
    for (let partition = 0; partition < count; partition++) queue.add(() => Promise.resolve(void times.add(clock.mono())))
    await Promise.all([drains && queue.drain(), clock.advance(500)])
    const [last = 0, previous = 0] = [...times].reverse()
    return last - previous
  }
  assert.deepEqual([await lastPauseMs(60, true), await lastPauseMs(60), await lastPauseMs(1_100), await lastPauseMs(60)], [1, 3, 1, 3])
})
