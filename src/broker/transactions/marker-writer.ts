import { type Clock, DiskError } from '../../base/ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '../../protocol/messages/write-txn-markers.ts'
import type { AppendQueues } from '../api/produce/long-appends.ts'
import { OFFSETS_TOPIC, TRANSACTIONS_TOPIC } from '../../protocol/internal-topics.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import type { TransactionMarker } from '../replicas/verification-guard.ts'

export interface MarkerWriterDeps {
  readonly clock: Clock
  readonly view: { readonly config: ServerConfig }
  readonly hosted: Pick<HostedPartitions, 'byName'>
  readonly appendQueues: AppendQueues
  /** The group coordinator writes the markers of `__consumer_offsets`, because they make pending offsets visible or discard them. */
  completeOffsets(partition: number, marker: TransactionMarker): Promise<ErrorCode>
  onDiskError(partition: HostedPartition, error: DiskError): void
}

const acksAll = -1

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
      const marker = { ...fields, committed: transactionResult }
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

  private async writeOne(topic: string, index: number, marker: TransactionMarker): Promise<ErrorCode> {
    const { hosted, appendQueues } = this.deps
    const partition = hosted.byName(topic, index)
    // As in Kafka, also for a partition that only other brokers host.
    if (partition === undefined) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (marker.producerId < 0 || !Number.isSafeInteger(marker.producerId) || marker.producerEpoch < 0) return ErrorCode.INVALID_REQUEST
    if (topic === OFFSETS_TOPIC) return this.deps.completeOffsets(index, marker)
    // A client can add such a partition to its transaction, but cannot write to it.
    if (topic === TRANSACTIONS_TOPIC) return ErrorCode.NONE
    return new Promise((resolve, reject) => {
      appendQueues.runBetweenLongAppends(partition, () => this.append(partition, marker, resolve)).catch(reject)
    })
  }

  private append(partition: HostedPartition, marker: TransactionMarker, done: (error: ErrorCode) => void): void {
    const { clock, view } = this.deps
    const leadership = partition.replica.appendError(acksAll)
    if (leadership !== ErrorCode.NONE) return done(leadership)
    try {
      const outcome = partition.appendMarker(marker, clock.wall())
      if (outcome.kind === 'refused') return done(outcome.error)
      partition.awaitCommit(outcome.lastOffset, clock.mono() + view.config.requestTimeoutMs, done)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.deps.onDiskError(partition, error)
      done(ErrorCode.KAFKA_STORAGE_ERROR)
    }
  }
}
