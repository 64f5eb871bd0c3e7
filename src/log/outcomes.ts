import type { FileRange } from '../base/file-range.ts'
import type { Int64 } from '../base/int64.ts'
import type { Epoch, Offset, Timestamp } from '../base/units.ts'
import type { ErrorCode } from '../protocol/errors.ts'

/** The removals of tombstones and transaction markers since the log was opened: by the cleaner, or with all records. */
export interface TombstoneRemovals {
  readonly count: number
  /** All removed tombstones and markers were below this offset. */
  readonly endOffset: Offset
}

/** The result of a leader's append. */
export type AppendOutcome = Appended | Duplicate | Refused

export interface Appended {
  readonly kind: 'appended'
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  /** -1 unless message.timestamp.type is LogAppendTime */
  readonly logAppendTime: Timestamp
  readonly bytes: number
  /** The sum of the record counts in the batch headers. */
  readonly recordCount: number
}

/** An idempotent producer resent a batch that the log already holds. Nothing was appended; the offsets are those of the original. */
export interface Duplicate {
  readonly kind: 'duplicate'
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  readonly logAppendTime: Timestamp
}

/** The append was rejected, and the log is unchanged. */
export interface Refused {
  readonly kind: 'refused'
  readonly error: ErrorCode
  readonly message: string
}

/** The result of a follower's append. `batches` is 0 if the first batch is incomplete or has a later epoch. */
export interface FollowerAppended {
  readonly kind: 'appended'
  readonly batches: number
  readonly bytes: number
  readonly baseOffset: Offset
  readonly lastOffset: Offset
  readonly maxTimestamp: Timestamp
  /** Batches left out because their leader epoch is above `maxEpoch` (KAFKA-18723). */
  readonly skippedBatches: number
}

export type FollowerOutcome = FollowerAppended | Refused

/** The result of a read. A `read` has no records at the log end, or if the first batch exceeds the read's bounds. */
export type ReadOutcome = Read | OutOfRange

export interface Read {
  readonly kind: 'read'
  /** Whole batches in order. The first holds or follows the requested offset. The bytes must not be modified. */
  readonly records: readonly Buffer[]
  /** Only `readAsRange` sets it, in place of `records`. */
  readonly range?: FileRange
  /** Set with `range`, whose batches the caller cannot inspect. False if none of them is transactional. */
  readonly mayBeTransactional?: boolean
  readonly sizeBytes: number
  /** The base offset of the first batch, or the requested offset if there is none. */
  readonly startOffset: Offset
  /** The offset after the last batch, or the requested offset if there is none. */
  readonly endOffset: Offset
}

/** An entry of the transaction index (AbortedTxn). */
export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: Offset
  /** The offset of the abort marker. */
  readonly lastOffset: Offset
  /** Every transaction that ends later starts at or above this offset. */
  readonly lastStableOffset: Offset
}

/** In marker order. Null if segments were removed since the read, which must then be repeated. */
export type AbortedLookup = readonly AbortedTransaction[] | null

/** Below the local log start offset or above logEndOffset. */
export interface OutOfRange {
  readonly kind: 'out-of-range'
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
}

/** `(-1, -1)` if the epoch is unknown. */
export interface EpochEnd {
  readonly epoch: Epoch
  readonly endOffset: Offset
}

export interface TimestampedOffset {
  readonly timestamp: Int64
  readonly offset: Offset
  readonly leaderEpoch: Epoch
}

/** One producer of DescribeProducers. */
export interface ProducerDescription {
  readonly producerId: number
  readonly producerEpoch: number
  /** -1: none yet */
  readonly lastSequence: number
  readonly lastTimestamp: Int64
  readonly coordinatorEpoch: number
  /** -1: no transaction is open */
  readonly currentTxnStartOffset: Offset
}

/**
 * The log has invalid bytes that a torn write cannot explain. The replica must fetch the data again, and never truncate it silently (S-5).
 */
export class CorruptLogError extends Error {
  override readonly name = 'CorruptLogError'
  readonly path: string
  readonly position: number
  /** The log is valid below this offset. */
  readonly validUntil: Offset
  readonly reason: string
  constructor(path: string, position: number, validUntil: Offset, reason: string) {
    super(`${path} at byte ${position}: ${reason}`)
    this.path = path
    this.position = position
    this.validUntil = validUntil
    this.reason = reason
  }
}

/** Returns the result of `read`, or null if it throws CorruptLogError. */
export function nullIfCorrupt<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof CorruptLogError)) throw error
    return null
  }
}

export class RemoteTimeoutError extends Error {
  override readonly name = 'RemoteTimeoutError'

  constructor() {
    super('the remote storage did not deliver the records in time')
  }
}

/** The store works, but every copy of the offset is corrupt, missing or archived. Clients get CORRUPT_MESSAGE (decision 0092). */
export class RemoteUnreadableError extends Error {
  override readonly name = 'RemoteUnreadableError'

  constructor(offset: Offset, reason: string) {
    super(`offset ${offset} cannot be read from remote storage: ${reason}`)
  }
}
