// @tier integration
// @needs only-cpu
// The source is a simulated cluster. The destination is one log, whose replica state and controller the tests script.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ContainedErrors } from '../../../base/containment.ts'
import { unlimitedMemory } from '../../../config/memory-plan.ts'
import { blankMirror, type MirrorLink, type TopicMirror } from '../../../metadata/mirrors.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { PeerVersions } from '../../../network/client/negotiation.ts'
import { type Api, apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { attributesAtByte, stampCrc, transactionalBit } from '../../../protocol/records/batch-header.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { buildTestBatch, LogWorld, readAll } from '../../../sim/log-world.ts'
import { oldFormatMessage } from '../../../sim/old-format-messages.ts'
import { toResponse } from '../../../sim/replication/fetch-messages.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import type { MirrorContext } from '../context.ts'
import { LinkFetcher } from './link-fetcher.ts'
import { MirrorPartition } from './mirror-partition.ts'
import { SourceConnection } from './source-connection.ts'

type Update = Parameters<MirrorContext['updateTopics']>[0]['topics'][number]

async function setUp({ brokers = 1, config = {}, pinnedId = '' } = {}) {
  const world = new ClusterWorld(brokers, 1)
  await world.startAll()
  const topicId = await createTopic(world, 't', brokers)
  const log = await new LogWorld({ segmentBytes: 1 << 22, ...config }).open()
  const mirror: TopicMirror = { ...blankMirror, link: 'east', state: 'mirroring', sourceTopicId: pinnedId || topicId }
  const replica = { leaderEpoch: 0, highWatermark: Infinity }
  const hosted = {
    topic: 't',
    partition: 0,
    name: 't-0',
    topicId: log.topicId,
    isLeader: true,
    directory: { isFull: false },
    log,
    extension: { mirrorReplica: { mirror } },
    replica,
    appendUnchangedAsLeader: (records: Buffer) => log.appendAsFollower(records, replica.leaderEpoch),
    startEmptyLogAt: (offset: number) => log.truncateFullyAndStartAt(offset),
  }
  const partition = new MirrorPartition(hosted as unknown as HostedPartition, mirror, world.clock, (_, error) => assert.fail(error))
  const updates: Update[] = []
  const logged: string[] = []
  const ports = {
    ...world.clientPorts(),
    log: { write: (_level: string, event: string, text: string) => void logged.push(`${event}: ${text}`) },
    containedErrors: new ContainedErrors({ write: (_level, _event, text) => assert.fail(text) }),
  }
  const context = {
    ports,
    view: { config: { memory: unlimitedMemory } },
    connect: () =>
      Promise.resolve(new AdminClient(ports, { bootstrap: [...world.nodes.keys()].map((id) => world.endpoint(id)), timeoutMs: 10_000 })),
    updateTopics: ({ topics }: { topics: Update[] }) => {
      updates.push(...topics)
      replica.leaderEpoch = topics[0]?.epochs[0]?.leaderEpoch ?? replica.leaderEpoch
      return Promise.resolve({ errorCode: 0, topics: [] })
    },
  }
  return {
    world,
    log,
    hosted,
    partition,
    updates,
    logged,
    start: (settings: Partial<MirrorLink> = {}) => {
      const link = { name: 'east', sourceClusterId: world.node(1).incarnation?.broker.clusterId, bytesPerSecond: 0, ...settings }
      const fetcher = new LinkFetcher(context as unknown as MirrorContext, link as MirrorLink)
      fetcher.assign([partition])
      return fetcher
    },
    produce: async (batches: number, bytes = 10) => {
      for (let count = 0; count < batches; count += 1)
        assert.equal((await produceRaw(world, world.leaderOf('t', 0), hosted, batchOf('x'.repeat(bytes)))).errorCode, 0)
    },
    deleteBelow: (offset: number) =>
      ask(world, 1, apis.deleteRecords, { topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }], timeoutMs: 1_000 }),
    untilEnd: (offset: number) => world.until(() => log.logEndOffset === offset, 20_000),
    untilProblem: (problem: string) => world.until(() => partition.status().problem === problem, 20_000),
  }
}

for (const fault of ['kill', 'freeze'] as const) {
  test(`batches are copied unchanged across a ${fault} of the source's leader`, async () => {
    const { world, log, updates, start, produce, untilEnd } = await setUp({ brokers: 3 })
    start()
    await produce(3)
    await untilEnd(3)
    const leader = world.leaderOf('t', 0)
    world[fault](leader)
    await world.until(() => world.activeController() !== null && ![leader, -1].includes(world.leaderOf('t', 0)), 20_000)
    await world.clock.advance(50)
    await produce(2)
    assert.ok((await untilEnd(5)) < 1_000)
    assert.deepEqual(await readAll(log), world.bytesOf(world.leaderOf('t', 0), 't', 0))
    assert.deepEqual(
      updates.map((it) => it.update),
      ['raise-epochs'],
    )
  })
}

for (const version of [10, 12, apis.fetch.versionMax]) {
  test(`with Fetch ${version}, a mirror continues its log, and fails if the source has lost records`, async (t) => {
    const { world, log, updates, start, produce, untilEnd } = await setUp()
    t.mock.method(PeerVersions.prototype, 'require', (api: Api) => (api.key === apis.fetch.key ? version : api.versionMax))
    for (const end of [2, 4]) {
      const fetcher = start()
      await produce(2)
      await untilEnd(end)
      fetcher.stop()
    }
    log.appendAsFollower(buildTestBatch({ baseOffset: 4, leaderEpoch: 0 }), 0)
    start()
    await world.until(() => updates.length > 0, 2_000)
    assert.deepEqual([updates[0]?.problem, log.logEndOffset], ['source-truncated', 5])
  })
}

test("a new mirror starts at the source's log start, and a later gap is recorded without deleting records", async () => {
  const { log, updates, logged, start, produce, deleteBelow, untilEnd } = await setUp()
  await produce(3)
  await deleteBelow(1)
  const first = start()
  await untilEnd(3)
  first.stop()
  await produce(4)
  await deleteBelow(5)
  const { reporter } = start()
  await untilEnd(7)
  assert.deepEqual(
    updates.flatMap((it) => it.gaps),
    [{ partition: 0, from: 3, to: 5 }],
  )
  assert.deepEqual([log.logStartOffset, reporter.missedOffsets], [1, 2])
  assert.match(logged.join(), /mirror-offsets-skipped: Link east skips offsets 3 to 4 of t-0/)
})

test('another cluster or topic at the same address is not copied', async () => {
  const { log, start, produce, untilProblem } = await setUp({ pinnedId: 'BBBBBBBBBBBBBBBBBBBBBA' })
  await produce(1)
  const first = start({ sourceClusterId: 'other' })
  await untilProblem('source-cluster-changed')
  first.stop()
  start()
  await untilProblem('source-topic-recreated')
  assert.equal(log.logEndOffset, 0)
})

test('the lag of an idle mirror stays low, and grows while the source hangs', async () => {
  const { world, partition, start, untilProblem } = await setUp()
  start()
  await world.clock.advance(5_000)
  assert.ok(partition.lagMsAtLeast < 500)
  world.freeze(1)
  const elapsedMs = await untilProblem('source-unreachable')
  assert.ok(partition.status().lagMs >= elapsedMs)
  world.thaw(1)
  await untilProblem('')
  assert.ok(partition.lagMsAtLeast < 500)
})

test('the throttle holds its rate', async () => {
  const { start, produce, untilEnd } = await setUp()
  await produce(20, 5_000)
  start({ bytesPerSecond: 10_000 })
  const elapsedMs = await untilEnd(20)
  assert.ok(elapsedMs > 9_000 && elapsedMs < 11_000, `${elapsedMs} ms`)
})

test('without a fetch session, topics with a backlog are served alternately', async (t) => {
  const { world, hosted, start } = await setUp()
  const partitions: MirrorPartition[] = []
  const served: string[] = []
  for (const topic of ['a', 'b']) {
    const topicId = await createTopic(world, topic, 1, {}, 2)
    const mirror = { ...hosted.extension.mirrorReplica.mirror, sourceTopicId: topicId }
    for (const partition of [0, 1]) {
      const replica = { ...hosted, topic, topicId, partition, extension: { mirrorReplica: { mirror } } } as unknown as HostedPartition
      const copy = new MirrorPartition(replica, mirror, world.clock, (_, error) => assert.fail(error))
      t.mock.method(copy, 'append', () => void served.push(`${topic}-${partition}`))
      partitions.push(copy)
    }
  }
  const serveFirstPartition: SourceConnection['fetch'] = async ({ topics: [first] }, take) => {
    await new Promise<void>((resolve) => world.clock.after(10, resolve))
    const partitionIndex = first?.partitions[0]?.partition ?? -1
    const data = { partitionIndex, errorCode: 0, highWatermark: 9, logStartOffset: 0, abortedTransactions: null, records: batchOf('x') }
    return take(toResponse({ errorCode: 0, sessionId: 0, responses: [{ topicId: first?.topicId ?? '', partitions: [data] }] }))
  }
  t.mock.method(SourceConnection.prototype, 'fetch', serveFirstPartition)
  start().assign(partitions)
  await world.until(() => served.length >= 4, 2_000)
  assert.deepEqual(served.slice(0, 4), ['a-0', 'b-0', 'a-1', 'b-1'])
})

test('a leader waits for its followers', async () => {
  const { log, hosted, start, produce, untilEnd, untilProblem } = await setUp()
  hosted.replica.highWatermark = 0
  await produce(9, 900_000)
  start()
  await untilProblem('waiting')
  assert.equal(log.logEndOffset, 8)
  hosted.replica.highWatermark = 8
  await untilEnd(9)
})

test('a response for an outdated log end creates no gap', async () => {
  const { world, log, start, produce, untilEnd } = await setUp()
  start()
  await produce(3)
  await untilEnd(3)
  await world.clock.advance(20)
  log.truncateTo(1)
  await produce(1)
  await untilEnd(4)
  assert.deepEqual(await readAll(log), world.bytesOf(1, 't', 0))
})

test('unsafe data fails the topic until its state changes', async () => {
  const { world, log, hosted, partition } = await setUp({ config: { cleanupCompact: true, deleteRetentionMs: 1_000 } })
  world.kill(1)
  const takeFailure = () => {
    const { failure } = partition
    hosted.extension.mirrorReplica.mirror = {
      ...hosted.extension.mirrorReplica.mirror,
      version: hosted.extension.mirrorReplica.mirror.version + 1,
    }
    return failure?.problem
  }
  partition.append(oldFormatMessage(1, 0, Buffer.from('old')))
  assert.equal(takeFailure(), 'unsupported-format')

  partition.append(buildTestBatch({ baseOffset: 5, leaderEpoch: 0 }))
  await world.clock.advance(61_000)
  const open = buildTestBatch({ baseOffset: 6, leaderEpoch: 0, producerId: 1 })
  open.writeInt16BE(transactionalBit, attributesAtByte)
  stampCrc(open, 0, open.length)
  partition.append(open)
  assert.equal(takeFailure(), undefined)
  partition.append(buildTestBatch({ baseOffset: 9, leaderEpoch: 0 }))
  assert.equal(takeFailure(), 'missed-tombstones')
  partition.onOvertaken(9)
  assert.equal(takeFailure(), 'gap-in-transaction')
  assert.equal(log.logEndOffset, 7)
})

for (const [name, emptied, ageMs, problem] of [
  ['continues the copy of an emptied partition', 0, 5_000, undefined],
  ['fails if that copy has taken too long', 0, 61_000, 'missed-tombstones'],
  ['fails if the partition has kept its old records', 1, 5_000, 'missed-tombstones'],
] as const) {
  test(`after a partial truncation, a new leader ${name}`, async () => {
    const { world, log, hosted, partition } = await setUp({ config: { cleanupCompact: true, deleteRetentionMs: 1_000 } })
    hosted.extension.mirrorReplica.mirror = {
      ...hosted.extension.mirrorReplica.mirror,
      emptiedAt: world.clock.wall() - ageMs,
      emptiedPartitions: [emptied],
    }
    log.appendAsFollower(buildTestBatch({ leaderEpoch: 0 }), 0)
    await partition.estimateLag()
    partition.append(buildTestBatch({ baseOffset: 5, leaderEpoch: 0 }))
    assert.deepEqual([partition.failure?.problem, log.logEndOffset], [problem, problem === undefined ? 6 : 1])
  })
}

const firstCompaction = { id: 1, removedBelow: 9, cleanedBelow: 9, cleanedEpoch: 0 }
for (const [name, laterCompaction, lagMs, problem] of [
  ['continues if the source removed its tombstones before', firstCompaction, 5_000, undefined],
  ['continues if the source sends no compaction state', undefined, 5_000, undefined],
  ['continues after a removal within delete.retention.ms', { ...firstCompaction, id: 2 }, 500, undefined],
  ['continues after a removal among the copied records', { ...firstCompaction, id: 2, removedBelow: 3 }, 5_000, undefined],
  ['fails after a later removal ahead of it', { ...firstCompaction, id: 2 }, 5_000, 'missed-tombstones'],
] as const) {
  test(`the first copy of a compacted topic ${name}`, async () => {
    const { world, partition } = await setUp({ config: { cleanupCompact: true, deleteRetentionMs: 1_000 } })
    partition.append(buildTestBatch({ baseOffset: 2, leaderEpoch: 0 }), firstCompaction)
    await world.clock.advance(lagMs)
    partition.append(buildTestBatch({ baseOffset: 5, leaderEpoch: 0 }), laterCompaction)
    assert.equal(partition.failure?.problem, problem)
  })
}

test('a delayed response dates an empty log, its first records and the lag by the request', async () => {
  const { world, partition } = await setUp({ config: { cleanupCompact: true } })
  const sentAt = Math.floor(world.clock.wall())
  partition.pendingFetch = { sentAt, dueAt: sentAt + 400 }
  await world.clock.advance(5_000)
  assert.equal(partition.status().intactAt, sentAt)
  partition.append(buildBatch({ timestamp: sentAt + 4_000 }, [{ key: Buffer.from('k'), value: null }]))
  partition.onFetched({ logStartOffset: 0, highWatermark: 1 })
  partition.onFetched()
  const { intactAt, lagMs } = partition.status()
  assert.equal(intactAt, sentAt)
  assert.ok(lagMs >= 4_600, `${lagMs} ms`)
})
