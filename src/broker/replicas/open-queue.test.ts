import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Clock } from '../../base/ports.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { burstPartitionsMin } from '../context/broker-options.ts'
import { OpenQueue } from './open-queue.ts'

/** Opens topics with these partition counts, one after another, and returns the events in order. */
async function eventsOf(...topics: readonly number[]): Promise<(number | string)[]> {
  const clock = new ManualClock()
  const events: (number | string)[] = []
  const queue = new OpenQueue(clock, () => {
    events.push('burst')
    return () => events.push('done')
  })
  for (const count of topics) {
    for (let partition = 0; partition < count; partition++) queue.add(() => Promise.resolve().then(() => void events.push(partition)))
    clock.after(0, () => events.push('others'))
    await clock.settle()
  }
  return events
}

test('partitions open in order, and other work runs in between', async () => {
  const events = await eventsOf(50)
  assert.deepEqual(
    events.filter((it) => it !== 'others'),
    [...Array(50).keys()],
  )
  assert.ok(events.indexOf('others') < events.indexOf(49))
})

test('a burst is reported once when many partitions are queued, and ends when the last one is open', async () => {
  const last = 2 * burstPartitionsMin - 1
  const events = await eventsOf(last + 1, 10, last + 1)
  assert.deepEqual(
    events.filter((it) => it === 'burst' || it === 'done' || it === last),
    ['burst', last, 'done', 'burst', last, 'done'],
  )
})

/** Returns how many partitions open in the second time slice, if each takes 0.5 ms and other work takes `othersMs` between slices. */
async function openedInSecondSlice({ othersMs = 0, drains = false, count = 60 }): Promise<number | undefined> {
  const clock = new ManualClock()
  const slices: number[] = []
  let [now, opened] = [0, 0]
  const after: Clock['after'] = (delay, run) => {
    slices.push(opened)
    opened = 0
    now += othersMs
    return clock.after(delay, run)
  }
  const queue = new OpenQueue({ mono: () => now, wall: () => 0, after, endOfIteration: (run) => clock.endOfIteration(run) }, undefined)
  const open = (): Promise<void> => {
    now += 0.5
    opened += 1
    return Promise.resolve()
  }
  for (let partition = 0; partition < count; partition++) queue.add(open)
  await Promise.all([drains && queue.drain(), clock.settle()])
  return slices[1]
}

test('a time slice lasts 1 ms, and up to 5 ms when the broker is busy or starting, or the queue is long', async () => {
  const cases = [{}, { othersMs: 12 }, { othersMs: 100 }, { drains: true }, { count: 1_100 }]
  assert.deepEqual(await Promise.all(cases.map(openedInSecondSlice)), [2, 6, 10, 10, 10])
})
