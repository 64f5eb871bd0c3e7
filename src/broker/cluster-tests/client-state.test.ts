import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetricWriter } from '../../base/metrics/writer.ts'
import { measurementKeptMs } from '../../coordinators/groups/memory/group-budget.ts'
import { ResourceType } from '../../metadata/configs-image.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ask, createTopic, produceOver, produceRaw } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { buildTestBatch } from '../../sim/log-world.ts'

const { NONE, POLICY_VIOLATION, GROUP_MAX_SIZE_REACHED, MEMBER_ID_REQUIRED } = ErrorCode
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
  await createTopic(world, 't', 1, {}, 2)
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

test('a producer per request is bounded on all replicas, and a quiet producer stays idempotent across a failover', async () => {
  const world = new ClusterWorld(3, 1, { 'odradek.producer.state.max.entries': '50' })
  await world.startAll()
  await createTopic(world, 't', 3)
  const leader = world.leaderOf('t', 0)
  const batchOf = (producerId: number) => buildTestBatch({ producerId, timestamp: Math.floor(world.clock.wall()) })
  await produceRaw(world, leader, at, batchOf(0))
  const peer = world.peer(leader, 'one-shot\n')
  for (let id = 1; id <= 200; id += 1) assert.equal((await world.run(produceOver(peer, at, batchOf(id)))).errorCode, NONE)
  for (const node of [1, 2, 3]) {
    assert.ok((await metric(world, node, 'odradek_client_state_usage_ratio{state="producers"}')) <= 1)
    assert.ok((await metric(world, node, 'odradek_producer_state_evictions_total')) > 150)
  }
  const lines = world.lines.filter((line) => line.includes('Too many producer ids'))
  assert.equal(lines.length, 3)
  assert.match(lines[0] ?? '', /from t-0\. 50 of the last 51 new producer ids came from client 'one-shot\\u000A' at .*User:ANONYMOUS/)

  await world.stop(leader)
  const retry = await produceRaw(world, world.leaderOf('t', 0), at, batchOf(0))
  assert.deepEqual([retry.errorCode, retry.baseOffset], [NONE, 0])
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
  await setLimit(world, transactionsKey, 1)
  await restart(world)
  assert.deepEqual([await init('n9'), await init('new')], [NONE, POLICY_VIOLATION])
  await setLimit(world, transactionsKey, 0)
  assert.equal(await init('new'), NONE)
})
