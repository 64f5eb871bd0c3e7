// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { readTimeline } from '../../../admin/incidents/timeline.ts'
import { TopicWriter } from '../../../client/records/topic-writer.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import type { NodeId } from '../../../base/units.ts'
import { BatchClient } from '../../../sim/batch-client.ts'
import { type Api, apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import {
  ask,
  batchOf,
  createTopic,
  fetchOver,
  fetchRaw,
  produceOver,
  produceRaw,
  requestMs,
  textsOf,
} from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'
import { referralAfterMs } from '../../fitness/isolated-handlers.ts'

const limit = { timeoutMs: requestMs }

function separate(world: ClusterWorld, side: readonly NodeId[]): void {
  for (const from of world.nodes.keys())
    for (const to of world.nodes.keys())
      if (side.includes(from) !== side.includes(to)) world.network.change(placeOf(from), placeOf(to), { blocked: true })
}

/** Each broker leads one partition of `t`. `at` is the partition of `victim`. */
async function cluster({ nodes = 3, isController = false, properties = {}, hasZooKeeper = false } = {}) {
  const world = new ClusterWorld(nodes, 1, properties, { quorum: hasZooKeeper ? 'zookeeper' : 'kraft' })
  await world.startAll()
  const topicId = await createTopic(world, 't', 3, {}, nodes)
  const ids = [...world.nodes.keys()]
  const victim = ids.find((id) => (id === world.activeController()) === isController) ?? assert.fail('no such node')
  const at = { topic: 't', partition: ids.findIndex((_id, partition) => world.leaderOf('t', partition) === victim) }
  await world.run(world.client().produce(at, [{ value: Buffer.from('a') }], limit))
  await world.clock.advance(500)
  const cutOff = (...side: NodeId[]): void => separate(world, side)
  const isolated = () => ids.filter((id) => world.node(id).incarnation?.broker.status().isIsolated)
  const isolations = () => world.lines.filter((it) => it.includes(' broker-isolated: '))
  return { world, topicId, ids, victim, others: ids.filter((id) => id !== victim), at, cutOff, isolated, isolations }
}

function adminOf(world: ClusterWorld, ...bootstrap: NodeId[]): AdminClient {
  return new AdminClient(world.clientPorts(), { bootstrap: bootstrap.map((id) => world.endpoint(id)), ...limit })
}

for (const [name, options] of [
  ['leader', {}],
  ['active controller', { isController: true }],
  ['leader over ZooKeeper', { hasZooKeeper: true }],
] as const) {
  test(`an isolated ${name} fails waiting and new requests, and returns by itself`, async () => {
    const { world, topicId, victim, at, cutOff, isolated, isolations } = await cluster(options)
    cutOff(victim)
    const fetch = assert.rejects(fetchOver(world.peer(victim), topicId, at.partition, 1, { maxWaitMs: 9_000 }), { code: 'ECLOSED' })
    const produce = produceOver(world.peer(victim), at, batchOf('unacknowledged'), { timeoutMs: 30_000 })
    assert.equal((await world.run(produce, 3_000)).errorCode, ErrorCode.REQUEST_TIMED_OUT)
    await world.run(fetch, 200)
    assert.deepEqual(isolated(), [victim])

    const refused = await produceRaw(world, victim, at, batchOf('acks=1'), { acks: 1 })
    assert.deepEqual([refused.errorCode, refused.currentLeader.leaderId], [ErrorCode.NOT_LEADER_OR_FOLLOWER, -1])
    await assert.rejects(produceRaw(world, victim, at, batchOf('acks=0'), { acks: 0 }), { code: 'ECLOSED' })
    assert.deepEqual(textsOf(world.recordsOf(victim, 't', at.partition)), ['a', 'unacknowledged'])
    assert.equal((await fetchRaw(world, victim, topicId, at.partition, 0)).partition?.errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    await assert.rejects(ask(world, victim, apis.metadata, { topics: null }), { code: 'ECLOSED' })
    await assert.rejects(ask(world, victim, apis.findCoordinator, { coordinatorKeys: ['g'] }), { code: 'ECLOSED' })

    world.network.restoreAll()
    await world.until(() => isolated().length === 0 && world.partition('t', at.partition)?.isr.length === 3, 10_000)
    assert.equal((await ask(world, victim, apis.metadata, { topics: null })).topics.length, 1)
    assert.equal(isolations().length, 1)
    const history = world.node(victim).incarnation?.broker.recentChanges ?? assert.fail('the broker is down')
    const { incidents } = await world.run(readTimeline(history, world.clock))
    const texts = incidents.flatMap((it) => it.events).flatMap((it) => (it.type === 'isolated' ? it.text : []))
    assert.deepEqual(texts, [`Broker ${victim} was isolated, and sent its clients to other brokers`])
  })
}

test('an isolated broker refers new clients to the others, shows its own view to the tools, and refuses every version', async () => {
  const { world, victim, others, at, cutOff } = await cluster()
  cutOff(victim)
  await world.clock.advance(2_000 + referralAfterMs)
  const { brokers, topics } = await ask(world, victim, apis.metadata, { topics: [{ name: 't' }, { name: 'new' }] })
  assert.deepEqual(new Set(brokers.map((it) => it.nodeId)), new Set(others))
  assert.deepEqual([topics[0]?.partitions[at.partition]?.leaderId, topics[1]?.errorCode], [-1, ErrorCode.LEADER_NOT_AVAILABLE])
  const client = new BatchClient(world.clientPorts(), { bootstrap: [world.endpoint(victim)], clientId: 'new' })
  await world.run(client.metadata(['t'], limit))
  assert.equal(await world.run(client.produce(at, [{ value: Buffer.from('b') }], limit)), 1)
  const own = await world.run(world.peer(victim, 'odradek-admin').requestNegotiated(apis.metadata, { topics: null }, limit))
  assert.equal(own.brokers.length, 3)
  const refused = Object.values<Api>(apis).filter((it) => it.target !== undefined)
  for (const api of refused)
    for (let version = api.versionMin; version <= api.versionMax; version += 1)
      await assert.doesNotReject(
        world.run(world.peer(victim).request(api, version, { acks: 1, transactionalId: 'tx' }, limit)),
        `${api.name} ${version}`,
      )
  const idempotent = { transactionalId: null, transactionTimeoutMs: 1 }
  await assert.rejects(ask(world, victim, apis.initProducerId, idempotent), { code: 'ECLOSED' })
  const created = await ask(world, victim, apis.createTopics, {
    topics: [{ name: 'x', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
  })
  assert.equal(created.topics[0]?.errorCode, ErrorCode.NOT_CONTROLLER)
})

test('new and running tools leave an isolated broker for a connected one', async () => {
  const { world, victim, others, cutOff } = await cluster()
  const running = adminOf(world, victim)
  await world.run(running.metadata([]))
  cutOff(victim)
  await world.clock.advance(3_000)
  for (const admin of [running, adminOf(world, victim), adminOf(world, victim, ...others)]) {
    const { quorum, brokers } = await world.run(readHealthState(admin), 500)
    assert.deepEqual([quorum.kind, brokers.filter((it) => it.isFenced).map((it) => it.id)], ['kraft', [victim]])
  }
  const { brokers } = await world.run(adminOf(world, victim).toAny(apis.metadata, { topics: [] }), 500)
  assert.equal(brokers.length, 2)
})

test('produce and consume follow a partition away from their isolated bootstrap server', async () => {
  const { world, victim, at, cutOff } = await cluster({ isController: true })
  const consume = async () => {
    const texts: string[] = []
    for await (const { records } of readRecords(adminOf(world, victim), {
      topic: 't',
      from: { type: 'start' },
      toEnd: false,
      recordsMax: 2,
    }))
      texts.push(...records.map((it) => String(it.value)))
    return texts
  }
  const consumed = consume()
  const producer = await world.run(TopicWriter.open(adminOf(world, victim), { topic: 't' }))
  await world.clock.advance(100)
  cutOff(victim)
  producer.append({ partition: at.partition, key: null, value: Buffer.from('b'), headers: [] }, 0)
  await world.run(producer.flush(), 4_000)
  assert.deepEqual(await world.run(consumed, 2_000), ['a', 'b'])
})

test('a tool waits once for the other brokers, and uses the isolated one until they respond', async () => {
  const { world, victim, others, cutOff } = await cluster()
  cutOff(victim)
  await world.clock.advance(3_000)
  for (const id of others) world.freeze(id)
  const admin = adminOf(world, victim, ...others)
  const brokerCount = async (withinMs: number) => (await world.run(admin.metadata([]), withinMs)).brokers.length
  assert.equal(await brokerCount(1_100), 3)
  await world.clock.advance(9_000)
  assert.equal(await brokerCount(100), 3)
  for (const id of others) world.thaw(id)
  await world.clock.advance(3_000)
  assert.equal(await brokerCount(100), 2)
})

test('two of five brokers are isolated although they reach each other', async () => {
  const { world, cutOff, isolated } = await cluster({ nodes: 5 })
  cutOff(1, 2)
  await world.clock.advance(3_000)
  assert.deepEqual(isolated(), [1, 2])
})

test('a broker without replicas stops naming an isolated leader on its side', async () => {
  const world = new ClusterWorld(5, 1)
  await world.startAll()
  await createTopic(world, 't', 2)
  const ids = [...world.nodes.keys()]
  const { leader, isr } = world.partition('t', 0) ?? assert.fail('no such partition')
  const bystander = ids.find((id) => !isr.includes(id)) ?? assert.fail('no such node')
  separate(world, [leader, bystander])
  await world.clock.advance(3_000)
  await assert.rejects(ask(world, bystander, apis.metadata, { topics: null }), { code: 'ECLOSED' })
})

test('a broker that reaches no controller learns from its peers that it is fenced', async () => {
  const { world, ids, victim, isolated, isolations } = await cluster()
  for (const id of ids) world.network.reject([placeOf(victim)], world.controllerEndpoint(id).port)
  await world.clock.advance(3_000)
  assert.deepEqual(isolated(), [victim])
  assert.match(isolations().join(), /reports it as fenced/)
})

test('rejected connections isolate a broker as dropped packets do', async () => {
  const { world, victim, others, isolated } = await cluster()
  const reject = (from: NodeId, to: NodeId): void => {
    for (const { port } of [world.endpoint(to), world.controllerEndpoint(to)]) world.network.reject([placeOf(from)], port)
  }
  for (const id of others) reject(id, victim)
  for (const id of others) reject(victim, id)
  await world.clock.advance(3_000)
  assert.deepEqual(isolated(), [victim])
})

test('leaders keep serving while only the quorum is down', async () => {
  const { world, ids, victim, at, isolations } = await cluster()
  for (const id of ids) world.network.reject(ids.map(placeOf), world.controllerEndpoint(id).port)
  await world.clock.advance(8_000)
  assert.equal(world.node(victim).incarnation?.broker.hasSession, false)
  assert.equal((await produceRaw(world, victim, at, batchOf('b'))).errorCode, ErrorCode.NONE)
  assert.deepEqual(isolations(), [])
})

test('the last survivor keeps serving after the other processes have exited', async () => {
  const { world, topicId, victim, others, at, isolations } = await cluster({ properties: { 'controlled.shutdown.enable': 'false' } })
  for (const id of others) await world.stop(id)
  await world.clock.advance(8_000)
  assert.equal((await fetchRaw(world, victim, topicId, at.partition, 0)).errorCode, ErrorCode.NONE)
  assert.deepEqual(isolations(), [])
})

test('a pause of one node, or a short pause of the others, isolates no broker', async () => {
  const { world, victim, others, isolations } = await cluster()
  for (const paused of [[victim], others]) {
    for (const id of paused) world.freeze(id)
    await world.clock.advance(4_000)
    for (const id of paused) world.thaw(id)
    await world.clock.advance(3_000)
  }
  assert.deepEqual(isolations(), [])
})

test('with odradek.isolation.detection.enable=false, an isolated leader appends a record, which then times out', async () => {
  const { world, victim, at, cutOff } = await cluster({ properties: { 'odradek.isolation.detection.enable': 'false' } })
  cutOff(victim)
  await world.clock.advance(4_000)
  assert.equal((await produceRaw(world, victim, at, batchOf('b'), { acks: 1 })).errorCode, ErrorCode.REQUEST_TIMED_OUT)
})
