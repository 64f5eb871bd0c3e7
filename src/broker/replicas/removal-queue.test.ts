import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { RemovalQueue } from './removal-queue.ts'

function removalsOf(names: readonly string[]) {
  const clock = new ManualClock()
  const removed: string[] = []
  const removals = new RemovalQueue(clock, 2)
  for (const name of names) removals.add(name, () => removed.push(name))
  return { clock, removed, removals }
}

test('removals run in order, a limited number per time slice', async () => {
  const { clock, removed, removals } = removalsOf(['a', 'b', 'c', 'd', 'e'])
  assert.deepEqual(removed, [])
  removals.start()
  assert.deepEqual(removed, ['a', 'b'])
  await clock.advance(10)
  assert.deepEqual(removed, ['a', 'b', 'c', 'd', 'e'])
})

test('a removal whose name is needed again runs immediately, and only once', async () => {
  const { clock, removed, removals } = removalsOf(['a', 'b', 'c', 'd'])
  removals.start()
  removals.finishOne('d')
  removals.finishOne('a')
  assert.deepEqual(removed, ['a', 'b', 'd'])
  await clock.advance(10)
  assert.deepEqual(removed, ['a', 'b', 'd', 'c'])
})

test('finish runs all remaining removals', async () => {
  const { clock, removed, removals } = removalsOf(['a', 'b', 'c', 'd', 'e'])
  removals.start()
  removals.finish()
  assert.deepEqual(removed, ['a', 'b', 'c', 'd', 'e'])
  await clock.advance(10)
  assert.equal(removed.length, 5)
})
