// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WriteLoad } from './write-load.ts'

/** Returns the seconds, out of 600, in which the load counts as heavy. */
function heavySeconds(megabytesBy: (second: number) => number): number[] {
  const load = new WriteLoad()
  return [...Array(600).keys()].filter((second) => load.isHeavy(second * 1000, megabytesBy(second) * 1e6))
}

test('0.5 MB/s never counts as a heavy load', () => {
  assert.equal(heavySeconds((second) => second / 2).length, 0)
})

test('2 MB/s counts as a continuous heavy load', () => {
  const heavy = heavySeconds((second) => 2 * second)
  assert.deepEqual([heavy[0], heavy.length], [17, 583])
})

test('a burst counts immediately, and for 30 seconds', () => {
  const heavy = heavySeconds((second) => (second < 100 ? 0 : 500))
  assert.deepEqual([heavy[0], heavy.at(-1)], [100, 129])
})
