import type { Clock } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { ErrorCode, isRetriable } from '../../../protocol/errors.ts'
import type { BatchHeader } from '../../../protocol/records/batch-header.ts'
import type { BatchRefused } from '../../../protocol/records/leader-checks.ts'
import { topicNameLengthMax } from '../../../protocol/topic-names.ts'
import { headerOrProblem } from '../../../log/segments/batch.ts'
import type { DeletedTopics } from '../../metadata/deleted-topics.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'

/** Rejected batches that are remembered, one per producer and partition. */
const rejectionsMax = 10_000
/** All rejections are forgotten this long after the last one: the default `request.timeout.ms` of producers. */
const rejectionsKeptMs: Millis = 30_000

/** Errors after which a producer sends the same batch again, and which can end between two requests. */
const transientErrors: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.KAFKA_STORAGE_ERROR,
])

/**
 * Keeps the first batches of an idempotent producer in order (KAFKA-15591). A log accepts any sequence number from a producer that it has no state
 * for. If the first batch is rejected and the second, already in flight, is stored, the first is out of order for ever and its records are lost.
 *
 * 1. A partition that never held a record requires sequence 0, as in Kafka 4.5. Producers that may have written to a deleted topic of the same name,
 *    or on another site, are exempt, because librdkafka and kafkajs do not recover from OUT_OF_ORDER_SEQUENCE_NUMBER. If the first
 *    batch is refused for good, the one after it counts as the first, because aiokafka continues with the next sequence.
 * 2. After a transient error, the producer's later batches get a retriable error until it goes back to a batch that was rejected. Producers retry in
 *    order, so that batch is the oldest one outstanding. This covers re-created topics, and leader changes of partitions that hold records.
 *    A batch of several records that is too large counts too, because Java's producer sends its parts with the same sequences.
 */
export class FirstBatchOrder {
  private readonly clock: Clock
  private readonly deletedTopics: DeletedTopics
  /** The base sequence of the batch that was rejected last; oldest entry first. */
  private readonly rejected = new Map<string, number>()
  private lastRejectionAt: Millis = 0
  /** The end of the sequences from 0 on that were refused for good; oldest entry first. A producer may continue at any time. */
  private readonly refusedEnds = new Map<string, number>()

  constructor(clock: Clock, deletedTopics: DeletedTopics) {
    this.clock = clock
    this.deletedTopics = deletedTopics
  }

  /** Call this for every batch that was not appended. `topic` is the name or the id, whichever the request has; `records` are not validated. */
  onRejected(topic: string, partition: number, records: Buffer, error: number): void {
    // No topic has such a name, and the keys would keep up to 32 KiB each.
    if (topic.length > topicNameLengthMax) return
    const header = headerOrProblem(records, 0)
    if (typeof header === 'string' || header.producerId < 0) return
    const { baseSequence, recordCount } = header
    const key = keyOf(topic, partition, header)
    if (isFinal(error) && this.mayBeFirst(key, baseSequence)) remember(this.refusedEnds, key, baseSequence + recordCount)
    if (transientErrors.has(error) || (error === ErrorCode.MESSAGE_TOO_LARGE && recordCount > 1)) {
      remember(this.rejected, key, baseSequence)
      this.lastRejectionAt = this.clock.mono()
    }
  }

  private mayBeFirst(key: string, baseSequence: number): boolean {
    return baseSequence === 0 || baseSequence === this.refusedEnds.get(key)
  }

  /** Null if the batch may go to the log, which checks the sequence numbers of the producers that it knows. `topic` is as for `onRejected`. */
  check(topic: string, partition: HostedPartition, header: BatchHeader, mayHaveMoved: boolean): BatchRefused | null {
    const { producerId, baseSequence } = header
    if (producerId < 0) return null
    if (
      partition.log.logEndOffset === 0 &&
      !this.mayBeFirst(keyOf(topic, partition.partition, header), baseSequence) &&
      !mayHaveMoved &&
      !this.deletedTopics.mayHaveWrittenTo(partition.topic, producerId)
    ) {
      const message = `Invalid sequence number ${baseSequence} of producer ${producerId}: the first batch in a new partition must have sequence 0`
      return { error: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER, message }
    }
    const rejectedSequence = this.takeRejection(topic, partition.partition, header)
    if (rejectedSequence === undefined || baseSequence <= rejectedSequence || partition.log.hasProducer(producerId)) return null
    const message = `The earlier batch of producer ${producerId} with sequence ${rejectedSequence} was rejected. Retry the batches in order.`
    return { error: ErrorCode.NOT_LEADER_OR_FOLLOWER, message }
  }

  private takeRejection(topic: string, partition: number, header: BatchHeader): number | undefined {
    if (this.rejected.size === 0) return undefined
    if (this.clock.mono() - this.lastRejectionAt > rejectionsKeptMs) this.rejected.clear()
    const key = keyOf(topic, partition, header)
    const sequence = this.rejected.get(key)
    this.rejected.delete(key)
    return sequence
  }
}

/** A sequence error is the consequence of an earlier batch's error, and clients send the batch again. */
function isFinal(error: number): boolean {
  return !isRetriable(error) && error !== ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
}

function remember(sequences: Map<string, number>, key: string, sequence: number): void {
  sequences.delete(key)
  sequences.set(key, sequence)
  for (const oldest of sequences.keys()) {
    if (sequences.size <= rejectionsMax) break
    sequences.delete(oldest)
  }
}

function keyOf(topic: string, partition: number, { producerId, producerEpoch }: BatchHeader): string {
  return `${producerId} ${producerEpoch} ${partition} ${topic}`
}
