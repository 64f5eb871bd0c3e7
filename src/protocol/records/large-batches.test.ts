import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  compressedCodecs,
  join,
  repeated,
  streamOfParts,
  withPayload,
  zstdHeader,
  zstdRawBlock,
  zstdRleBlock,
} from '../../sim/wire/compressed-streams.ts'
import { compress, decompressInSlices, DecompressedTooLargeError, singlePassBytesMax } from '../compression/compression.ts'
import { runToEnd, type Sliced, unlimitedBudget, WorkBudget } from '../compression/work-budget.ts'
import { errorName } from '../errors.ts'
import { Writer } from '../writer.ts'
import { buildBatch } from './batch-builder.ts'
import { batchHeaderBytes, readBatchHeader } from './batch-header.ts'
import { checkInPieces, decompressedBytesMaxOf, type ProduceRules } from './leader-checks.ts'
import { checkedHeadersMax } from './record-cursor.ts'
import { decodeRecords, recordBytes } from './records.ts'

const mebibyte = 1_048_576
const timestamp = 1_700_000_000_000
const rules: ProduceRules = {
  apiVersion: 13,
  maxMessageBytes: 2 * mebibyte,
  maxDecompressedMessageBytes: Infinity,
  segmentBytes: 2 ** 30,
  compressionType: 'producer',
  compacted: false,
  timestampType: 'CreateTime',
  now: timestamp,
  timestampBeforeMaxMs: Infinity,
  timestampAfterMaxMs: Infinity,
}
const oneRecord = buildBatch({ timestamp }, [{ value: Buffer.alloc(40, 'a') }])
const zeros = Buffer.alloc(mebibyte)

function countSlices<T>(work: Sliced<T>): { readonly result: T; readonly slices: number } {
  for (let slices = 1; ; slices += 1) {
    const step = work.next()
    if (step.done === true) return { result: step.value, slices }
  }
}

function validate(batch: Buffer, changed: Partial<ProduceRules> = {}, sliceBytes = mebibyte) {
  const { result, slices } = countSlices(checkInPieces(batch, { ...rules, ...changed }, sliceBytes))
  return { verdict: 'error' in result ? errorName(result.error) : 'NONE', stored: 'error' in result ? batch : result.records, slices }
}

function varints(...values: readonly number[]): Buffer {
  const writer = new Writer()
  for (const value of values) writer.varint(value)
  return writer.toBuffer()
}

/** The parts of one record whose value is this many mebibytes of zeros. */
function largeRecord(mebibytes: number): Buffer[] {
  const fields = varints(0, 0, 0, -1, mebibytes * mebibyte)
  return [join(varints(fields.length + mebibytes * mebibyte + 1), fields), ...Array<Buffer>(mebibytes).fill(zeros), varints(0)]
}

for (const codec of compressedCodecs) {
  test(`a ${codec} record of 20 MiB is accepted, in slices`, () => {
    const value = Buffer.alloc(20 * mebibyte, 'a row that repeats\n')
    const { verdict, stored, slices } = validate(buildBatch({ codec, timestamp }, [{ value }]))
    assert.equal(verdict, 'NONE')
    // One pass measures the output, and a second decodes it.
    assert.ok(slices >= 25 && slices <= 50, `${slices} slices`)
    assert.ok(decodeRecords(stored)[0]?.value?.equals(value))
  })

  test(`${codec} in many tiny units is accepted, and each unit counts as work`, () => {
    const units = 20_000
    const plain = buildBatch({ timestamp }, [{ value: Buffer.alloc(units) }]).subarray(batchHeaderBytes)
    const parts = [plain.subarray(0, -units), ...Array<Buffer>(units).fill(Buffer.alloc(1))]
    const { verdict, slices } = validate(withPayload(oneRecord, codec, streamOfParts(codec, parts)))
    assert.equal(verdict, 'NONE')
    assert.ok(slices >= 19 && slices <= 25, `${slices} slices`)
  })

  test(`a ${codec} bomb is refused without allocating its output`, () => {
    const bomb = streamOfParts(codec, Array<Buffer>(64).fill(zeros))
    let allocatedBytes = 0
    const allocate = (bytes: number): Buffer => {
      allocatedBytes += bytes
      return Buffer.allocUnsafe(bytes)
    }
    const options = { maxBytes: 63 * mebibyte, strict: true, allocate }
    assert.throws(() => runToEnd(decompressInSlices(codec, bomb, options, unlimitedBudget)), DecompressedTooLargeError)
    assert.ok(allocatedBytes <= 3 * singlePassBytesMax, `${allocatedBytes} bytes`)
  })

  test(`a ${codec} bomb is refused early if its first record is invalid or too large`, () => {
    for (const [parts, expected] of [
      [Array<Buffer>(300).fill(zeros), 'INVALID_RECORD'],
      [largeRecord(300), 'MESSAGE_TOO_LARGE'],
    ] as const) {
      const batch = withPayload(oneRecord, codec, streamOfParts(codec, parts))
      const { verdict, slices } = validate(batch, { maxMessageBytes: batch.length })
      assert.equal(verdict, expected)
      assert.ok(slices <= 12 + batch.length / mebibyte, `${slices} slices`)
    }
  })

  test(`interleaved ${codec} decompressions do not disturb each other`, () => {
    const inputs = ['first ', 'second '].map((text) => Buffer.alloc(600_000, text))
    const options = { maxBytes: mebibyte, strict: true }
    const runs = inputs.map((input) => decompressInSlices(codec, compress(codec, input), options, new WorkBudget(1)))
    for (let i = 0; i < 3; i += 1) for (const run of runs) assert.equal(run.next().done, false)
    assert.deepEqual(runs.map(runToEnd), inputs)
  })
}

test('records that together exceed the limit are refused after work proportional to the limit', () => {
  const stream = streamOfParts('zstd', Array<Buffer[]>(2_000).fill(largeRecord(4)).flat())
  const { verdict, slices } = validate(withPayload(oneRecord, 'zstd', stream))
  assert.equal(verdict, 'MESSAGE_TOO_LARGE')
  const limitSlices = decompressedBytesMaxOf(rules.maxMessageBytes) / mebibyte
  assert.ok(slices >= 0.85 * limitSlices && slices <= 1.1 * limitSlices, `${slices} slices`)
})

test('83,000 tiny zstd frames that each declare a large window cost work proportional to their number', () => {
  const empty = join(zstdHeader(27), zstdRleBlock(0))
  const stream = join(repeated(empty, 83_000), zstdHeader(), zstdRawBlock(oneRecord.subarray(batchHeaderBytes)))
  const { verdict, slices } = validate(withPayload(oneRecord, 'zstd', stream))
  assert.equal(verdict, 'NONE')
  assert.ok(slices >= 80 && slices <= 90, `${slices} slices`)
})

test('blocks without output count as work', () => {
  const plain = oneRecord.subarray(batchHeaderBytes)
  const member = compress('gzip', plain)
  const streams = {
    zstd: join(zstdHeader(), repeated(zstdRawBlock(Buffer.alloc(0), false), 300_000), zstdRawBlock(plain)),
    gzip: join(member.subarray(0, 10), repeated(join('000000ffff'), 180_000), member.subarray(10)),
  }
  for (const codec of ['zstd', 'gzip'] as const) {
    const { verdict, slices } = validate(withPayload(oneRecord, codec, streams[codec]))
    assert.equal(verdict, 'NONE')
    assert.ok(slices >= 4, `${slices} slices`)
  }
})

test('recompression for the topic runs in slices', () => {
  const batch = withPayload(oneRecord, 'zstd', streamOfParts('zstd', largeRecord(6)))
  const { slices: withoutRecompression } = validate(batch)
  for (const compressionType of ['gzip', 'snappy', 'lz4'] as const) {
    const { verdict, stored, slices } = validate(batch, { compressionType })
    assert.equal(verdict, 'NONE')
    assert.equal(decodeRecords(stored)[0]?.value?.length, 6 * mebibyte)
    assert.ok(slices >= withoutRecompression + 5, `${slices} slices`)
  }
})

test('a record with very many headers is validated in slices, to its last header', () => {
  const count = 10 * checkedHeadersMax
  const batchWith = (lastHeader: Buffer): Buffer => {
    const body = join(varints(0, 0, 0, -1, -1, count), repeated(varints(0, -1), count - 1), lastHeader)
    return withPayload(oneRecord, 'none', join(varints(body.length), body))
  }
  const batch = batchWith(varints(0, -1))
  assert.equal(validate(batch, {}, 100_000).verdict, 'NONE')
  const { verdict, slices } = validate(batchWith(varints(-1, -1)), {}, 100_000)
  assert.equal(verdict, 'INVALID_RECORD')
  // One pass for the CRC and one for the headers
  assert.ok(slices >= 2 * Math.floor(batch.length / 100_000), `${slices} slices`)
  assert.equal(validate(batchWith(varints(0, -1, 0))).verdict, 'INVALID_RECORD')
})

test('a stored batch is readable beyond the limit for producers', () => {
  const batch = withPayload(oneRecord, 'zstd', streamOfParts('zstd', largeRecord(257)))
  assert.ok(recordBytes(batch, 0, readBatchHeader(batch, 0)).length > decompressedBytesMaxOf(rules.maxMessageBytes))
})
