// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, batchOf, createTopic, produceRaw, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { DeletedTopics } from '../../metadata/deleted-topics.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { FirstBatchOrder } from './first-batch-order.ts'

const at = { topic: 't', partition: 0 }

/** A cluster and an idempotent producer whose batches hold one record: its sequence number. */
async function start(nodes: number) {
  const world = new ClusterWorld(nodes, 7)
  await world.startAll()
  const { errorCode, producerId } = await ask(world, 1, apis.initProducerId, { transactionalId: null, transactionTimeoutMs: 0 })
  assert.equal(errorCode, 0)
  const send = async (node: NodeId, ...sequences: number[]): Promise<string[]> => {
    const results = []
    for (const baseSequence of sequences) {
      const options = { producerId, producerEpoch: 0, baseSequence, timestamp: world.clock.wall() }
      const response = await produceRaw(world, node, at, buildBatch(options, [{ value: Buffer.from(String(baseSequence)) }]))
      results.push(errorName(response.errorCode))
    }
    return results
  }
  /** Sends one batch with a record of each size. */
  const sendSized = async (baseSequence: number, ...sizes: number[]): Promise<string> => {
    const options = { producerId, producerEpoch: 0, baseSequence, timestamp: world.clock.wall() }
    const records = sizes.map((size, index) => ({ value: Buffer.from(String(baseSequence + index).padEnd(size)) }))
    return errorName((await produceRaw(world, 1, at, buildBatch(options, records))).errorCode)
  }
  const stored = () => textsOf(world.recordsOf(world.leaderOf('t', 0), 't', 0))
  return { world, send, sendSized, stored }
}

async function deleteTopic(world: ClusterWorld): Promise<void> {
  await ask(world, 1, apis.deleteTopics, { topicNames: ['t'], timeoutMs: requestMs }, 5)
  await world.clock.advance(500)
}

test('a partition that never held a record accepts only sequence 0, whichever broker rejected the first batch', async () => {
  const { world, send, stored } = await start(3)
  await createTopic(world, 't', 3)
  const leader = world.leaderOf('t', 0)
  assert.deepEqual(await send((leader % 3) + 1, 0), ['NOT_LEADER_OR_FOLLOWER'])
  assert.deepEqual(await send(leader, 1, 1, 0, 1), ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'OUT_OF_ORDER_SEQUENCE_NUMBER', 'NONE', 'NONE'])
  assert.deepEqual(stored(), ['0', '1'])
})

test('the first batches stay in order if another producer writes to the new partition first', async () => {
  const { world, send, stored } = await start(1)
  assert.deepEqual(await send(1, 0), ['UNKNOWN_TOPIC_OR_PARTITION'])
  await createTopic(world, 't', 1)
  await produceRaw(world, 1, at, batchOf('other'))
  assert.deepEqual(await send(1, 1, 2), ['NOT_LEADER_OR_FOLLOWER', 'NOT_LEADER_OR_FOLLOWER'])
  assert.deepEqual(await send(1, 0, 1, 2), ['NONE', 'NONE', 'NONE'])
  assert.deepEqual(stored(), ['other', '0', '1', '2'])
})

test('the first batches stay in order if the broker becomes the leader between them', async () => {
  const { world, send, stored } = await start(3)
  await createTopic(world, 't', 3)
  const oldLeader = world.leaderOf('t', 0)
  await produceRaw(world, oldLeader, at, batchOf('other'))
  for (const follower of [1, 2, 3].filter((id) => id !== oldLeader)) assert.deepEqual(await send(follower, 0), ['NOT_LEADER_OR_FOLLOWER'])
  await world.stop(oldLeader)
  await world.clock.advance(500)
  assert.deepEqual(await send(world.leaderOf('t', 0), 1, 0, 1), ['NOT_LEADER_OR_FOLLOWER', 'NONE', 'NONE'])
  assert.deepEqual(stored(), ['other', '0', '1'])
})

test('a new leader accepts the next batch if the old leader stored the one that it rejected', async () => {
  const { world, send, stored } = await start(3)
  await createTopic(world, 't', 3)
  const oldLeader = world.leaderOf('t', 0)
  for (const follower of [1, 2, 3].filter((id) => id !== oldLeader)) await send(follower, 0)
  assert.deepEqual(await send(oldLeader, 0), ['NONE'])
  await world.stop(oldLeader)
  await world.clock.advance(500)
  assert.deepEqual(await send(world.leaderOf('t', 0), 1), ['NONE'])
  assert.deepEqual(stored(), ['0', '1'])
})

test('a producer continues its sequence in a re-created topic, also after a restart of the broker', async () => {
  const { world, send, stored } = await start(1)
  await createTopic(world, 't', 1)
  await send(1, 0)
  await deleteTopic(world)
  await createTopic(world, 't', 1)
  assert.deepEqual(await send(1, 1), ['NONE'])
  await deleteTopic(world)
  await createTopic(world, 't', 1)
  await world.stop(1)
  await world.startAll()
  assert.deepEqual(await send(1, 2), ['NONE'])
  assert.deepEqual(stored(), ['2'])
})

test('the first batches to a re-created topic stay in order', async () => {
  const { world, send, stored } = await start(1)
  await createTopic(world, 't', 1)
  await send(1, 0)
  await deleteTopic(world)
  assert.deepEqual(await send(1, 1), ['UNKNOWN_TOPIC_OR_PARTITION'])
  await createTopic(world, 't', 1)
  assert.deepEqual(await send(1, 2, 1, 2), ['NOT_LEADER_OR_FOLLOWER', 'NONE', 'NONE'])
  assert.deepEqual(stored(), ['1', '2'])
})

test('a rejected batch that is never sent again costs the producer one retry', async () => {
  const { world, send } = await start(1)
  await send(1, 0)
  await createTopic(world, 't', 1)
  await produceRaw(world, 1, at, batchOf('other'))
  assert.deepEqual(await send(1, 1, 1), ['NOT_LEADER_OR_FOLLOWER', 'NONE'])
})

test('a partition emptied by DeleteRecords accepts any sequence from an unknown producer', async () => {
  const { world, send } = await start(1)
  await createTopic(world, 't', 1)
  await produceRaw(world, 1, at, batchOf('other'))
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: -1 }] }]
  const deleted = await ask(world, 1, apis.deleteRecords, { topics, timeoutMs: requestMs })
  assert.equal(deleted.topics[0]?.partitions[0]?.lowWatermark, 1)
  assert.deepEqual(await send(1, 5), ['NONE'])
})

const small = { 'max.message.bytes': '1000' }

test('a producer continues with the next sequence after its first batches are refused for good, also much later', async () => {
  const { world, send, sendSized, stored } = await start(1)
  await createTopic(world, 't', 1, small)
  assert.deepEqual([await sendSized(0, 2000), await sendSized(1, 2000)], ['MESSAGE_TOO_LARGE', 'MESSAGE_TOO_LARGE'])
  await world.clock.advance(60_000)
  assert.deepEqual(await send(1, 3, 2, 3), ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'NONE', 'NONE'])
  assert.deepEqual(stored(), ['2', '3'])
})

test('the refusal of a later batch does not let the next one overtake the first', async () => {
  const { world, send, sendSized } = await start(1)
  await createTopic(world, 't', 1, small)
  assert.notEqual(await sendSized(1, 2000), 'NONE')
  assert.deepEqual(await send(1, 2, 0), ['OUT_OF_ORDER_SEQUENCE_NUMBER', 'NONE'])
})

for (const isEmpty of [true, false])
  test(`a batch in flight does not overtake the parts of a split one (${isEmpty ? 'empty' : 'used'} partition)`, async () => {
    const { world, send, sendSized, stored } = await start(1)
    await createTopic(world, 't', 1, small)
    if (!isEmpty) await produceRaw(world, 1, at, batchOf('other'))
    assert.equal(await sendSized(0, 600, 600), 'MESSAGE_TOO_LARGE')
    assert.deepEqual(await send(1, 2, 0, 1, 2), ['NOT_LEADER_OR_FOLLOWER', 'NONE', 'NONE', 'NONE'])
    assert.deepEqual(stored().slice(-3), ['0', '1', '2'])
  })

test('a producer that gives up a large batch of several records continues after one retry', async () => {
  const { world, send, sendSized, stored } = await start(1)
  await createTopic(world, 't', 1, small)
  assert.equal(await sendSized(0, 600, 600), 'MESSAGE_TOO_LARGE')
  assert.deepEqual(await send(1, 2, 2, 3), ['NOT_LEADER_OR_FOLLOWER', 'NONE', 'NONE'])
  assert.deepEqual(stored(), ['2', '3'])
})

/** Whether an empty partition accepts sequence 1 after sequence 0 got `error`, when the retriable refusals have expired. */
async function acceptsSecondBatch(topic: string, error: number): Promise<boolean> {
  const { clock } = new ClusterWorld(1, 7)
  const order = new FirstBatchOrder(clock, new DeletedTopics())
  const batch = (baseSequence: number) =>
    buildBatch({ producerId: 1, producerEpoch: 0, baseSequence, timestamp: 0 }, [{ value: Buffer.from('a') }])
  order.onRejected(topic, 0, batch(0), error)
  await clock.advance(60_000)
  const second = headerOrProblem(batch(1), 0)
  assert.ok(typeof second !== 'string')
  const partition = { topic, partition: 0, log: { logEndOffset: 0, hasProducer: () => false } } as unknown as HostedPartition
  return order.check(topic, partition, second, false) === null
}

test('no batch overtakes a first one that its producer sends again', async () => {
  assert.equal(await acceptsSecondBatch('t', ErrorCode.INVALID_RECORD), true)
  for (const name of ['NOT_ENOUGH_REPLICAS', 'CONCURRENT_TRANSACTIONS', 'OUT_OF_ORDER_SEQUENCE_NUMBER'] as const)
    assert.equal(await acceptsSecondBatch('t', ErrorCode[name]), false, name)
})

test('a refusal for a name that is too long for a topic is not remembered', async () => {
  assert.equal(await acceptsSecondBatch('t'.repeat(249), ErrorCode.TOPIC_AUTHORIZATION_FAILED), true)
  assert.equal(await acceptsSecondBatch('t'.repeat(250), ErrorCode.TOPIC_AUTHORIZATION_FAILED), false)
})
