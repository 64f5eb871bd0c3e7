// @tier integration
// @needs only-cpu
// @seconds 7
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, createTopic, fetchRaw, produceOver, produceRaw, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type WorldNode } from '../../../sim/cluster-world.ts'

const limit = { timeoutMs: requestMs }
const at = { topic: 't', partition: 0 }
const value = (text: string) => [{ value: Buffer.from(text) }]

async function cluster(seed: number, nodes = 3, properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(nodes, seed, properties)
  await world.startAll()
  return world
}

const isrIs = (world: ClusterWorld, size: number) => () => world.partition('t', 0)?.isr.length === size
const texts = (world: ClusterWorld, id: NodeId) => textsOf(world.recordsOf(id, 't', 0))

async function readAll(world: ClusterWorld, count: number) {
  const client = world.client('reader')
  const seen: string[] = []
  while (seen.length < count) {
    const { records } = await world.run(client.fetch(at, seen.length, { ...limit, maxWaitMs: 200 }))
    assert.ok(records.length > 0, `only ${seen.length} of ${count} records can be read`)
    seen.push(...textsOf(records))
  }
  return seen
}

test('three nodes start, and every ISR member has each record acknowledged with acks=all', async () => {
  const world = await cluster(1)
  await createTopic(world, 't', 3)
  const client = world.client()
  for (const [offset, text] of ['a', 'b', 'c'].entries()) {
    assert.equal(await world.run(client.produce(at, value(text), limit)), offset)
    const isr = world.partition('t', 0)?.isr ?? []
    assert.equal(isr.length, 3)
    for (const id of isr) assert.equal(texts(world, id)[offset], text, `node ${id} has ${text}`)
  }
  assert.deepEqual(await readAll(world, 3), ['a', 'b', 'c'])
})

for (const withController of [true, false]) {
  test(`a killed leader ${withController ? 'that is also' : 'that is not'} the active controller is replaced without data loss, and rejoins the ISR`, async () => {
    const world = await cluster(withController ? 2 : 3)
    const topics = ['t', 'u', 'v', 'w', 'x', 'y', 'z']
    for (const name of topics) await createTopic(world, name, 3)
    const active = world.activeController()
    const topic = topics.find((name) => (world.leaderOf(name, 0) === active) === withController)
    assert.ok(topic !== undefined && active !== null)
    const leader = world.leaderOf(topic, 0)
    const client = world.client()
    await world.run(client.produce({ topic, partition: 0 }, value('a'), limit))
    world.kill(leader)
    const from = world.clock.mono()
    assert.equal(await world.run(client.produce({ topic, partition: 0 }, value('b'), limit)), 1)
    const took = world.clock.mono() - from
    assert.ok(took < (withController ? 1_500 : 300), `it took ${took} ms`)
    world.start(leader)
    await world.until(() => world.partition(topic, 0)?.isr.length === 3, 5_000)
    assert.deepEqual(textsOf(world.recordsOf(leader, topic, 0)), ['a', 'b'])
  })
}

test('a failover and a restart that are applied one replica at a time leave every partition replicating', async () => {
  const world = new ClusterWorld(3, 1, {}, { brokerMetadataPerSlice: 1 })
  await world.startAll()
  const all = Array.from({ length: 12 }, (_, partition) => ({ topic: 't', partition }))
  await createTopic(world, 't', 3, { 'min.insync.replicas': '2' }, all.length)
  const client = world.client()
  const writeAll = (text: string) => world.run(Promise.all(all.map((it) => client.produce(it, value(text), limit))))
  world.kill(1)
  await writeAll('a')
  world.start(1)
  await world.until(() => all.every((it) => world.partition('t', it.partition)?.isr.length === 3), 5_000)
  await writeAll('b')
  for (const { partition } of all) assert.deepEqual(textsOf(world.recordsOf(1, 't', partition)), ['a', 'b'])
})

test('a follower that is unfenced before its leaders have applied the ISR shrink rejoins every idle partition', async () => {
  const world = new ClusterWorld(3, 1, {}, { brokerMetadataPerSlice: 1 })
  await world.startAll()
  const all = Array.from({ length: 30 }, (_, partition) => partition)
  await createTopic(world, 't', 3, {}, all.length)
  await world.clock.advance(1_000)
  const everyIsrIs = (size: number) => () => all.every((it) => world.partition('t', it)?.isr.length === size)
  const follower = world.activeController() === 1 ? 2 : 1
  world.freeze(follower)
  await world.until(everyIsrIs(2), 5_000)
  world.thaw(follower)
  await world.until(everyIsrIs(3), 20_000)
})

test('a paused leader is fenced; after it resumes, its appends are never acknowledged and it truncates to the new leader', async () => {
  const world = await cluster(4)
  await createTopic(world, 't', 3, { 'min.insync.replicas': '2' })
  const leader = world.leaderOf('t', 0)
  const client = world.client()
  await world.run(client.produce(at, value('a'), limit))
  const old = world.peer(leader)
  await world.run(old.connect(limit))
  world.freeze(leader)
  let response: number | null = null
  produceOver(old, at, batchOf('never')).then(
    (it) => (response = it.errorCode),
    () => (response = ErrorCode.NETWORK_EXCEPTION),
  )
  await world.until(() => world.leaderOf('t', 0) !== leader, 5_000)
  assert.equal(await world.run(client.produce(at, value('b'), { timeoutMs: 25_000 })), 1)
  world.thaw(leader)
  await world.until(() => response !== null, 5_000)
  assert.notEqual(response, ErrorCode.NONE)
  await world.until(isrIs(world, 3), 5_000)
  for (const id of world.nodes.keys()) assert.deepEqual(texts(world, id), ['a', 'b'])
})

test('an idle follower learns the high watermark promptly after another follower delayed it', async () => {
  const world = await cluster(12)
  await createTopic(world, 't', 3, { 'min.insync.replicas': '2' })
  const followers = [...world.nodes.keys()].filter((id) => id !== world.leaderOf('t', 0))
  const frozen = followers.find((id) => id !== world.activeController()) ?? 0
  const other = followers.find((id) => id !== frozen) ?? 0
  await world.clock.advance(5_000)
  world.freeze(frozen)
  await world.run(world.client().produce(at, value('a'), { timeoutMs: 25_000 }))
  await world.clock.advance(600)
  const replica = [...(world.node(other).incarnation?.broker.partitions ?? [])].find((it) => it.topic === 't')
  assert.equal(replica?.replica.highWatermark, 1)
})

test('followers still long-poll when the leader has no fetch session slots', async () => {
  const world = await cluster(13, 3, { 'max.incremental.fetch.session.cache.slots': '0' })
  await createTopic(world, 't', 3)
  await world.clock.advance(2_000)
  let deliveries = 0
  world.network.onDelivered = () => (deliveries += 1)
  await world.clock.advance(1_000)
  assert.ok(deliveries < 300, `${deliveries} network deliveries in one idle second`)
})

test('a controlled shutdown transfers leadership first, so produces continue immediately', async () => {
  const world = await cluster(5)
  await createTopic(world, 't', 3)
  const leader = world.leaderOf('t', 0)
  const client = world.client()
  await world.run(client.produce(at, value('a'), limit))
  const stopping = world.stop(leader)
  await stopping
  assert.notEqual(world.leaderOf('t', 0), leader)
  assert.ok(
    world.lines.some((line) => line.includes('leaders-changed') && line.includes('controlled shutdown')),
    world.describe(),
  )
  const from = world.clock.mono()
  assert.equal(await world.run(client.produce(at, value('b'), limit)), 1)
  assert.ok(world.clock.mono() - from < 300)
  assert.ok(world.node(leader).disk.exists(`/data/${leader}/.kafka_cleanshutdown`))
  world.start(leader)
  await world.until(isrIs(world, 3), 5_000)
  assert.deepEqual(texts(world, leader), ['a', 'b'])
})

test('a broker that stops during topic creation opens none of its partitions afterwards', async () => {
  for (let afterMs = 0; afterMs < 20; afterMs += 1) {
    const world = await cluster(5, 3, { 'controlled.shutdown.enable': 'false' })
    const broker = world.node(1).incarnation?.broker
    assert.ok(broker !== undefined)
    const topic = { name: 't', partitions: 3, replicationFactor: 3, configs: new Map<string, string>() }
    const creating = world.client().createTopics([topic], limit)
    const stopping = new Promise((resolve) => void world.clock.after(afterMs, () => resolve(broker.stop())))
    await world.run(Promise.all([stopping, Promise.allSettled([creating])]))
    assert.equal([...broker.partitions].length, 0, `stop was called after ${afterMs} ms`)
  }
})

test('topic configurations apply after a kill, a power loss and a clean shutdown', async () => {
  const world = await cluster(11)
  await createTopic(world, 't', 3, { 'cleanup.policy': 'compact', 'segment.ms': '4711', 'min.insync.replicas': '3' })
  const [first = 1, second = 2, third = 3] = world.nodes.keys()
  await world.run(world.client().produce(at, [{ key: Buffer.from('k'), value: Buffer.from('a') }], limit))
  world.kill(first)
  world.kill(second, true)
  await world.stop(third)
  for (const id of [first, second, third]) world.start(id)
  await world.untilAllServe()
  for (const id of world.nodes.keys()) {
    const replica = [...(world.node(id).incarnation?.broker.partitions ?? [])].find((it) => it.topic === 't')
    const { cleanupCompact, cleanupDelete, segmentMs } = replica?.log.config ?? {}
    assert.deepEqual(
      { cleanupCompact, cleanupDelete, segmentMs },
      { cleanupCompact: true, cleanupDelete: false, segmentMs: 4711 },
      `node ${id}`,
    )
  }
  await world.until(isrIs(world, 3), 5_000)
  world.kill(world.leaderOf('t', 0))
  await world.until(isrIs(world, 2), 5_000)
  await world.clock.advance(100)
  const { errorCode } = await produceRaw(world, world.leaderOf('t', 0), at, batchOf('b'))
  assert.equal(errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
})

test('below min.insync.replicas, produces fail with NOT_ENOUGH_REPLICAS and fetches succeed', async () => {
  const world = await cluster(6, 5)
  const topicId = await createTopic(world, 't', 3, { 'min.insync.replicas': '2' })
  await world.run(world.client().produce(at, value('a'), limit))
  const leader = world.leaderOf('t', 0)
  for (const id of world.partition('t', 0)?.replicas ?? []) if (id !== leader) world.kill(id)
  await world.until(isrIs(world, 1), 5_000)
  await world.clock.advance(100)
  assert.equal(world.leaderOf('t', 0), leader)
  assert.equal((await produceRaw(world, leader, at, batchOf('b'))).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
  assert.deepEqual(textsOf((await fetchRaw(world, leader, topicId, 0, 0)).records), ['a'])
  assert.equal((await produceRaw(world, leader, at, batchOf('one is enough'), { acks: 1 })).errorCode, ErrorCode.NONE)
})

test('the last of three nodes acknowledges nothing with acks=all, but serves committed records', async () => {
  const world = await cluster(7)
  const topicId = await createTopic(world, 't', 3)
  await world.run(world.client().produce(at, value('a'), limit))
  const leader = world.leaderOf('t', 0)
  for (const id of world.nodes.keys()) if (id !== leader) world.kill(id)
  assert.notEqual((await produceRaw(world, leader, at, batchOf('b'))).errorCode, ErrorCode.NONE)
  const { records, partition } = await fetchRaw(world, leader, topicId, 0, 0)
  assert.deepEqual([textsOf(records), partition?.highWatermark], [['a'], 1])
})

test('a re-created topic never returns records of the deleted one, even on a node that was down', async () => {
  const world = await cluster(8)
  const first = await createTopic(world, 't', 3)
  const client = world.client()
  for (const text of ['old 1', 'old 2']) await world.run(client.produce(at, value(text), limit))
  world.kill(3)
  const live = 1
  await ask(world, live, apis.deleteTopics, { topics: [{ name: 't' }], timeoutMs: 5_000 })
  await world.until(() => world.image().topics.byName('t') === undefined, 1_000)
  const second = await createTopic(world, 't', 2)
  assert.notEqual(second, first)
  const again = world.client()
  await world.run(again.produce(at, value('new'), limit))
  world.start(3)
  await world.untilAllServe()
  await ask(world, live, apis.alterPartitionReassignments, {
    timeoutMs: 5_000,
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1, 2, 3] }] }],
  })
  await world.until(isrIs(world, 3), 5_000)
  for (const id of world.nodes.keys()) assert.deepEqual(texts(world, id), ['new'])
  const leader = world.leaderOf('t', 0)
  assert.equal((await fetchRaw(world, leader, first, 0, 0)).errorCode, ErrorCode.UNKNOWN_TOPIC_ID)
  assert.deepEqual(textsOf((await fetchRaw(world, leader, second, 0, 0)).records), ['new'])
})

test('deleting a topic with many partitions removes its directories from every disk', async () => {
  const world = await cluster(21, 3, { 'odradek.deleted.topic.retention.ms': '1000' })
  await createTopic(world, 'many', 3, {}, 100)
  const directories = ({ disk, config }: WorldNode) => disk.list(config.logDirs[0] ?? '').filter((name) => name.startsWith('many-'))
  for (const node of world.nodes.values()) assert.equal(directories(node).length, 100)
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: 'many' }], timeoutMs: 5_000 })
  await world.until(() => [...world.nodes.values()].every((node) => directories(node).length === 0), 60_000)
})

test('a reassignment under load copies the partition to the new replicas and deletes it from the old ones', async () => {
  const world = await cluster(9, 4)
  await createTopic(world, 't', 2)
  const client = world.client()
  const before = [...(world.partition('t', 0)?.replicas ?? [])]
  const after = [1, 2, 3, 4].filter((id) => !before.includes(id))
  await world.run(client.produce(at, value('0'), limit))
  const producing = (async () => {
    for (let n = 1; n < 20; n += 1) await client.produce(at, value(String(n)), limit)
  })()
  await ask(world, 1, apis.alterPartitionReassignments, {
    timeoutMs: 5_000,
    topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: after }] }],
  })
  await world.run(producing)
  await world.until(() => world.partition('t', 0)?.addingReplicas.length === 0 && isrIs(world, 2)(), 5_000)
  assert.deepEqual(
    [...(world.partition('t', 0)?.replicas ?? [])].sort((a, b) => a - b),
    after,
  )
  await world.clock.advance(200)
  const expected = Array.from({ length: 20 }, (_unused, n) => String(n))
  for (const id of after) assert.deepEqual(texts(world, id), expected)
  for (const id of before) assert.deepEqual(texts(world, id), [])
  assert.deepEqual(await readAll(world, 20), expected)
})

test('DeleteRecords applies to all replicas, so the next leader has the same log start offset', async () => {
  const world = await cluster(10)
  const topicId = await createTopic(world, 't', 3)
  const client = world.client()
  for (const text of ['a', 'b', 'c']) await world.run(client.produce(at, value(text), limit))
  const leader = world.leaderOf('t', 0)
  const deletion = { topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2 }] }], timeoutMs: 5_000 }
  const response = await ask(world, leader, apis.deleteRecords, deletion)
  assert.deepEqual([response.topics[0]?.partitions[0]?.errorCode, response.topics[0]?.partitions[0]?.lowWatermark], [ErrorCode.NONE, 2])
  world.kill(leader)
  await world.until(() => ![leader, -1].includes(world.leaderOf('t', 0)), 5_000)
  await world.clock.advance(100)
  const next = world.leaderOf('t', 0)
  const early = await fetchRaw(world, next, topicId, 0, 1)
  assert.deepEqual([early.errorCode, early.partition?.logStartOffset], [ErrorCode.OFFSET_OUT_OF_RANGE, 2])
  assert.deepEqual(textsOf((await fetchRaw(world, next, topicId, 0, 2)).records), ['c'])
})
