import { ErrorCode } from '../../protocol/errors.ts'
import { unknownPartitionsReply } from './add-partitions.ts'
import type { DescribeTransactionCommand, ProducerCommand, TransactionReply } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { initProducerIdError } from './init-producer-id.ts'
import { errorReply } from './replies.ts'

/** The response to a request that is invalid in every state, or null. Kafka sends it even if the broker is not the coordinator. */
export function invalidRequestReply(
  deps: TransactionsDeps,
  command: ProducerCommand | DescribeTransactionCommand,
): TransactionReply | null {
  const unknown = command.api === 'addPartitionsToTxn' ? unknownPartitionsReply(deps, command) : null
  if (unknown !== null) return unknown
  if (command.transactionalId === '') return errorReply(command, ErrorCode.INVALID_REQUEST)
  const error = command.api === 'initProducerId' ? initProducerIdError(deps, command) : ErrorCode.NONE
  return error === ErrorCode.NONE ? null : errorReply(command, error)
}
