// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import type { Problem } from '../../../admin/health/problem.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { MetricWriter } from '../../../base/metrics/writer.ts'
import { measurementKeptMs } from '../../../coordinators/groups/memory/group-budget.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceOver, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { buildTestBatch } from '../../../sim/log-world.ts'

const { NONE, NOT_ENOUGH_REPLICAS, POLICY_VIOLATION, GROUP_MAX_SIZE_REACHED, MEMBER_ID_REQUIRED } = ErrorCode
const at = { topic: 't', partition: 0 }
const groupsKey = 'odradek.group.state.max.bytes'
const transactionsKey = 'odradek.transaction.state.max.bytes'

async function metric(world: ClusterWorld, node: number, series: string): Promise<number> {
  const writer = new MetricWriter()
  await world.run(world.node(node).incarnation?.broker.collectMetrics(writer) ?? assert.fail('the node is down'))
  return parseFloat(writer.finish().split(`\n${series} `)[1] ?? '')
}

async function oneBroker(properties: Readonly<Record<string, string>>): Promise<ClusterWorld> {
  const world = new ClusterWorld(1, 1, {
    'offsets.topic.num.partitions': '2',
    'offsets.topic.replication.factor': '1',
    'transaction.state.log.num.partitions': '2',
    'transaction.state.log.replication.factor': '1',
    'transaction.state.log.min.isr': '1',
    ...properties,
  })
  await world.startAll()
  // The test batches have timestamps in 1970.
  await createTopic(world, 't', 1, { 'retention.ms': '-1' }, 2)
  for (const keyType of [0, 1]) await ask(world, 1, apis.findCoordinator, { keyType, coordinatorKeys: ['a'] })
  await world.clock.advance(500)
  return world
}

async function setLimit(world: ClusterWorld, name: string, limit: number): Promise<void> {
  const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs: [{ name, configOperation: 0, value: String(limit) }] }]
  assert.equal((await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })).responses[0]?.errorCode, NONE)
  await world.clock.advance(500)
}

async function restart(world: ClusterWorld): Promise<void> {
  await world.stop(1)
  await world.startAll()
  await world.clock.advance(500)
}

/** Returns the number of requests before the first one that gets `refusal`. */
async function countUntil(refusal: ErrorCode, request: (name: string) => Promise<number | undefined>): Promise<number> {
  for (let count = 0; count < 100; count += 1) if ((await request(`n${count}`)) === refusal) return count
  return assert.fail('no request was refused')
}

async function commit(world: ClusterWorld, groupId: string, partitionIndex = 0) {
  const topics = [{ name: 't', partitions: [{ partitionIndex, committedOffset: 1, committedMetadata: '' }] }]
  return (await ask(world, 1, apis.offsetCommit, { groupId, memberId: '', topics }, 8)).topics[0]?.partitions[0]?.errorCode
}

async function joinClassic(world: ClusterWorld, groupId: string) {
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  return (await ask(world, 1, apis.joinGroup, { groupId, memberId: '', sessionTimeoutMs: 30_000, protocolType: 'x', protocols })).errorCode
}

function joinConsumer(world: ClusterWorld, groupId: string, memberId: string) {
  const body = { groupId, memberId, memberEpoch: 0, rebalanceTimeoutMs: 30_000, subscribedTopicNames: ['t'], topicPartitions: [] }
  return ask(world, 1, apis.consumerGroupHeartbeat, body)
}

async function health(world: ClusterWorld) {
  const admin = world.admin()
  try {
    const { problems, warnings } = evaluateHealth(await world.run(readHealthState(admin), 30_000))
    const summary = (all: readonly Problem[]) => all.map((it) => [it.kind, ...it.partitions].join(' '))
    return { problems: summary(problems), warnings: summary(warnings), text: [...problems, ...warnings].map((it) => it.message).join() }
  } finally {
    admin.close()
  }
}

test('a producer per request is refused, and every admitted one stays idempotent across a failover and a restart', async () => {
  const world = new ClusterWorld(3, 1, { 'odradek.producer.state.max.entries': '20' })
  await world.startAll()
  await createTopic(world, 't', 3)
  const leader = world.leaderOf('t', 0)
  // The timestamps are older than producer.id.expiration.ms.
  const batchOf = (producerId: number) => buildTestBatch({ producerId, timestamp: 1 })
  const peer = world.peer(leader, 'one-shot\n')
  for (let id = 0; id < 50; id += 1)
    assert.equal((await world.run(produceOver(peer, at, batchOf(id)))).errorCode, id < 30 ? NONE : NOT_ENOUGH_REPLICAS)
  assert.equal(await metric(world, leader, 'odradek_client_state_refusals_total{state="producers"}'), 20)
  const lines = world.lines.filter((line) => line.includes('Refused the new producer id'))
  assert.equal(lines.length, 1)
  assert.match(lines[0] ?? '', /id 30 in t-0: .*31 of the last 31 new producer ids came from client 'one-shot\\u000A' at .*User:ANONYMOUS/)
  assert.deepEqual((await health(world)).problems, ['client-state-refused t-0'])

  const retryAll = async (): Promise<void> => {
    await world.clock.advance(500)
    for (let id = 0; id < 30; id += 1) assert.equal((await produceRaw(world, world.leaderOf('t', 0), at, batchOf(id))).baseOffset, id)
  }
  await world.stop(leader)
  await retryAll()
  for (const node of [1, 2, 3]) if (node !== leader) world.kill(node)
  await world.startAll()
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 20_000)
  await retryAll()
})

test('a refused producer gets in once others are idle, with its batches in order', async () => {
  const world = await oneBroker({ 'odradek.producer.state.max.entries': '20', 'odradek.producer.state.min.idle.ms': '5000' })
  const send = async (producerId: number, baseSequence = 0) =>
    (await produceRaw(world, 1, at, buildTestBatch({ producerId, baseSequence }))).errorCode
  for (let id = 0; id < 30; id += 1) await send(id)
  assert.equal(await send(30), NOT_ENOUGH_REPLICAS)
  await world.clock.advance(5000)
  assert.deepEqual([await send(30, 1), await send(30, 0), await send(30, 1)], [ErrorCode.NOT_LEADER_OR_FOLLOWER, NONE, NONE])
  assert.ok((await metric(world, 1, 'odradek_producer_state_evictions_total')) > 0)
  await world.clock.advance(60_000)
  const { problems, warnings } = await health(world)
  assert.deepEqual([problems, warnings], [[], ['producer-state-evicted t-0']])
})

test('a jump of the wall clock makes no producer idle', async () => {
  const world = await oneBroker({ 'odradek.producer.state.max.entries': '20' })
  const send = (producerId: number) => produceRaw(world, 1, at, buildTestBatch({ producerId }))
  for (let id = 0; id < 25; id += 1) await send(id)
  await world.clock.advance(20_000)
  world.node(1).clock.wallShiftMs += 3_600_000
  await send(25)
  assert.equal((await send(0)).baseOffset, 0)
})

test('health names a group whose offset is beyond the end of the log', async () => {
  const world = await oneBroker({})
  await produceRaw(world, 1, at, buildTestBatch({}))
  assert.deepEqual([await commit(world, 'current', 0), await commit(world, 'ahead', 1)], [NONE, NONE])
  const { warnings, text } = await health(world)
  assert.deepEqual(warnings, ['offset-beyond-log-end t-1'])
  assert.match(text, /^Group "ahead" has committed offsets beyond the end of the log in t-1/)
  await ask(world, 1, apis.deleteGroups, { groupsNames: ['ahead'] })
  assert.deepEqual((await health(world)).warnings, [])
})

test('health names a transaction that no coordinator ends, whatever its timestamps', async () => {
  const world = await oneBroker({ 'transaction.partition.verification.enable': 'false', 'transaction.max.timeout.ms': '1000' })
  const records = buildBatch({ producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional: true, timestamp: 1 }, [
    { key: null, value: null },
  ])
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
  await ask(world, 1, apis.produce, { transactionalId: 'unknown', acks: -1, timeoutMs: 1000, topicData }, 9)
  assert.deepEqual((await health(world)).problems, [])
  await world.clock.advance(302_000)
  assert.deepEqual((await health(world)).problems, ['hanging-transaction t-0'])
  assert.equal(await metric(world, 1, 'kafka_server_replicamanager_partitionswithlatetransactionscount'), 1)
  assert.ok(world.lines.some((line) => line.includes('A transaction in t-0 has outlived')))
  const marker = { producerId: 7, producerEpoch: 0, transactionResult: false, coordinatorEpoch: 0 }
  await ask(world, 1, apis.writeTxnMarkers, { markers: [{ ...marker, topics: [{ name: 't', partitionIndexes: [0] }] }] }, 1)
  assert.deepEqual((await health(world)).problems, [])
})

test('at the limit, new groups of every type are refused, while stored groups load and continue', async () => {
  const world = await oneBroker({ [groupsKey]: '30000' })
  assert.equal(await countUntil(POLICY_VIOLATION, (name) => commit(world, name)), 10)
  const join = { groupId: 'new', memberId: 'm', memberEpoch: 0 }
  assert.equal(await joinClassic(world, 'new'), GROUP_MAX_SIZE_REACHED)
  for (const response of [
    await joinConsumer(world, 'new', 'm'),
    await ask(world, 1, apis.shareGroupHeartbeat, { ...join, subscribedTopicNames: ['t'] }),
    await ask(world, 1, apis.streamsGroupHeartbeat, { ...join, endpointInformationEpoch: 0, topology: { epoch: 0, subtopologies: [] } }),
  ]) {
    assert.equal(response.errorCode, GROUP_MAX_SIZE_REACHED)
    assert.match(response.errorMessage ?? '', /group 'new' of client .* odradek.group.state.max.bytes=30000/)
  }
  assert.equal(await metric(world, 1, 'odradek_client_state_refusals_total{state="groups"}'), 5)
  assert.deepEqual([await commit(world, 'n0', 1), (await joinConsumer(world, 'n1', 'm')).errorCode], [NONE, NONE])

  await ask(world, 1, apis.deleteGroups, { groupsNames: ['n2', 'n3', 'n4'] })
  await world.clock.advance(measurementKeptMs)
  assert.equal(await commit(world, 'new'), NONE)

  await setLimit(world, groupsKey, 1)
  await restart(world)
  assert.deepEqual([await commit(world, 'n9'), await commit(world, 'n9', 1)], [NONE, POLICY_VIOLATION])
})

test('a flood of members stops only its own group from growing', async () => {
  const world = await oneBroker({ [groupsKey]: '30000' })
  assert.ok((await countUntil(GROUP_MAX_SIZE_REACHED, async (name) => (await joinConsumer(world, 'a', name)).errorCode)) > 3)
  assert.equal((await joinConsumer(world, 'a', 'n0')).errorCode, NONE)
  assert.equal(await joinClassic(world, 'b'), MEMBER_ID_REQUIRED)
  assert.ok((await countUntil(GROUP_MAX_SIZE_REACHED, () => joinClassic(world, 'b'))) > 3)
})

test('at the limit, new transactional ids are refused, while stored ones load and continue', async () => {
  const world = await oneBroker({ [transactionsKey]: '5000' })
  const init = async (transactionalId: string) =>
    (await ask(world, 1, apis.initProducerId, { transactionalId, transactionTimeoutMs: 1_000 })).errorCode
  assert.equal(await countUntil(POLICY_VIOLATION, init), 10)
  assert.ok(world.lines.some((line) => line.includes("Refused the new transactional id 'n10' of client")))
  assert.deepEqual((await health(world)).problems, ['client-state-refused'])
  await setLimit(world, transactionsKey, 1)
  await restart(world)
  assert.deepEqual([await init('n9'), await init('new')], [NONE, POLICY_VIOLATION])
  await setLimit(world, transactionsKey, 0)
  assert.equal(await init('new'), NONE)
})
