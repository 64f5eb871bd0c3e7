import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../protocol/errors.ts'
import { asRead, LogWorld, buildTestBatch, readAll } from '../sim/log-world.ts'

describe('appending and reading', () => {
  test('a leader assigns offsets and its epoch to batches, and reads them back from memory and from the file', async () => {
    for (const world of [new LogWorld(), new LogWorld().withoutTail()]) {
      const log = await world.open()
      const written: Buffer[] = []
      for (let i = 0; i < 100; i++) {
        const batch = buildTestBatch({ records: 1 + (i % 3), valueBytes: 30 + i, timestamp: 1_000_000 + i })
        const outcome = log.appendAsLeader(batch, 3, world.clock.now)
        assert.equal(outcome.kind, 'appended')
        written.push(batch)
      }
      assert.equal(log.logEndOffset, 199)
      assert.ok(log.segmentCount > 3)
      assert.deepEqual(await readAll(log), Buffer.concat(written))
      assert.equal(written[1]?.readBigInt64BE(0), 1n)
      assert.equal(written[1]?.readInt32BE(12), 3)
    }
  })

  test('a read begins with the batch that holds the offset and stops before one that reaches the bound', async () => {
    for (const world of [new LogWorld(), new LogWorld().withoutTail()]) {
      const log = await world.open()
      for (let i = 0; i < 10; i++) log.appendAsLeader(buildTestBatch({ records: 10 }), 0, world.clock.now)
      const read = asRead(await log.read(15, 1e6, 45, false))
      assert.deepEqual([read.startOffset, read.endOffset], [10, 40])
      assert.equal(Buffer.concat(read.records).readBigInt64BE(0), 10n)
      assert.equal(asRead(await log.read(15, 1e6, 15, false)).sizeBytes, 0)
      assert.equal(asRead(await log.read(15, 1e6, 20, false)).endOffset, 20)
      assert.equal(asRead(await log.read(15, 1e6, 19, false)).sizeBytes, 0)
      assert.equal(asRead(await log.read(100, 1e6, 100, true)).sizeBytes, 0)
    }
  })

  test('a first batch larger than maxBytes is returned only with minOneMessage', async () => {
    for (const world of [new LogWorld({ segmentBytes: 1 << 20 }), new LogWorld({ segmentBytes: 1 << 20 }).withoutTail()]) {
      const log = await world.open()
      log.appendAsLeader(buildTestBatch({ valueBytes: 50_000 }), 0, world.clock.now)
      log.appendAsLeader(buildTestBatch({ valueBytes: 50_000 }), 0, world.clock.now)
      assert.equal(asRead(await log.read(0, 100, 2, false)).sizeBytes, 0)
      const read = asRead(await log.read(1, 100, 2, true))
      assert.deepEqual([read.startOffset, read.endOffset, read.records.length], [1, 2, 1])
    }
  })

  test('an out-of-range offset is distinguished from an empty read', async () => {
    const log = await new LogWorld().open()
    log.appendAsLeader(buildTestBatch(), 0, 0)
    assert.equal((await log.read(2, 100, 9, true)).kind, 'out-of-range')
    assert.equal((await log.read(1, 100, 9, true)).kind, 'read')
    log.advanceLogStartOffset(1)
    assert.equal((await log.read(0, 100, 9, true)).kind, 'out-of-range')
  })

  test('LogAppendTime overwrites the timestamp and updates the CRC', async () => {
    const world = new LogWorld({ timestampType: 'LogAppendTime' })
    const log = await world.open()
    const outcome = log.appendAsLeader(buildTestBatch({ timestamp: 5 }), 0, 777)
    assert.equal(outcome.kind === 'appended' && outcome.logAppendTime, 777)
    const again = await (await reopened(world)).read(0, 1000, 1, true)
    assert.equal(asRead(again).sizeBytes > 0, true)
  })

  test('an oversized batch is rejected and leaves the log unchanged', async () => {
    const log = await new LogWorld({ maxMessageBytes: 500 }).open()
    const outcome = log.appendAsLeader(buildTestBatch({ valueBytes: 600 }), 0, 0)
    assert.equal(outcome.kind === 'refused' && outcome.error, ErrorCode.MESSAGE_TOO_LARGE)
    assert.equal(log.logEndOffset, 0)
  })

  test('appends that are evicted from the tail are read from the files', async () => {
    const world = new LogWorld({ segmentBytes: 1 << 20 })
    const log = await world.open()
    const written: Buffer[] = []
    for (let i = 0; i < 400; i++) {
      const batch = buildTestBatch({ valueBytes: 5000, fill: i & 0xff })
      written.push(batch)
      log.appendAsLeader(batch, 0, 0)
    }
    assert.deepEqual(await readAll(log, 40_000), Buffer.concat(written))
  })
})

async function reopened(world: LogWorld): ReturnType<LogWorld['open']> {
  world.disk.kill()
  return world.open()
}

describe('a follower', () => {
  test("keeps the leader's offsets, gaps and epochs, and ignores an incomplete last batch", async () => {
    const log = await new LogWorld().open()
    const batches = [buildTestBatch({ baseOffset: 0, leaderEpoch: 1 }), buildTestBatch({ baseOffset: 5, leaderEpoch: 2, records: 2 })]
    const outcome = log.appendAsFollower(Buffer.concat([...batches, buildTestBatch({ baseOffset: 7, leaderEpoch: 2 }).subarray(0, 70)]), 2)
    assert.equal(outcome.kind === 'appended' && outcome.batches, 2)
    assert.equal(log.logEndOffset, 7)
    assert.deepEqual(log.endOffsetForEpoch(1), { epoch: 1, endOffset: 5 })
    const read = asRead(await log.read(2, 1000, 7, true))
    assert.equal(read.startOffset, 5)
  })

  test('skips batches whose epoch is later than the epoch of its fetch', async () => {
    const log = await new LogWorld().open()
    const batches = [buildTestBatch({ baseOffset: 0, leaderEpoch: 1 }), buildTestBatch({ baseOffset: 1, leaderEpoch: 2 })]
    const outcome = log.appendAsFollower(Buffer.concat(batches), 1)
    assert.equal(outcome.kind === 'appended' && outcome.skippedBatches, 1)
    assert.equal(log.logEndOffset, 1)
  })

  test('rejects a CRC mismatch and an offset below its log end offset', async () => {
    const log = await new LogWorld().open()
    const bad = buildTestBatch({ leaderEpoch: 0 })
    bad[bad.length - 1] = 0x7a
    const corrupt = log.appendAsFollower(bad, 5)
    assert.equal(corrupt.kind === 'refused' && corrupt.error, ErrorCode.CORRUPT_MESSAGE)
    log.appendAsFollower(buildTestBatch({ baseOffset: 0, leaderEpoch: 0, records: 3 }), 5)
    const late = log.appendAsFollower(buildTestBatch({ baseOffset: 2, leaderEpoch: 0 }), 5)
    assert.equal(late.kind === 'refused' && late.error, ErrorCode.OFFSET_OUT_OF_RANGE)
    assert.equal(log.logEndOffset, 3)
  })
})

describe('truncation', () => {
  test('across segments drops later epochs, and appends continue at the new end', async () => {
    const world = new LogWorld()
    const log = await world.open()
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), i < 50 ? 1 : 2, 0)
    const before = await readAll(log)
    log.truncateTo(30)
    assert.equal(log.logEndOffset, 30)
    assert.equal(log.latestEpoch, 1)
    assert.deepEqual(await readAll(log), before.subarray(0, 30 * (before.length / 100)))
    log.appendAsLeader(buildTestBatch(), 7, 0)
    assert.deepEqual(log.endOffsetForEpoch(1), { epoch: 1, endOffset: 30 })
    const size = (await readAll(log)).length
    assert.equal((await readAll(await reopened(world))).length, size)
  })

  test('within a batch removes the whole batch', async () => {
    const log = await new LogWorld().open()
    log.appendAsLeader(buildTestBatch({ records: 10 }), 1, 0)
    log.appendAsLeader(buildTestBatch({ records: 10 }), 1, 0)
    log.truncateTo(15)
    assert.equal(log.logEndOffset, 10)
  })

  test('at or above the end only drops epochs that begin there', async () => {
    const log = await new LogWorld().open()
    log.appendAsLeader(buildTestBatch(), 1, 0)
    log.assignEpochStart(2, 1)
    log.truncateTo(1)
    assert.equal(log.latestEpoch, 1)
    assert.equal(log.logEndOffset, 1)
  })

  test('of the whole log restarts it at the given offset, which survives a restart', async () => {
    const world = new LogWorld()
    const log = await world.open()
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    log.truncateFullyAndStartAt(5000)
    assert.deepEqual([log.logStartOffset, log.logEndOffset, log.latestEpoch], [5000, 5000, -1])
    const again = await reopened(world)
    assert.deepEqual([again.logStartOffset, again.logEndOffset], [5000, 5000])
    again.appendAsFollower(buildTestBatch({ baseOffset: 5000, leaderEpoch: 4 }), 4)
    assert.equal(again.logEndOffset, 5001)
  })

  test('during a file read makes the read return only the remaining batches', async () => {
    const world = new LogWorld({ segmentBytes: 1 << 20 }).withoutTail()
    const log = await world.open()
    for (let i = 0; i < 50; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    const reading = log.read(20, 10_000, 50, true)
    log.truncateTo(25)
    log.appendAsLeader(buildTestBatch({ fill: 0x7a }), 2, 0)
    const read = asRead(await reading)
    assert.deepEqual([read.startOffset, read.endOffset], [20, 25])
    assert.equal(asRead(await log.read(25, 10_000, 50, true)).endOffset, 26)
  })
})

describe('epochs', () => {
  test('epoch end offsets follow the rules of OffsetForLeaderEpoch', async () => {
    const log = await new LogWorld().open()
    for (const [epoch, count] of [
      [2, 3],
      [4, 3],
      [7, 3],
    ] as const) {
      for (let i = 0; i < count; i++) log.appendAsLeader(buildTestBatch(), epoch, 0)
    }
    const table: readonly (readonly [number, number, number])[] = [
      [-1, -1, -1],
      [1, 1, 0],
      [2, 2, 3],
      [3, 2, 3],
      [4, 4, 6],
      [6, 4, 6],
      [7, 7, 9],
      [8, -1, -1],
    ]
    for (const [asked, epoch, endOffset] of table) assert.deepEqual(log.endOffsetForEpoch(asked), { epoch, endOffset })
    assert.deepEqual(
      [0, 3, 8, 20].map((offset) => log.epochForOffset(offset)),
      [2, 4, 7, 7],
    )
  })
})

describe('retention', () => {
  test('deletes whole old segments below the high watermark and raises the log start', async () => {
    const world = new LogWorld({ retentionMs: 1000 })
    const log = await world.open()
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100, timestamp: 1_000_000 + i * 100 }), 1, 0)
    assert.equal(log.deleteOldSegments(0, 1_020_000), 0)
    assert.ok(log.deleteOldSegments(60, 1_005_000) > 0)
    assert.ok(log.logStartOffset > 0 && log.logStartOffset <= 40)
    log.deleteOldSegments(100, 2_000_000)
    assert.deepEqual([log.logStartOffset, log.logEndOffset, log.segmentCount], [100, 100, 1])
    const again = await reopened(world)
    assert.deepEqual([again.logStartOffset, again.logEndOffset], [100, 100])
  })

  test('by size keeps at least retention.bytes', async () => {
    const log = await new LogWorld({ retentionMs: -1, retentionBytes: 6000 }).open()
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    log.deleteOldSegments(100, 0)
    assert.ok(log.sizeBytes >= 6000 && log.sizeBytes < 6000 + 4096)
  })

  test('advancing the log start offset deletes the segments entirely below it', async () => {
    const log = await new LogWorld().open()
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    assert.equal(log.advanceLogStartOffset(50), true)
    assert.equal(log.advanceLogStartOffset(40), false)
    assert.equal(log.logStartOffset, 50)
    assert.equal(asRead(await log.read(50, 10, 100, true)).startOffset, 50)
    log.advanceLogStartOffset(1000)
    assert.equal(log.logStartOffset, 100)
  })
})

describe('rolling', () => {
  test('by time counts from the first batch of the segment', async () => {
    const log = await new LogWorld({ segmentMs: 1000 }).open()
    log.appendAsLeader(buildTestBatch({ timestamp: 1_000_000 }), 1, 0)
    log.appendAsLeader(buildTestBatch({ timestamp: 1_000_900 }), 1, 0)
    assert.equal(log.segmentCount, 1)
    log.appendAsLeader(buildTestBatch({ timestamp: 1_001_100 }), 1, 0)
    assert.equal(log.segmentCount, 2)
  })

  test('happens when offsets grow beyond what an index can hold, as compaction may leave them', async () => {
    const log = await new LogWorld({ cleanupCompact: true }).open()
    log.appendAsFollower(buildTestBatch({ baseOffset: 3_000_000_000, leaderEpoch: 1 }), 1)
    assert.equal(log.activeBaseOffset, 3_000_000_000)
    log.appendAsFollower(buildTestBatch({ baseOffset: 6_000_000_000, leaderEpoch: 1 }), 1)
    assert.deepEqual([log.segmentCount, log.activeBaseOffset], [2, 6_000_000_000])
    assert.equal(asRead(await log.read(3_000_000_001, 1e4, 7e9, true)).startOffset, 6_000_000_000)
  })
})

describe('a deleted log', () => {
  test('never returns data of a new log of the same name, and a flush in progress does not fail the directory', async () => {
    const world = new LogWorld({ segmentBytes: 400 }).withoutTail()
    const failures: string[] = []
    const log = await world.open({ onFailure: (error) => failures.push(error.code) })
    for (let i = 0; i < 20; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    const flushing = log.flush()
    const reading = Promise.resolve(log.read(5, 100, 20, true))
    log.deleteOnDisk()
    const other = await world.open()
    for (let i = 0; i < 20; i++) other.appendAsLeader(buildTestBatch({ valueBytes: 100, fill: 0x7a }), 1, 0)
    await assert.rejects(flushing, { code: 'ENOENT' })
    await assert.rejects(reading, { code: 'ENOENT' })
    assert.throws(() => log.read(5, 100, 20, true), { code: 'ENOENT' })
    assert.throws(() => log.appendAsLeader(buildTestBatch(), 1, 0), { code: 'ENOENT' })
    assert.deepEqual(failures, [])
    assert.equal(log.failure, null)
  })
})

test('a lent buffer is read in place until it is released, and from the file afterwards', async () => {
  const log = await new LogWorld({ segmentBytes: 1 << 20 }).open()
  const lent = buildTestBatch({ valueBytes: 200_000 })
  log.appendAsLeader(buildTestBatch(), 1, 0)
  log.appendAsLeader(lent, 1, 0, true)
  log.appendAsLeader(buildTestBatch(), 1, 0)
  const all = await readAll(log)
  const inMemory = log.read(1, 1_000, 3, true)
  assert.ok(!(inMemory instanceof Promise))
  assert.equal(asRead(inMemory).records[0]?.buffer, lent.buffer)
  log.releaseLentBelow(2)
  const fromFile = asRead(await log.read(1, 1_000, 3, true))
  assert.notEqual(fromFile.records[0]?.buffer, lent.buffer)
  assert.deepEqual(fromFile.records, asRead(inMemory).records)
  assert.deepEqual(await readAll(log), all)
})

test('large batches are sent from the tail in place, and retain at most twice their size', async () => {
  const log = await new LogWorld({ segmentBytes: 1 << 20 }).open()
  for (const valueBytes of [100, 100, 9_000, 100, 20_000]) log.appendAsLeader(buildTestBatch({ valueBytes }), 1, 0)
  const first = asRead(await log.readToSend(0, 1 << 20, 5, true)).records
  const second = asRead(await log.readToSend(0, 1 << 20, 5, true)).records
  assert.deepEqual(
    first.map((piece, at) => piece.buffer === second[at]?.buffer),
    [false, true, false, true],
  )
  for (const piece of first) assert.ok(piece.buffer.byteLength <= 2 * piece.length)
  const copy = asRead(await log.read(0, 1 << 20, 5, true)).records
  for (let i = 0; i < 200; i++) log.appendAsLeader(buildTestBatch({ valueBytes: i % 2 === 0 ? 9_001 : 20_001 }), 1, 0)
  assert.equal(log.bytesFrom(4), Infinity, 'the batches have been evicted')
  assert.deepEqual([Buffer.concat(first)], copy)
})

test('a follower caches appends only while it is fetched from, and copies a small part of a large append', async () => {
  const leader = await new LogWorld({ segmentBytes: 1 << 24 }).open()
  const follower = await new LogWorld({ segmentBytes: 1 << 24 }).open()
  const isNextAppendCached = async (): Promise<boolean> => {
    const offset = leader.logEndOffset
    for (let i = 0; i < 3; i++) leader.appendAsLeader(buildTestBatch({ valueBytes: 9_000 }), 1, 0)
    follower.appendAsFollower(Buffer.concat(asRead(await leader.read(offset, 1 << 20, Infinity, true)).records), 1)
    return follower.bytesFrom(offset) < Infinity
  }
  assert.equal(await isNextAppendCached(), false)
  await follower.readToSend(0, 1, 3, true)
  assert.equal(await isNextAppendCached(), true)
  const { records, sizeBytes } = asRead(await follower.readToSend(4, 1, 6, true))
  assert.deepEqual(records, asRead(await leader.read(4, 1, 6, true)).records)
  assert.equal(records[0]?.buffer.byteLength, sizeBytes)
  for (let i = 0; i < 50; i++) await isNextAppendCached()
  assert.equal(await isNextAppendCached(), false)
})

test('a log that has always been empty writes no leader-epoch-checkpoint', async () => {
  const world = new LogWorld()
  const log = await world.open()
  log.assignEpochStart(3, 0)
  await log.flush()
  await log.close()
  assert.ok(!world.disk.exists('logs/t-0/leader-epoch-checkpoint'))
  const again = await world.open({ cleanShutdown: true })
  again.assignEpochStart(4, 0)
  again.appendAsLeader(buildTestBatch(), 4, 0)
  await again.close()
  assert.match(world.disk.readSmall('logs/t-0/leader-epoch-checkpoint').toString(), /\n4 0\n$/)
})

test('a leader epoch is checkpointed only once it has a batch, but counts for truncation at once', async () => {
  const world = new LogWorld()
  const log = await world.open()
  log.appendAsLeader(buildTestBatch({ records: 1 }), 1, 0)
  await log.flush()
  const { changes } = world.disk
  log.assignEpochStart(2, 1)
  log.saveEpochs()
  log.truncateTo(1)
  log.assignEpochStart(4, 1)
  await log.flush()
  assert.equal(world.disk.changes, changes)
  assert.deepEqual(log.endOffsetForEpoch(3), { epoch: 1, endOffset: 1 })
  log.appendAsLeader(buildTestBatch(), 4, 0)
  await log.close()
  assert.equal(world.disk.readSmall('logs/t-0/leader-epoch-checkpoint').toString(), '0\n2\n1 0\n4 1\n')
})

test('an idle log closes without an fsync, unless loading has recovered it or changed its directory', async () => {
  const world = new LogWorld()
  const first = await world.open()
  first.appendAsLeader(buildTestBatch({ records: 1 }), 1, 0)
  await first.close()
  const syncsOnClose = async (cleanShutdown: boolean): Promise<boolean> => {
    const log = await world.open({ cleanShutdown, recoveryPoint: 1 })
    log.assignEpochStart(2, 1)
    const { changes } = world.disk
    await log.close()
    return world.disk.changes > changes
  }
  assert.equal(await syncsOnClose(true), false)
  assert.equal(await syncsOnClose(false), true)
  world.disk.replaceSmallSync(`logs/t-0/${'0'.repeat(20)}.log.cleaned`, '')
  assert.equal(await syncsOnClose(true), true)
})

test('a mirrored append refuses a decreasing leader epoch', async () => {
  const log = await new LogWorld().open()
  log.appendUnchangedAsLeader(buildTestBatch({ records: 1, leaderEpoch: 4 }), 5)
  const outcome = log.appendUnchangedAsLeader(buildTestBatch({ baseOffset: 1, leaderEpoch: 3 }), 5)
  assert.deepEqual([outcome.kind === 'refused' && outcome.error, log.logEndOffset], [ErrorCode.OFFSET_OUT_OF_RANGE, 1])
})

test("each batch of an append must continue the sequence of its producer's earlier batches in that append", async () => {
  const log = await new LogWorld().open()
  const append = (...sequences: number[]) => {
    const batches = sequences.map((baseSequence) => buildTestBatch({ producerId: 7, producerEpoch: 0, baseSequence }))
    return log.appendAsLeader(Buffer.concat(batches), 1, 0).kind
  }
  assert.deepEqual([append(0), append(1, 2, 3), append(4, 6), log.logEndOffset], ['appended', 'appended', 'refused', 4])
  append(4, 4)
  assert.equal(log.logEndOffset, 4)
})
