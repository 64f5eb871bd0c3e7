// Decides whether a producer comes from a linked cluster, and how its transaction ends (decision 0086). `moved-producers.ts` acts. Pure.
//
// A coordinator cannot know which part of a moved producer's transaction stayed on the other site. It therefore accepts no write and no
// commit until the producer has aborted, and then adopts the producer.
//
// Promise: no transaction commits in part, and a commit is confirmed only if it has happened. The first producer that claims a transactional
// id after a switch fences the others. This holds through failovers, promotions, cancelled promotions, failbacks and lost responses.
//
// Beyond it:
//  - A commit whose response was lost is refused, although it may have completed: after a failover, and if the producer has this site's
//    own id and epoch, the other site has its transactional id too, and the final copy does not show the commit.
//  - Until its successor arrives, a replaced producer is fenced only if the link's copy shows it. A copy names one replaced id.
import { producerIdRangeStart } from '../../metadata/producer-id-ranges.ts'
import type { Site } from '../../metadata/site.ts'
import type { Owner } from '../../protocol/messages/move-transactions.ts'
import type {
  AddOffsetsCommand,
  AddPartitionsCommand,
  EndTxnCommand,
  InitProducerIdCommand,
  ProducerCommand,
  ProducerRequest,
} from './commands.ts'
import { bumpsEpoch } from './end-txn.ts'
import { isEpochExhausted, noMove, type TransactionMetadata } from './metadata.ts'

/** The requests whose response can give the producer a new id. */
export type EndCommand = InitProducerIdCommand | EndTxnCommand

export interface MoveFacts {
  readonly site: Site
  /** The transactional id on this site. `move.remote` is the link's copy of it from the other site, which can be stale. */
  readonly current: TransactionMetadata | undefined
}

/** Who has sent a request. */
export type Standing =
  /** Kafka's rules apply. They may still fence the producer. */
  | 'local'
  /** The producer may come from the other site, or a promotion has aborted its transaction here. It must abort. */
  | 'moved'
  /** The producer has been adopted under a new id, and repeats that request because it has missed the response. */
  | 'adopted'
  /** The source's producer has arrived before this broker knows of the switch. */
  | 'early'
  /** Another producer has replaced this one, on either site. */
  | 'zombie'

/** What a moved producer's EndTxn request means. */
export type Ending =
  /** The source has committed the transaction, and the producer has missed the response. */
  | 'confirmed-commit'
  /** Any other commit. Part of the transaction may be missing here. */
  | 'unconfirmed-commit'
  /** An abort of a transaction that the source has committed. */
  | 'abort-after-commit'
  /** An abort whose response can carry a new producer id. */
  | 'abort'
  // Before version 5, the response has no producer id. kafkajs cannot ask for one either, so the producer keeps its id where that is safe.
  /** The broker has yet to check whether another transactional id has this producer id. */
  | 'abort-with-unchecked-id'
  | 'abort-with-usable-id'
  /** The id is taken or has no epoch left. The producer stays a moved one until it sends InitProducerId. */
  | 'abort-with-unusable-id'

export function standingOf({ site, current }: MoveFacts, request: ProducerCommand): Standing {
  // A new producer has nothing to abort.
  if (request.producerId < 0 || request.producerEpoch < 0) return 'local'
  if (current?.move === undefined && !site.isLinked) return 'local'
  if (current === undefined) return 'moved'
  if (repeatsAdoption(current, request)) return 'adopted'
  return awaitsProducer(site, current) ? standingBeforeClaim(site, current, request) : standingAfterClaim(site, current, request)
}

/** Whether a switch to this cluster has happened since a producer last claimed the transactional id here. */
export function awaitsProducer(site: Site, { move = noMove }: TransactionMetadata): boolean {
  return move.switchNumber < site.switchNumber
}

/** The other site's producer is expected. */
function standingBeforeClaim(site: Site, current: TransactionMetadata, request: ProducerRequest): Standing {
  if (isFromThisSite(current, request)) return mayHaveReturned(site, current, request) ? 'moved' : 'local'
  return isReplacedRemotely(current, request) ? 'zombie' : 'moved'
}

/** The local producer owns the transactional id, until the next switch. */
function standingAfterClaim(site: Site, current: TransactionMetadata, request: ProducerRequest): Standing {
  if (request.producerId === current.producerId) return isInterrupted(current, request) ? 'moved' : 'local'
  if (isRotating(current, request)) return 'local'
  if (isReplacedRemotely(current, request)) return 'zombie'
  const expectsSwitch = site.hasMirrors && remoteOf(current) !== null
  return expectsSwitch ? 'early' : 'zombie'
}

/** A producer can keep its id and epoch on the other site, and the copy can be missing or too old to show that it has been there. */
function mayHaveReturned(site: Site, current: TransactionMetadata, request: ProducerRequest): boolean {
  return (site.hasSwitchedBack || remoteOf(current) !== null) && isCurrentProducer(current, request)
}

export function isCurrentProducer(current: TransactionMetadata, request: ProducerRequest): boolean {
  return request.producerId === current.producerId && request.producerEpoch === current.producerEpoch
}

/** Whether the request is from a producer that this site had before the switch, and nothing shows that it has left. */
function isFromThisSite(current: TransactionMetadata, request: ProducerRequest): boolean {
  const remote = remoteOf(current)
  if (request.producerId === remote?.replacedProducerId) return false
  if (request.producerId !== current.producerId) return isRotating(current, request)
  if (isInterrupted(current, request)) return false
  // Both sites can have given the transactional id the same producer id. A producer that may be the remote one is treated as such.
  const mayBeRemote = request.producerId === remote?.producerId || request.producerEpoch > current.producerEpoch
  return !mayBeRemote || isReplacedRemotely(current, request)
}

/** A promotion aborts a transaction without raising the epoch, so its producer does not know yet. */
function isInterrupted({ move = noMove, producerEpoch }: TransactionMetadata, request: ProducerRequest): boolean {
  return move.isInterrupted && request.producerEpoch === producerEpoch
}

/** The local producer has run out of epochs, and is changing its id. */
function isRotating(current: TransactionMetadata, { producerId, producerEpoch }: ProducerRequest): boolean {
  if (producerId === current.nextProducerId) return true
  return producerId === current.previousProducerId && isEpochExhausted(producerEpoch)
}

/** Whether the request is older than the other site's producer. The copy can be stale, so any later epoch or id is a successor. */
function isReplacedRemotely(current: TransactionMetadata, request: ProducerRequest): boolean {
  const remote = remoteOf(current)
  if (remote === null || hasMissedBump(request, remote)) return false
  if (request.producerId === remote.producerId) return request.producerEpoch < remote.producerEpoch
  return request.producerId === remote.replacedProducerId || request.producerId < producerIdRangeStart(remote.producerId)
}

export function endingOf(facts: MoveFacts, command: EndTxnCommand): Ending {
  const hasCommitted = hasSourceCommitted(facts, command)
  if (command.committed) return hasCommitted ? 'confirmed-commit' : 'unconfirmed-commit'
  if (bumpsEpoch(command)) return hasCommitted ? 'abort-after-commit' : 'abort'
  // Here the next transaction has the same epoch as the committed one. A client retries a commit and never aborts it, so this is the next.
  const mayKeepId = command.producerId === facts.current?.producerId || command.isProducerIdFree
  if (mayKeepId === undefined) return 'abort-with-unchecked-id'
  return mayKeepId && !isEpochExhausted(command.producerEpoch) ? 'abort-with-usable-id' : 'abort-with-unusable-id'
}

/** Only the final copy of a completed promotion has the last result. After a cancelled one, the producer may have continued. */
function hasSourceCommitted({ site, current }: MoveFacts, command: EndTxnCommand): boolean {
  if (current === undefined) return false
  const hasFinalCopy = site.wasPromoted && awaitsProducer(site, current)
  const remote = remoteOf(current)
  if (!hasFinalCopy || remote?.isCommitted !== true) return false
  if (bumpsEpoch(command)) return hasMissedBump(command, remote)
  return command.producerId === remote.producerId && command.producerEpoch === remote.producerEpoch
}

/** Whether a moved producer's write shows that it has seen the source's commit. A verification can belong to a late write. */
export function beginsNextTransaction(remote: Owner, command: AddPartitionsCommand | AddOffsetsCommand): boolean {
  // Stryker disable next-line ConditionalExpression: the first test only narrows the type
  if (command.api === 'addPartitionsToTxn' && command.verifyOnly) return false
  return remote.isCommitted && command.producerEpoch === remote.producerEpoch
}

export function isEndCommand(command: ProducerCommand): command is EndCommand {
  return command.api === 'initProducerId' || command.api === 'endTxn'
}

function repeatsAdoption(current: TransactionMetadata, command: ProducerCommand): boolean {
  if (!isEndCommand(command)) return false
  const hasEarlierId = command.producerId !== current.producerId && hasMissedBump(command, current)
  return hasEarlierId && current.state === stateAfter(command)
}

/** The state in which the request leaves an adopted producer. */
export function stateAfter(command: EndCommand): TransactionMetadata['state'] {
  if (command.api === 'initProducerId') return 'Empty'
  return command.committed ? 'CompleteCommit' : 'CompleteAbort'
}

/** Whether the request has the id and epoch from before the owner's last bump, whose response it may have missed. */
function hasMissedBump(request: ProducerRequest, owner: Pick<Owner, 'previousProducerId' | 'lastProducerEpoch'>): boolean {
  return request.producerId === owner.previousProducerId && request.producerEpoch === owner.lastProducerEpoch
}

export function remoteOf(current: TransactionMetadata | undefined): Owner | null {
  return current?.move?.remote ?? null
}
