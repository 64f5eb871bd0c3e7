import { attributesAtByte, batchSizeAt, crcAtByte } from './batch-header.ts'
import { crc32c } from './crc32c.ts'

/**
 * Verifies batch checksums incrementally, because 100 MB take 50 ms or more, too long for one event-loop iteration. The batches must be
 * consecutive and complete, with validated headers.
 */
export class IncrementalCrcCheck {
  private readonly bytes: Buffer
  private readonly end: number
  /** The start of the current batch. */
  private batchAt: number
  /** The position up to which the checksum has been computed. */
  private at: number
  private crc = 0
  private isValid = true

  constructor(bytes: Buffer, from = 0, end = bytes.length) {
    this.bytes = bytes
    this.end = end
    this.batchAt = from
    this.at = from
  }

  /** Continues up to position `until`. Returns false once any completed batch has a wrong checksum. */
  upTo(until: number): boolean {
    const goal = Math.min(until, this.end)
    while (this.isValid && this.at < goal) this.advance(goal)
    return this.isValid
  }

  private advance(goal: number): void {
    const { bytes, batchAt } = this
    const batchEnd = batchAt + (batchSizeAt(bytes, batchAt) ?? 0)
    const to = Math.min(goal, batchEnd)
    const from = Math.max(this.at, batchAt + attributesAtByte)
    if (from < to) this.crc = crc32c(bytes.subarray(from, to), this.crc)
    this.at = to
    if (to < batchEnd) return
    this.isValid = this.crc === bytes.readUInt32BE(batchAt + crcAtByte)
    this.batchAt = batchEnd
    this.crc = 0
  }
}
