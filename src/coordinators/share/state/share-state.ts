import { type Epoch, NO_EPOCH, type Offset, type Uuid } from '../../../base/units.ts'
import type { ErrorCode } from '../../../protocol/errors.ts'
import type { FinishedRange } from '../../../protocol/finished-ranges.ts'
import type { OutcomeCounts } from '../../../protocol/queues/outcome-fields.ts'
import type { StateVersion } from './state-version.ts'
import type { LogEpochs } from './log-epochs.ts'

/** Identifies a share-partition: one partition as one share group sees it. */
export interface SharePartitionKey {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partition: number
}

/** The stored state of consecutive offsets (Kafka's PersisterStateBatch). */
export interface StateBatch {
  readonly firstOffset: Offset
  readonly lastOffset: Offset
  /** The id of Kafka's RecordState: 0 available, 2 acknowledged, 3 archiving, 4 archived. */
  readonly deliveryState: number
  readonly deliveryCount: number
}

/** Replaces the whole state. A start offset of -1 lets the partition's leader choose one by `share.auto.offset.reset`. */
export interface StateInitialization {
  readonly stateEpoch: Epoch
  readonly startOffset: Offset
  /** From a mirror or a backup. The coordinator keeps the first ranges if not all fit. */
  readonly finished?: readonly FinishedRange[]
  /** Set if the partition's leader resets the state. A later leader fences the reset. */
  readonly logEpochs?: LogEpochs | undefined
  /** Missing if the sender runs Kafka. */
  readonly version?: StateVersion | undefined
}

/** A change of the state. An epoch of -1 is not checked, and a start offset of -1 keeps the stored one. */
export interface StateWrite {
  readonly stateEpoch: Epoch
  readonly leaderEpoch: Epoch
  readonly startOffset: Offset
  /** The number of acknowledged or archived offsets from the start offset on; -1 if unknown. */
  readonly deliveryCompleteCount: number
  readonly stateBatches: readonly StateBatch[]
  /** For a queue. If they are missing, the stored counts stay. */
  readonly outcomes?: OutcomeCounts | undefined
  /** The version that the leader has read. If it is missing, it is not checked. */
  readonly version?: StateVersion | undefined
}

/** The other fields of a result are meaningful only if `errorCode` is NONE. */
export interface StateResult {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

export interface ReadStateResult extends StateResult {
  readonly stateEpoch: Epoch
  /** -1 if no leader has chosen one. */
  readonly startOffset: Offset
  readonly outcomes?: OutcomeCounts | undefined
  /** Sorted and disjoint, and none is below the start offset. */
  readonly stateBatches: readonly StateBatch[]
  readonly version?: StateVersion | undefined
}

export interface StateSummaryResult extends StateResult {
  readonly stateEpoch: Epoch
  readonly leaderEpoch: Epoch
  /** Missing unless the leader of `leaderEpoch` has stored them. */
  readonly logEpochs?: LogEpochs | undefined
  /** -1 if the share-partition has no state, or no leader has chosen a start offset. */
  readonly startOffset: Offset
  readonly deliveryCompleteCount: number
}

/** A request with an epoch of -1 is not checked. */
export function isFenced(requested: Epoch, stored: Epoch): boolean {
  return requested !== NO_EPOCH && requested < stored
}

/** The key in FindCoordinator, whose hash selects the partition of `__share_group_state`. */
export function coordinatorKeyOf({ groupId, topicId, partition }: SharePartitionKey): string {
  return `${groupId}:${topicId}:${partition}`
}

const coordinatorKeyPattern = /^(.*):([\w-]{22})(?:==)?:([+-]?\d{1,10})$/s

/** The inverse of `coordinatorKeyOf`; null if the text is not a key. The group id may contain colons. */
export function parseCoordinatorKey(text: string): SharePartitionKey | null {
  const [, groupId = '', topicId = '', digits] = coordinatorKeyPattern.exec(text) ?? []
  const partition = Number(digits)
  return groupId.trim() === '' || partition !== (partition | 0) ? null : { groupId, topicId, partition }
}
