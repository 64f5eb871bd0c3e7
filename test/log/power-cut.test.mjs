// @tier full
// A few power cuts. power-cut.mjs runs longer campaigns.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { needsLoopDevices } from './disks.mjs'
import { rounds } from './power-cut.mjs'

const skip = needsLoopDevices() ?? false
const seconds = 1.5

/** @param {{ acknowledged: number, lost: number, doubled: number, moved: number }} found */
function assertNoLoss(found) {
  const { acknowledged, lost, doubled, moved } = found
  assert.deepEqual({ lost, doubled, moved }, { lost: 0, doubled: 0, moved: 0 }, `out of ${acknowledged} acknowledged records`)
  assert.ok(acknowledged > 50, `${acknowledged} acknowledged`)
}

test('with flush.messages=1, no acknowledged record is lost when one node or all nodes lose power', { skip }, async () => {
  const { one, all } = await rounds('durable', 1, 2, seconds)
  for (const found of [...one, ...all]) assertNoLoss(found)
})

test('with default flush settings, no acknowledged record is lost when one node loses power', { skip }, async () => {
  const { one } = await rounds('default', 1, 0, seconds)
  for (const found of one) assertNoLoss(found)
})
