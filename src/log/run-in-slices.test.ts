import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Sliced } from '../protocol/compression/work-budget.ts'
import { ManualClock } from '../sim/manual-clock.ts'
import { limitSlicedRuns, runInSlices } from './run-in-slices.ts'

test('computations with a large buffer run one at a time, even after a failure, and others do not wait for them', async () => {
  const clock = new ManualClock()
  const events: string[] = []
  function* work(name: string, isLarge: boolean): Sliced<void> {
    yield isLarge ? 'large-buffer' : undefined
    events.push(`${name} starts`)
    for (let i = 0; i < (isLarge ? 5 : 1); i += 1) yield
    events.push(`${name} ends`)
    if (name === 'first') throw new Error('corrupt')
  }
  const outcomes = Promise.allSettled([work('first', true), work('second', true), work('small', false)].map((it) => runInSlices(clock, it)))
  await clock.settle()
  assert.deepEqual(
    (await outcomes).map(({ status }) => status),
    ['rejected', 'fulfilled', 'fulfilled'],
  )
  assert.deepEqual(
    events.filter((event) => !event.startsWith('small')),
    ['first starts', 'first ends', 'second starts', 'second ends'],
  )
  assert.ok(events.indexOf('small ends') < events.indexOf('first ends'))
})

test('under a memory limit, only as many computations run as fit', async () => {
  const clock = new ManualClock()
  limitSlicedRuns(clock, 32 * 2 ** 20)
  let running = 0
  function* work(): Sliced<number> {
    running += 1
    yield 'large-buffer'
    return running--
  }
  const counts = Promise.all(Array.from({ length: 6 }, () => runInSlices(clock, work())))
  await clock.settle()
  assert.equal(Math.max(...(await counts)), 2)
})
