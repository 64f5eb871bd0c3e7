// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deleteRecords as deleteAsAdmin, planDeletion } from '../../../admin/records/delete-records.ts'
import { listDeletedTopics, purgeDeletedTopic } from '../../../admin/restore/deleted-topics.ts'
import { restoreTopic } from '../../../admin/restore/restore-topic.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID } from '../../../base/units.ts'
import { manifestName, readManifest } from '../../../log/directory/deletion-manifest.ts'
import { journalFileName } from '../../../log/journal/files.ts'
import { needsReplay } from '../../../log/journal/version-guard.ts'
import { apis } from '../../../protocol/apis.ts'
import { ask, createTopic, fetchRaw, textsOf } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { durableCluster, produceToAll, untilInSync } from './durable-fixture.test.ts'

const journalPath = `/data/1/${journalFileName}`
const remove = (world: ClusterWorld, purge: boolean, name = 't') => world.run(deleteTopic(world.admin(), { name, id: NO_UUID }, { purge }))
const deletedTopics = async (world: ClusterWorld) => (await world.run(listDeletedTopics(world.admin()))).topics
const deletedLogs = (world: ClusterWorld) =>
  world
    .node(1)
    .disk.list('/data/1')
    .flatMap((it) => (it.endsWith('-delete') ? `/data/1/${it}` : []))

async function deleteRecords(world: ClusterWorld, timeoutMs = 3_000): Promise<number | undefined> {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2 }] }]
  return (await ask(world, world.leaderOf('t', 0), apis.deleteRecords, { topics, timeoutMs })).topics[0]?.partitions[0]?.errorCode
}

for (const role of ['leader', 'follower']) {
  test(`DeleteRecords on a durable topic responds only after the ${role}'s checkpoint, which writes do not wait for`, async () => {
    const { world } = await durableCluster(3, 1)
    const { disk } = world.node(role === 'leader' ? world.leaderOf('t', 0) : (world.leaderOf('t', 0) % 3) + 1)
    disk.fault = (action, path) => (action === 'write' && path.includes('log-start-offset-checkpoint') ? 'ENOSPC' : null)
    assert.equal(await deleteRecords(world, 700), 7)
    await produceToAll(world, 'fourth')
    disk.fault = () => null
    assert.equal(await deleteRecords(world, 1_500), 0)
    for (const id of world.brokerIds) world.kill(id, true)
    for (const { id, disk } of world.nodes.values())
      assert.match(disk.readSmall(`/data/${id}/log-start-offset-checkpoint`).toString(), /^t 0 2$/m)
  })
}

test('a deletion is not acknowledged while a replica that could lead is down', async () => {
  const { world } = await durableCluster(3, 1, { 'min.insync.replicas': '3' })
  const follower = (world.leaderOf('t', 0) % 3) + 1
  await world.stop(follower)
  const plan = await world.run(planDeletion(world.admin(), { topic: 't' }, { type: 'end' }))
  await assert.rejects(world.run(deleteAsAdmin(world.admin(), plan), 120_000), /could bring them back/)
  world.start(follower)
  await untilInSync(world, 3)
  assert.equal(await deleteRecords(world), 0)
})

test('deleted records stay deleted after a move to another directory and a power loss', async () => {
  const { world, topicId } = await durableCluster(1, 1, { 'log.dirs': '/data/1/a,/data/1/b' })
  const { disk } = world.node(1)
  const [source, path] = disk.exists('/data/1/a/t-0') ? ['/data/1/a', '/data/1/b'] : ['/data/1/b', '/data/1/a']
  await ask(world, 1, apis.alterReplicaLogDirs, { dirs: [{ path, topics: [{ name: 't', partitions: [0] }] }] })
  assert.equal(await deleteRecords(world), 0)
  await world.until(() => !disk.exists(`${source}/t-0`), 4_000)
  world.kill(1, true)
  assert.match(disk.readSmall(`${path}/log-start-offset-checkpoint`).toString(), /^t 0 2$/m)
  world.start(1)
  await untilInSync(world, 1)
  assert.equal((await fetchRaw(world, 1, topicId, 0, 2)).partition?.logStartOffset, 2)
})

test('a purge leaves nothing in a journal that others use, and the last durable topic takes the journal with it', async () => {
  const { world } = await durableCluster(1, 4)
  const { disk } = world.node(1)
  await createTopic(world, 'other', 1, { 'flush.messages': '1' })
  assert.ok(disk.readSmall(journalPath).includes('third'))
  await remove(world, true)
  await world.clock.advance(2_000)
  await produceToAll(world, 'kept', 'other')
  assert.deepEqual(
    ['third', 'kept'].map((it) => disk.readSmall(journalPath).includes(it)),
    [false, true],
  )
  assert.deepEqual(deletedLogs(world), [])
  await remove(world, false, 'other')
  await world.clock.advance(6_000)
  assert.deepEqual([disk.list('/data/1').filter((it) => it.includes('journal')), needsReplay(disk, '/data/1')], [[], false])
})

test("a deleted topic's manifests survive a power loss, and so does its purge", async () => {
  const { world } = await durableCluster(1, 8)
  await remove(world, false)
  await world.clock.advance(1_500)
  world.kill(1, true)
  assert.deepEqual(
    deletedLogs(world).map((it) => readManifest(world.node(1).disk, it)?.logEndOffset),
    Array.from({ length: 8 }, () => 3),
  )
  await world.startAll()
  for (const topic of await deletedTopics(world)) await world.run(purgeDeletedTopic(world.admin(), topic))
  world.kill(1, true)
  await world.startAll()
  assert.deepEqual(await deletedTopics(world), [])
})

test('a topic whose manifests are unreadable can be restored, without its deleted records', async () => {
  const { world } = await durableCluster(1, 2)
  assert.equal(await deleteRecords(world), 0)
  await remove(world, false)
  await world.stop(1)
  for (const path of deletedLogs(world)) world.node(1).disk.replaceSmallSync(`${path}/${manifestName}`, '')
  await world.startAll()
  await world.clock.advance(3_000)
  await world.run(restoreTopic(world.admin(), 't', {}))
  await untilInSync(world, 1)
  const topicId = world.image().topics.byName('t')?.id ?? NO_UUID
  assert.deepEqual(textsOf((await fetchRaw(world, 1, topicId, 1, 0)).records), ['first', 'second', 'third'])
  assert.equal((await fetchRaw(world, 1, topicId, 0, 2)).partition?.logStartOffset, 2)
})
