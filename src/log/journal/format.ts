// The journal file: two header blocks, then a ring of groups. Decision 0189 lists the fields. Logical positions only grow.
import { DiskError, type File } from '../../base/ports.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import type { SegmentId } from './types.ts'

export const blockBytes = 4096
export const headerPositions: readonly number[] = [0, blockBytes]
export const ringPosition = 2 * blockBytes

/** "ODRJ" */
const magic = 0x4f44524a
const formatVersion = 1
const checksumBytes = 4
const saltBytes = 8
const headerAt = { magic: 4, version: 8, salt: 12, capacity: 20, start: 28 }
const groupAt = { salt: 4, position: 12, length: 20, entries: 24 }
const entryAt = { segment: 0, position: 4, length: 8, bytes: 12 }
const scanWindowBytes = 1024 * 1024

export interface JournalHeader {
  readonly salt: string
  readonly capacityBytes: number
  /** The logical position of the first group that a replay needs. */
  readonly start: number
}

const padded = (bytes: number): number => Math.ceil(bytes / blockBytes) * blockBytes
const checksumOf = (bytes: Buffer): number => crc32c(bytes.subarray(checksumBytes))
const isIntact = (bytes: Buffer): boolean => bytes.readUInt32BE(0) === checksumOf(bytes)
const readSalt = (bytes: Buffer, at: number): string => bytes.toString('hex', at, at + saltBytes)
const readUint64 = (bytes: Buffer, at: number): number => Number(bytes.readBigUInt64BE(at))

export function encodeHeader({ salt, capacityBytes, start }: JournalHeader): Buffer {
  const block = Buffer.alloc(blockBytes)
  block.writeUInt32BE(magic, headerAt.magic)
  block.writeUInt32BE(formatVersion, headerAt.version)
  block.write(salt, headerAt.salt, 'hex')
  block.writeBigUInt64BE(BigInt(capacityBytes), headerAt.capacity)
  block.writeBigUInt64BE(BigInt(start), headerAt.start)
  block.writeUInt32BE(checksumOf(block), 0)
  return block
}

function readHeader(file: File, position: number): JournalHeader | null {
  const block = Buffer.alloc(blockBytes)
  file.read(position, block)
  if (!isIntact(block) || block.readUInt32BE(headerAt.magic) !== magic) return null
  const version = block.readUInt32BE(headerAt.version)
  if (version !== formatVersion)
    throw new DiskError('ENOTSUP', file.path, `only the newer release that wrote it can replay format version ${version} of`)
  return {
    salt: readSalt(block, headerAt.salt),
    capacityBytes: readUint64(block, headerAt.capacity),
    start: readUint64(block, headerAt.start),
  }
}

/** Undefined if both are invalid. Throws DiskError. */
export function newestHeader(file: File): JournalHeader | undefined {
  return headerPositions.flatMap((at) => readHeader(file, at) ?? []).sort((a, b) => b.start - a.start)[0]
}

/** The file positions of `bytes` at a logical position: one part, or two at the end of the ring. */
export function ringParts(capacityBytes: number, position: number, bytes: Buffer): (readonly [number, Buffer])[] {
  const offset = position % capacityBytes
  const first = bytes.subarray(0, capacityBytes - offset)
  const parts = [[ringPosition + offset, first] as const]
  if (first.length < bytes.length) parts.push([ringPosition, bytes.subarray(first.length)])
  return parts
}

/** Collects the entries of the next group in one buffer, which grows on demand. */
export class GroupBuilder {
  private buffer = Buffer.alloc(blockBytes)
  private length = groupAt.entries

  /** The size that the group would have on disk with one more entry. */
  sizeWith(entryBytes: number): number {
    return padded(this.length + entryAt.bytes + entryBytes)
  }

  /** Adds nothing and returns false if the file ends within the range. */
  add(segment: number, file: File, position: number, length: number): boolean {
    const size = this.sizeWith(length)
    if (size > this.buffer.length) this.buffer = Buffer.concat([this.buffer], 2 ** Math.ceil(Math.log2(size)))
    const from = this.length + entryAt.bytes
    if (length > 0 && file.read(position, this.buffer.subarray(from, from + length)) < length) return false
    this.buffer.writeUInt32BE(segment, this.length + entryAt.segment)
    this.buffer.writeUInt32BE(position, this.length + entryAt.position)
    this.buffer.writeUInt32BE(length, this.length + entryAt.length)
    this.length = from + length
    return true
  }

  /** Returns the group's blocks, which are valid until the next `add`, and starts another group. */
  take(salt: string, position: number): Buffer {
    const group = this.buffer.subarray(0, padded(this.length)).fill(0, this.length)
    group.write(salt, groupAt.salt, 'hex')
    group.writeBigUInt64BE(BigInt(position), groupAt.position)
    group.writeUInt32BE(this.length, groupAt.length)
    group.writeUInt32BE(checksumOf(group.subarray(0, this.length)), 0)
    this.length = groupAt.entries
    return group
  }
}

/** Reads groups at rising logical positions. */
class GroupReader {
  private readonly file: File
  private readonly header: JournalHeader
  private window = Buffer.alloc(0)
  private windowStart = 0

  constructor(file: File, header: JournalHeader) {
    this.file = file
    this.header = header
  }

  /** The group without its padding, or null if no valid group starts here. */
  async groupAt(position: number): Promise<Buffer | null> {
    const head = await this.read(position, groupAt.entries)
    if (readSalt(head, groupAt.salt) !== this.header.salt) return null
    if (readUint64(head, groupAt.position) !== position) return null
    const length = head.readUInt32BE(groupAt.length)
    if (length < groupAt.entries || length > this.header.capacityBytes) return null
    const group = await this.read(position, length)
    return isIntact(group) ? group : null
  }

  private async read(position: number, length: number): Promise<Buffer> {
    if (position + length > this.windowStart + this.window.length) {
      const { capacityBytes } = this.header
      const size = Math.max(length, Math.min(scanWindowBytes, capacityBytes))
      if (size > this.window.length) this.window = Buffer.alloc(size)
      this.windowStart = position
      for (const [at, part] of ringParts(capacityBytes, position, this.window)) part.fill(0, await this.file.readAsync(at, part))
    }
    return this.window.subarray(position - this.windowStart, position - this.windowStart + length)
  }
}

/**
 * Reports the entries of all valid live groups in order, even after damage. `bytes` is valid during the call. A torn last group is no
 * damage. Rejects with DiskError, whose code is ENOTSUP for an unknown format version.
 */
export async function scanJournal(
  file: File,
  onEntry: (id: SegmentId, position: number, bytes: Buffer) => void,
): Promise<{ readonly damage: string | null }> {
  const header = newestHeader(file)
  if (header === undefined) return { damage: 'both headers are invalid' }
  const { salt, capacityBytes, start } = header
  const fileBytes = ringPosition + capacityBytes
  let damage = file.size() === fileBytes ? null : `the file has ${file.size()} bytes instead of ${fileBytes}`
  const reader = new GroupReader(file, header)
  let firstInvalid: number | null = null
  for (let position = start; position < start + capacityBytes;) {
    const group = await reader.groupAt(position)
    if (group === null) {
      firstInvalid ??= position
      position += blockBytes
      continue
    }
    // A group is written only after the previous group's fsync, so a power loss leaves no gap.
    if (firstInvalid !== null)
      damage ??= `the group at byte ${ringPosition + (firstInvalid % capacityBytes)} is invalid, and is not the last`
    for (let at = groupAt.entries; at < group.length;) {
      const end = at + entryAt.bytes + group.readUInt32BE(at + entryAt.length)
      const id = { salt, number: group.readUInt32BE(at + entryAt.segment) }
      onEntry(id, group.readUInt32BE(at + entryAt.position), group.subarray(at + entryAt.bytes, end))
      at = end
    }
    position += padded(group.length)
  }
  return { damage }
}
