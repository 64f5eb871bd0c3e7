// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { restore } from './simulated-storage.mjs'

const { ClusterWorld } = await load('sim/cluster-world.js')
const { fetchRaw, textsOf } = await load('sim/cluster-requests.js')

for (const format of [6, 7, 8])
  test(`the journals of format version ${format} are replayed and deleted`, async () => {
    const archive = readArchive(format, 'journal')
    // The fixture's seed would repeat its random ids.
    const world = new ClusterWorld(3, 2, {}, { quorum: 'kraft' })
    await restore(world, null, archive)
    for (const { id, disk } of world.nodes.values()) {
      disk.reboot()
      assert.ok(world.recordsOf(id, 'orders', 0).length < archive.texts.length)
    }
    await world.startAll(30_000)
    await world.until(() => world.partition('orders', 0).isr.length === 3, 30_000)
    await world.clock.advance(1_000)
    const { records } = await fetchRaw(world, world.leaderOf('orders', 0), world.partition('orders', 0).topicId, 0, 0)
    assert.deepEqual(textsOf(records), archive.texts)
    for (const { id, disk } of world.nodes.values()) {
      assert.deepEqual(textsOf(world.recordsOf(id, 'orders', 0)), archive.texts)
      assert.equal(disk.list(`/data/${id}`).join().includes('journal'), false)
    }
  })
