import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listDeletedTopics, purgeDeletedTopic } from '../../admin/restore/deleted-topics.ts'
import { type RestoreOptions, restoreTopic } from '../../admin/restore/restore-topic.ts'
import { deleteTopic } from '../../admin/topic-changes.ts'
import { NO_UUID, type NodeId } from '../../base/units.ts'
import { manifestName } from '../../log/directory/deletion-manifest.ts'
import { AdminClient } from '../../network/client/admin-client.ts'
import { apis } from '../../protocol/apis.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { ask, batchOf, createTopic, produceRaw, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../sim/cluster-world.ts'

const at = { topic: 't', partition: 0 }

/** Topic t has a replica on every node. If KRaft is requested, node 1 is the only controller. */
async function cluster(nodes: number, properties: Readonly<Record<string, string>> = {}, options: ClusterWorldOptions = {}) {
  const world = new ClusterWorld(nodes, 1, properties, { ...(options.quorum === 'kraft' && { controllers: 1 }), ...options })
  await world.startAll()
  await createTopic(world, 't', nodes, { 'retention.ms': '123456789', 'min.insync.replicas': '1' })
  const client = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: requestMs })
  return {
    world,
    client,
    remove: (purge = false, name = 't') => world.run(deleteTopic(client, { name, id: NO_UUID }, { purge })),
    restore: (restoreOptions: RestoreOptions = {}) => world.run(restoreTopic(client, 't', restoreOptions)),
    list: async () => (await world.run(listDeletedTopics(client))).topics,
  }
}

async function write(world: ClusterWorld, text: string, topic = 't'): Promise<void> {
  assert.equal((await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batchOf(text))).errorCode, 0)
}

async function untilIsr(world: ClusterWorld, size: number, topic = 't'): Promise<void> {
  await world.until(() => world.partition(topic, 0)?.isr.length === size, 20_000)
  await world.clock.advance(200)
}

async function start(world: ClusterWorld, id: NodeId): Promise<void> {
  const node = world.start(id)
  await world.until(() => node.started, 20_000)
  await world.clock.advance(200)
}

async function assignTo(world: ClusterWorld, replicas: readonly NodeId[]): Promise<void> {
  await ask(world, 1, apis.alterPartitionReassignments, { topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }] })
  await untilIsr(world, replicas.length)
}

async function assertReplicas(world: ClusterWorld, texts: readonly string[], topic = 't'): Promise<void> {
  const replicas = world.partition(topic, 0)?.replicas ?? assert.fail('no such topic')
  await untilIsr(world, replicas.length, topic)
  for (const id of replicas) assert.deepEqual(textsOf(world.recordsOf(id, topic, 0)), texts, `broker ${id}`)
}

function filesOf(world: ClusterWorld, id: NodeId, topic = 't'): readonly string[] {
  return world
    .node(id)
    .disk.list(`/data/${id}`)
    .filter((it) => it.startsWith(`${topic}-0`))
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: a topic is restored with its records and settings, after a restart and in place of a new topic`, async () => {
    const { world, remove, restore, list } = await cluster(3, {}, { quorum })
    await write(world, 'a')
    world.kill(3)
    await untilIsr(world, 2)
    await write(world, 'b')
    await remove()
    await world.stop(2)
    await start(world, 2)
    await createTopic(world, 't', 1, { 'segment.ms': '999999' })
    await write(world, 'other')
    await assert.rejects(restore(), /already exists.*--replace/)
    await restore({ replace: true, dryRun: true })
    assert.equal((await list())[0]?.replicas.length, 2)
    await restore({ replace: true })
    await untilIsr(world, 2)
    await write(world, 'c')
    await restore({ as: 'replaced' })
    await assertReplicas(world, ['other'], 'replaced')
    await start(world, 3)
    await assertReplicas(world, ['a', 'b', 'c'])
    for (const id of [1, 2, 3]) world.kill(id)
    await world.startAll(30_000)
    await assertReplicas(world, ['a', 'b', 'c'])
    assert.deepEqual(Object.fromEntries(world.image().configs.ofTopic('t')), { 'retention.ms': '123456789', 'min.insync.replicas': '1' })
  })
}

test('a longer but diverged replica neither leads nor suffices, and a reassigned replica is not kept', async () => {
  const { world, remove, restore } = await cluster(3, {}, { quorum: 'kraft' })
  await assignTo(world, [2, 3])
  await write(world, 'a')
  const stale = world.leaderOf('t', 0)
  const complete = stale === 2 ? 3 : 2
  world.kill(stale)
  const segment = world.node(stale).disk.open(`/data/${stale}/t-0/${'0'.repeat(20)}.log`, { create: false })
  const unreplicated = batchOf('x', 'y', 'z')
  unreplicated.writeBigInt64BE(1n)
  unreplicated.writeInt32BE(world.partition('t', 0)?.leaderEpoch ?? 0, 12)
  segment.write(segment.size(), [unreplicated])
  segment.close()
  await untilIsr(world, 1)
  await write(world, 'b')
  await remove()
  await world.stop(complete)
  await start(world, stale)
  await assert.rejects(restore(), /Unavailable brokers.*--allow-data-loss/)
  const [lossy] = (await restore({ allowDataLoss: true, dryRun: true })).partitions
  assert.deepEqual([lossy?.endOffset, lossy?.mayLoseRecords], [4, true])
  await start(world, complete)
  await restore()
  await assertReplicas(world, ['a', 'b'])
  await world.until(() => filesOf(world, 1).length === 0, 2_000)
})

test('a restore survives a power loss before the broker has seen it, and keeps the log start offset', async () => {
  let delayMs = 0
  const { world, remove, restore } = await cluster(2, {}, { quorum: 'kraft', metadataDelayMs: (id) => (id === 2 ? delayMs : 0) })
  await assignTo(world, [2])
  for (const text of ['a', 'b']) await write(world, text)
  await ask(world, 2, apis.deleteRecords, { topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: 1 }] }], timeoutMs: 1_000 })
  await remove()
  delayMs = 60_000
  await restore()
  assert.match(filesOf(world, 2).join(), /-delete$/)
  world.kill(2, true)
  delayMs = 0
  await start(world, 2)
  const offsetAt = (timestamp: number) => world.run(world.client().listOffset(at, timestamp, { timeoutMs: requestMs }))
  assert.deepEqual([await offsetAt(-2), await offsetAt(-1)], [1, 2])
})

test('a stray log is restored with unlimited retention, in preference to an empty topic that was deleted later', async () => {
  const { world, remove, restore } = await cluster(1)
  await write(world, 'a')
  await remove()
  await world.stop(1)
  const stray = `/data/1/t-0.${'f'.repeat(32)}-stray`
  world.node(1).disk.rename(`/data/1/${filesOf(world, 1).join()}`, stray)
  world.node(1).disk.remove(`${stray}/${manifestName}`)
  await start(world, 1)
  await createTopic(world, 't', 1)
  await remove()
  const { hasSettings, otherIds } = await restore()
  assert.deepEqual([hasSettings, otherIds.length], [false, 1])
  await assertReplicas(world, ['a'])
  assert.equal(world.image().configs.ofTopic('t').get('retention.ms'), '-1')
})

test('the oldest deleted topic is erased before the disk is full, and the next one when it expires', async () => {
  const { world, remove, restore } = await cluster(1, {
    'odradek.deleted.topic.retention.ms': '10000',
    'odradek.log.dir.low.space.bytes': '100000',
  })
  await createTopic(world, 'u', 1)
  await write(world, 'x'.repeat(300_000))
  await remove()
  await world.clock.advance(100)
  await remove(false, 'u')
  const { disk } = world.node(1)
  disk.spaceBytes = disk.usedSpace() + 200_000
  await world.until(() => filesOf(world, 1).length === 0, 2_000)
  await assert.rejects(restore(), /no broker keeps/)
  await world.clock.advance(5_000)
  assert.equal(filesOf(world, 1, 'u').length, 1)
  await world.until(() => filesOf(world, 1, 'u').length === 0, 7_000)
})

test('a purge erases a topic, also on a broker that was down, and also after its deletion', async () => {
  const { world, client, remove, list } = await cluster(2, {}, { quorum: 'kraft' })
  await createTopic(world, 'u', 2)
  await world.stop(2)
  await remove(true)
  await remove(false, 'u')
  await start(world, 2)
  const kept = await list()
  assert.deepEqual(
    kept.map((it) => [it.name, it.replicas.length]),
    [['u', 2]],
  )
  for (const topic of kept) await world.run(purgeDeletedTopic(client, topic))
  await world.until(() => [1, 2].every((id) => filesOf(world, id).length + filesOf(world, id, 'u').length === 0), 2_000)
})

/** `begin` writes one record in a transaction, and returns the function that ends it. */
async function transactionalCluster(nodes: number) {
  const started = await cluster(nodes, {
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': String(nodes),
    'transaction.state.log.min.isr': '1',
  })
  const { world } = started
  const found = await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: ['any'] })
  const coordinator = found.coordinators[0]?.nodeId ?? 0
  await world.clock.advance(200)
  const initProducer = (transactionalId: string) =>
    ask(world, coordinator, apis.initProducerId, { transactionalId, transactionTimeoutMs: 60_000 })
  const begin = async (transactionalId: string) => {
    const { producerId, producerEpoch } = await initProducer(transactionalId)
    const header = { producerId, producerEpoch, baseSequence: 0, isTransactional: true, timestamp: world.clock.wall() }
    const topicData = [{ name: 't', partitionData: [{ index: 0, records: buildBatch(header, [{ value: Buffer.from('v') }]) }] }]
    await ask(world, world.leaderOf('t', 0), apis.produce, { transactionalId, acks: -1, timeoutMs: 1_000, topicData }, 12)
    return (committed: boolean) => ask(world, coordinator, apis.endTxn, { transactionalId, producerId, producerEpoch, committed })
  }
  return { ...started, begin, initProducer }
}

async function readCommitted(world: ClusterWorld) {
  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 10_000 }] }]
  const { responses } = await ask(world, world.leaderOf('t', 0), apis.fetch, { maxWaitMs: 0, minBytes: 0, isolationLevel: 1, topics }, 12)
  const read = responses[0]?.partitions[0]
  return { lastStableOffset: read?.lastStableOffset, aborted: read?.abortedTransactions?.map((it) => it.firstOffset) }
}

test('transactions that were open at the deletion end as their coordinator decides', async () => {
  const { world, remove, restore, begin } = await transactionalCluster(3)
  const [endFirst, endSecond, endThird] = [await begin('first'), await begin('second'), await begin('third')]
  await remove()
  await endFirst(true)
  await endSecond(false)
  const { abortedTransactions, hangingPartitions, partitions } = await restore()
  assert.deepEqual([abortedTransactions, hangingPartitions, partitions[0]?.mayLoseRecords], [1, [], false])
  await endThird(true)
  await untilIsr(world, 3)
  assert.deepEqual(await readCommitted(world), { lastStableOffset: 6, aborted: [1] })
  for (const id of [2, 3]) assert.deepEqual(world.bytesOf(id, 't', 0), world.bytesOf(1, 't', 0))
})

test('a transaction that ends during the restore gets its marker, and an unknown outcome is reported', async (t) => {
  const { world, client, remove, begin, initProducer } = await transactionalCluster(1)
  const [endEarly, endCommitted, endAborted, endLate] = [await begin('early'), await begin('a'), await begin('b'), await begin('late')]
  await remove()
  await endEarly(true)
  await world.clock.advance(200)
  await initProducer('early')
  const toController = client.toController.bind(client)
  const held: (() => void)[] = []
  t.mock.method(client, 'toController', async (...request: Parameters<typeof toController>) => {
    await new Promise<void>((resolve) => held.push(resolve))
    return toController(...request)
  })
  const restoring = restoreTopic(client, 't')
  // The first CreateTopics request opens the restore, and the second only validates.
  for (const index of [0, 1]) {
    await world.until(() => held.length > index, 2_000)
    held[index]?.()
  }
  await world.until(() => held.length === 3, 2_000)
  await endCommitted(true)
  await endAborted(false)
  await endLate(true)
  await world.clock.advance(200)
  await initProducer('late')
  held[2]?.()
  const { hangingPartitions, partitions } = await world.run(restoring)
  assert.deepEqual([hangingPartitions, partitions[0]?.mayLoseRecords], [[0], true])
  assert.deepEqual(await readCommitted(world), { lastStableOffset: 3, aborted: [0, 2] })
})
