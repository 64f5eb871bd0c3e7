// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Handlers } from '../../network/server/handlers.ts'
import { apis } from '../../protocol/apis.ts'
import { batchOf, createTopic, fetchOver, produceRaw, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'

/** One connection to the leader of the topic `t`. The topic `solo` has its only replica there. */
async function connect(nodes: number, wrapHandlers = (handlers: Handlers) => handlers) {
  const world = new ClusterWorld(nodes, 3, {}, { wrapHandlers })
  await world.startAll()
  await createTopic(world, 't', nodes)
  const leader = world.leaderOf('t', 0)
  const peer = world.peer(leader)
  const options = { timeoutMs: requestMs }
  const solo = {
    name: 'solo',
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds: [leader] }],
    configs: [],
  }
  await world.run(peer.request(apis.createTopics, 7, { topics: [solo], timeoutMs: requestMs }, options))
  await world.clock.advance(500)
  const produce = (name: string, acks: number): Promise<unknown> => {
    const body = { acks, timeoutMs: requestMs, topicData: [{ name, partitionData: [{ index: 0, records: batchOf('a') }] }] }
    return acks === 0 ? peer.send(apis.produce, 9, body, options) : peer.request(apis.produce, 9, body, options)
  }
  const endOffset = async (): Promise<number | undefined> => {
    const body = { replicaId: -1, topics: [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: -1 }] }] }
    return (await peer.request(apis.listOffsets, 7, body, options)).topics[0]?.partitions[0]?.offset
  }
  const purge = async (): Promise<number | undefined> => {
    const body = { timeoutMs: requestMs, topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: -1 }] }] }
    return (await peer.request(apis.deleteRecords, 2, body, options)).topics[0]?.partitions[0]?.lowWatermark
  }
  const metadata = () => peer.request(apis.metadata, 12, { topics: [] }, options)
  return { world, leader, peer, produce, endOffset, purge, metadata }
}

for (const [nodes, acks] of [
  [1, -1],
  [1, 1],
  [1, 0],
  [3, -1],
  [3, 1],
] as const)
  test(`ListOffsets and DeleteRecords see the earlier records, and no later ones (${nodes} replicas, acks=${acks})`, async () => {
    const { world, produce, endOffset, purge } = await connect(nodes)
    const pipelined = [produce('t', acks), produce('t', acks), endOffset(), produce('t', acks), purge(), produce('t', acks)]
    const [, , end, , start] = await world.run(Promise.all(pipelined))
    assert.deepEqual([end, start], [2, 3])
  })

test('ListOffsets sees the records of a request with acks=0 whose append was deferred', async () => {
  const { world, produce, endOffset } = await connect(1, (handlers) => ({
    ...handlers,
    produce: async (request, context) => {
      assert.ok(handlers.produce !== undefined)
      await Promise.resolve()
      return handlers.produce(request, context)
    },
  }))
  const [, end] = await world.run(Promise.all([produce('t', 0), endOffset()]))
  assert.equal(end, 1)
})

test('an end offset is not lower than the records of an earlier Fetch that waited', async () => {
  const { world, leader, peer, endOffset } = await connect(1)
  const options = { timeoutMs: requestMs }
  const { topics } = await world.run(peer.request(apis.metadata, 12, { topics: [{ name: 't' }] }, options))
  const epochEndOffset = async (): Promise<number | undefined> => {
    const body = { replicaId: -1, topics: [{ topic: 't', partitions: [{ partition: 0, leaderEpoch: 0 }] }] }
    return (await peer.request(apis.offsetForLeaderEpoch, 4, body, options)).topics[0]?.partitions[0]?.endOffset
  }
  for (const [offset, request] of [endOffset, epochEndOffset].entries()) {
    const pipelined = Promise.all([fetchOver(peer, topics[0]?.topicId ?? '', 0, offset, { maxWaitMs: 5_000 }), request()])
    await world.clock.advance(100)
    await produceRaw(world, leader, { topic: 't', partition: 0 }, batchOf('a'))
    const [fetched, end] = await world.run(pipelined)
    assert.deepEqual([textsOf(fetched.records), end], [['a'], offset + 1])
  }
})

test('a Metadata request behind a slow Produce request does not stop the batches of other partitions', async () => {
  const { world, leader, produce, metadata } = await connect(3)
  world.freeze((leader % 3) + 1)
  void Promise.allSettled([produce('t', -1), metadata(), produce('solo', -1)])
  await world.clock.advance(50)
  assert.deepEqual(textsOf(world.recordsOf(leader, 'solo', 0)), ['a'])
})

test('a request that waits is dropped if its client disconnects', async () => {
  const { world, leader, peer, produce, purge } = await connect(3)
  world.freeze((leader % 3) + 1)
  void Promise.allSettled([produce('t', -1), purge()])
  await world.clock.advance(50)
  peer.close()
  await world.clock.advance(60_000)
  const body = { replicaId: -1, topics: [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: -2 }] }] }
  const { topics } = await world.run(world.peer(leader).request(apis.listOffsets, 7, body, { timeoutMs: requestMs }))
  assert.deepEqual([topics[0]?.partitions[0]?.offset, textsOf(world.recordsOf(leader, 't', 0))], [0, ['a']])
})
