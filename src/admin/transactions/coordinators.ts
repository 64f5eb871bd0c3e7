// Transactions as their coordinators know them (KIP-664).
import { chunked } from '../../base/grouped.ts'
import { byTopicAndPartition, type Millis, type NodeId, type Timestamp, type TopicPartition } from '../../base/units.ts'
import { type AdminClient, isTransient } from '../../network/client/admin-client.ts'
import { AdminError, check, onlyResult } from '../../network/client/admin-error.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { describeTransactionsResponse } from '../../protocol/messages/describe-transactions.ts'
import type { Message } from '../../protocol/schema.ts'
import { partitionsIn } from '../topics.ts'

export interface Transaction {
  readonly transactionalId: string
  readonly state: string
  readonly producerId: number
  readonly producerEpoch: number
  readonly timeoutMs: Millis
  /** The start of the latest transaction; null before the producer's first one. */
  readonly startedAt: Timestamp | null
  /** While the transaction ends, the partitions that may still lack their marker. */
  readonly partitions: readonly TopicPartition[]
}

/** Bounds the size of one response. */
const idsPerRequestMax = 1_000

/** Whether the outcome is decided, and the coordinator is writing the markers. */
export function isEnding({ state }: Transaction): boolean {
  return state.startsWith('Prepare')
}

/** Ordered by id. Omits the ids that the user may not describe, and those without a coordinator. An empty filter matches all. */
export async function listTransactions(client: AdminClient, filter: TransactionFilter): Promise<(Transaction & { coordinator: NodeId })[]> {
  const { brokers } = await client.metadata([])
  const lists = await Promise.all(brokers.map((it) => transactionsOf(client, it.nodeId, filter)))
  return lists.flat().sort((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1))
}

interface TransactionFilter {
  readonly states?: readonly string[]
  readonly producerIds?: readonly number[]
}

export async function transactionsOf(client: AdminClient, coordinator: NodeId, { states = [], producerIds = [] }: TransactionFilter) {
  const filters = { stateFilters: states, producerIdFilters: producerIds }
  const listed = await client.toBroker(coordinator, apis.listTransactions, filters, { errorCodes: (it) => [it.errorCode] })
  check(listed.errorCode, `list the transactions of broker ${coordinator}`)
  const transactions = []
  for (const batch of chunked(listed.transactionStates, idsPerRequestMax)) {
    const body = { transactionalIds: batch.map((it) => it.transactionalId) }
    for (const it of (await client.toBroker(coordinator, apis.describeTransactions, body)).transactionStates)
      if (it.errorCode !== ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) transactions.push({ ...transactionOf(it), coordinator })
  }
  return transactions
}

export async function describeTransaction(client: AdminClient, transactionalId: string): Promise<Transaction> {
  const { transactionStates } = await client.toCoordinator(
    { transactionalId },
    apis.describeTransactions,
    { transactionalIds: [transactionalId] },
    { errorCodes: (response) => response.transactionStates.map((it) => it.errorCode) },
  )
  return transactionOf(onlyResult(transactionStates, `describe transactional id ${transactionalId}`))
}

/** Null if the producer has no open transaction. Rejects if it is too late for an abort. */
export async function abortableTransaction(client: AdminClient, transactionalId: string): Promise<Transaction | null> {
  const transaction = await describeTransaction(client, transactionalId)
  if (isEnding(transaction)) throw endingError(transaction)
  return transaction.state === 'Ongoing' ? transaction : null
}

export function endingError({ transactionalId, state }: Transaction): AdminError {
  return new AdminError(
    'INVALID_TXN_STATE',
    `The coordinator is already ending the transaction of ${transactionalId} (${state}). If that lasts, restore the leaders and ISRs of its partitions.`,
  )
}

/** Raises the producer's epoch, as its successor would. The coordinator first aborts an open transaction, in all of its partitions. */
export async function fenceProducer(client: AdminClient, { transactionalId, timeoutMs }: Transaction): Promise<void> {
  const body = { transactionalId, transactionTimeoutMs: timeoutMs }
  const { errorCode } = await client.retrying(
    {},
    (remainingMs) => client.toCoordinator({ transactionalId }, apis.initProducerId, body, { timeoutMs: remainingMs }),
    (it) => it.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS || isTransient(it.errorCode),
  )
  check(errorCode, `fence the producer of ${transactionalId}`)
}

function transactionOf(described: Message<typeof describeTransactionsResponse>['transactionStates'][number]): Transaction {
  const { errorCode, transactionalId, producerId, producerEpoch, transactionStartTimeMs } = described
  check(errorCode, `describe transactional id ${transactionalId}`)
  return {
    transactionalId,
    state: described.transactionState,
    producerId,
    producerEpoch,
    timeoutMs: described.transactionTimeoutMs,
    startedAt: transactionStartTimeMs < 0 ? null : transactionStartTimeMs,
    partitions: partitionsIn(described.topics.map((it) => ({ topic: it.topic, partitions: [...it.partitions] }))).sort(byTopicAndPartition),
  }
}
