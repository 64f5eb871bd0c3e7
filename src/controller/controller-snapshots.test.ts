// @tier integration
// @needs only-cpu
// @seconds 9
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClusterImage } from '../metadata/image.ts'
import { encodeRecord } from '../metadata/record-frame.ts'
import { createTopic } from '../sim/cluster-requests.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'
import { ManualClock } from '../sim/manual-clock.ts'
import { ControllerSnapshots } from './controller-snapshots.ts'
import type { MetadataQuorum } from '../metadata/quorum/metadata-quorum.ts'

async function withTopic(properties: Readonly<Record<string, string>> = {}): Promise<ClusterWorld> {
  const world = new ClusterWorld(3, 1, { 'metadata.log.dir': '/metadata/%id', ...properties })
  await world.startAll()
  const client = world.client()
  await world.run(client.createTopics([{ name: 't', partitions: 3, replicationFactor: 3 }], { timeoutMs: 20_000 }))
  client.close()
  return world
}

function snapshotsOf(world: ClusterWorld, node = 1): readonly string[] {
  return world
    .node(node)
    .disk.list(`/metadata/${node}/__cluster_metadata-0`)
    .filter((name) => name.endsWith('.checkpoint'))
}

test('a clean shutdown writes a snapshot, and the next start loads it', async () => {
  const world = await withTopic()
  assert.deepEqual(snapshotsOf(world), [])
  await world.stop(1)
  const [snapshot = ''] = snapshotsOf(world)
  assert.ok(Number(snapshot.slice(0, 20)) > 0)
  const { controller } = world.start(1)
  await world.until(() => controller.image.topics.byName('t') !== undefined, 5_000)
  await world.untilAllServe()
  assert.deepEqual(controller.image.topics.byName('t'), world.image().topics.byName('t'))
})

test('committed records are snapshotted once after metadata.log.max.snapshot.interval.ms', async () => {
  const world = await withTopic({ 'metadata.log.max.snapshot.interval.ms': '60000' })
  await world.until(() => snapshotsOf(world).length > 0, 61_000)
  const found = snapshotsOf(world)
  await assert.rejects(world.until(() => snapshotsOf(world).length !== found.length, 61_000))
})

test('metadata.log.max.snapshot.interval.ms=0 disables time-based snapshots', async () => {
  const world = await withTopic({ 'metadata.log.max.snapshot.interval.ms': '0' })
  await assert.rejects(world.until(() => snapshotsOf(world).length > 0, 61_000))
})

/** The quorum has committed up to offset 7. `written` has the end offset of each snapshot. */
function withDueSnapshot(replayed: ConstructorParameters<typeof ControllerSnapshots>[3]) {
  const written: number[] = []
  const quorum = {
    bytesSinceSnapshot: 100,
    highWatermark: 7,
    writeSnapshot: (endOffset: number) => Promise.resolve(void written.push(endOffset)),
  } as unknown as MetadataQuorum
  const config = { metadataLogMaxRecordBytesBetweenSnapshots: 10, metadataLogMaxSnapshotIntervalMs: 0 }
  const snapshots = new ControllerSnapshots({ clock: new ManualClock(), log: { write: () => {} } }, config, quorum, replayed)
  return { snapshots, written }
}

test('no snapshot is written while a batch is partly replayed', async () => {
  const replayed = { image: new ClusterImage(), isFullyReplayed: false, appliedOffset: 7, committedOffset: 7 }
  const { snapshots, written } = withDueSnapshot(replayed)
  snapshots.onCommitted()
  assert.deepEqual(written, [])
  replayed.isFullyReplayed = true
  snapshots.onCommitted()
  assert.deepEqual(written, [7])
  replayed.isFullyReplayed = false
  await snapshots.stop()
  assert.deepEqual(written, [7])
})

test('a snapshot that is due between two batches that were committed together waits for the second', () => {
  // The active controller replayed both batches when it appended them. The quorum has delivered only the first, which ends at offset 5.
  const replayed = { image: new ClusterImage(), isFullyReplayed: true, appliedOffset: 7, committedOffset: 5 }
  const { snapshots, written } = withDueSnapshot(replayed)
  snapshots.onCommitted()
  assert.deepEqual(written, [])
  replayed.committedOffset = 7
  snapshots.onCommitted()
  assert.deepEqual(written, [7])
})

test('a snapshot has the state at its offset, although the image changes while the quorum writes it', async () => {
  const world = await withTopic()
  const image = world.image()
  const before = [...image.toRecords()].map((record) => encodeRecord(record))
  let unwritten: Iterable<readonly Buffer[]> = []
  const quorum = {
    bytesSinceSnapshot: 100,
    highWatermark: 7,
    writeSnapshot: (_: number, batches: typeof unwritten) => Promise.resolve(void (unwritten = batches)),
  } as unknown as MetadataQuorum
  const replayed = { image, isFullyReplayed: true, appliedOffset: 7, committedOffset: 7 }
  const config = { metadataLogMaxRecordBytesBetweenSnapshots: 10, metadataLogMaxSnapshotIntervalMs: 0 }
  new ControllerSnapshots({ clock: new ManualClock(), log: { write: () => {} } }, config, quorum, replayed).onCommitted()
  await createTopic(world, 'later', 1, {}, 1)
  await world.until(() => image.topics.byName('later') !== undefined, 1_000)
  await world.stop(2)
  assert.deepEqual([...unwritten].flat(), before)
})

test('a batch that is replayed in several slices is snapshotted afterwards, even if no more records arrive', async () => {
  const properties = { 'metadata.log.dir': '/metadata/%id', 'metadata.log.max.record.bytes.between.snapshots': '10000' }
  const world = new ClusterWorld(3, 1, properties)
  await world.startAll()
  await world.clock.advance(3_000) // controllers register
  const standbys = [1, 2, 3].filter((node) => node !== world.activeController())
  await createTopic(world, 't', 1, {}, 150)
  await world.until(() => standbys.every((node) => snapshotsOf(world, node).length > 0), 1_000)
})

test('a controller that is stopped during the replay of a large batch writes a snapshot with the whole batch', async () => {
  const world = new ClusterWorld(3, 1, { 'metadata.log.dir': '/metadata/%id' })
  await world.startAll()
  await world.clock.advance(3_000) // controllers register
  const standby = world.activeController() === 1 ? 2 : 1
  const controller = world.node(standby).incarnation?.controller
  assert.ok(controller !== undefined)
  const client = world.client()
  const created = client.createTopics([{ name: 't', partitions: 150, replicationFactor: 1 }], { timeoutMs: 20_000 })
  await world.until(() => !controller.isFullyReplayed, 1_000)
  await world.run(Promise.all([controller.stop(), created]))
  client.close()
  assert.ok(Number(snapshotsOf(world, standby)[0]?.slice(0, 20)) > 150)
})
