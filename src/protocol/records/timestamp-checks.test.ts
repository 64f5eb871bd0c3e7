import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { errorName } from '../errors.ts'
import { batchCrcIsValid, maxTimestampAtByte, stampCrc } from './batch-header.ts'
import { checkProducedBatch, type ProduceRules } from './leader-checks.ts'
import { decodeRecords } from './records.ts'
import { batchWithTimestamps, int64Max, int64Min, largest, timestampsOf } from './timestamp-fixture.test.ts'

const now = 1_700_000_000_000
const nanoseconds = BigInt(now) * 1_000_000n + 1n
const july1969 = -14_182_940_000n
const noLimitMs = 2 ** 63
const defaults: ProduceRules = {
  apiVersion: 13,
  maxMessageBytes: 1_048_588,
  maxDecompressedMessageBytes: Infinity,
  segmentBytes: 1_073_741_824,
  compacted: false,
  timestampType: 'CreateTime',
  now,
  timestampBeforeMaxMs: noLimitMs,
  timestampAfterMaxMs: 3_600_000,
  compressionType: 'producer',
}

function verdict(timestamp: bigint, rules: Partial<ProduceRules> = {}): string {
  const outcome = checkProducedBatch(batchWithTimestamps([timestamp]), { ...defaults, ...rules })
  return 'error' in outcome ? errorName(outcome.error) : 'NONE'
}

test('only the topic limits decide whether a timestamp is valid', () => {
  assert.equal(verdict(nanoseconds), 'INVALID_TIMESTAMP')
  assert.equal(verdict(nanoseconds, { timestampAfterMaxMs: noLimitMs }), 'NONE')
  assert.equal(verdict(july1969), 'NONE')
  assert.equal(verdict(-nanoseconds), 'NONE')
  assert.equal(verdict(july1969, { timestampBeforeMaxMs: now }), 'INVALID_TIMESTAMP')
  assert.equal(verdict(-nanoseconds, { timestampBeforeMaxMs: now }), 'INVALID_TIMESTAMP')
})

test('a LogAppendTime topic accepts any timestamp', () => {
  for (const timestamp of [int64Min, july1969, nanoseconds, int64Max]) {
    assert.equal(verdict(timestamp, { timestampType: 'LogAppendTime', timestampBeforeMaxMs: 0 }), 'NONE')
  }
})

test('a timestamp whose age overflows an int64 counts as a future timestamp, as in Kafka', () => {
  assert.equal(verdict(int64Min), 'INVALID_TIMESTAMP')
  assert.equal(verdict(int64Min + BigInt(now) + 1n), 'NONE')
  assert.equal(verdict(int64Min, { timestampAfterMaxMs: noLimitMs }), 'NONE')
})

test('any timestamps stay exact through recompression, renumbering and a corrected max timestamp', async () => {
  const anchor = fc.constantFrom(int64Min, -(2n ** 53n), 0n, BigInt(now), 2n ** 53n, nanoseconds, int64Max)
  const nearAnchor = fc.tuple(anchor, fc.bigInt(-3n, 3n)).map(([base, delta]) => BigInt.asIntN(64, base + delta))
  const batches = fc.record({
    timestamps: fc.array(fc.oneof(nearAnchor, fc.bigInt(int64Min, int64Max)), { minLength: 1, maxLength: 5 }),
    codec: fc.constantFrom('none', 'gzip', 'lz4'),
    compressionType: fc.constantFrom('producer', 'uncompressed', 'snappy'),
    offsetStep: fc.constantFrom(1, 0, 100),
    maxTimestampError: fc.constantFrom(0n, 1n),
  })
  const property = fc.property(batches, ({ timestamps, codec, compressionType, offsetStep, maxTimestampError }) => {
    const batch = batchWithTimestamps(timestamps, { codec }, offsetStep)
    batch.writeBigInt64BE(largest(timestamps) - maxTimestampError, maxTimestampAtByte)
    stampCrc(batch, 0, batch.length)
    const outcome = checkProducedBatch(batch, { ...defaults, timestampAfterMaxMs: noLimitMs, compressionType })
    assert.ok(!('error' in outcome))
    assert.deepEqual(timestampsOf(outcome.records), timestamps)
    assert.equal(outcome.records.readBigInt64BE(maxTimestampAtByte), largest(timestamps))
    assert.deepEqual(
      decodeRecords(outcome.records).map(({ offset }) => offset),
      [...timestamps.keys()],
    )
    assert.ok(batchCrcIsValid(outcome.records, 0, outcome.records.length))
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
})
