// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { MetricWriter, type ScrapeOptions, seriesPerFamilyMax } from '../../../base/metrics/writer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { writeControllerMetrics } from '../../../controller/controller-metrics.ts'
import type { Handlers } from '../../../network/server/handlers.ts'
import { ask, batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { staleAfterMs } from '../../lag/end-offsets.ts'

const ids = [1, 2, 3]
const controller = 'kafka_controller_kafkacontroller_'
const lagOf = (partition: number): string => `kafka_consumergroup_lag{consumergroup="g",topic="t",partition="${partition}"}`
const lagSum = 'kafka_consumergroup_lag_sum{consumergroup="g",topic="t"}'

async function create(world: ClusterWorld, name: string, replicas: NodeId[][], configs: { name: string; value: string }[] = []) {
  const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  assert.equal((await ask(world, 1, apis.createTopics, { topics, timeoutMs: 5_000 })).topics[0]?.errorCode, ErrorCode.NONE)
  await world.clock.advance(500)
}

/** Each broker has the only replica of one partition of `t`, with three records. Group `g` has committed offset p for partition p. */
async function cluster(properties: Record<string, string> = {}, options: ClusterWorldOptions = {}): Promise<ClusterWorld> {
  const world = new ClusterWorld(3, 1, { 'offsets.topic.num.partitions': '1', ...properties }, options)
  await world.startAll()
  await create(world, 't', [[1], [2], [3]])
  for (const id of ids) await produceRaw(world, id, { topic: 't', partition: id - 1 }, batchOf('a', 'b', 'c'))
  await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
  await world.clock.advance(1_000)
  await commit(world, 'g', [0, 1, 2])
  return world
}

const coordinatorOf = (world: ClusterWorld): NodeId => world.leaderOf(OFFSETS_TOPIC, 0)

async function commit(world: ClusterWorld, groupId: string, offsets: readonly number[], name = 't'): Promise<void> {
  const topics = [
    { name, partitions: offsets.map((committedOffset, partitionIndex) => ({ partitionIndex, committedOffset, committedMetadata: '' })) },
  ]
  const body = { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics }
  const response = await ask(world, coordinatorOf(world), apis.offsetCommit, body, 9)
  assert.equal(response.topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
}

/** The values of each series, one per node that exports it. */
async function scrape(world: ClusterWorld, nodes = ids, options: ScrapeOptions = {}): Promise<Map<string, number[]>> {
  const series = new Map<string, number[]>()
  for (const id of nodes) {
    const node = world.node(id).incarnation ?? assert.fail(`node ${id} is down`)
    const writer = new MetricWriter(options)
    writeControllerMetrics(writer, node.controller.status())
    await world.run(node.broker.collectMetrics(writer))
    for (const [, name = '', value] of writer.finish().matchAll(/^([^#].*) (\S+)$/gm))
      series.set(name, [...(series.get(name) ?? []), Number(value)])
  }
  return series
}

const sum = (values: readonly number[] | undefined): number => (values ?? [NaN]).reduce((total, it) => total + it, 0)

test('one broker exports each series, and only a scrape asks the leaders for their end offsets', async () => {
  let requests = 0
  const wrapHandlers = (handlers: Handlers): Handlers => ({
    ...handlers,
    listOffsets: (...args) => {
      requests += 1
      return (handlers.listOffsets ?? assert.fail('no handler'))(...args)
    },
  })
  const world = await cluster({}, { wrapHandlers })
  const series = await scrape(world)
  assert.deepEqual(
    [0, 1, 2].map((it) => series.get(lagOf(it))),
    [[3], [2], [1]],
  )
  assert.deepEqual(series.get(lagSum), [6])
  assert.deepEqual(series.get('kafka_consumergroup_current_offset_sum{consumergroup="g",topic="t"}'), [3])
  assert.deepEqual(series.get('kafka_consumergroup_members{consumergroup="g"}'), [0])
  assert.deepEqual(series.get('kafka_brokers'), [3])
  assert.deepEqual(series.get('kafka_topic_partitions{topic="t"}'), [3])
  assert.deepEqual(series.get('kafka_topic_partition_current_offset{topic="t",partition="1"}'), [3])
  assert.deepEqual(series.get(`kafka_topic_partition_in_sync_replica{topic="${OFFSETS_TOPIC}",partition="0"}`), [3])
  assert.equal(sum(series.get('kafka_coordinator_group_groupmetadatamanager_numgroupsempty')), 1)
  await world.clock.advance(10_000)
  assert.equal(requests, 2)

  const lagSeconds = async () => sum((await scrape(world)).get('kafka_consumergroup_lag_seconds{consumergroup="g",topic="t"}'))
  assert.equal(Math.round(await lagSeconds()), 10)
  await commit(world, 'g', [3, 3, 7])
  assert.equal(await lagSeconds(), 0)
  assert.deepEqual((await scrape(world)).get(lagSum), [0])

  await ask(world, 1, apis.deleteTopics, { topics: [{ name: 't' }], timeoutMs: 5_000 })
  await world.clock.advance(500)
  assert.deepEqual(
    [...(await scrape(world)).keys()].filter((it) => it.includes('topic="t"')),
    [],
  )
})

test('a stalled leader does not hang the scrape, and its partition keeps its last known lag', async () => {
  const world = await cluster()
  await scrape(world)
  const stalled = ids.find((id) => id !== coordinatorOf(world) && id !== world.activeController()) ?? assert.fail()
  const others = ids.filter((id) => id !== stalled)
  world.freeze(stalled)
  assert.deepEqual((await scrape(world, others)).get(lagSum), [6])
  await world.clock.advance(staleAfterMs)
  const series = await scrape(world, others)
  assert.deepEqual(series.get(lagSum), [6])
  assert.deepEqual(series.get(`kafka_topic_partition_leader{topic="t",partition="${stalled - 1}"}`), [-1])
  assert.deepEqual(series.get(`${controller}offlinepartitionscount`), [1, 1])
  assert.deepEqual(series.get(`${controller}fencedbrokercount`), [1, 1])
})

test('a lag that was never known is left out, and so is the sum', async () => {
  const world = await cluster()
  const down = ids.find((id) => id !== coordinatorOf(world)) ?? assert.fail()
  await world.stop(down)
  await world.clock.advance(2_000)
  const series = await scrape(world, [coordinatorOf(world)])
  assert.deepEqual(
    ids.map((id) => series.has(lagOf(id - 1))),
    ids.map((id) => id !== down),
  )
  assert.equal(series.has(lagSum), false)
})

test('a broker that may not describe the topic still reports its lag', async () => {
  // The nodes of a KRaft quorum must be super users, and may describe everything.
  const world = await cluster(
    {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
    },
    { quorum: 'zookeeper' },
  )
  const acl = {
    resourceType: 2,
    resourceName: 't',
    resourcePatternType: 3,
    principal: 'User:other',
    host: '*',
    operation: 2,
    permissionType: 3,
  }
  await ask(world, 1, apis.createAcls, { creations: [acl] })
  await world.clock.advance(500)
  const { topics } = await ask(world, 1, apis.metadata, { topics: [{ name: 't' }] })
  assert.equal(topics[0]?.errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  assert.deepEqual((await scrape(world)).get(lagSum), [6])
})

test('the cardinality guard removes the lag of partitions and keeps the sums', async () => {
  const world = await cluster()
  const partitions = 50
  await create(
    world,
    'wide',
    Array.from({ length: partitions }, () => [1]),
  )
  for (let group = 0; group < seriesPerFamilyMax / partitions; group += 1)
    await commit(
      world,
      `w${group}`,
      Array.from({ length: partitions }, () => 0),
      'wide',
    )
  const series = await scrape(world)
  assert.deepEqual([series.get(lagOf(0)), series.get(lagSum)], [undefined, [6]])
  assert.deepEqual((await scrape(world, ids, { detailed: true, families: ['kafka_consumergroup_lag'] })).get(lagOf(0)), [3])
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`the controllers count elections, and distinguish the unclean ones (${quorum})`, async () => {
    const world = new ClusterWorld(3, 2, {}, { quorum })
    await world.startAll()
    const active = world.activeController() ?? assert.fail()
    const [first = 0, second = 0] = ids.filter((id) => id !== active)
    await create(world, 'u', [[first, second]], [{ name: 'unclean.leader.election.enable', value: 'true' }])
    const before = await scrape(world)
    assert.deepEqual(
      before.get(`${controller}activecontrollercount`),
      ids.map((id) => Number(id === active)),
    )
    assert.deepEqual(before.get('kafka_server_raftmetrics_current_leader'), [active, active, active])
    assert.deepEqual(before.get('kafka_server_raftmetrics_current_state{current_state="follower"}'), [1, 1])
    assert.deepEqual(before.get(`${controller}globalpartitioncount`), [1, 1, 1])

    const elections = async () => {
      const series = await scrape(world, [active])
      return ['leaderelectionrateandtimems_count', 'uncleanleaderelections_total'].map((it) =>
        sum(series.get(`kafka_controller_controllerstats_${it}`)),
      )
    }
    await world.stop(first)
    assert.deepEqual(await elections(), [1, 0])
    // The first broker returns, but cannot rejoin the ISR before the leader is fenced.
    world.freeze(second)
    world.start(first)
    await world.until(() => world.leaderOf('u', 0) === first, 30_000)
    await world.clock.advance(500)
    assert.deepEqual(await elections(), [2, 1])
  })
}

test('without a commit, the lag counts from the log start of each leader, unless the group only stores offsets', async () => {
  const world = await cluster()
  for (const id of ids)
    await ask(world, id, apis.deleteRecords, {
      topics: [{ name: 't', partitions: [{ partitionIndex: id - 1, offset: 1 }] }],
      timeoutMs: 5_000,
    })
  const member = { groupId: 'stuck', memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  await ask(world, coordinatorOf(world), apis.consumerGroupHeartbeat, { ...member, subscribedTopicNames: ['t'] })
  await commit(world, 'manual', [2])
  const series = await scrape(world)
  const names = ['kafka_consumergroup_lag_sum', 'odradek_consumergroup_uncommitted_lag', 'kafka_consumergroup_current_offset_sum']
  const valuesOf = (group: string) => names.flatMap((name) => series.get(`${name}{consumergroup="${group}",topic="t"}`))
  assert.deepEqual(valuesOf('stuck'), [6, 6, 0])
  assert.deepEqual(valuesOf('manual'), [1, 0, 2])
})
