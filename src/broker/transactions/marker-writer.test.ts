import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ask, batchOf } from '../../sim/cluster-requests.ts'
import { TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { follower, leader, send, transactional, transactionCluster } from './fixture.test.ts'

const { NONE } = ErrorCode

test('each partition of a marker has its own result', async () => {
  const { world, sendMarker, mark, content } = await transactionCluster()
  const to = (node: number, topic: string, partitions: number[]) => world.run(sendMarker({}, world.peer(node), topic, partitions))
  assert.deepEqual(await to(leader, 't', [0, 5, 1]), [NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NONE])
  assert.deepEqual(await to(follower, 't', [0]), [ErrorCode.NOT_LEADER_OR_FOLLOWER])
  assert.deepEqual(await to(1, 't', [0]), [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
  assert.deepEqual(await to(1, TRANSACTIONS_TOPIC, [0]), [NONE])
  assert.equal(world.bytesOf(1, TRANSACTIONS_TOPIC, 0).length, 0)
  assert.equal(await mark({ producerId: -1 }), ErrorCode.INVALID_REQUEST)
  assert.equal(await mark({ producerEpoch: 2, coordinatorEpoch: 3 }), NONE)
  assert.equal(await mark({ producerEpoch: 1, coordinatorEpoch: 3 }), ErrorCode.INVALID_PRODUCER_EPOCH)
  assert.equal(await mark({ producerEpoch: 2, coordinatorEpoch: 2 }), ErrorCode.TRANSACTION_COORDINATOR_FENCED)
  assert.deepEqual(content(), ['marker', 'marker'])
})

test('a marker is acknowledged once the ISR has it, and refused below min.insync.replicas', async () => {
  const { world, sendMarker, mark, hosted } = await transactionCluster({ topicConfigs: { 'min.insync.replicas': '2' } })
  hosted(follower).setDiskFull(true)
  await world.clock.advance(600)
  let isAcknowledged = false
  const written = sendMarker().finally(() => (isAcknowledged = true))
  await world.clock.advance(200)
  assert.deepEqual([isAcknowledged, hosted(leader).log.logEndOffset], [false, 1])
  hosted(follower).setDiskFull(false)
  assert.deepEqual(await world.run(written), [NONE])
  await world.stop(follower)
  assert.equal(await mark(), ErrorCode.NOT_ENOUGH_REPLICAS)
})

test('DescribeProducers shows an open transaction, which an administrator can abort', async () => {
  const { world, produce, mark } = await transactionCluster()
  const described = async () => {
    const response = await ask(world, leader, apis.describeProducers, { topics: [{ name: 't', partitionIndexes: [0] }] })
    return response.topics[0]?.partitions[0]?.activeProducers.map((it) => [it.producerId, it.coordinatorEpoch, it.currentTxnStartOffset])
  }
  await produce(batchOf('plain'))
  await produce(transactional('a'))
  assert.deepEqual(await described(), [[7, -1, 1]])
  assert.equal(await mark({ coordinatorEpoch: -1 }), NONE)
  assert.deepEqual(await described(), [[7, -1, -1]])
})

test('a marker waits for a long append in progress', async () => {
  const { world, peer, produce, mark, content } = await transactionCluster()
  await produce(transactional('a'))
  const { disk } = world.node(leader)
  const before = disk.usedSpace()
  const text = 'x'.repeat(200_000)
  const long = send(peer, [transactional(text, { baseSequence: 1 })])
  await world.until(() => disk.usedSpace() > before + 5_000, 5_000)
  assert.equal(await mark({ committed: true }), NONE)
  assert.equal((await world.run(long))[0]?.errorCode, NONE)
  assert.deepEqual(content(0, follower), ['a', text, 'marker'])
})

test('a full disk gives a retriable error, and the new leader takes the marker', async () => {
  const { world, produce, mark, sendMarker, hosted, content } = await transactionCluster()
  await produce(transactional('a'))
  const { disk } = world.node(leader)
  disk.spaceBytes = disk.usedSpace()
  assert.equal(await mark(), ErrorCode.KAFKA_STORAGE_ERROR)
  await world.until(() => hosted(follower).isLeader, 10_000)
  assert.deepEqual(await world.run(sendMarker({}, world.peer(follower))), [NONE])
  assert.deepEqual(content(0, follower), ['a', 'marker'])
})
