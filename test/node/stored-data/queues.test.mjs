// @tier integration
// @needs only-cpu
// This build starts on the disks and znodes of format version 5, in the simulated cluster, and continues its queue and its series of backups.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { connect, orders, queue, queueSettings } from './queues.mjs'
import { restore } from './simulated-storage.mjs'

const { ClusterWorld } = await load('sim/cluster-world.js')
const { batchOf, produceRaw, textsOf } = await load('sim/cluster-requests.js')
const { ZooKeeperClient } = await load('metadata/zookeeper/client/client.js')
const { createBackup } = await load('admin/backup/create.js')
const { planPrune, pruneBackups } = await load('admin/backup/prune.js')
const { planBackupRestore } = await load('admin/backup/restore-plan.js')
const { runBackupRestore } = await load('admin/backup/restore.js')
const { verifyBackups } = await load('admin/backup/verify.js')
const { describeQueue } = await load('admin/queues/describe-queue.js')
const { readRecords } = await load('admin/records/read-records.js')

function read(world, topic) {
  const readAll = async () => {
    const texts = []
    for await (const { records } of readRecords(world.admin(), { topic, from: { type: 'start' }, toEnd: true, readCommitted: true }))
      texts.push(...textsOf(records))
    return texts
  }
  return world.run(readAll())
}

async function countsOf(world) {
  const { waiting, delayed, running, dead, lost } = await world.run(describeQueue(world.admin(), queue.name))
  // Back-offs are not stored. They start again when a worker makes the new leader load the partition.
  return { unfinished: waiting + delayed + running, dead, lost }
}

/** Runs a worker until the backed-off job has run. Resolves with the calls of its handler. */
async function work(world) {
  const client = await connect(load, world)
  const calls = []
  client.work(queue.name, ({ value, attempt }) => void calls.push({ job: String(value), attempt, at: world.clock.wall() }))
  const deadline = world.clock.mono() + 2 * queue.backoffMs
  while (world.clock.mono() < deadline && !calls.some((it) => it.job === 'backed off')) await world.clock.advance(250)
  await world.clock.advance(500)
  await world.run(client.close())
  return calls
}

async function restoreBackup(objects, now) {
  const single = { 'offsets.topic.replication.factor': '1', 'share.coordinator.state.topic.replication.factor': '1' }
  const world = new ClusterWorld(1, 7, { ...queueSettings, ...single }, { quorum: 'kraft' })
  await world.clock.advance(now - world.clock.wall())
  await world.startAll()
  for (const [key, object] of objects) world.bucket.objects.set(key, object)
  const [admin, store] = [world.admin(), world.bucket.open()]
  const plan = await world.run(planBackupRestore(admin, store))
  assert.deepEqual((await world.run(runBackupRestore(admin, store, plan))).failed, [])
  return world
}

for (const quorum of ['kraft', 'zookeeper']) {
  describe(`a ${quorum} cluster of format version 5`, () => {
    const stored = readArchive(5, quorum)
    const errors = []
    let world

    before(async () => {
      world = new ClusterWorld(3, 2, queueSettings, { quorum, onLine: (line) => line.level === 'error' && errors.push(line) })
      await world.clock.advance(stored.stoppedAt - world.clock.wall())
      await restore(world, ZooKeeperClient, stored)
      await world.startAll()
      await world.clock.advance(2000)
    })

    test('has backups that restore its records and every unfinished job', async () => {
      const restored = await restoreBackup(world.bucket.objects, stored.stoppedAt)
      assert.deepEqual([await read(restored, 'orders'), await read(restored, 'dlq.jobs')], [orders, ['dead']])
      // Backup format 1 has only the start offset of a queue, so the jobs behind the backed-off one run again.
      assert.deepEqual(
        (await work(restored)).map((it) => it.job),
        ['backed off', 'finished later', 'dead', 'waiting'],
      )
    })

    test('continues the series without copying again, and the new backup outlives the old ones', async () => {
      const [admin, store, batch] = [world.admin(), world.bucket.open(), batchOf('third')]
      await produceRaw(world, world.leaderOf('orders', 0), { topic: 'orders', partition: 0 }, batch)
      const { id, copiedBytes, omissions } = await world.run(createBackup(admin, store))
      assert.deepEqual([copiedBytes, omissions], [batch.length, []])
      const plan = await world.run(planPrune(store, admin, { keepLast: 1 }))
      assert.deepEqual((await world.run(pruneBackups(store, admin, plan))).removed, stored.backupIds)
      const { backups } = await world.run(verifyBackups(store, admin))
      assert.deepEqual(
        backups.map((it) => [it.id, it.isIntact]),
        [[id, true]],
      )
      const restored = await restoreBackup(world.bucket.objects, world.clock.wall())
      assert.deepEqual(await read(restored, 'orders'), [...orders, 'third'])
      assert.deepEqual(
        (await work(restored)).map((it) => it.job),
        ['backed off', 'waiting'],
      )
    })

    test('runs each unfinished job once, and keeps its back-off and its attempts', async () => {
      assert.deepEqual(await countsOf(world), { unfinished: 2, dead: 1, lost: 0 })
      const calls = await work(world)
      assert.deepEqual(
        calls.map((it) => `${it.job}, attempt ${it.attempt}`),
        ['waiting, attempt 1', 'backed off, attempt 2'],
      )
      assert.ok(calls[1].at >= stored.failedAt + queue.backoffMs)
      assert.deepEqual(await countsOf(world), { unfinished: 0, dead: 1, lost: 0 })
      assert.deepEqual(await read(world, 'dlq.jobs'), ['dead'])
    })

    test('has logged no error', () => assert.deepEqual(errors, []))
  })
}
