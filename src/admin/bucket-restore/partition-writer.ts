import {
  type Epoch,
  type Millis,
  NO_EPOCH,
  NO_OFFSET,
  type Offset,
  partitionName,
  type TopicPartition,
  type Uuid,
} from '../../base/units.ts'
import { type AdminClient, isTransient } from '../../network/client/admin-client.ts'
import { brokerError } from '../../network/client/admin-error.ts'
import { unavailability } from '../../network/client/records/cluster-view.ts'
import { singleAttempt } from '../../network/client/records/single-attempt.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'

export interface Destination extends TopicPartition {
  readonly topicId: Uuid
  readonly logStartOffset: Offset
  /** Spreads parallel writers over several connections. */
  readonly connection: string
  readonly onWaiting: (reason: string) => void
}

/** Long enough for a broker to restart, or for tiering to free a full disk. */
const stallMsMax: Millis = 600_000
const retryPauseMs: Millis = 250

/** Appends to one partition of a topic that is being restored, and follows its leader. */
export class PartitionWriter {
  /** From the latest response. The log is committed up to here. */
  logEndOffset: Offset = NO_OFFSET
  lastEpoch: Epoch = NO_EPOCH
  private readonly client: AdminClient
  private readonly to: Destination

  constructor(client: AdminClient, to: Destination) {
    this.client = client
    this.to = to
  }

  /** Only updates the position if there are no batches, or if the log no longer ends at `logEndOffset`. */
  async append(batches: Buffer = Buffer.alloc(0), followsHole = false): Promise<void> {
    const { client, to, logEndOffset } = this
    const attempt = { ...singleAttempt(client), connection: to.connection }
    const request = { ...to, logEndOffset, batches, followsHole, timeoutMs: Math.ceil(attempt.timeoutMs / 2) }
    const deadline = client.ports.clock.mono() + stallMsMax
    for (;;) {
      const [result] = await client.toLeaders([to], async (leader) => [
        { ...to, ...(await client.toBroker(leader, apis.appendRestored, request, attempt)) },
      ])
      const response = result !== undefined && 'logEndOffset' in result ? result : null
      if (response?.errorCode === ErrorCode.NONE) {
        this.logEndOffset = response.logEndOffset
        this.lastEpoch = response.lastEpoch
        return
      }
      const code = result?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      const error = brokerError(code, `append to ${partitionName(to.topic, to.partition)}`, response?.errorMessage ?? unavailability(code))
      if (!isTransient(code) || client.ports.clock.mono() >= deadline) throw error
      to.onWaiting(error.message)
      await client.sleep(retryPauseMs)
    }
  }
}
