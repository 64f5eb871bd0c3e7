// @tier integration, full
// @always lost records
// @seconds 35
// A few power cuts. power-cut.mjs runs longer campaigns.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runsAllVariants } from '../rig/variants.mjs'
import { needsLoopDevices } from './disks.mjs'
import { PowerRig } from './power-cut.mjs'

const skip = needsLoopDevices() ?? false
const seconds = 1.5
const roundsMax = 6

/** @param {{ acknowledged: number, lost: number, doubled: number, moved: number }} found */
function assertNoLoss(found) {
  const { acknowledged, lost, doubled, moved } = found
  assert.deepEqual({ lost, doubled, moved }, { lost: 0, doubled: 0, moved: 0 }, `out of ${acknowledged} acknowledged records`)
  assert.ok(acknowledged > 50, `${acknowledged} acknowledged`)
}

test('by default, no acknowledged record is lost when one node or all nodes lose power', { skip }, async (t) => {
  const rig = await PowerRig.start('durable')
  t.after(() => rig.stop())
  assertNoLoss(await rig.round(seconds, (id) => id === 1))
  // A cut just after a checkpoint leaves nothing to restore, and does not count.
  let replays = 0
  for (let round = 0; replays < (runsAllVariants ? 2 : 1); round += 1) {
    assert.ok(round < roundsMax, 'the journals restore nothing')
    const found = await rig.round(seconds, () => true)
    assertNoLoss(found)
    if (found.restoredBytes > 0) replays += 1
  }
})

test('without fsyncs, no acknowledged record is lost when one node loses power', { skip }, async (t) => {
  const rig = await PowerRig.start('unflushed')
  t.after(() => rig.stop())
  assertNoLoss(await rig.round(seconds, (id) => id === 1))
})
