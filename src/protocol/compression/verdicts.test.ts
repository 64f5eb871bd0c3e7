import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32, gunzipSync, gzipSync } from 'node:zlib'
import {
  compressedCodecs,
  join,
  lz4Block,
  lz4EndMark,
  lz4Header,
  lz4RawBlock,
  repeated,
  uint32LE,
  zstdHeader,
  zstdMatchBlock,
  zstdRawBlock,
  zstdRleBlock,
} from '../../sim/wire/compressed-streams.ts'
import { MalformedError } from '../reader.ts'
import type { Codec } from '../records/batch-header.ts'
import { compress, decompress, decompressInSlices } from './compression.ts'
import { runToEnd, unlimitedBudget } from './work-budget.ts'

const maxBytes = 1_000_000
const plain = Buffer.alloc(40, 'a')
const [head, tail] = [plain.subarray(0, 9), plain.subarray(9)]
const garbage = Buffer.from('bytes that belong to no stream')

const gzipped = gzipSync(plain)
const gzipHeader = join('1f8b081e000000000003', '02006162', '6100', '6200')
const emptyMembers = repeated(gzipSync(''), 256)
const snappy = compress('snappy', plain)
const snappyHeaders = repeated(snappy.subarray(0, 16), 256)
const lz4 = join(lz4Header(), lz4RawBlock(plain), lz4EndMark)
const emptyRawBlock = lz4RawBlock(Buffer.alloc(0))
/** One literal, a match at distance 1, and `lastLiterals` literals. */
const lz4EndingWith = (lastLiterals: number): Buffer => {
  const sequences = join('1f610100', Buffer.of(20 - lastLiterals, lastLiterals << 4), plain.subarray(0, lastLiterals))
  return join(lz4Header(), lz4Block(sequences), lz4EndMark)
}
const zstd = join(zstdHeader(), zstdRawBlock(plain))
const skippable = join('502a4d180100000078')

const readStored = (codec: Codec, bytes: Buffer): Buffer =>
  runToEnd(decompressInSlices(codec, bytes, { maxBytes, strict: false }, unlimitedBudget))

/** 'stored': refused from a producer, but an earlier release accepted it, so it stays readable in a log. */
type Verdict = 'accepted' | 'refused' | 'stored'

/** Kafka 4.4.0 on Java 25 gives the same verdicts, except where a name says otherwise. */
const cases: readonly (readonly [Codec, string, Buffer, Verdict])[] = [
  ['gzip', 'two members', join(gzipSync(head), gzipSync(tail)), 'accepted'],
  ['gzip', 'an empty member between two others', join(gzipSync(head), gzipSync(''), gzipSync(tail)), 'accepted'],
  ['gzip', 'trailing zeros', join(gzipped, Buffer.alloc(30)), 'accepted'],
  ['gzip', 'trailing bytes', join(gzipped, garbage), 'accepted'],
  ['gzip', 'all optional header fields', join(gzipHeader, uint32LE(crc32(gzipHeader)).subarray(0, 2), gzipped.subarray(10)), 'accepted'],
  ['gzip', 'a wrong header checksum', join(gzipHeader, '0000', gzipped.subarray(10)), 'refused'],
  ['gzip', 'a truncated second member', join(gzipped, gzipped.subarray(0, -1)), 'refused'],
  ['gzip', 'a trailing header', join(gzipped, gzipped.subarray(0, 10)), 'stored'],
  ['gzip', 'a trailing part of a header', join(gzipped, gzipped.subarray(0, 9)), 'accepted'],
  ['gzip', '256 empty members in a row, twice', join(emptyMembers, gzipped, emptyMembers), 'accepted'],
  ['gzip', '257 empty members, of which Java reads some thousands', join(emptyMembers, gzipSync(''), gzipped), 'stored'],
  ['gzip', 'a wrong checksum', join(gzipped.subarray(0, -8), uint32LE(1), uint32LE(plain.length)), 'refused'],
  ['gzip', 'a wrong length', join(gzipped.subarray(0, -4), uint32LE(1)), 'refused'],
  ['snappy', 'version 0', join(snappy.subarray(0, 8), uint32LE(0), snappy.subarray(12)), 'accepted'],
  ['snappy', 'version 0 in a second stream', join(snappy, snappy.subarray(0, 8), uint32LE(0), uint32LE(0)), 'stored'],
  ['snappy', '256 empty streams in a row, twice', join(snappyHeaders, snappy, snappyHeaders), 'accepted'],
  ['snappy', '257 empty streams, of which Java reads some thousands', join(snappy, snappyHeaders, snappy.subarray(0, 16)), 'stored'],
  ['snappy', 'three trailing bytes', join(snappy, '010203'), 'accepted'],
  ['snappy', 'trailing bytes', join(snappy, garbage), 'refused'],
  ['snappy', 'a chunk of length 0', join(snappy, uint32LE(0)), 'refused'],
  ['lz4', 'five last literals', lz4EndingWith(5), 'accepted'],
  ['lz4', 'four last literals', lz4EndingWith(4), 'accepted'],
  ['lz4', 'three last literals', lz4EndingWith(3), 'stored'],
  ['lz4', 'one last literal', lz4EndingWith(1), 'stored'],
  ['lz4', 'trailing bytes', join(lz4, garbage), 'accepted'],
  ['lz4', 'a wrong content size and checksum', join(lz4Header('6c400100000000000000'), lz4.subarray(7), uint32LE(1)), 'accepted'],
  ['lz4', 'an empty raw block as end mark', join(lz4.subarray(0, -4), emptyRawBlock), 'accepted'],
  ['lz4', 'an empty raw block and trailing bytes', join(lz4.subarray(0, -4), emptyRawBlock, lz4RawBlock(head), garbage), 'accepted'],
  [
    'lz4',
    'an empty raw block before the end mark and a checksum',
    join(lz4Header('6440'), lz4.subarray(7, -4), emptyRawBlock, lz4EndMark, uint32LE(1)),
    'accepted',
  ],
  [
    'lz4',
    'an empty raw block between two others',
    join(lz4Header(), lz4RawBlock(head), emptyRawBlock, lz4RawBlock(tail), lz4EndMark),
    'stored',
  ],
  ['lz4', 'an empty first block', join(lz4Header(), lz4Block(join('00')), lz4.subarray(7)), 'stored'],
  ['lz4', 'a missing content checksum', join(lz4Header('6440'), lz4.subarray(7)), 'refused'],
  ['lz4', 'a wrong block checksum', join(lz4Header('7040'), lz4RawBlock(plain), uint32LE(1), lz4EndMark), 'refused'],
  ['lz4', 'low reserved bits', join(lz4Header('6041'), lz4.subarray(7)), 'stored'],
  ['lz4', 'the high reserved bit', join(lz4Header('60c0'), lz4.subarray(7)), 'stored'],
  ['lz4', 'a skippable frame first', join(skippable, lz4), 'refused'],
  [
    'lz4',
    'an empty block between two others, which Kafka refuses inside a varint',
    join(lz4Header(), lz4RawBlock(head), lz4Block(join('00')), lz4RawBlock(tail), lz4EndMark),
    'stored',
  ],
  ['zstd', 'two frames', join(compress('zstd', head), compress('zstd', tail)), 'accepted'],
  ['zstd', 'skippable and empty frames', join(skippable, zstd, compress('zstd', Buffer.alloc(0)), skippable), 'accepted'],
  ['zstd', 'dictionary id 0', join('28b52ffd013800', zstdRawBlock(plain)), 'accepted'],
  ['zstd', 'a dictionary', join('28b52ffd013807', zstdRawBlock(plain)), 'refused'],
  ['zstd', 'a window of 128 MiB', join(zstdHeader(27), zstdRawBlock(plain)), 'accepted'],
  ['zstd', 'a window of 256 MiB', join(zstdHeader(28), zstdRawBlock(plain)), 'refused'],
  ['zstd', 'a window of 256 MiB and a content size', join('28b52ffd8090', uint32LE(20_000), zstdRleBlock(20_000)), 'refused'],
  [
    'zstd',
    'a window of 256 MiB in a small frame, which Java refuses at some positions',
    join('28b52ffd8090', uint32LE(40), zstdRawBlock(plain)),
    'stored',
  ],
  ['zstd', 'a content size of 2 GiB', join('28b52ffd8038', uint32LE(2 ** 31), zstdRawBlock(plain)), 'refused'],
  ['zstd', 'no last block', join(zstdHeader(), zstdRawBlock(plain, false)), 'stored'],
  ['zstd', 'a missing checksum', join('28b52ffd0438', zstdRawBlock(plain)), 'stored'],
  ['zstd', 'trailing bytes', join(zstd, garbage), 'stored'],
  ['zstd', 'one trailing zero', join(zstd, '00'), 'stored'],
  ['zstd', 'a truncated second frame, which Kafka can miss', join(zstd, zstdHeader()), 'stored'],
]

for (const [codec, name, bytes, verdict] of cases) {
  test(`${codec} with ${name} is ${verdict === 'stored' ? 'refused, but readable in a log' : verdict}`, () => {
    if (verdict === 'accepted') assert.deepEqual(decompress(codec, bytes, maxBytes), plain)
    else assert.throws(() => decompress(codec, bytes, maxBytes), MalformedError)
    if (verdict !== 'refused') assert.deepEqual(readStored(codec, bytes), plain)
  })
}

/** Blocks for a window of 1 KiB: 16 bytes, zeros, and a match that repeats the 16 bytes. */
function farMatch(zeroKiB: number): { blocks: Buffer; content: Buffer } {
  const first = plain.subarray(0, 16)
  const zeros = repeated(zstdRleBlock(1_024, false), zeroKiB)
  return {
    blocks: join(zstdRawBlock(first, false), zeros, zstdMatchBlock(16 + zeroKiB * 1_024, 16)),
    content: join(first, Buffer.alloc(zeroKiB * 1_024), first),
  }
}

test('zstd with a match beyond its window is refused also after frames with larger windows, but readable in a log', () => {
  const { blocks, content } = farMatch(40)
  const frame = join(zstdHeader(10), blocks)
  for (const windowLog of [16, 17, 18, 19, 20, 21]) {
    assert.deepEqual(decompress('zstd', join(zstdHeader(windowLog), blocks), maxBytes), content)
    assert.deepEqual(decompress('zstd', compress('zstd', content), maxBytes), content)
    assert.throws(() => decompress('zstd', frame, maxBytes), MalformedError)
    assert.throws(() => decompress('zstd', join(skippable, frame), maxBytes), MalformedError)
    assert.deepEqual(readStored('zstd', frame), content)
  }
})

test("a small zstd frame that exceeds its window is refused where it may cross the end of Java's input buffer", () => {
  const { blocks, content } = farMatch(12)
  const frame = join('28b52ffd8000', uint32LE(content.length), blocks)
  assert.deepEqual(decompress('zstd', frame, maxBytes), content)
  const late = join('502a4d18', uint32LE(131_050), Buffer.alloc(131_050), frame)
  assert.throws(() => decompress('zstd', late, maxBytes), /needs a window of that size/)
  assert.deepEqual(readStored('zstd', late), content)
})

for (const codec of compressedCodecs) {
  test(`${codec} truncated at any byte never decodes to the whole content, and does not affect the next stream`, () => {
    const whole = compress(codec, plain)
    for (let length = 0; length < whole.length; length += 1) {
      const decode = (): Buffer => decompress(codec, whole.subarray(0, length), maxBytes)
      // A snappy stream has no end mark, so its header alone is an empty stream.
      if (codec === 'snappy' && length >= 16 && length < 20) assert.equal(decode().length, 0)
      else assert.throws(decode, MalformedError, `${length} bytes`)
      assert.deepEqual(decompress(codec, whole, maxBytes), plain)
    }
  })
}

test('gzip written in several steps is one member that zlib reads', () => {
  for (const length of [0, 1, 131_072, 131_073, 500_000]) {
    const input = Buffer.alloc(length, 'text that repeats across steps ')
    const member = compress('gzip', input)
    assert.deepEqual(gunzipSync(member), input)
    assert.equal(member.readUInt32LE(member.length - 4), length)
  }
})
