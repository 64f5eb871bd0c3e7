import { ErrorCode } from '../../../protocol/errors.ts'
import type { AddPartitionsToTxnRequest, AddPartitionsToTxnResponseDraft } from '../../../protocol/messages/add-partitions-to-txn.ts'
import type { Handler } from '../../../network/server/handlers.ts'
import type { TransactionCoordinatorPort } from '../../coordinators/coordinator-ports.ts'
import { forClient } from '../../transactions/abort-errors.ts'

type Transactions = AddPartitionsToTxnRequest['transactions']

const firstBatchedVersion = 4

/**
 * AddPartitionsToTxn (24), versions 0–5. Producers send versions 0–3. From version 4, a partition leader adds or verifies the partitions of
 * several transactions (KIP-890).
 */
export function addPartitionsToTxnHandler(coordinator: TransactionCoordinatorPort): Handler<'addPartitionsToTxn'> {
  return async (request, context) => {
    const { apiVersion } = context
    if (apiVersion >= firstBatchedVersion) return addPartitionsToTxn(coordinator, request.transactions, apiVersion)
    const { topicResults } = await addPartitions(coordinator, apiVersion, {
      transactionalId: request.v3AndBelowTransactionalId,
      producerId: request.v3AndBelowProducerId,
      producerEpoch: request.v3AndBelowProducerEpoch,
      verifyOnly: false,
      topics: request.v3AndBelowTopics,
    })
    const resultsByTopicV3AndBelow = topicResults.map(({ name, resultsByPartition }) => ({
      name,
      resultsByPartition: resultsByPartition.map((it) => ({ ...it, partitionErrorCode: forClient(it.partitionErrorCode, context) })),
    }))
    return { resultsByTopicV3AndBelow }
  }
}

/** The batched form, which this broker's partitions also call without a connection. */
export async function addPartitionsToTxn(
  coordinator: TransactionCoordinatorPort,
  transactions: Transactions,
  version: number,
): Promise<AddPartitionsToTxnResponseDraft> {
  const resultsByTransaction = await Promise.all(transactions.map((it) => addPartitions(coordinator, version, it)))
  return { errorCode: ErrorCode.NONE, resultsByTransaction, resultsByTopicV3AndBelow: [] }
}

async function addPartitions(coordinator: TransactionCoordinatorPort, version: number, transaction: Transactions[number]) {
  const topics = transaction.topics.map(({ name, partitions }) => ({ topic: name, partitions }))
  const { topicResults } = await coordinator.submit({ ...transaction, api: 'addPartitionsToTxn', version, topics })
  return { transactionalId: transaction.transactionalId, topicResults }
}
