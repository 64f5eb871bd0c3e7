import type { Millis, Uuid } from '../../base/units.ts'
import type { KeptLog } from '../../log/directory/kept-logs.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { apis } from '../../protocol/apis.ts'
import { checkRestoreField, invalidReplicationFactor, type RestoreState, restoreStateField } from '../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import { NoControllerError, type ControllerRequests } from '../channels/controller-channel.ts'

const controllerTimeoutMs: Millis = 5_000

/**
 * Ends the reservations of kept logs. A reserved log is never erased or reserved for another topic, because its restore may continue at any
 * time. The controller first has to cancel that restore (`OpenRestores`). No clock and no lag of this broker's metadata can break this.
 */
export class RestoreReservations {
  private readonly context: Pick<BrokerContext, 'view'>
  private readonly controller: ControllerRequests
  /** The logs of one topic share a request. */
  private readonly cancellations = new Map<Uuid, Promise<boolean>>()

  constructor(context: Pick<BrokerContext, 'view'>, controller: ControllerRequests) {
    this.context = context
    this.controller = controller
  }

  /** Ends the log's reservations, except for topic `except`. One stays if its topic needs the log, or if no controller responds. */
  async release(directory: LogDirectory, log: KeptLog, except?: Uuid): Promise<void> {
    for (const topicId of log.manifest.reservedFor) {
      if (topicId === except) continue
      if (this.isUnneeded(log, topicId) || (await this.cancel(topicId))) directory.kept.release(log, topicId)
    }
  }

  /** The name that the topic of an open restore will get. */
  async nameOf(topicId: Uuid): Promise<string | undefined> {
    return (await this.check(topicId, false))?.name
  }

  /** The topic was restored without a replica on this broker. */
  private isUnneeded({ manifest }: KeptLog, topicId: Uuid): boolean {
    const { image, config } = this.context.view
    return image.partition(topicId, manifest.partition)?.replicas.includes(config.nodeId) === false
  }

  private cancel(topicId: Uuid): Promise<boolean> {
    const cancelled =
      this.cancellations.get(topicId) ??
      this.check(topicId, true)
        .then((state) => state?.isCreated === false)
        .finally(() => this.cancellations.delete(topicId))
    this.cancellations.set(topicId, cancelled)
    return cancelled
  }

  /** Resolves with null if no controller responds. */
  private async check(topicId: Uuid, cancel: boolean): Promise<RestoreState | null> {
    const field = checkRestoreField.write({ topicId, cancel })
    const topics = [
      { name: topicId, numPartitions: 1, replicationFactor: invalidReplicationFactor, assignments: [], configs: [], ...field },
    ]
    try {
      const response = await this.controller.request(
        apis.createTopics,
        apis.createTopics.versionMax,
        { topics, timeoutMs: controllerTimeoutMs, validateOnly: true },
        { timeoutMs: controllerTimeoutMs, errorOf: (it) => it.topics[0]?.errorCode ?? ErrorCode.NONE },
      )
      const [result] = response.topics
      if (result === undefined) return null
      // Kafka cannot cancel a restore. This broker's metadata decides then, or the log would stay for ever.
      const isUnsupported =
        result.errorCode === ErrorCode.INVALID_REPLICATION_FACTOR || result.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
      const { image } = this.context.view
      if (isUnsupported && !image.isEmpty) return { topicId, name: '', isCreated: image.topics.byId(topicId) !== undefined }
      return restoreStateField.read(result)
    } catch (error) {
      if (error instanceof NoControllerError) return null
      throw error
    }
  }
}
