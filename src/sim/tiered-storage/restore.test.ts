// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type PlanOptions, planRestore } from '../../admin/bucket-restore/plan.ts'
import { plannedLossNames, type RunOptions, runRestore } from '../../admin/bucket-restore/restore.ts'
import { restoreTopic } from '../../admin/restore/restore-topic.ts'
import { createTopic, deleteTopic } from '../../admin/topic-changes.ts'
import { dataKey, logStartKey, manifestKey, partitionFolder } from '../../log/remote/object-names.ts'
import { uploadSegment } from '../../log/remote/segment-objects.ts'
import { deletionMarkerKey, encodeTopicObject, topicFolder, type TopicObject, topicObjectKey } from '../../log/remote/topic-object.ts'
import { commitCopiedOffsets } from '../../network/client/copied-offsets.ts'
import { earliestTimestamp, listOffsets } from '../../network/client/offsets.ts'
import { VisibleBatches } from '../../client/records/visible-batches.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { type BatchOptions, buildBatch } from '../../protocol/records/batch-builder.ts'
import { batchHeaders, stampBatch } from '../../protocol/records/batch-header.ts'
import { endTransactionBatch } from '../../protocol/records/control-batches.ts'
import { type SiteOptions, Sites } from '../scenario/sites.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAEA'

/** Two records. */
function batch(baseOffset: number, leaderEpoch = 0, options: BatchOptions = {}): Buffer {
  return buildBatch({ baseOffset, leaderEpoch, timestamp: 1, ...options }, [{ value: Buffer.from('a') }, { value: Buffer.from('b') }])
}

function transactional(baseOffset: number, producerId: number, baseSequence = 0): Buffer {
  return batch(baseOffset, 0, { producerId, producerEpoch: 0, baseSequence, isTransactional: true })
}

/** A new cluster, and a bucket with the topic `t` of the cluster `old`. */
async function setUp(stored: Partial<TopicObject> = {}, site: SiteOptions = {}) {
  const world = new Sites().add('new', site)
  await world.startAll()
  const [client, store] = [world.admin(), world.bucket.open()]
  const put = (key: string, bytes: Buffer = Buffer.alloc(0)) => world.run(store.put(key, bytes))
  const addTopic = async (name: string, clusterId = 'old') => {
    const folder = topicFolder(clusterId, { topic: name, topicId })
    const configs = [
      { name: 'remote.storage.enable', value: 'true' },
      { name: 'retention.ms', value: '-1' },
    ]
    const topic = { name, topicId, partitionCount: 1, replicationFactor: 3, writtenAt: 1, configs, groupOffsets: [], ...stored }
    await put(topicObjectKey(folder), encodeTopicObject(topic))
    return folder
  }
  const folder = partitionFolder(await addTopic('t'), 0)
  /** Uploads `log.slice(from, to)` as one segment. */
  const upload = (log: Buffer[], from: number, to: number, into = folder) => {
    const headers = [...batchHeaders(Buffer.concat(log))].map((it) => it.header)
    const firstOfEpochs = headers.filter((it, at) => it.leaderEpoch !== headers[at - 1]?.leaderEpoch)
    const epochs = firstOfEpochs.map((it) => ({ epoch: it.leaderEpoch, startOffset: it.baseOffset }))
    const bytes = Buffer.concat(log.slice(from, to))
    const range = { startOffset: headers[from]?.baseOffset ?? 0, endOffset: (headers[to - 1]?.lastOffset ?? 0) + 1 }
    async function* chunks() {
      yield await Promise.resolve(bytes)
    }
    const source = {
      folder: into,
      ...range,
      uploaderEpoch: 0,
      id: client.randomUuid(),
      epochs,
      aborted: [],
      producerSnapshot: Buffer.alloc(1),
    }
    return world.run(uploadSegment(store, { ...source, data: { sizeBytes: bytes.length, chunks } }))
  }
  const corrupt = async (key: string) => put(key, Buffer.from(await world.run(store.get(key))).fill(7, 7, 8))
  const plan = (options: PlanOptions = {}) => world.run(planRestore(client, store, options))
  const restore = async (options: RunOptions = {}) => world.run(runRestore(client, store, await plan(), options), 120_000)
  const bytesBelow = (end: number) => world.bytesOf(world.leaderOf('t', 0), 't', 0, end)
  const fetchFromStart = async () => {
    const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 10_000 }] }]
    const request = { maxWaitMs: 500, minBytes: 1, isolationLevel: 1, topics, forgottenTopicsData: [] }
    return (await world.run(client.toAny(apis.fetch, request, { versionMax: 12 }))).responses[0]?.partitions[0]
  }
  return { fetchFromStart, world, client, store, folder, put, addTopic, upload, corrupt, plan, restore, bytesBelow }
}

test('a restore takes the newest history from its log start, with the settings and capped group offsets', async () => {
  const groupOffsets = [0, 1].map((partition) => ({ group: 'g', partition, offset: 7, metadata: 'm' }))
  const { world, client, folder, put, upload, plan, restore, bytesBelow } = await setUp({ partitionCount: 2, groupOffsets })
  const shared = [batch(0), batch(2), batch(4)]
  await upload([...shared, batch(6, 1), batch(8, 1)], 0, 5)
  await upload([...shared, batch(6, 9)], 3, 4)
  await put(logStartKey(folder, 0, 3))
  const { put: puts } = world.bucket.requests
  assert.deepEqual((await restore()).failed, [])

  assert.deepEqual(bytesBelow(8), Buffer.concat([batch(2), batch(4), batch(6, 9)]))
  assert.equal((await world.run(listOffsets(client, [{ topic: 't', partition: 0 }], earliestTimestamp)))[0]?.offset, 3)
  assert.equal(world.partition('t', 1)?.leaderEpoch, 1_000_009)
  assert.equal(world.image().configs.ofTopic('t').get('retention.ms'), '-1')
  const { groups } = await world.run(client.toCoordinator('g', apis.offsetFetch, { groups: [{ groupId: 'g', topics: null }] }))
  assert.deepEqual(
    groups[0]?.topics[0]?.partitions.map((it) => it.committedOffset),
    [7, 0],
  )
  assert.equal((await plan()).topics[0]?.state, 'restored')
  assert.equal(world.bucket.requests.put, puts)
})

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`an interrupted restore continues, and outlasts a leader and store errors (${quorum})`, async () => {
    const { world, folder, put, upload, plan, restore, bytesBelow } = await setUp({}, { nodes: 3, quorum })
    await put(logStartKey(folder, 0, 1))
    const producerId = 5 * 2 ** 40
    const log = [transactional(0, producerId), batch(2, 1), batch(4, 2), batch(6, 2)]
    for (const at of log.keys()) await upload(log, at, at + 1)
    await assert.rejects(restore({ onProgress: () => assert.fail('interrupted') }), /interrupted/)
    assert.equal((await plan()).topics[0]?.state, 'interrupted')

    const leaders = [world.leaderOf('t', 0)]
    const faults = [{ problem: 'throttled' } as const, { wrongByteAt: 0 }, null]
    world.bucket.fault = ({ operation }) => (operation === 'get' ? (faults[world.bucket.requests.get % 7] ?? null) : null)
    const { restored, failed } = await restore({ onProgress: () => leaders.splice(0).forEach((id) => world.kill(id)) })
    assert.deepEqual(failed, [])
    assert.equal(restored[0]?.abortedTransactions, 1)
    assert.deepEqual(bytesBelow(8), Buffer.concat(log))
    assert.ok(world.image().nextProducerId > producerId)
  })

test('a continued restore names the groups that it rewinds, even if the topic fails again', async () => {
  const offsetOf = (group: string, offset: number) => ({ group, topic: 't', partition: 0, offset, metadata: '' })
  const { world, client, upload, corrupt, restore } = await setUp({ groupOffsets: [offsetOf('early', 1), offsetOf('idle', 1)] })
  const log = [batch(0), batch(2)]
  await upload(log, 0, 1)
  await corrupt(dataKey(await upload(log, 1, 2)))
  assert.deepEqual((await restore()).warnings, [])
  await world.run(commitCopiedOffsets(client, null, [offsetOf('early', 2)], {}))
  const { failed, warnings } = await restore()
  assert.equal(failed.length, 1)
  assert.match(warnings.join(), /records of t again: early\.$/)
})

test('a failed download ends a restore only after the append before it', async () => {
  const { world, upload, restore, bytesBelow } = await setUp()
  const log = [batch(0), batch(2)]
  await upload(log, 0, 1)
  const denied = dataKey(await upload(log, 1, 2))
  world.bucket.fault = ({ key }) => (key === denied ? { problem: 'access-denied' } : null)
  assert.equal((await restore({ throttle: 50 })).failed.length, 1)
  assert.deepEqual(bytesBelow(2), batch(0))
})

test('a restore does not continue a log of an abandoned history', async () => {
  const { upload, restore } = await setUp()
  await upload([batch(0), batch(2)], 0, 2)
  await assert.rejects(restore({ onProgress: () => assert.fail('interrupted') }), /interrupted/)
  await upload([batch(0), batch(2, 1), batch(4, 1)], 1, 3)
  assert.match((await restore()).failed[0]?.message ?? '', /history of t-0 has changed/)
})

test('an unfinished restore continues after its topic was deleted and brought back, and the log start has overtaken it', async () => {
  const { world, client, folder, put, upload, restore, bytesBelow } = await setUp({}, { nodes: 3 })
  const log = [batch(0), batch(2), batch(4)]
  for (const at of log.keys()) await upload(log, at, at + 1)
  await assert.rejects(restore({ onProgress: () => assert.fail('interrupted') }), /interrupted/)
  await world.run(deleteTopic(client, { name: 't', id: world.image().topics.byName('t')?.id ?? '' }))
  await world.run(restoreTopic(client, 't', {}))
  await put(logStartKey(folder, 0, 4))
  assert.equal((await restore()).restored[0]?.partitions[0]?.endOffset, 6)
  assert.deepEqual(bytesBelow(6), batch(4))
})

test('a history that is larger than the disk is tiered while it is restored, and never fills the disk', async () => {
  const properties = { 'remote.log.storage.system.enable': 'true', 'odradek.remote.storage.url': 'file:///bucket' }
  const { world, client, store, upload, plan, fetchFromStart } = await setUp({}, { properties })
  const value = Buffer.alloc(600_000)
  const log = Array.from({ length: 24 }, (_, baseOffset) => buildBatch({ baseOffset, leaderEpoch: 4, timestamp: 1 }, [{ value }]))
  for (const at of log.keys()) await upload(log, at, at + 1)
  const { disk } = world.node(1)
  disk.spaceBytes = disk.usedSpace() + 8_000_000
  const configs = Object.entries({ 'segment.bytes': '1048576', 'local.retention.bytes': '1' }).map(([name, it]) => ({ name, value: it }))
  const onProgress = () => assert.ok(disk.space().free > 1_000_000)
  assert.deepEqual((await world.run(runRestore(client, store, await plan({ configs }), { onProgress }), 300_000)).failed, [])
  assert.equal((await plan()).topics[0]?.state, 'restored')
  assert.deepEqual((await fetchFromStart())?.records, log[0])
})

test('the plan refuses a disk that is too small', async () => {
  const { world, client, store, upload, plan } = await setUp()
  await upload([buildBatch({ baseOffset: 0, leaderEpoch: 4, timestamp: 1 }, [{ value: Buffer.alloc(1) }])], 0, 1)
  world.node(1).disk.spaceBytes = 1e9
  await assert.rejects(world.run(runRestore(client, store, await plan({ keepFree: 1e9 }))), /Nothing was restored.*do not fit/)
})

test('an overlapping segment replaces a corrupt one', async () => {
  const { upload, corrupt, restore, bytesBelow } = await setUp()
  const log = [batch(0), batch(2), batch(4)]
  await corrupt(dataKey(await upload(log, 0, 3)))
  await upload(log, 0, 2)
  await upload(log, 1, 3)
  assert.deepEqual((await restore()).failed, [])
  assert.deepEqual(bytesBelow(6), Buffer.concat(log))
})

test('a name accepts the lost offsets of one topic, and the report has the names for all topics', async () => {
  const { addTopic, upload, corrupt, restore } = await setUp()
  const log = [batch(0), batch(2)]
  for (const folder of [undefined, partitionFolder(await addTopic('u'), 0)]) {
    await corrupt(dataKey(await upload(log, 0, 1, folder)))
    await upload(log, 1, 2, folder)
  }
  assert.deepEqual((await restore({ allowLoss: ['t', 'u'] })).allowLoss, ['incomplete:t', 'incomplete:u'])
  const { failed, allowLoss } = await restore({ allowLoss: ['incomplete:t'] })
  assert.deepEqual([failed.map((it) => it.name), allowLoss], [['u'], ['incomplete:u']])
  assert.deepEqual((await restore({ allowLoss })).failed, [])
})

test('lost offsets are skipped only on request, and a later commit does not reveal the transaction before them', async () => {
  const { world, upload, corrupt, plan, restore, fetchFromStart } = await setUp()
  const commit = endTransactionBatch({ producerId: 1, producerEpoch: 0, coordinatorEpoch: 0, committed: true }, 1)
  stampBatch(commit, 0, 6, 0)
  const log = [transactional(0, 1), batch(2), transactional(4, 1, 2), commit, batch(7)]
  await upload(log, 0, 1)
  await corrupt(dataKey(await upload(log, 1, 2)))
  await upload(log, 2, 4)
  assert.match((await restore()).failed[0]?.message ?? '', /Offsets 2 to 3 of t-0 are missing or corrupt/)
  await corrupt(manifestKey(await upload(log, 4, 5)))
  assert.match((await plan()).topics[0]?.warnings[0] ?? '', /lacks offsets 7 to 8 of partition 0/)
  assert.deepEqual(plannedLossNames(await plan(), {}), ['incomplete:t'])
  assert.deepEqual(plannedLossNames(await plan(), { allowLoss: ['incomplete:t'] }), [])
  const { restored } = await restore({ allowLoss: ['incomplete:t'] })
  assert.deepEqual(restored[0]?.partitions[0]?.holes, [
    { from: 2, to: 4 },
    { from: 7, to: 9 },
  ])

  const fetched = await fetchFromStart()
  const bytes = world.bytesOf(1, 't', 0)
  const visible = new VisibleBatches(bytes, fetched?.abortedTransactions ?? [])
  assert.deepEqual(
    [...batchHeaders(bytes)].filter((it) => visible.admit(it)).map((it) => it.header.baseOffset),
    [4],
  )
})

test('a restore leaves out deleted topics, never changes an existing one, and does not guess the cluster', async () => {
  const { world, client, store, put, addTopic, upload, plan } = await setUp()
  await upload([batch(0)], 0, 1)
  await put(deletionMarkerKey(await addTopic('gone')))
  await assert.rejects(plan({ topics: ['gone'] }), /no topic gone to restore. It has t\./)
  const stale = await plan()
  await world.run(createTopic(client, { name: 't', partitions: 1 }))
  assert.match((await world.run(runRestore(client, store, stale))).failed[0]?.message ?? '', /already exists/)
  const append = { partition: 0, timeoutMs: 100, logStartOffset: 0, logEndOffset: 0, followsHole: false, batches: batch(0) }
  const response = await world.run(client.toAny(apis.appendRestored, { ...append, topicId: world.image().topics.byName('t')?.id ?? '' }))
  assert.equal(response.errorCode, ErrorCode.POLICY_VIOLATION)

  await addTopic('u', 'other')
  await assert.rejects(plan(), /--cluster-id: old \(t; .*other \(u; /)
  await assert.rejects(plan({ clusterId: 'x' }), /no cluster x. It has old/)
  assert.equal((await plan({ clusterId: 'old' })).topics[0]?.state, 'exists')
})
