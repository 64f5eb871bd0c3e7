import { type Clock, DiskError } from '../../base/ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { refused } from '../../log/append-plan.ts'
import { resetProducerId } from '../../log/producers/reset-marker.ts'
import type { Site } from '../../metadata/site.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '../../protocol/messages/write-txn-markers.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import { lowestNumberField, transactionNumberField } from '../../protocol/transaction-number.ts'
import { appendAndCommit, type AppendDeps } from '../replicas/append-and-commit.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { TransactionMarker } from '../replicas/verification-guard.ts'
import { findLastCommit } from './last-commit.ts'
import { mirrorReplicaOf } from '../replicas/features/replica-features.ts'

export interface MarkerWriterDeps extends AppendDeps {
  readonly clock: Clock
  readonly view: { readonly config: ServerConfig; readonly site: Site }
  readonly hosted: Pick<HostedPartitions, 'byName'>
  /** The group coordinator writes the markers of `__consumer_offsets`, because they make pending offsets visible or discard them. */
  completeOffsets(partition: number, marker: TransactionMarker): Promise<ErrorCode>
}

/**
 * WriteTxnMarkers (27), versions 1–2, from a transaction coordinator or from `kafka-transactions abort`. Each marker is appended as with
 * acks=all, and each partition has its own error code. The coordinator retries a marker until it succeeds or is fenced.
 */
export class MarkerWriter {
  private readonly deps: MarkerWriterDeps

  constructor(deps: MarkerWriterDeps) {
    this.deps = deps
  }

  async write(request: WriteTxnMarkersRequest): Promise<WriteTxnMarkersResponse> {
    const markers = request.markers.map(async ({ topics, transactionResult, ...fields }) => {
      const marker = {
        ...fields,
        committed: transactionResult,
        transactionNumber: transactionNumberField.read(fields)?.number,
        lowestNumber: lowestNumberField.read(fields)?.number,
      }
      const results = topics.map(async ({ name, partitionIndexes }) => {
        const partitions = partitionIndexes.map(async (index) => ({
          partitionIndex: index,
          errorCode: await this.writeOne(name, index, marker),
        }))
        return { name, partitions: await Promise.all(partitions) }
      })
      return { producerId: marker.producerId, topics: await Promise.all(results) }
    })
    return { markers: await Promise.all(markers) }
  }

  async writeOne(topic: string, index: number, marker: TransactionMarker): Promise<ErrorCode> {
    const { hosted, clock } = this.deps
    const partition = hosted.byName(topic, index)
    // As in Kafka, also for a partition that only other brokers host.
    if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (marker.producerId < 0 || !Number.isSafeInteger(marker.producerId) || marker.producerEpoch < 0) return ErrorCode.INVALID_REQUEST
    const { transactionNumber = 0, lowestNumber = 0 } = marker
    if ([transactionNumber, lowestNumber].some((it) => it < 0 || !Number.isSafeInteger(it))) return ErrorCode.INVALID_REQUEST
    if (marker.producerId === resetProducerId) return ErrorCode.INVALID_REQUEST
    if (marker.lowestNumber === undefined || !partition.isLeader) return this.append(partition, marker)
    try {
      const foundCommit = await findLastCommit(partition.log, clock, marker.producerId)
      return await this.append(partition, { ...marker, foundCommit })
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.deps.onDiskError(partition, error)
      return ErrorCode.KAFKA_STORAGE_ERROR
    }
  }

  private append(partition: HostedPartition, marker: TransactionMarker): ErrorCode | Promise<ErrorCode> {
    const { clock, view } = this.deps
    const { topic } = partition
    if (topic === OFFSETS_TOPIC) return this.deps.completeOffsets(partition.partition, marker)
    // A client can add such a partition to its transaction, but cannot write to it.
    if (topic === TRANSACTIONS_TOPIC || (partition.isLeader && !partition.extension.hasOwnEpochs)) return ErrorCode.NONE
    const deadline = clock.mono() + view.config.requestTimeoutMs
    return appendAndCommit(this.deps, partition, deadline, () => {
      // Before the seal, the marker could end a mirrored transaction that has the same producer id.
      const isUnsealed = mirrorReplicaOf(partition)?.isReady === false
      return isUnsealed
        ? refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, 'the log is not sealed')
        : partition.appendMarker(this.forLog(partition, marker), clock.wall())
    })
  }

  /**
   * An idempotent producer of another site can have the same id with a higher epoch. The marker then ends nothing in this partition, but a
   * refusal would keep its transaction from completing.
   */
  private forLog({ log }: HostedPartition, marker: TransactionMarker): TransactionMarker {
    const entry = this.deps.view.site.mayBeShared(marker.producerId) ? log.producerEntry(marker.producerId) : undefined
    const isOthers = entry !== undefined && entry.currentTxnFirstOffset < 0 && entry.epoch > marker.producerEpoch
    return isOthers ? { ...marker, producerEpoch: entry.epoch } : marker
  }
}
