// The commands of MoveTransactions. A link lists and interrupts transactions on its source, and stores their owners on its destination.
import { ErrorCode } from '../../protocol/errors.ts'
import type { ListedOwner, Owner } from '../../protocol/messages/move-transactions.ts'
import type { CopyOwnerCommand, InterruptCommand, ListOwnersCommand, TransactionReply } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { decision } from './end-txn.ts'
import { isPrepared, newMetadata, noMove, type TransactionMetadata, transition } from './metadata.ts'
import { awaitsProducer } from './moved-transaction.ts'

export function listOwners(
  deps: TransactionsDeps,
  transactions: ReadonlyMap<string, { readonly metadata: TransactionMetadata }>,
  { api, openOnly, topics, changedWithinMs, usedProducerId }: ListOwnersCommand,
): TransactionReply {
  const now = deps.wallTime()
  const passes = (it: TransactionMetadata): boolean =>
    (!openOnly || it.topics.length > 0) &&
    (topics === null || it.topics.some(({ topic }) => topics.has(topic))) &&
    (changedWithinMs < 0 || now - it.lastUpdateTimestamp <= changedWithinMs) &&
    (usedProducerId < 0 || usedProducerId === it.producerId || usedProducerId === it.move?.retiredProducerId)
  const owners: ListedOwner[] = []
  for (const [transactionalId, { metadata }] of transactions) {
    if (!passes(metadata)) continue
    const { startTimestamp } = metadata
    const open = { startTimestamp, ageMs: Math.max(0, Math.round(now - startTimestamp)), topics: metadata.topics.map((it) => it.topic) }
    owners.push({ transactionalId, ...ownerOf(deps, metadata), ...open, partitionsByTopic: metadata.topics })
  }
  return { api, response: { errorCode: ErrorCode.NONE, owners } }
}

/** A producer that was idle during its stay on this site still has the id of the other one. */
function ownerOf(deps: TransactionsDeps, metadata: TransactionMetadata): Owner {
  const { state, producerId, producerEpoch, previousProducerId, lastProducerEpoch, timeoutMs, lastUpdateTimestamp } = metadata
  const { remote, replacedProducerId } = metadata.move ?? noMove
  const isIdle = metadata.topics.length === 0 && lastUpdateTimestamp === remote?.lastUpdateTimestamp
  if (isIdle && awaitsProducer(deps.site, metadata)) return { ...remote, isCommitted: remote.isCommitted && deps.site.wasPromoted }
  const isCommitted = state === 'PrepareCommit' || state === 'CompleteCommit'
  return {
    producerId,
    producerEpoch,
    previousProducerId,
    lastProducerEpoch,
    replacedProducerId,
    timeoutMs,
    isCommitted,
    lastUpdateTimestamp,
  }
}

/** Returns the state to write, or the response of a command that changes nothing. The epoch stays, so that the producer survives. */
export function interrupt(
  deps: TransactionsDeps,
  current: TransactionMetadata | undefined,
  { startTimestamp }: InterruptCommand,
): TransactionMetadata | ErrorCode {
  if (current?.state !== 'Ongoing' || current.startTimestamp !== startTimestamp) return ErrorCode.NONE
  return transition(current, deps.wallTime(), { ...decision(false), move: { ...(current.move ?? noMove), isInterrupted: true } })
}

/** Returns the same as `interrupt`. A local producer with the same transactional id is unaffected. */
export function copyOwner(
  deps: TransactionsDeps,
  current: TransactionMetadata | undefined,
  { owner, isFinal }: CopyOwnerCommand,
): TransactionMetadata | ErrorCode {
  // After any other copy, the producer may have begun another transaction, or the mirrors may lack this one.
  const remote = { ...owner, isCommitted: isFinal && owner.isCommitted }
  if (current === undefined) {
    const producerId = deps.nextProducerId()
    if (producerId === null) return ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
    return { ...newMetadata(producerId, owner.timeoutMs, owner.lastUpdateTimestamp), move: { ...noMove, switchNumber: -1, remote } }
  }
  const move = current.move ?? noMove
  if (!isFinal && move.remote !== null && owner.lastUpdateTimestamp <= move.remote.lastUpdateTimestamp) return ErrorCode.NONE
  if (isPrepared(current)) return ErrorCode.CONCURRENT_TRANSACTIONS
  return { ...current, lastUpdateTimestamp: Math.max(current.lastUpdateTimestamp, owner.lastUpdateTimestamp), move: { ...move, remote } }
}
