import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, produceOver } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { creationWaitMsMax } from '../../channels/auto-topics.ts'
import { catchUpWaitMsMax } from './metadata-catch-up.ts'

const partitionCount = 12

/** Brokers 2 and 3 apply metadata 200 ms after broker 1. */
async function cluster(quorum: 'kraft' | 'zookeeper') {
  let lagMs = 0
  const properties = {
    'num.partitions': String(partitionCount),
    'offsets.topic.num.partitions': '6',
    'transaction.state.log.num.partitions': '6',
  }
  const world = new ClusterWorld(3, 1, properties, { quorum, metadataDelayMs: (id) => (id === 1 ? 0 : lagMs) })
  await world.startAll()
  lagMs = 200
  const metadata = async (node: number, name: string, allowAutoTopicCreation: boolean) =>
    (await ask(world, node, apis.metadata, { topics: [{ name }], allowAutoTopicCreation })).topics[0]
  /** Auto-creates a topic, and returns the leader partition that broker 2 opens last. */
  const create = async (name: string) =>
    (await metadata(1, name, true))?.partitions.findLast((it) => it.leaderId === 2)?.partitionIndex ?? -1
  return { world, metadata, create }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  describe(`first requests need no retry (${quorum})`, () => {
    test('Metadata, ListOffsets and pipelined Produce requests for a new topic', async () => {
      const { world, metadata, create } = await cluster(quorum)
      await create('a')
      assert.equal((await metadata(2, 'a', false))?.partitions.length, partitionCount)

      const topics = [{ name: 'b', partitions: [{ partitionIndex: await create('b'), timestamp: -1 }] }]
      assert.equal((await ask(world, 2, apis.listOffsets, { replicaId: -1, topics })).topics[0]?.partitions[0]?.offset, 0)

      const at = { topic: 'c', partition: await create('c') }
      const peer = world.peer(2)
      const results = await world.run(Promise.all(['x', 'y', 'z'].map((value) => produceOver(peer, at, batchOf(value), { acks: 1 }))))
      assert.deepEqual(
        results.map((it) => it.baseOffset),
        [0, 1, 2],
      )
    })

    test('Metadata from a starting broker names a broker and a controller', async () => {
      const world = new ClusterWorld(1, 1, {}, { quorum, metadataDelayMs: () => 200 })
      world.start(1)
      await world.clock.advance(100)
      const { brokers, controllerId } = await ask(world, 1, apis.metadata, { topics: [] })
      assert.deepEqual([brokers.length, controllerId], [1, 1])
    })

    test('requests to new coordinators', async () => {
      const { world } = await cluster(quorum)
      const keyOnBroker2 = async (keyType: number) => {
        const { coordinators } = await ask(world, 1, apis.findCoordinator, { keyType, coordinatorKeys: ['a', 'b', 'c', 'd', 'e', 'f'] })
        return coordinators.find((it) => it.nodeId === 2)?.key ?? assert.fail('broker 2 coordinates none of the keys')
      }
      const { groups } = await ask(world, 2, apis.offsetFetch, { groups: [{ groupId: await keyOnBroker2(0), topics: null }] })
      assert.equal(groups[0]?.errorCode, ErrorCode.NONE)
      const producer = await ask(world, 2, apis.initProducerId, { transactionalId: await keyOnBroker2(1), transactionTimeoutMs: 1_000 })
      assert.equal(producer.errorCode, ErrorCode.NONE)
    })
  })
}

test('a missing topic is reported at once, and without a controller only the first request waits', async () => {
  const { world, metadata } = await cluster('kraft')
  const expect = async (mayCreate: boolean, errorCode: ErrorCode, waitMs: number) => {
    const start = world.clock.mono()
    assert.equal((await metadata(1, 'missing', mayCreate))?.errorCode, errorCode)
    assert.ok(world.clock.mono() - start < waitMs + 50)
  }
  await expect(false, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 0)
  for (const node of [2, 3]) await world.stop(node)
  await world.clock.advance(3_000)
  await expect(true, ErrorCode.LEADER_NOT_AVAILABLE, catchUpWaitMsMax + creationWaitMsMax)
  await expect(true, ErrorCode.LEADER_NOT_AVAILABLE, 0)
})
