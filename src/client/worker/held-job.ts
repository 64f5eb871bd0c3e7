import { assert } from '../../base/assert.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import { type Millis, type Offset, partitionName } from '../../base/units.ts'
import type { AssignedPartition } from '../consumer/types.ts'
import type { IncomingRecord, JobOutcome } from '../types.ts'
import type { AnyRecord } from '../values.ts'
import type { AcquiredRecord } from './acquired-records.ts'
import { usedAttemptsOf } from '../../protocol/queues/job-headers.ts'
import { idempotencyKeyOf } from '../../protocol/queues/job-origin.ts'

/**
 * An offset whose lock a share session holds.
 *
 *   waiting → decoding → running → finished → sent → over
 *   waiting, decoding → finished    it is returned, or has no record to run
 *   sent → finished                 the broker has not applied the request, or the job is detached
 *   any but sent → over             the lock is lost
 */
export class HeldJob {
  state: 'waiting' | 'decoding' | 'running' | 'finished' | 'sent' | 'over' = 'waiting'
  /** `gap` is for an offset without a record. */
  outcome: JobOutcome | 'gap' = 'gap'
  /** The cause of the outcome `retried` or `rejected`. */
  error: unknown = undefined
  /** The broker refused a request with this job and others, without saying which of them it does not hold. */
  isSuspect = false
  /** The member id of its session. Null while the job is one of the `DetachedJobs`. */
  holder: string | null = null
  /** For a job that may have crashed earlier workers: `required` by the broker, then `claimed` when no other job runs. */
  alone: 'no' | 'required' | 'claimed' = 'no'
  at: AssignedPartition
  readonly offset: Offset
  readonly deliveryCount: number
  /** Includes the attempts of the job's earlier copies. */
  readonly attempt: number
  readonly record: AcquiredRecord | null
  /** When the request that took or renewed the lock was sent. The broker's lock starts later, so it also ends later. */
  lockedAt: Millis
  expiresAt: Millis
  /** Cancels the send of the job's delayed copy. */
  copying: AbortController | null = null
  private controller: AbortController | null = null
  private closeController: AbortController | null = null

  constructor(
    at: AssignedPartition,
    offset: Offset,
    deliveryCount: number,
    record: AcquiredRecord | null,
    lockedAt: Millis,
    lockMs: Millis,
  ) {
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
    return this.state === 'running' || (this.state === 'waiting' && this.alone === 'claimed')
  }

  /** Created on demand, because a signal costs more than the rest of a job. */
  get signal(): AbortSignal {
    return (this.controller ??= new AbortController()).signal
  }

  get closing(): AbortSignal {
    return (this.closeController ??= new AbortController()).signal
  }

  onClosing(): void {
    ;(this.closeController ??= new AbortController()).abort(new OdradekError('CANCELLED', 'The worker is closing.'))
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
    ;(this.controller ??= new AbortController()).abort(reason)
    this.copying?.abort()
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
  /** A spread or a clone would drop a getter, and all such jobs would share the key `undefined`. */
  readonly idempotencyKey: string
  /** Hidden from `JSON.stringify` and `console.log`. */
  readonly #held: HeldJob

  constructor(record: AnyRecord, held: HeldJob) {
    assert(held.record !== null, 'a running job has a record')
    this.topic = record.topic
    this.partition = record.partition
    this.offset = record.offset
    this.timestamp = record.timestamp
    this.key = record.key
    this.value = record.value
    this.headers = record.headers
    this.rawHeaders = record.rawHeaders
    this.attempt = held.attempt
    this.idempotencyKey = idempotencyKeyOf(held.record)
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

/**
 * Equal for all deliveries of a job. It has the topic's name, because the id differs at the second site.
 * The timestamp distinguishes another job at the same offset, after a truncation or in a recreated topic.
 */
export function identityOf({ at, offset, record }: HeldJob): string {
  return `${partitionName(at.topic, at.partition)} ${offset} ${record?.timestamp}`
}

export function lockLost(job: HeldJob, reason: string): OdradekError {
  return new OdradekError('LOCK_LOST', `The lock of ${placeOf(job)} was lost: ${reason}.`)
}
