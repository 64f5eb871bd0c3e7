import type { Epoch, Millis, Offset } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { PermitRequest, Permits } from './rate-budget.ts'
import type { ReadStateResult, SharePartitionKey, StateInitialization, StateSummaryResult, StateWrite } from './share-state.ts'
import type { StateVersion } from './state-version.ts'
import type { LogEpochs } from './log-epochs.ts'

/** One partition's entry of a request to the share coordinator. */
export type ShareStateRequest =
  | { readonly api: 'initialize'; readonly key: SharePartitionKey; readonly state: StateInitialization }
  | { readonly api: 'read'; readonly key: SharePartitionKey; readonly leaderEpoch: Epoch; readonly logEpochs?: LogEpochs | undefined }
  | { readonly api: 'write'; readonly key: SharePartitionKey; readonly write: StateWrite }
  | { readonly api: 'delete'; readonly key: SharePartitionKey; readonly version?: StateVersion | undefined }
  | { readonly api: 'readSummary'; readonly key: SharePartitionKey }

/** `key` is that of partition 0, whose state has the budget of the whole topic. */
export interface PermitCommand {
  readonly api: 'acquirePermits'
  readonly key: SharePartitionKey
  readonly request: PermitRequest
}

export function permitCommandOf(request: PermitRequest): PermitCommand {
  return { api: 'acquirePermits', key: { groupId: request.groupId, topicId: request.topicId, partition: 0 }, request }
}

export type ShareStateCommand =
  | ShareStateRequest
  | PermitCommand
  /** For a test cluster: advances the clocks of the rate limits. */
  | { readonly api: 'skipTime'; readonly ms: Millis }
  /** Deletes the state of topics that no longer exist. */
  | { readonly api: 'removeDeletedTopics' }
  /** Writes new snapshots of idle share-partitions, whose old snapshots would prevent pruning. */
  | { readonly api: 'snapshotColdPartitions' }
  /** Replies with `pruneOffset`. */
  | { readonly api: 'findPruneOffset' }

/** Has the fields of every API's result. Those that the API does not set are 0, as in Kafka's responses. */
export interface ShareStateReply extends ReadStateResult, StateSummaryResult {
  /** The records of `__share_group_state` below this offset are no longer needed. */
  readonly pruneOffset: Offset
  readonly permits?: Permits
}

export const successReply: ShareStateReply = {
  errorCode: ErrorCode.NONE,
  errorMessage: null,
  stateEpoch: 0,
  leaderEpoch: 0,
  startOffset: 0,
  deliveryCompleteCount: -1,
  stateBatches: [],
  pruneOffset: 0,
}

export function failureReply(errorCode: ErrorCode, errorMessage: string | null): ShareStateReply {
  return { ...successReply, errorCode, errorMessage }
}
