import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { type ErrorName, errorName } from '../errors.ts'
import { buildBatch, type NewRecord } from './batch-builder.ts'
import {
  attributesAtByte,
  baseOffsetAtByte,
  baseSequenceAtByte,
  batchCrcIsValid,
  batchHeaderBytes,
  crcAtByte,
  deleteHorizonBit,
  lastOffsetDeltaAtByte,
  lengthAtByte,
  magicAtByte,
  maxTimestampAtByte,
  producerIdAtByte,
  readBatchHeader,
  recordCountAtByte,
  recordsLogOverhead,
  stampCrc,
} from './batch-header.ts'
import { type BatchRefused, checkInPieces, checkProducedBatch, decompressedBytesMaxOf, type ProduceRules } from './leader-checks.ts'
import { recordErrorsMax } from './record-checks.ts'
import { decodeRecords } from './records.ts'

const now = 1_700_000_000_000
const rules: ProduceRules = {
  apiVersion: 13,
  maxMessageBytes: 1_048_588,
  maxDecompressedMessageBytes: Infinity,
  segmentBytes: 1_073_741_824,
  compacted: false,
  timestampType: 'CreateTime',
  now,
  timestampBeforeMaxMs: Number.MAX_SAFE_INTEGER,
  timestampAfterMaxMs: 3_600_000,
  compressionType: 'producer',
}
const records: readonly NewRecord[] = [0, 1, 2].map((i) => ({ key: Buffer.from(`k${i}`), value: Buffer.from(`v${i}`), timestamp: now + i }))

/** Builds a batch, modifies it, and recomputes its checksum. */
function modified(change: (batch: Buffer) => void, options: Parameters<typeof buildBatch>[0] = {}, content = records): Buffer {
  const batch = buildBatch(options, content)
  change(batch)
  stampCrc(batch, 0, batch.length)
  return batch
}

/** Validates the batch both at once and in slices, and asserts that the results are equal. */
function checked(batch: Buffer, changed: Partial<ProduceRules>): ReturnType<typeof checkProducedBatch> {
  const inPieces = Buffer.from(batch)
  const outcome = checkProducedBatch(batch, { ...rules, ...changed })
  const check = checkInPieces(inPieces, { ...rules, ...changed }, 50)
  let step = check.next()
  while (step.done !== true) step = check.next()
  assert.deepEqual(step.value, outcome)
  assert.deepEqual(inPieces, batch)
  return outcome
}

function refusal(batch: Buffer, changed: Partial<ProduceRules> = {}): BatchRefused {
  const outcome = checked(batch, changed)
  assert.ok('error' in outcome, 'the batch was accepted')
  return outcome
}

function refused(batch: Buffer, name: ErrorName, changed: Partial<ProduceRules> = {}): void {
  const { error, message } = refusal(batch, changed)
  assert.equal(errorName(error), name, message)
}

function accepted(batch: Buffer, changed: Partial<ProduceRules> = {}): Buffer {
  const outcome = checked(batch, changed)
  assert.ok(!('error' in outcome), 'error' in outcome ? outcome.message : '')
  assert.ok(batchCrcIsValid(outcome.records, 0, outcome.records.length))
  return outcome.records
}

test('a valid batch is accepted unchanged', () => {
  for (const codec of ['none', 'gzip', 'snappy', 'lz4'] as const) {
    const batch = buildBatch({ codec, producerId: 1, producerEpoch: 0, baseSequence: 0 }, records)
    assert.equal(accepted(batch), batch)
  }
})

test('anything but one complete batch of magic 2 is INVALID_RECORD, and an unknown magic is CORRUPT_MESSAGE', () => {
  const batch = buildBatch({}, records)
  refused(Buffer.alloc(0), 'INVALID_RECORD')
  refused(Buffer.concat([batch, batch]), 'INVALID_RECORD')
  refused(batch.subarray(0, -1), 'INVALID_RECORD')
  refused(batch.subarray(0, 14), 'INVALID_RECORD')
  refused(
    modified((it) => it.writeInt8(1, magicAtByte)),
    'INVALID_RECORD',
  )
  refused(
    modified((it) => it.writeInt8(3, magicAtByte)),
    'CORRUPT_MESSAGE',
  )
  refused(
    modified((it) => it.writeInt32BE(20, lengthAtByte)),
    'CORRUPT_MESSAGE',
  )
})

test('a wrong checksum is CORRUPT_MESSAGE', () => {
  const batch = buildBatch({}, records)
  batch.writeUInt32BE(batch.readUInt32BE(crcAtByte) ^ 1, crcAtByte)
  refused(batch, 'CORRUPT_MESSAGE')
})

test('the base offset must be 0', () => {
  refused(
    modified((it) => it.writeInt32BE(1, baseOffsetAtByte + 4)),
    'INVALID_RECORD',
  )
})

test('the size is checked against max.message.bytes and segment.bytes', () => {
  const batch = buildBatch({}, records)
  refused(batch, 'MESSAGE_TOO_LARGE', { maxMessageBytes: batch.length - 1 })
  refused(batch, 'RECORD_LIST_TOO_LARGE', { segmentBytes: batch.length - 1 })
  accepted(batch, { maxMessageBytes: batch.length, segmentBytes: batch.length })
})

test('a batch with wrong counts is rejected, compressed or not', () => {
  for (const codec of ['none', 'gzip', 'lz4', 'snappy'] as const) {
    const withCounts = (count: number, delta: number): Buffer =>
      modified(
        (it) => {
          it.writeInt32BE(count, recordCountAtByte)
          it.writeInt32BE(delta, lastOffsetDeltaAtByte)
        },
        { codec },
      )
    refused(withCounts(0, -1), 'INVALID_RECORD')
    refused(withCounts(-1, 2), 'INVALID_RECORD')
    refused(withCounts(3, 5), 'INVALID_RECORD')
    refused(withCounts(2, 1), 'INVALID_RECORD')
    refused(withCounts(4, 3), 'INVALID_RECORD')
    refused(withCounts(2 ** 31 - 1, 2 ** 31 - 2), 'INVALID_RECORD')
  }
})

test('clients cannot write control records, or transactional records without a producer id', () => {
  refused(buildBatch({ isControl: true }, records), 'INVALID_RECORD')
  refused(buildBatch({ isTransactional: true }, records), 'INVALID_RECORD')
  const idempotent = { producerId: 1, producerEpoch: 0, baseSequence: 0 }
  refused(buildBatch({ ...idempotent, isTransactional: true, isControl: true }, records), 'INVALID_RECORD')
})

test('the delete horizon and LogAppendTime attributes of a produced batch are cleared', () => {
  const plain = buildBatch({}, records)
  assert.deepEqual(accepted(modified((it) => it.writeInt16BE(deleteHorizonBit, attributesAtByte))), plain)
  assert.deepEqual(accepted(buildBatch({ logAppendTime: true, timestamp: now }, records)), plain)
})

test('a LogAppendTime topic rejects each record of a batch that has the LogAppendTime attribute', () => {
  const { error, recordErrors } = refusal(buildBatch({ logAppendTime: true, timestamp: now }, records), { timestampType: 'LogAppendTime' })
  assert.deepEqual([errorName(error), recordErrors?.length], ['INVALID_TIMESTAMP', records.length])
})

test('a producer id needs a sequence and must be a safe integer; a negative id means none', () => {
  refused(buildBatch({ producerId: 1, producerEpoch: 0 }, records), 'INVALID_RECORD')
  refused(buildBatch({ producerId: 1, producerEpoch: -2, baseSequence: 0 }, records), 'INVALID_PRODUCER_EPOCH')
  accepted(buildBatch({ producerId: 1, producerEpoch: -1, baseSequence: 0 }, records))
  refused(
    modified((it) => it.writeInt32BE(0x7fff_ffff, producerIdAtByte), { producerEpoch: 0, baseSequence: 0 }),
    'INVALID_RECORD',
  )
  accepted(modified((it) => it.writeInt32BE(-5, producerIdAtByte)))
  accepted(modified((it) => it.writeInt32BE(2 ** 31 - 1, baseSequenceAtByte), { producerId: 1, producerEpoch: 0 }))
})

test('zstd requires version 7, and unknown codecs are always rejected', () => {
  const zstd = modified((it) => it.writeInt16BE(4, attributesAtByte))
  refused(zstd, 'UNSUPPORTED_COMPRESSION_TYPE', { apiVersion: 6 })
  refused(zstd, 'UNSUPPORTED_COMPRESSION_TYPE', { apiVersion: 6, maxMessageBytes: 1 })
  refused(zstd, 'INVALID_RECORD')
  refused(
    modified((it) => it.writeInt16BE(5, attributesAtByte)),
    'UNSUPPORTED_COMPRESSION_TYPE',
  )
})

test('a compacted topic lists the records without a key', () => {
  const mixed = [...records, { key: null, value: Buffer.from('x'), timestamp: now }]
  for (const codec of ['none', 'gzip'] as const) {
    const { error, recordErrors, message } = refusal(buildBatch({ codec }, mixed), { compacted: true })
    assert.equal(errorName(error), 'INVALID_RECORD')
    assert.deepEqual(
      recordErrors?.map((it) => it.batchIndex),
      [3],
    )
    assert.match(message, /1 record errors/)
  }
  accepted(buildBatch({}, mixed))
  accepted(buildBatch({}, records), { compacted: true })
})

test('the number of record errors in a response is limited', () => {
  const many = Array.from({ length: 500 }, () => ({ value: null, timestamp: now }))
  assert.equal(refusal(buildBatch({}, many), { compacted: true }).recordErrors?.length, recordErrorsMax)
})

test('out-of-range timestamps are listed, and a missing timestamp is accepted', () => {
  const late = [...records, { value: null, timestamp: now + 3_600_001 }]
  const found = refusal(buildBatch({}, late))
  assert.equal(errorName(found.error), 'INVALID_TIMESTAMP')
  assert.deepEqual(
    found.recordErrors?.map((it) => it.batchIndex),
    [3],
  )
  refused(buildBatch({}, [{ value: null, timestamp: now - 11 }]), 'INVALID_TIMESTAMP', { timestampBeforeMaxMs: 10 })
  accepted(buildBatch({}, late), { timestampType: 'LogAppendTime' })
  accepted(buildBatch({}, [{ value: null, timestamp: -1 }]), { timestampBeforeMaxMs: 10 })
})

test('a wrong max timestamp is corrected', () => {
  const batch = modified((it) => it.writeBigInt64BE(5n, maxTimestampAtByte))
  const outcome = checkProducedBatch(batch, rules)
  assert.ok(!('error' in outcome))
  assert.equal(outcome.header.maxTimestamp, now + 2)
  assert.ok(batchCrcIsValid(batch, 0, batch.length))
})

test('non-consecutive record offsets are corrected in a new batch', () => {
  const batch = buildBatch({ codec: 'gzip', producerId: 4, producerEpoch: 2, baseSequence: 9 }, records)
  const plain = buildBatch({}, records)
  // Each record starts with length, attributes, timestamp delta and offset delta, here one byte each.
  for (let at = batchHeaderBytes; at < plain.length; at += 1 + (plain.readUInt8(at) >> 1)) plain.writeUInt8(0, at + 3)
  const packed = Buffer.concat([batch.subarray(0, batchHeaderBytes), gzipSync(plain.subarray(batchHeaderBytes))])
  packed.writeInt32BE(packed.length - recordsLogOverhead, lengthAtByte)
  stampCrc(packed, 0, packed.length)
  const outcome = checkProducedBatch(packed, rules)
  assert.ok(!('error' in outcome))
  assert.equal(outcome.header.codec, 'gzip')
  assert.equal(outcome.header.producerId, 4)
  assert.equal(outcome.header.baseSequence, 9)
  assert.deepEqual(decodeRecords(outcome.records), decodeRecords(batch))
})

test('batches are recompressed with the codec of the topic', () => {
  for (const codec of ['none', 'gzip', 'snappy', 'lz4'] as const) {
    const batch = buildBatch({ codec, producerId: 4, producerEpoch: 2, baseSequence: 9 }, records)
    for (const compressionType of ['uncompressed', 'gzip', 'snappy', 'lz4'] as const) {
      const stored = accepted(batch, { compressionType })
      assert.deepEqual(decodeRecords(stored), decodeRecords(batch))
      if ((compressionType === 'uncompressed' ? 'none' : compressionType) === codec) assert.equal(stored, batch)
      else assert.notEqual(stored, batch)
    }
  }
})

test('validating a batch between two slices of another does not affect either', () => {
  const uncompressed = { ...rules, compressionType: 'uncompressed' } as const
  const twoOf = (letter: string): NewRecord[] => [0, 1].map(() => ({ key: null, value: Buffer.alloc(20_000, letter), timestamp: now }))
  const check = checkInPieces(buildBatch({ codec: 'lz4' }, twoOf('a')), uncompressed, 10_000)
  check.next()
  const between = accepted(buildBatch({ codec: 'lz4' }, twoOf('b')), uncompressed)
  let step = check.next()
  while (step.done !== true) step = check.next()
  assert(!('error' in step.value))
  accepted(buildBatch({ codec: 'lz4' }, twoOf('c')), uncompressed)
  for (const [stored, letter] of [[step.value.records, 'a'] as const, [between, 'b'] as const]) {
    assert.deepEqual(
      decodeRecords(stored).map(({ value }) => value),
      twoOf(letter).map(({ value }) => value),
    )
  }
})

test('the size limit applies to the batch as the topic stores it', () => {
  const batch = buildBatch({ codec: 'gzip' }, [{ value: Buffer.alloc(10_000), timestamp: now }])
  refused(batch, 'MESSAGE_TOO_LARGE', { compressionType: 'uncompressed', maxMessageBytes: 5_000 })
  accepted(batch, { compressionType: 'uncompressed', maxMessageBytes: 20_000 })
})

test('max.decompressed.message.bytes limits each record of a compressed batch', () => {
  const limit = { maxDecompressedMessageBytes: 1000 }
  // The other fields of such a record take 7 bytes.
  const sized = (...sizes: number[]) => sizes.map((bytes) => ({ value: Buffer.alloc(bytes - 7), timestamp: now }))
  for (const codec of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
    accepted(buildBatch({ codec }, sized(1000, 1000, 1000)), limit)
    refused(buildBatch({ codec }, sized(1001)), 'INVALID_RECORD', limit)
    const { message, recordErrors } = refusal(buildBatch({ codec }, sized(100, 1000, 1001)), limit)
    assert.match(message, /1001 bytes .* max.decompressed.message.bytes \(1000\)/)
    assert.equal(recordErrors?.[0]?.batchIndex, 2)
  }
  accepted(buildBatch({}, sized(1001)), limit)
})

test('a zstd topic stores batches of every codec as zstd', () => {
  for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const batch = buildBatch({ codec }, records)
    const stored = accepted(batch, { compressionType: 'zstd' })
    assert.equal(readBatchHeader(stored, 0).codec, 'zstd')
    assert.deepEqual(decodeRecords(stored), decodeRecords(batch))
  }
})

test('a batch may decompress to 256 MiB, or to max.message.bytes if that is more', () => {
  assert.equal(decompressedBytesMaxOf(100), 268_435_456)
  assert.equal(decompressedBytesMaxOf(1_000_000_000), 1_000_000_000)
})
