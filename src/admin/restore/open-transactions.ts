import type { AdminClient } from '../../network/client/admin-client.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import type { OpenTransaction, Reservation, ReservedReplica } from '../../protocol/deleted-topics.ts'
import { listTransactions } from '../transactions/coordinators.ts'
import { describeProducers, writeMarker } from '../transactions/producers.ts'

export type Marker = Reservation['markers'][number] & {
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
    if (state?.startsWith('Complete') !== true) return false
    await writeMarker(client, log, markerOf(open, state))
    return true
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
  const startOffset = (await describeProducers(client, [log])).find((it) => it.producerId === producerId)?.startOffset ?? null
  return startOffset !== null && startOffset < log.logEndOffset
}

/** Null if the coordinator no longer knows the transaction. */
async function stateOf(client: AdminClient, { deletedAt }: ReservedReplica, open: OpenTransaction): Promise<string | null> {
  const [latest] = await listTransactions(client, { producerIds: [open.producerId] })
  if (latest === undefined) return null
  // Transaction version 2 raises the epoch when a transaction ends.
  const epochMax = open.producerEpoch + (latest.state === 'Ongoing' ? 0 : 1)
  return latest.producerEpoch <= epochMax && (latest.startedAt ?? 0) <= deletedAt ? latest.state : null
}
