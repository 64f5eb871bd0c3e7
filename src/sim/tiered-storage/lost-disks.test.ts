// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Bucket } from '../../admin/bucket-restore/bucket.ts'
import { planLostOffsets } from '../../admin/bucket-restore/lost-offsets.ts'
import { planRestore } from '../../admin/bucket-restore/plan.ts'
import { commitOffsets } from '../../admin/restore-engine/topic-steps.ts'
import { readClusterState } from '../../admin/health/read-state.ts'
import { tieringProblems, tieringWarnings } from '../../admin/health/tiering-findings.ts'
import { recoverMetadata } from '../../admin/metadata-recovery.ts'
import { claimKey, encodeLineage } from '../../log/remote/claims.ts'
import { RECOVERED } from '../../metadata/partition-image.ts'
import { blockedBrokers } from '../../metadata/timeline.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { ask, batchOf, createTopic, fetchRaw, produceRaw, textsOf } from '../cluster-requests.ts'
import { ClusterWorld } from '../cluster-world.ts'
import { imageOf, restoreImage } from '../disk-image.ts'
import { tiersOf } from '../../broker/replicas/features/replica-features.ts'

const at = { topic: 't', partition: 0 }
const waitMs = 60_000

async function setUp(nodes = 1, quorum: 'kraft' | 'zookeeper' = 'kraft') {
  const properties = {
    'remote.log.storage.system.enable': 'true',
    'odradek.remote.storage.url': 'file:///bucket',
    'remote.log.manager.task.interval.ms': '400',
    'remote.log.manager.task.retry.backoff.max.ms': '500',
    'metadata.log.dir': '/metadata/%id',
    'log.retention.ms': '-1',
    'unclean.leader.election.enable': 'true',
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': '1',
  }
  const world = new ClusterWorld(nodes, 1, properties, { quorum })
  await world.startAll()
  const id = await createTopic(world, 't', nodes, { 'remote.storage.enable': 'true' })
  const until = (done: () => boolean) => world.until(done, waitMs)
  const leader = () => world.leaderOf('t', 0)
  const replicas = (ids = world.brokerIds) =>
    ids.flatMap((it) => [...(world.node(it).incarnation?.broker.partitions ?? [])]).filter((it) => it.topic === 't')
  const hosted = (node = leader()) => replicas([node])[0] ?? assert.fail('no replica')
  const tiered = () => world.node(leader()).incarnation?.broker.tiering?.partitionOf(hosted()) ?? assert.fail('not tiered')
  const produce = (batch: Buffer) => produceRaw(world, leader(), at, batch)
  const roll = () => hosted().log.roll(world.clock.wall())
  const untilUploaded = () => until(() => tiered().chain()?.at(-1)?.endOffset === hosted().log.activeBaseOffset)
  const stored = async () => {
    const bucket = new Bucket(world.bucket.open(), world.admin())
    return { bucket, topic: (await world.run(bucket.topics(undefined)))[0] ?? assert.fail('no topic') }
  }
  return {
    world,
    until,
    leader,
    replicas,
    hosted,
    tiered,
    produce,
    roll,
    untilUploaded,
    stored,
    read: (offset: number) => fetchRaw(world, leader(), id, 0, offset, { maxWaitMs: 500 }),
    untilLeads: () => until(() => replicas().some((it) => it.isLeader)),
    upload: async (...batches: Buffer[]) => {
      for (const batch of batches) assert.equal((await produce(batch)).errorCode, ErrorCode.NONE)
      roll()
      await untilUploaded()
    },
    loseDisks: async (ids = world.brokerIds) => {
      for (const node of ids) world.kill(node)
      for (const node of ids) world.replaceLogDisks(node)
      await world.startAll(waitMs)
    },
    setRecovery: (value: string) => {
      const configs = [{ name: 'odradek.remote.recovery.enable', configOperation: 0, value }]
      return ask(world, leader(), apis.incrementalAlterConfigs, {
        resources: [{ resourceType: 2, resourceName: 't', configs }],
        validateOnly: false,
      })
    },
    restorable: async (lostEpoch?: number) => {
      const { bucket, topic } = await stored()
      const [history] = await world.run(bucket.histories(topic, lostEpoch))
      return [history?.logEndOffset, history?.holes.length]
    },
    findings: async () => {
      const state = await world.run(readClusterState(world.admin()))
      return [...tieringProblems(state), ...tieringWarnings(state)].map((it) => `${it.kind}: ${it.message}`).join('\n')
    },
    planOffsets: (...groups: string[]) => world.run(planLostOffsets(world.admin(), world.bucket.open(), { topics: [], groups })),
    keyOf: (part: string) => world.bucket.keys().findLast((it) => it.includes(part)) ?? assert.fail(`no ${part}`),
    addRival: () => {
      const rival = { generation: 0, sequence: 1_000_000, branch: 'f'.repeat(16), token: 'copy', ancestors: [] }
      return world.run(world.bucket.open().put(claimKey('simulated-cluster', rival), encodeLineage(rival)))
    },
    commit: async (offset: number) => {
      await world.run(commitOffsets(world.admin(), null, [{ ...at, group: 'g', offset, metadata: '' }]))
      await world.clock.advance(1_000)
    },
  }
}

function batchFrom(producerId: number, isTransactional = false): Buffer {
  return buildBatch({ timestamp: 1_700_000_000_000, producerId, producerEpoch: 0, baseSequence: 0, isTransactional }, [
    { value: Buffer.from('p') },
  ])
}

for (const quorum of ['kraft', 'zookeeper'] as const)
  test(`three replicas without disks continue from the bucket, with epochs and producer state (${quorum})`, async () => {
    const { world, upload, loseDisks, untilLeads, until, produce, read, replicas, hosted, tiered } = await setUp(3, quorum)
    await upload(batchOf('a'), batchFrom(7))
    await loseDisks()
    await untilLeads()
    await until(() => world.partition('t', 0)?.isr.length === 3)
    assert.equal((await produce(batchFrom(7))).baseOffset, 1)
    await upload(batchOf('b'))
    assert.deepEqual(textsOf([...(await read(0)).records, ...(await read(2)).records]), ['a', 'p', 'b'])
    for (const { log } of replicas()) assert.deepEqual(log.epochs, hosted().log.epochs)
    assert.equal(tiered().status().problem, '')
  })

for (const isDamaged of [false, true])
  test(`a stale leader and a returning volume set aside only the records that ${isDamaged ? 'a damaged' : 'the'} bucket lacks`, async () => {
    const { world, upload, produce, leader, hosted, until, untilLeads, read } = await setUp(2, 'zookeeper')
    await upload(batchOf('a'))
    const [first, stale] = [leader(), 3 - leader()]
    await world.stop(stale)
    await upload(batchOf('b'))
    await produce(batchOf('local'))
    world.kill(first)
    const oldest = world.bucket.keys().find((it) => it.endsWith('.log')) ?? ''
    if (isDamaged) world.bucket.objects.get(oldest)?.bytes.fill(7, 30, 31)
    world.start(stale)
    await untilLeads()
    assert.equal((await produce(batchOf('c'))).baseOffset, 2)
    assert.deepEqual(textsOf((await read(1)).records), ['b'])
    world.start(first)
    await until(() => world.partition('t', 0)?.isr.length === 2)
    assert.deepEqual(
      [first, stale].map((node) =>
        hosted(node)
          .directory.setAside.all()
          .map((it) => it.sizeBytes),
      ),
      [[batchOf('local').length], isDamaged ? [batchOf('a').length] : []],
    )
  })

test('an unclean election waits for the store across a restart; a clean one and a new topic do not', async () => {
  const { world, upload, loseDisks, until, untilLeads, replicas, produce, read, tiered } = await setUp()
  await upload(batchOf('a'))
  world.bucket.fault = () => ({ problem: 'unavailable' })
  const restart = () => world.stop(1).then(() => world.startAll(waitMs))
  for (const fault of [loseDisks, restart]) {
    await fault()
    await until(() => replicas().some((it) => tiersOf(it).awaitsBucket))
    assert.equal((await produce(batchOf('x'))).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert.equal((await read(1)).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert.ok(tiered().status().isUnsafe)
    assert.match(tiered().status().problem, /odradek.remote.recovery.enable=false/)
  }
  await createTopic(world, 'new', 1, { 'remote.storage.enable': 'true' })
  assert.equal((await produceRaw(world, 1, { topic: 'new', partition: 0 }, batchOf('n'))).baseOffset, 0)
  world.bucket.fault = () => null
  await until(() => world.partition('t', 0)?.leaderRecoveryState === RECOVERED)
  world.bucket.fault = () => ({ problem: 'unavailable' })
  await restart()
  await untilLeads()
  assert.equal((await produce(batchOf('b'))).baseOffset, 1)
})

test('records that an operator has given up return neither in a restore nor after the next loss', async () => {
  const { world, upload, loseDisks, until, untilLeads, replicas, hosted, setRecovery, restorable } = await setUp()
  await upload(batchOf('a', 'b'))
  world.bucket.fault = () => ({ problem: 'unavailable' })
  await loseDisks()
  await until(() => replicas().some((it) => tiersOf(it).awaitsBucket))
  await setRecovery('false')
  await untilLeads()
  world.bucket.fault = () => null
  const elections = () => world.bucket.keys().filter((it) => it.includes('/election.'))
  await until(() => elections().length === 1)
  assert.deepEqual(await restorable(), [0, 0])
  assert.deepEqual(await restorable(hosted().replica.leaderEpoch), [2, 0])
  await setRecovery('true')
  await loseDisks()
  await untilLeads()
  assert.equal(hosted().log.logEndOffset, 0)
  world.kill(1)
  for (const key of elections()) world.bucket.objects.delete(key)
  assert.deepEqual(await restorable(), [0, 1], 'the marker of an earlier release does not say which records were dropped')
})

test('lost markers are written again with their outcomes, despite a power loss in the middle', async () => {
  const { world, hosted, replicas, roll, until, untilUploaded, untilLeads } = await setUp()
  await untilLeads()
  for (const producerId of [1, 2]) hosted().appendAsLeader(batchFrom(producerId, true), world.clock.wall())
  roll()
  for (const producerId of [1, 2])
    hosted().appendMarker(
      { producerId, producerEpoch: 0, coordinatorEpoch: 0, committed: producerId === 1, transactionVersion: 0 },
      world.clock.wall(),
    )
  await untilUploaded()
  const node = world.node(1)
  const outcomes = () => world.recordsOf(1, 't', 0).map((it) => it.key?.readInt16BE(2))
  for (let crashAt = 1, writes = 1; writes >= crashAt - 3; crashAt += 3) {
    writes = 0
    world.kill(1)
    world.replaceLogDisks(1)
    node.disk.fault = (_action, path) => {
      if (!path.includes('/t-0') || !replicas().some((it) => tiersOf(it).awaitsBucket) || ++writes < crashAt) return null
      world.kill(1, true)
      node.disk.fault = () => 'EIO'
      return 'EIO'
    }
    world.start(1)
    await until(() => node.incarnation === null || replicas().some((it) => it.isLeader))
    node.disk.fault = () => null
    if (node.incarnation === null) world.start(1)
    await untilLeads()
    const { log, replica } = hosted()
    assert.deepEqual([log.logStartOffset, log.lastStableOffset(replica.highWatermark), outcomes()], [0, 4, [1, 0]], `write ${crashAt}`)
  }
  assert.match(world.lines.join('\n'), /producer 1 from offset 0 was committed, but may have lost its last records/)
})

for (const offset of [1, 3])
  test(`deleted records stay deleted, and their offsets are not reused (log start ${offset})`, async () => {
    const { world, upload, produce, until, loseDisks, untilLeads, hosted } = await setUp()
    await upload(batchOf('a'), batchOf('b'))
    await produce(batchOf('c'))
    await ask(world, 1, apis.deleteRecords, { timeoutMs: 2_000, topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }] })
    await until(() => world.bucket.keys().some((it) => it.includes('log-start')))
    await loseDisks()
    await untilLeads()
    assert.deepEqual([hosted().log.logStartOffset, hosted().log.logEndOffset], [offset, Math.max(2, offset)])
  })

test('a group gets its lost offset back once, and skips no record that was written after the loss', async () => {
  const { world, upload, produce, commit, loseDisks, untilLeads, stored, findings, planOffsets } = await setUp()
  await upload(batchOf('a', 'b'))
  await produce(batchOf('local'))
  await commit(3)
  await loseDisks()
  await untilLeads()
  await upload(batchOf('c', 'd'))
  await world.clock.advance(3_000)
  assert.equal((await stored()).topic.object?.groupOffsets[0]?.offset, 3)
  const plan = async (...groups: string[]) => {
    const { offsets, movedGroups } = await planOffsets(...groups)
    return [...offsets.map((it) => it.offset), ...movedGroups]
  }
  assert.deepEqual(await plan(), [2])
  assert.match(await findings(), /^remote-storage-unsafe: .*restore t --offsets-only/)
  await commit(2)
  assert.equal(await findings(), '')
  assert.deepEqual(await plan(), [])
  await commit(4)
  assert.deepEqual([await plan(), await plan('g')], [['g'], [2]])
  await assert.rejects(plan('x'), /no offsets of group x/)
})

test('a late write of the topic object does not undo a later commit, and old versions are deleted', async () => {
  const { world, commit, stored } = await setUp()
  world.bucket.fault = ({ key, operation }) =>
    operation === 'put' && key.includes('topic.json') ? { problem: 'unavailable', effectAfterMs: 4_000 } : null
  await commit(1)
  world.bucket.fault = () => null
  await commit(2)
  await world.clock.advance(4_000)
  assert.equal((await stored()).topic.object?.groupOffsets[0]?.offset, 2)
  assert.equal(world.bucket.keys().filter((it) => it.includes('topic-versions')).length, 3)
})

test('the offsets of another history are not committed', async () => {
  const { commit, addRival, planOffsets } = await setUp()
  await commit(1)
  await addRival()
  await assert.rejects(planOffsets(), /Another history/)
})

for (const suffix of ['.log', '.indexes'])
  test(`the offsets of a last segment with a damaged ${suffix} object are not reused`, async () => {
    const { world, upload, keyOf, loseDisks, findings, until, replicas, untilLeads, produce } = await setUp()
    await upload(batchOf('a'))
    await upload(batchOf('b'))
    world.kill(1)
    const [store, key] = [world.bucket.open(), keyOf(suffix)]
    const bytes = await world.run(store.get(key))
    if (suffix === '.log') world.bucket.objects.delete(key)
    else await world.run(store.put(key, bytes.subarray(1)))
    await loseDisks()
    await until(() => replicas().some((it) => tiersOf(it).awaitsBucket))
    await world.clock.advance(2_000)
    assert.match(await findings(), /^remote-storage-unsafe: .*offsets 1 to 1, is damaged/)
    await world.run(store.put(key, bytes))
    await untilLeads()
    assert.equal((await produce(batchOf('c'))).baseOffset, 2)
  })

for (const damaged of [0, 1])
  test(`a leader continues from the intact copy of the last segment (copy ${damaged} is corrupt)`, async () => {
    const { world, upload, keyOf, tiered, until, loseDisks, untilLeads, hosted } = await setUp()
    await upload(batchOf('a'))
    const manifests = () => world.bucket.keys().filter((it) => it.endsWith('.manifest'))
    world.bucket.objects.get(keyOf('.log'))?.bytes.fill(7, 30, 31)
    await world.run(tiered().damage.check(tiered().listing.contents.segments[0] ?? assert.fail('no segment')))
    await until(() => manifests().length === 2)
    world.bucket.objects.get(manifests()[damaged] ?? '')?.bytes.fill(0)
    await loseDisks()
    await untilLeads()
    assert.equal(hosted().log.logEndOffset, 1)
  })

test('a corrupt election object does not stop a leader that has every uploaded record', async () => {
  const { world, upload, keyOf, loseDisks, untilLeads, hosted } = await setUp()
  await upload(batchOf('a'))
  await loseDisks()
  await untilLeads()
  await world.clock.advance(2_000)
  world.bucket.objects.get(keyOf('/election.'))?.bytes.fill(0)
  world.kill(1, true)
  world.start(1)
  await untilLeads()
  assert.equal(hosted().log.logEndOffset, 1)
})

test('a stale leader keeps its local records while another history owns the bucket', async () => {
  const { world, upload, leader, addRival, untilLeads, hosted } = await setUp(2, 'zookeeper')
  await upload(batchOf('a'))
  const [first, stale] = [leader(), 3 - leader()]
  await world.stop(stale)
  await upload(batchOf('b'))
  world.kill(first)
  await addRival()
  world.start(stale)
  await untilLeads()
  assert.deepEqual([hosted().log.logEndOffset, hosted().directory.setAside.all().length], [2, 1])
})

test('lost offsets are not planned before the leader has stored its election', async () => {
  const { world, upload, produce, commit, loseDisks, untilLeads, planOffsets } = await setUp()
  await upload(batchOf('a', 'b'))
  await produce(batchOf('local'))
  await commit(3)
  const writableAt = world.clock.mono() + 15_000
  world.bucket.fault = ({ key }) => (key.includes('/election.') && world.clock.mono() < writableAt ? { problem: 'unavailable' } : null)
  await loseDisks()
  await untilLeads()
  await produce(batchOf('c', 'd'))
  assert.equal((await planOffsets()).offsets[0]?.offset, 2)
})

test('both kinds of restore name a group whose rewind looks like a loss', async () => {
  const { world, upload, commit, loseDisks, planOffsets, findings } = await setUp()
  await upload(batchOf('a', 'b'))
  await commit(2)
  world.bucket.fault = ({ key }) => (key.includes('/topic') ? { problem: 'unavailable' } : null)
  await loseDisks()
  await commit(1)
  world.bucket.fault = () => null
  await world.clock.advance(2_000)
  assert.match(await findings(), /^remote-storage-failing: .*--offsets-only/)
  assert.deepEqual((await planOffsets()).advancedGroups, ['g'])
  const other = new ClusterWorld(1, 2, {}, { site: { name: 'other', clock: world.clock, network: world.network } })
  await other.startAll()
  const { topics } = await other.run(planRestore(other.admin(), world.bucket.open()))
  assert.match(topics[0]?.warnings.join() ?? '', /had lost: g\. If one was rewound/)
})

test('after a metadata recovery, a short log continues after the segments whose claims the metadata had lost', async () => {
  const { world, upload, until, untilLeads, hosted } = await setUp()
  await upload(batchOf('a'))
  const { disk, config } = world.node(1)
  const images = [config.metadataLogDir, `${config.logDirs[0]}/t-0`].map((path) => ({ path, image: imageOf(disk, path) }))
  await upload(batchOf('b'))
  await world.clock.advance(2_000)
  await world.stop(1)
  for (const { path, image } of images) restoreImage(disk, path, image)
  world.start(1)
  await until(() => world.activeController() !== null && blockedBrokers(world.image()).size === 1)
  await world.clock.advance(1_000)
  await world.run(recoverMetadata(world.admin()))
  await untilLeads()
  assert.equal(hosted().log.logEndOffset, 2)
})
