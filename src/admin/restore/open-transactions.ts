import type { TopicPartition } from '../../base/units.ts'
import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError, check, onlyResult } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import type { OpenTransaction, Reservation, ReservedReplica } from '../../protocol/deleted-topics.ts'
import { ErrorCode } from '../../protocol/errors.ts'

const action = 'look up the open transactions of the topic'

type Marker = Reservation['markers'][number] & {
  /** False if the marker aborts a transaction that may be committed in other partitions. */
  readonly isDecided: boolean
}

/**
 * The markers that a log needs before it is restored as `name`. A coordinator drops the markers of a deleted topic, so a transaction that
 * has ended since would block `read_committed` consumers for ever. The coordinator knows only a producer's latest transaction; an earlier
 * one is aborted. A transaction that is still open gets its marker from the coordinator, unless the topic's name changes.
 */
export async function missingMarkers(client: AdminClient, log: ReservedReplica, name: string): Promise<readonly Marker[]> {
  const markers = []
  for (const open of log.openTransactions) {
    const state = await stateOf(client, log, open)
    if (state !== 'Ongoing' || name !== log.topic) markers.push(markerOf(open, state))
  }
  return markers
}

/**
 * Writes the marker of a transaction that ended between `missingMarkers` and the creation of the topic. Returns false if the transaction
 * may hang. No marker is written once the producer has begun another transaction, because it could end that one.
 */
export async function endIfHanging(client: AdminClient, log: ReservedReplica, open: OpenTransaction): Promise<boolean> {
  try {
    const state = await client.retrying(
      {},
      () => stateOf(client, log, open),
      (it) => it?.startsWith('Prepare') === true,
    )
    if (state === 'Ongoing' || !(await isStillOpen(client, log, open))) return true
    return state?.startsWith('Complete') === true && (await writeMarker(client, log, markerOf(open, state)))
  } catch (error) {
    if (error instanceof AdminError) return false
    throw error
  }
}

function markerOf(open: OpenTransaction, state: string | null): Marker {
  const committed = state === 'PrepareCommit' || state === 'CompleteCommit'
  const isDecided = committed || state === 'PrepareAbort' || state === 'CompleteAbort'
  return { ...open, coordinatorEpoch: Math.max(open.coordinatorEpoch, 0), committed, isDecided }
}

async function isStillOpen(client: AdminClient, log: ReservedReplica, { producerId }: OpenTransaction): Promise<boolean> {
  const { topic, partition } = log
  const results = await client.toLeaders([log], async (leader, _, attempt) => {
    const request = { topics: [{ name: topic, partitionIndexes: [partition] }] }
    const { topics } = await client.toBroker(leader, apis.describeProducers, request, attempt)
    return topics.flatMap((it) => it.partitions).map((it) => ({ ...it, topic, partition }))
  })
  const result = onlyResult(results, action)
  check(result.errorCode, action)
  const producers = 'activeProducers' in result ? result.activeProducers : []
  const startOffset = producers.find((it) => it.producerId === producerId)?.currentTxnStartOffset ?? -1
  return startOffset >= 0 && startOffset < log.logEndOffset
}

/** It is sent once, because the producer may have continued by the time of a retry. */
async function writeMarker(client: AdminClient, { topic, partition }: TopicPartition, marker: Marker): Promise<boolean> {
  const markers = [{ ...marker, transactionResult: marker.committed, topics: [{ name: topic, partitionIndexes: [partition] }] }]
  const results = await client.toLeaders(
    [{ topic, partition }],
    async (leader, _, attempt) => {
      const response = await client.toBroker(leader, apis.writeTxnMarkers, { markers }, attempt)
      return response.markers[0]?.topics[0]?.partitions.map(({ errorCode }) => ({ topic, partition, errorCode })) ?? []
    },
    { retry: false },
  )
  return results.every((it) => it.errorCode === ErrorCode.NONE)
}

/** Null if the coordinator no longer knows the transaction. */
async function stateOf(client: AdminClient, { deletedAt }: ReservedReplica, open: OpenTransaction): Promise<string | null> {
  const latest = await latestTransaction(client, open.producerId)
  if (latest === null) return null
  // Transaction version 2 raises the epoch when a transaction ends.
  const epochMax = open.producerEpoch + (latest.transactionState === 'Ongoing' ? 0 : 1)
  return latest.producerEpoch <= epochMax && latest.transactionStartTimeMs <= deletedAt ? latest.transactionState : null
}

async function latestTransaction(client: AdminClient, producerId: number) {
  for (const { nodeId } of (await client.metadata([])).brokers) {
    const filters = { stateFilters: [], producerIdFilters: [producerId] }
    const listed = await client.toBroker(nodeId, apis.listTransactions, filters, { errorCodes: (it) => [it.errorCode] })
    check(listed.errorCode, action)
    const transactionalIds = listed.transactionStates.map((it) => it.transactionalId)
    if (transactionalIds.length === 0) continue
    const { transactionStates } = await client.toBroker(nodeId, apis.describeTransactions, { transactionalIds })
    const described = onlyResult(transactionStates, action)
    check(described.errorCode, action)
    return described
  }
  return null
}
