import { compileRegex, isInvalid } from '../../base/regex.ts'
import type { Timestamp } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { DescribeTransactionCommand, ListTransactionsCommand, TransactionListing, TransactionReply } from './commands.ts'
import { stateNames, type TransactionMetadata } from './metadata.ts'
import { errorReply } from './replies.ts'

export function describeTransaction(current: TransactionMetadata | undefined, command: DescribeTransactionCommand): TransactionReply {
  if (current === undefined) return errorReply(command, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
  return {
    api: command.api,
    response: {
      errorCode: ErrorCode.NONE,
      transactionalId: command.transactionalId,
      transactionState: current.state,
      transactionTimeoutMs: current.timeoutMs,
      transactionStartTimeMs: current.startTimestamp,
      producerId: current.producerId,
      producerEpoch: current.producerEpoch,
      topics: current.topics,
    },
  }
}

const knownStates: ReadonlySet<string> = new Set(stateNames)

/** Lists the ids that pass every filter. As in Kafka, the duration is the time since the stored start time, in every state. */
export function listTransactions(
  transactions: ReadonlyMap<string, { readonly metadata: TransactionMetadata }>,
  command: ListTransactionsCommand,
  wallTime: Timestamp,
): TransactionReply {
  const { durationFilter, transactionalIdPattern } = command
  const pattern = transactionalIdPattern === null || transactionalIdPattern === '' ? null : compileRegex(transactionalIdPattern)
  if (pattern !== null && isInvalid(pattern)) return errorReply(command, ErrorCode.INVALID_REGULAR_EXPRESSION)
  const states = new Set(command.stateFilters)
  const producerIds = new Set(command.producerIdFilters)
  const passes = ({ state, producerId, startTimestamp }: TransactionMetadata): boolean =>
    (states.size === 0 || states.has(state)) &&
    (producerIds.size === 0 || producerIds.has(producerId)) &&
    (durationFilter < 0 || wallTime - startTimestamp > durationFilter)
  const transactionStates: TransactionListing['transactionStates'][number][] = []
  for (const [transactionalId, { metadata }] of transactions) {
    if (passes(metadata) && (pattern?.matches(transactionalId) ?? true))
      transactionStates.push({ transactionalId, producerId: metadata.producerId, transactionState: metadata.state })
  }
  const unknownStateFilters = [...states].filter((state) => !knownStates.has(state))
  return { api: command.api, response: { errorCode: ErrorCode.NONE, unknownStateFilters, transactionStates } }
}
