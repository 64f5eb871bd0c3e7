// @tier integration
// @always upgrades
// @seconds 3
// Release 0.8.0 encrypts only the records, and shares a location with this build's encrypted manifests.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { loadReleased, releases, withoutHistory } from '../../rig/released.mjs'
import { backupCommands, releasedStore } from './released-backups.mjs'

const commit = releases['0.8.0']
const skip = withoutHistory(commit)
const passphrase = 'the passphrase of the test'
const { ClusterWorld } = await load('sim/cluster-world.js')
const { MemoryBucket } = await load('sim/tiered-storage/memory-bucket.js')
const { batchOf, createTopic, produceRaw } = await load('sim/cluster-requests.js')
const { deleteRecords, planDeletion } = await load('admin/records/delete-records.js')

async function setUp() {
  const [old, own] = [await backupCommands((path) => loadReleased(commit, path)), await backupCommands(load)]
  const world = new ClusterWorld(1, 1, { 'log.retention.ms': '-1', 'offsets.topic.replication.factor': '1' })
  await world.startAll()
  const bucket = new MemoryBucket(world.clock)
  const [admin, store] = [world.admin(), bucket.open()]
  const oldStore = await releasedStore(commit, store)
  const storeOf = (build) => (build === old ? oldStore : store)
  const run = (work) => world.run(work, 600_000)
  const write = (topic) => produceRaw(world, 1, { topic, partition: 0 }, batchOf('value'))
  for (const topic of ['a', 'b']) {
    await createTopic(world, topic, 1)
    await write(topic)
  }
  const backUp = (build, options) => run(build.createBackup(admin, storeOf(build), { passphrase, encrypts: true, ...options }))
  const prune = async (build, options) =>
    run(build.pruneBackups(storeOf(build), admin, await run(build.planPrune(storeOf(build), admin, options))))
  return { old, own, bucket, admin, store, oldStore, run, write, backUp, prune }
}

void test('a series of 0.8.0 continues, and prune follows its topics without the passphrase', { skip }, async () => {
  const { old, own, admin, run, write, backUp, prune } = await setUp()
  const series = { topics: ['a', 'b'] }
  const holder = await backUp(old, series)
  await write('a')
  await run(deleteRecords(admin, await run(planDeletion(admin, { topic: 'a' }, { type: 'offset', offset: 1 }))))
  const lastOld = await backUp(old, series)
  const [first, second] = [await backUp(own, series), await backUp(own, series)]
  assert.deepEqual([first.copiedBytes, first.drops, first.worseThan], [0, [], []])

  const daily = await prune(own, { keepDaily: 1 })
  assert.deepEqual([daily.kept, daily.removed, daily.lastCopies], [[holder.id, second.id], [lastOld.id, first.id], []])
  const last = await prune(own, { keepLast: 1 })
  assert.deepEqual([last.kept, last.lastCopies, last.lostDrops.map((it) => it.name)], [[second.id], [], ['a']])
})

void test('prune without the passphrase keeps a topic of 0.8.0 that later runs exclude', { skip }, async () => {
  const { old, own, backUp, prune } = await setUp()
  const rare = await backUp(old)
  const frequent = [await backUp(own, { exclude: ['b'] }), await backUp(own, { exclude: ['b'] })]
  assert.deepEqual((await prune(own, { keepLast: 1 })).kept, [rare.id, frequent[1].id])
})

void test('0.8.0 refuses an encrypted manifest, and its prune deletes no object', { skip }, async () => {
  const { old, own, bucket, admin, store, oldStore, run, write, backUp, prune } = await setUp()
  const ids = []
  for (const build of [old, old, own]) {
    await write('a')
    ids.push((await backUp(build)).id)
  }
  const objects = () => [...bucket.objects.keys()].filter((it) => it.endsWith('.batches'))
  const before = objects()
  for (const options of [{ keepLast: 1 }, { ids: [ids[1]] }]) {
    const { needsRepair, warnings } = await prune(old, options)
    assert.ok(needsRepair)
    assert.match(warnings.join(), /No objects can be deleted.*has backup format 3.*Use a newer release/)
  }
  assert.deepEqual(objects(), before)
  assert.deepEqual((await run(own.verifyBackups(store, admin, { passphrase }))).backups, [{ id: ids[2], isIntact: true }])
  await assert.rejects(run(old.planBackupRestore(admin, oldStore, { passphrase })), /has backup format 3/)
  await assert.rejects(run(old.createBackup(admin, oldStore)), /may be encrypted/)
})
