import { messageOf } from '../../base/log-text.ts'
import { MalformedError } from '../reader.ts'
import { emptyStreamsInRowMax, snappyChunkBytesMax } from './java-limits.ts'
import { nativePackage } from './native-package.ts'
import type { Output } from './output.ts'
import { decodeBlockInScript } from './snappy-block.ts'
import { callCostBytes, type Sliced, type WorkBudget } from './work-budget.ts'

/**
 * Java clients write the snappy-java ("xerial") stream: a magic, two version numbers, then blocks, each preceded by its compressed length.
 * Other clients write one raw snappy block. Like SnappyInputStream, this module reads both, including concatenated streams. It writes the
 * stream format.
 */
interface SnappyPackage {
  compressSync(input: Buffer, options: { readonly copyOutputData: boolean }): Buffer
  uncompressSync(input: Buffer, options: { readonly asBuffer: true; readonly copyOutputData: boolean }): Buffer
}

const snappy = nativePackage<SnappyPackage>('snappy')
let lacksPackage = false

const MAGIC = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00])
const MAGIC_HEAD = MAGIC.readInt32BE(0)
const streamHeaderBytes = 16
const versionAt = 8
const VERSION = 1
/** The block size of snappy-java. */
const blockBytes = 32_768
/** The densest element of a block encodes a 64-byte copy in three bytes. */
const RATIO_MAX = 22

export function* snappyDecompress(bytes: Buffer, out: Output, budget: WorkBudget, strict: boolean): Sliced<void> {
  if (!startsStream(bytes, 0)) {
    if (budget.spend(decodeBlock(bytes, out))) yield
    return
  }
  // SnappyInputStream ends without an error at an incomplete length.
  for (let at = streamHeaderBytes, headersInRow = 0; bytes.length - at >= 4;) {
    const length = bytes.readInt32BE(at)
    let workBytes = callCostBytes
    if (length === MAGIC_HEAD && startsStream(bytes, at)) {
      headersInRow += 1
      if (strict) checkLaterHeader(bytes.readInt32BE(at + versionAt), headersInRow)
      at += streamHeaderBytes
    } else {
      headersInRow = 0
      at += 4
      if (length < 0 || length > bytes.length - at)
        throw new MalformedError(`snappy: a block declares ${length} bytes, but ${bytes.length - at} remain`)
      if (strict && length > snappyChunkBytesMax) throw new MalformedError(`snappy: a block exceeds ${snappyChunkBytesMax} bytes`)
      workBytes = decodeBlock(bytes.subarray(at, at + length), out)
      at += length
    }
    if (budget.spend(workBytes)) yield
  }
}

/** SnappyInputStream checks the version in every header but the first. */
function checkLaterHeader(version: number, headersInRow: number): void {
  if (version < VERSION) throw new MalformedError(`snappy: a concatenated stream has version ${version}`)
  if (headersInRow > emptyStreamsInRowMax) throw new MalformedError(`snappy: more than ${emptyStreamsInRowMax} streams in a row are empty`)
}

function startsStream(bytes: Buffer, at: number): boolean {
  return bytes.length - at >= streamHeaderBytes && bytes.compare(MAGIC, 0, MAGIC.length, at, at + MAGIC.length) === 0
}

/** Returns the work done, in bytes. The package decodes a block in one call, whose output is at most RATIO_MAX times its input. */
function decodeBlock(bytes: Buffer, out: Output): number {
  const length = uncompressedLength(bytes)
  if (length > bytes.length * RATIO_MAX) throw new MalformedError(`snappy: ${bytes.length} bytes cannot decompress to ${length}`)
  const outAt = out.length
  const target = out.extend(length)
  if (target === null) return callCostBytes
  const native = nativeDecoder()
  try {
    if (native === null) decodeBlockInScript(bytes, target.subarray(outAt, outAt + length))
    else native.uncompressSync(bytes, { asBuffer: true, copyOutputData: true }).copy(target, outAt)
  } catch (error) {
    throw new MalformedError(`snappy: ${messageOf(error)}`)
  }
  return callCostBytes + bytes.length + length
}

/** A failure is remembered, because searching for the package takes longer than decoding a block. */
function nativeDecoder(): SnappyPackage | null {
  try {
    return lacksPackage ? null : snappy()
  } catch {
    lacksPackage = true
    return null
  }
}

/** A block starts with its uncompressed length, as a varint. */
function uncompressedLength(bytes: Buffer): number {
  let length = 0
  for (let i = 0; i < 5; i += 1) {
    const byte = bytes[i]
    if (byte === undefined) break
    length += (byte & 0x7f) * 2 ** (7 * i)
    if (byte < 0x80) return length
  }
  throw new MalformedError('snappy: the block has no valid length')
}

export function* snappyCompress(bytes: Buffer, budget: WorkBudget): Sliced<Buffer> {
  const { compressSync } = snappy()
  const header = Buffer.alloc(streamHeaderBytes)
  MAGIC.copy(header)
  header.writeInt32BE(VERSION, versionAt)
  header.writeInt32BE(VERSION, versionAt + 4)
  const out: Buffer[] = [header]
  for (let at = 0; at < bytes.length; at += blockBytes) {
    const part = compressSync(bytes.subarray(at, at + blockBytes), { copyOutputData: true })
    const length = Buffer.alloc(4)
    length.writeInt32BE(part.length)
    out.push(length, part)
    if (budget.spend(Math.min(blockBytes, bytes.length - at))) yield
  }
  return Buffer.concat(out)
}
