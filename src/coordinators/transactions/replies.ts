import { ErrorCode } from '../../protocol/errors.ts'
import type { AddPartitionsCommand, ProducerCommand, TransactionCommand, TransactionReply } from './commands.ts'
import { NO_PRODUCER_EPOCH, NO_PRODUCER_ID, type TransactionMetadata } from './metadata.ts'

/** The result of a producer's request. */
export interface Outcome {
  /** The state to write. Null if the state is unchanged. */
  readonly metadata: TransactionMetadata | null
  /** Null if the request must be decided again after the prepared transaction completes. */
  readonly reply: TransactionReply | null
}

export const waitForMarkers: Outcome = { metadata: null, reply: null }

/** After this error of a coordinator, Java and librdkafka abort and ask for a new epoch (KIP-360). Kafka's coordinator never returns it. */
export const mustAbort = ErrorCode.UNKNOWN_PRODUCER_ID

export function rejected(command: ProducerCommand, errorCode: ErrorCode): Outcome {
  return { metadata: null, reply: errorReply(command, errorCode) }
}

/** The first version of each API whose clients know PRODUCER_FENCED (KIP-588). Older versions get INVALID_PRODUCER_EPOCH. */
const producerFencedVersion = { initProducerId: 4, addPartitionsToTxn: 2, addOffsetsToTxn: 2, endTxn: 2 } as const

function forVersion({ api, version }: ProducerCommand, errorCode: ErrorCode): ErrorCode {
  return errorCode === ErrorCode.PRODUCER_FENCED && version < producerFencedVersion[api] ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode
}

/** A response that has only an error code, which may be NONE. */
export function errorReply(command: TransactionCommand, errorCode: ErrorCode): TransactionReply {
  switch (command.api) {
    case 'initProducerId':
    case 'endTxn':
      return {
        api: command.api,
        response: { errorCode: forVersion(command, errorCode), producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH },
      }
    case 'addPartitionsToTxn':
      return partitionsReply(command, () => forVersion(command, errorCode))
    case 'addOffsetsToTxn':
      return { api: command.api, response: { errorCode: forVersion(command, errorCode) } }
    case 'describeTransaction':
      return {
        api: command.api,
        response: {
          errorCode,
          transactionalId: command.transactionalId,
          transactionState: '',
          transactionTimeoutMs: 0,
          transactionStartTimeMs: 0,
          producerId: 0,
          producerEpoch: 0,
          topics: [],
        },
      }
    case 'listTransactions':
      return { api: command.api, response: { errorCode, unknownStateFilters: [], transactionStates: [] } }
    case 'listOwners':
      return { api: command.api, response: { errorCode, owners: [] } }
    default:
      return { api: command.api, response: { errorCode } }
  }
}

/** A successful response with the id and epoch that the producer uses next. */
export function producerReply(api: 'initProducerId' | 'endTxn', { producerId, producerEpoch }: TransactionMetadata): TransactionReply {
  return { api, response: { errorCode: ErrorCode.NONE, producerId, producerEpoch } }
}

export function partitionsReply(command: AddPartitionsCommand, errorOf: (topic: string, partition: number) => ErrorCode): TransactionReply {
  const topicResults = command.topics.map(({ topic, partitions }) => ({
    name: topic,
    resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: errorOf(topic, partitionIndex) })),
  }))
  return { api: command.api, response: { topicResults } }
}
