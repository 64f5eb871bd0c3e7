// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Millis, NodeId } from '../../../base/units.ts'
import { ResourceType } from '../../../config/alter.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const rate = 100_000
const timeoutMs = 5_000
const sides = ['leader', 'follower'] as const
type Side = (typeof sides)[number]

/** `topics` has the replicas of each partition. */
async function setUp(topics: Readonly<Record<string, readonly (readonly NodeId[])[]>>) {
  const fetches = { count: 0 }
  const world: ClusterWorld = new ClusterWorld(
    3,
    1,
    { 'log.dirs': '/data/%id/a,/data/%id/b', 'metadata.log.dir': '/data/%id/a', 'min.insync.replicas': '1' },
    {
      wrapHandlers: (handlers) => ({
        ...handlers,
        fetch: (request, context) => {
          fetches.count += 1
          return (handlers.fetch ?? assert.fail('no fetch handler'))(request, context)
        },
      }),
    },
  )
  await world.startAll()
  const created = Object.entries(topics).map(([name, partitions]) => {
    const assignments = partitions.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    return { name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }
  })
  await ask(world, 1, apis.createTopics, { topics: created, timeoutMs })
  await world.clock.advance(100)
  const hosted = (id: NodeId, topic: string, partition: number) =>
    [...(world.node(id).incarnation?.broker.partitions ?? [])].find((it) => it.topic === topic && it.partition === partition)
  const sizeOf = (id: NodeId, partition = 0): number => hosted(id, 't', partition)?.log.sizeBytes ?? 0
  const set = async (resourceType: number, resourceName: string, name: string, value: string | number | null): Promise<void> => {
    const configs = [{ name, value: value === null ? null : String(value), configOperation: value === null ? 1 : 0 }]
    const resources = [{ resourceType, resourceName, configs }]
    const { responses } = await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })
    assert.equal(responses[0]?.errorCode, ErrorCode.NONE)
  }
  const setRate = (side: Side, value: number | null) => set(ResourceType.BROKER, '', `${side}.replication.throttled.rate`, value)
  const setReplicas = (side: Side, value: string | null) => set(ResourceType.TOPIC, 't', `${side}.replication.throttled.replicas`, value)
  /** Resolves with the time that the acks=all produce took. */
  const produce = async (topic: string, partition: number, bytes: number): Promise<Millis> => {
    const start = world.clock.mono()
    const response = await produceRaw(world, topics[topic]?.[partition]?.[0] ?? 1, { topic, partition }, batchOf('x'.repeat(bytes)))
    assert.equal(response.errorCode, ErrorCode.NONE)
    return world.clock.mono() - start
  }
  return {
    world,
    fetches,
    hosted,
    sizeOf,
    set,
    setRate,
    setReplicas,
    produce,
    async fill(partition: number, batches: number, bytes = 5_000): Promise<void> {
      for (let count = 0; count < batches; count += 1) await produce('t', partition, bytes)
    },
    async throttle(side: Side, replicas = '*'): Promise<void> {
      await setRate(side, rate)
      await setReplicas(side, replicas)
    },
    async reassign(...replicasOf: readonly (readonly NodeId[])[]): Promise<void> {
      const partitions = replicasOf.map((replicas, partitionIndex) => ({ partitionIndex, replicas }))
      await ask(world, 1, apis.alterPartitionReassignments, { timeoutMs, topics: [{ name: 't', partitions }] })
    },
    /** Asserts that `isDone` becomes true after the time that `bytes` take at the rate, give or take 10 %. */
    async assertRate(bytes: number, isDone: () => boolean): Promise<void> {
      const start = world.clock.mono()
      await world.until(isDone, 60_000)
      const measured = (bytes * 1000) / (world.clock.mono() - start)
      assert.ok(Math.abs(measured / rate - 1) < 0.1, `${Math.round(measured)} bytes per second`)
    },
  }
}

for (const throttled of [['leader'], ['follower'], sides] as const) {
  test(`a short reassignment with a ${throttled.join(' and ')} throttle runs at the rate, without a busy loop or a warning`, async () => {
    const { world, fetches, hosted, sizeOf, fill, throttle, reassign, assertRate } = await setUp({ t: [[1]] })
    await fill(0, 40)
    for (const side of throttled) await throttle(side, side === 'leader' ? '0:1' : '0:2')
    await reassign([1, 2])
    await assertRate(sizeOf(1), () => hosted(1, 't', 0)?.replica.isr.length === 2)
    assert.ok(fetches.count < 150, `${fetches.count} fetches`)
    assert.ok(!world.lines.some((line) => line.includes('dynamic-config-without-effect')))
  })
}

for (const side of sides) {
  test(`the ${side} rate is shared fairly by the partitions of all fetchers`, async () => {
    const leaders = side === 'leader' ? [1, 1, 1] : [1, 1, 2]
    const followers = side === 'leader' ? [2, 2, 3] : [3, 3, 3]
    const { world, sizeOf, fill, throttle, reassign, assertRate } = await setUp({ t: leaders.map((id) => [id]) })
    for (const partition of leaders.keys()) await fill(partition, 20)
    await throttle(side)
    await reassign(...leaders.map((id, partition) => [id, followers[partition] ?? -1]))
    const copied = (): number[] => followers.map((id, partition) => sizeOf(id, partition))
    let spread = 0
    await assertRate(3 * sizeOf(1), () => {
      spread = Math.max(spread, Math.max(...copied()) - Math.min(...copied()))
      return Math.min(...copied()) === sizeOf(1)
    })
    assert.ok(spread < 16_000, `one partition was ${spread} bytes ahead of another`)
    await world.stop(1)
  })

  test(`the ${side} throttle counts in-sync replicas, and delays neither them nor other topics`, async () => {
    const { world, sizeOf, fill, produce, throttle, reassign } = await setUp({
      t: [
        [1, 3],
        [1, 2],
      ],
      other: [[1, 2]],
    })
    await fill(0, 40)
    await throttle(side)
    await reassign([1, 3, 2])
    await world.clock.advance(200)
    for (let count = 0; count < 5; count += 1) assert.ok((await produce('t', 1, rate / 2)) < 20)
    const before = sizeOf(2)
    for (let count = 0; count < 5; count += 1) {
      assert.ok((await produce('other', 0, rate)) < 20)
      await world.clock.advance(400)
    }
    assert.equal(sizeOf(2), before)
    await world.clock.advance(1_000)
    assert.ok(sizeOf(2) > before)
  })

  test(`a ${side} rate below one batch makes progress, and changes take effect at once`, async () => {
    const { world, hosted, fill, throttle, setRate, setReplicas, reassign } = await setUp({ t: [[1]] })
    const batches = (): number => hosted(2, 't', 0)?.log.logEndOffset ?? 0
    await fill(0, 6, 1.5 * rate)
    await throttle(side)
    await reassign([1, 2])
    await world.clock.advance(2_000)
    assert.equal(batches(), 2)
    await setRate(side, 1)
    await world.clock.advance(2_000)
    assert.equal(batches(), 3)
    await (side === 'leader' ? setRate(side, null) : setReplicas(side, '1:2,0:1'))
    await world.until(() => batches() === 6, 100)
  })
}

test('short moves between log directories share the rate', async () => {
  const { world, hosted, sizeOf, fill, set, assertRate } = await setUp({ t: [[1], [1]] })
  await fill(0, 20)
  await fill(1, 20)
  await set(ResourceType.BROKER, '1', 'replica.alter.log.dirs.io.max.bytes.per.second', rate)
  const pathOf = (partition: number) => hosted(1, 't', partition)?.directory.path
  const targets = [0, 1].map((partition) => (pathOf(partition) === '/data/1/a' ? '/data/1/b' : '/data/1/a'))
  const dirs = targets.map((path, partition) => ({ path, topics: [{ name: 't', partitions: [partition] }] }))
  await ask(world, 1, apis.alterReplicaLogDirs, { dirs })
  await assertRate(2 * sizeOf(1), () => targets.every((path, partition) => pathOf(partition) === path))
})
