import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import { buildTestBatch, LogWorld } from '../sim/log-world.ts'
import { prefixFileName } from './log-prefix.ts'
import { CorruptLogError } from './outcomes.ts'
import type { PartitionLog } from './partition-log.ts'
import { SegmentGoneError } from './segment-export.ts'
import { segmentName } from './segments/segment.ts'
import { abortedAt, appendData, appendMarker, now } from './transactions/fixture.test.ts'

const prefixPath = `logs/t-0/${prefixFileName}`
const firstSegmentPath = `logs/t-0/${segmentName(0)}.log`

/** Closed segment i has the offsets 2i and 2i + 1, from producer i in leader epoch i. */
async function tieredLog(segments = 4) {
  const world = new LogWorld({ remoteStorageEnable: true, retentionMs: 1000 })
  const log = await world.open()
  for (let i = 0; i < segments; i++) {
    for (const baseSequence of [0, 1]) log.appendAsLeader(buildTestBatch({ producerId: i, baseSequence }), i, now)
    log.roll(now)
  }
  await log.flush()
  world.recoveryPoint = log.recoveryPoint
  return { world, log }
}

const offsetsOf = (log: PartitionLog) => [log.logStartOffset, log.localLogStartOffset, log.logEndOffset]

function assertHistory(log: PartitionLog): void {
  const ids = Array.from({ length: log.logEndOffset / 2 }, (_, i) => i)
  assert.equal(log.logStartOffset, 0)
  assert.deepEqual(
    log.epochs,
    ids.map((epoch) => ({ epoch, startOffset: 2 * epoch })),
  )
  assert.deepEqual(
    log.describeProducers().map((it) => it.producerId),
    ids,
  )
}

function removeFiles({ disk }: LogWorld, pattern: RegExp): void {
  for (const name of disk.list('logs/t-0')) if (pattern.test(name)) disk.remove(`logs/t-0/${name}`)
}

function corrupt({ disk }: LogWorld, path: string, position: number): void {
  const file = disk.open(path, { create: false })
  file.write(position, [Buffer.from([0xee])])
  file.close()
}

async function collect(chunks: AsyncIterable<Buffer>): Promise<Buffer[]> {
  const all: Buffer[] = []
  for await (const chunk of chunks) all.push(chunk)
  return all
}

test('KAFKA-15351: a restart keeps the log start, even without the topic configuration, epoch checkpoint and snapshots', async () => {
  for (const localStart of [4, 8]) {
    for (const cleanShutdown of [true, false]) {
      const { world, log } = await tieredLog()
      assert.equal(await log.deleteLocalSegmentsBelow(localStart + 1), localStart / 2)
      await log.close()
      removeFiles(world, /snapshot|leader-epoch/)
      const reopened = await world.open({ cleanShutdown, config: { ...world.config, remoteStorageEnable: false } })
      assert.deepEqual(offsetsOf(reopened), [0, localStart, 8])
      assertHistory(reopened)
      assert.equal((await reopened.read(localStart - 1, 100, 8, true)).kind, 'out-of-range')
    }
  }
})

test('TS-6: a crash at any step of a local deletion, a rebuild or a truncation keeps the epochs and producers', async () => {
  const { log: leader } = await tieredLog(6)
  await leader.deleteLocalSegmentsBelow(12)
  const { prefix } = leader
  assert.ok(prefix !== null)
  for (let step = 0, isDone = false; !isDone; step++) {
    for (const pageCacheSurvived of [true, false]) {
      const { world, log } = await tieredLog(3)
      world.disk.crashAfter(world.disk.changes + step)
      try {
        await log.deleteLocalSegmentsBelow(4)
        log.restartAfter(prefix)
        log.truncateTo(6)
        isDone = true
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
      }
      if (pageCacheSurvived) world.disk.kill()
      else world.disk.crash(new Prng(step))
      const reopened = await world.open({ pageCacheSurvived })
      assertHistory(reopened)
      assert.equal(reopened.suspectedCorruption, null)
    }
  }
})

test('a corrupt prefix file is rebuilt from the other files, and refused without them', async () => {
  const { world, log } = await tieredLog()
  await log.deleteLocalSegmentsBelow(4)
  await log.close()
  const intact = Buffer.from(world.disk.readSmall(prefixPath))
  corrupt(world, prefixPath, 13)
  const reopened = await world.open()
  assertHistory(reopened)
  await reopened.scrub({ pause: () => Promise.resolve(), isStopped: () => false })
  assert.deepEqual(world.disk.readSmall(prefixPath), intact)
  await reopened.close()
  corrupt(world, prefixPath, 13)
  removeFiles(world, /leader-epoch/)
  await assert.rejects(world.open(), CorruptLogError)
})

test('a lost prefix file does not raise the log start, after a local deletion or a rebuild', async () => {
  const [leader, follower] = [await tieredLog(), await tieredLog(0)]
  await leader.log.deleteLocalSegmentsBelow(4)
  assert.ok(leader.log.prefix !== null)
  follower.log.restartAfter(leader.log.prefix)
  for (const { world, log } of [leader, follower]) {
    await log.close()
    world.disk.remove(prefixPath)
    const reopened = await world.open()
    assertHistory(reopened)
    await reopened.close()
    removeFiles(world, /checkpoint/)
    await assert.rejects(world.open(), CorruptLogError)
  }
})

test('a truncation to the local start keeps the remote records, and a deeper one empties the log', async () => {
  const { world, log } = await tieredLog()
  await log.deleteLocalSegmentsBelow(4)
  log.truncateTo(4)
  assert.deepEqual(offsetsOf(log), [0, 4, 4])
  assertHistory(log)
  log.truncateTo(3)
  assert.deepEqual(offsetsOf(log), [0, 0, 0])
  assert.equal(world.disk.exists(prefixPath), false)
})

test('a truncation cancels a local deletion that is writing its file', async (t) => {
  const { world, log } = await tieredLog()
  const write = world.disk.replaceSmall.bind(world.disk)
  t.mock.method(world.disk, 'replaceSmall', (path: string, content: Buffer) => {
    log.truncateTo(2)
    return write(path, content)
  })
  assert.equal(await log.deleteLocalSegmentsBelow(6), 0)
  world.disk.kill()
  assert.deepEqual(offsetsOf(await world.open()), [0, 0, 2])
})

test('the prefix ends when the log start reaches the local start', async () => {
  const { world, log } = await tieredLog()
  await log.deleteLocalSegmentsBelow(4)
  log.advanceLogStartOffset(3)
  assert.deepEqual(offsetsOf(log), [3, 4, 8])
  log.advanceLogStartOffset(5)
  assert.deepEqual(offsetsOf(log), [5, 5, 8])
  assert.equal(world.disk.exists(prefixPath), false)
})

test('ordinary retention skips a tiered log, and local retention selects segments by age and size', async () => {
  const { log } = await tieredLog()
  assert.equal(log.deleteOldSegments(8, now + 5000), 0)
  log.config = { ...log.config, localRetentionMs: 100, localRetentionBytes: log.sizeBytes / 2 }
  assert.equal(log.localRetentionOffset(now), 4)
  assert.equal(log.localRetentionOffset(now + 101), 8)
})

test('an export has the whole file, is verified, and ends with its segment', async () => {
  const { world, log } = await tieredLog()
  log.advanceLogStartOffset(1)
  const segment = log.exportSegment(0)
  const chunks = await collect(segment.chunks(1))
  assert.equal(chunks.length, 2)
  assert.deepEqual(Buffer.concat(chunks), world.disk.readSmall(firstSegmentPath))
  corrupt(world, firstSegmentPath, 70)
  await assert.rejects(collect(segment.chunks(1000)), CorruptLogError)
  log.advanceLogStartOffset(2)
  await assert.rejects(collect(segment.chunks(1000)), SegmentGoneError)
})

test('unlike in Kafka, a segment without a producer snapshot can be uploaded', async () => {
  const { world, log } = await tieredLog()
  const expected = await log.exportSegment(4).producerSnapshot()
  await log.deleteLocalSegmentsBelow(2)
  removeFiles(world, /snapshot/)
  assert.deepEqual(await log.exportSegment(4).producerSnapshot(), expected)
})

test('TS-7: a transaction that spans both tiers is aborted in both', async () => {
  const { world, log } = await tieredLog(0)
  appendData(log, 7)
  log.roll(now)
  appendData(log, 7)
  appendMarker(log, 'ABORT', 7)
  log.roll(now)
  assert.deepEqual(await log.exportSegment(0).abortedTransactions(), [
    { producerId: 7, firstOffset: 0, lastOffset: 2, lastStableOffset: 3 },
  ])
  await log.deleteLocalSegmentsBelow(1)
  await log.close()
  removeFiles(world, /snapshot|txn/)
  assert.deepEqual(await abortedAt(await world.open({ cleanShutdown: true, recoveryPoint: 3 }), 1), ['7:0-2'])
})

test('a checkpointed log start offset counts only as far as its copy confirms it', async () => {
  const { world, log } = await tieredLog()
  await log.deleteLocalSegmentsBelow(5)
  await log.close()
  assert.deepEqual(offsetsOf(await world.open({ logStartOffset: 7, copiedLogStart: 1 })), [1, 4, 8])
})
