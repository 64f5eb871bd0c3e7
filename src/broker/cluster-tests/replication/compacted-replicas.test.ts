// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { listSetAside } from '../../../admin/set-aside/list.ts'
import { createTopic } from '../../../admin/topic-changes.ts'
import type { NodeId } from '../../../base/units.ts'
import { ResourceType } from '../../../config/alter.ts'
import { compactionFileName } from '../../../log/compaction/compaction-state.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { batchHeaders } from '../../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../../protocol/records/records.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import { ask } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { imageOf, restoreImage } from '../../../sim/disk-image.ts'

const timeoutMs = 5_000
const compacted = { 'cleanup.policy': 'compact', 'delete.retention.ms': '1000', 'segment.ms': '300', 'min.cleanable.dirty.ratio': '0' }
const directoryOf = (id: NodeId): string => `/data/${id}/a/t-0`

/** Brokers 1, 2 and 3 have the partition, and broker 1 leads. */
async function setUp(options: ClusterWorldOptions = {}, replicas = [1, 2, 3]) {
  const properties = {
    'log.dirs': '/data/%id/a',
    'log.cleaner.backoff.ms': '200',
    'replica.lag.time.max.ms': '2000',
    'replica.fetch.max.bytes': '500',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.min.isr': '1',
    'min.insync.replicas': '1',
    'auto.leader.rebalance.enable': 'false',
  }
  const world = new ClusterWorld(3, 1, properties, options)
  await world.startAll()
  const admin = world.admin()
  const configs = Object.entries(compacted).map(([name, value]) => ({ name, value }))
  await world.run(createTopic(admin, { name: 't', assignment: [replicas], configs }))
  await world.clock.advance(200)
  return new Cluster(world)
}

class Cluster {
  readonly world: ClusterWorld

  constructor(world: ClusterWorld) {
    this.world = world
  }

  get leader(): NodeId {
    return this.world.leaderOf('t', 0)
  }

  hosted(id: NodeId, topic = 't') {
    return [...(this.world.node(id).incarnation?.broker.partitions ?? [])].find((it) => it.topic === topic) ?? assert.fail('not hosted')
  }

  /** 'a=1' is a record, and 'a' a tombstone. */
  async put(text: string, producer?: { transactionalId: string; producerId: number; producerEpoch: number }): Promise<void> {
    const [key = '', value] = text.split('=')
    const header = { timestamp: this.world.clock.wall(), ...(producer && { ...producer, baseSequence: 0, isTransactional: true }) }
    const records = buildBatch(header, [{ key: Buffer.from(key), value: value === undefined ? null : Buffer.from(value) }])
    const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
    const body = { transactionalId: producer?.transactionalId ?? null, acks: -1, timeoutMs, topicData }
    const { responses } = await ask(this.world, this.leader, apis.produce, body, 12)
    assert.equal(responses[0]?.partitionResponses[0]?.errorCode, ErrorCode.NONE)
  }

  /** Writes `text` in a transaction. Resolves with a function that ends it, and then lets the producer go on. */
  async begin(transactionalId: string, text: string): Promise<(committed: boolean) => Promise<void>> {
    const { world } = this
    await ask(world, 1, apis.findCoordinator, { keyType: 1, coordinatorKeys: [transactionalId] })
    await world.clock.advance(500)
    const coordinator = (): NodeId => world.leaderOf('__transaction_state', 0)
    const first = await ask(world, coordinator(), apis.initProducerId, { transactionalId, transactionTimeoutMs: 600_000 })
    let producer = { transactionalId, producerId: first.producerId, producerEpoch: first.producerEpoch }
    const end = async (committed: boolean): Promise<void> => {
      const { errorCode, producerEpoch } = await ask(world, coordinator(), apis.endTxn, { ...producer, committed }, 5)
      assert.equal(errorCode, ErrorCode.NONE)
      producer = { ...producer, producerEpoch }
      await world.clock.advance(200)
    }
    await this.put(text, producer)
    return async (committed) => {
      await end(committed)
      await this.put('later=1', producer)
      await end(true)
    }
  }

  /** Writes for long enough that the running replicas remove every expired tombstone and marker. */
  async compact(rounds = 10): Promise<void> {
    for (let round = 0; round < rounds; round += 1) {
      await this.put('filler=x')
      await this.world.clock.advance(400)
    }
  }

  async fill(keys: number): Promise<void> {
    for (let key = 0; key < keys; key += 1) await this.put(`filler${key}=${'x'.repeat(400)}`)
  }

  /** The result of a `read_committed` reader of this replica, without the fillers. An open transaction fails the test. */
  table(id: NodeId, topic = 't'): string[] {
    const bytes = this.world.wholeLog(id, topic, 0)
    const batches = [...batchHeaders(bytes)].map(({ header, at }) => ({ header, records: decodeRecords(bytes, at) }))
    const table = new Map<string, string | undefined>()
    for (const [i, { header, records }] of batches.entries()) {
      const marker = batches.slice(i).find((it) => it.header.isControl && it.header.producerId === header.producerId)
      if (header.isControl || (header.isTransactional && marker?.records[0]?.key?.readInt16BE(2) === 0)) continue
      for (const { key, value } of records) table.set(String(key), value?.toString())
    }
    const { log } = this.hosted(id, topic)
    assert.equal(log.lastStableOffset(log.logEndOffset), log.logEndOffset, `broker ${id} has an open transaction`)
    return [...table].flatMap(([key, value]) => (value === undefined || key.startsWith('filler') ? [] : `${key}=${value}`)).sort()
  }

  async assertInSync(ids: NodeId[], expected: string[]): Promise<void> {
    await this.untilIsr(ids)
    await this.world.clock.advance(600)
    for (const id of ids) assert.deepEqual(this.table(id), expected, `broker ${id}`)
  }

  untilIsr(ids: NodeId[], topic = 't'): Promise<number> {
    return this.world.until(() => this.world.partition(topic, 0)?.isr.toSorted().join() === ids.join(), 120_000)
  }

  async stop(id: NodeId): Promise<void> {
    await this.world.stop(id)
    await this.world.clock.advance(1_000)
  }

  /** Broker 3 is down while a key that it has is deleted, and the tombstone is removed. */
  async missTombstone(): Promise<void> {
    await this.put('deleted=old')
    await this.put('kept=1')
    await this.stop(3)
    await this.put('deleted')
    await this.compact()
    assert.ok(!this.hasKey(1, 'deleted'), 'a stopped replica does not delay the removal')
  }

  hasKey(id: NodeId, key: string): boolean {
    return this.world.recordsOf(id, 't', 0).some((it) => String(it.key) === key)
  }

  get startsOver(): number {
    return this.world.lines.filter((it) => it.includes('t-0: Truncating fully and copying')).length
  }

  async configure(resourceType: number, resourceName: string, values: Readonly<Record<string, string>>): Promise<void> {
    const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: 0 }))
    const resources = [{ resourceType, resourceName, configs }]
    const { responses } = await ask(this.world, this.leader, apis.incrementalAlterConfigs, { resources, validateOnly: false })
    assert.equal(responses[0]?.errorCode, ErrorCode.NONE)
  }

  async throttle(bytesPerSecond: number): Promise<void> {
    await this.configure(ResourceType.BROKER, '', { 'leader.replication.throttled.rate': String(bytesPerSecond) })
    await this.configure(ResourceType.TOPIC, 't', { 'leader.replication.throttled.replicas': '*' })
  }

  async reassign(replicas: NodeId[]): Promise<void> {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas }] }]
    await ask(this.world, this.leader, apis.alterPartitionReassignments, { timeoutMs, topics })
    await this.world.clock.advance(200)
  }

  /** Broker 3 becomes a replica, and copies so slowly that it has only the first key when this resolves. */
  async beginSlowCopy(): Promise<void> {
    await this.put('deleted=old')
    await this.put('earlier=1')
    await this.fill(30)
    await this.put('earlier')
    await this.compact()
    await this.throttle(1_000)
    await this.reassign([1, 2, 3])
    await this.world.until(() => this.hasKey(3, 'deleted'), 10_000)
  }

  async problems(): Promise<string[]> {
    await this.world.clock.advance(3_000)
    return evaluateHealth(await this.world.run(readHealthState(this.world.admin()))).problems.map((it) => it.kind)
  }
}

test('a replica that missed a tombstone and two markers starts over, although its leader has changed and restarted', async () => {
  const cluster = await setUp()
  const { world } = cluster
  await cluster.put('deleted=old')
  const [abort, commit] = [await cluster.begin('a', 'aborted=1'), await cluster.begin('b', 'balance=1')]
  await cluster.stop(3)
  await cluster.put('deleted')
  await abort(false)
  await commit(true)
  await cluster.put('balance=2')
  await cluster.compact(15)
  assert.deepEqual([cluster.hasKey(2, 'deleted'), cluster.hasKey(2, 'aborted')], [false, false])
  for (const id of [1, 2]) world.kill(id)
  for (const id of [1, 2]) world.start(id)
  await cluster.untilIsr([1, 2])
  await world.clock.advance(3_000)
  world.start(3)
  await cluster.assertInSync([1, 2, 3], ['balance=2', 'later=1'])
  assert.equal(cluster.startsOver, 1)
  assert.deepEqual(await cluster.problems(), [])
  const spare = world.node(3).disk.list('/data/3/a')
  assert.equal(spare.filter((it) => it.startsWith('t-0.') && it.endsWith('-stray')).length, 1)
})

test('a replica that missed only replaced values continues', async () => {
  const cluster = await setUp()
  await cluster.put('a=1')
  await cluster.stop(3)
  await cluster.put('a=2')
  await cluster.compact()
  cluster.world.start(3)
  await cluster.assertInSync([1, 2, 3], ['a=2'])
  assert.equal(cluster.startsOver, 0)
})

test('a new replica passes on the removals of the log that it copied, also after cleanup.policy is back to delete', async () => {
  const cluster = await setUp({}, [1, 3])
  const { world } = cluster
  await cluster.missTombstone()
  await cluster.configure(ResourceType.TOPIC, 't', { 'cleanup.policy': 'delete' })
  await cluster.reassign([1, 2, 3])
  await cluster.untilIsr([1, 2])
  await cluster.stop(2)
  world.start(2)
  await cluster.untilIsr([1, 2])
  await world.stop(1)
  world.start(3)
  await cluster.assertInSync([2, 3], ['kept=1'])
  assert.deepEqual(
    world.lines.filter((it) => it.includes('corruption')),
    [],
  )
})

test('a restored older disk starts over', async () => {
  const cluster = await setUp()
  const { world } = cluster
  await cluster.put('deleted=old')
  await cluster.stop(3)
  const backup = imageOf(world.node(3).disk, '/data/3/a')
  world.start(3)
  await cluster.put('deleted')
  await cluster.compact()
  await cluster.stop(3)
  restoreImage(world.node(3).disk, '/data/3/a', backup)
  world.start(3)
  await cluster.assertInSync([1, 2, 3], [])
})

test('a replica starts over on a disk that cannot hold both the old log and the new one', async () => {
  const cluster = await setUp()
  const { world } = cluster
  for (let key = 0; key < 10; key += 1) await cluster.put(`filler${key}=${'x'.repeat(100_000)}`)
  await cluster.missTombstone()
  await cluster.throttle(200_000)
  world.start(3)
  // The simulated disk counts a hard link as a copy, so it is limited only once the old log is set aside.
  await world.until(() => cluster.startsOver === 1, 30_000)
  const { disk } = world.node(3)
  disk.spaceBytes = disk.usedSpace() + 800_000
  await cluster.assertInSync([1, 2, 3], ['kept=1'])
  assert.equal(cluster.startsOver, 1)
})

test('a slow copy finishes without starting over, also across its restart, and the tombstone goes afterwards', async () => {
  const cluster = await setUp({}, [1, 2])
  await cluster.beginSlowCopy()
  await cluster.put('deleted')
  await cluster.stop(3)
  await cluster.compact()
  assert.deepEqual([cluster.hasKey(1, 'deleted'), cluster.hasKey(2, 'deleted')], [true, false])
  cluster.world.start(3)
  await cluster.assertInSync([1, 2, 3], [])
  await cluster.compact(3)
  assert.deepEqual([cluster.startsOver, cluster.hasKey(1, 'deleted')], [0, false])
})

test('a slow copy starts over with a new leader that has removed more', async () => {
  const cluster = await setUp({}, [1, 2])
  await cluster.beginSlowCopy()
  await cluster.put('deleted')
  await cluster.compact()
  await cluster.world.stop(1)
  await cluster.assertInSync([2, 3], [])
  assert.equal(cluster.startsOver, 1)
})

test('health reports the old log of a replica that starts over only while no leader has its records', async () => {
  const cluster = await setUp({}, [1, 3])
  const { world } = cluster
  await cluster.fill(30)
  await cluster.missTombstone()
  await cluster.throttle(500)
  world.start(3)
  await world.until(() => cluster.startsOver === 1, 60_000)
  assert.ok(!(await cluster.problems()).includes('set-aside-data'))
  const { entries } = await world.run(listSetAside(world.admin()))
  assert.deepEqual(
    entries.map((it) => [it.reason, it.isReplaced]),
    [['duplicate', false]],
  )
  await cluster.stop(1)
  assert.ok((await cluster.problems()).includes('set-aside-data'))
})

/** Elects broker 3, which is running and outside the ISR. Broker 2 is a controller without the partition. */
async function electUncleanly(cluster: Cluster): Promise<void> {
  const { world } = cluster
  await world.until(() => cluster.leader === -1 && world.node(3).incarnation?.started === true, 60_000)
  await world.clock.advance(3_000)
  await ask(world, 2, apis.electLeaders, { electionType: 1, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs })
  await world.until(() => cluster.leader === 3, 10_000)
  await world.clock.advance(200)
}

test('after an unclean election, the former leader gets back the keys that it had compacted away', async () => {
  const cluster = await setUp({}, [1, 3])
  const { world } = cluster
  await cluster.missTombstone()
  world.kill(1)
  world.start(3)
  await electUncleanly(cluster)
  world.start(1)
  await cluster.assertInSync([1, 3], ['deleted=old', 'kept=1'])
  const { entries } = await world.run(listSetAside(world.admin()))
  assert.deepEqual(
    entries.map((it) => [it.topic, it.startOffset]),
    [['t', 0]],
  )
})

test('an incomplete copy that is elected uncleanly makes an older replica start over', async () => {
  const cluster = await setUp({}, [1, 3])
  const { world } = cluster
  await cluster.put('replaced=1')
  await cluster.fill(30)
  await cluster.stop(1)
  const backup = imageOf(world.node(1).disk, '/data/1/a')
  world.start(1)
  await cluster.untilIsr([1, 3])
  await cluster.reassign([1])
  await cluster.put('replaced=2')
  await cluster.compact()
  await cluster.throttle(1_000)
  await cluster.reassign([1, 3])
  await world.until(() => cluster.hasKey(3, 'filler1'), 10_000)
  world.kill(1)
  await electUncleanly(cluster)
  restoreImage(world.node(1).disk, '/data/1/a', backup)
  world.start(1)
  await cluster.assertInSync([1, 3], [])
})

test('a log that an earlier release has cleaned counts as having lost tombstones', async () => {
  const cluster = await setUp({}, [1, 3])
  const { world } = cluster
  await cluster.missTombstone()
  await world.stop(1)
  world.node(1).disk.remove(`${directoryOf(1)}/${compactionFileName}`)
  for (const id of [1, 3]) world.start(id)
  await world.clock.advance(5_000)
  await cluster.assertInSync([1, 3], ['kept=1'])
})

/** Takes the compaction state out of every fetch. A Kafka leader also accepts any follower, as this one accepts an empty log. */
function withoutHistory(older: 'leader' | 'follower'): ClusterWorldOptions {
  const untagged = <T extends Tagged>(it: T): T => ({ ...it, unknownTags: [] })
  return {
    wrapHandlers: (handlers) => ({
      ...handlers,
      async fetch(request, context) {
        const topics = request.topics.map((topic) => ({
          ...topic,
          partitions: topic.partitions.map((it) => untagged(older === 'leader' ? { ...it, logStartOffset: it.fetchOffset } : it)),
        }))
        const response = await (handlers.fetch ?? assert.fail('no fetch handler'))({ ...request, topics }, context)
        assert.ok(typeof response === 'object')
        return { ...response, responses: (response.responses ?? []).map((it) => ({ ...it, partitions: it.partitions.map(untagged) })) }
      },
    }),
  }
}

for (const older of ['leader', 'follower'] as const) {
  test(`a replica starts over once if the ${older} knows no compaction state`, async () => {
    const cluster = await setUp(withoutHistory(older))
    await cluster.fill(3)
    await cluster.missTombstone()
    cluster.world.start(3)
    await cluster.assertInSync([1, 2, 3], ['kept=1'])
    assert.equal(cluster.world.lines.filter((it) => /t-0: Truncating/.test(it)).length, 1)
  })
}

test('a returning replica of __consumer_offsets loses a deleted group', async () => {
  const cluster = await setUp()
  const { world } = cluster
  await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
  await world.clock.advance(1_000)
  await cluster.configure(ResourceType.TOPIC, OFFSETS_TOPIC, compacted)
  const coordinator = (): NodeId => world.leaderOf(OFFSETS_TOPIC, 0)
  const commit = async (groupId: string): Promise<void> => {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: null }] }]
    const response = await ask(world, coordinator(), apis.offsetCommit, { groupId, memberId: '', topics }, 8)
    assert.equal(response.topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
    await world.clock.advance(400)
  }
  await commit('deleted')
  await cluster.stop(3)
  await ask(world, coordinator(), apis.deleteGroups, { groupsNames: ['deleted'] })
  for (let round = 0; round < 10; round += 1) await commit('other')
  world.start(3)
  await cluster.untilIsr([1, 2, 3], OFFSETS_TOPIC)
  const topics = [{ name: OFFSETS_TOPIC, partitions: [{ partitionIndex: 0, replicas: [3] }] }]
  await ask(world, 1, apis.alterPartitionReassignments, { timeoutMs, topics })
  await world.until(() => coordinator() === 3, 10_000)
  await world.clock.advance(1_000)
  const { groups } = await ask(world, 3, apis.listGroups, {})
  assert.deepEqual(
    groups.map((it) => it.groupId),
    ['other'],
  )
})

test('the procedure in upgrade.md renews a replica that has already diverged', async () => {
  const cluster = await setUp()
  const { world } = cluster
  await cluster.missTombstone()
  // Without both files, the leader knows as little as Kafka.
  await cluster.configure(ResourceType.TOPIC, 't', { 'min.compaction.lag.ms': '3600000' })
  for (const id of [1, 2]) await world.stop(id)
  for (const id of [1, 2]) {
    for (const path of [`${directoryOf(id)}/${compactionFileName}`, `/data/${id}/a/cleaner-offset-checkpoint`])
      world.node(id).disk.remove(path)
  }
  for (const id of [1, 2, 3]) world.start(id)
  await world.clock.advance(5_000)
  await cluster.untilIsr([1, 2, 3])
  assert.deepEqual(cluster.table(3), ['deleted=old', 'kept=1'])

  await cluster.reassign([1, 2])
  await cluster.untilIsr([1, 2])
  await cluster.reassign([1, 2, 3])
  await cluster.assertInSync([1, 2, 3], ['kept=1'])
  assert.deepEqual(await cluster.problems(), [])
})
