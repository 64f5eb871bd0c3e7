import type { Log } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import { isActive } from '../../metadata/brokers-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import { DIRECTORY_LOST, directoryOf, type PartitionImage } from '../../metadata/partition-image.ts'
import { hasDirectories } from '../../metadata/metadata-version.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AlterPartitionResponse } from '../../protocol/messages/alter-partition.ts'
import { type ControllerChannel, NoControllerError } from '../channels/controller-channel.ts'
import type { DirectoryAssignments } from './directory-assignments.ts'

const requestTimeoutMs: Millis = 2_000
/** Maximum number of partitions per request. The caller's next check sends the rest. */
const partitionsPerRequest = 2_000

export interface IsrWithdrawalsOptions {
  readonly log: Log
  readonly channel: ControllerChannel
  readonly assignments: Pick<DirectoryAssignments, 'reportLostBriefly'>
  readonly brokerId: NodeId
  brokerEpoch(): number
  image(): ClusterImage
}

/**
 * Removes this broker's replicas from their ISRs, which also moves leadership away. It sends AlterPartition with the current ISR minus this
 * broker (see the controller's AlterPartition handling). One request is in flight at a time. Nothing is retried here: callers repeat the
 * call at their next periodic check.
 *
 * Kafka's controller rejects that request with INVALID_REQUEST. A leader then assigns its replica to the LOST directory for a moment, which
 * has the same effect. That request is no compare-and-set, so followers do not send it: replicas whose disks fill together would all leave.
 * Their leader removes them after `replica.lag.time.max.ms`.
 */
export class IsrWithdrawals {
  private readonly options: IsrWithdrawalsOptions
  private inFlight = false

  constructor(options: IsrWithdrawalsOptions) {
    this.options = options
  }

  /** Whether this broker is in the ISR together with another active broker. The last member never leaves. */
  mayLeave(state: PartitionImage): boolean {
    const { brokerId } = this.options
    const image = this.options.image()
    return state.isr.includes(brokerId) && state.isr.some((id) => id !== brokerId && isActive(image.brokers.byId(id)))
  }

  /** @param partitions partitions for which `mayLeave` is true */
  async leave(partitions: readonly PartitionImage[]): Promise<void> {
    if (this.inFlight || partitions.length === 0) return
    this.inFlight = true
    try {
      // Leaders go first, because followers that a Kafka controller keeps rejecting would otherwise fill every request.
      const isLeader = (it: PartitionImage): number => Number(it.leader === this.options.brokerId)
      const batch = [...partitions].sort((a, b) => isLeader(b) - isLeader(a)).slice(0, partitionsPerRequest)
      const response = await this.request(batch)
      const left = countLeft(response) + (await this.resignRejected(batch, response))
      if (left > 0) this.options.log.write('info', 'replicas-left', `Removed this broker from the ISR of ${left} partitions`, { left })
    } catch (error) {
      if (!(error instanceof NoControllerError)) throw error
      this.options.log.write(
        'warn',
        'hand-over-unanswered',
        `Failed to leave the ISR of ${partitions.length} partitions; will retry: ${error.message}`,
      )
    } finally {
      this.inFlight = false
    }
  }

  private request(partitions: readonly PartitionImage[]): Promise<AlterPartitionResponse> {
    const { channel, brokerId } = this.options
    const body = {
      brokerId,
      brokerEpoch: this.options.brokerEpoch(),
      topics: [...Map.groupBy(partitions, (it) => it.topicId)].map(([topicId, states]) => ({
        topicId,
        partitions: states.map((state) => this.withoutThisBroker(state)),
      })),
    }
    return channel.request(apis.alterPartition, apis.alterPartition.versionMax, body, {
      timeoutMs: requestTimeoutMs,
      errorOf: (it) => it.errorCode,
      once: true,
    })
  }

  private withoutThisBroker({ partition, leaderEpoch, partitionEpoch, leaderRecoveryState, isr }: PartitionImage) {
    const { brokers } = this.options.image()
    return {
      partitionIndex: partition,
      leaderEpoch,
      partitionEpoch,
      leaderRecoveryState,
      newIsrWithEpochs: isr
        .filter((id) => id !== this.options.brokerId)
        .map((id) => ({ brokerId: id, brokerEpoch: brokers.byId(id)?.epoch ?? -1 })),
    }
  }

  /** Kafka checks the epochs before it rejects the ISR, so the other ISR members of these partitions were current a moment ago. */
  private async resignRejected(batch: readonly PartitionImage[], response: AlterPartitionResponse): Promise<number> {
    const { brokerId, assignments } = this.options
    if (!hasDirectories(this.options.image().metadataVersion)) return 0
    const rejected = new Set(
      response.topics.flatMap(({ topicId, partitions }) =>
        partitions.filter((it) => it.errorCode === ErrorCode.INVALID_REQUEST).map((it) => `${topicId}:${it.partitionIndex}`),
      ),
    )
    const replicas = batch.flatMap((state) => {
      const { topicId, partition, leader } = state
      const directory = directoryOf(state, brokerId) ?? DIRECTORY_LOST
      const resigns = leader === brokerId && directory !== DIRECTORY_LOST && rejected.has(`${topicId}:${partition}`)
      return resigns ? [{ topicId, partition, directory }] : []
    })
    return replicas.length === 0 ? 0 : assignments.reportLostBriefly(replicas)
  }
}

function countLeft(response: AlterPartitionResponse): number {
  const codes = response.topics.flatMap((topic) => topic.partitions.map((it) => it.errorCode))
  return codes.filter((code) => code === ErrorCode.NONE || code === ErrorCode.NEW_LEADER_ELECTED).length
}
