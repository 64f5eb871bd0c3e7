// Seeded compressed streams. For each codec, `valid` writes one as some real client does, and `odd` assembles one from parts, of which any
// can be unusual or wrong. `damage` changes the bytes of either.
import { constants, crc32, deflateRawSync, gzipSync, zstdCompressSync } from 'node:zlib'
import { load } from './schemas.mjs'

const { compress } = await load('protocol', 'compression', 'compression.js')
const { xxh32 } = await load('protocol', 'compression', 'xxhash.js')
const { randomBytes } = await load('sim', 'wire', 'random-message.js')
const { join, lz4Block, lz4EndMark, lz4Header, lz4RawBlock, repeated, uint32LE, zstdHeader, zstdMatchBlock, zstdRawBlock, zstdRleBlock } =
  await load('sim', 'wire', 'compressed-streams.js')

const empty = Buffer.alloc(0)
const uint32BE = (value) => uint32LE(value).reverse()
/** Enough calls to overflow the stack of a Java method that calls itself for each empty part. */
const deepRecursion = 30_000

/** Usually `usual`, otherwise one of `others`. */
const mostly = (prng, usual, ...others) => (prng.chance(0.85) ? usual : prng.pick(others))
const maybeWrong = (prng, value) => mostly(prng, value, value + 1, value - 1, 0, prng.uint32()) >>> 0

/** Divides `plain` into parts of at most `bytesMax`. A part can be empty, and can end inside the first record's length. */
function split(prng, plain, bytesMax = Infinity) {
  const parts = []
  for (let at = 0; at < plain.length;) {
    const length = Math.min(bytesMax, prng.pick([0, 1, 16_384, prng.below(plain.length), plain.length, plain.length, plain.length]))
    parts.push(plain.subarray(at, (at += length)))
  }
  return prng.chance(0.15) ? [...parts, empty] : parts
}

/** Inserts, rarely, a long run of `emptyPart`. */
function withRun(prng, parts, emptyPart) {
  if (!prng.chance(0.02)) return parts
  return parts.toSpliced(prng.between(0, parts.length), 0, repeated(emptyPart, prng.pick([10, 100, deepRecursion])))
}

function gzipMember(prng, plain) {
  const flags = prng.chance(0.6) ? 0 : prng.below(256)
  const fields = [
    [0x04, join('0300', 'aabbcc')],
    [0x08, join('6e616d6500')],
    [0x10, join('00')],
  ].flatMap(([flag, bytes]) => (flags & flag ? [bytes] : []))
  const header = join('1f8b08', Buffer.of(flags), randomBytes(prng, 6), ...fields)
  const headerCrc = uint32LE(maybeWrong(prng, crc32(header))).subarray(0, flags & 0x02 ? 2 : 0)
  const body = deflateRawSync(plain, { level: prng.pick([0, 1, 6]), strategy: prng.pick([0, 0, constants.Z_FIXED]) })
  const emptyBlocks = repeated(join('000000ffff'), mostly(prng, 0, 1, 2_000))
  return join(header, headerCrc, emptyBlocks, body, uint32LE(maybeWrong(prng, crc32(plain))), uint32LE(maybeWrong(prng, plain.length)))
}

const gzip = {
  valid: (prng, plain) => (prng.chance(0.5) ? compress('gzip', plain) : gzipSync(plain, { level: prng.below(10) })),
  odd(prng, plain) {
    const members = split(prng, plain).map((part) => gzipMember(prng, part))
    return join(...withRun(prng, members, gzipSync(empty)))
  },
}

const snappyHeader = (version = 1, compatible = 1) => join('82534e4150505900', uint32BE(version), uint32BE(compatible))
const snappyVersion = (prng) => mostly(prng, 1, 0, 2, 2 ** 31, 2 ** 24)

function varint(value, padding = 0) {
  const bytes = []
  for (; value >= 0x80 || padding-- > 0; value = Math.floor(value / 0x80)) bytes.push((value % 0x80) | 0x80)
  return Buffer.of(...bytes, value)
}

/** One raw block for any length, which joins the elements of the compressor's blocks. */
function snappyBlock(plain, length = varint(plain.length)) {
  const stream = compress('snappy', plain)
  const elements = []
  for (let at = snappyHeader().length; at < stream.length;) {
    const block = stream.subarray(at + 4, (at += 4 + stream.readUInt32BE(at)))
    elements.push(block.subarray(block.findIndex((it) => it < 0x80) + 1))
  }
  return join(length, ...elements)
}

function oddSnappyBlock(prng, plain) {
  const length = varint(mostly(prng, plain.length, plain.length + 1, plain.length + 2 ** 32), mostly(prng, 0, 1, 2, 3, 4, 5))
  if (prng.chance(0.7)) return join(snappyBlock(plain, length), mostly(prng, '', '00', 'fcffffffff', '0100', '030100'))
  // One literal with a length of four bytes, which wraps around if the literal is empty.
  return join(length, 'fc', uint32LE((plain.length - 1) >>> 0), plain)
}

const snappy = {
  valid: (prng, plain) => (prng.chance(0.5) ? compress('snappy', plain) : snappyBlock(plain)),
  odd(prng, plain) {
    if (prng.chance(0.2)) return oddSnappyBlock(prng, plain)
    const header = () => snappyHeader(snappyVersion(prng), snappyVersion(prng))
    const chunks = split(prng, plain).map((part) => {
      const block = oddSnappyBlock(prng, part)
      return join(prng.chance(0.3) ? header() : empty, uint32BE(maybeWrong(prng, block.length)), block)
    })
    return join(header(), ...withRun(prng, chunks, prng.pick([snappyHeader(), join('0000000100')])))
  },
}

/** The sequences of one block, or null if `plain` is not compressible. */
function lz4Sequences(plain) {
  const block = compress('lz4', plain).subarray(lz4Header().length, -lz4EndMark.length)
  return block.length === 0 || block.readInt32LE(0) < 0 ? null : block.subarray(4)
}

function lz4Literals(plain) {
  const rest = plain.length - 15
  if (rest < 0) return join(Buffer.of(plain.length << 4), plain)
  return join('f0', Buffer.alloc(Math.floor(rest / 255), 255), Buffer.of(rest % 255), plain)
}

/** Ends with a match that is followed by 0 to 6 literals, where the end of `plain` repeats. The format requires five. */
function lz4LateMatch(prng, plain) {
  const [matchBytes, last] = [prng.between(4, 18), prng.below(7)]
  const matchAt = plain.length - last - matchBytes
  const from = matchAt > 0 ? plain.lastIndexOf(plain.subarray(matchAt, matchAt + matchBytes), matchAt - 1) : -1
  if (from < 0) return null
  const first = lz4Literals(plain.subarray(0, matchAt))
  first[0] |= matchBytes - 4
  return join(first, uint32LE(matchAt - from).subarray(0, 2), lz4Literals(plain.subarray(plain.length - last)))
}

function lz4Frame(plain, parts, flags, blockDescriptor, blockOf, number = (it) => it) {
  const contentSize = flags & 0x08 ? join(uint32LE(number(plain.length)), uint32LE(0)) : empty
  const blocks = parts.map(blockOf).map((block) => (flags & 0x10 ? join(block, uint32LE(number(xxh32(block.subarray(4))))) : block))
  const descriptor = join(Buffer.of(flags, blockDescriptor), contentSize).toString('hex')
  return join(lz4Header(descriptor), ...blocks, lz4EndMark, flags & 0x04 ? uint32LE(number(xxh32(plain))) : empty)
}

const lz4BlockOr = (sequences, plain) => (sequences === null ? lz4RawBlock(plain) : lz4Block(sequences))

const lz4 = {
  valid(prng, plain) {
    const parts = split(prng, plain, 65_536).filter((it) => it.length > 0)
    const [flags, blockDescriptor] = [0x60 | (prng.below(8) << 2), prng.between(4, 7) << 4]
    return lz4Frame(plain, parts, flags, blockDescriptor, (part) => lz4BlockOr(lz4Sequences(part), part))
  },
  odd(prng, plain) {
    const flags = mostly(prng, 0x60 | (prng.below(8) << 2), 0x40, prng.below(256))
    const blockDescriptor = mostly(prng, prng.between(4, 7) << 4, prng.below(256))
    const sequencesOf = (part) => prng.pick([lz4Sequences, lz4Literals, () => lz4LateMatch(prng, part), () => null])(part)
    const blockOf = (part) => lz4BlockOr(part.length > 65_536 ? lz4Literals(part) : sequencesOf(part), part)
    const parts = split(prng, plain, mostly(prng, 65_536, 65_537))
    return lz4Frame(plain, parts, flags, blockDescriptor, blockOf, (value) => maybeWrong(prng, value))
  },
}

function zstdFrame(prng, plain, windowLog = prng.pick([0, 10, 16, 21])) {
  const params = {
    [constants.ZSTD_c_compressionLevel]: prng.pick([-5, 1, 3, 7]),
    [constants.ZSTD_c_windowLog]: windowLog,
    [constants.ZSTD_c_contentSizeFlag]: prng.below(2),
    [constants.ZSTD_c_checksumFlag]: prng.below(2),
  }
  return zstdCompressSync(plain, { params, pledgedSrcSize: plain.length })
}

/** The blocks of a frame without a checksum, none of which is marked as the last one. */
function zstdBlocks(plain) {
  const params = { [constants.ZSTD_c_contentSizeFlag]: 0 }
  const blocks = zstdCompressSync(plain, { params }).subarray(zstdHeader().length)
  for (let at = 0; at < blocks.length;) {
    const header = blocks.readUIntLE(at, 3)
    blocks[at] &= ~1
    at += 3 + ((header & 6) === 2 ? 1 : header >>> 3)
  }
  return blocks
}

/** Raw blocks, after some of which a block copies the earliest occurrence of the next bytes. */
function zstdBlocksWithFarMatches(prng, plain, blockBytes) {
  const [blocks, matchBytes, matchChance] = [[], 16, prng.pick([0, 0.05, 0.5])]
  for (let at = 0; at < plain.length;) {
    blocks.push(zstdRawBlock(plain.subarray(at, (at += blockBytes)), false))
    if (at + matchBytes > plain.length || !prng.chance(matchChance)) continue
    const distance = at - plain.indexOf(plain.subarray(at, at + matchBytes))
    if (distance === 0) continue
    blocks.push(zstdMatchBlock(distance, matchBytes, false))
    at += matchBytes
  }
  return blocks
}

/** The header is chosen without regard to the blocks, so its window can be smaller than a block or than the distance of a match. */
function oddZstdFrame(prng, plain) {
  const window = Buffer.of(prng.pick([0, 3, 8, 24, 40, 48, 56, 56, 88, 136, 137, 144, prng.below(256)]))
  const size = uint32LE(maybeWrong(prng, plain.length))
  const header = prng.pick([join('00', window), join('80', window, size), join('a0', size), join('c1', window, '00', size, uint32LE(0))])
  header[0] |= mostly(prng, 0, 0x08, 0x10)
  const blocks = prng.chance(0.3) ? [zstdBlocks(plain)] : zstdBlocksWithFarMatches(prng, plain, prng.pick([1_000, 1_000, 131_072, 131_073]))
  const emptyBlock = (isLast) => mostly(prng, zstdRawBlock(empty, isLast), zstdRleBlock(0, isLast), join(isLast ? '050000' : '040000'))
  // Padding moves the end of the frame beyond the input buffer of a decoder.
  const padding = repeated(emptyBlock(false), mostly(prng, prng.below(2), 12_000, 45_000))
  return join('28b52ffd', header, padding, ...blocks, emptyBlock(true))
}

const skippableFrame = (prng) => join(Buffer.of(0x50 + prng.below(16)), '2a4d18', uint32LE(maybeWrong(prng, 2)), '0000')

const zstd = {
  valid: (prng, plain) => (prng.chance(0.3) ? compress('zstd', plain) : zstdFrame(prng, plain)),
  odd(prng, plain) {
    const frames = split(prng, plain).map((part) => (prng.chance(0.3) ? zstdFrame : oddZstdFrame)(prng, part))
    const mixed = frames.flatMap((frame) => (prng.chance(0.1) ? [skippableFrame(prng), frame] : [frame]))
    return join(...withRun(prng, mixed, compress('zstd', empty)))
  },
}

/** Without a codec, the damage reaches the records themselves. */
const none = { valid: (_prng, plain) => plain, odd: (prng, plain) => damage(prng, plain, 'none') }

export const writers = { none, gzip, snappy, lz4, zstd }

/** Changes, removes or adds a few bytes, mostly near an end, where the headers and checksums are. */
export function damage(prng, stream, codec) {
  const near = prng.below(Math.min(24, stream.length))
  const at = prng.pick([near, stream.length - 1 - near, prng.below(stream.length)])
  const replace = (count, bytes) => join(stream.subarray(0, at), bytes, stream.subarray(at + count))
  const nextStream = () => writers[codec].valid(prng, prng.pick([empty, Buffer.from('more')]))
  return prng.pick([
    () => replace(1, Buffer.of(stream[at] ^ (1 << prng.below(8)))),
    () => replace(1, Buffer.of(prng.pick([0, 0x7f, 0x80, 0xff, stream[at] + 1, stream[at] - 1]))),
    () => replace(prng.below(5), randomBytes(prng, prng.below(5))),
    () => stream.subarray(0, at),
    () => join(stream, prng.pick([Buffer.alloc(near + 1), randomBytes(prng, near + 1)])),
    () => join(stream, nextStream().subarray(0, prng.between(1, 30))),
    () => join(nextStream(), stream),
  ])()
}
