// Transactions as the leaders of partitions know them (KIP-664).
import type { Offset, Timestamp, TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, onlyResult } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { partitionsByTopic } from '../log-dirs.ts'
import { nameOf } from '../topics.ts'

export interface PartitionProducer extends TopicPartition {
  readonly producerId: number
  readonly producerEpoch: number
  /** Of the producer's last marker; -1 without one. */
  readonly coordinatorEpoch: number
  readonly lastTimestamp: Timestamp
  /** The first offset of the open transaction; null without one. */
  readonly startOffset: Offset | null
}

type Marker = Pick<PartitionProducer, 'producerId' | 'producerEpoch' | 'coordinatorEpoch'> & { readonly committed: boolean }

export async function describeProducers(
  client: AdminClient,
  partitions: readonly TopicPartition[],
  options: { readonly waitForLeaders?: boolean } = {},
): Promise<PartitionProducer[]> {
  const results = await client.toLeaders(
    partitions,
    async (leader, own, attempt) => {
      const topics = partitionsByTopic(own).map((it) => ({ name: it.topic, partitionIndexes: it.partitions }))
      const response = await client.toBroker(leader, apis.describeProducers, { topics }, attempt)
      return response.topics.flatMap((topic) => topic.partitions.map((it) => ({ ...it, topic: topic.name, partition: it.partitionIndex })))
    },
    options,
  )
  return results.flatMap((result) => {
    check(result.errorCode, `describe the producers of ${nameOf(result)}`)
    return ('activeProducers' in result ? result.activeProducers : []).map((it) => ({
      topic: result.topic,
      partition: result.partition,
      producerId: it.producerId,
      producerEpoch: it.producerEpoch,
      coordinatorEpoch: it.coordinatorEpoch,
      lastTimestamp: Number(it.lastTimestamp),
      startOffset: it.currentTxnStartOffset < 0 ? null : it.currentTxnStartOffset,
    }))
  })
}

/** Ends a transaction in one partition, without its coordinator. It is sent once, because the producer may have continued by the time of a retry. */
export async function writeMarker(client: AdminClient, { topic, partition }: TopicPartition, marker: Marker): Promise<void> {
  const action = `write a transaction marker to ${nameOf({ topic, partition })}`
  const markers = [{ ...marker, transactionResult: marker.committed, topics: [{ name: topic, partitionIndexes: [partition] }] }]
  const results = await client.toLeaders(
    [{ topic, partition }],
    async (leader, _, attempt) => {
      const response = await client.toBroker(leader, apis.writeTxnMarkers, { markers }, attempt)
      return response.markers[0]?.topics[0]?.partitions.map(({ errorCode }) => ({ topic, partition, errorCode })) ?? []
    },
    { retry: false },
  )
  check(onlyResult(results, action).errorCode, action)
}
