import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasSettled, ManualClock } from '../../sim/manual-clock.ts'
import { sleep } from '../time-slices.ts'
import { Slots } from './slots.ts'

test('calls beyond the limit start in order, after an urgent one', async () => {
  const clock = new ManualClock(0)
  const slots = new Slots(2)
  const starts: string[] = []
  const work = (name: string): Promise<void> => {
    starts.push(`${name} at ${clock.mono()}`)
    return sleep(clock, 10)
  }
  for (const name of ['a', 'b', 'c', 'd', 'urgent']) void slots.run(() => work(name), name === 'urgent')
  await clock.advance(30)
  assert.deepEqual(starts, ['a at 0', 'b at 0', 'urgent at 10', 'c at 10', 'd at 20'])
})

test('a failed call releases its slot', async () => {
  const slots = new Slots(1)
  await assert.rejects(
    slots.run(() => Promise.reject(new Error('failed'))),
    /failed/,
  )
  const hasRun = hasSettled(slots.run(() => Promise.resolve()))
  await new ManualClock().settle()
  assert.ok(hasRun())
})
