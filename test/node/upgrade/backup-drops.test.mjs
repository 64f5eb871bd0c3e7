// @tier integration
// @always upgrades
// @seconds 2
// Release 0.7.0 has no list of drops, and its backups stay in a series.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { loadReleased, releases, withoutHistory } from '../../rig/released.mjs'
import { backupCommands, releasedStore } from './released-backups.mjs'

const commit = releases['0.7.0']
const { ClusterWorld } = await load('sim/cluster-world.js')
const { MemoryBucket } = await load('sim/tiered-storage/memory-bucket.js')
const { batchOf, createTopic, produceRaw } = await load('sim/cluster-requests.js')
const { deleteRecords, planDeletion } = await load('admin/records/delete-records.js')

void test('this build finds the drops in backups of 0.7.0, and keeps their holders', { skip: withoutHistory(commit) }, async () => {
  const [old, own] = [await backupCommands((path) => loadReleased(commit, path)), await backupCommands(load)]
  const world = new ClusterWorld(1, 1, { 'log.retention.ms': '-1', 'offsets.topic.replication.factor': '1' })
  await world.startAll()
  const [admin, store] = [world.admin(), new MemoryBucket(world.clock).open()]
  const oldStore = await releasedStore(commit, store)
  const run = (work) => world.run(work, 600_000)
  for (const topic of ['a', 'b']) {
    await createTopic(world, topic, 1)
    await produceRaw(world, 1, { topic, partition: 0 }, batchOf('old'))
  }
  const backUp = async (build) => (await run(build.createBackup(admin, build === old ? oldStore : store))).id
  const empty = async (topic) => run(deleteRecords(admin, await run(planDeletion(admin, { topic }, { type: 'offset', offset: 1 }))))
  const drops = async () => {
    const { backups } = await run(own.listBackups(store, admin))
    return (await run(own.listDrops(store, admin, backups))).map((it) => [it.name, it.holderId])
  }

  const first = await backUp(old)
  await empty('a')
  const second = await backUp(own)
  await empty('b')
  const third = await backUp(old)
  const expected = [
    ['a', first],
    ['b', second],
  ]
  assert.deepEqual(await drops(), expected)
  await assert.rejects(run(own.planBackupRestore(admin, store, { topics: ['b'] })), new RegExp(`--id ${second}`))

  await backUp(own)
  const { removed } = await run(own.pruneBackups(store, admin, await run(own.planPrune(store, admin, { keepDaily: 1 }))))
  assert.deepEqual([removed, await drops()], [[third], expected])
})
