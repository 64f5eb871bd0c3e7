import type { Int64 } from '../../../base/int64.ts'
import type { Clock } from '../../../base/ports.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import type { Offset } from '../../../base/units.ts'
import type { ReadOutcome } from '../../../log/outcomes.ts'
import { readSliceBytes, runInSlices } from '../../../log/run-in-slices.ts'
import { WorkBudget } from '../../../protocol/compression/work-budget.ts'
import { MalformedError } from '../../../protocol/reader.ts'
import type { EncodedHeaders } from '../../../protocol/records/batch-builder.ts'
import { batchCrcIsValid, readBatchHeader } from '../../../protocol/records/batch-header.ts'
import { RecordCursor } from '../../../protocol/records/record-cursor.ts'
import { recordBytesInSlices } from '../../../protocol/records/records.ts'

export interface SourceRecord {
  readonly timestamp: Int64
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** A record can have millions of headers, and decoding them would stall the broker. */
  readonly encodedHeaders?: EncodedHeaders
}

/** The download continues after this time, and the next attempt uses it. */
export const remoteReadMsMax = 5_000
/** A batch may hold millions of records, so only this many offsets are indexed at a time. */
const windowOffsetsMax = 10_000

/** Reads single records of a log. It keeps the latest batch, so that neighbouring offsets cost one read. */
export class SourceRecords {
  private readonly clock: Clock
  private readonly readBatch: (offset: Offset) => Promise<ReadOutcome>
  private readonly copiesHeaders: boolean
  private readonly window = new Map<Offset, SourceRecord>()
  private windowStart: Offset = 0
  private windowEnd: Offset = 0

  constructor(clock: Clock, readBatch: (offset: Offset) => Promise<ReadOutcome>, { copiesHeaders = false } = {}) {
    this.copiesHeaders = copiesHeaders
    this.clock = clock
    this.readBatch = readBatch
  }

  /**
   * Undefined if retention or compaction has removed the record. The bytes are copies, so they do not keep their batch in memory.
   * Rejects with DiskError, CorruptLogError, RemoteTimeoutError or an error of the codec.
   */
  async at(offset: Offset): Promise<SourceRecord | undefined> {
    if (offset < this.windowStart || offset >= this.windowEnd) await this.load(offset)
    const found = this.window.get(offset)
    if (found === undefined) return undefined
    const { timestamp, key, value, encodedHeaders } = found
    const headers = encodedHeaders && { encodedHeaders: { ...encodedHeaders, bytes: Buffer.from(encodedHeaders.bytes) } }
    return { timestamp, key: key && Buffer.from(key), value: value && Buffer.from(value), ...headers }
  }

  private async load(offset: Offset): Promise<void> {
    this.window.clear()
    this.windowStart = offset
    this.windowEnd = offset
    const outcome = await this.readBatch(offset)
    if (outcome.kind !== 'read' || outcome.sizeBytes === 0) return
    const bytes = Buffer.concat(outcome.records)
    const header = readBatchHeader(bytes, 0)
    if (!batchCrcIsValid(bytes, 0, header.sizeBytes))
      throw new MalformedError(`the batch at offset ${header.baseOffset} has an invalid checksum`)
    const end = Math.min(header.baseOffset + header.lastOffsetDelta + 1, offset + windowOffsetsMax)
    const plain = await runInSlices(this.clock, recordBytesInSlices(bytes, 0, header, new WorkBudget(readSliceBytes)))
    const part = (at: number, length: number): Buffer | null => (length < 0 ? null : plain.subarray(at, at + length))
    const cursor = new RecordCursor(plain)
    const slices = new TimeSlices(this.clock)
    for (let index = 0; index < header.recordCount && !header.isControl; index += 1) {
      cursor.next()
      const own = header.baseOffset + cursor.offsetDelta
      if (own >= end) break
      if (own >= offset) {
        const { headerCount: count } = cursor
        const hasHeaders = this.copiesHeaders && count > 0
        this.window.set(own, {
          timestamp: header.timestampType === 'LogAppendTime' ? header.maxTimestamp : cursor.timestamp(header.baseTimestamp),
          key: part(cursor.keyAt, cursor.keyLength),
          value: part(cursor.valueAt, cursor.valueLength),
          ...(hasHeaders && { encodedHeaders: { count, bytes: plain.subarray(cursor.headersAt, cursor.position) } }),
        })
      }
      if (slices.isOver) await slices.next()
    }
    this.windowEnd = end
  }
}
