// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alterShareOffsets } from '../../../admin/groups/share-offsets.ts'
import { describeSharePartitions } from '../../../admin/groups/share-partitions.ts'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { recoverMetadata } from '../../../admin/metadata-recovery.ts'
import { reassign } from '../../../admin/rebalance/reassignments.ts'
import { MetricWriter } from '../../../base/metrics/writer.ts'
import type { NodeId, Uuid } from '../../../base/units.ts'
import { ResourceType } from '../../../config/alter.ts'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { AcknowledgeType } from '../../../coordinators/share/partition/types.ts'
import { parseMetaProperties } from '../../../log/checkpoints.ts'
import { recoveryOffsetKey } from '../../../metadata/quorum-recovery.ts'
import { recoverQuorum } from '../../../metadata/quorum/recovery/recover.ts'
import { readStoredMetadata } from '../../../metadata/quorum/recovery/stored-metadata.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import type { AdminClient } from '../../../network/client/admin-client.ts'
import type { Handlers } from '../../../network/server/handlers.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, batchOf, createTopic, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { imageOf, restoreImage } from '../../../sim/disk-image.ts'

type Configs = Readonly<Record<string, string>>

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType
const topic = 'jobs'
const at = { topic, partition: 0 }
const limit = { timeoutMs: 30_000 }
const dayMs = 86_400_000
const keepsJobs = { 'retention.ms': '-1', 'odradek.share.finished.retention.ms': '0' }
const nothing = { waiting: 0, delayed: 0, running: 0, archiving: 0, lost: 0 }

/** A cluster with the topic `jobs`, and the settings of the group `jobs`. */
class Queue {
  readonly world: ClusterWorld
  topicId: Uuid = ''

  private constructor(world: ClusterWorld) {
    this.world = world
  }

  static async start(setup: { nodes?: number; broker?: Configs; topic?: Configs; group?: Configs } & ClusterWorldOptions = {}) {
    const { nodes = 1 } = setup
    const properties = {
      'log.retention.check.interval.ms': '500',
      'offsets.topic.num.partitions': '3',
      'offsets.topic.replication.factor': String(nodes),
      'share.coordinator.state.topic.num.partitions': '1',
      'share.coordinator.state.topic.replication.factor': String(nodes),
      'share.coordinator.state.topic.min.isr': '1',
      'group.share.delivery.count.limit': '5',
      'transaction.partition.verification.enable': 'false',
      ...setup.broker,
    }
    const queue = new Queue(new ClusterWorld(nodes, 7, properties, setup))
    await queue.world.startAll()
    queue.topicId = await createTopic(queue.world, topic, nodes, setup.topic ?? keepsJobs)
    await queue.configure(ResourceType.GROUP, topic, { 'share.auto.offset.reset': 'earliest', ...setup.group })
    return queue
  }

  get leader(): NodeId {
    return this.world.leaderOf(topic, 0)
  }

  broker(node = this.leader) {
    return this.world.node(node).incarnation?.broker ?? assert.fail('the broker is down')
  }

  log(node = this.leader) {
    return [...this.broker(node).partitions].find((it) => it.topic === topic)?.log ?? assert.fail('no log')
  }

  async admin<T>(work: (client: AdminClient) => Promise<T>): Promise<T> {
    const client = this.world.admin()
    return this.world.run(work(client)).finally(client.close)
  }

  async configure(resourceType: ResourceType, resourceName: string, settings: Configs): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, configOperation: 0, value }))
    const request = { resources: [{ resourceType, resourceName, configs }], validateOnly: false }
    assert.equal((await ask(this.world, this.leader, apis.incrementalAlterConfigs, request)).responses[0]?.errorCode, ErrorCode.NONE)
    await this.world.clock.advance(100)
  }

  /** One batch for each record. Returns their timestamp. */
  async produce(count: number, { ageMs = 0, bytes = 0 } = {}): Promise<number> {
    const timestamp = Math.floor(this.world.node(this.leader).clock.wall() - ageMs)
    for (let index = 0; index < count; index += 1) {
      const batch = buildBatch({ timestamp }, [{ value: Buffer.from(`job ${this.log().logEndOffset}`.padEnd(bytes)) }])
      assert.equal((await produceRaw(this.world, this.leader, at, batch)).errorCode, ErrorCode.NONE)
    }
    return timestamp
  }

  /** Creates the group if it is missing. With -1, it has not started. */
  async reset(groupId: string, newOffset: number): Promise<void> {
    assert.ok(await this.admin((client) => alterShareOffsets(client, groupId, [{ ...at, newOffset }])))
  }

  /** Opens a session that acquires records. */
  async member(groupId: string, maxRecords: number) {
    const peer = this.world.peer(this.leader)
    let epoch = 0
    const next = (acknowledgementBatches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[]) => ({
      groupId,
      memberId: 'member',
      shareSessionEpoch: epoch++,
      topics: [{ topicId: this.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
    })
    const bounds = { maxWaitMs: 5_000, minBytes: 1, maxRecords, batchSize: maxRecords, shareAcquireMode: 1, forgottenTopicsData: [] }
    const fetch = async (): Promise<number | undefined> => {
      const { responses } = await this.world.run(peer.request(apis.shareFetch, 2, { ...next([]), ...bounds }, limit))
      return responses[0]?.partitions[0]?.acquiredRecords[0]?.firstOffset
    }
    return {
      firstOffset: await fetch(),
      fetch,
      close: () => peer.close(),
      acknowledge: async (firstOffset: number, ...acknowledgeTypes: number[]): Promise<void> => {
        const batch = { firstOffset, lastOffset: firstOffset + acknowledgeTypes.length - 1, acknowledgeTypes }
        const response = await this.world.run(peer.request(apis.shareAcknowledge, 2, next([batch]), limit))
        assert.equal(response.responses[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
      },
    }
  }

  async deleteRecords(offset: number): Promise<void> {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, offset }] }]
    const response = await ask(this.world, this.leader, apis.deleteRecords, { topics, timeoutMs: 5_000 })
    assert.equal(response.topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  }

  /** The log start offset after several rounds. */
  async logStart(): Promise<number> {
    await this.world.clock.advance(2_000)
    return this.log().logStartOffset
  }

  async describe(groupId = topic) {
    return (await this.admin((client) => describeSharePartitions(client, groupId, topic)))[0] ?? assert.fail('no partition')
  }

  async counts(groupId = topic) {
    const { waiting, delayed, running, archiving, lost } = await this.describe(groupId)
    return { waiting, delayed, running, archiving, lost }
  }

  async warnings(): Promise<string> {
    await this.world.clock.advance(100)
    const { problems, warnings } = evaluateHealth(await this.admin((client) => readHealthState(client)))
    assert.deepEqual(problems, [])
    return warnings.map((it) => `${it.kind}: ${it.message}`).join('\n')
  }

  async metrics(): Promise<string> {
    const writer = new MetricWriter()
    await this.world.run(this.broker().collectMetrics(writer))
    return writer.finish()
  }

  /** Kills the leader, and starts a stopped replica that takes over. */
  async electUncleanly(leader: NodeId, replica: NodeId): Promise<void> {
    this.world.kill(leader)
    this.world.start(replica)
    await this.world.until(() => this.leader === replica, 30_000)
    await this.world.clock.advance(5_000)
  }
}

test('a queue keeps unfinished jobs for any time, and deletes finished ones of the set age from the disk', async () => {
  const queue = await Queue.start({ topic: { ...keepsJobs, 'odradek.share.finished.retention.ms': '3600000' } })
  const oldestTimestamp = await queue.produce(4, { ageMs: 30 * dayMs })
  assert.equal(await queue.logStart(), 0)
  const status = { blocked: 0, stalls: [] }
  assert.deepEqual(await queue.describe(), { ...at, ...nothing, waiting: 4, oldestTimestamp, isExact: true, error: null, status })
  await queue.reset(topic, -1)
  await queue.produce(2)
  const member = await queue.member(topic, 6)
  await member.acknowledge(0, ACCEPT, RELEASE, ACCEPT, ACCEPT, ACCEPT)
  assert.deepEqual(await queue.counts(), { ...nothing, waiting: 1, running: 1 })
  assert.equal(await queue.logStart(), 1)
  await member.acknowledge(5, ACCEPT)
  member.close()

  // Neither the group's state nor its settings expire.
  queue.world.node(1).clock.skip(60 * dayMs)
  await queue.world.run(queue.broker().skipTime(60 * dayMs))
  await queue.produce(1)
  assert.deepEqual([await queue.logStart(), await queue.counts(), await queue.warnings()], [1, { ...nothing, waiting: 2 }, ''])
  const later = await queue.member(topic, 2)
  await later.acknowledge(1, ACCEPT)
  later.close()
  assert.deepEqual([later.firstOffset, await queue.logStart()], [1, 6])
  await queue.reset(topic, 7)
  assert.equal(await queue.logStart(), 6)
  queue.world.node(1).clock.skip(dayMs)
  assert.deepEqual([await queue.logStart(), queue.log().sizeBytes], [7, 0])
})

test('every share group of the topic holds records back, also one that has not started or is past the end of the log', async () => {
  const queue = await Queue.start()
  await queue.produce(8)
  await queue.reset('audit', 2)
  assert.equal(await queue.logStart(), 0, 'the group of the queue has only settings')
  await queue.reset(topic, 4)
  assert.equal(await queue.logStart(), 2)
  await queue.reset('audit', -1)
  assert.equal(await queue.logStart(), 2)
  // Kafka and earlier releases store a reset past the end of the log.
  const key = { groupId: 'audit', topicId: queue.topicId, partition: 0 }
  const stored = await queue.world.run(queue.broker().sharePersister.initialize(key, { stateEpoch: 100, startOffset: 100 }))
  assert.deepEqual([stored.errorCode, await queue.logStart()], [ErrorCode.NONE, 2])
  await queue.admin((client) => client.toCoordinator('audit', apis.deleteGroups, { groupsNames: ['audit'] }))
  assert.equal(await queue.logStart(), 4)
  await queue.admin((client) => client.toCoordinator(topic, apis.deleteGroups, { groupsNames: [topic] }))
  assert.deepEqual([await queue.logStart(), await queue.counts(), await queue.warnings()], [4, { ...nothing, waiting: 4 }, ''])
  await queue.reset(topic, 1)
  assert.equal((await queue.counts()).lost, 3, 'a reset to deleted records is reported')
})

test('a recreated topic does not inherit the progress of its group', async () => {
  const queue = await Queue.start()
  await queue.produce(2)
  await queue.reset(topic, 2)
  assert.equal(await queue.logStart(), 2)
  await ask(queue.world, 1, apis.deleteTopics, { topicNames: [topic], timeoutMs: 5_000 }, 5)
  queue.topicId = await createTopic(queue.world, topic, 1, keepsJobs)
  await queue.produce(3)
  assert.deepEqual([await queue.logStart(), await queue.counts()], [0, { ...nothing, waiting: 3 }])
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`a job stays through a failover until its dead letter is written, over ${quorum}`, async () => {
    const group = { [deadLetterKeys.topicName]: 'dlq.jobs', [deadLetterKeys.copyRecord]: 'true' }
    const queue = await Queue.start({ nodes: 3, quorum, group })
    const { world } = queue
    await queue.produce(4)
    await queue.reset(topic, 0)
    await (await queue.member(topic, 4)).acknowledge(0, ACCEPT, REJECT, ACCEPT)
    assert.equal(await queue.logStart(), 1)
    const first = queue.leader
    world.kill(first)
    await world.until(() => queue.leader !== first && queue.leader >= 0, 30_000)
    assert.deepEqual([await queue.logStart(), await queue.counts()], [1, { ...nothing, waiting: 1, archiving: 1 }])
    await createTopic(world, 'dlq.jobs', 2, { [deadLetterKeys.topicEnable]: 'true' })
    await (await queue.member(topic, 1)).acknowledge(3, ACCEPT)
    assert.deepEqual([await queue.logStart(), await queue.counts()], [4, nothing])
    assert.deepEqual(textsOf(world.recordsOf(world.leaderOf('dlq.jobs', 0), 'dlq.jobs', 0)), ['job 1'])
    const survivors = world.brokerIds.filter((it) => it !== first)
    await world.until(() => survivors.every((it) => queue.log(it).sizeBytes === 0), 30_000)
  })
}

for (const resetTo of [null, 5]) {
  test(`after an unclean election, jobs at reused offsets are kept and delivered${resetTo === null ? '' : ', unless a reset skips them'}`, async () => {
    const queue = await Queue.start({ nodes: 3 })
    const { world } = queue
    await ask(world, 1, apis.deleteTopics, { topicNames: [topic], timeoutMs: 5_000 }, 5)
    const settings = { ...keepsJobs, 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    queue.topicId = await createTopic(world, topic, 2, settings)
    const first = queue.leader
    const isReplica = (node: NodeId) => [...queue.broker(node).partitions].some((it) => it.topicId === queue.topicId)
    await queue.reset(topic, 0)
    await queue.produce(2)
    const second = world.brokerIds.find((it) => it !== first && isReplica(it)) ?? assert.fail('no follower')
    world.kill(second)
    await world.clock.advance(12_000)
    await queue.produce(3)
    const member = await queue.member(topic, 5)
    await member.acknowledge(0, ACCEPT, ACCEPT, ACCEPT, ACCEPT, ACCEPT)
    member.close()
    await queue.electUncleanly(first, second)
    await queue.produce(4)
    assert.deepEqual([await queue.logStart(), await queue.counts()], [2, { ...nothing, waiting: 4 }])
    if (resetTo !== null) await queue.reset(topic, resetTo)
    const next = resetTo ?? 2
    const later = await queue.member(topic, 1)
    assert.equal(later.firstOffset, next)
    await later.acknowledge(next, ACCEPT)
    later.close()
    assert.deepEqual([await queue.logStart(), (await queue.member(topic, 1)).firstOffset], [next + 1, resetTo === null ? 3 : undefined])
  })
}

test('replicas that are elected uncleanly in turn skip none of their own jobs, and repeat none that both have', async () => {
  const queue = await Queue.start({
    nodes: 3,
    controllers: 1,
    broker: { 'offsets.topic.num.partitions': '1', 'min.insync.replicas': '1' },
    topic: { 'unclean.leader.election.enable': 'true' },
  })
  const { world } = queue
  await queue.reset(topic, 0)
  for (const name of [SHARE_STATE_TOPIC, OFFSETS_TOPIC, topic]) {
    const to = name === topic ? [2, 3] : [1]
    await queue.admin((client) => reassign(client, [{ topic: name, partition: 0, to }]))
    await world.until(() => world.partition(name, 0)?.replicas.join() === to.join(), 20_000)
  }
  await world.clock.advance(1_000)
  const [a, b] = queue.leader === 2 ? [2, 3] : [3, 2]
  await queue.produce(2)
  await world.stop(b)
  await queue.produce(2)
  await queue.electUncleanly(a, b)
  await queue.produce(5)
  await (await queue.member(topic, 7)).acknowledge(0, ...Array<number>(7).fill(ACCEPT))
  // No member fetches in this epoch, so the jobs of A then span two epochs.
  await queue.electUncleanly(b, a)
  await queue.produce(1)
  assert.deepEqual(await queue.counts(), { ...nothing, waiting: 3 })
  await queue.electUncleanly(a, b)
  await queue.produce(1)
  await (await queue.member(topic, 1)).acknowledge(7, ACCEPT)
  await queue.electUncleanly(b, a)
  await queue.configure(ResourceType.TOPIC, topic, keepsJobs)
  assert.deepEqual([await queue.logStart(), await queue.counts()], [2, { ...nothing, waiting: 3 }])
  assert.equal((await queue.member(topic, 3)).firstOffset, 2)
})

for (const lost of [0, 2]) {
  test(`an unclean election that loses ${lost} jobs repeats none that were accepted after a reassignment kept the leader`, async () => {
    const queue = await Queue.start({ nodes: 3, topic: { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' } })
    const { world } = queue
    const first = queue.leader
    const second = first === 1 ? 2 : 1
    await queue.reset(topic, 0)
    await queue.produce(1)
    const member = await queue.member(topic, 3)
    const epochBefore = queue.log().latestEpoch
    await queue.admin((client) => reassign(client, [{ ...at, to: [first, second] }]))
    await world.until(() => queue.log().latestEpoch > epochBefore, 20_000)
    assert.deepEqual([queue.leader, queue.log().latestEpoch], [first, epochBefore + 1])
    await queue.produce(3)
    assert.equal(await member.fetch(), 1)
    // The lock of offset 0 is from the earlier leader epoch.
    await member.acknowledge(0, ACCEPT, ACCEPT, ACCEPT, ACCEPT)

    await world.stop(second)
    if (lost > 0) {
      await queue.produce(lost)
      assert.equal(await member.fetch(), 4)
      await member.acknowledge(4, ...Array<number>(lost).fill(ACCEPT))
    }
    member.close()
    await queue.electUncleanly(first, second)
    await queue.produce(3)
    assert.deepEqual([await queue.counts(), (await queue.member(topic, 1)).firstOffset], [{ ...nothing, waiting: 3 }, 4])
  })
}

test('a reset past the end of the log skips no later job, and waits for a leader', async () => {
  const queue = await Queue.start({ nodes: 3 })
  await queue.produce(2)
  await queue.reset(topic, 5)
  await queue.produce(4)
  assert.deepEqual([await queue.logStart(), (await queue.member(topic, 1)).firstOffset], [2, 2])

  const { world } = queue
  await createTopic(world, 'offline', 1)
  const leader = world.leaderOf('offline', 0)
  await world.stop(leader)
  const topics = [{ topicName: 'offline', partitions: [{ partitionIndex: 0, startOffset: 5 }] }]
  const { errorCode, errorMessage } = await ask(world, leader === 1 ? 2 : 1, apis.alterShareGroupOffsets, { groupId: topic, topics })
  assert.equal(errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  assert.match(errorMessage ?? '', /end offset of offline-0/)
})

for (const method of ['quorum recover', 'metadata recover'] as const) {
  test(`after ${method}, jobs at reused offsets are kept and delivered, and a later reset holds`, async () => {
    const queue = await Queue.start({
      nodes: 3,
      quorum: 'kraft',
      controllers: 1,
      broker: { 'metadata.log.dir': '/metadata', 'offsets.topic.num.partitions': '1', 'min.insync.replicas': '1' },
    })
    const { world } = queue
    const { disk } = world.node(1)
    await queue.reset(topic, 0)
    await queue.reset('audit', 0)
    // The state of the groups survives on node 1, while the jobs go back to a follower's copy.
    for (const [name, to] of [
      [SHARE_STATE_TOPIC, [1]],
      [OFFSETS_TOPIC, [1]],
      [topic, [2, 3]],
    ] as const) {
      await queue.admin((client) => reassign(client, [{ topic: name, partition: 0, to }]))
      await world.until(() => world.partition(name, 0)?.replicas.join() === to.join(), 20_000)
    }
    await world.clock.advance(1_000)
    const first = queue.leader
    const second = first === 2 ? 3 : 2
    await queue.produce(2)
    await world.clock.advance(1_000)
    const backup = imageOf(disk, '/metadata')
    await world.stop(second)
    await queue.produce(3)
    const member = await queue.member(topic, 5)
    await member.acknowledge(0, ACCEPT, ACCEPT, ACCEPT, ACCEPT, ACCEPT)
    member.close()
    await world.clock.advance(2_000)

    for (const id of [1, first]) world.kill(id)
    restoreImage(disk, '/metadata', backup)
    const excludedBrokers = [first]
    if (method === 'quorum recover') {
      const directory = '/metadata/__cluster_metadata-0'
      const { directoryId } = parseMetaProperties(disk.readSmall('/metadata/meta.properties').toString())
      const voter = { id: 1, directoryId, endpoints: [{ name: 'CONTROLLER', ...world.controllerEndpoint(1) }] }
      await world.run(
        recoverQuorum({ clock: world.clock, disk }, readStoredMetadata(disk, directory), { directory, voter, excludedBrokers }),
      )
    }
    for (const id of [1, second]) world.start(id)
    await world.clock.advance(8_000)
    if (method === 'metadata recover') await queue.admin((client) => recoverMetadata(client, { excludedBrokers }))
    await world.until(() => queue.leader === second, 60_000)
    await world.clock.advance(4_000)
    const changes = [{ name: recoveryOffsetKey, operation: 'delete' }] as const
    await queue.admin((client) => alterConfigs(client, [{ type: 'broker', name: '', changes }]))

    await queue.produce(4)
    await queue.reset('audit', 5)
    assert.deepEqual([await queue.logStart(), await queue.counts()], [2, { ...nothing, waiting: 4 }])
    assert.deepEqual([(await queue.member(topic, 1)).firstOffset, (await queue.member('audit', 1)).firstOffset], [2, 5])
  })
}

test('a compacted topic without the delete policy keeps its finished records', async () => {
  const queue = await Queue.start()
  await queue.produce(2)
  await queue.configure(ResourceType.TOPIC, topic, { 'cleanup.policy': 'compact' })
  await queue.reset(topic, 1)
  assert.equal(await queue.logStart(), 0)
  await queue.configure(ResourceType.TOPIC, topic, { 'cleanup.policy': 'compact,delete' })
  assert.equal(await queue.logStart(), 1)
})

test('beside Kafka brokers nothing is deleted, and the counts are the lag', async () => {
  const wrapHandlers = ({ describeSharePartitions: _counts, listShareGroupTopics: _groups, ...others }: Handlers) => others
  const queue = await Queue.start({ nodes: 3, wrapHandlers })
  const oldestTimestamp = await queue.produce(3)
  const unknown = { delayed: null, running: null, archiving: null, lost: null, isExact: false, error: null }
  assert.deepEqual(await queue.describe(), { ...at, ...unknown, waiting: 3, oldestTimestamp })
  await queue.reset(topic, 2)
  assert.deepEqual([await queue.logStart(), (await queue.describe()).waiting], [0, 1])
})

test('a tiered queue counts the jobs in the bucket, and deletes only finished ones there', async () => {
  const broker = {
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': 'file:///bucket',
    'remote.log.manager.task.interval.ms': '200',
  }
  const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '1', 'odradek.remote.upload.max.delay.ms': '100' }
  const queue = await Queue.start({ broker, topic: { ...keepsJobs, ...tiered } })
  const { world } = queue
  const timestamps: number[] = []
  for (const end of [2, 4]) {
    timestamps.push(await queue.produce(2))
    await world.until(() => queue.log().localLogStartOffset === end, 10_000)
  }
  const segments = () => [...world.bucket.objects.keys()].filter((it) => it.includes('00000000000000000000')).length
  assert.ok(segments() > 0)
  await queue.reset(topic, 2)
  assert.equal(await queue.logStart(), 2)
  const { waiting, oldestTimestamp, isExact } = await queue.describe()
  assert.deepEqual([waiting, oldestTimestamp, isExact], [2, timestamps[1], false])
  await world.until(() => segments() === 0, 600_000)
})

test('the counts leave out markers, aborted records and open transactions, and say when they are offsets', async () => {
  const queue = await Queue.start({ group: { 'share.isolation.level': 'read_committed' } })
  const { world } = queue
  for (const [producerId, transactionResult] of [false, true, null].entries()) {
    const fields = { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true, timestamp: 1_000 + producerId }
    const records = buildBatch(fields, [{ value: Buffer.from('a') }, { value: Buffer.from('b') }])
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    await ask(world, 1, apis.produce, { transactionalId: 'id', acks: -1, timeoutMs: 1_000, topicData }, 9)
    if (transactionResult === null) continue
    const marker = { producerId, producerEpoch: 0, transactionResult, coordinatorEpoch: 0 }
    await ask(world, 1, apis.writeTxnMarkers, { markers: [{ ...marker, topics: [{ name: topic, partitionIndexes: [0] }] }] }, 1)
  }
  const status = { blocked: 0, stalls: [] }
  assert.deepEqual(await queue.describe(), { ...at, ...nothing, waiting: 2, oldestTimestamp: 1_001, isExact: true, error: null, status })

  await queue.configure(ResourceType.GROUP, topic, { 'share.isolation.level': 'read_uncommitted' })
  await queue.configure(ResourceType.TOPIC, topic, { 'odradek.share.delivery.delay.ms': '60000' })
  await queue.produce(1)
  assert.deepEqual(await queue.counts(), { ...nothing, waiting: 6, delayed: 1 })
  await queue.produce(7, { bytes: 900_000 })
  assert.deepEqual([await queue.counts(), (await queue.describe()).isExact], [{ ...nothing, waiting: 6, delayed: 8 }, false])
})

test('health warns at half of the retention, and counts the unfinished records that retention deletes once', async () => {
  const queue = await Queue.start({ topic: { 'retention.ms': String(4 * dayMs) } })
  const { world } = queue
  await queue.configure(ResourceType.GROUP, topic, { 'share.auto.offset.reset': 'latest' })
  await queue.produce(5)
  await queue.reset('hand made', 0)
  const member = await queue.member('hand made', 3)
  await member.acknowledge(0, ACCEPT, RELEASE, ACCEPT)
  member.close()
  assert.equal(await queue.logStart(), 0)
  world.node(1).clock.skip(dayMs)
  assert.equal(await queue.warnings(), '')
  world.node(1).clock.skip(1.5 * dayMs)
  assert.match(await queue.warnings(), /^share-records-expiring: Share group "hand made" has unfinished records in jobs-0 [^\n]*$/)
  assert.match(await queue.metrics(), /^odradek_share_records_expiring\{group="hand made",topic="jobs",partition="0"\} 1$/m)
  world.node(1).clock.skip(2 * dayMs)
  assert.equal(await queue.logStart(), 5)
  assert.match(
    await queue.warnings(),
    /^share-records-lost: Share group "hand made" has lost up to 3 unfinished record\(s\) in jobs-0 [^\n]*$/,
  )
  await queue.produce(1)
  assert.equal((await queue.member('hand made', 1)).firstOffset, 5)
  assert.match(await queue.metrics(), /^odradek_share_records_lost_total\{group="hand made",topic="jobs",partition="0"\} 3$/m)
  assert.equal(world.lines.filter((it) => it.includes('before share group "hand made" finished them')).length, 1)
})

test('a topic without a share group gets no warning about unfinished records', async () => {
  const queue = await Queue.start()
  const { world } = queue
  await createTopic(world, 'plain', 1, { 'retention.ms': String(4 * dayMs) })
  await produceRaw(world, 1, { topic: 'plain', partition: 0 }, batchOf('a'))
  world.node(1).clock.skip(3 * dayMs)
  assert.equal(await queue.warnings(), '')
})

test('health warns at half of retention.bytes', async () => {
  const queue = await Queue.start({ topic: { 'retention.ms': '-1', 'retention.bytes': '10000' } })
  await queue.produce(4, { bytes: 1_000 })
  assert.equal(await queue.warnings(), '')
  await queue.produce(2, { bytes: 1_000 })
  assert.match(await queue.warnings(), /^share-records-expiring/)
  await queue.reset(topic, 3)
  assert.equal(await queue.warnings(), '')
})

test('DeleteRecords counts as a loss before the first worker, and under a running one unless it finishes the job', async () => {
  const queue = await Queue.start({ broker: { 'log.retention.check.interval.ms': '300000' } })
  await queue.produce(8)
  await queue.deleteRecords(2)
  await queue.reset(topic, -1)
  const member = await queue.member(topic, 2)
  assert.deepEqual(await queue.counts(), { ...nothing, waiting: 4, running: 2, lost: 2 })
  await queue.deleteRecords(6)
  assert.equal((await queue.counts()).lost, 4)
  await member.acknowledge(2, ACCEPT, RELEASE)
  member.close()
  assert.match(await queue.warnings(), /has lost up to 5 unfinished/)
  assert.deepEqual(await queue.counts(), { ...nothing, waiting: 2, lost: 5 })
})

test("a leader's wrong clock deletes no finished job", async () => {
  const queue = await Queue.start({ nodes: 3, topic: { ...keepsJobs, 'odradek.share.finished.retention.ms': String(dayMs) } })
  const { world, leader } = queue
  await queue.produce(3)
  await queue.reset(topic, 3)
  world.node(leader).clock.wallShiftMs = 2 * dayMs
  await world.clock.advance(2_000)
  assert.equal(queue.log().logStartOffset, 0)
  world.node((leader % 3) + 1).clock.wallShiftMs = 2 * dayMs
  await world.until(() => queue.log().logStartOffset === 3, 2_000)
})
