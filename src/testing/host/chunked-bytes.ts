import type { Timestamp } from '../../base/units.ts'

/** Small enough that a nearly empty chunk wastes little, and large enough that most reads touch few chunks. */
export const chunkBytes = 256 * 1024

/**
 * The content of a file in memory. Growth copies at most one chunk, and a small file takes little more than its size. Bytes that were never
 * written are zeros, and need not be allocated.
 */
export class ChunkedBytes {
  readonly createdAt: Timestamp
  modifiedAt: Timestamp
  private readonly chunks: (Buffer | undefined)[] = []
  private length = 0

  constructor(createdAt: Timestamp = 0) {
    this.createdAt = createdAt
    this.modifiedAt = createdAt
  }

  get size(): number {
    return this.length
  }

  read(position: number, into: Buffer): number {
    const count = Math.max(0, Math.min(into.length, this.length - position))
    for (let done = 0; done < count;) {
      const start = (position + done) % chunkBytes
      const part = Math.min(count - done, chunkBytes - start)
      const chunk = this.chunks[Math.floor((position + done) / chunkBytes)]
      const copied = chunk?.subarray(start, start + part).copy(into, done) ?? 0
      if (copied < part) into.fill(0, done + copied, done + part)
      done += part
    }
    return count
  }

  write(position: number, content: Buffer): void {
    for (let done = 0; done < content.length;) {
      const start = (position + done) % chunkBytes
      const part = Math.min(content.length - done, chunkBytes - start)
      content.copy(this.reserve(Math.floor((position + done) / chunkBytes), start + part), start, done, done + part)
      done += part
      this.length = Math.max(this.length, position + done)
    }
  }

  truncate(size: number): void {
    this.chunks.splice(Math.ceil(size / chunkBytes))
    this.chunks[Math.floor(size / chunkBytes)]?.subarray(size % chunkBytes).fill(0)
    this.length = size
  }

  private reserve(index: number, bytes: number): Buffer {
    const chunk = this.chunks[index]
    if (chunk !== undefined && chunk.length >= bytes) return chunk
    const grown = Buffer.alloc(index > 0 ? chunkBytes : Math.min(chunkBytes, 2 * bytes))
    chunk?.copy(grown)
    this.chunks[index] = grown
    return grown
  }
}
