// This build starts on the disks, znodes and bucket of format version 3, in the simulated cluster, and continues its link and its restore.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { restore } from './simulated-storage.mjs'
import { brokerInMaintenance, newSites, produce } from './sites.mjs'

/** @param {string} path */
const load = (path) => import(pathToFileURL(join(dist, path)).href)
const { fetchRaw, textsOf } = await load('sim/cluster-requests.js')
const { ZooKeeperClient } = await load('metadata/zookeeper/client/client.js')
const { evaluateHealth } = await load('admin/health/evaluate.js')
const { readHealthState } = await load('admin/health/read-state.js')
const { planRestore } = await load('admin/bucket-restore/plan.js')
const { runRestore } = await load('admin/bucket-restore/restore.js')
const { ClusterWorld } = await load('sim/cluster-world.js')
const { Sites } = await load('sim/scenario/sites.js')
const { restoreTopic } = await load('admin/restore/restore-topic.js')

for (const quorum of ['kraft', 'zookeeper']) {
  describe(`a ${quorum} cluster of format version 3`, () => {
    const stored = readArchive(3, quorum)
    const errors = []
    let east, west

    const read = async (topic, world = west) => {
      const { leader, topicId } = world.partition(topic, 0)
      return textsOf((await fetchRaw(world, leader, topicId, 0, 0, { maxWaitMs: 500 })).records)
    }

    before(async () => {
      ;({ east, west } = newSites(new Sites(), { quorum, onLine: (line) => line.level === 'error' && errors.push(line) }))
      await west.clock.advance(stored.stoppedAt - west.clock.wall())
      await restore(east, ZooKeeperClient, stored.east)
      await restore(west, ZooKeeperClient, stored.west)
      await east.startAll()
      await west.startAll()
      await west.clock.advance(5000)
    })

    test('is healthy, with its broker in maintenance', async () => {
      const { problems, warnings } = evaluateHealth(await west.run(readHealthState(west.admin())))
      assert.deepEqual([problems, warnings.map((it) => [it.kind, it.nodes])], [[], [['maintenance', [brokerInMaintenance]]]])
    })

    test('serves a record that is only in the bucket', async () => assert.deepEqual(await read('tiered'), ['uploaded']))

    test('has a bucket that restores into a new cluster, both as it was stored and with the uploads of this build', async () => {
      await produce(load, west, 'tiered', 'later')
      const replicas = [...west.nodes.values()].flatMap((it) => [...it.incarnation.broker.partitions])
      await west.until(() => replicas.every((it) => it.topic !== 'tiered' || it.log.localLogStartOffset === 2), 20_000)
      const asStored = stored.west.objects.map(({ key, data, modifiedAt }) => [key, { bytes: Buffer.from(data, 'base64'), modifiedAt }])
      for (const [objects, expected] of [
        [asStored, ['uploaded']],
        [west.bucket.objects, ['uploaded', 'later']],
      ]) {
        const world = new ClusterWorld(1, 7, {}, { quorum: 'kraft' })
        for (const [key, object] of objects) world.bucket.objects.set(key, object)
        await world.startAll()
        const [client, store] = [world.admin(), world.bucket.open()]
        const plan = await world.run(planRestore(client, store))
        assert.deepEqual((await world.run(runRestore(client, store, plan), 120_000)).failed, [])
        // A restore ends the log with a marker.
        assert.deepEqual((await read('tiered', world)).slice(0, -1), expected)
      }
    })

    test('continues to mirror', async () => {
      await produce(load, east, 'mirrored', 'later')
      await west.clock.advance(3000)
      assert.deepEqual(await read('mirrored'), ['copied', 'later'])
    })

    test('restores its deleted topic', async () => {
      await west.run(restoreTopic(west.admin(), 'deleted'))
      await west.clock.advance(1000)
      assert.deepEqual(await read('deleted'), ['kept'])
      assert.equal(west.image().configs.ofTopic('deleted').get('max.message.bytes'), '12345')
    })

    test('has logged no error', () => assert.deepEqual(errors, []))
  })
}
