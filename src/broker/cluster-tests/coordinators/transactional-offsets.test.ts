// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId, Uuid } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { ask, createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'

const groupId = 'g'
const transactionalId = 'tx'

/** One transactional producer and one group, in a cluster with the topic `t`. Errors are returned by name. */
class Client {
  readonly world: ClusterWorld
  producer = { transactionalId, producerId: -1, producerEpoch: -1 }

  constructor(world: ClusterWorld) {
    this.world = world
  }

  static async start(seed: number, settings: Record<string, string> = {}): Promise<Client> {
    const world = new ClusterWorld(3, seed, {
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      ...settings,
    })
    await world.startAll()
    await createTopic(world, 't', 3, {}, 2)
    for (const keyType of [0, 1]) await ask(world, 1, apis.findCoordinator, { keyType, coordinatorKeys: ['any'] })
    await world.clock.advance(1_000)
    const client = new Client(world)
    await client.init()
    return client
  }

  get groupCoordinator(): NodeId {
    return this.world.leaderOf(OFFSETS_TOPIC, 0)
  }

  get transactionCoordinator(): NodeId {
    return this.world.leaderOf(TRANSACTIONS_TOPIC, 0)
  }

  async init(): Promise<void> {
    for (let tries = 0; tries < 10; tries += 1) {
      const request = { transactionalId, transactionTimeoutMs: 60_000 }
      const { errorCode, producerId, producerEpoch } = await ask(this.world, this.transactionCoordinator, apis.initProducerId, request)
      this.producer = { transactionalId, producerId, producerEpoch }
      if (errorName(errorCode) === 'NONE') return
      await this.world.clock.advance(100)
    }
    assert.fail('InitProducerId kept failing')
  }

  async addOffsets(): Promise<void> {
    const { errorCode } = await ask(this.world, this.transactionCoordinator, apis.addOffsetsToTxn, { ...this.producer, groupId })
    assert.equal(errorName(errorCode), 'NONE')
  }

  async commitOffset(
    committedOffset: number,
    version = 5,
    producer = this.producer,
    node = this.groupCoordinator,
    partitionIndex = 0,
  ): Promise<string> {
    const topics = [{ name: 't', partitions: [{ partitionIndex, committedOffset, committedMetadata: null }] }]
    const response = await ask(this.world, node, apis.txnOffsetCommit, { ...producer, groupId, topics }, version)
    return errorName(response.topics[0]?.partitions[0]?.errorCode ?? -1)
  }

  async end(committed: boolean, version = 5): Promise<void> {
    const response = await ask(this.world, this.transactionCoordinator, apis.endTxn, { ...this.producer, committed }, version)
    assert.equal(errorName(response.errorCode), 'NONE')
    if (version >= 5) this.producer = { transactionalId, producerId: response.producerId, producerEpoch: response.producerEpoch }
    await this.world.clock.advance(200)
  }

  async fetch(requireStable = true): Promise<number | string> {
    const groups = [{ groupId, topics: [{ name: 't', partitionIndexes: [0] }] }]
    const response = await ask(this.world, this.groupCoordinator, apis.offsetFetch, { groups, requireStable }, 9)
    const { errorCode, committedOffset } = response.groups[0]?.topics[0]?.partitions[0] ?? assert.fail('no partition in the response')
    return errorCode === 0 ? committedOffset : errorName(errorCode)
  }

  async failOver(): Promise<void> {
    const before = this.groupCoordinator
    this.world.kill(before, false)
    await this.world.clock.advance(2_000)
    this.world.start(before)
    await this.world.clock.advance(2_000)
    assert.notEqual(this.groupCoordinator, before)
  }
}

test('offsets take effect with the commit, and stay pending across a failover of the group coordinator', async () => {
  const client = await Client.start(1)
  assert.equal(await client.commitOffset(1), 'NONE')
  assert.equal(await client.commitOffset(2), 'NONE', 'a second batch with the same sequence is not a duplicate')
  assert.deepEqual([await client.fetch(), await client.fetch(false)], ['UNSTABLE_OFFSET_COMMIT', -1])
  await client.end(true)
  assert.equal(await client.fetch(), 2)
  for (const [offset, committed] of [
    [3, false],
    [4, true],
  ] as const) {
    assert.equal(await client.commitOffset(offset), 'NONE')
    await client.failOver()
    assert.deepEqual([await client.fetch(), await client.fetch(false)], ['UNSTABLE_OFFSET_COMMIT', 2])
    await client.end(committed)
  }
  assert.equal(await client.fetch(), 4)
})

test('a request outside a transaction, with an old epoch or at the wrong broker changes nothing', async () => {
  const client = await Client.start(2)
  for (const version of [0, 3]) assert.equal(await client.commitOffset(1, version), 'INVALID_TXN_STATE')
  assert.equal(await client.commitOffset(1, 4), 'TRANSACTION_ABORTABLE')
  assert.equal(await client.commitOffset(1, 5, client.producer, (client.groupCoordinator % 3) + 1), 'NOT_COORDINATOR')
  assert.equal(await client.commitOffset(1, 5, { ...client.producer, transactionalId: 'other' }), 'INVALID_PRODUCER_ID_MAPPING')
  await client.addOffsets()
  assert.equal(await client.commitOffset(2, 3), 'NONE')
  await client.end(true, 4)
  assert.equal(await client.commitOffset(3, 3), 'INVALID_TXN_STATE', 'a request that is delayed past the marker')

  const zombie = client.producer
  assert.equal(await client.commitOffset(4), 'NONE')
  await client.init()
  for (const version of [3, 5]) assert.equal(await client.commitOffset(5, version, zombie), 'INVALID_PRODUCER_EPOCH')
  assert.equal(await client.fetch(), 2)
})

test('without verification, the log still rejects an old epoch, and the coordinator keeps running', async () => {
  const client = await Client.start(3, { 'transaction.partition.verification.enable': 'false' })
  const zombie = client.producer
  assert.equal(await client.commitOffset(1), 'NONE')
  await client.end(true)
  assert.equal(await client.commitOffset(2, 3, zombie), 'INVALID_PRODUCER_EPOCH')
  const marker = { ...zombie, transactionResult: false, coordinatorEpoch: 0, topics: [{ name: OFFSETS_TOPIC, partitionIndexes: [0] }] }
  const { markers } = await ask(client.world, client.groupCoordinator, apis.writeTxnMarkers, { markers: [marker] })
  assert.equal(errorName(markers[0]?.topics[0]?.partitions[0]?.errorCode ?? -1), 'INVALID_PRODUCER_EPOCH')
  assert.equal(await client.commitOffset(2, 3, { ...zombie, producerId: -1, producerEpoch: -1 }), 'INVALID_PRODUCER_ID_MAPPING')
  assert.equal(await client.fetch(), 1)
  assert.deepEqual(
    client.world.lines.filter((line) => line.includes(' error ')),
    [],
  )
})

test('a producer of transaction version 2 continues after the level is lowered', async () => {
  const client = await Client.start(6)
  assert.equal(await client.commitOffset(1), 'NONE')
  const featureUpdates = [{ feature: 'transaction.version', maxVersionLevel: 0, upgradeType: 2 }]
  assert.equal(errorName((await ask(client.world, 1, apis.updateFeatures, { featureUpdates })).errorCode), 'NONE')
  await client.world.clock.advance(500)
  await client.end(true)
  assert.equal(await client.fetch(), 1)
  assert.equal(await client.commitOffset(2), 'NONE')
  await client.end(false)
  assert.equal(await client.commitOffset(3), 'NONE')
  await client.end(true)
  assert.equal(await client.fetch(), 3)
})

test('unknown partitions and the empty group id are rejected', async () => {
  const { world, producer, groupCoordinator } = await Client.start(4)
  const partitions = [0, 2].map((partitionIndex) => ({ partitionIndex, committedOffset: 1, committedMetadata: null }))
  const errorsOf = async (group: string) => {
    const request = { ...producer, groupId: group, topics: ['t', 'missing'].map((name) => ({ name, partitions })) }
    const { topics } = await ask(world, groupCoordinator, apis.txnOffsetCommit, request, 5)
    return topics.map((topic) => topic.partitions.map((it) => `${topic.name}-${it.partitionIndex} ${errorName(it.errorCode)}`))
  }
  const missing = ['missing-0 UNKNOWN_TOPIC_OR_PARTITION', 'missing-2 UNKNOWN_TOPIC_OR_PARTITION']
  assert.deepEqual(await errorsOf(groupId), [['t-2 UNKNOWN_TOPIC_OR_PARTITION', 't-0 NONE'], missing])
  assert.deepEqual(await errorsOf(''), [['t-2 UNKNOWN_TOPIC_OR_PARTITION', 't-0 INVALID_GROUP_ID'], missing])
})

test('version 6 commits by topic id, so an offset of a deleted topic does not reach a new topic of the same name', async () => {
  const client = await Client.start(4)
  const { world } = client
  const commit = async (topicId: Uuid, committedOffset: number) => {
    const partitions = [0, 2].map((partitionIndex) => ({ partitionIndex, committedOffset, committedMetadata: null }))
    const request = { ...client.producer, groupId, topics: [{ topicId, partitions }] }
    const { topics } = await ask(world, client.groupCoordinator, apis.txnOffsetCommit, request, 6)
    assert.deepEqual(
      topics.map((it) => it.topicId),
      [topicId],
    )
    return topics[0]?.partitions.map((it) => `${it.partitionIndex} ${errorName(it.errorCode)}`)
  }
  const deletedId = world.image().topics.byName('t')?.id ?? assert.fail('no topic')
  await ask(world, 1, apis.deleteTopics, { topicNames: ['t'], timeoutMs: 1_000 }, 5)
  const currentId = await createTopic(world, 't', 3, {}, 2)
  assert.deepEqual(await commit(currentId, 1), ['2 UNKNOWN_TOPIC_OR_PARTITION', '0 NONE'])
  assert.deepEqual(await commit(deletedId, 99), ['0 UNKNOWN_TOPIC_ID', '2 UNKNOWN_TOPIC_ID'])
  await client.end(true)
  assert.equal(await client.fetch(), 1)
})

test('compaction of the offsets topic keeps the committed offset that an aborted one follows', async () => {
  const client = await Client.start(5, {
    'log.cleaner.backoff.ms': '100',
    'log.cleaner.min.cleanable.ratio': '0',
    'log.cleaner.delete.retention.ms': '500',
    'log.roll.ms': '100',
  })
  for (const [offset, committed] of [
    [1, true],
    [2, true],
    [3, false],
  ] as const) {
    assert.equal(await client.commitOffset(offset), 'NONE')
    await client.end(committed)
  }
  // Commits for another partition roll the segments, so that the cleaner runs again and removes the expired markers.
  for (let offset = 0; offset < 4; offset += 1) {
    assert.equal(await client.commitOffset(offset, 5, client.producer, client.groupCoordinator, 1), 'NONE')
    await client.end(true)
    await client.world.clock.advance(1_000)
  }
  await client.failOver()
  const offsets = client.world.recordsOf(client.groupCoordinator, OFFSETS_TOPIC, 0).map((it) => it.offset)
  assert.deepEqual(
    offsets.filter((it) => it < 6),
    [2, 3],
    'only the second offset and its marker remain',
  )
  assert.equal(await client.fetch(), 2)
})
