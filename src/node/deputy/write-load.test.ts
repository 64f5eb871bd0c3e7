import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WriteLoad } from './write-load.ts'

/** The seconds out of 600 in which the load is heavy. */
function heavySeconds(megabytesBy: (second: number) => number): number[] {
  const load = new WriteLoad()
  return [...Array(600).keys()].filter((second) => load.isHeavy(second * 1000, megabytesBy(second) * 1e6))
}

test('a trickle is no heavy load, however long it lasts', () => {
  assert.equal(heavySeconds((second) => second / 2).length, 0)
})

test('two megabytes a second are a heavy load without a break', () => {
  const heavy = heavySeconds((second) => 2 * second)
  assert.deepEqual([heavy[0], heavy.length], [17, 583])
})

test('a burst counts at once, and for half a minute', () => {
  const heavy = heavySeconds((second) => (second < 100 ? 0 : 500))
  assert.deepEqual([heavy[0], heavy.at(-1)], [100, 129])
})
