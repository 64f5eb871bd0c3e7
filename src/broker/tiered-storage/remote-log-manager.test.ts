// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { planRestore } from '../../admin/bucket-restore/plan.ts'
import { runRestore } from '../../admin/bucket-restore/restore.ts'
import { reassign } from '../../admin/rebalance/reassignments.ts'
import { discardRemoteHistories } from '../../admin/remote-history.ts'
import { MetricWriter } from '../../base/metrics/writer.ts'
import type { Disk } from '../../base/ports.ts'
import { logStartKey, segmentKeys } from '../../log/remote/object-names.ts'
import { uploadSegment } from '../../log/remote/segment-objects.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { remoteStatusField } from '../../protocol/remote-status.ts'
import { batchAt } from '../../sim/boundaries/requests.ts'
import { ask, batchOf, createTopic, fetchRaw, produceRaw, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { damageKinds, MemoryBucket } from '../../sim/tiered-storage/memory-bucket.ts'
import { OwnershipFile } from './ownership/ownership-file.ts'
import { tiersOf } from '../replicas/features/replica-features.ts'

const properties = {
  'remote.log.storage.system.enable': 'true',
  'odradek.remote.storage.url': 'file:///bucket',
  'remote.log.manager.task.interval.ms': '200',
  'remote.log.manager.task.retry.backoff.max.ms': '500',
}
const tieringTiming = { orphanGraceMs: 5_000, fullListingIntervalMs: 10_000 }
const remoteOnly = { 'local.retention.ms': '1' }
const batchBytes = batchAt(0n, 'key', '0').length

async function setUp(configs: Record<string, string> = {}, { nodes = 1, broker = {}, partitions = 1 } = {}) {
  const events = new Set<string>()
  const world = new ClusterWorld(
    nodes,
    1,
    { ...properties, ...broker },
    { quorum: 'kraft', tieringTiming, onLine: (line) => void events.add(line.event) },
  )
  const { bucket, clock } = world
  bucket.pageObjectsMax = 4
  await world.startAll()
  const id = await createTopic(world, 't', nodes, { 'remote.storage.enable': 'true', ...configs }, partitions)
  const leader = () => world.leaderOf('t', 0)
  const brokerOf = (node = leader()) => world.node(node).incarnation?.broker ?? assert.fail('the node is down')
  const hosted = (node = leader(), partition = 0) =>
    [...brokerOf(node).partitions].find((it) => it.topic === 't' && it.partition === partition) ?? assert.fail('no replica')
  const tiered = () => brokerOf().tiering?.partitionOf(hosted()) ?? assert.fail('not tiered')
  const produce = async (partition = 0) => {
    const batch = batchAt(BigInt(clock.wall()), 'key', String(hosted().log.logEndOffset))
    assert.equal((await produceRaw(world, leader(), { topic: 't', partition }, batch)).errorCode, ErrorCode.NONE)
  }
  return {
    world,
    bucket,
    events,
    leader,
    brokerOf,
    hosted,
    tiered,
    produce,
    status: () => tiered().status(),
    until: (done: () => boolean) => world.until(done, 25_000),
    keys: (pattern: RegExp) => bucket.keys().filter((key) => pattern.test(key)),
    read: (offset: number) => fetchRaw(world, leader(), id, 0, offset, { maxWaitMs: 500 }),
    /** Each has one record. Only the leader rolls. */
    addSegments: async (count: number, partition = 0) => {
      for (let i = 0; i < count; i++) {
        await produce(partition)
        hosted(leader(), partition).log.roll(clock.wall())
      }
    },
    configure: async (name: string, value: string) => {
      const resources = [{ resourceType: 2, resourceName: 't', configs: [{ name, configOperation: 0, value }] }]
      assert.equal(
        (await ask(world, leader(), apis.incrementalAlterConfigs, { resources, validateOnly: false })).responses[0]?.errorCode,
        ErrorCode.NONE,
      )
    },
    deleteRecords: (offset: number) =>
      ask(world, leader(), apis.deleteRecords, { timeoutMs: 2_000, topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }] }),
  }
}

test('TS-2: a failing store keeps the local segments and shows as lag; afterwards every replica deletes them', async () => {
  const { world, bucket, addSegments, hosted, leader, brokerOf, status, until, read } = await setUp(remoteOnly, { nodes: 3 })
  const localStarts = () => [1, 2, 3].map((node) => hosted(node).log.localLogStartOffset).join()
  bucket.fault = ({ operation }) => (operation === 'put' ? { problem: 'access-denied' } : null)
  await addSegments(3)
  await until(() => status().uploadLagMs > 2_000)
  assert.equal(localStarts(), '0,0,0')
  const { results } = await ask(world, leader(), apis.describeLogDirs, { topics: [{ topic: 't', partitions: [0] }] })
  const described = remoteStatusField.read(results[0]?.topics[0]?.partitions[0] ?? assert.fail('no entry'))
  assert.match(described?.problem ?? '', /^Upload failed.*access-denied/)
  assert.equal((await ask(world, leader(), apis.describeLogDirs, { topics: null }, 1)).results.length, 1)
  const writer = new MetricWriter()
  await world.run(brokerOf().collectMetrics(writer))
  const metrics = writer.finish()
  assert.match(metrics, /^kafka_server_brokertopicmetrics_remotecopylagsegments\{topic="t"\} 3$/m)
  assert.match(metrics, /^odradek_remote_partitions_failing\{topic="t"\} 1$/m)

  bucket.fault = () => null
  await until(() => localStarts() === '3,3,3')
  assert.deepEqual([status().problem, status().uploadLagMs, status().remoteBytes], ['', 0, 3 * batchBytes])
  const requested: string[] = []
  bucket.fault = ({ key, operation }) => {
    if (!key.includes('/claims/')) requested.push(operation)
    return null
  }
  await world.clock.advance(4_000)
  assert.ok(requested.length <= 6 && requested.every((it) => it === 'list'), 'idle replicas list once in 20 task intervals')
  assert.equal(textsOf((await read(0)).records)[0], '0')
})

test("during an outage, the scrubber's failure hides neither failed reads nor failed uploads", async () => {
  const { bucket, addSegments, status, until, read } = await setUp(remoteOnly)
  await addSegments(1)
  await until(() => status().localLogStartOffset === 1)
  bucket.fault = () => ({ problem: 'unavailable' })
  await until(() => status().problem.startsWith('Scrubbing failed'))
  await read(0)
  assert.match(status().problem, /^A remote read failed/)
  await addSegments(1)
  await until(() => status().problem.startsWith('Upload failed'))
})

test('overlapping segments of two leaders count once (KAFKA-20732), and are all deleted (KAFKA-16511)', async () => {
  const { world, addSegments, leader, status, until, keys, configure } = await setUp(
    { 'retention.bytes': `${5 * batchBytes}` },
    { nodes: 3 },
  )
  await addSegments(3)
  await until(() => keys(/manifest$/).length === 3)
  const first = leader()
  await world.stop(first)
  await until(() => leader() > 0 && leader() !== first)
  await addSegments(2)
  await until(() => keys(/manifest$/).length === 5)
  await world.clock.advance(1_000)
  assert.deepEqual([status().logStartOffset, status().remoteBytes], [0, 5 * batchBytes])
  await configure('retention.bytes', `${batchBytes}`)
  await until(() => keys(/\.(log|indexes|manifest)$/).length === 3)
  assert.equal(status().logStartOffset, 4)
})

test('TS-3: the log start is in the bucket before a segment is deleted, and survives a power cut (KAFKA-15352)', async () => {
  const { world, bucket, addSegments, status, until, keys, deleteRecords, configure } = await setUp(remoteOnly)
  await addSegments(3)
  await until(() => status().localLogStartOffset === 3)
  bucket.fault = ({ key }) => (key.includes('log-start') ? { problem: 'unavailable' } : null)
  await deleteRecords(1)
  await until(() => status().problem !== '')
  assert.equal(keys(/\.(log|indexes|manifest)$/).length, 9)
  bucket.fault = () => null
  await until(() => keys(/\.log$/).length === 2)
  await configure('retention.bytes', `${batchBytes}`)
  await until(() => keys(/\.log$/).length === 1)
  assert.equal(keys(/log-start/).length, 1)
  await configure('retention.bytes', '-1')
  world.kill(1, true)
  await world.startAll(30_000)
  await until(() => world.leaderOf('t', 0) === 1)
  await until(() => status().isListed && status().logStartOffset === 2)
  assert.equal(status().problem, '')
})

test('start-up and writes do not wait for a listing (KIP-1266), and retention does (TS-4)', async () => {
  const { world, bucket, addSegments, status, until, configure, read } = await setUp(remoteOnly)
  await addSegments(2)
  await until(() => status().localLogStartOffset === 2)
  await world.stop(1)
  bucket.fault = () => ({ problem: 'unavailable', delayMs: 12_000 })
  await world.startAll()
  await addSegments(1)
  await configure('retention.ms', '1')
  await world.clock.advance(1_000)
  assert.deepEqual([status().isListed, status().logStartOffset], [false, 0])
  assert.notEqual((await read(0)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  bucket.fault = () => null
  await until(() => status().logStartOffset === 3)
})

test('a long history is not listed again for each segment, and expires in steps (KIP-1266)', async () => {
  const { world, bucket, addSegments, tiered, status, until, keys, configure } = await setUp({ ...remoteOnly, 'retention.ms': '-1' })
  const count = 2_500
  await produceRaw(world, 1, { topic: 't', partition: 0 }, batchOf(...Array<string>(count).fill('')))
  await until(() => status().localLogStartOffset === count)
  const { listing } = tiered()
  const real = listing.contents.segments[0] ?? assert.fail('no segment')
  for (const key of bucket.keys(listing.folder)) bucket.objects.delete(key)
  bucket.pageObjectsMax = 1_000
  for (let at = 0; at < count; at++) {
    const segment = { ...real, id: `${at}`, startOffset: at, endOffset: at + 1, sizeBytes: 1, indexesBytes: 1 }
    for (const key of Object.values(segmentKeys(segment))) bucket.objects.set(key, { bytes: Buffer.alloc(1), modifiedAt: real.modifiedAt })
  }
  await world.run(listing.refresh())
  let listings = 0
  bucket.fault = ({ key }) => {
    if (key === listing.folder) listings += 1
    return null
  }
  await addSegments(1)
  await until(() => status().localLogStartOffset > count)
  assert.equal(listings, 2)
  await configure('retention.bytes', `${status().remoteBytes - 2_400}`)
  await world.clock.advance(1_000)
  assert.deepEqual([status().logStartOffset, keys(/\.log$/).length], [2_400, 101])
})

test('TS-9: a lost response leaves no second copy, and an orphan stays until the grace period ends', async () => {
  const { world, bucket, addSegments, status, until, keys } = await setUp()
  const lost = new Set(['indexes', 'manifest'])
  bucket.fault = ({ key }) => (lost.delete(key.split('.').at(-1) ?? '') ? { problem: 'unavailable', effectAfterMs: 1 } : null)
  await world.clock.advance(7_000)
  await addSegments(1)
  await until(() => status().remoteSegments === 1)
  const [data = '', ...copies] = keys(/\.log$/)
  assert.deepEqual(copies, [])
  await world.run(bucket.open().put(data.replace(/.{4}\.log$/, 'lost.log'), Buffer.alloc(1)))
  await world.clock.advance(4_000)
  assert.deepEqual([keys(/\.log$/).length, keys(/manifest$/).length], [2, 1])
  await until(() => keys(/\.(log|indexes)$/).length === 2)
  assert.equal(status().remoteSegments, 1)
})

test('TS-2: segments with a missing, cut or corrupt object are uploaded again before their local deletion', async () => {
  const { bucket, addSegments, tiered, status, until, configure, read } = await setUp()
  await addSegments(3)
  await until(() => status().remoteSegments === 3)
  const [missing, cut, corrupt] = tiered().listing.contents.segments.map(segmentKeys)
  assert.ok(missing && cut && corrupt)
  bucket.objects.delete(missing.indexes)
  for (const key of [cut.data, corrupt.manifest]) bucket.objects.set(key, { bytes: Buffer.from('x'), modifiedAt: 0 })
  await configure('local.retention.ms', '1')
  await until(() => status().localLogStartOffset === 3)
  for (const offset of [0, 1, 2]) assert.equal(textsOf((await read(offset)).records)[0], `${offset}`)
})

for (const kind of damageKinds) {
  test(`TS-2: a ${kind} data object is uploaded again before replicas with other segment boundaries delete theirs`, async () => {
    const { bucket, addSegments, hosted, status, until, configure, read, keys, events } = await setUp({}, { nodes: 2 })
    await addSegments(3)
    await until(() => status().remoteSegments === 3)
    bucket.damage(keys(/\.log$/)[1] ?? '', kind)
    await configure('local.retention.ms', '1')
    await until(() => [1, 2].every((node) => hosted(node).log.localLogStartOffset === 3) && status().problem === '')
    for (const offset of [0, 1, 2]) assert.equal(textsOf((await read(offset)).records)[0], `${offset}`)
    assert.equal(status().problem, '', 'no read has tried the damaged copy')
    await until(() => events.has('remote-segment-damaged'))
  })

  test(`TS-13: a ${kind} object is found without a consumer, and replaced from a follower's active segment`, async () => {
    const broker = kind === 'corrupted' ? { 'odradek.remote.scrub.interval.ms': '1000' } : {}
    const { world, bucket, addSegments, hosted, leader, status, until, read, keys } = await setUp({}, { nodes: 2, broker })
    await addSegments(2)
    await until(() => status().remoteSegments === 2)
    const records = world.bytesOf(leader(), 't', 0)
    await world.run(hosted().log.deleteLocalSegmentsBelow(2))
    bucket.damage(keys(/\.log$/)[1] ?? '', kind)
    await until(() => status().isUnsafe)
    await until(() => status().problem === '')
    assert.deepEqual(textsOf((await read(1)).records), ['1'])

    const other = new ClusterWorld(1, 2, {}, { quorum: 'kraft' })
    for (const [key, object] of bucket.objects) other.bucket.objects.set(key, object)
    await other.startAll()
    const [client, store] = [other.admin(), other.bucket.open()]
    assert.deepEqual((await other.run(runRestore(client, store, await other.run(planRestore(client, store))), 120_000)).failed, [])
    assert.deepEqual(other.bytesOf(1, 't', 0, 2), records)
  })
}

test('TS-13: damage to the only copy is reported across a restart, until the object is put back or its records are deleted', async () => {
  const { world, bucket, addSegments, status, until, keys, deleteRecords } = await setUp(remoteOnly)
  await addSegments(2)
  await until(() => status().localLogStartOffset === 2)
  const [first = '', second = ''] = keys(/\.log$/)
  const original = bucket.objects.get(second) ?? assert.fail('no object')
  await world.stop(1)
  for (const key of [first, second]) bucket.damage(key, 'replaced')
  await world.startAll()
  await until(() => keys(/damaged/).length === 2)
  await world.stop(1)
  await world.startAll()
  await until(() => status().isListed)
  assert.equal(status().isUnsafe, true)
  await world.clock.advance(65_000)
  assert.match(status().problem, /^Offsets 0 to 0 are corrupt.*before offset 1$/)
  await deleteRecords(1)
  assert.match(status().problem, /^Offsets 1 to 1 are corrupt/)
  bucket.objects.set(second, original)
  await until(() => status().problem === '' && keys(/damaged/).length === 0)
})

test('TS-13: a new leader reports the damage that the former leader found', async () => {
  const { world, bucket, addSegments, hosted, leader, status, until, keys } = await setUp(remoteOnly, { nodes: 3 })
  await addSegments(1)
  await until(() => [1, 2, 3].every((node) => hosted(node).log.localLogStartOffset === 1))
  const first = leader()
  bucket.damage(keys(/\.log$/)[0] ?? '', 'replaced')
  await until(() => keys(/damaged/).length === 1)
  // The new leader can learn of the damage only from the marker.
  bucket.fault = ({ key }) => (key.endsWith('.log') ? { problem: 'unavailable' } : null)
  await world.stop(first)
  await until(() => leader() > 0 && leader() !== first && status().isUnsafe)
  bucket.fault = () => null
  await world.clock.advance(5_000)
  assert.equal(status().isUnsafe, true)
  assert.match(status().problem, /^Offsets 0 to 0 are corrupt/)
})

test('a former leader deletes its local segments, although its downloads of their copies were corrupt while it led', async () => {
  const { world, bucket, addSegments, hosted, leader, status, until, configure, keys } = await setUp({}, { nodes: 2 })
  const former = leader()
  const next = 3 - former
  await addSegments(1)
  await until(() => status().remoteSegments === 1)
  // No replica can upload a replacement, so the first copy stays the only one.
  bucket.fault = ({ node, operation, key }) => {
    if (!key.endsWith('.log')) return null
    if (operation === 'put') return { problem: 'unavailable' }
    return node === former ? { wrongByteAt: 0.99 } : null
  }
  await configure('local.retention.ms', '1')
  await until(() => keys(/damaged/).length === 1)

  const admin = world.admin()
  await world.run(reassign(admin, [{ topic: 't', partition: 0, to: [next, former] }]))
  await ask(world, next, apis.electLeaders, { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 5_000 })
  await until(() => hosted(next).isLeader && !hosted(former).isLeader)
  assert.equal(hosted(former).log.localLogStartOffset, 0)

  bucket.fault = ({ operation, key }) => (operation === 'put' && key.endsWith('.log') ? { problem: 'unavailable' } : null)
  await until(() => keys(/damaged/).length === 0)
  await until(() => hosted(former).log.localLogStartOffset === 1)
})

/** A stopped follower has the only local copy of `count` segments, and the other replicas start at offset `count + 1`. */
async function setUpRebuild(count = 1) {
  const rig = await setUp({}, { nodes: 3 })
  const { world, addSegments, hosted, leader, until, configure } = rig
  const follower = (leader() % 3) + 1
  for (let i = 0; i < count; i++) {
    if (i > 0) hosted(follower).log.roll(world.clock.wall())
    await addSegments(1)
  }
  await world.stop(follower)
  await addSegments(1)
  await configure('local.retention.ms', '1')
  await until(() => [1, 2, 3].every((node) => node === follower || hosted(node).log.localLogStartOffset === count + 1))
  return { ...rig, follower, isInSync: () => hosted().replica.isr.includes(follower) }
}

for (const kind of ['corrupted', 'removed'] as const) {
  test(`TS-2: a follower replaces a ${kind} object before its rebuild drops the last copy`, async () => {
    const { world, bucket, configure, status, until, keys, read, follower, isInSync, events } = await setUpRebuild()
    await configure('local.retention.ms', '-2')
    bucket.damage(keys(/\.log$/)[0] ?? '', kind)
    world.start(follower)
    await until(isInSync)
    await world.clock.advance(5_000)
    assert.equal(textsOf((await read(0)).records)[0], '0')
    assert.deepEqual([status().problem, events.has('records-set-aside')], ['', false])
  })
}

test('TS-2: a rebuild sets aside the last copy if the follower may not upload it', async () => {
  const { world, bucket, configure, until, keys, follower, isInSync, events } = await setUpRebuild()
  await configure('local.retention.ms', '-2')
  await configure('remote.log.copy.disable', 'true')
  bucket.damage(keys(/\.log$/)[0] ?? '', 'corrupted')
  world.start(follower)
  await until(isInSync)
  assert.ok(events.has('records-set-aside'))
})

test('a rebuild sets nothing aside if the damage ends within seconds', async () => {
  const { world, bucket, configure, until, keys, follower, isInSync, events } = await setUpRebuild()
  await configure('local.retention.ms', '-2')
  await configure('remote.log.copy.disable', 'true')
  const [key = ''] = keys(/\.log$/)
  const intact = bucket.objects.get(key) ?? assert.fail()
  bucket.damage(key, 'removed')
  world.start(follower)
  await world.clock.advance(5_000)
  bucket.objects.set(key, intact)
  await until(isInSync)
  assert.ok(!events.has('records-set-aside'))
})

test("a rebuild sets nothing aside if only the follower's first downloads were corrupt", async () => {
  const { world, bucket, configure, until, follower, isInSync, events } = await setUpRebuild()
  await configure('local.retention.ms', '-2')
  await configure('remote.log.copy.disable', 'true')
  bucket.fault = ({ node, key }) => (node === follower && key.endsWith('.log') ? { wrongByteAt: 0.99 } : null)
  world.start(follower)
  await until(() => events.has('remote-segment-damaged'))
  bucket.fault = () => null
  await until(isInSync)
  assert.ok(!events.has('records-set-aside'))
})

test('a rebuild waits for each damaged segment separately', async () => {
  const { world, bucket, configure, until, keys, follower, isInSync, events } = await setUpRebuild(2)
  await configure('local.retention.ms', '-2')
  await configure('remote.log.copy.disable', 'true')
  const intact = keys(/\.log$/)
    .map((key) => [key, bucket.objects.get(key) ?? assert.fail()] as const)
    .slice(0, 2)
  for (const [key] of intact) bucket.damage(key, 'removed')
  world.start(follower)
  for (const [key, object] of intact) {
    await world.clock.advance(12_000)
    bucket.objects.set(key, object)
  }
  await until(isInSync)
  assert.ok(!events.has('records-set-aside'))
})

test('a rebuild uploads a segment only twice if every download is corrupt', async () => {
  const { world, bucket, configure, until, keys, follower, events } = await setUpRebuild()
  await configure('local.retention.ms', '-2')
  const before = keys(/\.log$/).length
  bucket.fault = ({ node, key }) => (node === follower && key.endsWith('.log') ? { wrongByteAt: 0.99 } : null)
  world.start(follower)
  await until(() => events.has('records-set-aside'))
  assert.equal(keys(/\.log$/).length - before, 2)
})

function ownershipFileOn(disk: Disk): OwnershipFile {
  const path = '/data/1'
  return new OwnershipFile(disk, { path, readSmall: (name) => (disk.exists(`${path}/${name}`) ? disk.readSmall(`${path}/${name}`) : null) })
}

test('a claim reaches the disk before the store, so that recovered metadata recognizes it', async () => {
  const { world, bucket, until } = await setUp()
  const wasOnDisk: boolean[] = []
  bucket.fault = ({ operation, key }) => {
    if (operation !== 'put' || !key.includes('/claims/')) return null
    const { pending } = ownershipFileOn(world.node(1).disk).stored
    wasOnDisk.push(pending.some((it) => key.includes(it.token)))
    return null
  }
  await until(() => wasOnDisk.length >= 5)
  assert.ok(!wasOnDisk.includes(false))
})

test("a restarted broker finds all versions of a topic's object, although they fill several pages of a listing", async () => {
  const { world, bucket, until, keys, configure } = await setUp()
  const versions = () => keys(/\/topic-versions\//)
  const addVersion = async (retentionMs: number): Promise<void> => {
    const newest = versions().at(-1)
    await configure('retention.ms', String(retentionMs))
    await until(() => versions().at(-1) !== newest)
  }
  await until(() => versions().length > 0)
  for (const days of [1, 2]) await addVersion(days * 86_400_000)
  await world.clock.advance(1_000)
  bucket.pageObjectsMax = 1
  world.kill(1)
  await world.startAll()
  await addVersion(3 * 86_400_000)
  await world.clock.advance(1_000)
  assert.equal(versions().length, 3)
})

test('only one claim waits for a hung disk', async (t) => {
  const { world, tiered } = await setUp()
  const { disk } = world.node(1)
  const file = ownershipFileOn(disk)
  const later = { ...tiered().context.owner.ownership, generation: 9 }
  t.mock.method(disk, 'replaceSmall', () => new Promise(() => {}))
  const finished: number[] = []
  for (const claim of [1, 2, 3]) void file.write(later).then(() => finished.push(claim))
  await world.clock.advance(10)
  assert.deepEqual(finished, [2, 3])
})

test('a slow rebuild finishes under steady writes with a short local retention', async () => {
  const { world, bucket, produce, follower, isInSync } = await setUpRebuild()
  bucket.pageObjectsMax = 1_000
  bucket.fault = ({ node }) => (node === follower ? { delayMs: 300 } : null)
  world.start(follower)
  for (let writes = 0; !isInSync(); writes++) {
    assert.ok(writes < 100, 'the follower is still outside the ISR')
    await produce()
    await world.clock.advance(150)
  }
})

test("a rebuild that keeps failing delays the leader's local retention only for a limited time", async () => {
  const { world, bucket, addSegments, hosted, until, follower } = await setUpRebuild()
  bucket.fault = ({ node }) => (node === follower ? { problem: 'unavailable' } : null)
  world.start(follower)
  await until(() => tiersOf(hosted()).rebuildingFollowers !== null)
  await addSegments(1)
  await world.clock.advance(10_000)
  assert.equal(hosted().log.localLogStartOffset, 2)
  await until(() => hosted().log.localLogStartOffset === 3)
})

test('objects that are written again with the same bytes are read, and raise no alarm', async () => {
  const { world, bucket, addSegments, status, until, keys, events } = await setUp()
  await addSegments(1)
  await until(() => status().remoteSegments === 1)
  const [key = ''] = keys(/\.log$/)
  await world.run(bucket.open().put(key, bucket.objects.get(key)?.bytes ?? assert.fail('no object')))
  await until(() => bucket.downloadedKeys.has(key))
  await world.clock.advance(1_000)
  assert.deepEqual([status().problem, events.has('remote-segment-damaged'), keys(/\.log$/)], ['', false, [key]])
})

test('a corrupt local segment is deleted in favour of its intact remote copy', async () => {
  const { world, addSegments, status, until, configure, read, keys } = await setUp()
  await addSegments(1)
  await until(() => status().remoteSegments === 1)
  const file = world.node(1).disk.open(`/data/1/t-0/${'0'.repeat(20)}.log`, { create: false })
  file.write(batchBytes - 2, [Buffer.from('x')])
  file.close()
  await configure('local.retention.ms', '1')
  await until(() => status().localLogStartOffset === 1)
  assert.deepEqual([textsOf((await read(0)).records), keys(/\.log$|damaged|conflict/).length], [['0'], 1])
})

test('a store that never confirms a data object in time receives it once, and the segment is committed', async () => {
  const { bucket, addSegments, status, until } = await setUp(remoteOnly)
  let writes = 0
  bucket.fault = ({ operation, key }) => {
    if (operation !== 'put' || !key.endsWith('.log')) return null
    writes += 1
    return { problem: 'unavailable', effectAfterMs: 1 }
  }
  await addSegments(1)
  await until(() => status().localLogStartOffset === 1)
  assert.equal(writes, 1)
})

test('an emptied bucket is reported, keeps the log start, and recovers when the objects return', async () => {
  const { bucket, addSegments, status, until, read } = await setUp(remoteOnly)
  await addSegments(2)
  await until(() => status().localLogStartOffset === 2)
  const objects = new Map(bucket.objects)
  bucket.objects.clear()
  await addSegments(1)
  await until(() => status().localLogStartOffset === 3)
  assert.match(status().problem, /^Offsets 0 to 1 are missing from file:\/\/\/bucket/)
  for (const [key, object] of objects) bucket.objects.set(key, object)
  await until(() => status().problem === '')
  assert.equal(textsOf((await read(0)).records)[0], '0')
})

test('the history of a partition that lost every disk outlasts retention and a restart, and can be restored and released', async () => {
  const { world, bucket, addSegments, status, until, keys, events, deleteRecords } = await setUp({
    'odradek.remote.recovery.enable': 'false',
  })
  await addSegments(3)
  await deleteRecords(1)
  await until(() => status().remoteSegments === 2 && keys(/log-start/).length === 1 && keys(/manifest$/).length === 2)
  const oldKeys = keys(/\.log$/)
  const oldBytes = Buffer.concat(oldKeys.flatMap((key) => bucket.objects.get(key)?.bytes ?? []))
  await world.stop(1)
  world.node(1).disk.removeTree('/data/1/t-0')
  await world.startAll()
  await until(() => events.has('remote-history-diverged'))
  await addSegments(5)
  await deleteRecords(4)
  await world.stop(1)
  await world.startAll()
  await world.clock.advance(2_000)
  const lostHistory = Number(/--lost-history (\d+)/.exec(status().problem)?.[1])

  const other = new ClusterWorld(1, 2, {}, { quorum: 'kraft' })
  for (const [key, object] of bucket.objects) other.bucket.objects.set(key, object)
  await other.startAll()
  const [client, store] = [other.admin(), other.bucket.open()]
  assert.match((await other.run(planRestore(client, store))).topics[0]?.warnings.join() ?? '', /pass --lost-history/)
  const plan = await other.run(planRestore(client, store, { lostHistory }))
  assert.deepEqual((await other.run(runRestore(client, store, plan), 120_000)).failed, [])
  assert.deepEqual(other.bytesOf(1, 't', 0, 3), oldBytes)

  const { names, records } = await world.run(discardRemoteHistories(world.admin(), { topic: 't' }))
  assert.deepEqual([names, (records ?? 0) > 0], [[`t-0 before leader epoch ${lostHistory}`], true])
  await until(() => status().problem === '' && !oldKeys.some((key) => bucket.objects.has(key)))
})

test('a clone deletes no shared segment once the original has uploaded past the snapshot', async () => {
  const { world, bucket, addSegments, tiered, status, until, keys, deleteRecords } = await setUp()
  await addSegments(2)
  await until(() => status().remoteSegments === 2)
  await world.stop(1)
  await world.startAll()
  await until(() => tiered().isReadyLeader)
  const last = tiered().listing.contents.segments.at(-1) ?? assert.fail('no segment')
  const original = { ...last, id: 'original', startOffset: 2, endOffset: 3, sizeBytes: 1, indexesBytes: 1 }
  for (const key of Object.values(segmentKeys(original))) bucket.objects.set(key, { bytes: Buffer.alloc(1), modifiedAt: 0 })
  await deleteRecords(2)
  await world.clock.advance(1_000)
  assert.equal(keys(/manifest$/).length, 3)
})

test('TS-2: a flipped byte in the indexes or the producer state causes another upload before the local deletion', async () => {
  const { bucket, addSegments, status, until, configure, keys } = await setUp()
  await addSegments(2)
  await until(() => status().remoteSegments === 2)
  for (const [index, key] of keys(/indexes$/).entries()) {
    const { bytes } = bucket.objects.get(key) ?? assert.fail('no object')
    const at = index * (bytes.length - 1)
    bytes[at] = bytes.readUInt8(at) ^ 1
  }
  await configure('local.retention.ms', '1')
  await until(() => status().localLogStartOffset === 2)
  assert.equal(keys(/manifest$/).length, 4)
})

test('after a change of the URL, local segments are uploaded again, and the others are reported until they are copied', async () => {
  const { world, bucket, addSegments, status, until, configure, read } = await setUp(remoteOnly)
  await addSegments(2)
  await until(() => status().localLogStartOffset === 2)
  await configure('local.retention.ms', '-2')
  await addSegments(1)
  await until(() => status().remoteSegments === 3)
  await world.stop(1)
  const moved = new MemoryBucket(world.clock)
  bucket.open = (clock, node) => moved.open(clock, node, 'file:///moved')
  await world.startAll()
  await until(() => status().remoteSegments === 1)
  assert.match(status().problem, /^Offsets 0 to 1 are missing from file:\/\/\/moved/)
  assert.deepEqual([status().logStartOffset, (await read(0)).errorCode], [0, ErrorCode.NONE])
  for (const [key, object] of bucket.objects) moved.objects.set(key, object)
  await until(() => status().remoteSegments === 3 && status().problem === '')
  assert.equal(textsOf((await read(0)).records)[0], '0')
})

test("a clone's segment and log start pause all deletions, also after a restart, until an operator removes them", async () => {
  const { world, bucket, addSegments, tiered, status, until, read, keys } = await setUp(remoteOnly)
  const { listing, hosted } = tiered()
  const batch = batchAt(0n, 'key', 'from the clone')
  const data = { sizeBytes: batch.length, chunks: () => Readable.from([batch]) }
  const upload = { folder: listing.folder, id: 'clone', uploaderEpoch: 1, startOffset: 0, endOffset: 1, epochs: hosted.log.epochs }
  await world.run(uploadSegment(bucket.open(), { ...upload, data, aborted: [], producerSnapshot: Buffer.alloc(1) }))
  await world.run(bucket.open().put(logStartKey(listing.folder, 1, 1), Buffer.alloc(0)))
  await world.run(listing.refresh())
  await addSegments(1)
  await until(() => keys(/conflict/).length === 1)
  await world.stop(1)
  await world.startAll()
  await world.clock.advance(1_000)
  assert.match(status().problem, /^Another cluster with the same cluster id/)
  assert.deepEqual([status().logStartOffset, status().localLogStartOffset, keys(/\.clone\./).length], [0, 0, 3])
  for (const key of keys(/\.clone\.|log-start|conflict/)) bucket.objects.delete(key)
  await until(() => status().localLogStartOffset === 1 && status().problem === '')
  assert.deepEqual(textsOf((await read(0)).records), ['0'])
})

test('an idle partition meets the upload delay, and remote.log.copy.disable stops uploads but not retention', async () => {
  const broker = { 'remote.log.manager.task.interval.ms': '30000' }
  const { world, produce, addSegments, status, until, configure, keys } = await setUp(
    { 'odradek.remote.upload.max.delay.ms': '4000' },
    { broker },
  )
  await world.clock.advance(1_500)
  await produce()
  await world.until(() => keys(/manifest$/).length === 1, 4_000)
  await configure('remote.log.copy.disable', 'true')
  await addSegments(1)
  await world.clock.advance(4_000)
  assert.deepEqual([status().remoteSegments, status().uploadLagSegments], [1, 0])
  await configure('retention.ms', '1')
  await until(() => status().logStartOffset === 2 && keys(/\.log$/).length === 0)
})

test('records that are older than local retention cause at most one roll per task interval', async () => {
  const broker = { 'remote.log.manager.task.interval.ms': '2000' }
  const { world, status, until } = await setUp({ ...remoteOnly, 'retention.ms': '-1' }, { broker })
  for (let i = 0; i < 60; i++) {
    await produceRaw(world, 1, { topic: 't', partition: 0 }, batchAt(1n, 'key', 'old'))
    await world.clock.advance(50)
  }
  await until(() => status().localLogStartOffset === 60)
  assert.ok(status().remoteSegments <= 3, `${status().remoteSegments} segments`)
})

for (const [key, value, delayMs] of [
  ['remote.log.manager.copy.max.bytes.per.second', batchBytes, 2],
  ['remote.log.manager.copier.thread.pool.size', 1, 1_000],
] as const) {
  test(`${key} limits the uploads of all partitions together`, async () => {
    const { world, bucket, addSegments, until, keys } = await setUp({}, { broker: { [key]: `${value}` }, partitions: 3 })
    const starts: number[] = []
    bucket.fault = (request) => {
      if (!request.key.endsWith('.log')) return null
      starts.push(world.clock.mono())
      return { delayMs }
    }
    for (const partition of [0, 1, 2]) await addSegments(1, partition)
    await until(() => keys(/manifest$/).length === 3)
    assert.deepEqual(
      starts.map((at) => Math.round((at - Math.min(...starts)) / 1000)),
      [0, 1, 2],
    )
  })
}

test('TS-12: a cluster that starts during an outage of the store leaves its original time to claim afterwards', async () => {
  const { world, bucket, until, keys } = await setUp()
  const claims = () => keys(/\/claims\//).join()
  await world.clock.advance(500)
  world.kill(1)
  bucket.fault = () => ({ problem: 'unavailable' })
  await world.startAll(30_000)
  await world.clock.advance(2_000)
  const before = claims()
  bucket.fault = () => null
  await world.clock.advance(290)
  assert.equal(claims(), before)
  await until(() => claims() !== before)
})

test('TS-10: without claims, a restore accepts one history and refuses two', async () => {
  const { bucket, addSegments, status, until, keys } = await setUp()
  await addSegments(2)
  await until(() => status().remoteSegments === 2)
  const other = new ClusterWorld(1, 2, {}, { quorum: 'kraft' })
  const { objects } = other.bucket
  for (const [key, object] of bucket.objects) objects.set(key, object)
  for (const key of keys(/\/claims\//)) objects.delete(key)
  await other.startAll()
  const plan = () => other.run(planRestore(other.admin(), other.bucket.open()))
  assert.equal((await plan()).topics.length, 1)
  for (const [key, object] of new Map(objects)) objects.set(key.replace(/_[\da-f]{16}_/, '_0123456789abcdef_'), object)
  await assert.rejects(plan(), /has no claims that show the owner/)
})
