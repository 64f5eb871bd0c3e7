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

/** How many are opened in the second turn, if each takes half a millisecond, and others so long between two turns. */
async function inSecondTurn({ othersMs = 0, hurries = false }): Promise<number | undefined> {
  const clock = new ManualClock()
  const turns: number[] = []
  let [now, opened] = [0, 0]
  const after: Clock['after'] = (delay, run) => {
    turns.push(opened)
    opened = 0
    now += othersMs
    return clock.after(delay, run)
  }
  const openings = new Openings({ mono: () => now, wall: () => 0, after, endOfIteration: (run) => clock.endOfIteration(run) }, undefined)
  const open = (): Promise<void> => {
    now += 0.5
    opened += 1
    return Promise.resolve()
  }
  for (let partition = 0; partition < 60; partition++) openings.add(open)
  await Promise.all([hurries && openings.hurry(), clock.settle()])
  return turns[1]
}

test('a turn takes a millisecond; up to five where others take much more, and where the broker hurries', async () => {
  const cases = [{}, { othersMs: 12 }, { othersMs: 100 }, { hurries: true }]
  assert.deepEqual(await Promise.all(cases.map(inSecondTurn)), [2, 6, 10, 10])
})
