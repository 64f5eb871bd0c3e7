// @tier integration
// @needs only-cpu
// @seconds 6
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId, Uuid } from '../../../base/units.ts'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import type { Peer } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { batchHeaders } from '../../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import { queueQueryField } from '../../../protocol/queues/queue-fields.ts'
import { workerClaimsField } from '../../../protocol/share-claims.ts'
import { unstartedField } from '../../../protocol/share-returns.ts'
import { deny } from '../../../network/security/acls/fixture.test.ts'
import type { RequestOf } from '../../../network/server/handlers.ts'
import { SharePartition } from '../../../coordinators/share/partition/share-partition.ts'
import { AcknowledgeType, type AcknowledgementBatch, RecordState } from '../../../coordinators/share/partition/types.ts'
import { ask, batchOf, createTopic, produceOver, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'

const { ACCEPT, RELEASE, REJECT, RENEW, GAP } = AcknowledgeType
const groupId = 'g'
const at = { topic: 't', partition: 0 }
const limit = { timeoutMs: 60_000 }
const groupResource = 32
const written = 1_700_000_000_000

type Configs = Readonly<Record<string, string>>

function range(firstOffset: number, lastOffset: number, ...acknowledgeTypes: number[]): AcknowledgementBatch {
  return { firstOffset, lastOffset, acknowledgeTypes }
}

/** A cluster with the topic `t`, whose share-partition of group `g` is initialized and starts at the earliest offset. */
class Queue {
  readonly world: ClusterWorld
  readonly topicId: Uuid

  constructor(world: ClusterWorld, topicId: Uuid) {
    this.world = world
    this.topicId = topicId
  }

  static async start(setup: { nodes?: number; broker?: Configs; topic?: Configs; group?: Configs } & ClusterWorldOptions = {}) {
    const { nodes = 1 } = setup
    const properties = {
      'share.coordinator.state.topic.num.partitions': '1',
      'share.coordinator.state.topic.replication.factor': String(nodes),
      'share.coordinator.state.topic.min.isr': '1',
      'group.share.delivery.count.limit': '5',
      'group.share.min.record.lock.duration.ms': '1000',
      ...setup.broker,
    }
    const world = new ClusterWorld(nodes, 7, properties, setup)
    await world.startAll()
    const queue = new Queue(world, await createTopic(world, 't', nodes, setup.topic))
    await queue.configure({ 'share.auto.offset.reset': 'earliest', ...setup.group })
    await queue.initialize(1, -1)
    return queue
  }

  get leader(): NodeId {
    return this.world.leaderOf('t', 0)
  }

  private get broker() {
    return this.world.node(this.leader).incarnation?.broker ?? assert.fail('the leader is down')
  }

  private get key() {
    return { groupId, topicId: this.topicId, partition: 0 }
  }

  async initialize(stateEpoch: number, startOffset: number): Promise<void> {
    const { errorCode } = await this.world.run(this.broker.sharePersister.initialize(this.key, { stateEpoch, startOffset }))
    assert.equal(errorName(errorCode), 'NONE')
  }

  async storeAccepted(firstOffset: number, lastOffset: number): Promise<void> {
    const stateBatches = [{ firstOffset, lastOffset, deliveryState: RecordState.ACKNOWLEDGED, deliveryCount: 1 }]
    const write = { stateEpoch: -1, leaderEpoch: -1, startOffset: -1, deliveryCompleteCount: lastOffset - firstOffset + 1, stateBatches }
    assert.equal(errorName((await this.world.run(this.broker.sharePersister.write(this.key, write))).errorCode), 'NONE')
  }

  /** Has the effect of deleting the group, and creating it again with an offset reset. */
  async recreate(stateEpoch: number, startOffset: number): Promise<void> {
    await this.world.run(this.broker.sharePersister.delete(this.key))
    await this.initialize(stateEpoch, startOffset)
  }

  async storedStartOffset(): Promise<number> {
    await this.world.clock.advance(100)
    return (await this.world.run(this.broker.sharePersister.readSummary(this.key))).startOffset
  }

  async configure(settings: Configs, resource = { resourceType: groupResource, resourceName: groupId }): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }))
    const resources = [{ ...resource, configs }]
    const { responses } = await ask(this.world, this.leader, apis.incrementalAlterConfigs, { resources, validateOnly: false })
    assert.equal(responses[0]?.errorMessage, null)
    await this.world.clock.advance(50)
  }

  async produce(...batches: readonly Buffer[]): Promise<void> {
    for (const batch of batches) assert.equal(errorName((await produceRaw(this.world, this.leader, at, batch)).errorCode), 'NONE')
  }

  member(memberId: string, node = this.leader): Member {
    return new Member(this, memberId, node)
  }
}

/** One share session on one connection. */
class Member {
  readonly peer: Peer
  epoch = 0
  private readonly queue: Queue
  private readonly memberId: string

  constructor(queue: Queue, memberId: string, node: NodeId) {
    this.queue = queue
    this.memberId = memberId
    this.peer = queue.world.peer(node)
  }

  /** `acquired` has one `first-last:deliveryCount` for each range, and `values` the records in those ranges. */
  async send(fields: Partial<RequestOf<'shareFetch'>> = {}, acknowledgements: readonly AcknowledgementBatch[] = []) {
    const limits = { maxWaitMs: 100, minBytes: 1, maxRecords: 500, batchSize: 500, forgottenTopicsData: [] }
    const response = await this.peer.request(apis.shareFetch, 2, { ...this.next(acknowledgements), ...limits, ...fields }, limit)
    const partition = response.responses[0]?.partitions[0]
    const ranges = partition?.acquiredRecords ?? []
    const bytes = partition?.records ?? Buffer.alloc(0)
    const batches = [...batchHeaders(bytes)]
    const values = batches
      .flatMap((it) => (it.header.isControl ? [] : decodeRecords(bytes, it.at)))
      .filter(({ offset }) => ranges.some((it) => it.firstOffset <= offset && offset <= it.lastOffset))
      .map((it) => String(it.value))
    return {
      response,
      error: errorName(response.errorCode === 0 ? (partition?.errorCode ?? 0) : response.errorCode),
      acknowledgeError: errorName(partition?.acknowledgeErrorCode ?? 0),
      leaderId: partition?.currentLeader.leaderId,
      acquired: ranges.map((it) => `${it.firstOffset}-${it.lastOffset}:${it.deliveryCount}`).join(' '),
      batches: batches.map((it) => it.header.baseOffset),
      sizeBytes: bytes.length,
      values,
    }
  }

  fetch(...args: Parameters<Member['send']>) {
    return this.queue.world.run(this.send(...args), limit.timeoutMs)
  }

  async acquire(...args: Parameters<Member['send']>): Promise<string> {
    const { error, acknowledgeError, acquired } = await this.fetch(...args)
    assert.deepEqual([error, acknowledgeError], ['NONE', 'NONE'])
    return acquired
  }

  async acknowledge(batches: readonly AcknowledgementBatch[], fields: Partial<RequestOf<'shareAcknowledge'>> = {}): Promise<string> {
    const request = this.peer.request(apis.shareAcknowledge, 2, { ...this.next(batches), ...fields }, limit)
    const { errorCode, responses } = await this.queue.world.run(request)
    return errorName(errorCode === 0 ? (responses[0]?.partitions[0]?.errorCode ?? -1) : errorCode)
  }

  next(acknowledgementBatches: readonly AcknowledgementBatch[]) {
    const topics = [{ topicId: this.queue.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    this.epoch += 1
    return { groupId, memberId: this.memberId, shareSessionEpoch: this.epoch - 1, topics }
  }
}

test('members share a partition, and only released records are delivered again', async () => {
  const queue = await Queue.start()
  await queue.produce(batchOf('a', 'b', 'c'), batchOf('d', 'e'), batchOf('f'), batchOf('g', 'h'))
  const [first, second] = [queue.member('1'), queue.member('2')]
  const whole = await first.fetch({ maxRecords: 2, maxWaitMs: 0 })
  assert.deepEqual([whole.acquired, whole.batches], ['0-2:1', [0]])
  assert.equal(await second.acquire({ maxRecords: 1, shareAcquireMode: 1, maxWaitMs: 0 }), '3-3:1')
  assert.equal(await second.acknowledge([range(0, 0, ACCEPT)]), 'INVALID_RECORD_STATE')
  assert.equal((await second.fetch({ maxRecords: 2, shareAcquireMode: 1 })).values.join(), 'e,f')
  assert.equal(await first.acknowledge([range(0, 2, ACCEPT, RELEASE, REJECT)]), 'NONE')
  const scattered = await second.fetch({}, [range(3, 5, ACCEPT)])
  assert.deepEqual([scattered.acquired, scattered.batches, scattered.values], ['1-1:2 6-7:1', [0, 6], ['b', 'g', 'h']])
  assert.equal(await queue.storedStartOffset(), 1)
})

test('a refused acknowledgement names no leader, in either API', async () => {
  const queue = await Queue.start()
  await queue.produce(batchOf('a'))
  const member = queue.member('1')
  assert.equal(await queue.member('2').acquire(), '0-0:1')
  await member.fetch()
  const late = [range(0, 0, ACCEPT)]
  const withFetch = (await member.fetch({}, late)).response.responses[0]?.partitions[0]
  const alone = (await queue.world.run(member.peer.request(apis.shareAcknowledge, 2, member.next(late), limit))).responses[0]?.partitions[0]
  const refused = [ErrorCode.INVALID_RECORD_STATE, { leaderId: -1, leaderEpoch: -1 }]
  assert.deepEqual([withFetch?.acknowledgeErrorCode, withFetch?.currentLeader], refused)
  assert.deepEqual([alone?.errorCode, alone?.currentLeader], refused)
})

test('a waiting fetch gets new records once it has minBytes, and those of a member that closes or disconnects', async () => {
  const queue = await Queue.start()
  const { world } = queue
  const [first, second, third] = [queue.member('1'), queue.member('2'), queue.member('3')]
  const waiting = first.send({ maxWaitMs: 50_000, minBytes: 100 })
  await world.clock.advance(100)
  await queue.produce(batchOf('a'), batchOf('b'))
  assert.equal((await world.run(waiting, 1_000)).acquired, '0-1:1')
  const afterClose = second.send({ maxWaitMs: 50_000 })
  assert.equal(await first.acknowledge([range(0, 0, ACCEPT)], { shareSessionEpoch: -1 }), 'NONE')
  assert.equal((await world.run(afterClose, 1_000)).acquired, '1-1:2')
  const afterDisconnect = third.send({ maxWaitMs: 50_000 })
  second.peer.close()
  assert.equal((await world.run(afterDisconnect, 1_000)).acquired, '1-1:3')
  assert.equal((await first.fetch()).error, 'SHARE_SESSION_NOT_FOUND')
})

test('a lock expires unless it is renewed, and changed group configs apply to a loaded share-partition', async () => {
  const queue = await Queue.start({ group: { 'share.record.lock.duration.ms': '2000' } })
  await queue.produce(batchOf('a', 'b'))
  const [first, second] = [queue.member('1'), queue.member('2')]
  assert.equal((await first.fetch()).response.acquisitionLockTimeoutMs, 2_000)
  await queue.world.clock.advance(1_500)
  assert.equal(await first.acknowledge([range(0, 0, RENEW)]), 'INVALID_REQUEST')
  assert.equal(await first.acknowledge([range(0, 0, RENEW)], { isRenewAck: true }), 'NONE')
  assert.equal(await second.acquire({ maxWaitMs: 5_000 }), '1-1:2')
  await queue.configure({ 'share.delivery.count.limit': '2', 'share.renew.acknowledge.enable': 'false' })
  assert.equal(await first.acknowledge([range(0, 0, RENEW)], { isRenewAck: true }), 'INVALID_RECORD_STATE')
  assert.equal(await first.acknowledge([range(0, 0, ACCEPT)]), 'NONE')
  assert.equal(await first.acquire({ maxWaitMs: 3_000 }), '')
  assert.equal(await queue.storedStartOffset(), 2)
})

test('share.auto.offset.reset chooses the first offset, which is stored before any delivery', async () => {
  const queue = await Queue.start()
  const now = queue.world.node(1).clock.wall()
  await queue.produce(
    ...[3, 1].map((hours) => buildBatch({ timestamp: Math.floor(now) - hours * 3_600_000 }, [{ value: Buffer.from('x') }])),
  )
  const expected = { earliest: 0, 'by_duration:PT1H30M': 1, 'by_duration:PT0.5S': 2, 'by_duration:P99999999D': 0, latest: 2 }
  for (const [index, [reset, offset]] of Object.entries(expected).entries()) {
    await queue.configure({ 'share.auto.offset.reset': reset })
    await queue.initialize(index + 2, -1)
    await queue.member(reset).acquire()
    assert.equal(await queue.storedStartOffset(), offset, reset)
  }
})

test('altered offsets take effect although the session of an expired member is still open', async () => {
  const queue = await Queue.start()
  await queue.produce(batchOf('a', 'b', 'c'))
  const expired = queue.member('1')
  await expired.acquire()
  assert.equal(await expired.acknowledge([range(0, 2, ACCEPT)]), 'NONE')
  await queue.initialize(2, 1)
  assert.deepEqual((await queue.member('2').fetch()).values, ['b', 'c'])
})

test('a start offset past the end of the log moves to the end', async () => {
  const queue = await Queue.start()
  await queue.produce(batchOf('old'))
  await queue.initialize(2, 1000)
  const member = queue.member('1')
  assert.equal(await member.acquire(), '')
  await queue.produce(batchOf('new'))
  assert.deepEqual((await member.fetch()).values, ['new'])
  assert.equal(await member.acknowledge([range(1, 1, ACCEPT)]), 'NONE')
  assert.equal(await queue.storedStartOffset(), 2)
})

test('a start offset past the end of a recreated topic moves to the end too', async () => {
  const { world } = await Queue.start()
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: 't' }], timeoutMs: 5_000 })
  const queue = new Queue(world, await createTopic(world, 't', 1))
  await queue.produce(batchOf('old'))
  await queue.initialize(1, 1000)
  const member = queue.member('1')
  assert.equal(await member.acquire(), '')
  await queue.produce(batchOf('new'))
  assert.deepEqual((await member.fetch()).values, ['new'])
})

test('the state of truncated offsets does not hide the records of a new leader', async () => {
  const queue = await Queue.start({ nodes: 3 })
  await queue.produce(batchOf('a', 'b'))
  const { world, leader } = queue
  world.kill(leader)
  await world.until(() => ![-1, leader].includes(queue.leader), 10_000)
  await world.clock.advance(100)
  await queue.produce(batchOf('c'))
  await queue.initialize(2, 5)
  assert.deepEqual((await queue.member('1').fetch()).values, ['c'])
  await queue.initialize(3, 1)
  await queue.storeAccepted(2, 4)
  assert.deepEqual((await queue.member('2').fetch()).values, ['b', 'c'])
})

test('a group that is created again with the same state epoch does not continue at the old start offset', async () => {
  const queue = await Queue.start()
  await queue.produce(batchOf('a', 'b'))
  const expired = queue.member('1')
  await expired.acquire()
  assert.equal(await expired.acknowledge([range(0, 1, ACCEPT)]), 'NONE')
  await queue.recreate(1, 0)
  assert.deepEqual((await queue.member('2').fetch()).values, ['a', 'b'])
})

test('an expired member of a deleted group cannot make a new group with the same id skip records', async () => {
  const queue = await Queue.start({ broker: { 'offsets.topic.num.partitions': '1', 'offsets.topic.replication.factor': '1' } })
  const { world } = queue
  await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: [groupId] })
  const topics = [{ topicName: 't', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
  const create = async () => assert.equal((await ask(world, 1, apis.alterShareGroupOffsets, { groupId, topics })).errorCode, 0)
  await queue.produce(batchOf('a', 'b'))
  await create()
  const expired = queue.member('1')
  assert.equal(await expired.acquire(), '0-1:1')
  assert.equal((await ask(world, 1, apis.deleteGroups, { groupsNames: [groupId] })).results[0]?.errorCode, 0)
  await create()
  assert.equal(await expired.acknowledge([range(0, 1, ACCEPT)]), 'NOT_LEADER_OR_FOLLOWER')
  assert.deepEqual((await queue.member('2').fetch()).values, ['a', 'b'])
})

test('a held dead letter of a deleted group does not move the start offset of a new group with the same id', async () => {
  const queue = await Queue.start({ group: { 'errors.deadletterqueue.topic.name': 'dlq.t' } })
  await queue.produce(batchOf('a', 'b', 'c'))
  const member = queue.member('1')
  await member.acquire()
  assert.equal(await member.acknowledge([range(0, 2, REJECT, ACCEPT, ACCEPT)], { shareSessionEpoch: -1 }), 'NONE')
  await queue.recreate(1, 0)
  await createTopic(queue.world, 'dlq.t', 1, { 'errors.deadletterqueue.group.enable': 'true' })
  await queue.world.until(() => queue.world.recordsOf(1, 'dlq.t', 0).length === 1, 10_000)
  assert.equal(await queue.storedStartOffset(), 0)
  assert.deepEqual((await queue.member('2').fetch()).values, ['a', 'b', 'c'])
})

test("a dead letter has the broker's reason if its last attempt had no outcome", async () => {
  const queue = await Queue.start({
    group: { 'errors.deadletterqueue.topic.name': 'dlq.t', 'share.delivery.count.limit': '2', 'share.record.lock.duration.ms': '2000' },
  })
  const { world } = queue
  await createTopic(world, 'dlq.t', 1, { 'errors.deadletterqueue.group.enable': 'true' })
  for (const [offset, reason] of ['lock expired', 'connection to the worker was lost', 'closed its session'].entries()) {
    await queue.produce(batchOf('a'))
    const member = queue.member(String(offset))
    await member.acquire()
    await member.acknowledge([range(offset, offset, RELEASE)])
    await member.acquire()
    if (offset === 1) member.peer.close()
    if (offset === 2) await member.acknowledge([], { shareSessionEpoch: -1 })
    await world.until(() => world.recordsOf(1, 'dlq.t', 0).length > offset, 10_000)
    assert.match(String(world.recordsOf(1, 'dlq.t', 0)[offset]?.headers.at(-1)?.value), new RegExp(reason))
  }
})

test('a group starts by time in remote storage, and a dead letter copies its record from there', async () => {
  const queue = await Queue.start({
    broker: {
      'remote.log.storage.system.enable': 'true',
      'odradek.remote.storage.url': 'file:///bucket',
      'remote.log.manager.task.interval.ms': '500',
    },
    topic: { 'remote.storage.enable': 'true', 'local.retention.ms': '1' },
    group: {
      'share.auto.offset.reset': 'by_duration:PT1H',
      'errors.deadletterqueue.topic.name': 'dlq.t',
      'errors.deadletterqueue.copy.record.enable': 'true',
    },
  })
  const { world } = queue
  await createTopic(world, 'dlq.t', 1, { 'errors.deadletterqueue.group.enable': 'true' })
  await queue.produce(buildBatch({ timestamp: written - 7_200_000 }, [{ value: null }]), batchOf('a'))
  await world.until(() => world.recordsOf(1, 't', 0).length === 0, 60_000)
  await queue.produce(batchOf('b'))
  await world.until(() => world.recordsOf(1, 't', 0).length === 0, 60_000)
  world.bucket.latencyMs = 200
  const member = queue.member('1')
  for (const value of ['a', 'b']) assert.deepEqual((await member.fetch({ maxWaitMs: 5_000 })).values, [value])
  assert.equal(await member.acknowledge([range(1, 2, ACCEPT, REJECT)]), 'NONE')
  await world.until(() => world.recordsOf(1, 'dlq.t', 0).length === 1, 10_000)
  assert.equal(String(world.recordsOf(1, 'dlq.t', 0)[0]?.value), 'b')
})

test('archived remote records fail a fetch and a start by time, and are delivered after they are restored', async () => {
  for (const reset of ['earliest', 'by_duration:PT1H']) {
    const queue = await Queue.start({
      broker: {
        'remote.log.storage.system.enable': 'true',
        'odradek.remote.storage.url': 'file:///bucket',
        'remote.log.manager.task.interval.ms': '500',
      },
      topic: { 'remote.storage.enable': 'true', 'local.retention.ms': '1' },
      group: { 'share.auto.offset.reset': reset },
    })
    const { world } = queue
    await queue.produce(batchOf('a'))
    await world.until(() => world.recordsOf(1, 't', 0).length === 0, 60_000)
    world.bucket.fault = ({ key }) => (key.endsWith('.log') ? { problem: 'archived' } : null)
    const member = queue.member('1')
    assert.equal((await member.fetch({ maxWaitMs: 9_000 })).error, 'CORRUPT_MESSAGE')
    world.bucket.fault = () => null
    await world.clock.advance(3_000)
    // The simulator overwrites a buffer once it is sent, which must not affect the cached records.
    for (const acquired of ['0-0:1', '0-0:2']) {
      const delivery = await member.fetch({ maxWaitMs: 5_000 })
      assert.deepEqual([delivery.values, delivery.acquired], [['a'], acquired])
      assert.equal(await member.acknowledge([range(0, 0, RELEASE)]), 'NONE')
    }
  }
})

test('offsets that compaction removed do not hold the start offset back, even if they were in flight', async () => {
  const broker = { 'log.cleaner.backoff.ms': '500', 'log.cleaner.min.cleanable.ratio': '0.01', 'log.roll.ms': '1000' }
  const queue = await Queue.start({ broker, topic: { 'cleanup.policy': 'compact' } })
  const keyed = (timestamp: number, ...texts: string[]): Buffer =>
    buildBatch(
      { timestamp },
      texts.map((text) => ({ key: Buffer.from(text.charAt(0)), value: Buffer.from(text) })),
    )
  await queue.produce(keyed(written, 'a0'), keyed(written, 'b1', 'a2'), keyed(written, 'c3'), keyed(written, 'c4', 'a5'))
  const member = queue.member('1')
  assert.equal(await member.acquire({ maxRecords: 2 }), '0-2:1')
  assert.equal(await member.acknowledge([range(0, 2, RELEASE)]), 'NONE')
  await queue.produce(keyed(written + 5_000, 'z6'))
  await queue.world.clock.advance(8_000)
  const { values, response } = await member.fetch()
  assert.deepEqual(values, ['b1', 'c4', 'a5'])
  const acquired = response.responses[0]?.partitions[0]?.acquiredRecords ?? []
  assert.equal(await member.acknowledge(acquired.map((it) => range(it.firstOffset, it.lastOffset, ACCEPT))), 'NONE')
  assert.equal(await queue.storedStartOffset(), 6)
  assert.deepEqual((await member.fetch()).values, ['z6'])
})

test('after retention, delivery continues at the log start offset, and a holder can still acknowledge', async () => {
  const broker = { 'log.retention.check.interval.ms': '500' }
  const queue = await Queue.start({ broker, topic: { 'retention.ms': '3000', 'message.timestamp.type': 'LogAppendTime' } })
  await queue.produce(batchOf('a'), batchOf('b'), batchOf('c'))
  const member = queue.member('1')
  assert.equal(await member.acquire({ maxRecords: 2 }), '0-1:1')
  await queue.world.clock.advance(8_000)
  await queue.produce(batchOf('d'))
  const { acquired, acknowledgeError, values } = await member.fetch({}, [range(0, 1, ACCEPT, RELEASE)])
  assert.deepEqual([acknowledgeError, acquired, values], ['NONE', '3-3:1', ['d']])
  assert.equal(await queue.storedStartOffset(), 3)
})

test('deleting the topic completes a waiting fetch, and a new topic of the same name starts empty', async () => {
  const queue = await Queue.start()
  const { world } = queue
  await queue.produce(batchOf('a'))
  const [holder, waiter] = [queue.member('1'), queue.member('2')]
  await holder.acquire()
  const waiting = waiter.send({ maxWaitMs: 50_000 })
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: null, topicId: queue.topicId }], timeoutMs: 5_000 })
  assert.equal((await world.run(waiting, 1_000)).error, 'UNKNOWN_TOPIC_ID')
  assert.equal(await holder.acknowledge([range(0, 0, ACCEPT)]), 'UNKNOWN_TOPIC_ID')
  const recreated = new Queue(world, await createTopic(world, 't', 1))
  await recreated.initialize(1, -1)
  await recreated.produce(batchOf('new'))
  assert.deepEqual((await recreated.member('1').fetch()).values, ['new'])
})

/** Writes transactional records and markers to a broker that does not verify them. */
function transactionsOf({ world }: Queue, timestamp: number) {
  const transactional = async (producerId: number, value: string): Promise<void> => {
    const header = { timestamp, producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    const topicData = [{ name: 't', partitionData: [{ index: 0, records: buildBatch(header, [{ value: Buffer.from(value) }]) }] }]
    const { responses } = await ask(world, 1, apis.produce, { transactionalId: 'tx', acks: -1, timeoutMs: 1_000, topicData }, 11)
    assert.equal(errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1), 'NONE')
  }
  const end = (producerId: number, transactionResult: boolean) => {
    const marker = { producerId, producerEpoch: 0, transactionResult, coordinatorEpoch: 0, topics: [{ name: 't', partitionIndexes: [0] }] }
    return ask(world, 1, apis.writeTxnMarkers, { markers: [marker] }, 1)
  }
  return { transactional, end }
}

test('a group with a dead-letter topic acquires no transaction marker', async () => {
  const broker = { 'transaction.partition.verification.enable': 'false' }
  const queue = await Queue.start({ broker, group: { [deadLetterKeys.topicName]: 'dlq.t' } })
  const { transactional, end } = transactionsOf(queue, written)
  await transactional(1, 'job')
  await end(1, true)
  const member = queue.member('1')
  assert.equal(await member.acquire(), '0-0:1')
  assert.equal(await member.acknowledge([range(0, 0, ACCEPT)]), 'NONE')
  assert.equal(await queue.storedStartOffset(), 2)
})

test('state writes that keep failing are logged once with their reason, and succeed when the cause is gone', async () => {
  const queue = await Queue.start()
  const stateTopic = { resourceType: 2, resourceName: '__share_group_state' }
  await queue.configure({ 'max.message.bytes': '1000' }, stateTopic)
  await queue.produce(batchOf(...Array<string>(100).fill('job')))
  const member = queue.member('1')
  await member.acquire()
  const outcomes = Array.from({ length: 100 }, (_, index) => (index % 2 === 0 ? ACCEPT : RELEASE))
  assert.equal(await member.acknowledge([range(0, 99, ...outcomes)]), 'UNKNOWN_SERVER_ERROR')
  for (const count of [0, 1]) {
    await queue.world.clock.advance(6_000)
    assert.equal(queue.world.lines.filter((it) => /Failed to write the state .* t-0 .*max.message.bytes/.test(it)).length, count)
  }
  await queue.configure({ 'max.message.bytes': '100000' }, stateTopic)
  assert.equal(await queue.storedStartOffset(), 1)
})

test('a broken invariant stores nothing, and the session continues from the stored state', async (t) => {
  const queue = await Queue.start({ allowsContainedErrors: true })
  await queue.produce(batchOf('a', 'b'))
  const member = queue.member('1')
  await member.acquire()
  t.mock.method(SharePartition.prototype, 'takeWrite', () => assert.fail('injected bug'), { times: 1 })
  assert.equal(await member.acknowledge([range(0, 1, ACCEPT)]), 'NOT_LEADER_OR_FOLLOWER')
  assert.equal(await member.acquire(), '0-1:1')
  assert.equal(queue.world.lines.filter((it) => it.includes('injected bug')).length, 1)
})

test('read_committed waits for an open transaction, and never sends aborted records', async () => {
  const broker = { 'transaction.partition.verification.enable': 'false' }
  const queue = await Queue.start({ broker, group: { 'share.isolation.level': 'read_committed' } })
  const { transactional, end } = transactionsOf(queue, written)
  await queue.produce(batchOf('plain'))
  await transactional(1, 'aborted')
  await transactional(2, 'committed')
  const member = queue.member('1')
  assert.deepEqual((await member.fetch()).values, ['plain'])
  await end(1, false)
  assert.equal(await member.acquire(), '')
  await end(2, true)
  const { acquired, batches, values } = await member.fetch()
  assert.deepEqual([acquired, batches, values], ['2-4:1', [2, 3, 4], ['committed']])
  assert.equal(await member.acknowledge([range(0, 0, ACCEPT), range(2, 4, ACCEPT, GAP, GAP)]), 'NONE')
  assert.equal(await queue.storedStartOffset(), 5)
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: a new leader delivers every record that was not accepted, and the old one names it`, async () => {
    const queue = await Queue.start({ nodes: 3, quorum, group: { 'share.auto.offset.reset': 'latest' } })
    const { world, leader } = queue
    await queue.produce(batchOf('before'))
    const member = queue.member('1')
    assert.equal(await member.acquire(), '')
    await queue.produce(batchOf('held', 'accepted', 'released', 'rejected'))
    assert.equal(await member.acquire(), '1-4:1')
    assert.equal(await member.acknowledge([range(2, 4, ACCEPT, RELEASE, REJECT)]), 'NONE')
    world.kill(leader)
    await world.until(() => ![-1, leader].includes(queue.leader), 10_000)
    await world.clock.advance(100)
    const { acquired, values } = await queue.member('1').fetch({ maxWaitMs: 5_000 })
    assert.deepEqual([acquired, values], ['1-1:1 3-3:2', ['held', 'released']])
    world.start(leader)
    await world.untilAllServe()
    const { error, leaderId, response } = await queue.member('1', leader).fetch({ maxWaitMs: 50_000 })
    assert.deepEqual(
      [error, leaderId, response.nodeEndpoints.map((it) => it.nodeId)],
      ['NOT_LEADER_OR_FOLLOWER', queue.leader, [queue.leader]],
    )
  })
}

test('an isolated leader stops delivering when its lease ends', async () => {
  const queue = await Queue.start({ nodes: 3 })
  const { world, leader } = queue
  await queue.produce(batchOf('a'), batchOf('b'))
  const member = queue.member('1')
  assert.equal(await member.acquire({ maxRecords: 1 }), '0-0:1')
  for (const id of [1, 2, 3]) if (id !== leader) world.freeze(id)
  await world.clock.advance(4_000)
  assert.equal((await member.fetch()).acquired, '')
})

test('the partitions of a session take turns, and share the limits of one response', async () => {
  const { world } = await Queue.start()
  const topicId = await createTopic(world, 'wide', 1, {}, 3)
  const { sharePersister } = world.node(1).incarnation?.broker ?? assert.fail('the broker is down')
  for (const partition of [0, 1, 2]) {
    await world.run(sharePersister.initialize({ groupId, topicId, partition }, { stateEpoch: 1, startOffset: 0 }))
    for (const value of ['a', 'b', 'c']) await produceRaw(world, 1, { topic: 'wide', partition }, batchOf(value))
  }
  const member = new Queue(world, topicId).member('1')
  const partitions = [0, 1, 2, 9].map((partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] }))
  const fetch = async (fields: Partial<RequestOf<'shareFetch'>>) => {
    const { response } = await member.fetch({ topics: [], ...fields })
    return response.responses[0]?.partitions.map((it) => `${it.partitionIndex} ${errorName(it.errorCode)} ${it.records?.length ?? 0}`)
  }
  const size = batchOf('a').length
  const unknown = '9 UNKNOWN_TOPIC_OR_PARTITION 0'
  assert.deepEqual(await fetch({ topics: [{ topicId, partitions }], maxBytes: 1 }), [`0 NONE ${size}`, '1 NONE 0', '2 NONE 0', unknown])
  const forgottenTopicsData = [{ topicId, partitions: [9] }]
  assert.deepEqual(await fetch({ forgottenTopicsData, maxRecords: 4 }), [`1 NONE ${3 * size}`, `2 NONE ${size}`])
  assert.deepEqual(await fetch({ maxBytes: 3 * size }), [`0 NONE ${2 * size}`, `2 NONE ${size}`])
})

test('at share.version 0, sessions end and both APIs are refused', async () => {
  const queue = await Queue.start()
  await queue.produce(batchOf('a'))
  const member = queue.member('1')
  await member.acquire()
  const setLevel = async (maxVersionLevel: number, upgradeType: number): Promise<void> => {
    const featureUpdates = [{ feature: 'share.version', maxVersionLevel, upgradeType }]
    assert.equal(errorName((await ask(queue.world, 1, apis.updateFeatures, { featureUpdates })).errorCode), 'NONE')
    await queue.world.clock.advance(100)
  }
  await setLevel(0, 2)
  assert.deepEqual([(await member.fetch()).error, await member.acknowledge([])], ['UNSUPPORTED_VERSION', 'UNSUPPORTED_VERSION'])
  await setLevel(1, 1)
  assert.equal((await member.fetch()).error, 'SHARE_SESSION_NOT_FOUND')
  assert.equal(await queue.member('2').acquire(), '0-0:2')
})

test('the session limit and invalid requests are refused', async () => {
  const queue = await Queue.start({ broker: { 'group.share.max.share.sessions': '1' } })
  const member = queue.member('1')
  await member.acquire()
  assert.equal((await queue.member('2').fetch()).error, 'SHARE_SESSION_LIMIT_REACHED')
  assert.equal((await member.fetch({ shareSessionEpoch: 7 })).error, 'INVALID_SHARE_SESSION_EPOCH')
  for (const fields of [{ memberId: '' }, { groupId: null }, { shareAcquireMode: 2 }, { isRenewAck: true }])
    assert.equal((await member.fetch(fields)).error, 'INVALID_REQUEST')
  assert.equal((await member.fetch({ shareSessionEpoch: 0 }, [range(0, 0, ACCEPT)])).error, 'INVALID_REQUEST')
  member.peer.close()
  await queue.world.clock.advance(10)
  assert.equal((await queue.member('2').fetch()).error, 'NONE')
})

test('both APIs need READ on the group and on the topic, also within a session', async () => {
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const queue = await Queue.start({ broker: { 'authorizer.class.name': authorizer, 'allow.everyone.if.no.acl.found': 'true' } })
  await queue.produce(batchOf('a'), batchOf('b'))
  const member = queue.member('1')
  assert.equal(await member.acquire({ maxRecords: 1 }), '0-0:1')
  for (const [acl, denied] of [
    [deny('READ', 'Topic', 't'), 'TOPIC_AUTHORIZATION_FAILED'],
    [deny('READ', 'Group', groupId), 'GROUP_AUTHORIZATION_FAILED'],
  ] as const) {
    await ask(queue.world, 1, apis.createAcls, {
      creations: [{ ...acl, resourcePatternType: acl.patternType, principal: 'User:ANONYMOUS' }],
    })
    const { error, sizeBytes } = await member.fetch({}, [range(0, 0, ACCEPT)])
    assert.deepEqual([error, sizeBytes, await member.acknowledge([range(0, 0, ACCEPT)])], [denied, 0, denied])
    assert.equal(await queue.storedStartOffset(), 0)
  }
})

test('consumer_byte_rate limits a member without costing it a delivery', async () => {
  const queue = await Queue.start({ broker: { 'quota.window.num': '3' } })
  const { world } = queue
  const producer = world.peer(1)
  await world.run(Promise.all(Array.from({ length: 100 }, () => produceOver(producer, at, batchOf('x'.repeat(2_000))))))
  const entries = [
    { entity: [{ entityType: 'user', entityName: null }], ops: [{ key: 'consumer_byte_rate', value: 10_000, remove: false }] },
  ]
  await ask(world, 1, apis.alterClientQuotas, { entries, validateOnly: false })
  const member = queue.member('1')
  const from = world.clock.mono()
  let [records, bytes, throttled] = [0, 0, 0]
  for (let fetches = 0; records < 100 && fetches < 200; fetches += 1) {
    const { acquired, values, sizeBytes, response } = await member.fetch({ maxRecords: 2 })
    assert.match(acquired, new RegExp(`^(${records}-\\d+:1)?$`))
    records += values.length
    bytes += sizeBytes
    if (response.throttleTimeMs > 0) throttled += 1
  }
  const rate = (bytes * 1000) / (world.clock.mono() - from)
  assert.ok(records === 100 && throttled > 0 && Math.abs(rate / 10_000 - 1) < 0.15, `${records} records at ${rate} bytes per second`)
})

const backoffKey = 'odradek.share.retry.backoff.ms'
const delayKey = 'odradek.share.delivery.delay.ms'

function jobs(count: number, timestamp = written): Buffer {
  return buildBatch(
    { timestamp },
    Array.from({ length: count }, (_unused, index) => ({ value: Buffer.from(`job ${index}`) })),
  )
}

/** The ranges that one waiting fetch acquires, and the whole seconds from `start` until its response. */
async function timedFetch(queue: Queue, member: Member, start: number): Promise<[string, number]> {
  const acquired = await member.acquire({ maxWaitMs: 55_000 })
  return [acquired, Math.floor((queue.world.clock.mono() - start) / 1_000)]
}

test('while one job waits for a minute, 100,000 later jobs of its partition complete', async () => {
  const queue = await Queue.start({ group: { [backoffKey]: '60000', 'odradek.share.retry.backoff.max.ms': '60000' } })
  await queue.produce(jobs(1), ...Array<Buffer>(50).fill(jobs(2_000)))
  const member = queue.member('1')
  assert.equal(await member.acquire({ maxRecords: 1 }), '0-0:1')
  const start = queue.world.clock.mono()
  assert.equal(await member.acknowledge([range(0, 0, RELEASE)]), 'NONE')
  for (let first = 1; first <= 100_000; first += 2_000) {
    assert.equal(await member.acquire(), `${first}-${first + 1_999}:1`)
    assert.equal(await member.acknowledge([range(first, first + 1_999, ACCEPT)]), 'NONE')
  }
  await queue.world.clock.advance(10_000)
  assert.deepEqual(await timedFetch(queue, member, start), ['0-0:2', 60])
  assert.equal(await member.acknowledge([range(0, 0, ACCEPT)]), 'NONE')
  assert.equal(await queue.storedStartOffset(), 100_001)
})

test('a back-off starts again on a new leader, but not for each new session', async () => {
  const queue = await Queue.start({ nodes: 3, group: { [backoffKey]: '4000', 'odradek.share.retry.backoff.max.ms': '0' } })
  const { world } = queue
  await queue.produce(jobs(2))
  const first = queue.member('1')
  await first.acquire()
  assert.equal(await first.acknowledge([range(0, 1, RELEASE, ACCEPT)]), 'NONE')
  const previous = queue.leader
  world.kill(previous)
  await world.until(() => ![-1, previous].includes(queue.leader), 10_000)
  await world.clock.advance(1_000)
  const start = world.clock.mono()
  for (const memberId of ['2', '3', '4']) {
    const member = queue.member(memberId)
    assert.equal(await member.acquire({ maxWaitMs: 1_000 }), '')
    await member.acknowledge([], { shareSessionEpoch: -1 })
  }
  assert.deepEqual(await timedFetch(queue, queue.member('5'), start), ['0-0:2', 4])
})

test('a back-off outlasts the only member, and a closed session or an unstarted record causes none', async () => {
  const queue = await Queue.start({ group: { [backoffKey]: '4000', 'odradek.share.retry.backoff.max.ms': '0' } })
  const { clock } = queue.world
  await queue.produce(jobs(1))
  const [first, second, third] = [queue.member('1'), queue.member('2'), queue.member('3')]
  await first.acquire()
  const start = clock.mono()
  first.peer.close()
  await clock.advance(1_000)
  assert.deepEqual(await timedFetch(queue, second, start), ['0-0:2', 4])
  await second.acknowledge([], { shareSessionEpoch: -1 })
  await clock.advance(100)
  assert.equal(await third.acquire(), '0-0:3')
  assert.equal(await third.acknowledge([range(0, 0, RELEASE)], unstartedField.write({})), 'NONE')
  assert.equal(await third.acquire(), '0-0:3')
  const waiting = queue.member('4').send({ maxWaitMs: 50_000 })
  await clock.advance(100)
  await third.acknowledge([], { shareSessionEpoch: -1, ...unstartedField.write({}) })
  assert.equal((await queue.world.run(waiting, 1_000)).acquired, '0-0:3')
})

test('a delay counts from the timestamp, or from the arrival if the timestamp is later or missing', async () => {
  const queue = await Queue.start({ topic: { [delayKey]: '10000' } })
  const { clock } = queue.world
  const [start, now] = [clock.mono(), Math.floor(queue.world.node(1).clock.wall())]
  await queue.produce(...[now + 3_000_000, now - 60_000, now - 6_500, -1].map((timestamp) => jobs(1, timestamp)))
  await clock.advance(2_000)
  const member = queue.member('1')
  assert.deepEqual(await timedFetch(queue, member, start), ['1-1:1', 2])
  assert.deepEqual(await timedFetch(queue, member, start), ['2-2:1', 3])
  await clock.advance(start + 9_900 - clock.mono())
  assert.equal(await member.acquire({ maxWaitMs: 0 }), '')
  await clock.advance(500)
  assert.equal(await member.acquire({ maxWaitMs: 0 }), '0-0:1 3-3:1')

  await queue.produce(jobs(1, now + 10_000))
  const waiting = member.send({ maxWaitMs: 50_000 })
  await clock.advance(1_000)
  await queue.configure({ [delayKey]: '0' }, { resourceType: 2, resourceName: 't' })
  assert.equal((await queue.world.run(waiting, 1_000)).acquired, '4-4:1')
})

test('a delayed transactional record waits for its delay and its commit, and an aborted one is never sent', async () => {
  const broker = { 'transaction.partition.verification.enable': 'false' }
  const queue = await Queue.start({ broker, group: { 'share.isolation.level': 'read_committed' }, topic: { [delayKey]: '10000' } })
  const { transactional, end } = transactionsOf(queue, Math.floor(queue.world.node(1).clock.wall()))
  const member = queue.member('1')
  const valuesAfter = async (ms: number) => {
    await queue.world.clock.advance(ms)
    return (await member.fetch({ maxWaitMs: 100 })).values
  }
  await transactional(1, 'aborted')
  await transactional(2, 'committed')
  await end(1, false)
  await end(2, true)
  await transactional(3, 'open')
  assert.deepEqual([await valuesAfter(0), await valuesAfter(8_000), await valuesAfter(3_000)], [[], [], ['committed']])
  await end(3, true)
  assert.deepEqual(await valuesAfter(0), ['open'])
})

test('a response has only the acquired records of a large batch', async () => {
  const queue = await Queue.start()
  await queue.produce(jobs(600), jobs(400))
  const member = queue.member('1')
  const few = { shareAcquireMode: 1, maxRecords: 2 }
  assert.deepEqual((await member.fetch(few)).values, ['job 0', 'job 1'])
  await member.fetch({ ...few, maxRecords: 597 })
  const { values, batches, sizeBytes } = await member.fetch(few)
  assert.deepEqual(
    [values, batches],
    [
      ['job 599', 'job 0'],
      [0, 600],
    ],
  )
  assert.ok(sizeBytes < 200)
})

test('a fetch of retries from many compressed batches decompresses only a few of them', async () => {
  const queue = await Queue.start()
  const records = Array.from({ length: 10 }, () => ({ value: Buffer.alloc(150_000) }))
  const firstOffsets = [0, 10, 20, 30, 40, 50]
  await queue.produce(
    ...firstOffsets.map(() => buildBatch({ timestamp: written, codec: 'lz4' }, records.with(0, { value: Buffer.from('a') }))),
  )
  const member = queue.member('1')
  assert.equal(await member.acquire(), '0-59:1')
  // The batches in the cache cost nothing, so the second fetch trims more.
  for (const trimmedCount of [2, 4]) {
    assert.equal(await member.acknowledge(firstOffsets.map((it) => range(it, it, RELEASE))), 'NONE')
    const { response, values } = await member.fetch()
    const batches = [...batchHeaders(response.responses[0]?.partitions[0]?.records ?? Buffer.alloc(0))]
    assert.deepEqual([values.join(''), batches.filter((it) => it.header.recordCount === 1).length], ['aaaaaa', trimmedCount])
  }
})

test('a claim stores no start offset while its worker waits for the queue', async () => {
  const queue = await Queue.start({ group: { 'share.auto.offset.reset': 'latest' } })
  await queue.produce(batchOf('a', 'b'))
  const claims = [{ topicId: queue.topicId, partition: 0, offset: 0, deliveryCount: 1, leaderEpoch: 0, runsAlone: false }]
  await queue.member('1').acquire(workerClaimsField.write({ formerMemberIds: [], claims }, queueQueryField.write({ needsQueue: true })))
  assert.equal(await queue.storedStartOffset(), -1)
})

test('a rate limit cuts a batch, counts a redelivery, and serves a fetch that does not wait or wants many bytes', async () => {
  const queue = await Queue.start({ group: { 'odradek.share.rate.limit': '5/10s' } })
  await queue.produce(
    buildBatch(
      { timestamp: written },
      Array.from({ length: 20 }, () => ({ key: null, value: Buffer.from('job') })),
    ),
  )
  const member = queue.member('a')
  assert.equal(await member.acquire({ maxWaitMs: 0 }), '0-4:1')
  assert.equal(await member.acquire({ maxWaitMs: 9_000 }, [range(0, 4, AcknowledgeType.RELEASE)]), '')
  assert.equal((await member.fetch({ maxWaitMs: 2_000, minBytes: 1_000_000 })).values.length, 5)
})
