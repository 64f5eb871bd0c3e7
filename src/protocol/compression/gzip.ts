import { constants, crc32, deflateRawSync } from 'node:zlib'
import { MalformedError } from '../reader.ts'
import { emptyStreamsInRowMax } from './java-limits.ts'
import type { Output } from './output.ts'
import { createStepDecoder, type StepDecoder } from './step-decoder.ts'
import { callCostBytes, type Sliced, type WorkBudget } from './work-budget.ts'

/** Magic, deflate, no flags, no time, unknown operating system (RFC 1952). */
const WRITTEN_HEADER = Buffer.from([0x1f, 0x8b, 0x08, 0, 0, 0, 0, 0, 0, 0xff])
const fixedHeaderBytes = WRITTEN_HEADER.length
const flagsAt = 3
const headerCrcFlag = 0x02
const extraFlag = 0x04
const nameFlag = 0x08
const commentFlag = 0x10
const trailerBytes = 8
const windowBytes = 32_768

const inputStepBytes = 32_768
const outputStepBytes = 131_072
/** A compressed byte counts as this much work, because deflate blocks can rebuild their Huffman tables without producing output. */
const inputWeight = 4
const compressStepBytes = 131_072
/** Deflate is several times slower per byte than the other codecs. */
const compressWeight = 8

/** Shared by all decompressions: its content is copied out before the next yield. */
let scratch: Buffer | undefined
let idleInflater: StepDecoder | undefined

/**
 * Reads gzip members as Java's GZIPInputStream does: after the first member, bytes that are not a valid header are ignored. Without
 * `strict`, so is a rest that is too short for a member, as in older Java releases.
 */
export function* gunzip(bytes: Buffer, out: Output, budget: WorkBudget, strict: boolean): Sliced<void> {
  let at = headerEnd(bytes, 0)
  if (at === null) throw new MalformedError('gzip: the header is invalid or truncated')
  const inflater = idleInflater ?? createStepDecoder('gzip')
  idleInflater = undefined
  try {
    for (let emptyMembers = 0; at !== null;) {
      const outAt = out.length
      const end: number = yield* inflateMember(inflater, bytes, at, out, budget)
      emptyMembers = out.length === outAt ? emptyMembers + 1 : 0
      if (strict && emptyMembers > emptyStreamsInRowMax)
        throw new MalformedError(`gzip: more than ${emptyStreamsInRowMax} members in a row are empty`)
      at = strict || bytes.length - end > fixedHeaderBytes + trailerBytes ? headerEnd(bytes, end) : null
    }
  } finally {
    idleInflater = inflater
  }
}

/** Decodes the deflate data at `from`, checks the trailer, and returns the position after it. */
function* inflateMember(inflater: StepDecoder, bytes: Buffer, from: number, out: Output, budget: WorkBudget): Sliced<number> {
  const chunk = (scratch ??= Buffer.allocUnsafeSlow(outputStepBytes))
  const outFrom = out.length
  let checksum = 0
  let at = from
  inflater.reset()
  for (let ended = false; !ended;) {
    const to = Math.min(bytes.length, at + inputStepBytes)
    const produced = inflater.decode(bytes, at, to, chunk)
    at += inflater.consumedBytes
    if (bytes.length - at < trailerBytes) throw new MalformedError('gzip: the data are truncated')
    ended = at < to && produced < chunk.length
    if (produced > 0) checksum = crc32(chunk.subarray(0, produced), checksum)
    out.append(chunk, 0, produced)
    if (budget.spend(callCostBytes + inputWeight * inflater.consumedBytes + produced)) yield
  }
  if (bytes.readUInt32LE(at) !== checksum || bytes.readUInt32LE(at + 4) !== out.length - outFrom)
    throw new MalformedError('gzip: the checksum or the length in the trailer is wrong')
  return at + trailerBytes
}

/** Returns the position after the member header at `from`, or null if there is no valid header. */
function headerEnd(bytes: Buffer, from: number): number | null {
  let at = from + fixedHeaderBytes
  if (at > bytes.length || bytes.compare(WRITTEN_HEADER, 0, flagsAt, from, from + flagsAt) !== 0) return null
  const flags = bytes.readUInt8(from + flagsAt)
  if ((flags & extraFlag) !== 0) at += 2 + (at + 2 <= bytes.length ? bytes.readUInt16LE(at) : 0)
  for (const flag of [nameFlag, commentFlag]) {
    if ((flags & flag) === 0) continue
    at = bytes.indexOf(0, at) + 1
    if (at === 0) return null
  }
  if ((flags & headerCrcFlag) !== 0) {
    if (at + 2 > bytes.length || bytes.readUInt16LE(at) !== (crc32(bytes.subarray(from, at)) & 0xffff)) return null
    at += 2
  }
  return at <= bytes.length ? at : null
}

/** Writes one member. Each step ends on a byte boundary and uses the preceding input as its dictionary, so the steps form one deflate stream. */
export function* gzip(bytes: Buffer, budget: WorkBudget, level = -1): Sliced<Buffer> {
  const parts: Buffer[] = [WRITTEN_HEADER]
  let checksum = 0
  for (let at = 0; at === 0 || at < bytes.length; at += compressStepBytes) {
    const plain = bytes.subarray(at, at + compressStepBytes)
    const finishFlush = at + plain.length === bytes.length ? constants.Z_FINISH : constants.Z_SYNC_FLUSH
    parts.push(deflateRawSync(plain, { level, finishFlush, ...(at === 0 ? {} : { dictionary: bytes.subarray(at - windowBytes, at) }) }))
    checksum = crc32(plain, checksum)
    if (budget.spend(compressWeight * plain.length)) yield
  }
  const trailer = Buffer.alloc(trailerBytes)
  trailer.writeUInt32LE(checksum)
  trailer.writeUInt32LE(bytes.length, 4)
  return Buffer.concat([...parts, trailer])
}
