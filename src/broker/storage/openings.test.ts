import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Clock } from '../../base/ports.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { manyPartitions, Openings } from './openings.ts'

/** What happens, in its order, when topics of so many partitions come one after the other. */
async function storyOf(...topics: readonly number[]): Promise<(number | string)[]> {
  const clock = new ManualClock()
  const story: (number | string)[] = []
  const openings = new Openings(clock, () => {
    story.push('many')
    return () => story.push('done')
  })
  for (const count of topics) {
    for (let partition = 0; partition < count; partition++) openings.add(() => Promise.resolve().then(() => void story.push(partition)))
    clock.after(0, () => story.push('others'))
    await clock.settle()
  }
  return story
}

test('partitions are opened in their order, and others have the thread in between', async () => {
  const story = await storyOf(50)
  assert.deepEqual(
    story.filter((it) => it !== 'others'),
    [...Array(50).keys()],
  )
  assert.ok(story.indexOf('others') < story.indexOf(49))
})

test('it is told once when many wait, and when the last of them is open; and again for the next many', async () => {
  const last = 2 * manyPartitions - 1
  const story = await storyOf(last + 1, 10, last + 1)
  assert.deepEqual(
    story.filter((it) => it === 'many' || it === 'done' || it === last),
    ['many', last, 'done', 'many', last, 'done'],
  )
})

test('a turn takes more of them when the broker hurries, and only then', async () => {
  const clock = new ManualClock()
  const time = { spent: 0, turns: 0 }
  const after: Clock['after'] = (_delay, run) => ((time.turns += 1), clock.after(0, run))
  const openings = new Openings({ mono: () => time.spent, wall: () => 0, after, endOfTurn: (run) => clock.endOfTurn(run) }, undefined)
  const turnsOf = async (hurries: boolean): Promise<number> => {
    time.turns = 0
    for (let partition = 0; partition < 60; partition++) openings.add(() => Promise.resolve().then(() => void (time.spent += 0.5)))
    await Promise.all([hurries && openings.hurry(), clock.settle()])
    return time.turns
  }
  assert.deepEqual([await turnsOf(true), await turnsOf(false)], [10, 30])
})
