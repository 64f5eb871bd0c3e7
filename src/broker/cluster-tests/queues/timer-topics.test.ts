// @tier integration
// @needs only-cpu
// The broker's rules for timer topics and paused queues, without a mover.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { MetricWriter } from '../../../base/metrics/writer.ts'
import { ResourceType } from '../../../config/alter.ts'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { AcknowledgeType } from '../../../coordinators/share/partition/types.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { pausedKey, timersKey } from '../../../protocol/queues/job-timers.ts'
import { brokerTimeField, queueQueryField } from '../../../protocol/queues/queue-fields.ts'
import { shareStallsField } from '../../../protocol/share-status-fields.ts'
import { ask, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { movedJob, withoutMovers } from './moved-job-fixture.test.ts'

const [queue, timers, movers] = ['jobs', 'jobs.timers', 'jobs:timers']
const limit = { timeoutMs: 30_000 }

async function start(t: TestContext, timerConfigs: Record<string, string> = { [timersKey]: '5000' }) {
  withoutMovers(t)
  const world = new ClusterWorld(1, 1, {
    'log.retention.check.interval.ms': '500',
    'offsets.retention.minutes': '1',
    'offsets.retention.check.interval.ms': '5000',
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    'share.coordinator.state.topic.replication.factor': '1',
    'share.coordinator.state.topic.min.isr': '1',
  })
  await world.startAll()
  const queueId = await createTopic(world, queue, 1)
  const topicId = await createTopic(world, timers, 1, { 'message.timestamp.type': 'LogAppendTime', ...timerConfigs }, 8)
  const node = world.leaderOf(queue, 0)
  const broker = () => world.node(node).incarnation?.broker ?? assert.fail('the broker is down')
  const configure = async (resourceName: string, name: string, value: string) => {
    const resources = [{ resourceType: ResourceType.GROUP, resourceName, configs: [{ name, configOperation: 0, value }] }]
    const { responses } = await ask(world, node, apis.incrementalAlterConfigs, { resources, validateOnly: false })
    assert.equal(responses[0]?.errorCode, ErrorCode.NONE)
    await world.clock.advance(100)
  }
  await configure(queue, deadLetterKeys.topicName, 'dlq.jobs')
  await configure(queue, 'share.isolation.level', 'read_committed')
  await configure(queue, 'share.auto.offset.reset', 'earliest')
  await ask(world, node, apis.findCoordinator, { keyType: 0, coordinatorKeys: [movers] })
  await world.clock.advance(1_000)
  const send = async (count: number, partition = 0, topic = timers) => {
    for (let index = 0; index < count; index += 1) {
      const batch = movedJob(Math.floor(world.clock.wall()))
      assert.equal((await produceRaw(world, node, { topic, partition }, batch)).errorCode, ErrorCode.NONE)
    }
  }
  const commit = async (committedOffset: number, { partitionIndex = 0, committedLeaderEpoch = 0, groupId = movers } = {}) => {
    const topics = [
      { name: timers, topicId, partitions: [{ partitionIndex, committedOffset, committedLeaderEpoch, committedMetadata: '' }] },
    ]
    const response = await ask(world, node, apis.offsetCommit, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics })
    assert.equal(response.topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  }
  const describe = async (partitionIndex = 0) => {
    const request = { groupId: queue, topics: [{ name: timers, partitions: [{ partitionIndex }] }] }
    const result = (await ask(world, node, apis.describeSharePartitions, request)).topics[0]?.partitions[0] ?? assert.fail('no result')
    return [result.delayed, ...(shareStallsField.read(result)?.stalls ?? []).map((it) => it.reason)]
  }
  const heartbeat = (memberEpoch: number) => {
    const subscription = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: [timers], topicPartitions: [] }
    return ask(world, node, apis.consumerGroupHeartbeat, { groupId: movers, memberId: 'mover', memberEpoch, ...subscription })
  }
  const metrics = async () => {
    const writer = new MetricWriter()
    await world.run(broker().collectMetrics(writer))
    return writer.finish()
  }
  const logStartAfter = async (ms: number, partition = 0) => {
    await world.clock.advance(ms)
    return [...broker().partitions].find((it) => it.topic === timers && it.partition === partition)?.log.logStartOffset
  }
  return { world, node, queueId, topicId, configure, send, commit, describe, heartbeat, metrics, logStartAfter }
}

test('movers get the time, and lose their sessions during a purge or without read_committed', async (t) => {
  const { world, node, configure, heartbeat } = await start(t)
  const before = Math.floor(world.node(node).clock.wall())
  const joined = await heartbeat(0)
  const now = brokerTimeField.read(joined)?.now ?? NaN
  assert.ok(now >= before && now <= world.node(node).clock.wall())
  assert.equal(joined.heartbeatIntervalMs, 1_000)
  await configure(movers, pausedKey, 'true')
  const refused = await heartbeat(joined.memberEpoch)
  assert.deepEqual([refused.errorCode, brokerTimeField.read(refused)], [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, null])
  await world.clock.advance(6_500)
  await configure(movers, pausedKey, 'false')
  assert.equal((await heartbeat(joined.memberEpoch)).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  const { memberEpoch } = await heartbeat(0)
  await configure(queue, 'share.isolation.level', 'read_uncommitted')
  assert.match((await heartbeat(memberEpoch)).errorMessage ?? '', /read_committed/)
  assert.equal((await heartbeat(-1)).errorCode, ErrorCode.NONE)
})

test('the names alone change nothing for a topic or a group', async (t) => {
  const { heartbeat, send, commit, logStartAfter, metrics } = await start(t, {})
  await send(2)
  await commit(1)
  assert.equal(await logStartAfter(12_000), 0)
  assert.match(await metrics(), /^kafka_consumergroup_lag\{consumergroup="jobs:timers"/m)
  const joined = await heartbeat(0)
  assert.deepEqual([joined.errorCode, brokerTimeField.read(joined)], [ErrorCode.NONE, null])
})

test('without movers, their offsets stay, and late jobs are a stall instead of a lag', async (t) => {
  const { world, node, topicId, configure, send, commit, describe, metrics, logStartAfter } = await start(t, { [timersKey]: '-1' })
  await send(5)
  await send(1, 7)
  for (const groupId of [movers, 'other']) await commit(2, { groupId })
  assert.deepEqual(await describe(), [3])
  assert.equal(await logStartAfter(70_000), 0)
  const groups = [movers, 'other'].map((groupId) => ({ groupId, topics: [{ name: timers, topicId, partitionIndexes: [0] }] }))
  const stored = (await ask(world, node, apis.offsetFetch, { groups })).groups.map((it) => it.topics[0]?.partitions[0]?.committedOffset)
  assert.deepEqual(stored, [2, -1])
  assert.deepEqual([await describe(), await describe(7)], [[3, 'timers-overdue'], [1]])
  const text = await metrics()
  assert.match(text, /^odradek_queue_jobs_delayed\{group="jobs",topic="jobs.timers",partition="0"\} 3$/m)
  assert.match(text, /^odradek_share_partition_stalled\{.*partition="0",reason="timers-overdue"\} 1$/m)
  assert.doesNotMatch(text, /^kafka_consumergroup_\w*lag/m)
  const { warnings } = evaluateHealth(await world.run(readHealthState(world.admin())))
  assert.match(warnings.map((it) => it.message).join(), /stalled in jobs\.timers-0: /)
  await configure(queue, pausedKey, 'true')
  assert.deepEqual(await describe(), [3])
  await configure(queue, pausedKey, 'false')
  await commit(5)
  assert.deepEqual(await describe(), [0])
  assert.doesNotMatch(await metrics(), /reason="timers-overdue"/)
})

test('a job with an append time in the future is overdue by the monotonic clock', async (t) => {
  const { world, node, send, describe } = await start(t)
  world.node(node).clock.wallShiftMs = 1_800_000
  await send(1)
  world.node(node).clock.wallShiftMs = 0
  assert.deepEqual(await describe(), [1])
  await world.clock.advance(31_000)
  assert.deepEqual(await describe(), [1, 'timers-overdue'])
})

test("a record is deleted some time after its move, and after its partition's delay", async (t) => {
  const { send, commit, logStartAfter } = await start(t)
  await send(5)
  await send(1, 6)
  await commit(1, { partitionIndex: 6, committedLeaderEpoch: -1 })
  assert.equal(await logStartAfter(12_000), 0)
  await commit(2)
  assert.equal(await logStartAfter(4_900), 0)
  assert.deepEqual([await logStartAfter(8_000), await logStartAfter(0, 6)], [2, 0])
  assert.deepEqual([await logStartAfter(20_000), await logStartAfter(0, 6)], [2, 1])
})

test('a position deletes only the records of the log that the mover read', async (t) => {
  const { world, node, send, commit, describe, logStartAfter } = await start(t, { [timersKey]: '0' })
  await send(2)
  for (const [offset, committedLeaderEpoch] of [
    [9, -1],
    [9, 0],
    [2, 50],
  ] as const) {
    await commit(offset, { committedLeaderEpoch })
    assert.deepEqual([await logStartAfter(2_000), await describe()], [0, [2]])
  }
  world.kill(node)
  world.start(node)
  await world.clock.advance(15_000)
  await send(3)
  await commit(4)
  assert.deepEqual([await logStartAfter(2_000), await describe()], [2, [3]])
})

test('a paused group gets no records but finishes its own, and a resume wakes its fetch', async (t) => {
  const { world, node, queueId, configure, send, metrics } = await start(t)
  await send(2, 0, queue)
  const member = { groupId: queue, memberId: 'a' }
  const peer = world.peer(node)
  await world.run(peer.request(apis.shareGroupHeartbeat, 1, { ...member, memberEpoch: 0, subscribedTopicNames: [queue] }, limit))
  await world.clock.advance(1_000)
  const bounds = { maxWaitMs: 10_000, minBytes: 1, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] }
  const fetch = (shareSessionEpoch: number, accepted: number[], fields = {}) => {
    const acknowledgementBatches = accepted.map((it) => ({ firstOffset: it, lastOffset: it, acknowledgeTypes: [AcknowledgeType.ACCEPT] }))
    const topics = [{ topicId: queueId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return peer.request(apis.shareFetch, 2, { ...member, ...bounds, shareSessionEpoch, topics, ...fields }, limit)
  }
  await world.run(fetch(0, [], queueQueryField.write({ needsQueue: true })))
  await configure(queue, pausedKey, 'true')
  const paused = (await world.run(fetch(1, [0]))).responses[0]?.partitions[0]
  assert.deepEqual([paused?.acknowledgeErrorCode, paused?.acquiredRecords], [ErrorCode.NONE, []])
  assert.match(await metrics(), /^odradek_queue_paused\{group="jobs",topic="jobs",partition="0"\} 1$/m)
  const startedAt = world.clock.mono()
  const waiting = fetch(2, [])
  await world.clock.advance(500)
  await configure(queue, pausedKey, 'false')
  const acquired = (await world.run(waiting)).responses[0]?.partitions[0]?.acquiredRecords[0]
  assert.deepEqual([acquired?.firstOffset, acquired?.deliveryCount], [1, 1])
  assert.ok(world.clock.mono() - startedAt < 2_000)
  assert.doesNotMatch(await metrics(), /^odradek_queue_paused/m)
})
