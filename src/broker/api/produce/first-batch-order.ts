import type { Clock } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { BatchHeader } from '../../../protocol/records/batch-header.ts'
import type { BatchRefused } from '../../../protocol/records/leader-checks.ts'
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
 *    or on another site, are exempt, because librdkafka and kafkajs do not recover from OUT_OF_ORDER_SEQUENCE_NUMBER.
 * 2. After a transient error, the producer's later batches get a retriable error until it goes back to a batch that was rejected. Producers retry in
 *    order, so that batch is the oldest one outstanding. This covers re-created topics, and leader changes of partitions that hold records.
 */
export class FirstBatchOrder {
  private readonly clock: Clock
  private readonly deletedTopics: DeletedTopics
  /** The base sequence of the batch that was rejected last; oldest entry first. */
  private readonly rejected = new Map<string, number>()
  private lastRejectionAt: Millis = 0

  constructor(clock: Clock, deletedTopics: DeletedTopics) {
    this.clock = clock
    this.deletedTopics = deletedTopics
  }

  /** Call this for every batch that was not appended. `topic` is the name or the id, whichever the request has; `records` are not validated. */
  onRejected(topic: string, partition: number, records: Buffer, error: number): void {
    if (!transientErrors.has(error)) return
    const header = headerOrProblem(records, 0)
    if (typeof header === 'string' || header.producerId < 0) return
    const key = keyOf(topic, partition, header)
    this.rejected.delete(key)
    this.rejected.set(key, header.baseSequence)
    this.lastRejectionAt = this.clock.mono()
    for (const oldest of this.rejected.keys()) {
      if (this.rejected.size <= rejectionsMax) break
      this.rejected.delete(oldest)
    }
  }

  /** Null if the batch may go to the log, which checks the sequence numbers of the producers that it knows. `topic` is as for `onRejected`. */
  check(topic: string, partition: HostedPartition, header: BatchHeader, mayHaveMoved: boolean): BatchRefused | null {
    const { producerId, baseSequence } = header
    if (producerId < 0) return null
    if (
      baseSequence !== 0 &&
      partition.log.logEndOffset === 0 &&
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

function keyOf(topic: string, partition: number, { producerId, producerEpoch }: BatchHeader): string {
  return `${producerId} ${producerEpoch} ${partition} ${topic}`
}
