import { unreachable } from '../../base/assert.ts'
import { backoffMs } from '../../base/backoff.ts'
import { messageOf } from '../../base/log-text.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { type Millis, NEVER, type NodeId, partitionName, type Timestamp, type TopicPartition } from '../../base/units.ts'
import { clientApis } from '../../protocol/client-apis.ts'
import { ErrorCode, isRetriable } from '../../protocol/errors.ts'
import type { Codec } from '../../protocol/records/batch-header.ts'
import { AdminError, asAdminError, check, hasCode, isRetriableError } from '../../network/client/admin-error.ts'
import { findTopic, lookupPauseMs } from './await-topic.ts'
import type { ClusterView } from '../../network/client/cluster-view.ts'
import { realId } from '../../network/client/stand-in-ids.ts'
import { classifyQueue } from './batch-retry.ts'
import { unsupported } from './broker-needs.ts'
import { type Delivery, SendCall } from './delivery.ts'
import { inFlightMax, type Outcome, PartitionQueue, type ProducerIdentity, type TopicSettings } from './partition-queue.ts'
import { choosePartition, type Partitioner } from './partitioner.ts'
import { noPartition } from './positions.ts'
import { encodedBytes, type ProduceBatch, recordPrefixBytesMax, type UnplacedRecord } from './produce-batch.ts'
import type { SendResult } from './send-error.ts'
import type { RecordToProduce } from './topic-record.ts'

export interface ProducerOptions {
  /** The records for a topic that the broker has not created after this time fail before their timeout. */
  readonly missingTopicMsMax?: Millis | undefined
  /** Default: none. */
  readonly codec?: Codec | undefined
  /** All records are copies of stored ones. See `TopicSettings.takesCopies`. */
  readonly sendsCopies?: boolean | undefined
  readonly partitioner?: Partitioner | undefined
  /** The size of the unacknowledged records, before compression. Further records wait. Default: 32 MiB. */
  readonly bufferBytes?: number | undefined
  /** The time for a record, including its wait for the buffer. Default: 2 min. */
  readonly sendTimeoutMs?: Millis | undefined
  /** Each acknowledgement in a record's partition restarts its timeout. */
  readonly extendsTimeouts?: boolean
  /** False waits for a missing topic, and does not ask the broker to create it. */
  readonly createsTopics?: boolean
  /** False is for a caller that stops at a refused record, because a probe could store a later one. */
  readonly sendsProbes?: boolean
  /** Names the connections of a transactional producer. Responses on one connection wait for each other. */
  readonly connection?: string | undefined
  readonly onRetry?: ((error: AdminError) => void) | undefined
  readonly onThrottled?: ((broker: NodeId, throttleMs: Millis) => void) | undefined
}

/** The link to a TransactionalProducer, which also sets the producer's identity. */
export interface TransactionHooks {
  readonly transactionalId: string
  produceVersionMax(): number
  /** If false, the owner calls `wake` when the partition has become part of the transaction. */
  includes(at: TopicPartition): boolean
  /** Sees the outcome of each attempt with pending records, and returns the one that counts. */
  onOutcome(identity: ProducerIdentity | null, outcome: Outcome): Outcome
}

interface TopicState extends TopicSettings {
  readonly queues: PartitionQueue[]
  readonly unwatch: () => void
  /** Whether the view has the topic's partitions. Otherwise, records wait in `unplaced`. */
  isKnown: boolean
  isLookingUp: boolean
  /** The latest lookup has already waited in vain for the topic's creation. */
  wasMissing: boolean
  placement: Placement
  lastError: AdminError | null
  unplaced: UnplacedRecord[]
  stickyPartition: number
  stickyBytes: number
}

/** The topic for which the queued records were given their partitions. */
interface Placement {
  readonly clusterId: string | null
  readonly topicId: string
  readonly partitionCount: number
}

interface ReadyQueue {
  readonly queue: PartitionQueue
  /** The topic id, the leader and its epoch. */
  readonly route: string
}

interface SendPlan {
  readonly byLeader: ReadonlyMap<NodeId, readonly ReadyQueue[]>
  /** The earliest end of another queue's delay. */
  readonly wakeAt: Millis
}

interface Sent {
  readonly queue: PartitionQueue
  readonly batch: ProduceBatch
}

export const sendTimeoutMsDefault: Millis = 120_000
/** Below the default of `socket.request.max.bytes`, above which a broker closes the connection without a reason. */
export const recordBytesMax = 90 * 1024 * 1024
/** A response does not say which of the two has caused its throttle time. */
export const quotaName = "the client's quota (producer_byte_rate or request_percentage)"
const bufferBytesDefault = 32 * 1024 * 1024
const batchBytesMax = 256 * 1024
/** Later versions identify topics only by id. */
const produceByNameMax = 12
/** With its header and a codec's overhead, a request stays below the 1,000,000 bytes that Azure Event Hubs advises. A larger batch goes alone. */
const requestBytesMax = 990_000
/** The fields of a topic and a partition in a request, without the topic's name. */
const batchOverheadBytes = 32
/** Azure Event Hubs returns the second one. */
const refusedCodecCodes: ReadonlySet<number> = new Set([ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT])
/** Records without a key move to the next partition after this many bytes, as with the Java producer's default `batch.size`. */
const stickyBytesMax = 16 * 1024
/** A lost connection that nobody notices costs only a part of a record's time. */
const attemptsPerTimeout = 3
const brokerTimeoutShare = 0.9
const sweepIntervalMsMin: Millis = 20
const lookupBackoff = { firstMs: 20, maxMs: 500 }

/** Checks the error code of InitProducerId. */
export function checkProducerId(errorCode: number): void {
  if (errorCode !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return check(errorCode, 'get a producer id')
  const rights = 'Write on a topic, or IdempotentWrite on the cluster. On Amazon MSK, allow kafka-cluster:WriteDataIdempotently'
  throw new AdminError(
    'CLUSTER_AUTHORIZATION_FAILED',
    `Cannot get a producer id (CLUSTER_AUTHORIZATION_FAILED): this user needs the ACL ${rights}.`,
  )
}

/** The caller may reuse its buffers while a record waits. */
function copyOf({ key, value, headers, partition, timestamp, isDeadLetter }: RecordToProduce): RecordToProduce {
  const ownHeaders = headers.map((it) => ({ key: Buffer.from(it.key), value: it.value && Buffer.from(it.value) }))
  return { key: key && Buffer.from(key), value: value && Buffer.from(value), headers: ownHeaders, partition, timestamp, isDeadLetter }
}

/**
 * An idempotent producer with acks=all, for any number of topics (decision 0165).
 *
 * A record waits for the buffer → waits for its topic's metadata → is in a batch of its PartitionQueue → has an outcome. Each stage keeps
 * the order of the calls, and the first two are skipped if nothing waits there. A call copies the record's buffers before it returns.
 * Requests leave at the end of an event-loop iteration, so batches grow with the load and need no delay. Only a broken
 * invariant is fatal.
 */
export class Producer {
  /** Null until the cluster has issued one. A partition changes to a new identity when it has no sealed batch. */
  identity: ProducerIdentity | null = null
  readonly sendTimeoutMs: Millis
  /** The total time for which at least one broker has throttled the producer, including the rest of a current throttle. */
  throttledMs: Millis = 0
  private throttledUntil: Millis = -Infinity
  private readonly view: ClusterView
  private readonly clock: Clock
  private readonly options: ProducerOptions
  private readonly bufferBytes: number
  private readonly transaction: TransactionHooks | null
  private readonly unsubscribe: () => void
  private readonly topics = new Map<string, TopicState>()
  /** The queues with batches. One that has sent moves to the back, so that full requests do not starve the others. */
  private readonly active = new Set<PartitionQueue>()
  /** Topics whose successor has another partition count. They send nothing until their queued records are placed again. */
  private readonly replaced = new Map<string, TopicState>()
  private readonly brokers = new Map<NodeId, { inFlight: number; throttledUntil: Millis }>()
  /** The number of pending calls of each signal. They share one listener. */
  private readonly signals = new Map<AbortSignal, number>()
  private readonly flushes: (() => void)[] = []
  private readonly bufferWaits: (() => void)[] = []
  private waiting: UnplacedRecord[] = []
  private usedBytes = 0
  private unplacedBytes = 0
  private isPumpDue = false
  /** Read once for each event-loop iteration, because it costs two clock reads. */
  private isViewStale: boolean | null = null
  private leadersRequestedAt: Millis = -Infinity
  private isSweepDue = false
  private sweepAt: Millis = NEVER
  private timer: { readonly at: Millis; readonly handle: Timer } | null = null
  private isRequestingId = false
  private idError: AdminError | null = null
  private closed: AdminError | null = null

  constructor(view: ClusterView, options: ProducerOptions = {}, transaction: TransactionHooks | null = null) {
    this.view = view
    this.clock = view.client.ports.clock
    this.options = options
    this.transaction = transaction
    this.bufferBytes = options.bufferBytes ?? bufferBytesDefault
    this.sendTimeoutMs = options.sendTimeoutMs ?? sendTimeoutMsDefault
    this.unsubscribe = view.subscribe(({ type }) => {
      // The new cluster may give the same id to another producer. Batches in doubt keep it, because a mirror recognizes them.
      if (type === 'cluster' && transaction === null) this.identity = null
      if (type !== 'metadata') return
      for (const topic of this.topics.values()) this.onMetadata(topic)
      if (this.active.size > 0 || this.replaced.size > 0) this.wake()
    })
  }

  /** Rejects with SendError. */
  send(topic: string, record: RecordToProduce, signal?: AbortSignal): Promise<SendResult> {
    const sent = new Promise<SendResult>((resolve, reject) => {
      this.enqueue(topic, record, new SendCall<SendResult>(this.clock.mono() + this.sendTimeoutMs, null, signal, resolve, reject), 0)
    })
    return this.listenTo(signal, sent)
  }

  /** Settles when every record has its outcome. Rejects with a SendError that has `results`. */
  sendAll(topic: string, records: readonly RecordToProduce[], signal?: AbortSignal): Promise<SendResult[]> {
    const sent = new Promise<SendResult[]>((resolve, reject) => {
      if (records.length === 0) return resolve([])
      const call = new SendCall<SendResult[]>(this.clock.mono() + this.sendTimeoutMs, records.length, signal, resolve, reject)
      records.forEach((record, index) => this.enqueue(topic, record, call, index))
    })
    return this.listenTo(signal, sent)
  }

  /** Like `send`, without a promise. The outcome can arrive before this returns. */
  enqueue(topic: string, record: RecordToProduce, delivery: Delivery, index: number): void {
    const refusal = this.closed ?? delivery.cancellation
    if (refusal !== null) return delivery.onFailed(index, refusal, 'no', false)
    const sizeBytes = encodedBytes(record)
    const timestamp = record.timestamp ?? Math.floor(this.clock.wall())
    if (sizeBytes > recordBytesMax || !Number.isSafeInteger(timestamp)) {
      const error = Number.isSafeInteger(timestamp)
        ? new AdminError('MESSAGE_TOO_LARGE', `Cannot produce to topic ${topic}: the record exceeds the limit of ${recordBytesMax} bytes.`)
        : new AdminError('INVALID_TIMESTAMP', `Cannot produce to topic ${topic}: the timestamp ${timestamp} is not a safe integer.`)
      return delivery.onFailed(index, error, 'no', true)
    }
    if (delivery.deadline < this.sweepAt) this.sweepAt = delivery.deadline
    if (this.waiting.length === 0 && this.hasCapacity(sizeBytes)) this.admit(topic, record, sizeBytes, timestamp, delivery, index)
    else this.waiting.push({ topic, record: copyOf(record), sizeBytes, timestamp, delivery, index })
    this.wake()
  }

  /** Resolves when no record lacks an outcome. Never rejects. */
  flush(): Promise<void> {
    return new Promise((resolve) => {
      this.flushes.push(resolve)
      this.wake()
    })
  }

  /** Resolves when no record waits for the buffer. Rejects if the producer has stopped. */
  async untilBuffered(): Promise<void> {
    if (this.waiting.length > 0) await new Promise<void>((resolve) => this.bufferWaits.push(resolve))
    if (this.closed !== null) throw this.closed
  }

  /** Reads each Delivery's `cancellation` before the next request. */
  readonly checkCancellations = (): void => {
    this.isSweepDue = true
    this.wake()
  }

  /** Fails every record that has no outcome. */
  failAll(cause: OdradekError): void {
    this.sweep(cause)
    this.wake()
  }

  /** Fails the pending records and all later ones. Call `flush` first. */
  close(): void {
    this.stop(new AdminError('CANCELLED', 'The client was closed.'))
  }

  wake(): void {
    if (this.isPumpDue) return
    this.isPumpDue = true
    this.clock.endOfIteration(() => {
      try {
        this.pump()
      } catch (error) {
        this.onDefect(error)
      }
    })
  }

  private stop(cause: AdminError): void {
    if (this.closed !== null) return
    this.closed = cause
    this.failAll(cause)
    this.unsubscribe()
    for (const topic of this.topics.values()) topic.unwatch()
  }

  /** Going on could duplicate or reorder records, and throwing would end the application's process. */
  private onDefect(cause: unknown): void {
    const message = `The producer has stopped after an internal error (${messageOf(cause)}). Create a new client, and report this bug.`
    this.stop(new AdminError('UNKNOWN_SERVER_ERROR', message, { cause }))
    this.active.clear()
    this.replaced.clear()
    this.onIdle()
  }

  private listenTo<T>(signal: AbortSignal | undefined, call: Promise<T>): Promise<T> {
    if (signal === undefined) return call
    const count = this.signals.get(signal) ?? 0
    if (count === 0) signal.addEventListener('abort', this.checkCancellations)
    this.signals.set(signal, count + 1)
    return call.finally(() => {
      const left = (this.signals.get(signal) ?? 0) - 1
      if (left > 0) return void this.signals.set(signal, left)
      this.signals.delete(signal)
      signal.removeEventListener('abort', this.checkCancellations)
    })
  }

  private hasCapacity(sizeBytes: number): boolean {
    return this.usedBytes === 0 || this.usedBytes + sizeBytes <= this.bufferBytes
  }

  private hasPartitions(topic: string): boolean {
    const known = this.view.topic(topic)
    if (known === undefined || known.leaders.length === 0) return false
    return known.errorCode === ErrorCode.NONE || known.errorCode === ErrorCode.LEADER_NOT_AVAILABLE
  }

  private placementOf(topic: string): Placement {
    const { view } = this
    return { clusterId: view.clusterId, topicId: view.topic(topic)?.id ?? '', partitionCount: view.partitionCount(topic) }
  }

  private onMetadata(topic: TopicState): void {
    if (!this.hasPartitions(topic.name) || this.replaced.has(topic.name)) return void (topic.isKnown = false)
    const [before, now] = [topic.placement, this.placementOf(topic.name)]
    if (topic.queues.length > 0 && now.topicId !== before.topicId && now.partitionCount !== before.partitionCount) {
      topic.isKnown = false
      this.replaced.set(topic.name, topic)
    } else {
      topic.placement = now
    }
  }

  /** Waits for all of the topic's attempts, so that no record passes an earlier one with its key. */
  private maybePlaceAgain(topic: TopicState): void {
    if (topic.queues.some((it) => it.hasAttempts)) return
    const placement = this.placementOf(topic.name)
    // Another site's topic may be a mirror, whose source still has the records in doubt.
    const isSameCluster = placement.clusterId === topic.placement.clusterId
    const evicted = topic.queues.flatMap((it) => it.evict(isSameCluster && it.partition >= placement.partitionCount))
    for (const { sizeBytes } of evicted) this.unplacedBytes += sizeBytes + recordPrefixBytesMax
    topic.unplaced = evicted.concat(topic.unplaced)
    topic.placement = placement
    this.replaced.delete(topic.name)
    if (!topic.isLookingUp) void this.lookUp(topic)
  }

  private admit(name: string, record: RecordToProduce, sizeBytes: number, timestamp: Timestamp, delivery: Delivery, index: number): void {
    const topic = this.topics.get(name) ?? this.addTopic(name)
    this.usedBytes += sizeBytes + recordPrefixBytesMax
    const isPlaceable = topic.isKnown && !topic.isLookingUp && (record.partition ?? 0) < this.view.partitionCount(name)
    if (isPlaceable && !(this.isViewStale ??= this.view.isStale)) return this.place(topic, record, sizeBytes, timestamp, delivery, index)
    this.unplacedBytes += sizeBytes + recordPrefixBytesMax
    topic.unplaced.push({ topic: name, record: copyOf(record), sizeBytes, timestamp, delivery, index })
    if (!topic.isLookingUp) void this.lookUp(topic)
  }

  private addTopic(name: string): TopicState {
    const topic: TopicState = {
      name,
      codec: this.options.codec ?? 'none',
      takesCopies: this.options.sendsCopies === true,
      refusedCopyBytes: Infinity,
      isTransactional: this.transaction !== null,
      sendsProbes: this.transaction === null && this.options.sendsProbes !== false,
      batchBytesMax,
      queues: [],
      unwatch: this.view.watch(name),
      isKnown: this.hasPartitions(name),
      isLookingUp: false,
      wasMissing: false,
      placement: this.placementOf(name),
      lastError: null,
      unplaced: [],
      stickyPartition: Buffer.from(this.view.client.randomUuid(), 'base64url').readUInt16BE(14),
      stickyBytes: stickyBytesMax,
    }
    this.topics.set(name, topic)
    return topic
  }

  private async lookUp(topic: TopicState): Promise<void> {
    const { missingTopicMsMax } = this.options
    topic.isLookingUp = true
    const failure = await findTopic(this.view, topic.name, {
      missingMsMax: topic.wasMissing && missingTopicMsMax !== undefined ? 0 : missingTopicMsMax,
      // A deleted timer topic must not come back as a plain one.
      creates: this.options.createsTopics !== false && this.view.topic(topic.name)?.holdsTimers !== true,
      isWanted: () => topic.unplaced.length > 0 || this.queuesWithoutTopic(topic).length > 0,
      onRetry: (error) => this.options.onRetry?.((topic.lastError = error)),
    })
    topic.isLookingUp = false
    topic.wasMissing = hasCode(failure, 'UNKNOWN_TOPIC_OR_PARTITION')
    if (failure === null && this.replaced.has(topic.name)) return this.wake()
    if (failure !== null) for (const queue of this.queuesWithoutTopic(topic)) this.failUnsent(queue, failure)
    topic.isKnown = failure === null && this.hasPartitions(topic.name)
    // The view can change again before this continues.
    if (failure === null && !topic.isKnown && topic.unplaced.length > 0) return this.lookUp(topic)
    topic.lastError = null
    for (const { record, sizeBytes, timestamp, delivery, index } of topic.unplaced.splice(0)) {
      this.unplacedBytes -= sizeBytes + recordPrefixBytesMax
      if (failure === null) this.place(topic, record, sizeBytes, timestamp, delivery, index)
      else delivery.onFailed(index, failure, 'no', false)
    }
    if (!topic.isKnown && topic.queues.length === 0) {
      topic.unwatch()
      this.topics.delete(topic.name)
    }
    this.wake()
  }

  /** The queues whose records wait for a deleted topic. */
  private queuesWithoutTopic({ name, queues }: TopicState): PartitionQueue[] {
    if (this.view.topic(name)?.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return []
    return queues.filter(({ batches }) => batches.some((it) => it.pendingCount > 0))
  }

  private place(
    topic: TopicState,
    record: RecordToProduce,
    sizeBytes: number,
    timestamp: Timestamp,
    delivery: Delivery,
    index: number,
  ): void {
    const count = this.view.partitionCount(topic.name)
    let partition: number | null
    try {
      partition = record.partition ?? choosePartition(this.options.partitioner ?? 'java', topic.name, record, count)
    } catch (cause) {
      const message = `Cannot produce to topic ${topic.name}: the partitioner failed (${messageOf(cause)}).`
      return delivery.onFailed(index, new OdradekError('INVALID_ARGUMENT', message, { cause }), 'no', true)
    }
    partition ??= this.stickyPartition(topic, count, sizeBytes)
    if (!(partition >= 0 && partition < count)) {
      const message = `Cannot produce to topic ${topic.name}: ${noPartition(partition, count)}.`
      return delivery.onFailed(index, new AdminError('UNKNOWN_TOPIC_OR_PARTITION', message), 'no', true)
    }
    if (record.isDeadLetter === true) topic.takesCopies = true
    const queue = (topic.queues[partition] ??= new PartitionQueue(topic, partition))
    if (queue.batches.length === 0) this.active.add(queue)
    queue.append(record, sizeBytes, timestamp, delivery, index)
  }

  private stickyPartition(topic: TopicState, count: number, sizeBytes: number): number {
    if (topic.stickyBytes >= stickyBytesMax || topic.stickyPartition >= count || !this.isAvailable(topic, topic.stickyPartition)) {
      let partition = (topic.stickyPartition + 1) % count
      for (let tried = 0; tried < count && !this.isAvailable(topic, partition); tried += 1) partition = (partition + 1) % count
      topic.stickyPartition = partition
      topic.stickyBytes = 0
    }
    topic.stickyBytes += sizeBytes
    return topic.stickyPartition
  }

  private isAvailable({ name, queues }: TopicState, partition: number): boolean {
    const queue = queues[partition]
    const isFailing = queue !== undefined && queue.lastError !== null && queue.batches.length > 0
    return !isFailing && (this.view.topic(name)?.leaders[partition]?.id ?? -1) >= 0
  }

  /** All sending and all bookkeeping happen here, once per event-loop iteration with news. */
  private pump(): void {
    const now = this.clock.mono()
    if (hasCode(this.view.failure, 'CANCELLED')) this.close()
    this.isPumpDue = false
    for (const topic of this.replaced.values()) this.maybePlaceAgain(topic)
    this.admitWaiting()
    this.isViewStale = null
    this.dropFailedRecords(now)
    const { byLeader, wakeAt } = this.planSends(now)
    this.maybeRequestId()
    // A partition without a leader may just have failed records, and thereby cancelled others. The next iteration drops those first.
    if (!this.isSweepDue) for (const [leader, ready] of byLeader) this.sendTo(leader, ready, now)
    for (const queue of this.active) if (queue.batches.length === 0) this.active.delete(queue)
    this.notifyWaiters()
    this.setTimer(Math.min(wakeAt, this.sweepAt), now)
  }

  /** A failed record can cancel others, which must then not be sent. This therefore repeats until no record fails. */
  private dropFailedRecords(now: Millis): void {
    do {
      if (this.isSweepDue || now >= this.sweepAt) this.sweep(null)
      for (const queue of this.active) queue.dropFailed(this.identity)
    } while (this.isSweepDue)
  }

  /** Finds the queues that may send now, and starts the lookups of missing leaders. */
  private planSends(now: Millis): SendPlan {
    const byLeader = new Map<NodeId, ReadyQueue[]>()
    let wakeAt = NEVER
    for (const queue of this.active) {
      if (queue.batches.length === 0 || this.replaced.has(queue.topic)) continue
      if (this.transaction === null && queue.isExhausted(this.identity)) this.identity = null
      const { id, epoch, errorCode } = this.view.leaderOf(queue)
      const route = `${this.view.topic(queue.topic)?.id} ${id} ${epoch}`
      const situation = classifyQueue({ now, hasLeader: id >= 0, retryAt: queue.readyAt(route), throttledUntil: this.throttleEnd(id) })
      switch (situation.type) {
        case 'delayed':
          wakeAt = Math.min(wakeAt, situation.until)
          break
        case 'leaderless':
          this.onNoLeader(queue, route, errorCode, now)
          wakeAt = Math.min(wakeAt, queue.readyAt(route))
          break
        case 'ready':
          if (this.transaction?.includes(queue) !== false) byLeader.getOrInsert(id, []).push({ queue, route })
          break
        default:
          unreachable(situation)
      }
    }
    return { byLeader, wakeAt }
  }

  private throttleEnd(broker: NodeId): Millis {
    return this.brokers.get(broker)?.throttledUntil ?? -Infinity
  }

  private maybeRequestId(): void {
    // A transactional producer gets its identity from its owner.
    if (this.transaction !== null) return
    if (this.identity !== null || this.isRequestingId) return
    if (!this.isIdle()) void this.requestId()
  }

  private notifyWaiters(): void {
    if (this.waiting.length > 0) {
      // With an empty buffer, no response will start the iteration that admits these records.
      if (this.active.size === 0 && this.unplacedBytes === 0) this.wake()
      return
    }
    if (this.bufferWaits.length > 0) for (const resolve of this.bufferWaits.splice(0)) resolve()
    if (this.isIdle()) this.onIdle()
  }

  private admitWaiting(): void {
    this.usedBytes = this.unplacedBytes
    for (const queue of this.active) this.usedBytes += queue.sizeBytes
    let count = 0
    for (const { topic, record, sizeBytes, timestamp, delivery, index } of this.waiting) {
      if (!this.hasCapacity(sizeBytes)) break
      count += 1
      this.admit(topic, record, sizeBytes, timestamp, delivery, index)
    }
    if (count > 0) this.waiting = this.waiting.slice(count)
  }

  private isIdle(): boolean {
    if (this.waiting.length > 0 || this.unplacedBytes > 0) return false
    for (const { batches } of this.active) if (batches.some((it) => it.pendingCount > 0)) return false
    return true
  }

  private onIdle(): void {
    this.sweepAt = NEVER
    if (this.flushes.length === 0) return
    // A TopicWriter is never closed, and the early timer would keep its process alive.
    this.timer?.handle.cancel()
    this.timer = null
    for (const resolve of this.flushes.splice(0)) resolve()
  }

  /** An early timer is kept, because it costs less than a new one for each call. */
  private setTimer(at: Millis, now: Millis): void {
    if (at >= (this.timer?.at ?? NEVER) && this.closed === null) return
    this.timer?.handle.cancel()
    const onTime = (): void => {
      this.timer = null
      this.wake()
    }
    this.timer = this.closed === null ? { at, handle: this.clock.after(at - now, onTime) } : null
  }

  /** Fails the records that are cancelled or overdue; with a `cause`, all records. */
  private sweep(cause: OdradekError | null): void {
    const now = this.clock.mono()
    let nextDeadline = NEVER
    this.isSweepDue = false
    const reasonFor = (delivery: Delivery, isSent: boolean, notBefore: Millis, timeout: () => AdminError): OdradekError | null => {
      const deadline = Math.max(delivery.deadline, notBefore)
      const reason = cause ?? (isSent && delivery.awaitsSentRecords ? null : delivery.cancellation) ?? (deadline <= now ? timeout() : null)
      if (reason === null) nextDeadline = Math.min(nextDeadline, deadline)
      return reason
    }
    const keepWaiting = (all: readonly UnplacedRecord[], timeout: () => AdminError): UnplacedRecord[] =>
      all.filter(({ delivery, index }) => {
        const reason = reasonFor(delivery, false, -Infinity, timeout)
        if (reason !== null) delivery.onFailed(index, reason, 'no', false)
        return reason === null
      })
    const timedOut = (reason: string): AdminError => new AdminError('REQUEST_TIMED_OUT', `Cannot produce within the timeout: ${reason}.`)
    const isThrottled = (until: Millis): boolean => now - until < this.sendTimeoutMs / attemptsPerTimeout
    for (const queue of this.active) {
      const throttledUntil = this.throttleEnd(this.view.leaderOf(queue).id)
      const progressAt = queue.lastError === null ? Math.max(queue.acknowledgedAt, throttledUntil) : queue.acknowledgedAt
      const notBefore = this.options.extendsTimeouts === true ? progressAt + this.sendTimeoutMs : -Infinity
      let overQuota: AdminError | undefined
      const timeout = (): AdminError =>
        queue.lastError === null && isThrottled(throttledUntil)
          ? (overQuota ??= timedOut(`the records for ${partitionName(queue.topic, queue.partition)} exceed ${quotaName}`))
          : (queue.lastError ??= this.idError ?? queue.errorOf(this.withoutResponse(queue)))
      for (const batch of queue.batches) {
        batch.deliveries.forEach((delivery, at) => {
          const reason = delivery && reasonFor(delivery, batch.isInFlight || batch.isInDoubt, notBefore, timeout)
          if (reason !== null) batch.fail(at, reason)
        })
      }
    }
    this.unplacedBytes = 0
    for (const topic of this.topics.values()) {
      topic.unplaced = keepWaiting(topic.unplaced, () => (topic.lastError ??= timedOut(`no broker has described topic ${topic.name}`)))
      for (const { sizeBytes } of topic.unplaced) this.unplacedBytes += sizeBytes + recordPrefixBytesMax
    }
    let full: AdminError | undefined
    const quota = isThrottled(this.throttledUntil) ? `, which exceed ${quotaName}` : ''
    this.waiting = keepWaiting(this.waiting, () => (full ??= timedOut(`the buffer is full of unacknowledged records${quota}`)))
    this.sweepAt = Math.max(nextDeadline, now + sweepIntervalMsMin)
    // The failed records have freed a part of the buffer.
    if (this.waiting.length > 0) this.wake()
  }

  private onNoLeader(queue: PartitionQueue, route: string, errorCode: number, now: Millis): void {
    const error = (errorCode === ErrorCode.NETWORK_EXCEPTION ? this.view.failure : null) ?? queue.errorOf({ errorCode })
    const since = (queue.leaderlessSince ??= now)
    // All partitions share the requests, and the latest one to lose its leader sets their pace.
    const nextRequestAt = (): Millis => this.leadersRequestedAt + lookupPauseMs(this.leadersRequestedAt - since)
    const topic = this.topics.get(queue.topic)
    if (topic !== undefined && this.view.topic(topic.name)?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) {
      if (!topic.isLookingUp) void this.lookUp(topic)
      return queue.backOff(route, error, now, lookupPauseMs(now - since))
    }
    if (now >= nextRequestAt()) {
      this.leadersRequestedAt = now
      this.view.invalidate()
    }
    queue.backOff(route, error, now, Math.ceil(nextRequestAt() - now))
    if (isRetriable(errorCode)) this.options.onRetry?.(error)
    else this.failUnsent(queue, error)
  }

  private failUnsent(queue: PartitionQueue, error: AdminError): void {
    for (const batch of queue.batches) if (!batch.isInFlight) batch.failAll(error)
    this.wake()
  }

  private sendTo(leader: NodeId, ready: readonly ReadyQueue[], now: Millis): void {
    const broker = this.brokers.get(leader) ?? { inFlight: 0, throttledUntil: -Infinity }
    this.brokers.set(leader, broker)
    for (let next = 0; broker.inFlight < inFlightMax;) {
      const sent: Sent[] = []
      for (let [tried, bytes] = [0, 0]; tried < ready.length && bytes < requestBytesMax; tried += 1) {
        const candidate = ready[next++ % ready.length]
        const batch = candidate?.queue.take(candidate.route, this.identity, now, bytes === 0 ? Infinity : requestBytesMax - bytes) ?? null
        if (candidate === undefined || batch === null) continue
        sent.push({ queue: candidate.queue, batch })
        bytes += (batch.sealed?.length ?? 0) + candidate.queue.topic.length + batchOverheadBytes
        this.active.delete(candidate.queue)
        this.active.add(candidate.queue)
      }
      if (sent.length === 0) return
      broker.inFlight += 1
      this.request(leader, sent, broker)
        .then((outcomeOf) => {
          broker.inFlight -= 1
          for (const it of sent) this.onOutcome(it, outcomeOf(it.queue))
          this.wake()
        })
        .catch((error: unknown) => this.onDefect(error))
    }
  }

  private async request(
    leader: NodeId,
    sent: readonly Sent[],
    broker: { throttledUntil: Millis },
  ): Promise<(at: TopicPartition) => Outcome> {
    const { view, transaction } = this
    const topicData = [...Map.groupBy(sent, (it) => it.queue.topic)].map(([name, own]) => ({
      name,
      topicId: realId(view.topic(name)?.id),
      partitionData: own.map(({ queue, batch }) => ({ index: queue.partition, records: batch.sealed })),
    }))
    const timeoutMs = Math.ceil(Math.min(view.client.options.timeoutMs, this.sendTimeoutMs / attemptsPerTimeout))
    const transactionalId = transaction?.transactionalId ?? null
    const body = { transactionalId, acks: -1, timeoutMs: Math.ceil(timeoutMs * brokerTimeoutShare), topicData }
    // An older broker, or a site that redirects its clients, may name no topic ids.
    const lacksId = topicData.some((it) => it.topicId === '')
    const versionMax = Math.min(transaction?.produceVersionMax() ?? Infinity, lacksId ? produceByNameMax : clientApis.produce.versionMax)
    let isUnsent = true
    const beforeWrite = (): boolean => {
      if (sent.some((it) => it.batch.isWithdrawn)) return false
      for (const { batch } of sent) batch.isWritten = true
      isUnsent = false
      return true
    }
    try {
      const partitions = sent.map((it) => it.queue)
      const { responses, throttleTimeMs, nodeEndpoints } = await view.toLeader(leader, partitions, clientApis.produce, body, {
        connection: transactionalId === null ? 'produce' : (this.options.connection ?? 'transactions'),
        timeoutMs,
        versionMax,
        beforeWrite,
      })
      if (throttleTimeMs > 0) this.onThrottled(leader, broker, throttleTimeMs)
      const outcomes = new Map<string, Outcome>()
      for (const { name, topicId, partitionResponses } of responses) {
        const topic = name || (topicData.find((it) => it.topicId === topicId)?.name ?? '')
        for (const it of partitionResponses) {
          outcomes.set(partitionName(topic, it.index), refusedCodecCodes.has(it.errorCode) ? this.onRefusedCodec(sent, it) : it)
          if (it.errorCode === ErrorCode.NONE || it.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS || !isRetriable(it.errorCode)) continue
          if (!view.onLeaderHint({ topic, partition: it.index }, it.currentLeader, nodeEndpoints)) view.invalidate()
        }
      }
      return (at) => outcomes.get(partitionName(at.topic, at.partition)) ?? { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR }
    } catch (error) {
      return (at) => ({ ...this.withoutResponse(at), isUnsent, ...(!isRetriableError(error) && { error: asAdminError(error) }) })
    }
  }

  private withoutResponse(at: TopicPartition): Outcome {
    return { errorCode: ErrorCode.NETWORK_EXCEPTION, cause: this.view.unavailabilityOf(at, ErrorCode.NETWORK_EXCEPTION) }
  }

  /** A broker may refuse the whole request for one compressed batch. */
  private onRefusedCodec(sent: readonly Sent[], outcome: Outcome): Outcome {
    const { codec = 'none' } = this.options
    if (!sent.some((it) => it.batch.isCompressed)) return outcome
    // Without a codec, only a copy that is too large is compressed.
    if (codec === 'none') return { ...outcome, errorCode: ErrorCode.MESSAGE_TOO_LARGE }
    return { ...outcome, errorMessage: `the broker refuses the compression ${codec}; choose none, or another codec` }
  }

  private onThrottled(id: NodeId, broker: { throttledUntil: Millis }, throttleMs: Millis): void {
    const now = this.clock.mono()
    broker.throttledUntil = now + throttleMs
    this.throttledMs += Math.max(0, broker.throttledUntil - Math.max(now, this.throttledUntil))
    this.throttledUntil = Math.max(this.throttledUntil, broker.throttledUntil)
    this.options.onThrottled?.(id, throttleMs)
  }

  private onOutcome({ queue, batch }: Sent, received: Outcome): void {
    const outcome = this.transaction !== null && batch.pendingCount > 0 ? this.transaction.onOutcome(queue.identity, received) : received
    const before = queue.lastError
    // A record whose cancellation had to wait for this outcome may be free now.
    if (!queue.onOutcome(batch, outcome, this.clock.mono()) && this.options.extendsTimeouts === true) this.isSweepDue = true
    if (queue.lastError !== null && queue.lastError !== before) this.options.onRetry?.(queue.lastError)
  }

  private async requestId(): Promise<void> {
    const { view } = this
    this.isRequestingId = true
    try {
      for (let retries = 0; this.identity === null && !this.isIdle(); retries += 1) {
        try {
          const refusal = unsupported(view, { send: true, zstd: this.options.codec === 'zstd' })
          if (refusal !== null) throw refusal
          const response = await view.toAny(
            clientApis.initProducerId,
            { transactionalId: null, transactionTimeoutMs: 0 },
            { versionMax: 5 },
          )
          checkProducerId(response.errorCode)
          this.identity = response
        } catch (error) {
          if (!isRetriableError(error)) throw error
          this.options.onRetry?.((this.idError = error))
          view.invalidate()
          await view.client.sleep(backoffMs(lookupBackoff, retries))
        }
      }
    } catch (error) {
      this.failAll(asAdminError(error))
    }
    this.idError = null
    this.isRequestingId = false
    this.wake()
  }
}
