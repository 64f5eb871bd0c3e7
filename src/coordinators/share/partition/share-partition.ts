/**
 * The delivery state of one partition for one share group, on the partition's leader (KIP-932, KIP-1191).
 *
 *   AVAILABLE → ACQUIRED      a fetch; the delivery count rises
 *   AVAILABLE → ARCHIVED      retention or compaction removed the record, or its transaction aborted
 *   ACQUIRED  → ACKNOWLEDGED  accept
 *   ACQUIRED  → AVAILABLE     release, lock expiry or session close, below the delivery limit if there is one
 *   ACQUIRED  → AVAILABLE     the member returns a record that it has not started on; the delivery count falls back
 *   ACQUIRED  → AVAILABLE     a worker is lost, and another job may be the cause (`lost-workers.ts`); the delivery count falls back
 *   AVAILABLE → ACQUIRED      a worker claims a delivery that it has from an earlier session or leader, even during a restarted back-off
 *   ACQUIRED  → ARCHIVING     reject, or a release at the delivery limit, with a dead-letter topic
 *   ACQUIRED  → ARCHIVED      the same without a dead-letter topic; a gap
 *   ARCHIVING → ARCHIVED      the dead letter is written
 *
 * A queue's released job waits in memory, or as a copy in the timer topic. "Copying" is AVAILABLE in the stored state:
 *
 *   ACQUIRED  → AVAILABLE     a release with a delay (`RetryJob`); like a return, it is not stored and the delivery count falls back
 *   AVAILABLE → copying       that release, a long back-off, or any back-off above CROWDED_RECORDS
 *   copying   → ACKNOWLEDGED  the copy is stored
 *   copying   → AVAILABLE     the copy has failed; the wait continues
 *   AVAILABLE → ARCHIVING     a fetch shows that the record is a copy, and that its last delivery was the job's last attempt
 *
 * Invariants:
 * 1. At most one member holds an offset.
 * 2. Every transition except an acquisition and its return is stored, and has no consequence until its write commits: no confirmation, no
 *    redelivery, no dead letter, no move of the start offset.
 * 3. A transition is never rolled back. A failed write may still commit, so the next write repeats its content. The coordinator keeps the highest
 *    (delivery count, state) of an offset, and each transition raises that pair, so a late or repeated write changes nothing.
 *    Only a release at `storedDeliveryCountMax` repeats the stored pair.
 * 4. The start offset passes only ACKNOWLEDGED and ARCHIVED records. It waits for a lock or a dead letter even below the log start offset.
 * 5. One write is in flight at a time. It carries all transitions since the last committed write.
 * 6. An incomplete offset below the end offset is either in `records` or in `waiting`. A stored complete one is in neither, so memory and
 *    the cost of a fetch do not grow with the distance between the start offset and the end offset.
 * 7. An AVAILABLE record is not acquired before its back-off or the delivery delay has ended. A new leader shortens a long back-off
 *    (decision 0167).
 * 8. No fetch raises the number of incomplete records above INCOMPLETE_RECORDS_MAX, however large a batch is.
 * 9. A record is neither acquired nor claimed while it is being copied, and uses no record lock. Its copy is due no earlier than it was.
 * 10. The stored delivery count belongs to the record. The limit and the back-off add the attempts of earlier copies, but every record is
 *    delivered at least once.
 * 11. Where back-offs can be copied or deliveries have no limit, due retries and new records alternate, so neither starves the other.
 *    Without a limit, the retry whose failure is oldest goes first, so no retry starves another.
 * 12. Without a delivery limit, a record in the log is complete only after a member has accepted or rejected it, or reported it as a gap.
 *
 * After each input the caller runs `takeWrite`, `takeFailures`, `takeDeadLetters` and `takeCopies`, and sets a timer for `deadline`.
 */
import { assert, unreachable } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { noOutcomes, type OutcomeCounts } from '../../../protocol/queues/outcome-fields.ts'
import { backoffOf, storedDeliveryCountMax } from '../../../protocol/retry-backoff.ts'
import { classifyAcknowledgement, endOfRun, isAcknowledgeType, refusalOf } from './acknowledgement.ts'
import { Acquisition } from './acquisition.ts'
import { assertWithinLimits, type FetchFacts, fetchLimitOf } from './fetch-limit.ts'
import {
  attemptsOf,
  hasFailed,
  InFlightRecords,
  isTerminal,
  NOT_WAITING,
  sizeOf,
  type InFlightRange,
  type Retry,
} from './in-flight-records.ts'
import { assertInvariants } from './invariants.ts'
import { classifyLoss, isSuspect, type Loss, LOSSES_KEPT_MS, NO_LOSSES, RECONNECT_MS } from './lost-workers.ts'
import { copyOf, mayCopy, needsCopy, oldestRetry, retryTimeOf, waitStartOf } from './retries.ts'
import {
  AcknowledgeType,
  RecordState,
  type AcknowledgementBatch,
  type AcknowledgeResult,
  type AcquiredRecords,
  type AcquireRequest,
  type ArchivingRecords,
  type Claim,
  type CopyOutcome,
  type DeadLetterCause,
  type DeliveryLimit,
  type FailedRange,
  type FetchedBatch,
  type GivenUpRange,
  type HeldJobs,
  type JobCopy,
  type LoadedState,
  type OffsetRange,
  type RecordCounts,
  type ReleaseCause,
  type ReleaseNotes,
  type SharePartitionSettings,
  type StateWrite,
  type SuspectMode,
} from './types.ts'
import { DUE_TIMES_PER_RANGE_MAX, dueTimeOf, restartTimeOf, type WaitingRange, WaitingRecords } from './waiting-records.ts'

/** The pause between a failed state write and the next one. */
export const WRITE_RETRY_BACKOFF_MS = 100

/**
 * The delivery of new records pauses at this many incomplete records, waiting ones included. Each needs at most two state batches of 20
 * bytes, and the state must fit in one record batch of 1 MiB.
 */
export const INCOMPLETE_RECORDS_MAX = 20_000
/** Above this many incomplete records, short back-offs go to the timer topic too. The rest of the limit absorbs failures meanwhile. */
export const CROWDED_RECORDS = INCOMPLETE_RECORDS_MAX / 2
/** The log is read past this many records that wait for the delivery delay. A read may add as many again. */
export const DELAYED_RECORDS_AHEAD = 4_000
/** From this distance to the start offset on, all complete records are stored alike, so the coordinator merges their state batches. */
const EXACT_STATE_OFFSETS = 2_000
/** Outranks every other state of an offset. */
const COMPLETE = { state: RecordState.ARCHIVED, deliveryCount: 2 ** 15 - 1 }

const MAX_INT32 = 2 ** 31 - 1
const WAIT_SETTINGS = ['retryBackoffMs', 'retryBackoffMaxMs', 'deliveryDelayMs', 'backoffsEndedAt'] as const
const NO_RANGES: readonly never[] = []
const DONE: AcknowledgeResult = { kind: 'done' }
/** The errors of the attempts for which no member has reported one. */
const FAILURES = {
  released: 'The worker released the job without reporting an error, or lost its connection.',
  rejected: 'The worker rejected the job without reporting an error.',
  closed: 'The worker closed its session on the last attempt, without an outcome.',
  expired: 'The lock expired. The worker was blocked, stopped or unreachable.',
  disconnected: 'The connection to the worker was lost. The worker may have crashed.',
  interrupted: 'The worker closed again while the job ran. The job may have caused that.',
}

export class SharePartition {
  /** Change them through `reconfigure`. */
  settings: SharePartitionSettings
  /** False if `takeCopies` would return nothing. */
  mayHaveCopies = false
  /** Includes the transitions that are not stored yet. */
  readonly outcomes: { -readonly [Name in keyof OutcomeCounts]: number }
  private readonly failures: FailedRange[] = []
  private readonly records: InFlightRecords
  private readonly waiting = new WaitingRecords()
  private lost: OffsetRange[] = []
  /** The loaded start offset, plus the number of later offsets that are stored as complete. */
  private completeCount: number
  private readonly givenUp: GivenUpRange[] = []
  private readonly requestedRetries: number[] = []
  private readonly completedRetries: number[] = []
  /** The latest fetch acquired only retries, so the next one starts at the new records. */
  private prefersNew = false
  /** The write that completes the latest copied record. */
  private copiedWriteId = 0
  private logStartOffset = 0
  private isFenced = false
  /** No lock expires before this time. */
  private lockDeadline = Infinity
  private lossesKeptUntil: number | null = null
  /** Saves the search for suspects where no worker was ever lost. */
  private mayHaveSuspects = false

  private nextWriteId = 1
  private committedWriteId = 0
  private writing = false
  private needsWrite: boolean
  private retryAt: number | null = null
  private startOffsetStored: boolean
  private mayHaveDeadLetters = true

  constructor(loaded: LoadedState, settings: SharePartitionSettings, now: number) {
    this.settings = settings
    this.outcomes = { ...(loaded.outcomes ?? noOutcomes) }
    this.startOffsetStored = loaded.startOffsetStored
    this.needsWrite = !loaded.startOffsetStored
    this.records = new InFlightRecords(loaded.startOffset)
    this.completeCount = loaded.startOffset
    for (const batch of loaded.stateBatches) {
      this.records.extendTo(batch.lastOffset + 1)
      for (const range of this.records.isolate(batch.firstOffset, batch.lastOffset)) {
        // An unknown state is delivered again, which loses nothing.
        const known = batch.deliveryState >= RecordState.ACKNOWLEDGED && batch.deliveryState <= RecordState.ARCHIVED
        range.state = known ? batch.deliveryState : RecordState.AVAILABLE
        range.deliveryCount = batch.deliveryCount
        range.batchFirstOffset = range.firstOffset
        range.batchSize = sizeOf(range)
        if (batch.deliveryCount > 0 && loaded.restartsBackoffs === true) {
          range.retry = { cause: 'restarted', since: now }
          for (const part of this.splitForJitter(range)) part.waitingSince = restartTimeOf(part, settings, now)
        }
        // Kafka's format has no field for the cause.
        if (range.state === RecordState.ARCHIVING)
          range.cause = batch.deliveryCount >= settings.deliveryCountLimit ? 'delivery-limit' : 'rejected'
      }
    }
    this.sweep(now)
  }

  get startOffset(): number {
    return Math.min(this.records.ranges[0]?.firstOffset ?? this.records.endOffset, this.waiting.firstOffset)
  }

  /** The offset after the last one in flight. */
  get endOffset(): number {
    return this.records.endOffset
  }

  /** The offsets that neither wait nor are stored as complete. */
  get inFlightCount(): number {
    return this.records.size - this.records.sizeBelow(this.logStartOffset)
  }

  /** The ends of back-offs are not stored, so they are lost with this object. */
  get hasBackoffs(): boolean {
    return this.waiting.size > this.waiting.undelivered
  }

  /** The limit that pauses first deliveries. Null while undelivered records wait only for a member or for the delivery delay. */
  get reachedLimit(): DeliveryLimit | null {
    if (this.freeLocks() > 0 || this.waiting.undelivered > 0) return null
    const available = this.records.ranges.filter((it) => it.state === RecordState.AVAILABLE && this.isDurable(it))
    if (available.some((it) => it.deliveryCount === 0)) return null
    if (this.freeCapacity() <= 0) return 'incomplete-records'
    return available.length > 0 ? null : 'record-locks'
  }

  /** The locks and losses of workers without a session are lost with this object too. */
  get awaitsWorkers(): boolean {
    return this.lossesKeptUntil !== null && this.records.ranges.some((it) => it.state === RecordState.ACQUIRED || it.losses !== NO_LOSSES)
  }

  /** The suspects that wait only for a worker. */
  get availableSuspects(): number {
    if (!this.mayHaveSuspects) return 0
    return this.records.ranges.reduce((sum, it) => sum + (it.state === RecordState.AVAILABLE && isSuspect(it) ? sizeOf(it) : 0), 0)
  }

  /** The coordinator refused a write for good. The caller discards this object and loads the state again. */
  get fenced(): boolean {
    return this.isFenced
  }

  /** When to call `onTime`, or Infinity. It may be early. */
  get deadline(): number {
    return this.isFenced
      ? Infinity
      : Math.min(this.lockDeadline, this.retryAt ?? Infinity, this.lossesKeptUntil ?? Infinity, this.waiting.deadline)
  }

  count(): RecordCounts {
    const sizeIn = (state: number): number => this.records.ranges.reduce((sum, it) => sum + (it.state === state ? sizeOf(it) : 0), 0)
    return { waiting: sizeIn(RecordState.AVAILABLE), delayed: this.waiting.size, running: sizeIn(RecordState.ACQUIRED) }
  }

  get retryingCount(): number {
    return this.waiting.retrying
  }

  /** The records of `count`, in order. */
  heldJobs(): HeldJobs[] {
    const held = (range: InFlightRange, state: HeldJobs['state'], dueAt: number | null = null): HeldJobs => {
      const { firstOffset, lastOffset, memberId, retry } = range
      const holder = state === 'running' ? memberId : null
      return { firstOffset, lastOffset, state, attempts: attemptsOf(range), dueAt, memberId: holder, error: retry?.error ?? null }
    }
    return [
      ...this.records.ranges.filter((it) => it.state === RecordState.AVAILABLE).map((it) => held(it, 'waiting')),
      ...this.records.ranges.filter((it) => it.state === RecordState.ACQUIRED).map((it) => held(it, 'running')),
      ...this.waiting.ranges().map((it) => held(it, hasFailed(it) ? 'retrying' : 'delayed', dueTimeOf(it, this.settings))),
    ].sort((a, b) => a.firstOffset - b.firstOffset)
  }

  reconfigure(settings: SharePartitionSettings, now: number): void {
    const before = this.settings
    this.settings = settings
    if (settings.copiesBackoffs !== before.copiesBackoffs) this.mayHaveCopies ||= this.hasBackoffs
    if (WAIT_SETTINGS.every((name) => settings[name] === before[name])) return
    this.restore(this.waiting.takeDue(Infinity))
    this.sweep(now)
  }

  /** The offset at which to read the log, or null while nothing can be acquired. New records below `readableEnd` can precede retries. */
  nextFetchOffset(readableEnd = 0, suspects: SuspectMode = 'all'): number | null {
    if (this.isFenced || !this.startOffsetStored) return null
    const isOffered = (range: InFlightRange): boolean => range.state === RecordState.AVAILABLE && (suspects !== 'none' || !isSuspect(range))
    if (this.prefersNew && readableEnd > 0) {
      const undelivered = this.records.ranges.find((it) => isOffered(it) && it.deliveryCount === 0)
      if (undelivered !== undefined) return undelivered.firstOffset
      if (this.records.endOffset < readableEnd && this.mayExtend()) return this.records.endOffset
    }
    const isReady = (range: InFlightRange): boolean => isOffered(range) && this.isDurable(range)
    const next = (this.isUnlimited ? oldestRetry(this.records.ranges, isReady) : undefined) ?? this.records.ranges.find(isReady)
    if (next !== undefined) return next.firstOffset
    return this.mayExtend() ? this.records.endOffset : null
  }

  /** Locks records of the fetched batches for a member. The result is sorted. If it is empty, `nextFetchOffset` may still have moved. */
  acquire(request: AcquireRequest, now: number): readonly AcquiredRecords[] {
    const { records } = this
    const first = request.batches[0]
    if (first === undefined || !this.mayAcquire(request)) return []

    for (const batch of request.batches) this.noteCopies(batch, now)
    // These depend on `prefersNew`, which lasts for one fetch. That fetch skips the retries at the start of its first batch,
    // as does one that starts at the oldest retry.
    const freeLocks = this.freeLocks()
    const firstOffset = this.prefersNew || this.isUnlimited ? Math.max(first.firstOffset, request.fetchOffset) : first.firstOffset
    this.prefersNew = false
    const freeCapacity = this.freeCapacity()

    // Compaction has removed the offsets before the first batch, so the limits count from there.
    this.archiveAvailable(request.fetchOffset, first.firstOffset - 1)
    const locksEnd = records.endOffset + freeLocks
    const capacityEnd = records.endOffset + freeCapacity

    const waitingBefore = this.waiting.size
    const batches = this.settings.deliveryDelayMs > 0 ? this.holdBack(request.batches, locksEnd, capacityEnd, now) : request.batches
    const heldBack = this.waiting.size - waitingBefore

    const facts: FetchFacts = {
      maxRecords: request.maxRecords,
      recordLimit: request.recordLimit,
      endOffset: records.endOffset,
      freeLocks,
      // A record that is held back uses no lock.
      locksEnd: locksEnd + heldBack,
      capacityEnd,
    }
    const acquired = this.lockBatches(request, batches, firstOffset, facts, now)
    assertWithinLimits(facts, acquired)

    this.prefersNew = this.prefersNewAfter(acquired, freeCapacity)
    return acquired
  }

  /** Applies all of the batches or none, by the rule in `acknowledgement.ts`. */
  acknowledge(
    memberId: string,
    batches: readonly AcknowledgementBatch[],
    now: number,
    cause: ReleaseCause = 'failed',
    notes?: ReleaseNotes,
    isWorker = false,
  ): AcknowledgeResult {
    const { records, startOffset, isFenced } = this
    const { renewEnabled } = this.settings
    const situation = classifyAcknowledgement({ memberId, isWorker, isFenced, startOffset, records, renewEnabled }, batches)
    if (situation.kind !== 'held') return refusalOf(situation)

    if (notes !== undefined) this.isolateNoted(notes)
    let changed = false
    for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
      for (let from = 0, to = 0; from < types.length; from = to) {
        const type = types[from]
        assert(type !== undefined && isAcknowledgeType(type), 'an acknowledgement has an unknown type')
        to = endOfRun(types, from)
        // The last run reaches to the end of the batch, which covers a batch with a single type.
        const lastOfRun = to === types.length ? lastOffset : firstOffset + to - 1
        // No range is below the start offset, so the ignored offsets drop out here.
        for (const range of records.isolate(firstOffset + from, lastOfRun)) {
          assert(range.state === RecordState.ACQUIRED && range.memberId === memberId, 'a member acknowledges a record without its lock')
          this.applyAcknowledgement(range, type, cause, now, notes)
          changed ||= !this.isDurable(range)
        }
      }
    }
    if (notes?.delays !== undefined) this.sweep(now)
    return changed ? { kind: 'pending', writeId: this.nextWriteId } : DONE
  }

  /** Releases the records of a member whose share session closed. */
  releaseMember(memberId: string, cause: ReleaseCause, now: number): void {
    for (const range of this.records.ranges)
      if (range.state === RecordState.ACQUIRED && range.memberId === memberId) this.release(range, cause, now)
  }

  /** Shortens the locks of a worker whose connection has ended. */
  onDisconnected(memberId: string, now: number): void {
    this.lossesKeptUntil = now + LOSSES_KEPT_MS
    for (const range of this.records.ranges) {
      if (range.memberId !== memberId || range.state !== RecordState.ACQUIRED) continue
      range.isDisconnected = true
      range.lockDeadline = Math.min(range.lockDeadline, now + RECONNECT_MS)
      this.lockDeadline = Math.min(this.lockDeadline, range.lockDeadline)
    }
  }

  /** The member is closing, and is about to return this record, which it has started. */
  onInterrupted(memberId: string, offset: number, now: number): void {
    if (!this.records.overlapping(offset, offset).some((it) => it.memberId === memberId && it.state === RecordState.ACQUIRED)) return
    this.lossesKeptUntil = now + LOSSES_KEPT_MS
    for (const range of this.records.isolate(offset, offset)) range.isInterrupted = true
  }

  /** Returns the granted claims. The caller has checked that the log has their records. */
  claim(memberId: string, claims: readonly Claim[], now: number): readonly Claim[] {
    if (this.isFenced || !this.startOffsetStored) return []
    const mayWait = claims.some(({ offset }) => offset >= this.waiting.firstOffset && this.records.overlapping(offset, offset).length === 0)
    const endOffsetMax = this.records.endOffset + this.freeLocks()
    if (mayWait) this.restore(this.waiting.takeDue(Infinity))
    const granted = claims.filter(({ offset, deliveryCount, runsAlone }) => {
      if (offset < endOffsetMax) this.records.extendTo(offset + 1)
      const [range] = this.records.isolate(offset, offset)
      if (range === undefined || !this.isDurable(range)) return false
      const isOwn = range.state === RecordState.ACQUIRED && range.memberId === memberId && range.deliveryCount === deliveryCount
      if (!isOwn && (range.state !== RecordState.AVAILABLE || range.deliveryCount !== deliveryCount - 1)) return false
      Object.assign(range, { state: RecordState.ACQUIRED, deliveryCount, memberId, isDisconnected: false, isInterrupted: false })
      range.holder = runsAlone ? 'running-suspect' : 'worker'
      if (range.batchSize === 0) Object.assign(range, { batchFirstOffset: offset, batchSize: 1 })
      this.renew(range, now)
      return true
    })
    if (mayWait) this.sweep(now)
    return granted
  }

  /** The acquired records that may have crashed their earlier holders. */
  suspectsAmong(acquired: readonly OffsetRange[]): readonly OffsetRange[] {
    return acquired
      .flatMap((it) => this.records.overlapping(it.firstOffset, it.lastOffset))
      .filter(isSuspect)
      .map(({ firstOffset, lastOffset }) => ({ firstOffset, lastOffset }))
  }

  /** The acquired records, with delivery counts that include the attempts of earlier copies. */
  withAttempts(acquired: readonly AcquiredRecords[]): readonly AcquiredRecords[] {
    return acquired.flatMap((whole) => {
      const parts = this.records.overlapping(whole.firstOffset, whole.lastOffset)
      if (parts.every((it) => it.usedAttempts === null)) return whole
      return parts.map((it) => ({ firstOffset: it.firstOffset, lastOffset: it.lastOffset, deliveryCount: attemptsOf(it) }))
    })
  }

  /** When the acquired records that have waited for a retry became due. */
  dueTimes(acquired: readonly OffsetRange[]): { offset: number; dueAt: number }[] {
    const times = []
    for (const range of acquired.flatMap((it) => this.records.overlapping(it.firstOffset, it.lastOffset))) {
      if (range.retry === null) continue
      const dueAt = retryTimeOf({ ...range, deliveryCount: range.deliveryCount - 1 }, this.settings)
      for (let offset = range.firstOffset; offset <= range.lastOffset; offset++) times.push({ offset, dueAt })
    }
    return times
  }

  /** About `countMax` jobs for the timer topic. The caller reports each to `onCopied`. */
  takeCopies(countMax: number): readonly JobCopy[] {
    const { settings, waiting } = this
    if (!this.mayHaveCopies || this.isFenced) return NO_RANGES
    const completing = this.records.ranges.reduce((sum, it) => sum + (isTerminal(it) ? sizeOf(it) : 0), 0)
    // An acknowledgement waits for a requested copy, so those go first.
    const requested = waiting.startCopies(countMax, (it) => it.retry?.cause === 'requested' && mayCopy(it, settings))
    const excess = this.excess() - completing - requested.length
    const others = waiting.startCopies(
      countMax - requested.length,
      (it, count) => needsCopy(it, settings) || (count < excess && mayCopy(it, settings)),
    )
    this.mayHaveCopies = requested.length + others.length >= countMax
    return [...requested, ...others].map((it) => copyOf(it, settings))
  }

  /** Ignores the offsets that already have an outcome. */
  onCopied(offsets: readonly number[], outcome: CopyOutcome, now: number): void {
    const ranges = this.waiting.endCopies(offsets)
    if (ranges.length === 0) return
    this.restore(ranges)
    for (const range of ranges) {
      // As after a delivery, so that this state outranks a late write from before the load.
      if (outcome === 'stored') range.deliveryCount++
      if (outcome === 'stored') this.transition(range, RecordState.ACKNOWLEDGED)
      else if (range.lastOffset < this.logStartOffset) this.archiveAvailable(range.firstOffset, range.lastOffset)
      else if (outcome === 'uncopyable') range.retry &&= { ...range.retry, isUncopyable: true }
    }
    if (outcome === 'stored') this.outcomes.copied += ranges.length
    if (outcome === 'stored') this.copiedWriteId = this.nextWriteId
    else this.sweep(now)
  }

  /** A copy may exist whose original is not stored as complete, so the job would run twice after a leader change. */
  get isCopying(): boolean {
    return this.waiting.isCopying || this.committedWriteId < this.copiedWriteId
  }

  /** The offsets that were released with a delay since the last call. Their confirmation waits for `takeCompletedRetries`. */
  takeRequestedRetries(): readonly number[] {
    return this.requestedRetries.length === 0 ? NO_RANGES : this.requestedRetries.splice(0)
  }

  /** The offsets with a requested retry that have been stored as complete since the last call. */
  takeCompletedRetries(): readonly number[] {
    return this.completedRetries.length === 0 ? NO_RANGES : this.completedRetries.splice(0)
  }

  /** Releases expired locks, and ends waits and the pause after a failed write. Returns the number of offsets whose locks expired. */
  onTime(now: number): number {
    const due = this.waiting.takeDue(now)
    for (const range of due) range.waitingSince = NOT_WAITING
    this.restore(due)
    if (this.retryAt !== null && this.retryAt <= now) this.retryAt = null
    if (this.lossesKeptUntil !== null && this.lossesKeptUntil <= now) this.lossesKeptUntil = null
    if (now < this.lockDeadline) return 0
    let expired = 0
    this.lockDeadline = Infinity
    for (const range of this.records.ranges) {
      if (range.state !== RecordState.ACQUIRED) continue
      if (range.lockDeadline > now) {
        this.lockDeadline = Math.min(this.lockDeadline, range.lockDeadline)
      } else {
        expired += sizeOf(range)
        this.onLoss(range, 'crash', now, range.isDisconnected ? FAILURES.disconnected : FAILURES.expired)
      }
    }
    if (expired > 0 && this.mayHaveSuspects) this.sweep(now)
    return expired
  }

  /** Archives the available records that retention or DeleteRecords removed. Holders of removed records can still acknowledge them. */
  onLogStartOffset(logStartOffset: number): void {
    if (logStartOffset <= this.logStartOffset) return
    this.logStartOffset = logStartOffset
    this.restore(this.waiting.takeBelow(logStartOffset))
    this.archiveAvailable(this.startOffset, logStartOffset - 1)
  }

  /** The incomplete offsets that were archived because they are below the log start offset. Each is returned once. */
  takeLost(): readonly OffsetRange[] {
    const { lost } = this
    if (lost.length === 0) return NO_RANGES
    this.lost = []
    return lost
  }

  /** The offsets that have become ARCHIVING since the last call, so that the caller can note the reason. */
  takeGivenUp(): readonly GivenUpRange[] {
    return this.givenUp.length === 0 ? NO_RANGES : this.givenUp.splice(0)
  }

  /** The attempts that have failed since the last call. */
  takeFailures(): readonly FailedRange[] {
    return this.failures.length === 0 ? NO_RANGES : this.failures.splice(0)
  }

  /** The next state write, if one is due. The caller reports its outcome to `onWritten`. */
  takeWrite(): StateWrite | null {
    if (!this.needsWrite || this.writing || this.retryAt !== null || this.isFenced) return null
    const { records, waiting, completeCount, lockDeadline, committedWriteId } = this
    assertInvariants({ records, waiting, completeCount, lockDeadline, committedWriteId })
    this.needsWrite = false
    this.writing = true
    // The write is atomic, so its start offset can already pass the records that it completes.
    const { ranges, endOffset } = this.records
    const startOffset = Math.min(ranges.find((range) => !isTerminal(range))?.firstOffset ?? endOffset, this.waiting.firstOffset)
    let deliveryCompleteCount = endOffset - startOffset - this.waiting.size
    const stateBatches: { firstOffset: number; lastOffset: number; deliveryState: number; deliveryCount: number }[] = []
    for (const range of ranges) {
      const { firstOffset, lastOffset } = range
      if (!isTerminal(range)) deliveryCompleteCount -= sizeOf(range)
      if (this.isDurable(range) || firstOffset < startOffset) continue
      const { state, deliveryCount } = isTerminal(range) && firstOffset - startOffset >= EXACT_STATE_OFFSETS ? COMPLETE : range
      const previous = stateBatches.at(-1)
      if (previous?.lastOffset === firstOffset - 1 && previous.deliveryState === state && previous.deliveryCount === deliveryCount)
        previous.lastOffset = lastOffset
      else stateBatches.push({ firstOffset, lastOffset, deliveryState: state, deliveryCount })
    }
    return { id: this.nextWriteId++, startOffset, deliveryCompleteCount: Math.min(deliveryCompleteCount, MAX_INT32), stateBatches }
  }

  /** Takes the persister's error code for the write in flight. Returns the error code for the acknowledgements that waited for it. */
  onWritten(errorCode: number, now: number): ErrorCode {
    assert(this.writing, 'no state write is in flight')
    this.writing = false
    if (errorCode === ErrorCode.NONE) {
      this.committedWriteId = this.nextWriteId - 1
      this.startOffsetStored = true
      this.sweep(now)
      this.mayHaveDeadLetters = true
    } else if (FENCING_ERRORS.has(errorCode)) {
      this.isFenced = true
    } else {
      this.needsWrite = true
      this.retryAt = now + WRITE_RETRY_BACKOFF_MS
    }
    return clientErrorOf(errorCode)
  }

  /** The dead letters that became due. Each is returned once; the caller retries it until it can call `onDeadLetterWritten`. */
  takeDeadLetters(): readonly ArchivingRecords[] {
    if (!this.mayHaveDeadLetters || this.isFenced) return []
    this.mayHaveDeadLetters = false
    const due: ArchivingRecords[] = []
    for (const range of this.records.ranges) {
      if (range.cause === null || !this.isDurable(range)) continue
      const { firstOffset, lastOffset, deliveryCount, cause, usedAttempts } = range
      due.push({ firstOffset, lastOffset, deliveryCount, cause, ...(usedAttempts !== null && { usedAttempts }) })
      range.cause = null
    }
    return due
  }

  /** Archives a dead letter's records, or a part of them. */
  onDeadLetterWritten(written: OffsetRange): void {
    for (const range of this.records.isolate(written.firstOffset, written.lastOffset)) {
      if (range.state === RecordState.ARCHIVING && range.cause === null) this.transition(range, RecordState.ARCHIVED)
    }
  }

  private mayAcquire({ maxRecords, fetchOffset }: AcquireRequest): boolean {
    if (this.isFenced) return false
    // The next leader could choose a later start offset, and skip the delivered records.
    if (!this.startOffsetStored) return false
    // A read past the end offset says nothing about the offsets before it.
    if (fetchOffset > this.records.endOffset) return false
    return maxRecords > 0
  }

  /** Locks the available records of the batches from `firstOffset` on, up to the fetch's limit, and archives the aborted ones. */
  private lockBatches(
    request: AcquireRequest,
    batches: readonly FetchedBatch[],
    firstOffset: number,
    facts: FetchFacts,
    now: number,
  ): readonly AcquiredRecords[] {
    const { records, settings } = this
    const last = batches.at(-1)
    if (last === undefined) return []
    const limit = fetchLimitOf(facts)
    const lastOffset = Math.min(last.lastOffset, limit.endOffset - 1)

    // The acquisition skips a new aborted batch, but would take aborted offsets that are in flight for redeliveries.
    const aborted = batches.filter((batch) => batch.aborted)
    for (const batch of aborted) this.archiveAvailable(batch.firstOffset, Math.min(batch.lastOffset, records.endOffset - 1))

    const lockDeadline = now + settings.recordLockDurationMs
    const acquired = new Acquisition(records, request, {
      firstOffset,
      lastOffset,
      maxRecords: limit.maxRecords,
      deliveryCountLimit: settings.deliveryCountLimit,
      lockDeadline,
      committedWriteId: this.committedWriteId,
    }).run()
    if (acquired.length > 0) this.lockDeadline = Math.min(this.lockDeadline, lockDeadline)
    // The new records have ranges only now.
    for (const batch of batches) this.noteCopies(batch, now)

    // An aborted batch past the end offset stays, because its completion would put the records before it in flight.
    for (const batch of aborted) {
      if (batch.firstOffset <= Math.min(records.endOffset, lastOffset)) this.archiveAvailable(batch.firstOffset, batch.lastOffset)
    }
    return acquired
  }

  /**
   * Retries without a limit may never end, so new records cannot wait for that. Otherwise new records may precede due retries only while
   * their own failures can leave for the timer topic, and capacity remains for them.
   */
  private prefersNewAfter(acquired: readonly AcquiredRecords[], freeCapacity: number): boolean {
    const isRetry = (it: AcquiredRecords): boolean => it.deliveryCount > 1
    if (this.isUnlimited) return acquired.some(isRetry)
    const hasOnlyRetries = acquired.length > 0 && acquired.every(isRetry)
    const copiesBackoffs = this.settings.copiesBackoffs === true && this.settings.retryBackoffMs > 0
    return hasOnlyRetries && copiesBackoffs && freeCapacity > CROWDED_RECORDS / 2
  }

  /** A note is about one job, so each noted offset gets a range of its own. A split changes no state, even in another member's range. */
  private isolateNoted({ delays, errors, lastAttempts }: ReleaseNotes): void {
    for (const noted of [delays, errors, lastAttempts]) {
      for (const offset of noted?.keys() ?? NO_RANGES) this.records.isolate(offset, offset)
    }
  }

  private applyAcknowledgement(
    range: InFlightRange,
    type: AcknowledgeType,
    cause: ReleaseCause,
    now: number,
    notes: ReleaseNotes | undefined,
  ): void {
    const error = notes?.errors?.get(range.firstOffset)?.message
    switch (type) {
      case AcknowledgeType.ACCEPT:
        // A worker that has copied a failed job itself accepts the original, and reports the error.
        if (error === undefined) this.outcomes.completed += sizeOf(range)
        else this.countFailure(range, error)
        return this.transition(range, RecordState.ACKNOWLEDGED)
      case AcknowledgeType.RELEASE:
        if (cause === 'unstarted' && range.isInterrupted) return this.onLoss(range, 'interruption', now, FAILURES.interrupted)
        // The member has run the record and survived it.
        if (cause !== 'unstarted') range.losses = NO_LOSSES
        return this.releaseAsNoted(range, cause, now, error ?? FAILURES.released, notes)
      case AcknowledgeType.REJECT:
        this.countFailure(range, error ?? FAILURES.rejected)
        return this.giveUp(range, 'rejected')
      case AcknowledgeType.GAP:
        return this.transition(range, RecordState.ARCHIVED)
      case AcknowledgeType.RENEW:
        return this.renew(range, now)
      default:
        return unreachable(type)
    }
  }

  private countFailure(range: InFlightRange, message: string): void {
    this.outcomes.failed += sizeOf(range)
    this.failures.push({ firstOffset: range.firstOffset, lastOffset: range.lastOffset, message })
  }

  /** Releases the record by the rule in `lost-workers.ts`. */
  private onLoss(range: InFlightRange, loss: Loss, now: number, error: string): void {
    const { settings } = this
    const situation = classifyLoss({ loss, holder: range.holder, losses: range.losses, renewEnabled: settings.renewEnabled })
    if (situation.kind !== 'lock-expired') {
      range.losses = situation.losses
      this.mayHaveSuspects ||= isSuspect(range)
    }
    switch (situation.kind) {
      case 'lock-expired':
        return this.release(range, 'failed', now, error)
      case 'poison': {
        const delayMs = Math.max(situation.waitMs, backoffOf(attemptsOf(range), settings, 0))
        return this.release(range, 'failed', now, error, { cause: 'lost', since: now, delayMs, error })
      }
      case 'unexplained':
        this.release(range, 'unstarted', now)
        if (situation.waitMs === 0) return
        range.retry = { cause: 'lost', since: now, delayMs: situation.waitMs, error }
        range.waitingSince = now
        return
      default:
        return unreachable(situation)
    }
  }

  private renew(range: InFlightRange, now: number): void {
    range.lockDeadline = now + this.settings.recordLockDurationMs
    this.lockDeadline = Math.min(this.lockDeadline, range.lockDeadline)
  }

  private releaseAsNoted(range: InFlightRange, cause: ReleaseCause, now: number, error: string, notes: ReleaseNotes | undefined): void {
    const delayMs = notes?.delays?.get(range.firstOffset)
    if (delayMs !== undefined) {
      this.release(range, 'unstarted', now)
      range.retry = { cause: 'requested', since: now, delayMs }
      range.waitingSince = now
      this.requestedRetries.push(range.firstOffset)
    } else if (cause === 'failed' && !range.wasFetched && notes?.lastAttempts?.has(range.firstOffset) === true) {
      this.countFailure(range, error)
      this.giveUp(range, 'delivery-limit')
    } else {
      this.release(range, cause, now, error)
    }
  }

  /** Applies the attempts of earlier copies. A record that was released before this leader read it may have to wait longer, or be dead. */
  private noteCopies({ copies }: FetchedBatch, now: number): void {
    if (copies === undefined) return
    let mayWait = false
    for (const { firstOffset, lastOffset, usedAttempts } of copies) {
      for (const range of this.records.isolate(firstOffset, lastOffset)) {
        if (range.usedAttempts !== null) continue
        range.usedAttempts = usedAttempts
        if (range.state !== RecordState.AVAILABLE || range.deliveryCount === 0 || usedAttempts === 0) continue
        if (attemptsOf(range) >= this.settings.deliveryCountLimit) this.giveUp(range, 'delivery-limit')
        range.waitingSince = waitStartOf(range, this.settings)
        mayWait = true
      }
    }
    if (mayWait) this.sweep(now)
  }

  private release(range: InFlightRange, cause: ReleaseCause, now: number, error = FAILURES.released, retry?: Retry): void {
    const backsOff = cause === 'failed' || (cause === 'closed' && this.isUnlimited)
    range.waitingSince = backsOff ? now : NOT_WAITING
    if (cause === 'unstarted' && range.lastOffset >= this.logStartOffset) {
      // This is the state before the acquisition, which is the stored one.
      range.state = RecordState.AVAILABLE
      range.deliveryCount--
      return
    }
    range.retry = backsOff ? (retry ?? { cause: 'failed', since: now, error }) : null
    const isLast = cause !== 'unstarted' && attemptsOf(range) >= this.settings.deliveryCountLimit
    if (cause === 'failed') this.countFailure(range, error)
    // Every deployment closes sessions, so that is a failure only if it ends the job.
    else if (isLast) this.countFailure(range, FAILURES.closed)
    if (isLast) return this.giveUp(range, 'delivery-limit')
    range.deliveryCount = Math.min(range.deliveryCount, storedDeliveryCountMax)
    this.transition(range, range.lastOffset < this.logStartOffset ? RecordState.ARCHIVED : RecordState.AVAILABLE)
    this.noteIfLost(range)
    if (range.waitingSince !== NOT_WAITING) this.splitForJitter(range)
  }

  /** A range has one due time, so records that failed together need several ranges to return at different times. */
  private splitForJitter(range: InFlightRange): readonly InFlightRange[] {
    const waits = range.state === RecordState.AVAILABLE && this.settings.retryBackoffMs > 0
    return waits ? this.records.divide(range, DUE_TIMES_PER_RANGE_MAX) : [range]
  }

  /** How many more records may be incomplete. */
  private freeCapacity(): number {
    return INCOMPLETE_RECORDS_MAX - this.waiting.size - this.inFlightCount
  }

  /** The number of incomplete records above CROWDED_RECORDS. */
  private excess(): number {
    return this.waiting.size + this.inFlightCount - CROWDED_RECORDS
  }

  private mayExtend(): boolean {
    return this.freeLocks() > 0 && this.waiting.undelivered < DELAYED_RECORDS_AHEAD
  }

  private dueRetryCount(): number {
    const isDueRetry = (it: InFlightRange): boolean => it.state === RecordState.AVAILABLE && it.deliveryCount > 0 && !isSuspect(it)
    return this.records.ranges.reduce((sum, it) => sum + (isDueRetry(it) ? sizeOf(it) : 0), 0)
  }

  private freeLocks(): number {
    // Waiting suspects use no lock, so that they do not stop the other jobs.
    const used = this.countsCompleteRecords()
      ? Math.max(0, this.records.endOffset - Math.max(this.startOffset, this.logStartOffset))
      : this.inFlightCount - this.availableSuspects - (this.prefersNew ? this.dueRetryCount() : 0)
    return Math.min(this.settings.maxRecordLocks - used, this.freeCapacity())
  }

  /** A leader that runs Kafka stops at a state that ends in more complete records than the limit, so most groups count as Kafka does. */
  private countsCompleteRecords(): boolean {
    const { countsLocksAsKafka, retryBackoffMs, deliveryDelayMs } = this.settings
    if (deliveryDelayMs > 0) return false
    if (countsLocksAsKafka === true) return true
    return !this.isUnlimited && retryBackoffMs <= 0 && this.waiting.size <= this.waiting.suspects
  }

  private get isUnlimited(): boolean {
    return this.settings.deliveryCountLimit === Infinity
  }

  /**
   * Moves the undelivered records of the batches whose delay has not ended to `waiting`. Returns the batches before the first such batch
   * for which there is no capacity. The offsets before a waiting batch are in flight, so it must start below `locksEnd`.
   * Its records from `capacityEnd` on stay in the log.
   */
  private holdBack(batches: readonly FetchedBatch[], locksEnd: number, capacityEnd: number, now: number): readonly FetchedBatch[] {
    const { records } = this
    let capacity = 2 * DELAYED_RECORDS_AHEAD - this.waiting.undelivered
    let index = 0
    let hasHeld = false
    for (; index < batches.length; index++) {
      const batch = batches[index]
      if (batch?.delayedSince === undefined || batch.aborted || batch.delayedSince + this.settings.deliveryDelayMs <= now) continue
      if (batch.firstOffset >= records.endOffset && (capacity <= 0 || batch.firstOffset >= locksEnd)) break
      this.archiveAvailable((batches[index - 1]?.lastOffset ?? Infinity) + 1, batch.firstOffset - 1)
      records.extendTo(Math.min(batch.lastOffset + 1, capacityEnd))
      this.noteCopies(batch, now)
      for (const range of records.isolate(batch.firstOffset, batch.lastOffset)) {
        if (range.state !== RecordState.AVAILABLE || range.deliveryCount > 0) continue
        // The job has had its delay before its first delivery.
        if (range.usedAttempts !== null || range.retry !== null) continue
        range.waitingSince = batch.delayedSince
        capacity -= sizeOf(range)
        hasHeld = true
      }
    }
    if (hasHeld) this.sweep(now)
    return batches.slice(0, index)
  }

  /** Forgets the ranges that are stored as complete, and moves those that must wait to `waiting`. */
  private sweep(now: number): void {
    const waiting: WaitingRange[] = []
    this.records.removeIf((range) => {
      if (!this.isDurable(range)) return false
      if (isTerminal(range)) this.completeCount += sizeOf(range)
      if (isTerminal(range) && range.retry?.cause === 'requested') this.completedRetries.push(range.firstOffset)
      if (range.state !== RecordState.AVAILABLE) return isTerminal(range)
      const dueAt = dueTimeOf(range, this.settings)
      if (dueAt > now) waiting.push({ dueAt, range })
      else range.waitingSince = NOT_WAITING
      return dueAt > now
    })
    this.waiting.add(waiting)
    if (waiting.length === 0) return
    const isCrowded = this.settings.copiesBackoffs === true && this.hasBackoffs && this.excess() > 0
    this.mayHaveCopies ||= isCrowded || waiting.some((it) => needsCopy(it.range, this.settings))
  }

  private restore(ranges: readonly InFlightRange[]): void {
    for (const range of ranges.toSorted((a, b) => a.firstOffset - b.firstOffset)) this.records.insert(range)
  }

  private noteIfLost({ firstOffset, lastOffset }: OffsetRange): void {
    if (lastOffset >= this.logStartOffset) return
    const adjacent = this.lost.at(-1)?.lastOffset === firstOffset - 1 ? this.lost.pop() : undefined
    this.lost.push({ firstOffset: adjacent?.firstOffset ?? firstOffset, lastOffset })
  }

  private giveUp(range: InFlightRange, cause: DeadLetterCause): void {
    this.transition(range, this.settings.deadLetters ? RecordState.ARCHIVING : RecordState.ARCHIVED)
    if (!this.settings.deadLetters) return
    range.cause = cause
    this.givenUp.push({ firstOffset: range.firstOffset, lastOffset: range.lastOffset, isDisconnected: range.isDisconnected })
  }

  /** Also splits acquired ranges at both bounds, so no range straddles the log start offset. */
  private archiveAvailable(firstOffset: number, lastOffset: number): void {
    if (firstOffset > lastOffset) return
    this.records.extendTo(lastOffset + 1)
    for (const range of this.records.isolate(firstOffset, lastOffset)) {
      if (range.state !== RecordState.AVAILABLE) continue
      this.transition(range, RecordState.ARCHIVED)
      this.noteIfLost(range)
    }
  }

  private transition(range: InFlightRange, state: number): void {
    range.state = state
    range.writeId = this.nextWriteId
    this.needsWrite = true
  }

  private isDurable(range: InFlightRange): boolean {
    return range.writeId <= this.committedWriteId
  }
}

/** The coordinator returns INVALID_REQUEST for a write to deleted state. */
const FENCING_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.FENCED_STATE_EPOCH,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.INVALID_REQUEST,
])

/** The error that a client gets for a failed read or write of the state (Kafka's SharePartition.fetchPersisterError). */
export function clientErrorOf(persisterError: number): ErrorCode {
  switch (persisterError) {
    case ErrorCode.NONE:
      return ErrorCode.NONE
    case ErrorCode.NOT_COORDINATOR:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    case ErrorCode.GROUP_ID_NOT_FOUND:
      return ErrorCode.GROUP_ID_NOT_FOUND
    case ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
      return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    case ErrorCode.FENCED_LEADER_EPOCH:
    case ErrorCode.FENCED_STATE_EPOCH:
      return ErrorCode.NOT_LEADER_OR_FOLLOWER
    default:
      return ErrorCode.UNKNOWN_SERVER_ERROR
  }
}
