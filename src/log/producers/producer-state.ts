import type { Int64 } from '../../base/int64.ts'
import type { Offset, Timestamp } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { ProducerDescription } from '../outcomes.ts'

/** The number of recent batches per producer that are retained to detect duplicates (ProducerStateEntry.NUM_BATCHES_TO_RETAIN). */
export const producerBatchesMax = 5
const sequenceMax = 0x7fff_ffff
const noSequence = -1

/** The metadata of a batch that an idempotent producer has appended. */
export interface ProducerBatch {
  readonly lastSequence: number
  readonly lastOffset: Offset
  /** Last offset minus first offset. It also equals last sequence minus first sequence, modulo the wrap-around. */
  readonly offsetDelta: number
  readonly timestamp: Int64
}

/** The state of one producer id in one partition. `batches` is never changed in place. */
export interface ProducerEntry {
  readonly producerId: number
  /** -1: none yet */
  readonly epoch: number
  /** Oldest first, at most `producerBatchesMax`, all of `epoch`. */
  readonly batches: readonly ProducerBatch[]
  readonly coordinatorEpoch: number
  readonly lastTimestamp: Int64
  /** -1: no transaction is open */
  readonly currentTxnFirstOffset: Offset
}

/** The fields of a batch that affect producer state. */
export interface ProducerAppend {
  readonly producerId: number
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly lastOffsetDelta: number
  readonly baseOffset: Offset
  readonly maxTimestamp: Int64
  readonly transactional: boolean
  /** Null for data batches. The coordinator epoch is -1 for a control batch that is not a transaction marker. */
  readonly marker: { readonly coordinatorEpoch: number } | null
}

export type ProducerVerdict =
  | { readonly kind: 'accept' }
  | { readonly kind: 'duplicate'; readonly batch: ProducerBatch }
  | { readonly kind: 'refuse'; readonly error: ErrorCode; readonly message: string }

const accept: ProducerVerdict = { kind: 'accept' }

/** Adds `by`, which may be negative, to a sequence number. Sequences wrap from the largest int32 to 0. */
export function addToSequence(sequence: number, by: number): number {
  const ring = sequenceMax + 1
  return (((sequence + by) % ring) + ring) % ring
}

export function firstSequence(batch: ProducerBatch): number {
  return addToSequence(batch.lastSequence, -batch.offsetDelta)
}

export function lastEntrySequence(entry: ProducerEntry): number {
  return entry.batches.at(-1)?.lastSequence ?? noSequence
}

/**
 * The idempotent producers of one partition, used to detect duplicate and out-of-order batches
 * (org.apache.kafka.storage.internals.log.ProducerStateManager, ProducerAppendInfo, ProducerStateEntry).
 *
 * Validation is separate from updates. A leader calls `check` for each batch, and `apply` only after the batch is written. A follower only
 * calls `apply`. The state is rebuilt by applying the log's batches to a snapshot or to an empty state.
 */
export class ProducerState {
  private entries = new Map<number, ProducerEntry>()
  private expirationMs: number

  constructor(expirationMs: number) {
    this.expirationMs = expirationMs
  }

  get size(): number {
    return this.entries.size
  }

  /** The first offset of the earliest open transaction, or Infinity. */
  get firstOpenTransaction(): Offset {
    let first = Infinity
    for (const { currentTxnFirstOffset } of this.entries.values()) {
      if (currentTxnFirstOffset >= 0 && currentTxnFirstOffset < first) first = currentTxnFirstOffset
    }
    return first
  }

  list(): readonly ProducerEntry[] {
    return [...this.entries.values()]
  }

  entry(producerId: number): ProducerEntry | undefined {
    return this.entries.get(producerId)
  }

  /** Replaces the state with `entries`, leaving out those that have expired at `now`. */
  load(entries: readonly ProducerEntry[], now: Timestamp): void {
    this.entries = new Map()
    for (const entry of entries) if (!this.isExpired(entry, now)) this.entries.set(entry.producerId, entry)
  }

  clear(): void {
    this.entries.clear()
  }

  /** Validates a client's batch. `before` is the producer's entry, including the effect of earlier batches of the same append. */
  check(append: ProducerAppend, before: ProducerEntry | undefined): ProducerVerdict {
    if (before === undefined) return accept
    const duplicate = findDuplicate(before, append)
    if (duplicate !== undefined) return { kind: 'duplicate', batch: duplicate }
    if (append.producerEpoch < before.epoch) {
      return refuse(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        `epoch ${append.producerEpoch} of producer ${append.producerId} is older than ${before.epoch}`,
      )
    }
    if (append.marker !== null) return checkCoordinator(append.marker.coordinatorEpoch, before)
    if (!isInSequence(append, before)) return outOfOrder(append, before)
    if (before.currentTxnFirstOffset >= 0 && !append.transactional) {
      return refuse(ErrorCode.INVALID_TXN_STATE, `producer ${append.producerId} has a transaction open and sent a batch outside it`)
    }
    return accept
  }

  apply(append: ProducerAppend): void {
    const after = nextEntry(this.entries.get(append.producerId), append)
    if (after !== undefined) this.entries.set(append.producerId, after)
  }

  /**
   * Removes the batches at or above `offset` after a truncation. Returns false, with nothing changed, if the retained batches do not
   * determine the earlier state; the caller must then replay the log. That is always the case with transactions, because the offsets of
   * markers are not retained.
   */
  truncateFrom(offset: Offset): boolean {
    const changed: ProducerEntry[] = []
    for (const entry of this.entries.values()) {
      if (entry.coordinatorEpoch >= 0 || entry.currentTxnFirstOffset >= 0) return false
      const kept = entry.batches.filter((batch) => batch.lastOffset < offset)
      if (kept.length === entry.batches.length) continue
      const last = kept.at(-1)
      if (last === undefined && !hasAllBatches(entry)) return false
      changed.push({ ...entry, batches: kept, lastTimestamp: last?.timestamp ?? -1 })
    }
    for (const entry of changed) {
      if (entry.batches.length === 0) this.entries.delete(entry.producerId)
      else this.entries.set(entry.producerId, entry)
    }
    return true
  }

  /** Removes expired producers. A given `expirationMs` replaces the current setting. */
  expire(now: Timestamp, expirationMs = this.expirationMs): void {
    this.expirationMs = expirationMs
    for (const entry of this.entries.values()) if (this.isExpired(entry, now)) this.entries.delete(entry.producerId)
  }

  describe(): readonly ProducerDescription[] {
    return this.list().map((entry) => ({
      producerId: entry.producerId,
      producerEpoch: entry.epoch,
      lastSequence: lastEntrySequence(entry),
      lastTimestamp: entry.lastTimestamp,
      coordinatorEpoch: entry.coordinatorEpoch,
      currentTxnStartOffset: entry.currentTxnFirstOffset,
    }))
  }

  private isExpired(entry: ProducerEntry, now: Timestamp): boolean {
    return entry.currentTxnFirstOffset < 0 && now - Number(entry.lastTimestamp) >= this.expirationMs
  }
}

/** Whether the entry holds every batch that the producer has ever appended to the partition. */
function hasAllBatches({ epoch, batches }: ProducerEntry): boolean {
  const [first] = batches
  return epoch === 0 && batches.length < producerBatchesMax && first !== undefined && firstSequence(first) === 0
}

/** Returns the entry after the batch. Undefined if the producer is unknown and the batch is a control batch other than a marker. */
export function nextEntry(before: ProducerEntry | undefined, append: ProducerAppend): ProducerEntry | undefined {
  if (append.marker !== null) return afterMarker(before, append, append.marker.coordinatorEpoch)
  const batch: ProducerBatch = {
    lastSequence: addToSequence(append.baseSequence, append.lastOffsetDelta),
    lastOffset: append.baseOffset + append.lastOffsetDelta,
    offsetDelta: append.lastOffsetDelta,
    timestamp: append.maxTimestamp,
  }
  const kept = before !== undefined && before.epoch === append.producerEpoch ? before.batches.slice(1 - producerBatchesMax) : []
  const openTxn = before?.currentTxnFirstOffset ?? -1
  return {
    producerId: append.producerId,
    epoch: append.producerEpoch,
    batches: [...kept, batch],
    coordinatorEpoch: before?.coordinatorEpoch ?? -1,
    lastTimestamp: append.maxTimestamp,
    currentTxnFirstOffset: openTxn < 0 && append.transactional ? append.baseOffset : openTxn,
  }
}

/** An end marker closes the transaction and may raise the epoch; it has no sequence. Other control batches change nothing. */
function afterMarker(before: ProducerEntry | undefined, append: ProducerAppend, coordinatorEpoch: number): ProducerEntry | undefined {
  if (coordinatorEpoch < 0) return before
  const sameEpoch = before !== undefined && before.epoch === append.producerEpoch
  return {
    producerId: append.producerId,
    epoch: append.producerEpoch,
    batches: sameEpoch ? before.batches : [],
    coordinatorEpoch,
    lastTimestamp: append.maxTimestamp,
    currentTxnFirstOffset: -1,
  }
}

function findDuplicate(entry: ProducerEntry, append: ProducerAppend): ProducerBatch | undefined {
  if (append.producerEpoch !== entry.epoch || append.marker !== null) return undefined
  const lastSequence = addToSequence(append.baseSequence, append.lastOffsetDelta)
  return entry.batches.find((batch) => batch.lastSequence === lastSequence && firstSequence(batch) === append.baseSequence)
}

function isInSequence(append: ProducerAppend, before: ProducerEntry): boolean {
  if (before.epoch === -1) return true
  if (append.producerEpoch !== before.epoch) return append.baseSequence === 0
  const last = lastEntrySequence(before)
  // After a marker that raised the epoch there is no sequence yet: 0 comes next, as -1 + 1.
  return append.baseSequence === last + 1 || (append.baseSequence === 0 && last === sequenceMax)
}

function checkCoordinator(coordinatorEpoch: number, before: ProducerEntry): ProducerVerdict {
  if (coordinatorEpoch >= before.coordinatorEpoch) return accept
  return refuse(
    ErrorCode.TRANSACTION_COORDINATOR_FENCED,
    `coordinator epoch ${coordinatorEpoch} is older than ${before.coordinatorEpoch} of producer ${before.producerId}`,
  )
}

function outOfOrder(append: ProducerAppend, before: ProducerEntry): ProducerVerdict {
  const at = `producer ${append.producerId} epoch ${append.producerEpoch}: sequence ${append.baseSequence}`
  return refuse(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, `${at} after ${lastEntrySequence(before)} of epoch ${before.epoch}`)
}

function refuse(error: ErrorCode, message: string): ProducerVerdict {
  return { kind: 'refuse', error, message }
}
