import { grouped } from '../../../base/grouped.ts'
import { type Millis, type NodeId, type Offset, partitionName } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, isRetriable } from '../../../protocol/errors.ts'
import type { ProduceResponse } from '../../../protocol/messages/produce.ts'
import { BatchBuilder, buildBatch } from '../../../protocol/records/batch-builder.ts'
import { addToSequence, type Codec } from '../../../protocol/records/batch-header.ts'
import type { AdminClient } from '../admin-client.ts'
import { AdminError, brokerError, check, isBrokerUnavailable } from '../admin-error.ts'
import { awaitTopic } from './await-topic.ts'
import { LeaderCache, retryBackoffMs, singleAttempt, unavailability } from './leader-cache.ts'
import { partitionForKey } from './partitioner.ts'
import { noPartition } from './positions.ts'
import { InvalidRecordError, type RecordToProduce } from './topic-record.ts'

export interface ProducerOptions {
  readonly topic: string
  readonly codec?: Codec
  /** Called when the producer has failed, so that a caller who waits for input can stop. `flush` rejects with the reason. */
  readonly onFailure?: () => void
  /** Called for each acknowledged batch. The offset is -1 if the broker does not know it, which can follow a retry. */
  readonly onWritten?: (partition: number, baseOffset: Offset, recordIds: readonly number[]) => void
}

/** A broker refused the content of a record. */
export class RecordRefusedError extends AdminError {
  readonly recordId: number
  constructor({ code, message }: AdminError, recordId: number) {
    super(code, message)
    this.recordId = recordId
  }
}

interface Entry {
  readonly id: number
  readonly record: Omit<RecordToProduce, 'timestamp'> & { readonly timestamp: number }
  readonly sizeBytes: number
}

interface Batch {
  readonly entries: readonly Entry[]
  readonly bytes: Buffer
  /** An attempt may have appended the batch without an acknowledgement. */
  isInDoubt: boolean
  readonly deadline: Millis
  /** Ends all sending after the current round. */
  finalError: AdminError | null
}

interface PartitionQueue {
  readonly partition: number
  waiting: Entry[]
  batch: Batch | null
  sequence: number
}

type PartitionResponse = ProduceResponse['responses'][number]['partitionResponses'][number]
type Outcome = Pick<PartitionResponse, 'errorCode'> & Partial<PartitionResponse>

/** Versions 13 and later identify topics only by id. */
const produceByNameMax = 12
const batchBytesMax = 256 * 1024
const bufferedBytesMax = 8 * 1024 * 1024
/** Below the default of `socket.request.max.bytes`, above which a broker closes the connection without a reason. */
const recordBytesMax = 90 * 1024 * 1024
/** Records without a key move to the next partition after this many bytes, as with the Java producer's default `batch.size`. */
const stickyBytes = 16 * 1024

const tooLargeCodes: ReadonlySet<number> = new Set([ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE])
/** These errors can follow an append. */
const doubtfulCodes: ReadonlySet<number> = new Set([
  ErrorCode.NETWORK_EXCEPTION,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.UNKNOWN_SERVER_ERROR,
])

/**
 * An idempotent producer for one topic, with acks=all.
 *
 * Records wait in a queue per partition. The sender works in rounds: each has one request per leader, with one batch per partition. Records
 * that arrive during a round form the next batches. A batch is sent again unchanged until it is acknowledged, and only then does the
 * sequence advance, so a retry neither repeats nor reorders records.
 *
 * open → failed, when a broker refuses a record or a batch times out. Unsent records from that record on are dropped, and earlier ones are
 * still sent, unless the failure was a timeout.
 */
export class Producer {
  /** Acknowledged records. */
  writtenCount = 0
  /** After a failure, the records that may or may not have been written. */
  inDoubtCount = 0
  private readonly client: AdminClient
  private readonly options: ProducerOptions
  private readonly identity: { readonly producerId: number; readonly producerEpoch: number }
  private readonly leaders: LeaderCache
  private readonly queues = new Map<number, PartitionQueue>()
  private batchBytes = batchBytesMax
  private bufferedBytes = 0
  private sticky: { partition: number; bytes: number }
  private round: Promise<void> | null = null
  private failure: { readonly error: unknown; readonly recordId: number } | null = null

  /** Like Kafka's producer, it lets the broker create a missing topic. */
  static async open(client: AdminClient, options: ProducerOptions): Promise<Producer> {
    const leaders = new LeaderCache(client, [options.topic])
    leaders.update(await awaitTopic(client, options.topic))
    const body = { transactionalId: null, transactionTimeoutMs: 0 }
    const { errorCode, producerId, producerEpoch } = await client.toAny(apis.initProducerId, body, { errorCodes: (it) => [it.errorCode] })
    check(errorCode, 'get a producer id')
    return new Producer(client, options, leaders, { producerId, producerEpoch })
  }

  private constructor(client: AdminClient, options: ProducerOptions, leaders: LeaderCache, identity: Producer['identity']) {
    this.client = client
    this.options = options
    this.leaders = leaders
    this.identity = identity
    this.sticky = { partition: Buffer.from(client.ports.entropy.uuid(), 'base64url').readUInt16BE(14), bytes: stickyBytes }
  }

  /** @throws InvalidRecordError */
  checkPartition(partition: number): void {
    const count = this.leaders.partitionCount(this.options.topic)
    if (partition >= count) throw new InvalidRecordError(noPartition(partition, count))
  }

  /**
   * Queues a record for the next `send` or `flush`. `id` identifies it in a RecordRefusedError, and must increase with each call.
   * @throws InvalidRecordError, or the producer's failure
   */
  append(record: RecordToProduce, id: number): void {
    if (this.failure !== null) throw this.failure.error
    const stamped = { ...record, timestamp: record.timestamp ?? Math.floor(this.client.ports.clock.wall()) }
    const sizeBytes = BatchBuilder.recordBytesBound(stamped)
    if (sizeBytes > recordBytesMax) throw new InvalidRecordError(`the record exceeds the limit of ${recordBytesMax} bytes`)
    const partition = record.partition ?? this.choosePartition(record.key, sizeBytes)
    this.checkPartition(partition)
    const queue = this.queues.get(partition) ?? { partition, waiting: [], batch: null, sequence: 0 }
    this.queues.set(partition, queue)
    queue.waiting.push({ id, record: stamped, sizeBytes })
    this.bufferedBytes += sizeBytes
  }

  /** Starts sending, and resolves when the buffer has capacity for more records. */
  async send(): Promise<void> {
    this.maybeStartRound()
    while (this.round !== null && this.bufferedBytes > bufferedBytesMax) await this.round
  }

  /** Resolves when all records are acknowledged. Otherwise it rejects, after the counts have become final. */
  async flush(): Promise<void> {
    this.maybeStartRound()
    while (this.round !== null) await this.round
    if (this.failure !== null) throw this.failure.error
  }

  private choosePartition(key: Buffer | null, sizeBytes: number): number {
    const { topic } = this.options
    const count = this.leaders.partitionCount(topic)
    if (key !== null) return partitionForKey(key, count)
    if (this.sticky.bytes >= stickyBytes) {
      let partition = (this.sticky.partition + 1) % count
      for (let tried = 0; tried < count && this.leaders.leaderOf({ topic, partition }).id < 0; tried += 1)
        partition = (partition + 1) % count
      this.sticky = { partition, bytes: 0 }
    }
    this.sticky.bytes += sizeBytes
    return this.sticky.partition
  }

  private maybeStartRound(): void {
    if (this.round !== null) return
    const pending = [...this.queues.values()].filter((it) => it.batch !== null || it.waiting.length > 0)
    if (pending.length === 0) return
    this.round = this.runRound(pending)
      .catch((error: unknown) => this.abandon(error))
      .then(() => {
        this.round = null
        this.maybeStartRound()
      })
  }

  private async runRound(queues: readonly PartitionQueue[]): Promise<void> {
    const { topic } = this.options
    if (queues.some((it) => it.batch !== null)) await this.client.sleep(retryBackoffMs)
    await this.leaders.maybeRefresh()
    const batches = queues.map((queue) => ({ queue, batch: (queue.batch ??= this.nextBatch(queue)) }))
    const byLeader = grouped(batches, ({ queue }) => this.leaders.leaderOf({ topic, partition: queue.partition }).id)
    const sendTo = async ([leader, own]: [NodeId, readonly (typeof batches)[number][]]): Promise<void> => {
      const wasInDoubt = own.map(({ batch }) => batch.isInDoubt)
      for (const { batch } of own) batch.isInDoubt = true
      const outcomeOf = await this.request(
        leader,
        own.map(({ queue, batch }) => ({ index: queue.partition, records: batch.bytes })),
      )
      for (const [at, { queue, batch }] of own.entries()) {
        const outcome = outcomeOf(queue.partition)
        batch.isInDoubt = wasInDoubt[at] === true || doubtfulCodes.has(outcome.errorCode)
        this.onOutcome(queue, batch, outcome)
      }
    }
    for (const result of await Promise.allSettled([...byLeader].map(sendTo))) if (result.status === 'rejected') throw result.reason
    for (const { batch } of batches) if (batch.finalError !== null) throw batch.finalError
    const { failure } = this
    if (failure !== null) for (const queue of this.queues.values()) queue.waiting = queue.waiting.filter((it) => it.id < failure.recordId)
  }

  private nextBatch(queue: PartitionQueue): Batch {
    let [count, sizeBytes] = [0, 0]
    for (const entry of queue.waiting) {
      sizeBytes += entry.sizeBytes
      if (count > 0 && sizeBytes > this.batchBytes) break
      count += 1
    }
    const entries = queue.waiting.splice(0, count)
    const options = { ...this.identity, baseSequence: queue.sequence, codec: this.options.codec ?? 'none' }
    const records = entries.map((it) => it.record)
    const deadline = this.client.ports.clock.mono() + this.client.options.timeoutMs
    return { entries, bytes: buildBatch(options, records), isInDoubt: false, deadline, finalError: null }
  }

  private async request(
    leader: NodeId,
    partitionData: readonly { index: number; records: Buffer }[],
  ): Promise<(partition: number) => Outcome> {
    const { topic } = this.options
    if (leader < 0) return (partition) => this.leaders.leaderOf({ topic, partition })
    const attempt = singleAttempt(this.client)
    const body = { acks: -1, timeoutMs: attempt.timeoutMs, topicData: [{ name: topic, partitionData }] }
    try {
      const { responses, throttleTimeMs } = await this.client.toBroker(leader, apis.produce, body, {
        ...attempt,
        versionMax: produceByNameMax,
      })
      if (throttleTimeMs > 0) await this.client.sleep(throttleTimeMs)
      const outcomes = new Map(responses.flatMap((it) => it.partitionResponses).map((it) => [it.index, it]))
      return (partition) => outcomes.get(partition) ?? { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR }
    } catch (error) {
      if (!isBrokerUnavailable(error)) throw error
      return () => ({ errorCode: ErrorCode.NETWORK_EXCEPTION })
    }
  }

  private onOutcome(
    queue: PartitionQueue,
    batch: Batch,
    { errorCode, baseOffset = -1, errorMessage = null, recordErrors = [] }: Outcome,
  ): void {
    const { entries } = batch
    const sizeBytes = entries.reduce((sum, it) => sum + it.sizeBytes, 0)
    const isTooLarge = tooLargeCodes.has(errorCode)
    const error = (): AdminError => {
      const reason = isTooLarge ? "the record exceeds the topic's max.message.bytes or segment.bytes" : unavailability(errorCode)
      const action = `produce to ${partitionName(this.options.topic, queue.partition)}`
      return brokerError(errorCode, action, reason ?? recordErrors[0]?.batchIndexErrorMessage ?? errorMessage)
    }
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER) {
      queue.batch = null
      queue.sequence = addToSequence(queue.sequence, entries.length)
      this.writtenCount += entries.length
      this.options.onWritten?.(
        queue.partition,
        baseOffset,
        entries.map((it) => it.id),
      )
      this.bufferedBytes -= sizeBytes
    } else if (isRetriable(errorCode)) {
      this.leaders.invalidate()
      if (this.client.ports.clock.mono() >= batch.deadline) batch.finalError = error()
    } else if (batch.isInDoubt) {
      batch.finalError = error()
    } else {
      queue.batch = null
      queue.waiting = [...entries, ...queue.waiting]
      if (isTooLarge && entries.length > 1) {
        this.batchBytes = Math.min(this.batchBytes, sizeBytes / 2)
        return
      }
      const recordId = entries[recordErrors[0]?.batchIndex ?? 0]?.id ?? -Infinity
      this.fail(isTooLarge || recordErrors.length > 0 ? new RecordRefusedError(error(), recordId) : error(), recordId)
    }
  }

  private fail(error: unknown, recordId: number): void {
    if (this.failure === null || recordId < this.failure.recordId) this.failure = { error, recordId }
    this.options.onFailure?.()
  }

  private abandon(error: unknown): void {
    for (const { batch } of this.queues.values()) if (batch?.isInDoubt === true) this.inDoubtCount += batch.entries.length
    this.queues.clear()
    this.fail(error, -Infinity)
  }
}
