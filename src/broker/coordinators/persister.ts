import type { Epoch } from '../../base/units.ts'
import type {
  ReadStateResult,
  SharePartitionKey,
  StateInitialization,
  StateResult,
  StateSummaryResult,
  StateWrite,
} from '../../coordinators/share/state/share-state.ts'
import type { StateVersion } from '../../coordinators/share/state/state-version.ts'
import type { LogEpochs } from '../../coordinators/share/state/log-epochs.ts'

/**
 * Reads and writes the state of share-partitions at their share coordinators (Kafka's Persister). Errors are values. A call retries while
 * its coordinator moves or loads, and resolves with COORDINATOR_NOT_AVAILABLE at its time limit; a write may still commit after that.
 * Calls for one share-partition take effect in the order in which they were made.
 */
export interface Persister {
  /** FENCED_STATE_EPOCH if the stored state is newer. */
  initialize(key: SharePartitionKey, state: StateInitialization): Promise<StateResult>
  /** Also stores `leaderEpoch`, which fences earlier leaders. INVALID_REQUEST if the share-partition is not initialized. */
  read(key: SharePartitionKey, leaderEpoch: Epoch, logEpochs?: LogEpochs): Promise<ReadStateResult>
  /** Resolves with NONE once the change is committed. FENCED_LEADER_EPOCH if the stored one is higher; FENCED_STATE_EPOCH if it differs. */
  write(key: SharePartitionKey, write: StateWrite): Promise<StateResult>
  /** FENCED_STATE_EPOCH if the stored version is newer. */
  delete(key: SharePartitionKey, version?: StateVersion): Promise<StateResult>
  readSummary(key: SharePartitionKey): Promise<StateSummaryResult>
}
