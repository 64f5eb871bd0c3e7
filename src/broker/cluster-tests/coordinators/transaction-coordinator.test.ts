// @tier integration
// @needs only-cpu
// @seconds 5
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName, isRetriable } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { batchHeaders } from '../../../protocol/records/batch-header.ts'
import { readControlRecord } from '../../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'
import { TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'

const transactionalId = 'tx'
const partitions = [0, 1, 2]

interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
}

/** Three brokers, each the leader of one partition of t. */
async function cluster(seed: number, properties: Readonly<Record<string, string>> = {}, replicas = 3): Promise<ClusterWorld> {
  const world = new ClusterWorld(3, seed, { 'transaction.state.log.num.partitions': '1', ...properties })
  await world.startAll()
  await createTopic(world, 't', replicas, {}, partitions.length)
  assert.equal((await find(world))?.errorCode, ErrorCode.NONE)
  await world.until(() => coordinator(world) > 0, 5_000)
  await world.clock.advance(100)
  return world
}

const coordinator = (world: ClusterWorld): NodeId => world.leaderOf(TRANSACTIONS_TOPIC, 0)
const find = async (world: ClusterWorld) =>
  (await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: [transactionalId] })).coordinators[0]

async function init(world: ClusterWorld, transactionTimeoutMs = 60_000): Promise<Producer> {
  const { errorCode, producerId, producerEpoch } = await ask(world, coordinator(world), apis.initProducerId, {
    transactionalId,
    transactionTimeoutMs,
  })
  assert.equal(errorCode, ErrorCode.NONE)
  return { producerId, producerEpoch }
}

/** Produce 12 adds the partition to the transaction. */
async function writeTo(world: ClusterWorld, producer: Producer, index: number) {
  const records = buildBatch({ ...producer, baseSequence: 0, isTransactional: true, timestamp: world.clock.wall() }, [
    { value: Buffer.from('v') },
  ])
  const body = { transactionalId, acks: -1, timeoutMs: 1_000, topicData: [{ name: 't', partitionData: [{ index, records }] }] }
  const response = await ask(world, world.leaderOf('t', index), apis.produce, body, 12)
  return response.responses[0]?.partitionResponses[0] ?? assert.fail('no partition in the response')
}

/** Writes one record to each partition. */
async function write(world: ClusterWorld, producer: Producer): Promise<void> {
  for (const index of partitions) assert.equal((await writeTo(world, producer, index)).errorCode, ErrorCode.NONE)
}

const end = (world: ClusterWorld, producer: Producer, committed: boolean) =>
  ask(world, coordinator(world), apis.endTxn, {
    transactionalId,
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    committed,
  })

async function described(world: ClusterWorld, node = coordinator(world)) {
  const response = await ask(world, node, apis.describeTransactions, { transactionalIds: [transactionalId] })
  return response.transactionStates[0] ?? assert.fail('no transaction in the response')
}

async function untilState(world: ClusterWorld, state: string): Promise<void> {
  for (let tries = 0; (await described(world)).transactionState !== state; tries += 1) {
    assert.ok(tries < 100, `the transaction is not ${state}\n${world.describe()}`)
    await world.clock.advance(20)
  }
}

/** The log of a partition's leader: `data`, or a marker's type and coordinator epoch. */
function logOf(world: ClusterWorld, partition: number): string[] {
  const bytes = world.bytesOf(world.leaderOf('t', partition), 't', partition)
  return [...batchHeaders(bytes)].flatMap(({ header, at }) => {
    if (!header.isControl) return ['data']
    return decodeRecords(bytes, at)
      .map(readControlRecord)
      .map((it) => ('coordinatorEpoch' in it ? `${it.type} ${it.coordinatorEpoch}` : it.type))
  })
}

function assertLogs(world: ClusterWorld, expected: readonly string[]): void {
  for (const partition of partitions) assert.deepEqual(logOf(world, partition), expected)
}

/** A broker that neither coordinates the transaction nor is the active controller. */
const bystander = (world: ClusterWorld): NodeId =>
  [1, 2, 3].find((id) => id !== coordinator(world) && id !== world.activeController()) ?? assert.fail('no such broker')

test('a commit and an abort write markers to all partitions, and only the coordinator serves the id', async () => {
  const world = await cluster(1)
  assert.equal((await find(world))?.nodeId, coordinator(world))
  assert.equal(world.partition(TRANSACTIONS_TOPIC, 0)?.replicas.length, 3)
  assert.deepEqual(Object.fromEntries(world.image().configs.of(ResourceType.TOPIC, TRANSACTIONS_TOPIC) ?? []), {
    'cleanup.policy': 'compact',
    'compression.type': 'uncompressed',
    'min.insync.replicas': '2',
    'segment.bytes': '104857600',
    'unclean.leader.election.enable': 'false',
  })
  const first = await init(world)
  await write(world, first)
  assert.deepEqual(
    (await described(world)).topics.map((it) => [it.topic, it.partitions.toSorted((a, b) => a - b)]),
    [['t', partitions]],
  )
  const { errorCode, producerId, producerEpoch } = await end(world, first, true)
  assert.equal(errorCode, ErrorCode.NONE)
  await write(world, { producerId, producerEpoch })
  assert.equal((await end(world, { producerId, producerEpoch }, false)).errorCode, ErrorCode.NONE)
  await untilState(world, 'CompleteAbort')
  assertLogs(world, ['data', 'COMMIT 0', 'data', 'ABORT 0'])

  const list = (node: NodeId, transactionalIdPattern: string) =>
    ask(world, node, apis.listTransactions, { stateFilters: ['CompleteAbort', 'Odd'], producerIdFilters: [], transactionalIdPattern })
  assert.deepEqual((await list(coordinator(world), 't.*')).transactionStates, [
    { transactionalId, producerId, transactionState: 'CompleteAbort' },
  ])
  const elsewhere = await list(bystander(world), 't.*')
  assert.deepEqual([elsewhere.transactionStates, elsewhere.unknownStateFilters], [[], ['Odd']])
  assert.equal((await list(bystander(world), '(')).errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION)
  assert.equal((await described(world, bystander(world))).errorCode, ErrorCode.NOT_COORDINATOR)
  const tooLong = await ask(world, bystander(world), apis.initProducerId, { transactionalId, transactionTimeoutMs: 900_001 })
  assert.equal(tooLong.errorCode, ErrorCode.INVALID_TRANSACTION_TIMEOUT)
})

test('a new producer aborts the open transaction and fences the old producer', async () => {
  const world = await cluster(2)
  const old = await init(world)
  await write(world, old)
  assert.ok((await init(world)).producerEpoch > old.producerEpoch)
  assertLogs(world, ['data', 'ABORT 0'])
  assert.equal((await end(world, old, true)).errorCode, ErrorCode.PRODUCER_FENCED)
})

test('a transaction is aborted at its timeout, and its idle id expires', async () => {
  const world = await cluster(3, {
    'transactional.id.expiration.ms': '500',
    'transaction.remove.expired.transaction.cleanup.interval.ms': '200',
  })
  await write(world, await init(world, 1_000))
  await world.clock.advance(800)
  assertLogs(world, ['data'])
  await untilState(world, 'CompleteAbort')
  assertLogs(world, ['data', 'ABORT 0'])
  await world.clock.advance(800)
  assert.equal((await described(world)).errorCode, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
})

test('the next coordinator finishes a commit whose coordinator was killed before its markers were written', async () => {
  const world = await cluster(4)
  const producer = await init(world)
  await write(world, producer)
  const killed = coordinator(world)
  assert.equal((await end(world, producer, true)).errorCode, ErrorCode.NONE)
  world.kill(killed)
  assert.ok(
    partitions.some((it) => logOf(world, it).length === 1),
    'a marker is missing',
  )
  await world.until(() => world.activeController() !== null && ![killed, -1].includes(coordinator(world)), 10_000)
  await untilState(world, 'CompleteCommit')
  for (const partition of partitions) assert.equal(logOf(world, partition).at(-1), 'COMMIT 1')
})

for (const fault of ['kill', 'freeze'] as const) {
  test(`markers follow the leader of a partition after a ${fault} of its broker`, async () => {
    const world = await cluster(5)
    const producer = await init(world)
    await write(world, producer)
    const victim = bystander(world)
    assert.equal((await end(world, producer, true)).errorCode, ErrorCode.NONE)
    world[fault](victim)
    await world.until(() => partitions.every((it) => ![victim, -1].includes(world.leaderOf('t', it))), 20_000)
    await world.clock.advance(100)
    assert.equal((await described(world)).transactionState, 'CompleteCommit')
    for (const partition of partitions) assert.equal(logOf(world, partition).at(-1), 'COMMIT 0')
  })
}

test('a topic that is deleted during a transaction does not keep it from completing', async () => {
  const world = await cluster(7)
  const producer = await init(world)
  await write(world, producer)
  await ask(world, 1, apis.deleteTopics, { topicNames: ['t'], timeoutMs: 1_000 }, 5)
  await world.until(() => world.partition('t', 0) === undefined, 1_000)
  assert.equal((await end(world, producer, true)).errorCode, ErrorCode.NONE)
  await untilState(world, 'CompleteCommit')
})

test('with too few brokers, the lookup is retriable and one warning names the setting', async () => {
  const world = new ClusterWorld(1, 6, { 'transaction.state.log.replication.factor': '3' })
  await world.startAll()
  for (let tries = 0; tries < 3; tries += 1) {
    assert.equal((await find(world))?.errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    await world.clock.advance(300)
  }
  assert.equal(
    world.lines.filter((it) => /transaction.state.log.replication.factor exceeds the number of usable brokers/.test(it)).length,
    1,
  )
})

for (const [action, replicas] of [
  ['drop', 3],
  ['reject', 3],
  ['drop', 1],
] as const) {
  for (const [from, to] of [
    [0, 1],
    [1, 0],
    [1, 2],
  ] as const) {
    const roles = ['the coordinator', 'a leader', 'another leader']
    test(`transactions commit within seconds while ${roles[from]} cannot reach ${roles[to]} (${action}, RF ${replicas})`, async () => {
      const world = await cluster(1, { 'min.insync.replicas': '2' }, replicas)
      const ids = world.partition(TRANSACTIONS_TOPIC, 0)?.replicas ?? []
      let producer = await init(world)
      await write(world, producer)
      world.network.addRule({ from: placeOf(ids[from] ?? 0), port: world.endpoint(ids[to] ?? 0).port, action })
      const deadline = world.clock.mono() + 5_000
      const retry = async <T extends { readonly errorCode: number }>(send: () => Promise<T>): Promise<T> => {
        for (;;) {
          const response = await send()
          const code = response.errorCode
          assert.ok(world.clock.mono() < deadline, `${errorName(code)} after the deadline\n${world.describe()}`)
          if (code === ErrorCode.NONE) return response
          assert.ok(isRetriable(code), errorName(code))
          await world.clock.advance(100)
        }
      }
      producer = await retry(() => end(world, producer, true))
      for (const index of partitions) await retry(() => writeTo(world, producer, index))
      await retry(() => end(world, producer, true))
      await untilState(world, 'CompleteCommit')
      // A new coordinator or leader may repeat a marker.
      for (const index of partitions) assert.match(logOf(world, index).join(' '), /^data( commit \d+)+ data( commit \d+)+$/i)
    })
  }
}
