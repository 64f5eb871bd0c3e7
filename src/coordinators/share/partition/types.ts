/** The inputs and effects of a SharePartition. Offset ranges are inclusive, as on the wire. */
import type { OffsetRange } from '../../../base/offset-ranges.ts'
import type { ErrorCode } from '../../../protocol/errors.ts'
import type { OutcomeCounts } from '../../../protocol/queues/outcome-fields.ts'
import type { StateBatch } from '../state/share-state.ts'

/** Kafka's RecordState ids, as stored in __share_group_state. ACQUIRED is never stored. */
export const RecordState = { AVAILABLE: 0, ACQUIRED: 1, ACKNOWLEDGED: 2, ARCHIVING: 3, ARCHIVED: 4 } as const

/** Kafka's AcknowledgeType ids. A client sends GAP for an acquired offset that holds no record, or a control record. */
export const AcknowledgeType = { GAP: 0, ACCEPT: 1, RELEASE: 2, REJECT: 3, RENEW: 4 } as const
export type AcknowledgeType = (typeof AcknowledgeType)[keyof typeof AcknowledgeType]

export type { OffsetRange }

export interface AcquiredRecords extends OffsetRange {
  readonly deliveryCount: number
}

/** The settings of the group and the topic. A change applies to later transitions, and to the records that wait. */
export interface SharePartitionSettings {
  readonly recordLockDurationMs: number
  /** Infinity if a failing record is retried until a member accepts or rejects it. */
  readonly deliveryCountLimit: number
  readonly maxRecordLocks: number
  /** Complete records behind an incomplete one use record locks, because a broker that runs Kafka may become the leader. */
  readonly countsLocksAsKafka?: boolean
  readonly renewEnabled: boolean
  /** Whether the group has a dead-letter topic. */
  readonly deadLetters: boolean
  readonly retryBackoffMs: number
  readonly retryBackoffMaxMs: number
  readonly deliveryDelayMs: number
  /** The group is this topic's queue, and its failed jobs may wait in the timer topic. */
  readonly copiesBackoffs?: boolean
  /** The back-offs that began up to this time are over. */
  readonly backoffsEndedAt?: number | undefined
}

/** The state that the share coordinator returned. */
export interface LoadedState {
  readonly startOffset: number
  readonly stateBatches: readonly StateBatch[]
  /** False if the coordinator had no start offset and `share.auto.offset.reset` chose this one. It is then stored before the first delivery. */
  readonly startOffsetStored: boolean
  /** The state has no times, so the back-offs of released records either start again or count as over. */
  readonly restartsBackoffs?: boolean
  readonly outcomes?: OutcomeCounts | undefined
}

/** A record batch of the log. */
export interface FetchedBatch extends OffsetRange {
  /** Part of an aborted transaction, for a group with `read_committed`, or a skipped marker. It is archived without a delivery. */
  readonly aborted: boolean
  /** The time from which the delivery delay counts. Without it the batch is not delayed. */
  readonly delayedSince?: number
  readonly copies?: readonly CopiedRecords[]
}

/** Records that are copies of released jobs, and have returned from the timer topic. */
export interface CopiedRecords extends OffsetRange {
  readonly usedAttempts: number
}

/** A job that is to wait in the timer topic. */
export interface JobCopy {
  readonly offset: number
  readonly deliveryCount: number
  readonly isRequested: boolean
  /** Null for a requested retry. */
  readonly failure: { readonly at: number; readonly error: string | null } | null
  /** Takes the attempts in the record's header, which a new leader has not read yet. */
  dueAt(usedAttempts: number): number
}

/** A `postponed` job is offered again. An `uncopyable` one spends this wait in memory. */
export type CopyOutcome = 'stored' | 'postponed' | 'uncopyable'

/** A worker's statements about the jobs of its own queue that it releases. */
export interface ReleaseNotes {
  /** The delays of `RetryJob`, by offset. */
  readonly delays?: ReadonlyMap<number, number> | undefined
  /** The short error messages of failed attempts, by offset. */
  readonly errors?: ReadonlyMap<number, { readonly message: string }> | undefined
  /** The offsets that have had their last attempt. It counts only for a claimed record, whose header this leader has not read. */
  readonly lastAttempts?: ReadonlyMap<number, unknown> | undefined
}

export interface AcquireRequest {
  readonly memberId: string
  /** The offset at which the log was read. The offsets between it and the first batch hold no records. */
  readonly fetchOffset: number
  /** Consecutive batches of the log. */
  readonly batches: readonly FetchedBatch[]
  readonly maxRecords: number
  /** The preferred size of each acquired range. */
  readonly batchSize: number
  /** True in `record_limit` mode. In `batch_optimized` mode an acquisition passes `maxRecords` to finish a batch. */
  readonly recordLimit: boolean
  /** The member is the client's worker, which can claim records (decision 0169). */
  readonly isWorker?: boolean
  readonly suspects?: SuspectMode
}

/** The suspects that a fetch takes. With `one`, the worker has its process's permit. `all`, the default, is for other clients. */
export type SuspectMode = 'none' | 'one' | 'all'

/** A worker's request to continue a delivery. */
export interface Claim {
  readonly offset: number
  readonly deliveryCount: number
  /** The worker runs no other suspect beside this job. */
  readonly runsAlone: boolean
}

export interface AcknowledgementBatch extends OffsetRange {
  /** One type for the whole range, or one for each offset. */
  readonly acknowledgeTypes: readonly number[]
}

/**
 * Why a member no longer holds a record that it has not completed.
 * - `failed`: a release, an expired lock or a lost connection. It uses a delivery, and a back-off follows.
 * - `closed`: the member closed its session. It uses a delivery, or a record that makes consumers exit would return for ever (KAFKA-19972).
 *   Without a delivery limit a back-off follows, or that record would precede all others after each restart of its consumer.
 * - `unstarted`: the member states that it has not started on the record. The delivery does not count.
 */
export type ReleaseCause = 'failed' | 'closed' | 'unstarted'

export type AcknowledgeResult =
  /** Nothing changed. */
  | { readonly kind: 'refused'; readonly errorCode: ErrorCode; readonly errorMessage: string }
  /** Nothing needs to be stored. */
  | { readonly kind: 'done' }
  /** The response waits for the outcome of the StateWrite with this id. */
  | { readonly kind: 'pending'; readonly writeId: number }

/** The fields of WriteShareGroupState, without the epochs. */
export interface StateWrite {
  readonly id: number
  readonly startOffset: number
  readonly deliveryCompleteCount: number
  readonly stateBatches: readonly StateBatch[]
}

/** The incomplete offsets below the end offset. Those whose dead letter is being written are in no count. */
export interface RecordCounts {
  /** Can be acquired. */
  readonly waiting: number
  /** In a retry back-off, or held back by the topic's delivery delay. */
  readonly delayed: number
  /** Acquired. */
  readonly running: number
}

/** Incomplete records with one state. A `retrying` one is in the back-off after a failed attempt. */
export interface HeldJobs extends OffsetRange {
  readonly state: 'waiting' | 'delayed' | 'running' | 'retrying'
  /** Includes a running delivery, and the attempts of earlier copies if this leader has read the record. */
  readonly attempts: number
  /** Null unless the jobs are delayed or retrying. */
  readonly dueAt: number | null
  /** Null unless the jobs are running. */
  readonly memberId: string | null
  /** Of the latest attempt, if it has failed under this leader. */
  readonly error: string | null
}

/** One failed attempt of each record. */
export interface FailedRange extends OffsetRange {
  readonly message: string
}

/** `record-locks` is `share.partition.max.record.locks`. `incomplete-records` also counts the records in a back-off. */
export type DeliveryLimit = 'record-locks' | 'incomplete-records'

export interface GivenUpRange extends OffsetRange {
  /** The lock has expired early, because its worker's connection had ended. */
  readonly isDisconnected: boolean
}

export type DeadLetterCause = 'rejected' | 'delivery-limit'

/** The range may include offsets whose records retention or compaction removed, and control records. */
export interface ArchivingRecords extends AcquiredRecords {
  readonly cause: DeadLetterCause
  /** The attempts of earlier copies, if this leader has read them. */
  readonly usedAttempts?: number
}
