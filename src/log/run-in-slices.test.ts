import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBudget } from '../base/concurrency/background-budget.ts'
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

for (const [resource, bytes] of Object.entries({ 'the only slot': 1, 'the large buffer': Infinity })) {
  test(`background work that holds ${resource} is urgent only while a request waits for it`, async () => {
    const clock = new ManualClock()
    limitSlicedRuns(clock, bytes)
    const budget = createBudget(clock, { share: () => 0.25, traffic: () => clock.mono() + 1 })
    function* work(steps: number): Sliced<number> {
      for (let step = 0; step < steps; step++) yield 'large-buffer'
      return clock.mono()
    }
    const pause = () => budget.nextSlice('compaction')
    const waitMsOf = async (second: typeof pause | undefined) => {
      const from = clock.mono()
      const [, endedAt] = await Promise.all([runInSlices(clock, work(100), pause), runInSlices(clock, work(1), second), clock.advance(400)])
      return Math.round((endedAt - from) / 100) * 100
    }
    assert.deepEqual([await waitMsOf(undefined), await waitMsOf(pause)], [100, 300])
  })
}
