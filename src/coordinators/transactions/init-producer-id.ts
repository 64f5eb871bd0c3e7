import { ErrorCode } from '../../protocol/errors.ts'
import type { InitProducerIdCommand } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { fenceProducer } from './end-txn.ts'
import {
  isEpochExhausted,
  isPrepared,
  newMetadata,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  NO_START_TIMESTAMP,
  type TransactionMetadata,
  transition,
} from './metadata.ts'
import { type Outcome, producerReply, rejected, waitForMarkers } from './replies.ts'

/**
 * InitProducerId gives the caller an epoch that fences all earlier producers of the transactional id. An ongoing transaction is aborted
 * first. A caller that sends its own id and epoch (KIP-360) gets a new epoch only if no other producer has replaced it.
 */
export function initProducerId(deps: TransactionsDeps, current: TransactionMetadata | undefined, command: InitProducerIdCommand): Outcome {
  if (current === undefined) return create(deps, command)
  if (isPrepared(current)) return waitForMarkers
  if (!isKnownProducer(current, command)) return rejected(command, ErrorCode.PRODUCER_FENCED)
  if (current.state !== 'Ongoing') return bumpEpoch(deps, current, command)
  // Kafka checks the epoch only after the abort, which lets a fenced producer abort the transaction of its successor and fence it too
  if (!mayBumpEpoch(current, command)) return rejected(command, ErrorCode.PRODUCER_FENCED)
  const aborting = fenceProducer(deps, current)
  return aborting === null ? rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) : { metadata: aborting, reply: null }
}

export function initProducerIdError({ settings }: TransactionsDeps, command: InitProducerIdCommand): ErrorCode {
  if ((command.producerId === NO_PRODUCER_ID) !== (command.producerEpoch === NO_PRODUCER_EPOCH)) return ErrorCode.INVALID_REQUEST
  // Kafka's responses while transaction.two.phase.commit.enable is false
  if (command.enable2Pc) return ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  if (command.keepPreparedTxn) return ErrorCode.UNSUPPORTED_VERSION
  const timeoutMs = command.transactionTimeoutMs
  return timeoutMs > 0 && timeoutMs <= settings.transactionMaxTimeoutMs ? ErrorCode.NONE : ErrorCode.INVALID_TRANSACTION_TIMEOUT
}

function isKnownProducer(current: TransactionMetadata, { producerId, producerEpoch }: InitProducerIdCommand): boolean {
  if (producerId === NO_PRODUCER_ID || producerId === current.producerId) return true
  return producerId === current.previousProducerId && isEpochExhausted(producerEpoch)
}

function mayBumpEpoch(current: TransactionMetadata, { producerEpoch }: InitProducerIdCommand): boolean {
  return producerEpoch === NO_PRODUCER_EPOCH || producerEpoch === current.producerEpoch
}

/** The caller's id and epoch are ignored, so that a producer can continue after its transactional id has expired. */
function create(deps: TransactionsDeps, command: InitProducerIdCommand): Outcome {
  const producerId = deps.nextProducerId()
  if (producerId === null) return rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  const metadata = newMetadata(producerId, command.transactionTimeoutMs, deps.wallTime())
  return { metadata, reply: producerReply(command.api, metadata) }
}

function bumpEpoch(deps: TransactionsDeps, current: TransactionMetadata, command: InitProducerIdCommand): Outcome {
  const initialized = (producerId: number, producerEpoch: number): Outcome => {
    const metadata = transition(current, deps.wallTime(), {
      state: 'Empty',
      producerId,
      producerEpoch,
      lastProducerEpoch: command.producerEpoch,
      timeoutMs: command.transactionTimeoutMs,
      topics: [],
      startTimestamp: NO_START_TIMESTAMP,
    })
    return { metadata, reply: producerReply(command.api, metadata) }
  }
  if (!mayBumpEpoch(current, command)) {
    const isRetry = command.producerEpoch === current.lastProducerEpoch
    return isRetry ? initialized(current.producerId, current.producerEpoch) : rejected(command, ErrorCode.PRODUCER_FENCED)
  }
  if (!isEpochExhausted(current.producerEpoch)) return initialized(current.producerId, current.producerEpoch + 1)
  const producerId = deps.nextProducerId()
  return producerId === null ? rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) : initialized(producerId, 0)
}
