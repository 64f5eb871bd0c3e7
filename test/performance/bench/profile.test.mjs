// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { timesIn } from '../../../bench/profile.mjs'

/** @param {number} id @param {string} functionName @param {number[]} [children] */
const node = (id, functionName, children) => ({
  id,
  callFrame: { functionName, url: '', lineNumber: 0 },
  ...(children === undefined ? {} : { children }),
})

const profile = {
  nodes: [node(1, '(root)', [2, 4]), node(2, 'serve', [3]), node(3, 'append', [5]), node(4, '(idle)'), node(5, 'serve')],
  startTime: 1000,
  samples: [2, 3, 4, 5, 2],
  timeDeltas: [100, 300, 500, 100, 100],
}

test('only non-idle samples within the span count', () => {
  const { busySeconds, own } = timesIn(profile, { fromMicros: 1200, untilMicros: 2050 })
  assert.equal(busySeconds, 400 / 1e6)
  assert.deepEqual(own, [
    { location: 'append', share: 0.75 },
    { location: 'serve', share: 0.25 },
  ])
})

test('an indirectly recursive function is counted once per sample', () => {
  const { total } = timesIn(profile, { fromMicros: 0, untilMicros: 3000 })
  assert.equal(total.find(({ location }) => location === 'serve')?.share, 1)
  assert.equal(total.find(({ location }) => location === 'append')?.share, 400 / 600)
})
