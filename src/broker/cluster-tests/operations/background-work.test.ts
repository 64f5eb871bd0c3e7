import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BackgroundBudget } from '../../../base/concurrency/background-budget.ts'
import { sleep } from '../../../base/time-slices.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

async function write(world: ClusterWorld, topic: string): Promise<void> {
  const batch = buildBatch({ timestamp: world.clock.wall() }, [{ key: Buffer.from('k'), value: Buffer.from('v') }])
  assert.equal((await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batch)).errorCode, 0)
}

const replicasOf = (world: ClusterWorld, id: number, topic: string) =>
  [...(world.node(id).incarnation?.broker.partitions ?? [])].filter((it) => it.topic === topic)

test('every kind of background work uses one budget, and finishes beside constant writes', async (t) => {
  const checks = t.mock.method(BackgroundBudget.prototype, 'mustWait')
  const properties = {
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': 'file:///bucket',
    'remote.log.manager.task.interval.ms': '200',
    'log.cleaner.backoff.ms': '200',
    'log.retention.check.interval.ms': '200',
    'replica.high.watermark.checkpoint.interval.ms': '200',
    'odradek.log.scrub.interval.ms': '200',
  }
  const world = new ClusterWorld(1, 1, properties, { brokerMetadataPerSlice: 1 })
  await world.startAll()
  await createTopic(world, 'table', 1, { 'cleanup.policy': 'compact', 'segment.ms': '200' })
  await createTopic(world, 'tiered', 1, { 'remote.storage.enable': 'true', 'segment.ms': '200' })
  await ask(world, 1, apis.createTopics, {
    topics: [{ name: 'wide', numPartitions: 5, replicationFactor: 1, assignments: [], configs: [] }],
  })
  for (let round = 0; round < 30; round++) {
    for (const topic of ['table', 'tiered']) await write(world, topic)
    await world.clock.advance(50)
  }
  const tasks = new Set(checks.mock.calls.map((it) => it.arguments[0]))
  assert.deepEqual([...tasks].sort(), ['checkpoints', 'compaction', 'partitions', 'retention', 'scrubbing', 'tiering'])
  assert.equal(new Set(checks.mock.calls.map((it) => it.this)).size, 1)
  assert.ok((replicasOf(world, 1, 'table')[0]?.log.cleanedOffset ?? 0) > 15)
  assert.ok(world.bucket.objects.size > 10)
})

test('a leader and its follower both yield to a producer, as far as odradek.background.time.percent says', async () => {
  const world = new ClusterWorld(2, 1, {}, { brokerMetadataPerSlice: 1 })
  await world.startAll()
  await createTopic(world, 't', 2)
  const openIn300Ms = async (name: string) => {
    await ask(world, 1, apis.createTopics, { topics: [{ name, numPartitions: 40, replicationFactor: 2, assignments: [], configs: [] }] })
    await world.clock.advance(300)
    return [1, 2].map((id) => replicasOf(world, id, name).length === 40)
  }
  await write(world, 't')
  assert.deepEqual(await openIn300Ms('default'), [true, true])
  const configs = [{ name: 'odradek.background.time.percent', configOperation: 0, value: '5' }]
  await ask(world, 1, apis.incrementalAlterConfigs, {
    resources: [{ resourceType: ResourceType.BROKER, resourceName: '', configs }],
    validateOnly: false,
  })
  await world.clock.advance(2_000)
  assert.deepEqual(await openIn300Ms('no-clients'), [true, true])
  await write(world, 't')
  assert.deepEqual(await openIn300Ms('low-share'), [false, false])
})

test('retention and a removal that wait for their turn do not harm a deleted topic, or its successor', async (t) => {
  const world = new ClusterWorld(1, 1, { 'log.retention.check.interval.ms': '200' })
  await world.startAll()
  const topicId = await createTopic(world, 't', 1)
  await write(world, 't')
  t.mock.method(BackgroundBudget.prototype, 'mustWait', () => true)
  t.mock.method(BackgroundBudget.prototype, 'nextSlice', () => sleep(world.clock, 3_000))
  await world.clock.advance(300)
  const retention = t.mock.method(replicasOf(world, 1, 't')[0]?.log ?? assert.fail('no replica'), 'deleteOldSegments')
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: null, topicId }], timeoutMs: 5_000 })
  await createTopic(world, 't', 1)
  await write(world, 't')
  await world.clock.advance(4_000)
  assert.equal(retention.mock.callCount(), 0)
  assert.ok(world.node(1).disk.exists('/data/1/t-0'))
  await write(world, 't')
})
