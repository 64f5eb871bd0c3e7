// @tier integration
// @needs only-cpu
// @seconds 1
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

test('empty replicas rejoin the ISR after a clean shutdown and a power loss, and none is set aside', async () => {
  const world = new ClusterWorld(3, 1)
  await world.startAll()
  const partitions = Array.from({ length: 12 }, (_, at) => at)
  const topics = [{ name: 't', numPartitions: partitions.length, replicationFactor: 3, assignments: [], configs: [] }]
  await world.run(world.admin().toController(apis.createTopics, { topics, timeoutMs: 5_000 }))
  await world.clock.advance(500)
  await world.stop(3)
  const { disk } = world.node(3)
  disk.crash(world.prng)
  const hasTopicId = (partition: number): boolean => disk.exists(`/data/3/t-${partition}/partition.metadata`)
  assert.ok(!partitions.every(hasTopicId))
  world.start(3)
  await world.until(() => partitions.every((it) => world.partition('t', it)?.isr.length === 3), 20_000)
  assert.ok(partitions.every(hasTopicId))
  assert.deepEqual(
    world.lines.filter((it) => /aside|stray/.test(it)),
    [],
  )
  assert.equal(disk.list('/data/3').filter((it) => it.startsWith('t-')).length, partitions.length)
})
