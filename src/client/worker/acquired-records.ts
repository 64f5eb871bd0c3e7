import type { Epoch, Offset, TopicPartition } from '../../base/units.ts'
import { batchRecords, decompressedBytesMaxDefault, isDecodingError } from '../records/batch-records.ts'
import type { ConsumedRecord } from '../records/topic-record.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { type BatchAt, batchHeaders } from '../../protocol/records/batch-header.ts'

/** Its buffers belong to the response and to the cache, so a handler gets a copy. */
export interface AcquiredRecord extends ConsumedRecord {
  /** With the offset, it identifies the record on every replica. */
  readonly leaderEpoch: Epoch
  readonly isTransactional: boolean
}

/** Lists the fields, because V8 is several times slower with a spread that gains a field. */
function acquiredRecordOf(
  { topic, partition, offset, timestamp, key, value, headers }: ConsumedRecord,
  { header }: BatchAt,
): AcquiredRecord {
  return {
    topic,
    partition,
    offset,
    timestamp,
    key,
    value,
    headers,
    leaderEpoch: header.leaderEpoch,
    isTransactional: header.isTransactional,
  }
}

interface DecodedBatch {
  readonly baseOffset: Offset
  readonly crc: number
  /** By offset delta. */
  readonly records: readonly (ConsumedRecord | undefined)[]
}

/** One for new jobs, and one for retries. */
const cachedBatchesMax = 2

/** Finds the records of one partition's acquired offsets. A response has whole batches, so a large one arrives again for each few jobs. */
export class AcquiredRecords {
  private readonly at: TopicPartition
  /** The latest one is first. */
  private cache: readonly DecodedBatch[] = []

  constructor(at: TopicPartition) {
    this.at = at
  }

  /** The result takes ascending offsets. It returns null for a transaction marker or a compacted record, and an error for an unreadable batch. */
  reader(bytes: Buffer): (offset: Offset) => AcquiredRecord | Error | null {
    const batches = batchHeaders(bytes)
    let batch: BatchAt | null = null
    let decoded: DecodedBatch | Error | null = null
    return (offset) => {
      try {
        while (batch === null || batch.header.lastOffset < offset) {
          const next = batches.next()
          // To call it a gap would archive a job that may exist.
          if (next.done === true) return new MalformedError('the response lacks its batch')
          batch = next.value
          decoded = null
        }
        if (batch.header.isControl || offset < batch.header.baseOffset) return null
        decoded ??= this.decode(bytes, batch)
      } catch (error) {
        if (!isDecodingError(error)) throw error
        decoded = error
      }
      if (decoded instanceof Error) return decoded
      const record = decoded.records[offset - decoded.baseOffset]
      return record === undefined || batch === null ? null : acquiredRecordOf(record, batch)
    }
  }

  clear(): void {
    this.cache = []
  }

  private decode(bytes: Buffer, batch: BatchAt): DecodedBatch {
    const { baseOffset, crc } = batch.header
    let found = this.cache.find((it) => it.baseOffset === baseOffset && it.crc === crc)
    if (found === undefined) {
      const records: ConsumedRecord[] = []
      for (const it of batchRecords(this.at, bytes, batch, decompressedBytesMaxDefault))
        if (typeof it === 'object') records[it.offset - baseOffset] = it
      found = { baseOffset, crc, records }
    }
    this.cache = [found, ...this.cache.filter((it) => it !== found)].slice(0, cachedBatchesMax)
    return found
  }
}
