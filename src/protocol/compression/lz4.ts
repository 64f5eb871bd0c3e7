import { MalformedError } from '../reader.ts'
import { decodeBlock } from './lz4-block.ts'
import { nativePackage } from './native-package.ts'
import type { Output } from './output.ts'
import { callCostBytes, type Sliced, type WorkBudget } from './work-budget.ts'
import { xxh32 } from './xxhash.ts'

/**
 * Reads LZ4 frames as Kafka's Lz4BlockInputStream does. Dependent blocks, dictionaries and reserved bits are rejected. The content size,
 * the content checksum and any bytes after the first frame are ignored.
 *
 * The package is used only to compress. It prefixes each block with its uncompressed length.
 */
interface Lz4Package {
  compressSync(input: Buffer): Buffer
}

const lz4 = nativePackage<Lz4Package>('lz4-napi')

const FRAME_MAGIC = 0x184d2204
const versionMask = 0xc0
const VERSION_1 = 0x40
const independentBit = 0x20
const blockChecksumBit = 0x10
const contentSizeBit = 0x08
const contentChecksumBit = 0x04
const reservedBit = 0x02
const dictionaryBit = 0x01
const reservedBlockDescriptorBits = 0x8f
const descriptorAt = 4
const descriptorBytes = 2
const rawBlockBit = 0x8000_0000
const plainLengthBytes = 4
/** The header that Kafka's producer writes: magic, flags, block size code and checksum, for independent blocks of at most 64 KiB. */
const WRITTEN_HEADER = Buffer.from([0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82])
const writtenBlockBytes = 65_536

interface Frame {
  /** The position of the first block. */
  readonly at: number
  readonly blockBytesMax: number
  readonly hasBlockChecksums: boolean
  readonly hasContentChecksum: boolean
}

/** Without `strict`, reserved bits, empty blocks and violations of the end-of-block rules are tolerated. */
export function* lz4Decompress(bytes: Buffer, out: Output, budget: WorkBudget, strict: boolean): Sliced<void> {
  const frame = frameHeader(bytes, strict)
  const end = yield* decodeBlocks(bytes, frame, frame.at, out, budget, strict)
  if (frame.hasContentChecksum && bytes.length - end < 4) throw truncated()
  if (isEmptyRawBlock(bytes, end)) yield* decodeAfterEmptyRawBlock(bytes, frame, end, out, budget, strict)
}

function isEmptyRawBlock(bytes: Buffer, end: number): boolean {
  return bytes.readUInt32LE(end - 4) === rawBlockBit
}

/**
 * Kafka takes an empty raw block for the end mark, whereas liblz4 and release 0.1.0 read on. So valid blocks after it belong to a stored
 * batch, and anything else is ignored. A produced batch must have the same content in both readings.
 */
function* decodeAfterEmptyRawBlock(
  bytes: Buffer,
  frame: Frame,
  from: number,
  out: Output,
  budget: WorkBudget,
  strict: boolean,
): Sliced<void> {
  const outAt = out.length
  try {
    for (let at = from; isEmptyRawBlock(bytes, at) && bytes.length - at > 4;) {
      at = yield* decodeBlocks(bytes, frame, at + (frame.hasBlockChecksums ? 4 : 0), out, budget, false)
      if (budget.spend(callCostBytes)) yield
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error
    out.truncate(outAt)
  }
  if (strict && out.length > outAt) throw dataAfterEmptyBlock()
}

/** Decodes up to the end mark or an empty raw block, and returns the position after it. */
function* decodeBlocks(bytes: Buffer, frame: Frame, from: number, out: Output, budget: WorkBudget, strict: boolean): Sliced<number> {
  if (bytes.length - from < 4) throw truncated()
  const checksumBytes = frame.hasBlockChecksums ? 4 : 0
  for (let at = from, hasGap = false; ;) {
    const size = bytes.readUInt32LE(at)
    at += 4
    const length = size & ~rawBlockBit
    if (length === 0) return at
    const end = at + length
    if (length > frame.blockBytesMax)
      throw new MalformedError(`lz4: a block has ${length} bytes, but the frame allows ${frame.blockBytesMax}`)
    // The next block size or the end mark must follow.
    if (end + checksumBytes + 4 > bytes.length) throw truncated()
    if (frame.hasBlockChecksums && bytes.readUInt32LE(end) !== xxh32(bytes.subarray(at, end)))
      throw new MalformedError('lz4: the checksum of a block is wrong')
    const outAt = out.length
    if (size >= rawBlockBit) out.append(bytes, at, end)
    else {
      const plain = decodeBlock(bytes.subarray(at, end), frame.blockBytesMax, strict)
      out.append(plain, 0, plain.length)
    }
    // Kafka's reader can mistake an empty block for the end of the stream, and then fails on the record that the block interrupts.
    if (out.length === outAt) hasGap = true
    else if (hasGap && strict) throw dataAfterEmptyBlock()
    at = end + checksumBytes
    if (budget.spend(callCostBytes + length + out.length - outAt)) yield
  }
}

function dataAfterEmptyBlock(): MalformedError {
  return new MalformedError('lz4: a block with data follows an empty block')
}

function truncated(): MalformedError {
  return new MalformedError('lz4: the frame is truncated')
}

function frameHeader(bytes: Buffer, strict: boolean): Frame {
  if (bytes.length < WRITTEN_HEADER.length || bytes.readUInt32LE(0) !== FRAME_MAGIC) throw new MalformedError('lz4: not a frame')
  const flags = bytes.readUInt8(descriptorAt)
  if ((flags & versionMask) !== VERSION_1 || (flags & reservedBit) !== 0) throw new MalformedError(`lz4: invalid frame flags ${flags}`)
  if ((flags & independentBit) === 0 || (flags & dictionaryBit) !== 0) {
    throw new MalformedError('lz4: frames of dependent blocks, or with a dictionary, are not part of the protocol')
  }
  const blockDescriptor = bytes.readUInt8(descriptorAt + 1)
  if (strict && (blockDescriptor & reservedBlockDescriptorBits) !== 0)
    throw new MalformedError('lz4: reserved bits are set in the frame header')
  const sizeCode = (blockDescriptor >> 4) & 0x07
  if (sizeCode < 4) throw new MalformedError(`lz4: invalid block size code ${sizeCode}`)
  const hasContentSize = (flags & contentSizeBit) !== 0
  const checksumAt = descriptorAt + descriptorBytes + (hasContentSize ? 8 : 0)
  if (bytes.length < checksumAt + 1 + 4) throw truncated()
  if (bytes.readUInt8(checksumAt) !== ((xxh32(bytes.subarray(descriptorAt, checksumAt)) >>> 8) & 0xff)) {
    throw new MalformedError('lz4: the checksum of the header is wrong')
  }
  return {
    at: checksumAt + 1,
    blockBytesMax: 1 << (8 + 2 * sizeCode),
    hasBlockChecksums: (flags & blockChecksumBit) !== 0,
    hasContentChecksum: (flags & contentChecksumBit) !== 0,
  }
}

export function* lz4Compress(bytes: Buffer, budget: WorkBudget): Sliced<Buffer> {
  const { compressSync } = lz4()
  const out: Buffer[] = [WRITTEN_HEADER]
  for (let at = 0; at < bytes.length; at += writtenBlockBytes) {
    const plain = bytes.subarray(at, at + writtenBlockBytes)
    const packed = compressSync(plain).subarray(plainLengthBytes)
    const size = Buffer.alloc(4)
    const isRaw = packed.length >= plain.length
    size.writeUInt32LE(isRaw ? plain.length + rawBlockBit : packed.length)
    out.push(size, isRaw ? plain : packed)
    if (budget.spend(plain.length)) yield
  }
  out.push(Buffer.alloc(4))
  return Buffer.concat(out)
}
