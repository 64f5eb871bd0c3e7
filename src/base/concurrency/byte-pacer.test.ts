import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BytePacer } from './byte-pacer.ts'

test('concurrent transfers share the rate', () => {
  const pacer = new BytePacer(2_000)
  assert.deepEqual([pacer.charge(0, 200), pacer.charge(0, 200), pacer.charge(50, 1)], [100, 200, 200.5])
  assert.deepEqual([pacer.delayMs(200), pacer.delayMs(300)], [0.5, 0])
})

test('unused rate is kept only for the burst time', () => {
  for (const burstMs of [0, 500]) {
    const pacer = new BytePacer(2_000, burstMs)
    assert.equal(pacer.burstBytes, 2 * burstMs)
    for (const now of [0, 60_000]) assert.equal(pacer.charge(now, pacer.burstBytes + 200), now + 100)
  }
})

test('without a limit, nothing waits', () => {
  for (const pacer of [new BytePacer(0), new BytePacer(Infinity, 500)]) {
    pacer.charge(10, 1e12)
    assert.deepEqual([pacer.delayMs(10), pacer.burstBytes], [0, Infinity])
  }
})
