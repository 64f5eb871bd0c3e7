// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ask, batchOf } from '../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../sim/cluster-world.ts'
import { follower, leader, limit, send, transactional, transactionCluster } from './fixture.test.ts'

const codes = (results: readonly { readonly errorCode: number }[]) => results.map((it) => it.errorCode)
const { NONE } = ErrorCode

test('only the first batch of a transaction is verified, and partitions share one request', async () => {
  const { world, coordinator, peer, produce, mark, content, hosted } = await transactionCluster()
  assert.deepEqual(codes(await world.run(send(peer, [transactional('a'), transactional('b')]))), [NONE, NONE])
  assert.equal(await produce(transactional('c', { baseSequence: 1 })), NONE)
  const entry = { transactionalId: 'tx', producerId: 7, producerEpoch: 0, verifyOnly: true, topics: [{ name: 't', partitions: [0, 1] }] }
  assert.deepEqual(
    coordinator.requests.map((it) => it.transactions),
    [[entry]],
  )
  await mark({ committed: true, producerEpoch: 1, transactionVersion: 2 })
  assert.equal(await produce(transactional('d', { producerEpoch: 1 }), { version: 12 }), NONE)
  assert.equal(coordinator.requests[1]?.transactions[0]?.verifyOnly, false)
  assert.deepEqual(content(0, follower), ['a', 'c', 'marker', 'd'])
  assert.equal(hosted(leader).guards.size, 0)
})

test('a request fails as a whole without a transactional id, or with two producers', async () => {
  const { world, coordinator, peer, produce, content } = await transactionCluster()
  const both = async (second: Buffer, transactionalId: string | null) =>
    codes(await world.run(send(peer, [transactional('a'), second], { transactionalId })))
  assert.deepEqual(await both(batchOf('b'), null), Array(2).fill(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED))
  for (const other of [{ producerId: 8 }, { producerEpoch: 1 }])
    assert.deepEqual(await both(transactional('b', other), 'tx'), Array(2).fill(ErrorCode.INVALID_PRODUCER_ID_MAPPING))
  assert.equal(await produce(batchOf('plain')), NONE)
  assert.deepEqual([content(0), content(1), coordinator.requests], [['plain'], [], []])
})

test("the coordinator's errors are mapped for each Produce version", async () => {
  const { coordinator, produce, content, hosted } = await transactionCluster()
  const cases = [
    ['TRANSACTION_ABORTABLE', 10, 'INVALID_TXN_STATE'],
    ['TRANSACTION_ABORTABLE', 11, 'TRANSACTION_ABORTABLE'],
    ['PRODUCER_FENCED', 3, 'INVALID_PRODUCER_EPOCH'],
    ['PRODUCER_FENCED', 12, 'INVALID_PRODUCER_EPOCH'],
    ['INVALID_PRODUCER_ID_MAPPING', 12, 'INVALID_PRODUCER_ID_MAPPING'],
    ['CONCURRENT_TRANSACTIONS', 11, 'NOT_ENOUGH_REPLICAS'],
    ['CONCURRENT_TRANSACTIONS', 12, 'CONCURRENT_TRANSACTIONS'],
    ['NOT_COORDINATOR', 12, 'NOT_ENOUGH_REPLICAS'],
    ['COORDINATOR_LOAD_IN_PROGRESS', 9, 'NOT_ENOUGH_REPLICAS'],
    ['COORDINATOR_NOT_AVAILABLE', 11, 'NOT_ENOUGH_REPLICAS'],
  ] as const
  for (const [error, version, expected] of cases) {
    coordinator.errorOf = () => ErrorCode[error]
    assert.equal(await produce(transactional('a'), { version }), ErrorCode[expected], `${error} in version ${version}`)
  }
  assert.deepEqual([content(), hosted(leader).guards.size], [[], 0])
})

test('the broker retries CONCURRENT_TRANSACTIONS, and partitions that were not attempted', async () => {
  const { world, coordinator, peer, produce } = await transactionCluster()
  coordinator.errorOf = (partition) => {
    if (coordinator.requests.length > 1) return NONE
    return partition === 0 ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.OPERATION_NOT_ATTEMPTED
  }
  const results = await world.run(send(peer, [transactional('a'), transactional('b')], { version: 12 }))
  assert.deepEqual(codes(results), [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, NONE])
  coordinator.errorOf = () => (coordinator.requests.length < 5 ? ErrorCode.CONCURRENT_TRANSACTIONS : NONE)
  assert.equal(await produce(transactional('a'), { version: 12 }), NONE)
  assert.equal(coordinator.requests.length, 5)
})

test('the death of the coordinator fails a waiting batch with a retriable error', async () => {
  const { world, coordinator, peer } = await transactionCluster()
  coordinator.hold()
  const waiting = send(peer, [transactional('a')])
  await world.clock.advance(20)
  world.kill(1)
  assert.deepEqual(codes(await world.run(waiting)), [ErrorCode.NOT_ENOUGH_REPLICAS])
})

for (const text of ['short', 'x'.repeat(30_000)]) {
  const size = `${text.length} bytes`

  test(`a batch of ${size} whose verification is overtaken by a marker is not appended`, async () => {
    const { world, coordinator, peer, mark, content } = await transactionCluster()
    const cases = [
      [11, 7, { producerEpoch: 0 }, ErrorCode.INVALID_TXN_STATE],
      [12, 8, { producerEpoch: 1, transactionVersion: 2 }, ErrorCode.INVALID_PRODUCER_EPOCH],
      [12, 9, { producerEpoch: 0 }, ErrorCode.CONCURRENT_TRANSACTIONS],
    ] as const
    for (const [version, producerId, marker, expected] of cases) {
      const release = coordinator.hold()
      const asked = coordinator.requests.length
      const waiting = send(peer, [transactional(text, { producerId })], { version })
      await world.until(() => coordinator.requests.length > asked, 1_000)
      assert.equal(await mark({ ...marker, producerId }), NONE)
      release()
      assert.deepEqual(codes(await world.run(waiting)), [expected])
    }
    assert.deepEqual(content(), ['marker', 'marker', 'marker'])
  })

  test(`a batch of ${size} stays behind the waiting batch of its connection, and other partitions do not wait`, async () => {
    const { world, coordinator, peer, content } = await transactionCluster()
    const release = coordinator.hold()
    const sent = [
      send(peer, [transactional('first'), batchOf('other partition')]),
      send(peer, [batchOf('plain')]),
      send(peer, [null, batchOf('later')]),
      send(peer, [transactional(text, { baseSequence: 1 })]),
    ]
    await world.run(send(world.peer(leader), [batchOf('other connection')]))
    await world.clock.advance(200)
    assert.deepEqual([content(0), content(1)], [['other connection'], ['other partition', 'later']])
    release()
    const results = await world.run(Promise.all(sent))
    assert.deepEqual(codes(results.flat()), [NONE, NONE, NONE, NONE, NONE])
    assert.deepEqual(content(), ['other connection', 'first', 'plain', text])
    assert.equal(coordinator.requests.length, 1)
  })
}

test("the previous transaction's marker does not fail the first batch of the next one under transaction version 2", async () => {
  const { world, coordinator, peer, produce, mark, content } = await transactionCluster()
  await produce(transactional('a'), { version: 12 })
  const release = coordinator.hold()
  const waiting = send(peer, [transactional('b', { producerEpoch: 1 })], { version: 12 })
  await world.until(() => coordinator.requests.length === 2, 1_000)
  await mark({ producerEpoch: 1, transactionVersion: 2, committed: true })
  release()
  assert.deepEqual(codes(await world.run(waiting)), [NONE])
  assert.deepEqual(content(), ['a', 'marker', 'b'])
})

test('a delayed batch that arrives after the abort opens no transaction', async () => {
  const { coordinator, produce, mark, hosted } = await transactionCluster()
  await produce(transactional('a'))
  await mark()
  coordinator.errorOf = () => ErrorCode.TRANSACTION_ABORTABLE
  assert.equal(await produce(transactional('late', { baseSequence: 1 })), ErrorCode.TRANSACTION_ABORTABLE)
  await mark({ producerEpoch: 1, transactionVersion: 2 })
  assert.equal(await produce(transactional('late', { baseSequence: 1 }), { version: 12 }), ErrorCode.INVALID_PRODUCER_EPOCH)
  assert.equal(coordinator.requests.length, 2)
  const { log, replica } = hosted(leader)
  assert.deepEqual([log.lastStableOffset(replica.highWatermark), log.logEndOffset], [3, 3])
})

test('a verification from an earlier leader epoch is not used', async () => {
  const { world, coordinator, peer, hosted, content } = await transactionCluster()
  const release = coordinator.hold()
  const waiting = send(peer, [transactional('a')])
  await world.until(() => coordinator.requests.length === 1, 1_000)
  for (const replicas of [
    [follower, leader],
    [leader, follower],
  ]) {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
    await ask(world, 1, apis.alterPartitionReassignments, { ...limit, topics })
    await ask(world, 1, apis.electLeaders, { ...limit, electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }] })
    await world.until(() => hosted(leader).isLeader === (replicas[0] === leader), 1_000)
  }
  release()
  assert.deepEqual(codes(await world.run(waiting)), [ErrorCode.NOT_LEADER_OR_FOLLOWER])
  assert.deepEqual(content(), [])
})

test('a producer without state starts at its lowest sequence number, and at 0 under transaction version 2', async () => {
  const { coordinator, produce, content } = await transactionCluster()
  await produce(batchOf('plain'))
  coordinator.errorOf = () => ErrorCode.NOT_COORDINATOR
  assert.equal(await produce(transactional('a', { baseSequence: 4 })), ErrorCode.NOT_ENOUGH_REPLICAS)
  coordinator.errorOf = () => NONE
  assert.equal(await produce(transactional('b', { baseSequence: 5 })), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
  assert.equal(await produce(transactional('a', { baseSequence: 4 })), NONE)
  assert.equal(await produce(transactional('b', { baseSequence: 5 })), NONE)
  assert.equal(
    await produce(transactional('c', { producerId: 8, baseSequence: 1 }), { version: 12 }),
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  )
  assert.deepEqual(content(), ['plain', 'a', 'b'])
})

test('verification can be switched off while the broker runs, except for adding partitions', async () => {
  const { world, coordinator, produce } = await transactionCluster()
  coordinator.errorOf = () => ErrorCode.TRANSACTION_ABORTABLE
  assert.equal(await produce(transactional('a')), ErrorCode.TRANSACTION_ABORTABLE)
  const configs = [{ name: 'transaction.partition.verification.enable', configOperation: 0, value: 'false' }]
  await ask(world, 1, apis.incrementalAlterConfigs, { resources: [{ resourceType: 4, resourceName: '', configs }], validateOnly: false })
  await world.clock.advance(100)
  assert.equal(await produce(transactional('a')), NONE)
  assert.equal(await produce(transactional('b', { producerId: 8 }), { version: 12 }), ErrorCode.TRANSACTION_ABORTABLE)
})

test('with the real coordinator, pipelined batches keep their bytes, and a batch delayed past the abort is refused', async () => {
  const { world, peer, produce, content, hosted } = await transactionCluster({ hasRealCoordinator: true })
  const { producerId, producerEpoch } = await ask(world, 1, apis.initProducerId, { transactionalId: 'tx', transactionTimeoutMs: 60_000 }, 5)
  const batch = (text: string, baseSequence: number) => transactional(text, { producerId, producerEpoch, baseSequence })
  const texts = ['a', 'b', 'c', 'd'].map((it) => it.repeat(3_000))
  const sent = texts.map((text, sequence) => send(peer, [batch(text, sequence)], { version: 12 }))
  assert.deepEqual(codes((await world.run(Promise.all(sent))).flat()), [NONE, NONE, NONE, NONE])
  const ended = await ask(world, 1, apis.endTxn, { transactionalId: 'tx', producerId, producerEpoch, committed: false })
  assert.equal(ended.errorCode, NONE)
  await world.until(() => hosted(leader).replica.highWatermark === 5, 1_000)
  assert.equal(await produce(batch('late', 4), { version: 12 }), ErrorCode.INVALID_PRODUCER_EPOCH)
  assert.deepEqual(codes(await world.run(send(peer, [null, batch('late', 0)], { version: 12 }))), [ErrorCode.INVALID_PRODUCER_EPOCH])
  assert.deepEqual([content(0), content(1)], [[...texts, 'marker'], []])
})

test('with acks=0, a verified batch is appended and a refused one closes the connection', async () => {
  const { world, coordinator, peer, content } = await transactionCluster()
  const sendWithoutAck = (records: Buffer) =>
    peer.send(
      apis.produce,
      11,
      { transactionalId: 'tx', acks: 0, timeoutMs: 0, topicData: [{ name: 't', partitionData: [{ index: 0, records }] }] },
      limit,
    )
  await world.run(sendWithoutAck(transactional('a')))
  await world.until(() => content().length === 1, 1_000)
  coordinator.errorOf = () => ErrorCode.TRANSACTION_ABORTABLE
  await world.run(sendWithoutAck(transactional('b', { producerId: 8 })))
  await assert.rejects(world.run(send(peer, [null, batchOf('c')])), { name: 'PeerError' })
  assert.deepEqual(content(), ['a'])
})

const recent = (world: ClusterWorld, text: string, baseSequence: number, producerId = 7) =>
  transactional(text, { producerId, baseSequence, timestamp: Math.floor(world.clock.wall()) })

/** Deletes the first batch of producer 7, and then gives the partition to each of the brokers in turn. */
async function afterDeletion(owners: readonly number[]) {
  const cluster = await transactionCluster({ properties: { 'transaction.max.timeout.ms': '20000' } })
  const { world, produce } = cluster
  assert.equal(await produce(recent(world, 'a', 0), { version: 12 }), NONE)
  await produce(recent(world, 'other', 0, 8), { version: 12 })
  await ask(world, leader, apis.deleteRecords, { ...limit, topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: 1 }] }] })
  for (const id of owners) {
    await ask(world, 1, apis.alterPartitionReassignments, {
      ...limit,
      topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [id] }] }],
    })
    await world.clock.advance(2_000)
  }
  const toNewLeader = async (text: string, sequence: number, producerId: number) =>
    codes(await world.run(send(world.peer(follower), [recent(world, text, sequence, producerId)], { version: 12 })))[0]
  return { ...cluster, toNewLeader }
}

test('a transaction continues on a new replica that never saw its deleted batches, until it must have timed out', async () => {
  const { world, content, hosted, toNewLeader } = await afterDeletion([leader, follower])
  assert.equal(hosted(follower).log.hasProducer(7), false)
  assert.equal(await toNewLeader('b', 1, 7), NONE)
  assert.deepEqual(content(0, follower), ['other', 'b'])
  await world.clock.advance(20_000)
  assert.equal(await toNewLeader('second', 1, 9), ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
})

test('a second batch does not overtake the first at a new leader that saw the deleted records', async () => {
  const { content, toNewLeader } = await afterDeletion([follower])
  for (const sequence of [1, 0, 1]) await toNewLeader(`batch ${sequence}`, sequence, 9)
  assert.deepEqual(content(0, follower).slice(-2), ['batch 0', 'batch 1'])
})
