import type { Int64 } from '../../base/int64.ts'
import type { Millis, Offset, Timestamp } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { transactionNumberModulus } from '../../protocol/records/control-batches.ts'
import type { ProducerDescription } from '../outcomes.ts'
import { type CompletedTransaction, OpenTransactions } from '../transactions/open-transactions.ts'
import type { Control, ProducerAppend } from './producer-append.ts'
import type { ProducerBudget } from './producer-budget.ts'
import { UnreplicatedChanges } from './unreplicated-changes.ts'
import { copiedIdOf, isResetMarker, resetProducerId } from './reset-marker.ts'

/** The number of recent batches per producer that are retained to detect duplicates (ProducerStateEntry.NUM_BATCHES_TO_RETAIN). */
export const producerBatchesMax = 5
const sequenceMax = 0x7fff_ffff
const noSequence = -1
const epochMax = 0x7fff
/** The transaction number of a producer without a commit marker in its epoch. */
export const noCommit = -1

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
  /** Set if the producer's last batch is a marker. It only orders evictions, and snapshots lack it. */
  readonly markerOffset?: Offset
  /** The transaction number of the last commit marker in `epoch`, or -1 without one. Missing if unknown: snapshots and Kafka's markers lack it. */
  readonly lastCommitNumber?: number | undefined
  /** When this replica last applied or loaded a batch of the producer, by its monotonic clock. Missing in a log without a budget. */
  readonly seenAt?: Millis | undefined
}

/** The result of a search of the log for the `lastCommitNumber` that an entry lacks. */
export interface FoundCommit {
  /** The first offset of the transaction that was open during the search. */
  readonly beforeOffset: Offset
  readonly number: number
}

/** The writer of a leader's append. A coordinator's batches have no sequences, so only their epochs are checked. */
export type AppendOrigin = {
  /** The batch may exceed `max.message.bytes`. */
  readonly isSizeExempt?: boolean
} & (
  | { readonly kind: 'client' }
  /** A client whose id another producer may have too. The caller has checked the order, and `copy` is the same batch in the log. */
  | { readonly kind: 'shared-id'; readonly copy: ProducerBatch | null }
  | {
      readonly kind: 'coordinator'
      readonly transactionVersion: number
      readonly lowestNumber?: number | undefined
      readonly foundCommit?: FoundCommit | undefined
      /** A marker is refused if the producer's entry is no longer this one. */
      readonly expectedEntry?: ProducerEntry | undefined
    }
)

export const fromClient: AppendOrigin = { kind: 'client' }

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

function firstSequence(batch: ProducerBatch): number {
  return addToSequence(batch.lastSequence, -batch.offsetDelta)
}

function lastEntrySequence(entry: ProducerEntry): number {
  return entry.batches.at(-1)?.lastSequence ?? noSequence
}

/**
 * The producers of one partition, used to detect duplicate and out-of-order batches and to track transactions
 * (org.apache.kafka.storage.internals.log.ProducerStateManager, ProducerAppendInfo, ProducerStateEntry).
 *
 * Validation is separate from updates. A leader calls `check` for each batch, and `apply` only after the batch is written. A follower only
 * calls `apply`. The state is rebuilt by applying the log's batches to a snapshot or to an empty state.
 */
export class ProducerState {
  private entries = new Map<number, ProducerEntry>()
  private open = new OpenTransactions()
  /** Null until the state includes a transactional producer. */
  private unreplicated: UnreplicatedChanges | null = null
  /** The offset of the last load or truncation. An entry with an earlier batch may have lost older ones, however few it holds. */
  private appliedFrom: Offset = 0
  private expirationMs: number
  private readonly budget: ProducerBudget | undefined

  constructor(expirationMs: number, budget?: ProducerBudget) {
    this.budget = budget
    this.expirationMs = expirationMs
  }

  get size(): number {
    return this.entries.size
  }

  get evictableCount(): number {
    return this.entries.size - this.open.size
  }

  /** The first offset of the earliest open transaction, or Infinity. */
  get firstOpenTransaction(): Offset {
    return this.open.firstOffset
  }

  /** The first offset of the earliest transaction that has no marker below `highWatermark`, or Infinity. */
  firstUnstableOffset(highWatermark: Offset): Offset {
    return this.unreplicated === null ? Infinity : Math.min(this.open.firstOffset, this.unreplicated.firstOffset(highWatermark))
  }

  onHighWatermark(highWatermark: Offset): void {
    this.unreplicated?.releaseBelow(highWatermark)
  }

  list(): readonly ProducerEntry[] {
    return [...this.entries.values()]
  }

  entry(producerId: number): ProducerEntry | undefined {
    return this.entries.get(producerId)
  }

  /** Replaces the state with `entries`, the state just before `offset`. Without a budget, it leaves out those that have expired at `now`. */
  load(entries: Iterable<ProducerEntry>, offset: Offset, now: Timestamp): void {
    this.entries = new Map()
    this.appliedFrom = offset
    this.budget?.recount(this)
    const seenAt = this.budget?.now()
    for (const stored of entries) {
      const entry = seenAt === undefined ? stored : { ...stored, seenAt }
      if (isTransactional(entry)) this.unreplicated ??= new UnreplicatedChanges()
      if (this.isExpired(entry, now)) continue
      this.entries.set(entry.producerId, entry)
      this.budget?.onNewEntry(this)
    }
    this.open = new OpenTransactions(this.entries.values())
    this.unreplicated?.restartAt(offset)
  }

  clear(): void {
    this.entries.clear()
    this.appliedFrom = 0
    this.open = new OpenTransactions()
    this.unreplicated = null
    this.budget?.recount(this)
  }

  /** Validates a leader's batch. `before` is the producer's entry, including the effect of earlier batches of the same append. */
  check(append: ProducerAppend, before: ProducerEntry | undefined, origin = fromClient): ProducerVerdict {
    if (append.producerId === resetProducerId)
      return isResetMarker(append) ? accept : refuse(ErrorCode.INVALID_RECORD, `producer id ${resetProducerId} is reserved`)
    if (origin.kind === 'shared-id') return origin.copy === null ? accept : { kind: 'duplicate', batch: origin.copy }
    if (before === undefined) return accept
    const { control } = append
    const hasSequence = control === null && origin.kind === 'client'
    const duplicate = hasSequence ? findDuplicates(before, append).at(-1) : undefined
    if (duplicate !== undefined) return { kind: 'duplicate', batch: duplicate }
    if (append.producerEpoch < before.epoch) {
      return refuse(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        `epoch ${append.producerEpoch} of producer ${append.producerId} is older than ${before.epoch}`,
      )
    }
    if (control !== null) return control.type === 'other' ? accept : checkMarker(append, control.coordinatorEpoch, before, origin)
    if (hasSequence && !isInSequence(append, before)) return outOfOrder(append, before)
    if (before.currentTxnFirstOffset >= 0 && !append.transactional) {
      return refuse(ErrorCode.INVALID_TXN_STATE, `producer ${append.producerId} has a transaction open and sent a batch outside it`)
    }
    return accept
  }

  /** Returns the transaction that the batch ends, if any. */
  apply(append: ProducerAppend): CompletedTransaction | null {
    const { producerId } = append
    const before = this.entries.get(producerId)
    const after = nextEntry(before, append, this.budget?.now())
    if (after === undefined) return null
    if (isResetMarker(append)) {
      this.load([...this.copiedEntries(), after], append.baseOffset + 1, Number(append.maxTimestamp))
      return null
    }
    this.entries.set(producerId, after)
    if (before === undefined) this.budget?.onNewEntry(this)
    if (append.control === null && !isTransactional(after)) return null
    const completed = this.open.apply(append)
    this.unreplicated ??= new UnreplicatedChanges()
    this.unreplicated.add({ offset: append.baseOffset + append.lastOffsetDelta, producerId, before }, completed)
    return completed
  }

  /**
   * Removes the batches at or above `offset` after a truncation. Returns false if the retained batches and changes do not determine the
   * earlier state; the caller must then load a snapshot and replay the log.
   */
  truncateFrom(offset: Offset): boolean {
    if (!this.undoTransactionsFrom(offset)) return false
    const changed: ProducerEntry[] = []
    for (const entry of this.entries.values()) {
      const kept = entry.batches.filter((batch) => batch.lastOffset < offset)
      if (kept.length === entry.batches.length) continue
      const last = kept.at(-1)
      if (last === undefined && !hasAllBatches(entry, this.appliedFrom)) return false
      changed.push({ ...entry, batches: kept, lastTimestamp: last?.timestamp ?? -1 })
    }
    for (const entry of changed) {
      if (entry.batches.length === 0) this.entries.delete(entry.producerId)
      else this.entries.set(entry.producerId, entry)
    }
    this.appliedFrom = offset
    this.budget?.recount(this)
    return true
  }

  /** Removes expired producers. A given `expirationMs` replaces the current setting. */
  expire(now: Timestamp, expirationMs = this.expirationMs): void {
    this.expirationMs = expirationMs
    for (const entry of this.entries.values()) if (this.isExpired(entry, now)) this.entries.delete(entry.producerId)
    this.budget?.recount(this)
  }

  /** Whether a leader may append the first batch of a producer. */
  admit(producerId: number): boolean {
    return this.budget?.admit(this, producerId) ?? true
  }

  /** Removes producers as if they had expired, and returns their number. `select` gets those without an open transaction. */
  evict(select: (entries: readonly ProducerEntry[]) => readonly ProducerEntry[]): number {
    const evicted = select(this.listProducers().filter((entry) => entry.currentTxnFirstOffset < 0))
    for (const { producerId } of evicted) this.entries.delete(producerId)
    this.budget?.recount(this)
    return evicted.length
  }

  /** The producer of the earliest open transaction. */
  oldestTransaction(): ProducerEntry | undefined {
    const { firstProducerId } = this.open
    return firstProducerId === undefined ? undefined : this.entries.get(firstProducerId)
  }

  describe(): readonly ProducerDescription[] {
    return this.listProducers()
      .filter((entry) => entry.producerId >= 0)
      .map((entry) => ({
        producerId: entry.producerId,
        producerEpoch: entry.epoch,
        lastSequence: lastEntrySequence(entry),
        lastTimestamp: entry.lastTimestamp,
        coordinatorEpoch: entry.coordinatorEpoch,
        currentTxnStartOffset: entry.currentTxnFirstOffset,
      }))
  }

  private listProducers(): readonly ProducerEntry[] {
    return this.list().filter((entry) => entry.producerId !== resetProducerId)
  }

  /** The entries that outlast a reset marker. */
  private copiedEntries(): readonly ProducerEntry[] {
    return this.list()
      .filter((entry) => !isTransactional(entry) && (entry.producerId >= 0 || !this.entries.has(copiedIdOf(entry.producerId))))
      .map((entry) => (entry.producerId < 0 ? entry : { ...entry, producerId: copiedIdOf(entry.producerId) }))
  }

  private undoTransactionsFrom(offset: Offset): boolean {
    if (this.unreplicated === null) return true
    const changes = this.unreplicated.undoFrom(offset)
    if (changes === null) return false
    for (const { producerId, before } of changes) {
      if (before === undefined) this.entries.delete(producerId)
      else this.entries.set(producerId, before)
    }
    this.open = new OpenTransactions(this.entries.values())
    return true
  }

  private isExpired(entry: ProducerEntry, now: Timestamp): boolean {
    if (entry.producerId === resetProducerId) return false
    if (entry.currentTxnFirstOffset >= 0 || now - Number(entry.lastTimestamp) < this.expirationMs) return false
    // Clients set the timestamps, so a producer that writes old records may still retry.
    const { budget } = this
    return !budget || budget.now() - (entry.seenAt ?? -Infinity) >= Math.min(this.expirationMs, budget.retryWindowMs)
  }
}

function isTransactional(entry: ProducerEntry): boolean {
  return entry.coordinatorEpoch >= 0 || entry.currentTxnFirstOffset >= 0
}

/** Whether the entry holds every batch that the producer has ever appended to the partition. Sequence 0 alone also follows a wrap-around. */
function hasAllBatches({ epoch, batches }: ProducerEntry, appliedFrom: Offset): boolean {
  const [first] = batches
  if (first === undefined || first.lastOffset < appliedFrom) return false
  return epoch === 0 && batches.length < producerBatchesMax && firstSequence(first) === 0
}

/** Returns the entry after the batch. Undefined if the producer is unknown and the batch is a control batch other than a marker. */
export function nextEntry(before: ProducerEntry | undefined, append: ProducerAppend, seenAt?: Millis): ProducerEntry | undefined {
  const { control } = append
  if (control !== null) return control.type === 'other' ? before : { ...afterMarker(before, append, control), seenAt }
  const batch: ProducerBatch = {
    lastSequence: append.baseSequence < 0 ? noSequence : addToSequence(append.baseSequence, append.lastOffsetDelta),
    lastOffset: append.baseOffset + append.lastOffsetDelta,
    offsetDelta: append.lastOffsetDelta,
    timestamp: append.maxTimestamp,
  }
  const kept = before !== undefined && before.epoch === append.producerEpoch ? before.batches.slice(1 - producerBatchesMax) : []
  const openTxn = before?.currentTxnFirstOffset ?? -1
  return {
    producerId: append.producerId,
    epoch: append.producerEpoch,
    // A spread allocates 16 spare elements, a large part of the entry of a producer that writes once.
    batches: kept.length === 0 ? [batch] : [...kept, batch],
    coordinatorEpoch: before?.coordinatorEpoch ?? -1,
    lastTimestamp: append.maxTimestamp,
    currentTxnFirstOffset: openTxn < 0 && append.transactional ? append.baseOffset : openTxn,
    lastCommitNumber: lastCommitIn(before, append.producerEpoch),
    seenAt,
  }
}

/** An entry without a coordinator epoch has had no marker, also if it comes from a snapshot. */
export function lastCommitIn(entry: ProducerEntry | undefined, epoch: number): number | undefined {
  return entry?.epoch === epoch && entry.coordinatorEpoch >= 0 ? entry.lastCommitNumber : noCommit
}

/** An end marker closes the transaction and may raise the epoch; it has no sequence. */
function afterMarker(
  before: ProducerEntry | undefined,
  append: ProducerAppend,
  marker: Exclude<Control, { type: 'other' }>,
): ProducerEntry {
  const sameEpoch = before !== undefined && before.epoch === append.producerEpoch
  return {
    producerId: append.producerId,
    epoch: append.producerEpoch,
    batches: sameEpoch ? before.batches : [],
    coordinatorEpoch: marker.coordinatorEpoch,
    lastTimestamp: append.maxTimestamp,
    currentTxnFirstOffset: -1,
    markerOffset: append.baseOffset,
    lastCommitNumber: marker.type === 'COMMIT' ? marker.transactionNumber : lastCommitIn(before, append.producerEpoch),
  }
}

/** The retained batches with the same epoch and sequence numbers, oldest first. */
export function findDuplicates(
  entry: ProducerEntry | undefined,
  append: Pick<ProducerAppend, 'producerEpoch' | 'baseSequence' | 'lastOffsetDelta'>,
): readonly ProducerBatch[] {
  if (append.producerEpoch !== entry?.epoch) return []
  const lastSequence = addToSequence(append.baseSequence, append.lastOffsetDelta)
  return entry.batches.filter((batch) => batch.lastSequence === lastSequence && firstSequence(batch) === append.baseSequence)
}

function isInSequence(append: ProducerAppend, before: ProducerEntry): boolean {
  if (before.epoch === -1) return true
  if (append.producerEpoch !== before.epoch) return append.baseSequence === 0
  const last = lastEntrySequence(before)
  // After a marker that raised the epoch there is no sequence yet: 0 comes next, as -1 + 1.
  return append.baseSequence === last + 1 || (append.baseSequence === 0 && last === sequenceMax)
}

/**
 * From transaction version 2, a marker raises the epoch, so one with the epoch of the open transaction belongs to an earlier transaction
 * (KIP-1228). The same epoch is valid for a retried marker, and when the epoch is exhausted (KAFKA-19999).
 */
function checkMarker(append: ProducerAppend, coordinatorEpoch: number, before: ProducerEntry, origin: AppendOrigin): ProducerVerdict {
  const mustRaiseEpoch = origin.kind === 'coordinator' && origin.transactionVersion >= 2 && before.currentTxnFirstOffset >= 0
  if (mustRaiseEpoch && append.producerEpoch === before.epoch && before.epoch !== epochMax) {
    return refuse(
      ErrorCode.INVALID_PRODUCER_EPOCH,
      `the marker's epoch ${append.producerEpoch} is not above that of the open transaction of producer ${append.producerId}`,
    )
  }
  if (
    origin.kind === 'coordinator' &&
    origin.lowestNumber !== undefined &&
    mayEndLaterTransaction(before, origin.lowestNumber, origin.foundCommit)
  )
    return refuse(ErrorCode.INVALID_PRODUCER_EPOCH, `the open transaction of producer ${append.producerId} may be later than the marker's`)
  if (origin.kind === 'coordinator' && origin.expectedEntry !== undefined && origin.expectedEntry !== before)
    return refuse(ErrorCode.INVALID_PRODUCER_EPOCH, `producer ${append.producerId} has changed since the marker was decided`)
  if (coordinatorEpoch >= before.coordinatorEpoch) return accept
  return refuse(
    ErrorCode.TRANSACTION_COORDINATOR_FENCED,
    `coordinator epoch ${coordinatorEpoch} is older than ${before.coordinatorEpoch} of producer ${before.producerId}`,
  )
}

/**
 * Before transaction version 2, consecutive transactions share an epoch. The open one is the marker's own only if the partition has yet
 * to commit that one, which a lower number of its last commit shows. Stored numbers wrap around.
 */
function mayEndLaterTransaction(entry: ProducerEntry, lowestNumber: number, found: FoundCommit | undefined): boolean {
  const last = found?.beforeOffset === entry.currentTxnFirstOffset ? found.number : lastCommitIn(entry, entry.epoch)
  if (entry.currentTxnFirstOffset < 0 || last === noCommit) return false
  if (last === undefined) return true
  const ahead = (last - (lowestNumber % transactionNumberModulus) + transactionNumberModulus) % transactionNumberModulus
  return ahead < transactionNumberModulus / 2
}

function outOfOrder(append: ProducerAppend, before: ProducerEntry): ProducerVerdict {
  const at = `producer ${append.producerId} epoch ${append.producerEpoch}: sequence ${append.baseSequence}`
  return refuse(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, `${at} after ${lastEntrySequence(before)} of epoch ${before.epoch}`)
}

function refuse(error: ErrorCode, message: string): ProducerVerdict {
  return { kind: 'refuse', error, message }
}
