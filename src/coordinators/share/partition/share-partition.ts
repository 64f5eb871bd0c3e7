/**
 * The delivery state of one partition for one share group, on the partition's leader (KIP-932, KIP-1191).
 *
 *   AVAILABLE → ACQUIRED      a fetch; the delivery count rises
 *   AVAILABLE → ARCHIVED      retention or compaction removed the record, or its transaction aborted
 *   ACQUIRED  → ACKNOWLEDGED  accept
 *   ACQUIRED  → AVAILABLE     release, lock expiry or session close, below the delivery limit
 *   ACQUIRED  → ARCHIVING     reject, or a release at the delivery limit, with a dead-letter topic
 *   ACQUIRED  → ARCHIVED      the same without a dead-letter topic; a gap
 *   ARCHIVING → ARCHIVED      the dead letter is written
 *
 * Invariants:
 * 1. At most one member holds an offset.
 * 2. Every transition except an acquisition is stored, and has no consequence until its write commits: no confirmation, no redelivery, no dead
 *    letter, no move of the start offset.
 * 3. A transition is never rolled back. A failed write may still commit, so the next write repeats its content. The coordinator keeps the highest
 *    (delivery count, state) of an offset, and each transition raises that pair, so a late or repeated write changes nothing.
 * 4. The start offset passes only ACKNOWLEDGED and ARCHIVED records. It waits for a lock or a dead letter even below the log start offset.
 * 5. One write is in flight at a time. It carries all transitions since the last committed write.
 *
 * After each input the caller runs `takeWrite` and `takeDeadLetters`, and sets a timer for `deadline`.
 */
import { assert } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { Acquisition } from './acquisition.ts'
import { InFlightRecords, isTerminal, sizeOf, type InFlightRange } from './in-flight-records.ts'
import {
  AcknowledgeType,
  RecordState,
  type AcknowledgementBatch,
  type AcknowledgeResult,
  type AcquiredRecords,
  type AcquireRequest,
  type ArchivingRecords,
  type DeadLetterCause,
  type LoadedState,
  type OffsetRange,
  type RecordCounts,
  type SharePartitionSettings,
  type StateWrite,
} from './types.ts'

/** The pause between a failed state write and the next one. */
export const WRITE_RETRY_BACKOFF_MS = 100

const MAX_INT32 = 2 ** 31 - 1
const DONE: AcknowledgeResult = { kind: 'done' }

export class SharePartition {
  settings: SharePartitionSettings
  private readonly records: InFlightRecords
  private logStartOffset = 0
  private isFenced = false
  /** No lock expires before this time. */
  private lockDeadline = Infinity

  private nextWriteId = 1
  private committedWriteId = 0
  private writing = false
  private needsWrite: boolean
  private retryAt: number | null = null
  private startOffsetStored: boolean
  private mayHaveDeadLetters = true

  constructor(loaded: LoadedState, settings: SharePartitionSettings) {
    this.settings = settings
    this.startOffsetStored = loaded.startOffsetStored
    this.needsWrite = !loaded.startOffsetStored
    this.records = new InFlightRecords(loaded.startOffset)
    for (const batch of loaded.stateBatches) {
      this.records.extendTo(batch.lastOffset + 1)
      for (const range of this.records.isolate(batch.firstOffset, batch.lastOffset)) {
        // An unknown state is delivered again, which loses nothing.
        const known = batch.deliveryState >= RecordState.ACKNOWLEDGED && batch.deliveryState <= RecordState.ARCHIVED
        range.state = known ? batch.deliveryState : RecordState.AVAILABLE
        range.deliveryCount = batch.deliveryCount
        range.batchFirstOffset = range.firstOffset
        range.batchSize = sizeOf(range)
        // Kafka's format has no field for the cause.
        if (range.state === RecordState.ARCHIVING)
          range.cause = batch.deliveryCount >= settings.deliveryCountLimit ? 'delivery-limit' : 'rejected'
      }
    }
    this.records.dropWhile(isTerminal)
  }

  get startOffset(): number {
    return this.records.startOffset
  }

  /** The offset after the last one in flight. */
  get endOffset(): number {
    return this.records.endOffset
  }

  /** The offsets that count towards `maxRecordLocks`. */
  get inFlightCount(): number {
    return Math.max(0, this.records.endOffset - Math.max(this.records.startOffset, this.logStartOffset))
  }

  /** The coordinator refused a write for good. The caller discards this object and loads the state again. */
  get fenced(): boolean {
    return this.isFenced
  }

  /** When to call `onTime`, or Infinity. It may be early. */
  get deadline(): number {
    return this.isFenced ? Infinity : Math.min(this.lockDeadline, this.retryAt ?? Infinity)
  }

  count(_now: number): RecordCounts {
    const sizeIn = (state: number): number => this.records.ranges.reduce((sum, it) => sum + (it.state === state ? sizeOf(it) : 0), 0)
    return { waiting: sizeIn(RecordState.AVAILABLE), delayed: 0, running: sizeIn(RecordState.ACQUIRED) }
  }

  /** The offset at which to read the log, or null while nothing can be acquired. */
  nextFetchOffset(): number | null {
    if (this.isFenced || !this.startOffsetStored) return null
    for (const range of this.records.ranges) {
      if (range.state === RecordState.AVAILABLE && this.isDurable(range)) return range.firstOffset
    }
    return this.inFlightCount < this.settings.maxRecordLocks ? this.records.endOffset : null
  }

  /** Locks records of the fetched batches for a member. The result is sorted. If it is empty, `nextFetchOffset` may still have moved. */
  acquire(request: AcquireRequest, now: number): readonly AcquiredRecords[] {
    const { records, settings } = this
    const first = request.batches[0]
    const last = request.batches.at(-1)
    if (this.isFenced || !this.startOffsetStored || first === undefined || last === undefined || request.maxRecords <= 0) return []
    if (request.fetchOffset > records.endOffset) return []

    // At the limit of record locks, only offsets that are already in flight can be acquired.
    const freeLocks = settings.maxRecordLocks - this.inFlightCount
    this.archiveAvailable(request.fetchOffset, first.firstOffset - 1)
    const lastOffset = freeLocks > 0 ? last.lastOffset : Math.min(last.lastOffset, records.endOffset - 1)
    const aborted = request.batches.filter((batch) => batch.aborted)
    for (const batch of aborted) this.archiveAvailable(batch.firstOffset, Math.min(batch.lastOffset, records.endOffset - 1))

    const lockDeadline = now + settings.recordLockDurationMs
    const acquired = new Acquisition(records, request, {
      firstOffset: Math.max(first.firstOffset, records.startOffset),
      lastOffset,
      maxRecords: freeLocks > 0 ? Math.min(request.maxRecords, freeLocks) : request.maxRecords,
      deliveryCountLimit: settings.deliveryCountLimit,
      lockDeadline,
      committedWriteId: this.committedWriteId,
    }).run()
    if (acquired.length > 0) this.lockDeadline = Math.min(this.lockDeadline, lockDeadline)

    for (const batch of aborted) {
      if (batch.firstOffset <= Math.min(records.endOffset, lastOffset)) this.archiveAvailable(batch.firstOffset, batch.lastOffset)
    }
    return acquired
  }

  /** Applies all of the batches or none. As in Kafka, offsets below the start offset are ignored. */
  acknowledge(memberId: string, batches: readonly AcknowledgementBatch[], now: number): AcknowledgeResult {
    if (this.isFenced) return refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, 'The share partition is fenced.')
    let previousLastOffset = -1
    for (const batch of batches) {
      const refusal = this.checkAcknowledgement(memberId, batch, previousLastOffset)
      if (refusal !== null) return refusal
      previousLastOffset = Math.max(previousLastOffset, batch.lastOffset)
    }

    let changed = false
    for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
      for (let from = 0, to = 1; from < types.length; from = to++) {
        const type = types[from]
        while (to < types.length && types[to] === type) to++
        for (const range of this.records.isolate(firstOffset + from, to === types.length ? lastOffset : firstOffset + to - 1)) {
          if (type === AcknowledgeType.ACCEPT) this.transition(range, RecordState.ACKNOWLEDGED)
          else if (type === AcknowledgeType.RELEASE) this.release(range)
          else if (type === AcknowledgeType.REJECT) this.giveUp(range, 'rejected')
          else if (type === AcknowledgeType.GAP) this.transition(range, RecordState.ARCHIVED)
          else this.renew(range, now)
          changed ||= type !== AcknowledgeType.RENEW
        }
      }
    }
    return changed ? { kind: 'pending', writeId: this.nextWriteId } : DONE
  }

  /** Releases the records of a member whose share session closed. */
  releaseMember(memberId: string): void {
    for (const range of this.records.ranges) if (range.state === RecordState.ACQUIRED && range.memberId === memberId) this.release(range)
  }

  /** Releases expired locks and ends the pause after a failed write. Returns the number of offsets whose locks expired. */
  onTime(now: number): number {
    if (this.retryAt !== null && this.retryAt <= now) this.retryAt = null
    if (now < this.lockDeadline) return 0
    let expired = 0
    this.lockDeadline = Infinity
    for (const range of this.records.ranges) {
      if (range.state !== RecordState.ACQUIRED) continue
      if (range.lockDeadline > now) {
        this.lockDeadline = Math.min(this.lockDeadline, range.lockDeadline)
      } else {
        expired += sizeOf(range)
        this.release(range)
      }
    }
    return expired
  }

  /** Archives the available records that retention or DeleteRecords removed. Holders of removed records can still acknowledge them. */
  onLogStartOffset(logStartOffset: number): void {
    if (logStartOffset <= this.logStartOffset) return
    this.logStartOffset = logStartOffset
    this.archiveAvailable(this.records.startOffset, logStartOffset - 1)
  }

  /** The next state write, if one is due. The caller reports its outcome to `onWritten`. */
  takeWrite(): StateWrite | null {
    if (!this.needsWrite || this.writing || this.retryAt !== null || this.isFenced) return null
    this.needsWrite = false
    this.writing = true
    // The write is atomic, so its start offset can already pass the records that it completes.
    let startOffset = this.records.startOffset
    let deliveryCompleteCount = 0
    const stateBatches: { firstOffset: number; lastOffset: number; deliveryState: number; deliveryCount: number }[] = []
    for (const range of this.records.ranges) {
      const { firstOffset, lastOffset, state, deliveryCount } = range
      if (isTerminal(range)) {
        if (firstOffset === startOffset) {
          startOffset = lastOffset + 1
          continue
        }
        deliveryCompleteCount += sizeOf(range)
      }
      if (this.isDurable(range)) continue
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
      this.records.dropWhile((range) => isTerminal(range) && this.isDurable(range))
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
      due.push({ firstOffset: range.firstOffset, lastOffset: range.lastOffset, deliveryCount: range.deliveryCount, cause: range.cause })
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

  private checkAcknowledgement(memberId: string, batch: AcknowledgementBatch, previousLastOffset: number): AcknowledgeResult | null {
    const { firstOffset, lastOffset, acknowledgeTypes: types } = batch
    const { records } = this
    if (firstOffset > lastOffset || firstOffset < previousLastOffset || (types.length !== 1 && types.length !== sizeOf(batch))) {
      return refused(
        ErrorCode.INVALID_REQUEST,
        'Acknowledgement batches must be in order, with one acknowledge type or one for each offset.',
      )
    }
    if (types.some((type) => type < AcknowledgeType.GAP || type > AcknowledgeType.RENEW))
      return refused(ErrorCode.INVALID_REQUEST, 'Invalid acknowledge type.')
    if (lastOffset < records.startOffset) return null
    if (records.ranges.length === 0)
      return refused(ErrorCode.INVALID_RECORD_STATE, `Offsets ${firstOffset} to ${lastOffset} are not acquired.`)
    if (lastOffset >= records.endOffset) return refused(ErrorCode.INVALID_REQUEST, `Offset ${lastOffset} is past the acquired records.`)
    if (firstOffset === previousLastOffset && firstOffset >= records.startOffset) {
      return refused(ErrorCode.INVALID_RECORD_STATE, `Offset ${firstOffset} is acknowledged twice.`)
    }
    for (const range of records.overlapping(firstOffset, lastOffset)) {
      if (range.state !== RecordState.ACQUIRED || range.memberId !== memberId) {
        return refused(
          ErrorCode.INVALID_RECORD_STATE,
          `The member does not hold offset ${Math.max(firstOffset, range.firstOffset)}. Its lock may have expired.`,
        )
      }
    }
    if (!this.settings.renewEnabled && types.includes(AcknowledgeType.RENEW)) {
      return refused(
        ErrorCode.INVALID_RECORD_STATE,
        'The group does not allow renewing acquisition locks (share.renew.acknowledge.enable).',
      )
    }
    return null
  }

  private renew(range: InFlightRange, now: number): void {
    range.lockDeadline = now + this.settings.recordLockDurationMs
    this.lockDeadline = Math.min(this.lockDeadline, range.lockDeadline)
  }

  private release(range: InFlightRange): void {
    if (range.deliveryCount >= this.settings.deliveryCountLimit) return this.giveUp(range, 'delivery-limit')
    this.transition(range, range.lastOffset < this.logStartOffset ? RecordState.ARCHIVED : RecordState.AVAILABLE)
  }

  private giveUp(range: InFlightRange, cause: DeadLetterCause): void {
    this.transition(range, this.settings.deadLetters ? RecordState.ARCHIVING : RecordState.ARCHIVED)
    if (this.settings.deadLetters) range.cause = cause
  }

  /** Also splits acquired ranges at both bounds, so no range straddles the log start offset. */
  private archiveAvailable(firstOffset: number, lastOffset: number): void {
    if (firstOffset > lastOffset) return
    this.records.extendTo(lastOffset + 1)
    for (const range of this.records.isolate(firstOffset, lastOffset)) {
      if (range.state === RecordState.AVAILABLE) this.transition(range, RecordState.ARCHIVED)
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

function refused(errorCode: ErrorCode, errorMessage: string): AcknowledgeResult {
  return { kind: 'refused', errorCode, errorMessage }
}
