// @needs only-cpu
// @always lost records
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTopic } from '../../../admin/topic-changes.ts'
import { joinWaitMs, soleHostWaitMs } from '../../../controller/state/cluster/node-joins.ts'
import { describeConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { ask, batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const topics = ['t', OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC]
const small = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}

/** Asks for each topic as a client does, and returns their numbers of replicas; 0 for a topic that was not created. */
async function autoCreate(world: ClusterWorld, broker = 1): Promise<number[]> {
  await ask(world, broker, apis.metadata, { topics: topics.map((name) => ({ name })), allowAutoTopicCreation: true })
  await world.clock.advance(1_000)
  return topics.map((name) => world.partition(name, 0)?.replicas.length ?? 0)
}

async function minIsrs(world: ClusterWorld): Promise<number[]> {
  const resources = topics.map((name) => ({ type: 'topic', name }) as const)
  const described = await world.run(describeConfigs(world.admin(), resources, { keys: ['min.insync.replicas'] }))
  return described.map((it) => Number(it.configs[0]?.value))
}

async function writeAfterKilling(world: ClusterWorld, count: number): Promise<number> {
  const leader = world.leaderOf('t', 0)
  const followers = world.partition('t', 0)?.replicas.filter((id) => id !== leader) ?? []
  for (const id of followers.slice(0, count)) world.kill(id)
  await world.until(() => world.partition('t', 0)?.isr.length === followers.length + 1 - count, 60_000)
  await world.clock.advance(1_000)
  return (await produceRaw(world, leader, { topic: 't', partition: 0 }, batchOf('a'))).errorCode
}

const all = (value: number): number[] => topics.map(() => value)

for (const quorum of ['kraft', 'zookeeper'] as const) {
  for (const [hosts, replicas, minIsr] of [
    [1, 1, 1],
    [2, 2, 1],
    [3, 3, 2],
    [4, 3, 2],
  ] as const)
    test(`topics on ${hosts} hosts get ${replicas} replicas and a minimum ISR of ${minIsr} (${quorum})`, async () => {
      const world = new ClusterWorld(hosts, 1, small, { quorum })
      await world.startAll()
      if (quorum === 'zookeeper') await world.clock.advance(2 * joinWaitMs)
      assert.deepEqual(await autoCreate(world), all(replicas))
      assert.deepEqual(await minIsrs(world), all(minIsr))
      const keys = ['default.replication.factor']
      const [broker] = await world.run(describeConfigs(world.admin(), [{ type: 'broker', name: '1' }], { keys }))
      assert.equal(broker?.configs[0]?.value, String(replicas))
    })

  test(`a starting cluster creates no topic with fewer replicas (${quorum})`, async () => {
    const world = new ClusterWorld(3, 1, small, { quorum })
    for (const id of [1, 2]) world.start(id)
    await world.clock.advance(10_000)
    assert.deepEqual(await autoCreate(world), all(0))
    world.start(3)
    await world.untilAllServe()
    assert.deepEqual(await autoCreate(world), all(3))
  })

  test(`a request for a topic waits for the last host (${quorum})`, async () => {
    const world = new ClusterWorld(3, 1, small, { quorum })
    for (const id of [1, 2]) world.start(id)
    await world.clock.advance(5_000)
    world.clock.after(3_000, () => world.start(3))
    assert.equal((await world.run(createTopic(world.admin(), { name: 't' }))).replicationFactor, 3)
  })

  test(`a host that is away gets its replica (${quorum})`, async () => {
    const world = new ClusterWorld(3, 1, small, { quorum })
    await world.startAll()
    world.kill(3)
    await world.clock.advance(2 * joinWaitMs)
    assert.deepEqual(await autoCreate(world), all(3))
  })

  for (const [replicas, errorCode] of [
    [2, ErrorCode.NONE],
    [3, ErrorCode.NOT_ENOUGH_REPLICAS],
  ] as const)
    test(`the last of ${replicas} replicas ${errorCode === 0 ? 'accepts' : 'refuses'} acks=all (${quorum})`, async () => {
      const world = new ClusterWorld(5, 1, { ...small, 'default.replication.factor': String(replicas) }, { quorum })
      await world.startAll()
      assert.deepEqual(await autoCreate(world), [replicas, 3, 3, 3])
      assert.equal(await writeAfterKilling(world, replicas - 1), errorCode)
    })
}

test('a voter that has never started is awaited without a limit, and the refusal says so', async () => {
  const world = new ClusterWorld(3, 1, small, { quorum: 'kraft' })
  for (const id of [1, 2]) world.start(id)
  await world.clock.advance(10 * joinWaitMs)
  assert.deepEqual(await autoCreate(world), all(0))
  const topic = { name: 't', numPartitions: 1, replicationFactor: -1, assignments: [], configs: [] }
  const [result] = (await ask(world, 1, apis.createTopics, { topics: [topic], timeoutMs: 5_000 })).topics
  assert.match(result?.errorMessage ?? '', /brokers on 2 host\(s\) so far, and not all of its 3 controllers have joined/)
})

test('a broker that is no voter is awaited after the controllers and the first broker have joined', async () => {
  const world = new ClusterWorld(4, 1, small, { quorum: 'kraft', controllers: 1, hasSeparateRoles: true })
  for (const id of [1, 2]) world.start(id)
  await world.clock.advance(2_000)
  assert.deepEqual(await autoCreate(world, 2), all(0))
  world.start(3)
  await world.clock.advance(10_000)
  assert.deepEqual(await autoCreate(world, 2), all(0))
  world.start(4)
  await world.untilAllServe()
  assert.deepEqual(await autoCreate(world, 2), all(3))
})

test('a sole broker creates its topics before a default client gives up', async () => {
  const world = new ClusterWorld(1, 1, small, { quorum: 'zookeeper' })
  await world.startAll()
  await world.clock.advance(soleHostWaitMs)
  assert.deepEqual(await autoCreate(world), all(1))
})

test('a broker that expects to be alone does not wait for others', async () => {
  const world = new ClusterWorld(1, 1, { ...small, 'offsets.topic.replication.factor': '1' }, { quorum: 'zookeeper' })
  await world.startAll()
  assert.deepEqual(await autoCreate(world), all(1))
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`expected brokers are awaited without a limit, and the refusal says so (${quorum})`, async () => {
    const world = new ClusterWorld(
      3,
      1,
      { ...small, 'odradek.expected.brokers': '3' },
      { quorum, ...(quorum === 'kraft' && { controllers: 1 }) },
    )
    for (const id of [1, 2]) {
      world.start(id)
      await world.clock.advance(10 * joinWaitMs)
      assert.deepEqual(await autoCreate(world), all(0))
    }
    const topic = { name: 't', numPartitions: 1, replicationFactor: -1, assignments: [], configs: [] }
    const [result] = (await ask(world, 1, apis.createTopics, { topics: [topic], timeoutMs: 5_000 })).topics
    assert.match(result?.errorMessage ?? '', /not all of its 3 brokers have joined/)
    world.start(3)
    await world.untilAllServe()
    assert.deepEqual(await autoCreate(world), all(3))
  })

  test(`the last expected broker ends the wait (${quorum})`, async () => {
    const world = new ClusterWorld(
      2,
      1,
      { ...small, 'odradek.expected.brokers': '2' },
      { quorum, ...(quorum === 'kraft' && { controllers: 1 }) },
    )
    await world.startAll()
    assert.deepEqual(await autoCreate(world), all(2))
  })

  test(`a sole broker whose file plans three replicas waits for the others (${quorum})`, async () => {
    const settings = { ...small, 'offsets.topic.replication.factor': '3' }
    const world = new ClusterWorld(3, 1, settings, { quorum, ...(quorum === 'kraft' && { controllers: 1 }) })
    world.start(1)
    await world.clock.advance(3 * soleHostWaitMs)
    assert.deepEqual(await autoCreate(world), all(0))
    for (const id of [2, 3]) world.start(id)
    await world.untilAllServe()
    assert.deepEqual(await autoCreate(world), all(3))
  })
}

test('expected brokers count one by one, although they share a host', async () => {
  const settings = { ...small, 'odradek.expected.brokers': '2' }
  const options = { quorum: 'kraft', controllers: 1 } as const
  const world = new ClusterWorld(2, 1, settings, options)
  world.reconfigure(2, new ClusterWorld(2, 1, { ...settings, 'odradek.host.id': '1' }, options).node(2).config)
  await world.startAll()
  assert.deepEqual(await autoCreate(world), all(1))
})
