// @needs only-cpu
// @always lost records
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ask, batchOf, createTopic, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { apis } from '../../../protocol/apis.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { neverFlush, withoutFsync } from '../../../sim/without-fsync.ts'

async function flushMessagesOf(world: ClusterWorld, topic: string) {
  const resources = [{ resourceType: 2, resourceName: topic, configurationKeys: ['flush.messages'] }]
  return (await ask(world, 1, apis.describeConfigs, { resources })).results[0]?.configs[0]?.value
}

for (const quorum of ['kraft', 'zookeeper'] as const)
  for (const nodes of [1, 3])
    test(`a cluster of ${nodes} without settings keeps its records in a power loss on all nodes (${quorum})`, async () => {
      const world = new ClusterWorld(nodes, 1, {}, { quorum })
      await world.startAll()
      await createTopic(world, 't', nodes)
      assert.equal((await produceRaw(world, world.leaderOf('t', 0), { topic: 't', partition: 0 }, batchOf('a'))).errorCode, 0)
      for (const id of world.brokerIds) world.kill(id, true)
      await world.startAll(60_000)
      await world.clock.advance(1_000)
      for (const id of world.brokerIds) assert.deepEqual(textsOf(world.recordsOf(id, 't', 0)), ['a'])
    })

const formerKey = 'odradek.durability.default'

for (const [settings, expected] of [
  [withoutFsync, neverFlush],
  [{ [formerKey]: 'replication' }, neverFlush],
  [{ [formerKey]: 'fsync' }, '1'],
  [{ [formerKey]: 'replication', 'log.flush.interval.messages': '5' }, '5'],
  [{ 'log.flush.interval.ms': '1000' }, '1'],
] as const)
  test(`a node with ${JSON.stringify(settings)} has flush.messages=${expected}`, async () => {
    const world = new ClusterWorld(1, 1, settings)
    await world.startAll()
    await createTopic(world, 't', 1)
    assert.equal(await flushMessagesOf(world, 't'), expected)
  })
