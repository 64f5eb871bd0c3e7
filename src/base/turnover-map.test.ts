// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Prng } from './prng.ts'
import { TurnoverMap } from './turnover-map.ts'

/** Records everything observable about a map during random changes, some of which happen during iteration. */
function traceOf(map: Map<number, number> | TurnoverMap<number, number>, seed: number): unknown[] {
  const prng = new Prng(seed)
  const seen: unknown[] = []
  const change = (): void => {
    const key = prng.between(0, 12)
    seen.push(map.size, map.has(key), map.get(key))
    map.delete(prng.between(0, 12))
    map.set(key, seen.length)
    if (prng.between(0, 200) === 0) map.clear()
  }
  for (let round = 0; round < 200; round += 1) {
    change()
    for (const entry of map) {
      seen.push(entry)
      change()
      if (prng.between(0, 8) === 0) break
    }
    seen.push([...map.keys()], [...map.values()])
  }
  return seen
}

test('it behaves like a Map, even when it is changed during iteration', () => {
  for (let seed = 1; seed <= 20; seed += 1) assert.deepEqual(traceOf(new TurnoverMap(), seed), traceOf(new Map(), seed))
})

test('entries passing through a long-lived map leave almost no old-generation garbage, even after an aborted iteration', () => {
  setFlagsFromString('--expose_gc')
  const collect = runInNewContext('gc') as () => void
  const oldBytes = (): number => getHeapSpaceStatistics().find((space) => space.space_name === 'old_space')?.space_used_size ?? Number.NaN
  const passes = 30_000
  const map = new TurnoverMap<number, number>()
  map.set(-1, 0)
  const [first] = map.keys()
  assert.equal(first, -1)
  for (let age = 0; age < 3; age += 1) collect()
  const before = oldBytes()
  for (let key = 0; key < passes; key += 1) {
    map.set(key, key)
    map.delete(key)
  }
  const bytesEach = (oldBytes() - before) / passes
  assert.ok(bytesEach < 25, `${bytesEach} bytes per entry`)
})
