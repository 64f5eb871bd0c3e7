// @tier integration
// @needs only-cpu
// @seconds 1
// The kafkajs producer guard changes only Metadata responses, and only on a producer's connection (decision 0114).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Peer } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { kafkajsVersions } from '../../client-workarounds/kafkajs/recognition.ts'

const limit = { timeoutMs: requestMs }
const guardOn = { 'odradek.kafkajs.producer.guard.enable': 'true' }

/** Broker 1 leads partition 0 throughout. `move` changes the leader of partition 1, which begins as broker 2. */
async function setUp(properties: Readonly<Record<string, string>>) {
  const world = new ClusterWorld(3, 1, properties)
  await world.startAll()
  const assignments = [1, 2].map((id, partitionIndex) => ({ partitionIndex, brokerIds: [id] }))
  const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }
  await ask(world, 1, apis.createTopics, { topics: [topic], timeoutMs: requestMs })
  await world.clock.advance(500)
  const move = async (to: number) => {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 1, replicas: [to] }] }]
    await ask(world, 1, apis.alterPartitionReassignments, { timeoutMs: requestMs, topics })
    await world.until(() => world.leaderOf('t', 1) === to, 10_000)
    await world.clock.advance(500)
  }
  const send = async (peer: Peer, baseSequence: number) => {
    const header = { leaderEpoch: 0, producerId: 7, producerEpoch: 0, baseSequence, timestamp: world.clock.wall() }
    const topicData = [{ name: 't', partitionData: [{ index: 0, records: buildBatch(header, [{ value: Buffer.from('v') }]) }] }]
    const request = { transactionalId: null, acks: -1, timeoutMs: 1000, topicData }
    const { responses } = await world.run(peer.request(apis.produce, kafkajsVersions.produce, request, limit))
    return errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1)
  }
  const leadersAt = async (peer: Peer) => {
    const request = { topics: [{ name: 't' }], allowAutoTopicCreation: true }
    const { topics } = await world.run(peer.request(apis.metadata, kafkajsVersions.metadata, request, limit))
    return topics.flatMap(({ partitions }) => partitions.map((it) => it.leaderId))
  }
  return { world, move, send, leadersAt }
}

test('by default, a producer gets the real ids', async () => {
  const { world, move, send, leadersAt } = await setUp({})
  const producer = world.peer(1)
  await send(producer, 0)
  await move(3)
  assert.deepEqual(await leadersAt(producer), [1, 3])
})

test('the guard refuses no request after a leader change, and accepts no late one', async () => {
  const { world, move, send } = await setUp(guardOn)
  const producer = world.peer(1)
  assert.equal(await send(producer, 0), 'NONE')
  await move(3)
  for (let sequence = 1; sequence <= 6; sequence += 1) assert.equal(await send(producer, sequence), 'NONE')
  assert.equal(await send(world.peer(1), 1), 'OUT_OF_ORDER_SEQUENCE_NUMBER')
  assert.equal(world.recordsOf(1, 't', 0).length, 7)
})

test('each leader change has one generation of aliases on all brokers, and a possible consumer gets none', async () => {
  const { world, move, send, leadersAt } = await setUp(guardOn)
  const [first, second, unknown] = [world.peer(1), world.peer(2), world.peer(1)]
  for (const peer of [first, second]) await send(peer, 0)
  assert.deepEqual(await leadersAt(first), [1, 2])
  await move(3)
  const aliases = await leadersAt(first)
  assert.equal(new Set([1, 2, 3, ...aliases]).size, 5)
  assert.deepEqual(await leadersAt(unknown), [1, 3])
  await world.clock.advance(1_000)
  assert.deepEqual(await leadersAt(second), aliases)
  await move(2)
  assert.equal(new Set([1, 2, 3, ...aliases, ...(await leadersAt(first))]).size, 7)
})
