import type { AdminClient } from '../../network/client/admin-client.ts'
import { check, onlyResult } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import type { Reservation, ReservedReplica } from '../../protocol/deleted-topics.ts'

const action = 'look up the open transactions of the topic'

/**
 * The markers that a log needs before it is restored as `name`. A coordinator drops the markers of a deleted topic, so a transaction that
 * has ended since would block `read_committed` consumers for ever. The coordinator knows only a producer's latest transaction; an earlier
 * one is aborted. A transaction that is still open gets its marker from the coordinator, unless the topic's name changes.
 */
export async function missingMarkers(client: AdminClient, log: ReservedReplica, name: string): Promise<Reservation['markers']> {
  const markers = []
  for (const open of log.openTransactions) {
    const latest = await latestTransaction(client, open.producerId)
    // Transaction version 2 raises the epoch when a transaction ends.
    const epochMax = open.producerEpoch + (latest?.transactionState === 'Ongoing' ? 0 : 1)
    const isSame = latest !== null && latest.producerEpoch <= epochMax && latest.transactionStartTimeMs <= log.deletedAt
    const state = isSame ? latest.transactionState : null
    if (state === 'Ongoing' && name === log.topic) continue
    const committed = state === 'PrepareCommit' || state === 'CompleteCommit'
    markers.push({ ...open, coordinatorEpoch: Math.max(open.coordinatorEpoch, 0), committed })
  }
  return markers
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
