import { ErrorCode } from '../../protocol/errors.ts'
import type { EndTxnCommand } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import {
  completed,
  epochBumpVersion,
  isEpochExhausted,
  isPrepared,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  producerEpochMax,
  type TransactionMetadata,
  transition,
} from './metadata.ts'
import { errorReply, type Outcome, producerReply, rejected, waitForMarkers } from './replies.ts'

/** The request's version selects the transaction version, whatever the cluster's `transaction.version` is. */
export function bumpsEpoch(command: EndTxnCommand): boolean {
  return command.version >= 5
}

/** EndTxn writes the decision to commit or abort. The response does not wait for the markers. */
export function endTxn(deps: TransactionsDeps, current: TransactionMetadata | undefined, command: EndTxnCommand): Outcome {
  if (current === undefined) return rejected(command, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  return bumpsEpoch(command) ? endWithEpochBump(deps, current, command) : endInSameEpoch(deps, current, command)
}

function hasCompletedAs(current: TransactionMetadata, { committed }: EndTxnCommand): boolean {
  return current.state === (committed ? 'CompleteCommit' : 'CompleteAbort')
}

/** Transaction versions 0 and 1. Only the state identifies a retry. */
function endInSameEpoch(deps: TransactionsDeps, current: TransactionMetadata, command: EndTxnCommand): Outcome {
  if (command.producerId !== current.producerId) return rejected(command, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  if (command.producerEpoch !== current.producerEpoch) return rejected(command, ErrorCode.PRODUCER_FENCED)
  if (isPrepared(current)) return waitForMarkers
  const reply = errorReply(command, ErrorCode.NONE)
  if (current.state === 'Ongoing') return { metadata: transition(current, deps.wallTime(), decision(command.committed)), reply }
  return hasCompletedAs(current, command) ? { metadata: null, reply } : rejected(command, ErrorCode.INVALID_TXN_STATE)
}

/**
 * Transaction version 2. A retry has the epoch before the bump. A producer that is unsure whether its transaction has begun may abort in
 * any state.
 *
 *   state           abort          abort, retry       commit             commit, retry
 *   Ongoing         PrepareAbort   PRODUCER_FENCED    PrepareCommit      PRODUCER_FENCED
 *   Empty           PrepareAbort   PRODUCER_FENCED    INVALID_TXN_STATE  PRODUCER_FENCED
 *   CompleteAbort   PrepareAbort   NONE               INVALID_TXN_STATE  PRODUCER_FENCED
 *   CompleteCommit  PrepareAbort   INVALID_TXN_STATE  INVALID_TXN_STATE  NONE
 */
function endWithEpochBump(deps: TransactionsDeps, current: TransactionMetadata, command: EndTxnCommand): Outcome {
  // Checked first, because the producer may already use the next producer id
  if (isPrepared(current)) return waitForMarkers
  const isRetryOfRotation =
    command.producerId === current.previousProducerId && command.producerEpoch === producerEpochMax - 1 && current.producerEpoch === 0
  if (command.producerId !== current.producerId && !isRetryOfRotation) return rejected(command, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
  if (command.producerEpoch === current.producerEpoch) return endCurrentEpoch(deps, current, command)
  const isRetry = isRetryOfRotation || command.producerEpoch === current.producerEpoch - 1
  if (!isRetry || current.state === 'Ongoing' || current.state === 'Empty') return rejected(command, ErrorCode.PRODUCER_FENCED)
  // The coordinator aborted the transaction. Kafka Streams recovers from this error, but not from INVALID_TXN_STATE (KAFKA-20785).
  if (command.committed && current.state === 'CompleteAbort') return rejected(command, ErrorCode.PRODUCER_FENCED)
  if (!hasCompletedAs(current, command)) return rejected(command, ErrorCode.INVALID_TXN_STATE)
  return { metadata: null, reply: producerReply(command.api, current) }
}

function endCurrentEpoch(deps: TransactionsDeps, current: TransactionMetadata, command: EndTxnCommand): Outcome {
  // A commit in the reserved epoch would leave no higher epoch for its markers
  if (command.committed && (current.state !== 'Ongoing' || current.producerEpoch === producerEpochMax))
    return rejected(command, ErrorCode.INVALID_TXN_STATE)
  const metadata = prepareWithEpochBump(deps, current, command.committed)
  if (metadata === null) return rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  return { metadata, reply: producerReply(command.api, completed(metadata, metadata.lastUpdateTimestamp)) }
}

/** Aborts an ongoing transaction with a higher epoch. Returns null if that needs a new producer id and the broker has none. */
export function fenceProducer(deps: TransactionsDeps, ongoing: TransactionMetadata): TransactionMetadata | null {
  if (deps.settings.transactionVersion >= epochBumpVersion) return prepareWithEpochBump(deps, ongoing, false)
  return transition(ongoing, deps.wallTime(), {
    ...decision(false),
    producerEpoch: nextEpoch(ongoing),
    lastProducerEpoch: NO_PRODUCER_EPOCH,
  })
}

function nextEpoch({ producerEpoch }: TransactionMetadata): number {
  return Math.min(producerEpoch + 1, producerEpochMax)
}

/** The changes that prepare a transaction under transaction versions 0 and 1. */
export function decision(committed: boolean): Partial<TransactionMetadata> {
  return { state: committed ? 'PrepareCommit' : 'PrepareAbort', nextProducerId: NO_PRODUCER_ID, clientTransactionVersion: 0 }
}

function prepareWithEpochBump(deps: TransactionsDeps, current: TransactionMetadata, committed: boolean): TransactionMetadata | null {
  const nextProducerId = isEpochExhausted(current.producerEpoch) ? deps.nextProducerId() : NO_PRODUCER_ID
  if (nextProducerId === null) return null
  const wallTime = deps.wallTime()
  return transition(current, wallTime, {
    state: committed ? 'PrepareCommit' : 'PrepareAbort',
    producerEpoch: nextEpoch(current),
    lastProducerEpoch: current.producerEpoch,
    nextProducerId,
    startTimestamp: current.state === 'Ongoing' ? current.startTimestamp : wallTime,
    clientTransactionVersion: epochBumpVersion,
  })
}
