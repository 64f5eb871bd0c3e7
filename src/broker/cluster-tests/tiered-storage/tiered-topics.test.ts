// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listDeletedTopics, purgeDeletedTopic } from '../../../admin/restore/deleted-topics.ts'
import { restoreTopic } from '../../../admin/restore/restore-topic.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { uploadMaxMs } from '../../../base/object-store.ts'
import { remoteFolderKey } from '../../../config/effective-topic-config.ts'
import { objectStoreKeys } from '../../../config/tables/object-store.ts'
import { decodeTopicObject, deletionMarkerKey, encodeTopicObject, topicFolder, topicObjectKey } from '../../../log/remote/topic-object.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { deletionKeyPrefix, remoteDeletionsOf, remoteFolderOf } from '../../../metadata/tiered-topics.ts'
import { apis } from '../../../protocol/apis.ts'
import { ask, batchOf, createTopic, fetchRaw, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'

const properties = {
  'remote.log.storage.system.enable': 'true',
  'odradek.remote.storage.url': 'file:///bucket',
  'remote.log.manager.task.interval.ms': '200',
  'odradek.deleted.topic.retention.ms': '5000',
  'log.retention.ms': '-1',
  'offsets.topic.num.partitions': '1',
  'offsets.topic.replication.factor': '1',
}
const clusterId = 'simulated-cluster'
const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'odradek.remote.upload.max.delay.ms': '100' }

/** One broker with the tiered topic `t`. */
async function start(options: ClusterWorldOptions = {}) {
  const world = new ClusterWorld(1, 1, properties, options)
  await world.startAll()
  const id = await createTopic(world, 't', 1, tiered)
  const folder = topicFolder(clusterId, { topic: 't', topicId: id })
  await world.until(() => world.bucket.objects.has(topicObjectKey(folder)), 1000)
  return {
    world,
    id,
    folder,
    store: world.bucket.open(),
    untilDeleted: (limitMs: number) => world.until(() => world.bucket.keys(folder).join() === deletionMarkerKey(folder), limitMs),
  }
}

function logOf(world: ClusterWorld, topic: string) {
  return [...(world.node(1).incarnation?.broker.partitions ?? [])].find((it) => it.topic === topic)?.log ?? assert.fail('no log')
}

/** Resolves when the record is only in the bucket. */
async function produceRemote(world: ClusterWorld, topic: string, value: string): Promise<void> {
  assert.equal((await produceRaw(world, 1, { topic, partition: 0 }, batchOf(value))).errorCode, 0)
  const log = logOf(world, topic)
  await world.until(() => log.localLogStartOffset === log.logEndOffset, 10_000)
}

async function firstValue(world: ClusterWorld, topic: string): Promise<string | undefined> {
  const { records } = await fetchRaw(world, 1, world.image().topics.byName(topic)?.id ?? '', 0, logOf(world, topic).logStartOffset, {
    maxWaitMs: 500,
  })
  return textsOf(records)[0]
}

test('the topic object has inherited retention and group offsets, and is written only on a change', async () => {
  const { world, folder, store } = await start()
  await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: 'm' }] }]
  await ask(world, 1, apis.offsetCommit, { groupId: 'g', memberId: '', topics }, 9)
  await world.clock.advance(1000)
  const stored = async () => decodeTopicObject(await world.run(store.get(topicObjectKey(folder)))) ?? assert.fail('unreadable')
  const before = await stored()
  assert.equal(decodeTopicObject(Buffer.from(encodeTopicObject(before).toString().replace('"offset":7', '"offset":8'))), null)
  assert.deepEqual(before.groupOffsets, [{ group: 'g', partition: 0, offset: 7, metadata: 'm' }])
  assert.deepEqual(
    before.configs.filter((it) => /^retention.ms|folder/.test(it.name)),
    [{ name: 'retention.ms', value: '-1' }],
  )

  for (const other of ['east', 'west']) await world.run(store.put(`${other}/object`, Buffer.from('x')))
  world.bucket.pageObjectsMax = 1
  await world.stop(1)
  await world.startAll()
  await world.clock.advance(1000)
  assert.deepEqual(await stored(), before)
  assert.equal(world.lines.filter((it) => it.includes('2 other folder')).length, 1)
})

test('over ZooKeeper, a deletion survives an outage of the store and a crash, and removes a late upload', async () => {
  const { world, id, folder, store, untilDeleted } = await start({ quorum: 'zookeeper' })
  await produceRemote(world, 't', 'a')
  world.bucket.pageObjectsMax = 2
  world.bucket.fault = () => ({ problem: 'unavailable' })
  await world.run(deleteTopic(world.admin(), { name: 't', id }))
  await world.until(() => world.lines.some((it) => it.includes('Failed to delete the remote objects of topic t')), 7000)
  world.kill(1)
  world.bucket.fault = () => null
  await world.startAll(30_000)
  // A start of the whole cluster delays deletions by 60 task intervals.
  await world.clock.advance(12_000)
  assert.ok(world.bucket.keys(folder).some((it) => it.endsWith('.manifest')))
  await untilDeleted(1000)
  await world.run(store.put(`${folder}late`, Buffer.from('x')))
  world.node(1).clock.wallShiftMs += uploadMaxMs
  await untilDeleted(1000)
  await world.until(() => remoteDeletionsOf(world.image()).length === 0, 1000)
})

test('topic restore keeps the remote history under a new name, and a purge deletes it without waiting', async () => {
  const { world, id, untilDeleted } = await start()
  const admin = world.admin()
  await produceRemote(world, 't', 'a')
  await world.run(deleteTopic(admin, { name: 't', id }))
  await world.clock.advance(1000)
  await world.run(restoreTopic(admin, 't', { as: 'u' }))
  await world.clock.advance(6000)
  await produceRemote(world, 'u', 'b')
  assert.equal(await firstValue(world, 'u'), 'a')

  await world.run(deleteTopic(admin, { name: 'u', id: world.image().topics.byName('u')?.id ?? '' }))
  await world.clock.advance(500)
  for (const topic of (await world.run(listDeletedTopics(admin))).topics) await world.run(purgeDeletedTopic(admin, topic))
  await untilDeleted(1000)
})

test('tiering that is turned off and on again at once starts a new history', async () => {
  const { world, id, untilDeleted } = await start()
  await produceRemote(world, 't', 'a')
  const switches = ['false', 'true'].map((isOn) => {
    const values = { 'remote.storage.enable': isOn, 'remote.log.delete.on.disable': 'true' }
    const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const resources = [{ resourceType: ResourceType.TOPIC, resourceName: 't', configs }]
    return world.controllerPeer(1).request(apis.incrementalAlterConfigs, 1, { resources, validateOnly: false }, { timeoutMs: 1000 })
  })
  for (const { responses } of await world.run(Promise.all(switches))) assert.equal(responses[0]?.errorCode, 0)
  await produceRemote(world, 't', 'b')
  await untilDeleted(1000)
  assert.notEqual(remoteFolderOf(world.image(), 't')?.topicId, id)
  assert.equal(await firstValue(world, 't'), 'b')
})

test('a replica that sees only the new folder, as in a metadata snapshot, drops the old remote range', async () => {
  const { world, id } = await start()
  await produceRemote(world, 't', 'a')
  const configs = world.node(1).incarnation?.broker.metadata.image.configs.ofTopic('t')
  assert.ok(configs instanceof Map)
  configs.set(remoteFolderKey, JSON.stringify({ topic: 'new', topicId: id }))
  await produceRemote(world, 't', 'b')
  assert.deepEqual([logOf(world, 't').logStartOffset, await firstValue(world, 't')], [1, 'b'])
})

test('the objects of a deleted topic stay while a conflict marker exists', async () => {
  const { world, id, folder, store, untilDeleted } = await start()
  const marker = `${folder}0/conflict`
  await world.run(store.put(marker, Buffer.alloc(0)))
  await world.run(deleteTopic(world.admin(), { name: 't', id }))
  await world.until(() => world.lines.some((it) => it.includes(`anyway, delete ${marker}`)), 7000)
  assert.deepEqual(
    world.bucket.keys(folder).filter((it) => !it.includes('/topic-versions/')),
    [marker, topicObjectKey(folder)],
  )
  await world.run(store.delete([marker]))
  await untilDeleted(1000)
})

test('the next broker takes over, and keeps the stored offsets of a coordinator that is down', async () => {
  const world = new ClusterWorld(3, 1, properties)
  await world.startAll()
  const offsetsTopic = { name: '__consumer_offsets', numPartitions: -1, replicationFactor: -1, configs: [] }
  await ask(world, 1, apis.createTopics, {
    topics: [{ ...offsetsTopic, assignments: [{ partitionIndex: 0, brokerIds: [1] }] }],
    timeoutMs: 1000,
  })
  const id = await createTopic(world, 't', 3, tiered)
  const key = topicObjectKey(topicFolder(clusterId, { topic: 't', topicId: id }))
  const stored = () => decodeTopicObject(world.bucket.objects.get(key)?.bytes ?? Buffer.alloc(0))
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: '' }] }]
  await ask(world, 1, apis.offsetCommit, { groupId: 'g', memberId: '', topics }, 9)
  await world.until(() => stored()?.groupOffsets.length === 1, 1000)

  await world.stop(1)
  const resources = [
    { resourceType: ResourceType.TOPIC, resourceName: 't', configs: [{ name: 'segment.ms', value: '9000', configOperation: 0 }] },
  ]
  await ask(world, 2, apis.incrementalAlterConfigs, { resources, validateOnly: false })
  await world.until(() => stored()?.configs.some((it) => it.name === 'segment.ms') === true, 15_000)
  // A deletion takes two readings.
  await world.clock.advance(2000)
  assert.equal(stored()?.groupOffsets[0]?.offset, 7)
  await world.run(deleteTopic(world.admin(), { name: 't', id }))
  await world.until(() => stored() === null, 7000)
})

test('clients can neither change the store nor read its keys', async () => {
  const { accessKeyId, secretAccessKey } = objectStoreKeys
  const world = new ClusterWorld(1, 1, { ...properties, [accessKeyId.name]: 'hunter2', [secretAccessKey.name]: 'hunter2' })
  await world.startAll()
  const broker = { resourceType: ResourceType.BROKER, resourceName: '1' }
  for (const { name } of [...Object.values(objectStoreKeys), { name: deletionKeyPrefix + 'x' }]) {
    const resources = ['', '1'].map((resourceName) => ({ ...broker, resourceName, configs: [{ name, value: '100', configOperation: 0 }] }))
    const { responses } = await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })
    for (const it of responses) assert.match(String(it.errorMessage), /Cannot update these configs dynamically|Only the controller/)
  }
  const { results } = await ask(world, 1, apis.describeConfigs, {
    resources: [{ ...broker, configurationKeys: null }],
    includeSynonyms: true,
  })
  assert.equal(results[0]?.configs.find((it) => it.name === secretAccessKey.name)?.isSensitive, true)
  assert.doesNotMatch(JSON.stringify(results), /hunter2/)
})
