import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { Removals } from './removals.ts'

function removalsOf(names: readonly string[]) {
  const clock = new ManualClock()
  const removed: string[] = []
  const removals = new Removals(clock, 2)
  for (const name of names) removals.add(name, () => removed.push(name))
  return { clock, removed, removals }
}

test('so many go in one turn, in their order, and the others in the next ones', async () => {
  const { clock, removed, removals } = removalsOf(['a', 'b', 'c', 'd', 'e'])
  assert.deepEqual(removed, [])
  removals.goOn()
  assert.deepEqual(removed, ['a', 'b'])
  await clock.settle()
  assert.deepEqual(removed, ['a', 'b', 'c', 'd', 'e'])
})

test('one whose name is wanted goes at once, and once', async () => {
  const { clock, removed, removals } = removalsOf(['a', 'b', 'c', 'd'])
  removals.goOn()
  removals.finishOne('d')
  removals.finishOne('a')
  assert.deepEqual(removed, ['a', 'b', 'd'])
  await clock.settle()
  assert.deepEqual(removed, ['a', 'b', 'd', 'c'])
})

test('at the end all that are left go', async () => {
  const { clock, removed, removals } = removalsOf(['a', 'b', 'c', 'd', 'e'])
  removals.goOn()
  removals.finish()
  assert.deepEqual(removed, ['a', 'b', 'c', 'd', 'e'])
  await clock.settle()
  assert.equal(removed.length, 5)
})
