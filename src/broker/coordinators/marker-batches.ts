import type { Epoch } from '../../base/units.ts'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponseDraft } from '../../protocol/messages/write-txn-markers.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { lowestNumberField, transactionNumberField } from '../../protocol/transaction-number.ts'
import type { PreparedTransaction } from '../../coordinators/transactions/commands.ts'

export interface MarkerSource {
  readonly transaction: PreparedTransaction
  readonly coordinatorEpoch: Epoch
}

/** The marker of one transaction for one partition. */
export interface MarkerTarget {
  readonly source: MarkerSource
  readonly topic: string
  readonly partition: number
  /** `topic-partition`. */
  readonly name: string
}

/**
 * Divides one broker's markers into at most `batchesMax` batches. A response waits for the slowest partition of its request, so transactions
 * share a batch only if they have the same partitions, or if there are too few batches.
 */
export function batchesOf<Marker extends MarkerTarget>(markers: readonly Marker[], batchesMax: number): Marker[][] {
  const transactions = Map.groupBy(markers, (it) => it.source).values()
  const batches = [...Map.groupBy(transactions, (own) => own.map((it) => it.name).join()).values()].map((it) => it.flat())
  return batches.length <= batchesMax ? batches : [...batches.slice(0, batchesMax - 1), batches.slice(batchesMax - 1).flat()]
}

export function markersRequest(markers: readonly MarkerTarget[]): WriteTxnMarkersRequest {
  return {
    markers: [...Map.groupBy(markers, (it) => it.source)].map(([{ transaction, coordinatorEpoch }, own]) => ({
      producerId: transaction.producerId,
      producerEpoch: transaction.producerEpoch,
      transactionResult: transaction.committed,
      topics: [...Map.groupBy(own, (it) => it.topic)].map(([name, ofTopic]) => ({
        name,
        partitionIndexes: ofTopic.map((it) => it.partition),
      })),
      coordinatorEpoch,
      transactionVersion: transaction.transactionVersion,
      ...numberFields(transaction),
    })),
  }
}

function numberFields({ number, lowestNumber }: PreparedTransaction): Tagged {
  if (number === undefined) return {}
  return transactionNumberField.write({ number }, lowestNumber === undefined ? {} : lowestNumberField.write({ number: lowestNumber }))
}

/** Returns a function that finds a marker's error code in the response. */
export function markerResults(response: WriteTxnMarkersResponseDraft): (marker: MarkerTarget) => number | undefined {
  const codes = new Map<string, number>()
  for (const { producerId, topics } of response.markers)
    for (const { name, partitions } of topics)
      for (const { partitionIndex, errorCode } of partitions) codes.set(`${producerId} ${partitionIndex} ${name}`, errorCode)
  return ({ source, topic, partition }) => codes.get(`${source.transaction.producerId} ${partition} ${topic}`)
}
