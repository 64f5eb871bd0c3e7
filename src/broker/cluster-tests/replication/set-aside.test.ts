// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { reassign } from '../../../admin/rebalance/reassignments.ts'
import { listDeletedTopics } from '../../../admin/restore/deleted-topics.ts'
import { discardSetAside } from '../../../admin/set-aside/discard.ts'
import { listSetAside } from '../../../admin/set-aside/list.ts'
import { recoverSetAside } from '../../../admin/set-aside/recover.ts'
import { originHeader, undecidedHeader } from '../../../protocol/set-aside-headers.ts'
import { createTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID, type NodeId } from '../../../base/units.ts'
import { formatPartitionMetadata } from '../../../log/checkpoints.ts'
import { deny } from '../../../network/security/acls/fixture.test.ts'
import { apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { endTransactionBatch } from '../../../protocol/records/control-batches.ts'
import { ask, batchOf, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { readAll } from '../../../sim/log-world.ts'
import { storageReport } from '../../replicas/storage-report.ts'
import { withoutFsync } from '../../../sim/without-fsync.ts'

const at = { topic: 't', partition: 0 }
type Quorum = 'kraft' | 'zookeeper'

/** Node 1 holds no replica of `t`, and stays up. */
async function setUp(quorum: Quorum = 'kraft', properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(
    4,
    7,
    { 'replica.high.watermark.checkpoint.interval.ms': '3600000', ...properties },
    { quorum, controllers: quorum === 'kraft' ? 1 : 4 },
  )
  await world.startAll()
  const admin = world.admin()
  const configs = [{ name: 'min.insync.replicas', value: '1' }]
  await world.run(createTopic(admin, { name: 't', assignment: [[2, 3, 4]], configs }))
  await world.run(createTopic(admin, { name: 'other', assignment: [[1, 2, 3, 4]], configs }))
  await world.clock.advance(200)
  const write = async (...values: string[]): Promise<void> => {
    const leader = world.leaderOf('t', 0)
    await produceRaw(world, leader, at, batchOf(...values))
  }
  await write('a')
  const untilIsr = (...ids: NodeId[]) => world.until(() => world.partition('t', 0)?.isr.toSorted().join() === ids.join(), 60_000)
  return {
    world,
    admin,
    write,
    untilIsr,
    list: async () => (await world.run(listSetAside(admin))).entries,
    async problems() {
      await world.clock.advance(3_000)
      return evaluateHealth(await world.run(readHealthState(admin))).problems
    },
    /** Broker 4 misses `writeLost`, and then leads after an unclean election. Brokers 2 and 3 are down, without a checkpoint. */
    async loseRecords(writeLost = () => write('b', 'c')): Promise<void> {
      await world.stop(4)
      await untilIsr(2, 3)
      await writeLost()
      await world.clock.advance(200)
      for (const id of [2, 3]) world.kill(id)
      world.start(4)
      await world.until(() => world.leaderOf('t', 0) === -1 && world.node(4).incarnation?.started === true, 60_000)
      await world.until(() => world.node(1).incarnation?.broker.status().isIsolated === false, 10_000)
      await ask(world, 1, apis.electLeaders, { electionType: 1, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 5_000 })
      await world.until(() => world.leaderOf('t', 0) === 4, 10_000)
      await world.clock.advance(200)
      await write('x')
    },
  }
}

const texts = (world: ClusterWorld, topic: string) => textsOf(world.recordsOf(world.leaderOf(topic, 0), topic, 0))

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: replicas that missed an unclean election set their tail aside, above their checkpointed high watermark`, async () => {
    const { world, admin, loseRecords, untilIsr, list, problems } = await setUp(quorum, {
      'metadata.log.max.record.bytes.between.snapshots': '1024',
    })
    await loseRecords()
    // The next controller knows the election only from a snapshot or from the znodes.
    for (const id of [1, 4]) await world.stop(id)
    for (const id of [1, 4, 2]) world.start(id)
    await untilIsr(2, 4)
    const found = (await problems()).filter((it) => it.kind === 'set-aside-data')
    assert.deepEqual(
      found.map((it) => [it.nodes, it.partitions]),
      [[[2], ['t-0']]],
    )
    assert.match(found[0]?.message ?? '', /Broker 2 .*t-0 offsets 1 to 2.*the new leader lacks them.*odradek cluster set-aside list/)
    assert.equal((await world.run(recoverSetAside(admin, await list(), { into: 'saved' }))).records, 2)

    world.start(3)
    await untilIsr(2, 3, 4)
    assert.deepEqual(
      (await list()).map((it) => it.copies.map((copy) => copy.broker)),
      [[3]],
    )
    assert.equal((await world.run(recoverSetAside(admin, await list(), { into: 'saved' }))).records, 0)
    assert.deepEqual([texts(world, 't'), texts(world, 'saved'), await list(), await problems()], [['a', 'x'], ['b', 'c'], [], []])
  })

  test(`${quorum}: a failover that drops an uncommitted tail sets nothing aside, also after an earlier unclean election`, async () => {
    const { world, admin, loseRecords, untilIsr, list, problems, write } = await setUp(quorum)
    await loseRecords()
    for (const id of [2, 3]) world.start(id)
    await untilIsr(2, 3, 4)
    const entries = await list()
    assert.deepEqual(
      entries.map((it) => [it.startOffset, it.endOffset, it.copies.length]),
      [[1, 3, 2]],
    )
    for (let run = 0; run < 2; run++) await world.run(discardSetAside(admin, entries))

    const leader = world.leaderOf('t', 0)
    const hosted = [...(world.node(leader).incarnation?.broker.partitions ?? [])].find((it) => it.topic === 't')
    hosted?.log.appendAsLeader(batchOf('uncommitted'), hosted.replica.leaderEpoch, 0)
    world.kill(leader)
    assert.ok(texts(world, 't').includes('uncommitted'))
    await world.until(() => ![leader, -1].includes(world.leaderOf('t', 0)), 30_000)
    await world.clock.advance(200)
    await write('y')
    world.start(leader)
    await untilIsr(2, 3, 4)
    assert.deepEqual([textsOf(world.recordsOf(leader, 't', 0)), await list(), await problems()], [['a', 'x', 'y'], [], []])
  })

  test(`${quorum}: a deletion and a move during a broker's absence set nothing aside`, async () => {
    const { world, admin, untilIsr, list, problems } = await setUp(quorum)
    await world.run(createTopic(admin, { name: 'deleted', assignment: [[4]] }))
    await produceRaw(world, 4, { topic: 'deleted', partition: 0 }, batchOf('d'))
    await world.stop(4)
    await world.run(deleteTopic(admin, { name: 'deleted', id: world.partition('deleted', 0)?.topicId ?? '' }))
    await world.run(reassign(admin, [{ ...at, to: [2, 3] }]))
    await untilIsr(2, 3)
    world.start(4)
    await world.untilAllServe()
    assert.deepEqual([await problems(), await list()], [[], []])
  })
}

// Brokers 2 and 3 end at offset 3. The leader's log starts before, at or after that offset, and so it cannot tell where they diverge.
for (const [logStartOffset, isIdle] of [
  [2, false],
  [3, false],
  [3, true],
  [4, false],
] as const) {
  test(`records that an unclean leader never had are set aside if its ${isIdle ? 'empty ' : ''}log starts at ${logStartOffset}`, async () => {
    const { world, admin, loseRecords, untilIsr, list, write } = await setUp()
    await loseRecords(async () => {
      for (const value of ['b', 'c']) await write(value)
    })
    for (const value of isIdle ? ['y'] : ['y', 'z', 'w']) await write(value)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: logStartOffset }] }]
    await ask(world, 4, apis.deleteRecords, { topics, timeoutMs: 100 })
    for (const id of [2, 3]) world.start(id)
    await untilIsr(2, 3, 4)
    await world.clock.advance(3_000)
    await world.run(recoverSetAside(admin, await list(), { into: 'saved' }))
    assert.deepEqual(texts(world, 'saved'), ['a', 'b', 'c'])
  })
}

test('a replica that was moved away after an unclean election is set aside whole, and outlasts restarts and weeks', async () => {
  const { world, admin, loseRecords, untilIsr, list } = await setUp()
  await loseRecords()
  await world.run(reassign(admin, [{ ...at, to: [4] }]))
  await untilIsr(4)
  for (let start = 0; start < 2; start++) {
    world.kill(2)
    world.start(2)
    await world.until(() => world.node(2).incarnation?.started === true, 30_000)
  }
  const wall = world.clock.wall.bind(world.clock)
  world.clock.wall = () => wall() + 30 * 24 * 3_600_000
  await world.clock.advance(3_000)
  assert.deepEqual(
    (await list()).map((it) => [it.reason, it.startOffset, it.endOffset]),
    [['unassigned', 0, 3]],
  )
})

test('a replica that returns after its records were deleted sets nothing aside', async () => {
  const { world, untilIsr, list, write, problems } = await setUp()
  await world.stop(3)
  await write('b')
  await world.clock.advance(200)
  await world.stop(4)
  await write('c')
  await ask(world, 2, apis.deleteRecords, { topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2 }] }], timeoutMs: 100 })
  for (const id of [3, 4]) world.start(id)
  await untilIsr(2, 3, 4)
  assert.deepEqual([await problems(), await list(), textsOf(world.recordsOf(3, 't', 0))], [[], [], ['c']])
})

for (const hasCrashed of [false, true])
  test(`an emptied replica that returns from a ${hasCrashed ? 'crash' : 'shutdown'} copies the records that reuse its offsets`, async () => {
    const { world, untilIsr, write, loseRecords } = await setUp('kraft', {
      'log.retention.check.interval.ms': '500',
      'log.initial.task.delay.ms': '500',
    })
    await loseRecords(async () => {
      await write('b', 'c')
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset: 3 }] }]
      await ask(world, 2, apis.deleteRecords, { topics, timeoutMs: 5_000 })
      // Retention removes the last segment.
      await world.clock.advance(2_000)
      if (!hasCrashed) await world.stop(3)
    })
    await write('y')
    await write('z')
    world.start(3)
    await untilIsr(3, 4)
    assert.deepEqual(textsOf(world.recordsOf(3, 't', 0)), ['a', 'x', 'y', 'z'])
  })

/** Broker 2 returns from a crash, during which its replica was moved away. */
async function withSpareCopy() {
  const cluster = await setUp('kraft', withoutFsync)
  const { world, admin, untilIsr, list, problems } = cluster
  world.kill(2)
  await world.run(reassign(admin, [{ ...at, to: [3] }]))
  await untilIsr(3)
  world.start(2)
  assert.deepEqual([await problems(), (await list()).length], [[], 1])
  return cluster
}

test('a replica that was moved after its broker had crashed is a spare copy, until the other replicas lose their records', async () => {
  const { world, admin, list, problems } = await withSpareCopy()
  world.kill(3, true)
  world.node(3).disk.removeTree('/data/3/t-0')
  world.start(3)
  await world.until(() => (world.partition('t', 0)?.uncleanEpoch ?? -1) >= 0, 10_000)
  assert.deepEqual(
    (await problems()).map((it) => [it.kind, it.nodes, it.partitions]),
    [['set-aside-data', [2], ['t-0']]],
  )
  await world.run(recoverSetAside(admin, await list(), { into: 'saved' }))
  assert.deepEqual([texts(world, 't'), texts(world, 'saved')], [[], ['a']])
})

test('a spare copy is erased with its topic, so that a purged topic cannot be restored from it', async () => {
  const { world, admin, list, problems } = await withSpareCopy()
  await world.run(deleteTopic(admin, { name: 't', id: NO_UUID }, { purge: true }))
  assert.deepEqual([await problems(), await list(), (await world.run(listDeletedTopics(admin))).topics], [[], [], []])
})

test('a spare copy outlives a topic that is deleted while its partition has no leader', async () => {
  const { world, admin } = await withSpareCopy()
  world.kill(3)
  await world.until(() => world.leaderOf('t', 0) === -1, 60_000)
  await world.run(deleteTopic(admin, { name: 't', id: NO_UUID }))
  await world.clock.advance(3_000)
  const { disk } = world.node(2)
  assert.ok(disk.list('/data/2').some((it) => it.endsWith('-stray')))
})

test('the storage report for the balancer counts a spare copy as free space', async () => {
  const { world, list } = await withSpareCopy()
  const [spare] = await list()
  const { disk, incarnation } = world.node(2)
  const [hosted] = incarnation?.broker.partitions ?? []
  assert.ok(spare !== undefined && hosted !== undefined)
  disk.spaceBytes = 100 * 1024 ** 3
  const context = { ports: { disk }, directories: [hosted.directory], view: { cordonedLogDirs: [] } }
  assert.equal(storageReport(context, []).directories[0]?.freeBytes, disk.space().free + spare.sizeBytes)
})

test('a recovery decompresses, leaves out aborted transactions, and marks those without an outcome', async () => {
  const { world, admin, loseRecords, untilIsr, list, write } = await setUp()
  await loseRecords(async () => {
    const hosted = [...(world.node(2).incarnation?.broker.partitions ?? [])].find((it) => it.topic === 't')
    assert.ok(hosted !== undefined)
    const { log, replica } = hosted
    for (const [producerId, text] of ['aborted', 'committed', 'open'].entries()) {
      const producer = { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true, codec: 'gzip', timestamp: 5 } as const
      log.appendAsLeader(
        buildBatch(producer, [{ value: Buffer.from(text), headers: [{ key: 'own', value: null }] }]),
        replica.leaderEpoch,
        0,
      )
    }
    for (const producerId of [0, 1]) {
      const marker = endTransactionBatch({ producerId, producerEpoch: 0, coordinatorEpoch: 0, committed: producerId === 1 }, 0)
      log.appendAsLeader(marker, replica.leaderEpoch, 0, false, { kind: 'coordinator', transactionVersion: 0 })
    }
    await write('plain')
  })
  for (const id of [2, 3]) world.start(id)
  await untilIsr(2, 3, 4)
  const result = await world.run(recoverSetAside(admin, await list(), { into: 'saved' }))
  assert.deepEqual(result, { into: 'saved', records: 3, undecidedRecords: 1, corrupt: [] })
  const saved = world.recordsOf(world.leaderOf('saved', 0), 'saved', 0)
  assert.deepEqual(textsOf(saved), ['committed', 'open', 'plain'])
  assert.deepEqual(
    saved.map((it) => it.headers.map(({ key }) => key)),
    [['own', originHeader], ['own', undecidedHeader, originHeader], [originHeader]],
  )
  assert.equal(saved[0]?.timestamp, 5)
})

test('reading needs READ on the topic, discarding needs DELETE, and only listed paths are served', async () => {
  const { world, admin, loseRecords, untilIsr, list } = await setUp('kraft', {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  await loseRecords()
  for (const id of [2, 3]) world.start(id)
  await untilIsr(2, 3, 4)
  const entries = await list()
  const live = { broker: 2, path: `${world.node(2).config.logDirs[0]}/t-0` }
  await world.run(discardSetAside(admin, [{ copies: [live] }]))
  assert.ok(world.node(2).disk.exists(live.path))
  const acl = deny('ALL', 'Topic', 't')
  await ask(world, 1, apis.createAcls, { creations: [{ ...acl, resourcePatternType: acl.patternType, principal: 'User:ANONYMOUS' }] })
  await world.clock.advance(200)
  await assert.rejects(world.run(recoverSetAside(admin, entries, { into: 'saved' })), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  await assert.rejects(world.run(discardSetAside(admin, entries)), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  assert.deepEqual(await list(), entries)
})

test('a corrupt replica stops failing health once it is fetched again, and is erased when the disk needs the space', async () => {
  const { world, list, problems, untilIsr } = await setUp()
  await world.stop(3)
  const { disk } = world.node(3)
  disk.open(`/data/3/t-0/${'0'.repeat(20)}.log`, { create: false }).write(62, [Buffer.from([0xff])])
  world.start(3)
  await world.untilAllServe()
  const hosted = [...(world.node(3).incarnation?.broker.partitions ?? [])].find((it) => it.topic === 't')
  await world.run(Promise.resolve(hosted && readAll(hosted.log)).catch(() => undefined))
  await world.until(() => disk.list('/data/3').some((it) => it.endsWith('-stray')), 60_000)
  await untilIsr(2, 3, 4)
  assert.deepEqual(await problems(), [])
  assert.deepEqual(
    (await list()).map((it) => [it.reason, it.isReplaced]),
    [['corrupt', true]],
  )
  disk.spaceBytes = disk.usedSpace() + 1_000
  await world.clock.advance(3_000)
  assert.deepEqual(await list(), [])
})

test('a log of an unknown topic fails health even on a full disk, and the stray log of an older release only warns', async () => {
  const { world, admin, list, problems } = await setUp()
  await world.stop(3)
  const { disk } = world.node(3)
  // Nothing on this broker then belongs to the cluster's metadata.
  disk.rename('/data/3/t-0', '/data/3/lost-0')
  disk.replaceSmallSync('/data/3/lost-0/partition.metadata', formatPartitionMetadata('AbCdEfGhIjKlMnOpQrStUg'))
  for (const name of disk.list('/data/3').filter((it) => /^other-0|metadata_position/.test(it))) disk.removeTree(`/data/3/${name}`)
  world.start(3)
  await world.untilAllServe()
  await world.stop(4)
  world.node(4).disk.rename('/data/4/t-0', `/data/4/t-0.${'0'.repeat(31)}1-stray`)
  world.start(4)
  await world.untilAllServe()
  assert.deepEqual(
    (await problems()).map((it) => [it.kind, it.nodes, it.partitions]),
    [['set-aside-data', [3], ['lost-0']]],
  )
  const { warnings } = evaluateHealth(await world.run(readHealthState(admin)))
  assert.deepEqual(
    warnings.map((it) => [it.kind, it.nodes, it.partitions]),
    [['set-aside-data', [4], ['t-0']]],
  )
  for (const id of [3, 4]) world.node(id).disk.spaceBytes = world.node(id).disk.usedSpace() + 1_000
  await world.clock.advance(3_000)
  assert.deepEqual(
    (await list()).map((it) => [it.reason, it.startOffset, it.endOffset]),
    [
      ['unknown-topic', 0, 1],
      ['stray', 0, 1],
    ],
  )
})

test('a replica that was moved away is kept while its partition has no leader', async () => {
  const { world, admin, untilIsr, list } = await setUp()
  await world.stop(4)
  await world.run(reassign(admin, [{ ...at, to: [2] }]))
  await untilIsr(2)
  await world.stop(2)
  const states = async () => (await list()).map((it) => [it.reason, it.isReplaced])
  world.start(4)
  await world.until(() => world.node(4).incarnation?.started === true, 30_000)
  assert.deepEqual(await states(), [['duplicate', false]])
  world.start(2)
  await world.untilAllServe()
  await world.clock.advance(1_000)
  assert.deepEqual(await states(), [['duplicate', true]])
})

test('a log without a topic id needs no operator after its topic is recreated without its partition', async () => {
  const { world, admin, list, problems } = await setUp()
  const replicas = [2, 3, 4]
  await world.run(createTopic(admin, { name: 'wide', assignment: [replicas, replicas] }))
  await world.clock.advance(200)
  await produceRaw(world, 2, { topic: 'wide', partition: 1 }, batchOf('a'))
  await world.stop(3)
  const { disk } = world.node(3)
  disk.replaceSmallSync('/data/3/wide-1/partition.metadata', '')
  world.start(3)
  await world.until(() => disk.list('/data/3').some((it) => it.startsWith('wide-1.')), 10_000)
  world.kill(3)
  await world.run(deleteTopic(admin, { name: 'wide', id: NO_UUID }))
  await world.run(createTopic(admin, { name: 'wide', assignment: [replicas] }))
  world.start(3)
  await world.untilAllServe()
  assert.deepEqual(await problems(), [])
  assert.deepEqual(
    (await list()).map((it) => [it.topic, it.isReplaced]),
    [['wide', true]],
  )
})
