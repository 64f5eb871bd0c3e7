// The first part of an indexes object: the chunk count (int32), the chunks, and the aborted transactions. Entries have a fixed size and stay
// encoded in memory. The producer snapshot follows in the object, and readers do not download it.
import { int64At } from '../../base/big-endian.ts'
import type { Int64 } from '../../base/int64.ts'
import type { Offset } from '../../base/units.ts'
import { MalformedError, Reader } from '../../protocol/reader.ts'
import { batchHeaderBytes, readBatchHeader } from '../../protocol/records/batch-header.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { Writer } from '../../protocol/writer.ts'
import type { AbortedTransaction } from '../outcomes.ts'

/** A chunk is larger only if it is a single batch. */
export const chunkBytesMax = 256 * 1024
const countBytes = 4
const chunkEntryBytes = 32
const abortedEntryBytes = 32

/** Consecutive whole batches: the unit of verification and caching. */
export interface Chunk {
  readonly position: number
  readonly sizeBytes: number
  /** Exclusive. */
  readonly endOffset: Offset
  readonly maxTimestamp: Int64
  /** Unlike a batch's own CRC, this one also covers base offsets and leader epochs. */
  readonly crc: number
}

/** Divides a segment into chunks. The bytes may arrive in pieces of any size. Throws MalformedError. */
export class ChunkBuilder {
  private readonly chunks: Chunk[] = []
  private open = { position: 0, sizeBytes: 0, endOffset: 0, maxTimestamp: -1 as Int64, crc: 0 }
  private partialHeader = Buffer.alloc(0)
  private batchBytesLeft = 0

  add(piece: Buffer): void {
    const bytes = this.partialHeader.length === 0 ? piece : Buffer.concat([this.partialHeader, piece])
    let summed = 0
    let at = this.batchBytesLeft
    while (at + batchHeaderBytes <= bytes.length) {
      const header = readBatchHeader(bytes, at)
      const { position, sizeBytes, crc } = this.open
      if (sizeBytes > 0 && sizeBytes + header.sizeBytes > chunkBytesMax) {
        this.chunks.push({ ...this.open, crc: crc32c(bytes.subarray(summed, at), crc) })
        this.open = { position: position + sizeBytes, sizeBytes: 0, endOffset: 0, maxTimestamp: -1, crc: 0 }
        summed = at
      }
      this.open.sizeBytes += header.sizeBytes
      this.open.endOffset = header.lastOffset + 1
      if (header.exactMaxTimestamp > this.open.maxTimestamp) this.open.maxTimestamp = header.exactMaxTimestamp
      at += header.sizeBytes
    }
    this.open.crc = crc32c(bytes.subarray(summed, at), this.open.crc)
    this.batchBytesLeft = Math.max(0, at - bytes.length)
    this.partialHeader = Buffer.from(bytes.subarray(at))
  }

  finish(): readonly Chunk[] {
    if (this.batchBytesLeft > 0 || this.partialHeader.length > 0) throw new MalformedError('the segment ends inside a batch')
    return this.open.sizeBytes === 0 ? [] : [...this.chunks, this.open]
  }
}

export function encodeIndexes(chunks: readonly Chunk[], aborted: readonly AbortedTransaction[]): Buffer {
  const writer = new Writer()
  writer.int32(chunks.length)
  for (const chunk of chunks) {
    writer.int64(chunk.position)
    writer.int32(chunk.sizeBytes)
    writer.int64(chunk.endOffset)
    writer.exactInt64(chunk.maxTimestamp)
    writer.uint32(chunk.crc)
  }
  for (const { firstOffset, lastOffset, producerId, lastStableOffset } of aborted.toSorted((a, b) => a.firstOffset - b.firstOffset)) {
    for (const value of [firstOffset, lastOffset, producerId, lastStableOffset]) writer.int64(value)
  }
  return writer.toBuffer()
}

/** A view of verified bytes. */
export class SegmentIndexes {
  readonly bytes: Buffer
  /** The number of chunks. */
  readonly length: number

  constructor(bytes: Buffer) {
    this.bytes = bytes
    this.length = bytes.readInt32BE(0)
  }

  at(index: number): Chunk | undefined {
    if (index >= this.length) return undefined
    const entry = new Reader(this.bytes, countBytes + index * chunkEntryBytes)
    return {
      position: entry.int64(),
      sizeBytes: entry.int32(),
      endOffset: entry.int64(),
      maxTimestamp: entry.exactInt64(),
      crc: entry.uint32(),
    }
  }

  /** The chunks from `index` on that fit into `bytesMax`, and always the first. */
  chunksFrom(index: number, bytesMax: number): Chunk[] {
    const chunks: Chunk[] = []
    let bytes = 0
    for (let chunk = this.at(index); chunk !== undefined; chunk = this.at(index + chunks.length)) {
      bytes += chunk.sizeBytes
      if (bytes > bytesMax && chunks.length > 0) break
      chunks.push(chunk)
    }
    return chunks
  }

  /** The aborted transactions that overlap the range, in the order of their first offsets. */
  abortedBetween(startOffset: Offset, endOffset: Offset): AbortedTransaction[] {
    const { bytes } = this
    const aborted: AbortedTransaction[] = []
    for (let at = countBytes + this.length * chunkEntryBytes; at < bytes.length; at += abortedEntryBytes) {
      const firstOffset = int64At(bytes, at)
      if (firstOffset >= endOffset) break
      const lastOffset = int64At(bytes, at + 8)
      if (lastOffset >= startOffset)
        aborted.push({ firstOffset, lastOffset, producerId: int64At(bytes, at + 16), lastStableOffset: int64At(bytes, at + 24) })
    }
    return aborted
  }
}
