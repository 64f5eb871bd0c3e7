import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { runToEnd, unlimitedBudget } from '../../protocol/compression/work-budget.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import {
  baseTimestampAtByte,
  batchCrcIsValid,
  batchHeaderBytes,
  lengthAtByte,
  maxTimestampAtByte,
  readBatchHeader,
  recordsLogOverhead,
  stampCrc,
} from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { BatchFilter } from './batch-filter.ts'
import { append, batchesSeen, clean, compactedWorld, recordsOf, start, tryToClean } from './fixture.test.ts'
import { OffsetMap } from './offset-map.ts'

const INT64_MAX = 2n ** 63n - 1n
const INT64_MIN = -(2n ** 63n)

for (const deleteRetentionMs of [Number.MAX_SAFE_INTEGER, 2 ** 63]) {
  test(`delete.retention.ms=${deleteRetentionMs} keeps tombstones until the setting is lowered`, async () => {
    const world = compactedWorld({ deleteRetentionMs })
    let log = await world.open()
    const cleanAgain = async (): Promise<readonly string[]> => {
      append(log, ['filler=1'])
      log.roll(start)
      world.clock.now += 5000
      await clean(world, log)
      return (await recordsOf(log)).filter((record) => !record.includes('filler'))
    }
    append(log, ['a=1', 'a', 'b=1'])
    assert.deepEqual(await cleanAgain(), ['1 a', '2 b=1'])
    assert.deepEqual(await cleanAgain(), ['1 a', '2 b=1'])
    assert.equal((await batchesSeen(log))[0]?.horizon, null)
    await log.close()
    log = await world.open({ cleanShutdown: true, config: { ...world.config, deleteRetentionMs: 1000 } })
    assert.deepEqual(await cleanAgain(), ['1 a', '2 b=1'])
    assert.deepEqual(await cleanAgain(), ['2 b=1'])
  })
}

test('the largest compaction lags mean "never"', async () => {
  const world = compactedWorld({ minCompactionLagMs: 2 ** 63, maxCompactionLagMs: 2 ** 63 })
  const log = await world.open()
  append(log, ['a=1', 'a=2'])
  log.roll(start)
  world.clock.now += 1e12
  assert.equal(log.planCleaning(2, world.clock.now)?.isOverdue, false)
  assert.deepEqual(await tryToClean(world, log), { kind: 'nothing' })
})

function varlong(value: bigint): number[] {
  let rest = value < 0n ? -2n * value - 1n : 2n * value
  const bytes = []
  for (; rest >= 128n; rest /= 128n) bytes.push(128 + Number(rest % 128n))
  return [...bytes, Number(rest)]
}

/** One tombstone per timestamp. The key of each is one byte: its index. */
function tombstonesAt(timestamps: readonly bigint[]): Buffer {
  const [base = 0n] = timestamps
  const records = timestamps.flatMap((timestamp, i) => {
    const body = [0, ...varlong(BigInt.asIntN(64, timestamp - base)), 2 * i, 2, i, 1, 0]
    return [2 * body.length, ...body]
  })
  const template = buildBatch(
    {},
    timestamps.map(() => ({ value: null })),
  )
  const batch = Buffer.concat([template.subarray(0, batchHeaderBytes), Buffer.from(records)])
  batch.writeInt32BE(batch.length - recordsLogOverhead, lengthAtByte)
  batch.writeBigInt64BE(base, baseTimestampAtByte)
  stampCrc(batch, 0, batch.length)
  return batch
}

/** Base plus delta for each record of such a batch, without wrapping around. */
function timestampsIn(batch: Buffer): readonly bigint[] {
  const timestamps = []
  for (let at = batchHeaderBytes; at < batch.length; at += 1 + batch.readUInt8(at) / 2) {
    let zigZag = 0n
    for (let i = 0, more = true; more; i++) {
      const byte = batch.readUInt8(at + 2 + i)
      zigZag += BigInt(byte % 128) * 128n ** BigInt(i)
      more = byte >= 128
    }
    timestamps.push(batch.readBigInt64BE(baseTimestampAtByte) + (zigZag % 2n === 0n ? zigZag / 2n : -(zigZag + 1n) / 2n))
  }
  return timestamps
}

/** Cleans a batch of `tombstonesAt` whose first record is superseded. */
function withoutFirstRecord(batch: Buffer, deleteRetentionMs: number): Buffer {
  const map = new OffsetMap({ bytesMax: 1024, loadFactor: 0.9, keysMax: 10 }, Buffer.alloc(16))
  map.put(Buffer.from([0]), 0, 1, 100)
  const retention = { discardRecords: false, isExpired: false, markerOfEmptyTransaction: false, remainder: 'nothing' } as const
  const filter = new BatchFilter(readBatchHeader(batch, 0), batch, batch.subarray(batchHeaderBytes), retention, {
    map,
    now: start,
    deleteRetentionMs,
  })
  assert.ok(filter.walk(Infinity))
  const result = runToEnd(filter.result(unlimitedBudget))
  assert.ok(result.kind === 'rewritten')
  return result.batch
}

test('a rewritten batch keeps every int64 timestamp exactly, for any delete.retention.ms', async () => {
  const boundaries = [INT64_MIN, -(2n ** 53n) - 1n, -2n, -1n, 0n, 2n ** 53n - 1n, 2n ** 53n + 1n, 1_700_000_000_123_456_789n, INT64_MAX]
  const timestamp = fc.oneof(fc.constantFrom(...boundaries), fc.bigInt(INT64_MIN, INT64_MAX))
  const retention = fc.constantFrom(0, 1, 2 ** 31 - 1, 2 ** 52, Number.MAX_SAFE_INTEGER - start, Number.MAX_SAFE_INTEGER, 2 ** 63)
  const property = fc.property(fc.array(timestamp, { minLength: 2, maxLength: 6 }), retention, (timestamps, deleteRetentionMs) => {
    const cleaned = withoutFirstRecord(tombstonesAt(timestamps), deleteRetentionMs)
    const kept = timestamps.slice(1)
    const horizon = start + deleteRetentionMs
    const hasHorizon = Number.isSafeInteger(horizon) && kept.every((it) => it - BigInt(horizon) >= INT64_MIN)
    assert.ok(batchCrcIsValid(cleaned, 0, cleaned.length))
    assert.equal(readBatchHeader(cleaned, 0).hasDeleteHorizon, hasHorizon)
    assert.deepEqual(timestampsIn(cleaned), hasHorizon ? kept : timestampsIn(tombstonesAt(timestamps)).slice(1))
    assert.equal(
      cleaned.readBigInt64BE(maxTimestampAtByte),
      kept.reduce((max, it) => (it > max ? it : max), -1n),
    )
    assert.deepEqual(
      decodeRecords(cleaned, 0).map(({ offset, key, value }) => [offset, key?.[0], value]),
      kept.map((_, i) => [i + 1, i + 1, null]),
    )
  })
  await fc.assert(property, { seed: 534, numRuns: 500 })
})
