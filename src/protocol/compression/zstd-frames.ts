// Finds the ends and windows of zstd frames (RFC 8878). The decoder of node:zlib reports neither, and runtimes differ in what they do after one.
import { MalformedError } from '../reader.ts'
import type { Sliced, WorkBudget } from './work-budget.ts'

const frameMagic = 0xfd2fb528
/** The lowest four bits are free. */
const skippableMagic = 0x184d2a50
const magicBytes = 4
const windowAt = 5
const windowLogMin = 10
const skippableHeaderBytes = 8
const blockHeaderBytes = 3
const checksumBytes = 4
const singleSegmentFlag = 0x20
const checksumFlag = 0x04
const rleBlockType = 1
/** The work of reading one block's header. */
const blockCostBytes = 16

/** Returns the position after the frame at `from`, or Infinity if the frame is truncated. @throws MalformedError */
export function* zstdFrameEnd(bytes: Buffer, from: number, budget: WorkBudget): Sliced<number> {
  if (bytes.length - from < skippableHeaderBytes) return Infinity
  const magic = bytes.readUInt32LE(from)
  const isSkippable = magic >>> 4 === skippableMagic >>> 4
  if (!isSkippable && magic !== frameMagic) throw new MalformedError('zstd: the bytes are not a frame')
  const end = isSkippable
    ? from + skippableHeaderBytes + bytes.readUInt32LE(from + magicBytes)
    : yield* dataFrameEnd(bytes, from + magicBytes, budget)
  return end <= bytes.length ? end : Infinity
}

function* dataFrameEnd(bytes: Buffer, descriptorAt: number, budget: WorkBudget): Sliced<number> {
  const descriptor = bytes.readUInt8(descriptorAt)
  for (let at = descriptorAt + headerBytes(descriptor); at + blockHeaderBytes <= bytes.length;) {
    const header = bytes.readUIntLE(at, blockHeaderBytes)
    at += blockHeaderBytes + (((header >>> 1) & 3) === rleBlockType ? 1 : header >>> 3)
    const isLast = (header & 1) === 1
    if (isLast) return at + ((descriptor & checksumFlag) === 0 ? 0 : checksumBytes)
    if (budget.spend(blockCostBytes)) yield
  }
  return Infinity
}

export interface ZstdWindow {
  /** The largest distance that a match may have. */
  readonly windowBytes: number
  /** Infinity if the frame does not state it. */
  readonly contentBytes: number
}

/** Null for a frame that has no window descriptor: a skippable frame, a single segment, or a truncated header. */
export function zstdWindowOf(frame: Buffer): ZstdWindow | null {
  if (frame.length <= windowAt || frame.readUInt32LE(0) !== frameMagic) return null
  const descriptor = frame.readUInt8(magicBytes)
  const headerEnd = magicBytes + headerBytes(descriptor)
  if ((descriptor & singleSegmentFlag) !== 0 || frame.length < headerEnd) return null
  const window = frame.readUInt8(windowAt)
  const windowBytes = 2 ** (windowLogMin + (window >>> 3)) * (1 + (window & 7) / 8)
  return { windowBytes, contentBytes: contentSize(frame, headerEnd, descriptor >>> 6) }
}

function contentSize(frame: Buffer, end: number, sizeCode: number): number {
  if (sizeCode === 0) return Infinity
  if (sizeCode === 1) return 256 + frame.readUInt16LE(end - 2)
  return sizeCode === 2 ? frame.readUInt32LE(end - 4) : Number(frame.readBigUInt64LE(end - 8))
}

/** A copy of a frame that has a window descriptor. `windowBytes` is a power of two. */
export function withZstdWindow(frame: Buffer, windowBytes: number): Buffer {
  const copy = Buffer.from(frame)
  copy.writeUInt8((Math.log2(windowBytes) - windowLogMin) << 3, windowAt)
  return copy
}

/** The descriptor, the window, the dictionary's id and the content size. */
function headerBytes(descriptor: number): number {
  const isSingleSegment = (descriptor & singleSegmentFlag) !== 0
  const dictionaryBytes = (1 << (descriptor & 3)) >>> 1
  const sizeCode = descriptor >>> 6
  const contentSizeBytes = sizeCode > 0 || isSingleSegment ? 1 << sizeCode : 0
  return 1 + (isSingleSegment ? 0 : 1) + dictionaryBytes + contentSizeBytes
}
