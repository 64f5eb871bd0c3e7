import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResourceType } from '../../metadata/configs-image.ts'
import { apis } from '../../protocol/apis.ts'
import { ask, createTopic, fetchRaw, batchOf, produceRaw, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'

const at = { topic: 't', partition: 0 }

async function singleNode(seed: number, configs: Readonly<Record<string, string>>) {
  const world = new ClusterWorld(1, seed, { 'log.retention.check.interval.ms': '1000' })
  await world.startAll()
  return { world, topicId: await createTopic(world, 't', 1, configs) }
}

async function restart(world: ClusterWorld) {
  world.start(1)
  await world.untilAllServe()
  await world.until(() => world.leaderOf('t', 0) === 1, 5_000)
  await world.clock.advance(100)
}

test('records older than flush.ms survive a power loss, even on the only replica', async () => {
  for (const seed of [1, 2, 3, 4]) {
    const { world, topicId } = await singleNode(seed, { 'flush.ms': '2000' })
    await produceRaw(world, 1, at, batchOf('old'))
    await world.clock.advance(5_000)
    await produceRaw(world, 1, at, batchOf('young'))
    world.kill(1, true)
    await restart(world)
    const texts = textsOf((await fetchRaw(world, 1, topicId, 0, 0)).records)
    assert.equal(texts[0], 'old', `seed ${seed}`)
    assert.ok(texts.length === 1 || texts[1] === 'young')
  }
})

test('the high watermark is checkpointed periodically and at a clean shutdown', async () => {
  const { world, topicId } = await singleNode(5, {})
  for (const text of ['a', 'b', 'c']) await produceRaw(world, 1, at, batchOf(text))
  await world.clock.advance(6_000)
  const checkpoint = world.node(1).disk.readSmall('/data/1/replication-offset-checkpoint').toString()
  assert.match(checkpoint, /^t 0 3$/m)
  await produceRaw(world, 1, at, batchOf('d'))
  await world.stop(1)
  assert.match(world.node(1).disk.readSmall('/data/1/replication-offset-checkpoint').toString(), /^t 0 4$/m)
  await restart(world)
  assert.deepEqual(textsOf((await fetchRaw(world, 1, topicId, 0, 0)).records), ['a', 'b', 'c', 'd'])
})

test('retention deletes old segments, and fetches return the new log start offset', async () => {
  const { world, topicId } = await singleNode(6, { 'retention.ms': '5000', 'segment.ms': '2000' })
  await produceRaw(world, 1, at, batchOf('old'))
  await world.clock.advance(15_000)
  const { partition } = await fetchRaw(world, 1, topicId, 0, 0)
  assert.deepEqual([partition?.errorCode, partition?.logStartOffset], [1, 1])
  await produceRaw(world, 1, at, batchOf('new'))
  assert.deepEqual(textsOf((await fetchRaw(world, 1, topicId, 0, 1)).records), ['new'])
})

test('lowered retention does not wait for log.retention.check.interval.ms, even for records that expire just after the change', async () => {
  const world = new ClusterWorld(1, 7)
  await world.startAll()
  const topicId = await createTopic(world, 't', 1)
  await produceRaw(world, 1, at, batchOf('old'))
  const configs = [{ name: 'retention.ms', configOperation: 0, value: '3000' }]
  const resources = [{ resourceType: ResourceType.TOPIC, resourceName: 't', configs }]
  await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })
  await world.clock.advance(5_000)
  assert.equal((await fetchRaw(world, 1, topicId, 0, 1)).partition?.logStartOffset, 1)
})
