// Responds to the producers that move between linked clusters. `moved-transaction.ts` has the rules and their promise.
import { assert, unreachable } from '../../base/assert.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { AddOffsetsCommand, AddPartitionsCommand, EndTxnCommand, InitProducerIdCommand, ProducerCommand } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { bumpsEpoch, decision, fenceProducer } from './end-txn.ts'
import {
  isPrepared,
  type MoveState,
  newMetadata,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  noMove,
  type TransactionMetadata,
  transition,
} from './metadata.ts'
import {
  awaitsProducer,
  beginsNextTransaction,
  type EndCommand,
  endingOf,
  isCurrentProducer,
  isEndCommand,
  remoteOf,
  standingOf,
  stateAfter,
} from './moved-transaction.ts'
import { errorReply, mustAbort, type Outcome, producerReply, rejected, waitForMarkers } from './replies.ts'

/** Older clients abort only a transaction that has a partition, and kafkajs cannot bump its epoch. Their write fails instead. */
const firstVersionWithRefusedAdd = 2
/** The default `transaction.timeout.ms`, for a producer whose own is unknown. */
const defaultTimeoutMs = 60_000

type Current = TransactionMetadata | undefined

/** Null if Kafka's rules apply to the request. */
export function movedProducerOutcome(deps: TransactionsDeps, current: Current, command: ProducerCommand): Outcome | null {
  const standing = standingOf({ site: deps.site, current }, command)
  switch (standing) {
    case 'local':
      return null
    case 'adopted':
      // Stryker disable next-line ConditionalExpression,LogicalOperator,StringLiteral: only narrows the types
      assert(current !== undefined && isEndCommand(command), 'an adoption has a record, and ends a transaction')
      return { metadata: null, reply: producerReply(command.api, current) }
    case 'zombie':
      return rejected(command, ErrorCode.PRODUCER_FENCED)
    case 'early':
      return rejected(command, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    case 'moved': {
      const outcome = respondToMoved(deps, current, command)
      // Stryker disable next-line StringLiteral: no input breaks the promise
      assert(addsAndCommitsNothing(current, outcome), 'a moved producer has continued a transaction')
      return outcome
    }
    // Stryker disable next-line ConditionalExpression: the cases are exhaustive
    default:
      return unreachable(standing)
  }
}

/** Whether the outcome adds no partition to a transaction, and leads to no commit marker. */
export function addsAndCommitsNothing(current: Current, { metadata }: Outcome): boolean {
  if (metadata === null) return true
  if (metadata.state === 'PrepareCommit') return false
  return metadata.topics.length === 0 || metadata.topics === current?.topics
}

function respondToMoved(deps: TransactionsDeps, current: Current, command: ProducerCommand): Outcome {
  // A producer that is about to be redirected aborts on the other site, and so only once.
  if (deps.isRedirecting()) return rejected(command, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  if (command.api === 'initProducerId') return adopt(deps, current, command, 'new-id')
  if (command.api === 'endTxn') return endMovedTransaction(deps, current, command)
  return refuseWrite(current, command)
}

function refuseWrite(current: Current, command: AddPartitionsCommand | AddOffsetsCommand): Outcome {
  const reply = errorReply(command, command.version < firstVersionWithRefusedAdd ? ErrorCode.NONE : mustAbort)
  if (current === undefined) return { metadata: null, reply }
  const { move = noMove } = current
  if (move.remote === null || !beginsNextTransaction(move.remote, command)) return { metadata: null, reply }
  if (isPrepared(current)) return waitForMarkers
  // The producer's next commit is not a retry, so the copied result must not confirm it.
  const remote = { ...move.remote, isCommitted: false }
  return { metadata: { ...current, move: { ...move, remote } }, reply }
}

function endMovedTransaction(deps: TransactionsDeps, current: Current, command: EndTxnCommand): Outcome {
  const withoutAdoption = { metadata: null, reply: errorReply(command, ErrorCode.NONE) }
  const ending = endingOf({ site: deps.site, current }, command)
  switch (ending) {
    case 'confirmed-commit':
      // An older response has no producer id. That producer aborts its next transaction.
      return bumpsEpoch(command) ? adopt(deps, current, command, 'new-id') : withoutAdoption
    case 'unconfirmed-commit':
      return rejected(command, mustAbort)
    case 'abort-after-commit':
      return rejected(command, ErrorCode.INVALID_TXN_STATE)
    case 'abort':
      return adopt(deps, current, command, 'new-id')
    case 'abort-with-unchecked-id':
      // The client does not see this error. The broker checks the id, and submits the request again.
      return rejected(command, mustAbort)
    case 'abort-with-usable-id':
      return adopt(deps, current, command, 'same-id')
    case 'abort-with-unusable-id':
      return withoutAdoption
    // Stryker disable next-line ConditionalExpression: the cases are exhaustive
    default:
      return unreachable(ending)
  }
}

/** Makes the moved producer the local one. If a local producer has an open transaction, the request waits until that is aborted. */
function adopt(deps: TransactionsDeps, current: Current, command: EndCommand, id: 'new-id' | 'same-id'): Outcome {
  if (current !== undefined && isPrepared(current)) return waitForMarkers
  if (current?.state === 'Ongoing') {
    // The producer aborts its own transaction. A higher epoch would fence it, here and in the partitions.
    if (isCurrentProducer(current, command)) return { metadata: transition(current, deps.wallTime(), decision(false)), reply: null }
    const aborting = fenceProducer(deps, current)
    return aborting === null ? rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) : { metadata: aborting, reply: null }
  }
  const producerId = id === 'same-id' ? command.producerId : deps.nextProducerId()
  if (producerId === null) return rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  const metadata: TransactionMetadata = {
    ...newMetadata(producerId, timeoutOf(deps, current, command), deps.wallTime()),
    state: stateAfter(command),
    previousProducerId: command.producerId,
    lastProducerEpoch: command.producerEpoch,
    move: {
      ...noMove,
      switchNumber: deps.site.switchNumber,
      retiredProducerId: retiredIdOf(deps, current),
      replacedProducerId: command.producerId,
    },
  }
  if (id === 'new-id') return { metadata, reply: producerReply(command.api, metadata) }
  const withSameEpoch = { ...metadata, producerEpoch: command.producerEpoch, lastProducerEpoch: NO_PRODUCER_EPOCH }
  return { metadata: withSameEpoch, reply: errorReply(command, ErrorCode.NONE) }
}

function timeoutOf({ settings }: TransactionsDeps, current: Current, command: EndCommand): number {
  const knownMs = remoteOf(current)?.timeoutMs ?? current?.timeoutMs ?? defaultTimeoutMs
  return Math.min(command.api === 'initProducerId' ? command.transactionTimeoutMs : knownMs, settings.transactionMaxTimeoutMs)
}

/** The first id that the transactional id has given up and the sites may share. */
function retiredIdOf({ site }: TransactionsDeps, current: Current): number {
  if (current === undefined) return NO_PRODUCER_ID
  const { retiredProducerId } = current.move ?? noMove
  if (retiredProducerId !== NO_PRODUCER_ID) return retiredProducerId
  return site.mayBeShared(current.producerId) ? current.producerId : NO_PRODUCER_ID
}

/** Completes a local InitProducerId. A new producer fences those of the other site too, and an id that the sites may share is replaced. */
export function withClaim(deps: TransactionsDeps, command: InitProducerIdCommand, outcome: Outcome): Outcome {
  const { site } = deps
  const initialized = outcome.metadata
  if (initialized?.state !== 'Empty') return outcome
  if (initialized.move === undefined && site.switchNumber === 0) return outcome
  const move = command.producerId === NO_PRODUCER_ID ? claimed(deps, initialized) : (initialized.move ?? noMove)
  const producerId = site.mayBeShared(initialized.producerId) ? deps.nextProducerId() : null
  if (producerId === null) return { ...outcome, metadata: { ...initialized, move } }
  const metadata = { ...initialized, producerId, producerEpoch: 0, move: { ...move, retiredProducerId: retiredIdOf(deps, initialized) } }
  return { metadata, reply: producerReply(command.api, metadata) }
}

/** Before a switch, the other site's producer keeps its copy: it still runs there, and may come. */
function claimed({ site }: TransactionsDeps, current: TransactionMetadata): MoveState {
  const move = { ...noMove, ...current.move, switchNumber: site.switchNumber, isInterrupted: false }
  if (move.remote === null || !awaitsProducer(site, current)) return move
  return { ...move, remote: null, replacedProducerId: move.remote.producerId }
}
