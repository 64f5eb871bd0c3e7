import { CodecUnavailableError, DecompressedTooLargeError } from '../compression/outcomes.ts'
import { MalformedError } from '../reader.ts'
import { readBatchHeader } from './batch-header.ts'
import { recordBytes } from './records.ts'

/** A batch is decompressed without a pause, so this bounds the time for which it blocks the event loop. */
export const decompressedBatchBytesMax = 2 * 1024 * 1024
const cachedBytesMaxDefault = 32 * 1024 * 1024
/** Each entry counts at least this much, which bounds the length of a search. */
const entryBytesMin = 64 * 1024

/** Retries can come from hundreds of batches, so a fetch starts no decompression once it has used this up. */
export class DecompressionBudget {
  bytesLeft = decompressedBatchBytesMax
}

interface Entry {
  readonly owner: object
  readonly baseOffset: number
  readonly crc: number
  readonly records: Buffer | null
  readonly sizeBytes: number
}

/** The records of the most recently used compressed batches. Each owner reads one log, and sees only its own entries. */
export class DecompressedBatches {
  private readonly bytesMax: number
  /** The least recently used one is first. */
  private readonly entries = new Set<Entry>()
  private sizeBytes = 0

  constructor(bytesMax = cachedBytesMaxDefault) {
    this.bytesMax = bytesMax
  }

  /** Null if the records are too large or cannot be decompressed, or if the budget is used up. The caller verifies the checksum. */
  recordsOf(owner: object, batch: Buffer, budget = new DecompressionBudget()): Buffer | null {
    const entry = this.take(owner, batch, budget)
    if (entry === null) return null
    this.entries.add(entry)
    this.sizeBytes += entry.sizeBytes
    for (const oldest of this.entries) {
      if (this.sizeBytes <= this.bytesMax) break
      this.remove(oldest)
    }
    return entry.records
  }

  release(owner: object): void {
    for (const entry of this.entries) if (entry.owner === owner) this.remove(entry)
  }

  private take(owner: object, batch: Buffer, budget: DecompressionBudget): Entry | null {
    const header = readBatchHeader(batch, 0)
    const { baseOffset, crc } = header
    for (const entry of this.entries) {
      if (entry.owner !== owner || entry.baseOffset !== baseOffset || entry.crc !== crc) continue
      this.remove(entry)
      return entry
    }
    if (budget.bytesLeft <= 0) return null
    let records: Buffer | null = null
    try {
      records = recordBytes(batch, 0, header, decompressedBatchBytesMax)
    } catch (error) {
      if (!(error instanceof MalformedError || error instanceof DecompressedTooLargeError || error instanceof CodecUnavailableError))
        throw error
    }
    budget.bytesLeft -= records?.length ?? decompressedBatchBytesMax
    return { owner, baseOffset, crc, records, sizeBytes: Math.max(entryBytesMin, records?.buffer.byteLength ?? 0) }
  }

  private remove(entry: Entry): void {
    this.entries.delete(entry)
    this.sizeBytes -= entry.sizeBytes
  }
}
