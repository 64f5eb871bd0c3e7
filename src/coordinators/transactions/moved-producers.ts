// Producers that move between linked clusters (decision 0086). A coordinator cannot know which part of a moved producer's transaction
// stayed on the other site. It therefore accepts no write and no commit until the producer has aborted, and then adopts the producer.
import { producerIdRangeStart } from '../../metadata/producer-id-ranges.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { Owner } from '../../protocol/messages/move-transactions.ts'
import type { EndTxnCommand, InitProducerIdCommand, ProducerCommand, ProducerRequest } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { bumpsEpoch, fenceProducer } from './end-txn.ts'
import {
  isEpochExhausted,
  isPrepared,
  newMetadata,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  noMove,
  type TransactionMetadata,
} from './metadata.ts'
import { errorReply, mustAbort, type Outcome, producerReply, rejected, waitForMarkers } from './replies.ts'

/** Older clients abort only a transaction that has a partition, and kafkajs cannot bump its epoch. Their write fails instead. */
const firstVersionWithRefusedAdd = 2
/** The default `transaction.timeout.ms`, for a producer whose own is unknown. */
const defaultTimeoutMs = 60_000

type Current = TransactionMetadata | undefined
type EndCommand = InitProducerIdCommand | EndTxnCommand

/** Null if Kafka's rules apply to the request. */
export function movedProducerOutcome(deps: TransactionsDeps, current: Current, command: ProducerCommand): Outcome | null {
  if (command.producerId < 0 || command.producerEpoch < 0 || (current?.move === undefined && !deps.site.isLinked)) return null
  const endsTransaction = command.api === 'initProducerId' || command.api === 'endTxn'
  if (endsTransaction && current !== undefined && repeatsAdoption(current, command))
    return { metadata: null, reply: producerReply(command.api, current) }
  const standing = current === undefined ? 'moved' : standingOf(deps, current, command)
  if (standing === 'local') return null
  if (standing === 'zombie') return rejected(command, ErrorCode.PRODUCER_FENCED)
  // A producer that is about to be redirected aborts on the other site, and so only once.
  if (standing === 'early' || deps.isRedirecting()) return rejected(command, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  if (command.api === 'initProducerId') return adopt(deps, current, command, NO_PRODUCER_ID)
  if (command.api === 'endTxn') return endMovedTransaction(deps, current, command)
  const reply = errorReply(command, command.version < firstVersionWithRefusedAdd ? ErrorCode.NONE : mustAbort)
  const isRead = command.api === 'addPartitionsToTxn' && command.verifyOnly
  if (isRead || current?.move?.remote?.isCommitted !== true || command.producerEpoch !== current.move.remote.producerEpoch)
    return { metadata: null, reply }
  if (isPrepared(current)) return waitForMarkers
  // The producer has begun another transaction, so its next commit is not a retry.
  return { metadata: { ...current, move: { ...current.move, remote: { ...current.move.remote, isCommitted: false } } }, reply }
}

/** Whether a switch to this cluster has happened since a producer last claimed the transactional id here. */
export function awaitsProducer({ site }: TransactionsDeps, { move = noMove }: TransactionMetadata): boolean {
  return move.switchNumber < site.switchNumber
}

/** `early`: the source's producer has arrived before this broker knows of the switch. */
function standingOf(
  deps: TransactionsDeps,
  current: TransactionMetadata,
  request: ProducerRequest,
): 'local' | 'moved' | 'early' | 'zombie' {
  const { producerId, producerEpoch } = request
  const { remote, isInterrupted } = current.move ?? noMove
  const isAwaited = awaitsProducer(deps, current)
  const isReplaced = remote !== null && precedes(request, remote)
  if (isAwaited && producerId === remote?.replacedProducerId) return isReplaced ? 'zombie' : 'moved'
  if (producerId === current.producerId) {
    if (isInterrupted && producerEpoch === current.producerEpoch) return isAwaited && isReplaced ? 'zombie' : 'moved'
    // Both sites can have given the transactional id the same producer id.
    const isRemote = producerId === remote?.producerId || producerEpoch > current.producerEpoch
    return isAwaited && isRemote && !isReplaced ? 'moved' : 'local'
  }
  const isRotating = producerId === current.nextProducerId || (producerId === current.previousProducerId && isEpochExhausted(producerEpoch))
  if (isRotating) return 'local'
  if (isReplaced) return 'zombie'
  if (isAwaited) return 'moved'
  return remote !== null && deps.site.hasMirrors ? 'early' : 'zombie'
}

/** The copy of `owner` can be stale, so a later epoch or id is its successor. */
function precedes(request: ProducerRequest, owner: Owner): boolean {
  if (missedBump(request, owner)) return false
  if (request.producerId === owner.producerId) return request.producerEpoch < owner.producerEpoch
  return request.producerId === owner.replacedProducerId || request.producerId < producerIdRangeStart(owner.producerId)
}

function missedBump(request: ProducerRequest, owner: Pick<Owner, 'previousProducerId' | 'lastProducerEpoch'>): boolean {
  return request.producerId === owner.previousProducerId && request.producerEpoch === owner.lastProducerEpoch
}

function repeatsAdoption(current: TransactionMetadata, command: EndCommand): boolean {
  return command.producerId !== current.producerId && missedBump(command, current) && current.state === stateAfter(command)
}

function stateAfter(command: EndCommand): TransactionMetadata['state'] {
  if (command.api === 'initProducerId') return 'Empty'
  return command.committed ? 'CompleteCommit' : 'CompleteAbort'
}

function endMovedTransaction(deps: TransactionsDeps, current: Current, command: EndTxnCommand): Outcome {
  // Before a failover, only a cancelled promotion can have copied a result, and the producer may have continued since.
  const hasFinalCopy = deps.site.wasPromoted && current !== undefined && awaitsProducer(deps, current)
  const hasCommitted = hasFinalCopy && endsCommitted(current.move?.remote ?? null, command)
  if (command.committed && !hasCommitted) return rejected(command, mustAbort)
  if (bumpsEpoch(command))
    return hasCommitted && !command.committed
      ? rejected(command, ErrorCode.INVALID_TXN_STATE)
      : adopt(deps, current, command, NO_PRODUCER_ID)
  const withoutAdoption = { metadata: null, reply: errorReply(command, ErrorCode.NONE) }
  if (command.committed) return withoutAdoption
  // This response has no producer id. The producer keeps its own, or else asks for another with InitProducerId.
  const mayKeepId = command.producerId === current?.producerId || command.isProducerIdFree
  if (mayKeepId === undefined) return rejected(command, mustAbort)
  return mayKeepId && !isEpochExhausted(command.producerEpoch) ? adopt(deps, current, command, command.producerId) : withoutAdoption
}

/** Whether the request is for a transaction that the source has committed. */
function endsCommitted(remote: Owner | null, command: EndTxnCommand): boolean {
  if (remote?.isCommitted !== true) return false
  if (bumpsEpoch(command)) return missedBump(command, remote)
  return command.producerId === remote.producerId && command.producerEpoch === remote.producerEpoch
}

/** Replaces the local producer, if there is one. The moved producer gets a new id unless `keptId` is one. */
function adopt(deps: TransactionsDeps, current: Current, command: EndCommand, keptId: number): Outcome {
  if (current !== undefined && isPrepared(current)) return waitForMarkers
  if (current?.state === 'Ongoing') {
    const aborting = fenceProducer(deps, current)
    return aborting === null ? rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) : { metadata: aborting, reply: null }
  }
  const keepsId = keptId !== NO_PRODUCER_ID
  const producerId = keepsId ? keptId : deps.nextProducerId()
  if (producerId === null) return rejected(command, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  const knownTimeoutMs = current?.move?.remote?.timeoutMs ?? current?.timeoutMs ?? defaultTimeoutMs
  const timeoutMs = command.api === 'initProducerId' ? command.transactionTimeoutMs : knownTimeoutMs
  const metadata: TransactionMetadata = {
    ...newMetadata(producerId, Math.min(timeoutMs, deps.settings.transactionMaxTimeoutMs), deps.wallTime()),
    state: stateAfter(command),
    producerEpoch: keepsId ? command.producerEpoch : 0,
    previousProducerId: command.producerId,
    lastProducerEpoch: keepsId ? NO_PRODUCER_EPOCH : command.producerEpoch,
    move: {
      ...noMove,
      switchNumber: deps.site.switchNumber,
      retiredProducerId: retiredIdOf(deps, current),
      replacedProducerId: command.producerId,
    },
  }
  return { metadata, reply: keepsId ? errorReply(command, ErrorCode.NONE) : producerReply(command.api, metadata) }
}

function retiredIdOf({ site }: TransactionsDeps, current: Current): number {
  const { retiredProducerId } = current?.move ?? noMove
  return current !== undefined && retiredProducerId === NO_PRODUCER_ID && site.mayBeShared(current.producerId)
    ? current.producerId
    : retiredProducerId
}

/** Completes a local InitProducerId. A new producer fences those of the other site too, and an id that the sites may share is replaced. */
export function withClaim(deps: TransactionsDeps, command: InitProducerIdCommand, outcome: Outcome): Outcome {
  const { site } = deps
  const initialized = outcome.metadata
  if (initialized?.state !== 'Empty' || (initialized.move === undefined && site.switchNumber === 0)) return outcome
  const before = initialized.move ?? noMove
  const replaced = awaitsProducer(deps, initialized) ? before.remote : null
  const claim = {
    switchNumber: site.switchNumber,
    isInterrupted: false,
    ...(replaced && { remote: null, replacedProducerId: replaced.producerId }),
  }
  const move = command.producerId === NO_PRODUCER_ID ? { ...before, ...claim } : before
  const producerId = site.mayBeShared(initialized.producerId) ? deps.nextProducerId() : null
  if (producerId === null) return { ...outcome, metadata: { ...initialized, move } }
  const metadata = { ...initialized, producerId, producerEpoch: 0, move: { ...move, retiredProducerId: retiredIdOf(deps, initialized) } }
  return { metadata, reply: producerReply(command.api, metadata) }
}
