import type { Epoch, Offset } from '../../../base/units.ts'
import { addToSequence, type AppendOrigin, type ProducerEntry } from '../../../log/producers/producer-state.ts'
import { copiedIdOf } from '../../../log/producers/reset-marker.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import type { RequestContext } from '../../../network/server/handlers.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { BatchHeader } from '../../../protocol/records/batch-header.ts'
import type { BatchRefused } from '../../../protocol/records/leader-checks.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { possibleCopies, type ProduceContext } from './stored-copies.ts'
import { mirrorStateOf } from '../../replicas/features/replica-features.ts'

/** A connection's last batch for a partition. */
interface LastBatch {
  readonly header: BatchHeader
  readonly leaderEpoch: Epoch
  /** Valid once the batch is stored. */
  readonly lastOffset: Offset
  /**
   * The highest epoch in which the log was ahead of a deferred batch of this connection, or -1. A producer does not retry on a connection
   * that it has left, so a retry proves that another producer writes in that epoch.
   */
  readonly otherEpoch: number
  /** `admitted`: the log has yet to take it, or has refused it. */
  state: 'deferred' | 'admitted' | 'stored'
}

/** A proxy can send the batches of several producers over one connection. */
const producersPerPartitionMax = 16

/**
 * Orders the batches of producer ids that another site may have issued too (decision 0086). The log's sequence numbers cannot: they may be
 * those of another producer, or lack the batches that this one wrote on the other site.
 *
 *  1. A batch is a duplicate only if the log has the same records.
 *  2. A batch is stored if it continues the log's last batch, or the previous batch of a connection that is not overtaken.
 *  3. Any other batch is deferred with a retriable error, and so are the batches behind it. Producers retry in order, so the batch that
 *     the producer goes back to is its oldest outstanding one, and is stored.
 *  4. That retry can arrive late too. It is deferred once more if the log has moved ahead of it in the meantime.
 */
export class SharedProducerIds {
  private readonly connections = new WeakMap<RequestContext['connection'], WeakMap<HostedPartition, Map<number, LastBatch>>>()

  admit(partition: HostedPartition, header: BatchHeader, context: ProduceContext): AppendOrigin | BatchRefused {
    const candidates = possibleCopies(partition, header)
    const compared = context.compared?.get(partition)
    const copy = candidates.find((it) => compared?.get(it.lastOffset) === true) ?? null
    // Another connection can have appended a candidate since the comparison.
    const isNew = candidates.every((it) => compared?.get(it.lastOffset) === false)
    const batches = this.batchesOf(partition, context)
    const known = batches.get(header.producerId)
    const last = known?.header.producerEpoch === header.producerEpoch ? known : undefined
    const entry = partition.log.producerEntry(header.producerId)
    const isInTransaction = (entry?.currentTxnFirstOffset ?? -1) >= 0
    const isNext = isInOrder(partition, header, last, candidates.length > 0)
    const isAdmitted = copy !== null || (isNew && (isInTransaction ? header.isTransactional : isNext))
    if (known === undefined && batches.size >= producersPerPartitionMax) batches.clear()
    const lastOffset = copy?.lastOffset ?? partition.log.logEndOffset + header.lastOffsetDelta
    const state = isAdmitted ? 'admitted' : 'deferred'
    // The next retry may respond to an earlier error, so a batch behind a deferred one proves nothing.
    const otherEpoch = Math.max(last?.otherEpoch ?? -1, isAdmitted || followsDeferred(header, last) ? -1 : epochAheadOf(header, entry))
    batches.set(header.producerId, { header, leaderEpoch: partition.replica.leaderEpoch, lastOffset, otherEpoch, state })
    if (!isAdmitted) {
      const message = `Producer ${header.producerId} may have moved from another cluster. Retry its batches in order.`
      return { error: ErrorCode.NOT_ENOUGH_REPLICAS, message }
    }
    // A transaction has one producer, and must have no gap. A batch with the sequence numbers of a stored one leaves none.
    return isInTransaction && candidates.length === 0 ? { kind: 'client' } : { kind: 'shared-id', copy }
  }

  /** Call this if the log has the batch that `admit` has just admitted. */
  onStored(partition: HostedPartition, { producerId }: BatchHeader, context: RequestContext): void {
    const last = this.batchesOf(partition, context).get(producerId)
    if (last !== undefined) last.state = 'stored'
  }

  /** Call this for every rejected batch. The retry of a deferred batch must not pass an earlier one that failed before `admit`. */
  onRejected(partition: HostedPartition, records: Buffer, { connection }: RequestContext): void {
    const batches = this.connections.get(connection)?.get(partition)
    if (batches === undefined) return
    const header = headerOrProblem(records, 0)
    if (typeof header === 'string') return
    const last = batches.get(header.producerId)
    if (last?.state === 'deferred' && header.producerEpoch === last.header.producerEpoch && header.baseSequence < last.header.baseSequence)
      batches.set(header.producerId, { ...last, header })
  }

  private batchesOf(partition: HostedPartition, { connection }: RequestContext): Map<number, LastBatch> {
    let partitions = this.connections.get(connection)
    if (partitions === undefined) this.connections.set(connection, (partitions = new WeakMap<HostedPartition, never>()))
    let batches = partitions.get(partition)
    if (batches === undefined) partitions.set(partition, (batches = new Map<number, never>()))
    return batches
  }
}

/** `collides`: the log has other records with the batch's sequence numbers. */
function isInOrder(partition: HostedPartition, header: BatchHeader, last: LastBatch | undefined, collides: boolean): boolean {
  const { producerId, producerEpoch, baseSequence } = header
  const entry = partition.log.producerEntry(producerId)
  if (last?.state === 'deferred') return !followsDeferred(header, last) && (collides || epochAheadOf(header, entry) <= last.otherEpoch)
  const isLastInLog = last?.state === 'stored' && last.leaderEpoch === partition.replica.leaderEpoch
  if (isLastInLog && baseSequence === addToSequence(last.header.baseSequence, last.header.lastOffsetDelta + 1))
    return collides || !isOvertaken(header, last, entry)
  // Otherwise, sequence 0 can be a late request of a closed connection.
  if (baseSequence === 0 && (entry === undefined || collides || producerEpoch > entry.epoch)) return true
  if (entry !== undefined) return continues(header, entry)
  // After a promotion, an earlier batch can still be on its way to the source. After a failover, a gap is the lost tail.
  return mirrorStateOf(partition)?.wasPromoted !== true || continues(header, partition.log.producerEntry(copiedIdOf(producerId)))
}

function followsDeferred({ baseSequence }: BatchHeader, last: LastBatch | undefined): boolean {
  return last?.state === 'deferred' && baseSequence > last.header.baseSequence
}

/** The log's epoch if that is higher than the batch's, or if it is equal and has reached the batch's sequence. Otherwise -1. */
function epochAheadOf({ producerEpoch, baseSequence }: BatchHeader, entry: ProducerEntry | undefined): number {
  if (entry === undefined || entry.epoch < producerEpoch) return -1
  return entry.epoch > producerEpoch || (entry.batches.at(-1)?.lastSequence ?? -1) >= baseSequence ? entry.epoch : -1
}

/**
 * Whether the producer may have stored this batch over a newer connection, so long ago that the log has forgotten it. All records from
 * this batch to the producer's latest one would then follow `last` in the log.
 *
 * After an epoch bump, the producer sends its records again with new sequence numbers, so any batch of an earlier epoch may be stored.
 */
function isOvertaken({ producerEpoch, baseSequence }: BatchHeader, last: LastBatch, entry: ProducerEntry | undefined): boolean {
  if (entry !== undefined && entry.epoch > producerEpoch) return entry.epoch > last.otherEpoch
  const latest = entry?.epoch === producerEpoch ? entry.batches.at(-1) : undefined
  if (latest === undefined || latest.lastSequence < baseSequence) return false
  return latest.lastSequence - baseSequence < latest.lastOffset - last.lastOffset
}

function continues({ producerEpoch, baseSequence }: BatchHeader, entry: ProducerEntry | undefined): boolean {
  return entry?.epoch === producerEpoch && baseSequence === addToSequence(entry.batches.at(-1)?.lastSequence ?? -1, 1)
}
