import { assert } from '../../base/assert.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, type Offset, partitionName, type Timestamp } from '../../base/units.ts'
import { copiedAttemptsOf, dueHeaderOf, retriesOf, usedAttemptsOf } from '../../protocol/queues/job-headers.ts'
import { firstTimestampOf, idempotencyKeyOf } from '../../protocol/queues/job-origin.ts'
import type { AssignedPartition } from '../consumer/types.ts'
import type { InContext } from '../handler-scope.ts'
import type { IncomingRecord, JobOutcome } from '../types.ts'
import { type AnyRecord, copyOf } from '../values.ts'
import type { AcquiredRecord } from './acquired-records.ts'

export interface JobPartition extends AssignedPartition {
  /** The topic id and the partition. It is kept, because building and hashing it costs several times as much as the lookup. */
  readonly key: string
}

/**
 * An offset whose lock a share session holds.
 *
 *   waiting → decoding → running → finished → sent → over
 *   waiting, decoding → finished    it is returned, or has no record to run
 *   sent → finished                 the broker has not applied the request, or the job is detached
 *   finished → running              its leader does not take `notBeforeMs`
 *   any but sent → over             the lock is lost
 */
export class HeldJob {
  state: 'waiting' | 'decoding' | 'running' | 'finished' | 'sent' | 'over' = 'waiting'
  /** `gap` is for an offset without a record. */
  outcome: JobOutcome | 'gap' = 'gap'
  /** The cause of the outcome `retried`, `rejected` or `delayed`. */
  error: unknown = undefined
  /** With the outcome `delayed`: the wait that the release asks for. */
  notBeforeMs: Millis | null = null
  /** With the outcome `returned`: the job may have caused the end of the application. */
  isInterrupted = false
  dueAt: Timestamp = 0
  /** The broker refused a request with this job and others, without saying which of them it does not hold. */
  needsOwnRequest = false
  /** It was returned before its handler was called, so it does not count against the queue's rate limit. */
  returnsPermit = false
  /** The member id of its session. Null while the job is one of the `DetachedJobs`. */
  holder: string | null = null
  /** The leader has reported that the job may have crashed earlier workers. */
  isSuspect = false
  at: JobPartition
  readonly offset: Offset
  readonly deliveryCount: number
  /** Includes the attempts of the job's earlier copies. */
  readonly attempt: number
  /** Null for a gap or an unreadable batch, and after the job is over. */
  record: AcquiredRecord | null
  /** When the request that took or renewed the lock was sent. The broker's lock starts later, so it also ends later. */
  lockedAt: Millis
  expiresAt: Millis
  /** The async context of the running call. Without one, no signal aborts. */
  inCall: InContext | null = null
  private key: string | null = null
  private ownsRecord = false
  private controller: AbortController | null = null
  private closeController: AbortController | null = null

  constructor(at: JobPartition, offset: Offset, deliveryCount: number, record: AcquiredRecord | null, lockedAt: Millis, lockMs: Millis) {
    this.at = at
    this.offset = offset
    this.deliveryCount = deliveryCount
    this.attempt = deliveryCount + (record === null ? 0 : usedAttemptsOf(record))
    this.record = record
    this.lockedAt = lockedAt
    this.expiresAt = lockedAt + lockMs
  }

  get isUnstarted(): boolean {
    return this.state === 'waiting' || this.state === 'decoding'
  }

  /** No outcome is known yet, and the lock must be renewed. */
  get isOpen(): boolean {
    return this.isUnstarted || this.state === 'running'
  }

  /** Any other job loses nothing if the broker delivers it again. */
  get needsClaim(): boolean {
    if (this.state === 'finished') return this.record !== null && this.outcome !== 'returned'
    return this.state === 'running'
  }

  /** Equal for all deliveries and copies of a job, also at the second site. */
  get idempotencyKey(): string {
    return (this.key ??= this.record === null ? '' : idempotencyKeyOf(this.record))
  }

  /** A long job must not keep a whole response in memory. */
  releaseResponse(): void {
    if (!this.ownsRecord) this.record &&= copyOf(this.record)
    this.ownsRecord = true
  }

  /** Created on demand, because a signal costs more than the rest of a job. */
  get signal(): AbortSignal {
    return (this.controller ??= new AbortController()).signal
  }

  get closing(): AbortSignal {
    return (this.closeController ??= new AbortController()).signal
  }

  onClosing(): void {
    this.inCall?.(() => (this.closeController ??= new AbortController()).abort(new OdradekError('CANCELLED', 'The worker is closing.')))
  }

  /** Whether `closing` has caused the handler's error. Node's APIs wrap the reason in an AbortError. */
  isInterruption(error: unknown): boolean {
    const reason: unknown = this.closeController?.signal.reason
    return reason !== undefined && (error === reason || (error instanceof Error && error.cause === reason))
  }

  isAt({ topicId, partition }: AssignedPartition, offset: Offset): boolean {
    return this.offset === offset && this.at.partition === partition && this.at.topicId === topicId
  }

  abort(reason: OdradekError): void {
    this.inCall?.(() => (this.controller ??= new AbortController()).abort(reason))
  }
}

/** The argument of a handler. */
export class RunningJob implements AnyRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: unknown
  readonly value: unknown
  readonly headers: IncomingRecord['headers']
  readonly rawHeaders: IncomingRecord['rawHeaders']
  readonly attempt: number
  readonly dueAt: number
  readonly retries: number
  /** A spread or a clone would drop a getter, and all such jobs would share the key `undefined`. */
  readonly idempotencyKey: string
  /** Hidden from `JSON.stringify` and `console.log`. */
  readonly #held: HeldJob

  constructor(record: AnyRecord, held: HeldJob) {
    assert(held.record !== null, 'a running job has a record')
    this.topic = record.topic
    this.partition = record.partition
    this.offset = record.offset
    this.timestamp = firstTimestampOf(held.record)
    this.key = record.key
    this.value = record.value
    this.headers = record.headers
    this.rawHeaders = record.rawHeaders
    this.attempt = held.attempt
    this.dueAt = held.dueAt
    this.retries = retriesOf(held.record)
    this.idempotencyKey = held.idempotencyKey
    this.#held = held
  }

  get signal(): AbortSignal {
    return this.#held.signal
  }

  get closing(): AbortSignal {
    return this.#held.closing
  }
}

export function placeOf({ at, offset }: HeldJob): string {
  return `the job of ${partitionName(at.topic, at.partition)} at offset ${offset}`
}

/** The due time of a record's first delivery. The topic's delay does not apply again to the copy of a job that has run. */
export function firstDueTimeOf(record: AcquiredRecord, topicDelayMs: Millis): Timestamp {
  const arrivedAt = Number(record.timestamp)
  return topicDelayMs > 0 && copiedAttemptsOf(record) === null ? arrivedAt + topicDelayMs : (dueHeaderOf(record) ?? arrivedAt)
}

export function lockLost(job: HeldJob, reason: string): OdradekError {
  return new OdradekError('LOCK_LOST', `The lock of ${placeOf(job)} was lost: ${reason}.`)
}
