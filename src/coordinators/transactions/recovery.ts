// Recovery after `__transaction_state` has lost records (decision 0199).
//
// The promise: each transactional id can write at its next start, and no producer from before the loss can write or commit until its id
// would have expired. Only a transaction whose PrepareCommit has survived is committed. Any other is aborted wherever it is still open,
// although its lost decision may have committed it in some partitions.
//
// The lost records may have given the id to any number of later producers, so the stored epoch no longer tells a zombie from its
// successor. All of them are fenced with the reserved epoch. Kafka honors that record too: it gives the next
// InitProducerId a new producer id.
import { assert, unreachable } from '../../base/assert.ts'
import { type Epoch, NO_EPOCH, type Timestamp, type TopicPartition } from '../../base/units.ts'
import type { ListedOwner } from '../../protocol/messages/move-transactions.ts'
import type { ProducerCommand } from './commands.ts'
import type { TransactionsDeps } from './deps.ts'
import { decision } from './end-txn.ts'
import { NO_PRODUCER_EPOCH, NO_START_TIMESTAMP, noMove, producerEpochMax, type TransactionMetadata } from './metadata.ts'

/**
 * The situation of an id that is in doubt: its latest record may not be the latest that was committed.
 *
 * - `idle`: it is fenced at once.
 * - `uncommitted`: the fence is a PrepareAbort. No partition can refuse its markers, so they also end a later transaction.
 * - `committing`: the record stays until its markers are written, so that the next coordinator doubts it too. The fence follows.
 */
export type Situation = 'idle' | 'uncommitted' | 'committing'

/** The partition's last lossy election. */
export interface Loss {
  /** An upper bound on the time of every lost record. */
  readonly before: Timestamp
  /** The ids whose records are all lost would have expired by now. */
  readonly hasExpired: boolean
}

/** Every record from the lossy election on is later than the lost ones. `epochTimes` has the time of one batch for each epoch of the log. */
export function lossOf(lossyEpoch: Epoch, epochTimes: ReadonlyMap<Epoch, Timestamp>, now: Timestamp): Loss | null {
  if (lossyEpoch === NO_EPOCH) return null
  const laterTimes = [...epochTimes].filter(([epoch]) => epoch >= lossyEpoch).map(([, time]) => time)
  return { before: laterTimes.reduce((a, b) => Math.min(a, b), now), hasExpired: false }
}

export function situationOf({ state }: TransactionMetadata): Situation {
  switch (state) {
    case 'Empty':
    case 'CompleteCommit':
    case 'CompleteAbort':
      return 'idle'
    case 'Ongoing':
    case 'PrepareAbort':
      return 'uncommitted'
    case 'PrepareCommit':
      return 'committing'
    default:
      return unreachable(state)
  }
}

/** The record that fences every producer of the id. Call it for a `committing` id only after its markers are written. */
export function fenceAll(deps: TransactionsDeps, current: TransactionMetadata): TransactionMetadata {
  const fenced: TransactionMetadata = {
    ...current,
    ...decision(false),
    ...(situationOf(current) === 'idle' && { state: 'Empty', startTimestamp: NO_START_TIMESTAMP }),
    ...claim(deps, current),
    producerEpoch: producerEpochMax,
    previousProducerId: current.producerId,
    lastProducerEpoch: NO_PRODUCER_EPOCH,
  }
  assert(fenced.state === 'PrepareAbort' || fenced.state === 'Empty', `the fence of producer ${current.producerId} is ${fenced.state}`)
  return fenced
}

/** A lost record may have adopted or replaced the other site's producer, so that producer is no longer awaited. */
function claim({ site }: TransactionsDeps, { move }: TransactionMetadata): Partial<TransactionMetadata> {
  if (move === undefined && site.switchNumber === 0) return {}
  return { move: { ...(move ?? noMove), switchNumber: site.switchNumber, isInterrupted: false } }
}

/**
 * Whether the request's producer must be fenced, although Kafka's rules could revive it. An unknown id may have lost all its records, and
 * would get a new producer id as after an expiry (KIP-360). A fenced id would give the reserved epoch to a retried abort. Producers from
 * another site have rules of their own.
 */
export function mayBeZombie(
  { site }: TransactionsDeps,
  current: TransactionMetadata | undefined,
  { producerId }: ProducerCommand,
  loss: Loss | null,
): boolean {
  if (loss === null || producerId < 0 || site.mayBeShared(producerId)) return false
  if (current === undefined) return !loss.hasExpired
  return current.state === 'CompleteAbort' && current.producerEpoch === producerEpochMax
}

/** Whether the transactional id can still write a marker with this producer id. In the reserved epoch, no transaction begins. */
export function mayUse(owner: ListedOwner, producerId: number): boolean {
  return owner.producerId === producerId && (owner.producerEpoch < producerEpochMax || owner.topics.length > 0)
}

/** Whether the id's open transaction can still get a marker in the partition. A listing without partitions covers all those of a topic. */
export function mayEnd(owner: ListedOwner, { topic, partition }: TopicPartition): boolean {
  const listed = owner.partitionsByTopic.find((it) => it.topic === topic)
  return listed?.partitions.includes(partition) ?? owner.topics.includes(topic)
}
