// The cluster relaxes its limits while a broker is away. The broker's file and its copy of the metadata still have the strict ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResourceType } from '../../metadata/configs-image.ts'
import { apis } from '../../protocol/apis.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../sim/cluster-world.ts'

const strictMs = 20_000
const limitKeys = [
  'log.retention.ms',
  'log.cleaner.min.compaction.lag.ms',
  'producer.id.expiration.ms',
  'odradek.deleted.topic.retention.ms',
]
const intervalKeys = ['log.retention.check.interval.ms', 'log.cleaner.backoff.ms', 'producer.id.expiration.check.interval.ms']
const properties = Object.fromEntries([
  ...limitKeys.map((it) => [it, String(strictMs)] as const),
  ...intervalKeys.map((it) => [it, '500'] as const),
  ['zookeeper.connection.timeout.ms', '30000'] as const,
])

async function setLimits(world: ClusterWorld, ms: number): Promise<void> {
  const configs = limitKeys.map((name) => ({ name, configOperation: 0, value: String(ms) }))
  const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs }]
  const { responses } = await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })
  assert.equal(responses[0]?.errorCode, 0)
}

async function fill(world: ClusterWorld, replicas = 2): Promise<void> {
  const policies = { plain: 'delete', compacted: 'compact', gone: 'delete' }
  for (const [topic, policy] of Object.entries(policies)) {
    await createTopic(world, topic, replicas, { 'cleanup.policy': policy, 'segment.ms': '1' })
    for (const baseSequence of [0, 1, 2]) {
      const header = { timestamp: Math.floor(world.clock.wall()), producerId: 7, producerEpoch: 0, baseSequence }
      const batch = buildBatch(header, [{ key: Buffer.from('k'), value: Buffer.from('v') }])
      await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batch)
    }
  }
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: 'gone' }], timeoutMs: 1_000 })
  await world.clock.advance(1_000)
}

async function keptBy2(world: ClusterWorld) {
  const { topics } = await ask(world, 2, apis.describeProducers, { topics: [{ name: 'compacted', partitionIndexes: [0] }] })
  return {
    plain: world.recordsOf(2, 'plain', 0).length,
    compacted: world.recordsOf(2, 'compacted', 0).length,
    producers: topics[0]?.partitions[0]?.activeProducers.length,
    hasErased: world.lines.some((it) => / node 2 \w+ deleted-topic-erased/.test(it)),
  }
}

for (const quorum of ['kraft', 'zookeeper'] as const)
  for (const absence of ['off', 'frozen', 'partitioned'] as const)
    test(`${quorum}: a broker that was ${absence} deletes nothing under outdated settings`, async () => {
      // Metadata batches arrive this far apart, so the broker gets its session back before it has them all.
      let delayMs = 0
      let nextBatchAt = 0
      const metadataDelayMs = (id: number): number => {
        if (id !== 2) return 0
        nextBatchAt = Math.max(nextBatchAt, world.clock.mono()) + delayMs
        return nextBatchAt - world.clock.mono()
      }
      const controllers = quorum === 'kraft' ? 1 : 2
      const world = new ClusterWorld(2, 1, properties, { quorum, controllers, metadataDelayMs })
      await world.startAll()
      await setLimits(world, strictMs)
      await fill(world)
      if (absence === 'off') world.kill(2)
      if (absence === 'frozen') world.freeze(2)
      for (const other of [placeOf(1), ...(world.ensemble?.places ?? [])]) {
        world.network.change(placeOf(2), other, { blocked: true })
        world.network.change(other, placeOf(2), { blocked: true })
      }
      await world.until(() => world.image().brokers.byId(2)?.fenced === true, strictMs / 2)
      await setLimits(world, 3_600_000)
      await world.clock.advance(strictMs)
      if (absence === 'off') world.start(2)
      world.thaw(2)
      await world.clock.advance(3_000)
      delayMs = 1_500
      world.network.restoreAll()
      await world.until(() => world.partition('plain', 0)?.isr.length === 2, 60_000)
      await world.clock.advance(nextBatchAt - world.clock.mono() + 3_000)
      assert.deepEqual(await keptBy2(world), { plain: 3, compacted: 3, producers: 1, hasErased: false })

      delayMs = 0
      await setLimits(world, 1_000)
      await world.clock.advance(nextBatchAt - world.clock.mono() + 3_000)
      assert.deepEqual(await keptBy2(world), { plain: 0, compacted: 2, producers: 0, hasErased: true })
    })

function fillDisk(world: ClusterWorld, id: number): void {
  const { disk } = world.node(id)
  disk.spaceBytes = disk.usedSpace()
}

test('a full disk does not make a partitioned broker apply its outdated retention', async () => {
  const world = new ClusterWorld(2, 1, properties, { quorum: 'kraft', controllers: 1 })
  await world.startAll()
  await fill(world)
  world.network.change(placeOf(2), placeOf(1), { blocked: true })
  world.network.change(placeOf(1), placeOf(2), { blocked: true })
  fillDisk(world, 2)
  await setLimits(world, 3_600_000)
  await world.clock.advance(strictMs + 3_000)
  world.network.restoreAll()
  await world.until(() => world.image().brokers.isActive(2), 30_000)
  assert.equal(world.recordsOf(2, 'plain', 0).length, 3)
  await setLimits(world, 1_000)
  await world.until(() => world.recordsOf(2, 'plain', 0).length < 3, 5_000)
})

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`${quorum}: retention frees the full disk of a single node, also after a restart`, async () => {
    const world = new ClusterWorld(1, 1, properties, { quorum })
    await world.startAll()
    await fill(world, 1)
    fillDisk(world, 1)
    await world.until(() => world.lines.some((it) => it.includes('log-directory-full')), 5_000)
    await world.stop(1)
    await world.clock.advance(strictMs)
    world.start(1)
    await world.until(() => world.lines.some((it) => /segments-deleted.*plain-0/.test(it)), 10_000)
  })
