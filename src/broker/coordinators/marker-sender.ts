import { type Backoff, backoffMs } from '../../base/backoff.ts'
import type { ContainedErrors } from '../../base/containment.ts'
import { LogRateLimiter } from '../../base/log-rate-limiter.ts'
import type { Clock, Log } from '../../base/ports.ts'
import { type Epoch, type Millis, NEVER, NO_NODE, type NodeId, partitionName } from '../../base/units.ts'
import { PeerError } from '../../network/client/peer.ts'
import { printable } from '../../base/log-text.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponseDraft } from '../../protocol/messages/write-txn-markers.ts'
import type { PreparedTransaction } from '../../coordinators/transactions/commands.ts'
import { connectionsPerBrokerMax } from '../channels/broker-channel.ts'
import type { Sleeper, WakeQueue } from '../scheduling/wake-queue.ts'
import { batchesOf, markerResults, type MarkerSource, markersRequest, type MarkerTarget } from './marker-batches.ts'

export interface MarkerSenderDeps {
  readonly brokerId: NodeId
  readonly clock: Clock
  readonly log: Log
  readonly containedErrors: ContainedErrors
  readonly wakeQueue: WakeQueue
  /** The partition in the current metadata; undefined if its topic is deleted. */
  partition(topic: string, partition: number): Leadership | undefined
  /** Sends WriteTxnMarkers to a broker, which may be this one. Rejects with PeerError. */
  write(brokerId: NodeId, request: WriteTxnMarkersRequest): Promise<WriteTxnMarkersResponseDraft>
}

interface Leadership {
  readonly leader: NodeId
  readonly leaderEpoch: Epoch
}

/** One tenure of the coordinator of one partition of `__transaction_state`. */
export interface MarkerOwner {
  readonly coordinatorEpoch: Epoch
  /** Called once for each transaction, when all its partitions have their marker, have refused it as outdated, or are deleted. */
  onWritten(transaction: PreparedTransaction, wasRefused: boolean): void
}

interface Job extends MarkerSource {
  readonly owner: MarkerOwner
  readonly startedAt: Millis
  /** The markers without an acknowledgement. */
  readonly markers: Set<Marker>
  /** A partition has seen a later transaction of the producer. */
  wasRefused: boolean
}

interface Marker extends MarkerTarget {
  readonly source: Job
  /** The request that carries the marker now. The response to any other request is ignored. */
  request: Request | null
  /** The leadership at the latest attempt. */
  leadership: Leadership | null
  failures: number
  retryAt: Millis
  lastError: string | null
}

interface Request {
  readonly brokerId: NodeId
  readonly markers: readonly Marker[]
  readonly sentAt: Millis
  /** The request is overdue, or it was sent for a slow partition. */
  isSlow: boolean
}

/** The requests in flight to one other broker. */
interface Destination {
  readonly requests: Set<Request>
  /** The partitions of overdue requests, until one of their markers is acknowledged. */
  readonly slowPartitions: Set<string>
}

/** The limit on requests in flight to one broker, not counting slow ones. Further markers wait and form larger batches. */
const requestsPerBrokerMax = 8
/** A request without a response for this long is slow. */
const slowRequestMs: Millis = 250
const retryBackoff: Backoff = { firstMs: 5, maxMs: 500 }
/** A transaction that has waited this long for its markers is logged. The warning repeats at the same interval. */
const stuckWarningMs: Millis = 30_000

/**
 * Writes the markers of prepared transactions to the leaders of their partitions (Kafka's TransactionMarkerChannelManager).
 *
 *   queued    -> in flight  the partition has a leader, and the broker has a free request
 *   queued    -> done       the topic is deleted
 *   queued    -> waiting    the partition has no leader
 *   in flight -> done       acknowledged, or refused because the partition has seen a later transaction
 *   in flight -> waiting    a retriable error, or no response
 *   in flight -> queued     another broker has become the leader
 *   waiting   -> queued     the backoff has passed, or the leader or leader epoch has changed
 *
 *  1. A marker in flight is resent only after a leader change, however slow its response. Before transaction version 2, the earlier copy
 *     could arrive late and end the producer's next transaction.
 *  2. TRANSACTION_COORDINATOR_FENCED, or `cancel`, drops all markers of the transaction. It stays prepared, and the next coordinator
 *     sends them.
 *  3. Markers for a slow partition go in requests of their own, one at a time, so other partitions keep their connections.
 *  4. Memory is one entry for each partition of a prepared transaction, and a transactional id has at most one such transaction.
 */
export class MarkerSender implements Sleeper {
  private readonly deps: MarkerSenderDeps
  private readonly jobs = new Set<Job>()
  private readonly queued = new Set<Marker>()
  private readonly waiting = new Set<Marker>()
  private readonly destinations = new Map<NodeId, Destination>()
  private isFlushScheduled = false
  private hasNewMetadata = false
  private nextCheck: Millis = NEVER
  private readonly logLimiter = new LogRateLimiter(stuckWarningMs)

  constructor(deps: MarkerSenderDeps) {
    this.deps = deps
  }

  send(owner: MarkerOwner, transaction: PreparedTransaction): void {
    const now = this.deps.clock.mono()
    const source: Job = {
      owner,
      transaction,
      coordinatorEpoch: owner.coordinatorEpoch,
      startedAt: now,
      markers: new Set(),
      wasRefused: false,
    }
    for (const { topic, partitions } of transaction.topics) {
      for (const partition of partitions) {
        const name = partitionName(topic, partition)
        const marker = { source, topic, partition, name, request: null, leadership: null, failures: 0, retryAt: NEVER, lastError: null }
        source.markers.add(marker)
        this.queued.add(marker)
      }
    }
    this.jobs.add(source)
    if (source.markers.size === 0) return this.deps.clock.endOfIteration(() => this.completeIfWritten(source))
    this.checkBy(now + slowRequestMs)
    this.scheduleFlush()
  }

  /** Drops the owner's transactions. Requests in flight continue, but their responses are ignored. */
  cancel(owner: MarkerOwner): void {
    for (const job of this.jobs) if (job.owner === owner) this.drop(job)
  }

  onMetadata(): void {
    if (this.jobs.size === 0) return
    this.hasNewMetadata = true
    this.scheduleFlush()
  }

  /** The names of the partitions that have not acknowledged the id's marker; undefined unless its markers are being sent. */
  unmarkedPartitions(transactionalId: string): ReadonlySet<string> | undefined {
    for (const { transaction, markers } of this.jobs)
      if (transaction.transactionalId === transactionalId) return new Set(Array.from(markers, (it) => it.name))
    return undefined
  }

  /** The number of transactions that wait for markers. */
  get size(): number {
    return this.jobs.size
  }

  wakeAt(): Millis {
    return this.nextCheck
  }

  wake(now: Millis): void {
    this.nextCheck = this.jobs.size === 0 ? NEVER : now + slowRequestMs
    for (const marker of this.waiting) {
      if (marker.retryAt <= now) this.requeue(marker)
      else this.nextCheck = Math.min(this.nextCheck, marker.retryAt)
    }
    for (const { requests, slowPartitions } of this.destinations.values()) {
      for (const request of requests) {
        if (request.isSlow || now - request.sentAt < slowRequestMs) continue
        request.isSlow = true
        for (const { name } of request.markers) slowPartitions.add(name)
      }
    }
    this.warnIfStuck(now)
    if (this.queued.size > 0) this.scheduleFlush()
  }

  private checkBy(at: Millis): void {
    this.nextCheck = Math.min(this.nextCheck, at)
    this.deps.wakeQueue.schedule(this)
  }

  private scheduleFlush(): void {
    if (this.isFlushScheduled) return
    this.isFlushScheduled = true
    this.deps.clock.endOfIteration(() => this.flush())
  }

  private flush(): void {
    this.isFlushScheduled = false
    if (this.hasNewMetadata) this.followLeaders()
    const leaderOf = (marker: Marker): NodeId | undefined => this.deps.partition(marker.topic, marker.partition)?.leader
    for (const [leader, markers] of Map.groupBy(this.queued, leaderOf)) {
      if (leader === undefined) for (const marker of markers) this.acknowledge(marker)
      else if (leader === NO_NODE) for (const marker of markers) this.waitForLeader(marker)
      else if (leader === this.deps.brokerId)
        for (const own of Map.groupBy(markers, (it) => it.source).values()) this.start(leader, own, false)
      else this.sendTo(leader, markers)
    }
  }

  private followLeaders(): void {
    this.hasNewMetadata = false
    for (const { markers } of this.jobs) {
      for (const marker of markers) {
        const current = this.deps.partition(marker.topic, marker.partition)
        const isSameLeader = current?.leader === marker.leadership?.leader
        const isSameEpoch = current?.leaderEpoch === marker.leadership?.leaderEpoch
        if (current !== undefined && isSameLeader && (isSameEpoch || marker.request !== null)) continue
        marker.failures = 0
        this.requeue(marker)
      }
    }
  }

  private sendTo(brokerId: NodeId, markers: readonly Marker[]): void {
    const { requests, slowPartitions } = this.destinationOf(brokerId)
    const slowRequests = [...requests].filter((it) => it.isSlow)
    const free = Math.min(requestsPerBrokerMax - (requests.size - slowRequests.length), connectionsPerBrokerMax - requests.size)
    const slow = markers.filter((it) => slowPartitions.has(it.name))
    const others = slow.length === 0 ? markers : markers.filter((it) => !slowPartitions.has(it.name))
    if (free > 0) for (const batch of batchesOf(others, free)) this.start(brokerId, batch, false)
    for (const [name, own] of Map.groupBy(slow, (it) => it.name)) {
      if (requests.size >= connectionsPerBrokerMax - requestsPerBrokerMax) return
      if (!slowRequests.some((request) => request.markers.every((it) => it.name === name))) this.start(brokerId, own, true)
    }
  }

  private destinationOf(brokerId: NodeId): Destination {
    const destination = this.destinations.get(brokerId) ?? { requests: new Set(), slowPartitions: new Set() }
    this.destinations.set(brokerId, destination)
    return destination
  }

  private start(brokerId: NodeId, candidates: readonly Marker[], isSlow: boolean): void {
    // An earlier step of this flush may have cancelled a transaction.
    const markers = candidates.filter((it) => this.queued.delete(it))
    if (markers.length === 0) return
    const request = { brokerId, markers, sentAt: this.deps.clock.mono(), isSlow }
    for (const marker of markers) {
      marker.request = request
      marker.leadership = this.leadershipOf(marker)
    }
    this.destinationOf(brokerId).requests.add(request)
    void this.complete(request)
  }

  private async complete(request: Request): Promise<void> {
    const { brokerId, markers } = request
    const resultOf = await this.resultsOf(request)
    const { requests, slowPartitions } = this.destinationOf(brokerId)
    for (const marker of markers) {
      const result = resultOf(marker)
      if (result === ErrorCode.NONE) slowPartitions.delete(marker.name)
      if (marker.request === request) this.onResult(marker, result)
    }
    requests.delete(request)
    if (requests.size === 0) this.destinations.delete(brokerId)
    if (this.queued.size > 0) this.scheduleFlush()
  }

  /** A result is an error code, or the reason why there is none. */
  private async resultsOf({ brokerId, markers }: Request): Promise<(marker: Marker) => number | string> {
    try {
      const codeOf = markerResults(await this.deps.write(brokerId, markersRequest(markers)))
      return (marker) => codeOf(marker) ?? 'the response omits the partition'
    } catch (error) {
      if (error instanceof PeerError) return () => error.message
      this.deps.containedErrors.report('coordinator', `Failed to send transaction markers to broker ${brokerId}; retrying`, error)
      return () => 'an unexpected error'
    }
  }

  /** TransactionMarkerRequestCompletionHandler, except for INVALID_PRODUCER_EPOCH, and that an error which makes Kafka throw is retried. */
  private onResult(marker: Marker, result: number | string): void {
    marker.request = null
    switch (result) {
      case ErrorCode.NONE:
      // A partition that cannot store markers has no transactional records either.
      case ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT:
      case ErrorCode.UNSUPPORTED_VERSION:
        return this.acknowledge(marker)
      case ErrorCode.INVALID_PRODUCER_EPOCH:
        return this.onOutdated(marker)
      case ErrorCode.TRANSACTION_COORDINATOR_FENCED:
        return this.onFenced(marker, errorName(result))
      default:
        return this.backOff(marker, typeof result === 'string' ? result : errorName(result))
    }
  }

  private acknowledge(marker: Marker): void {
    this.queued.delete(marker)
    marker.source.markers.delete(marker)
    this.completeIfWritten(marker.source)
  }

  private completeIfWritten(job: Job): void {
    if (job.markers.size === 0 && this.jobs.delete(job)) job.owner.onWritten(job.transaction, job.wasRefused)
  }

  /** A later transaction begins only after this one is complete. So the coordinator's log has lost records, or it has been replaced. */
  private onOutdated(marker: Marker): void {
    marker.source.wasRefused = true
    this.deps.log.write(
      'warn',
      'transaction-marker-fenced',
      `Partition ${marker.name} refused ${idOf(marker.source)}'s transaction marker with error INVALID_PRODUCER_EPOCH, because it may end a ` +
        'later transaction. Unless another broker has become the coordinator, any open transaction of that producer will be aborted.',
    )
    this.acknowledge(marker)
  }

  private onFenced({ source, name }: Marker, error: string): void {
    this.drop(source)
    this.deps.log.write(
      'warn',
      'transaction-marker-fenced',
      `Sending ${idOf(source)}'s transaction marker for partition ${name} has permanently failed with error ${error} in coordinator epoch ` +
        `${source.coordinatorEpoch}. This is normal after a change of coordinator. If the transaction stays prepared, move the leadership of ` +
        'its partition of __transaction_state.',
    )
  }

  private drop(job: Job): void {
    this.jobs.delete(job)
    for (const marker of job.markers) {
      marker.request = null
      this.queued.delete(marker)
      this.waiting.delete(marker)
    }
  }

  private backOff(marker: Marker, error: string): void {
    marker.lastError = error
    if (this.leadershipOf(marker)?.leaderEpoch !== marker.leadership?.leaderEpoch) return this.requeue(marker)
    marker.retryAt = this.deps.clock.mono() + backoffMs(retryBackoff, marker.failures)
    marker.failures += 1
    this.waiting.add(marker)
    this.checkBy(marker.retryAt)
  }

  private waitForLeader(marker: Marker): void {
    if (!this.queued.delete(marker)) return
    marker.leadership = this.leadershipOf(marker)
    marker.lastError = 'the partition has no leader'
    marker.retryAt = NEVER
    this.waiting.add(marker)
  }

  private requeue(marker: Marker): void {
    marker.request = null
    this.waiting.delete(marker)
    this.queued.add(marker)
  }

  private leadershipOf({ topic, partition }: Marker): Leadership | null {
    const current = this.deps.partition(topic, partition)
    return current === undefined ? null : { leader: current.leader, leaderEpoch: current.leaderEpoch }
  }

  private warnIfStuck(now: Millis): void {
    const [oldest] = this.jobs
    const [marker] = oldest?.markers ?? []
    if (oldest === undefined || marker === undefined || now - oldest.startedAt < stuckWarningMs || !this.logLimiter.admit(now)) return
    const count = [...this.jobs].filter((it) => now - it.startedAt >= stuckWarningMs).length
    this.deps.log.write(
      'warn',
      'transaction-markers-stuck',
      `${count} transaction(s) cannot complete. ${idOf(oldest)} has waited ${Math.round((now - oldest.startedAt) / 1000)} s for its transaction ` +
        `marker on ${marker.name} (${marker.lastError ?? 'no response'}). Restore that partition's leader and ISR; retries continue.`,
    )
  }
}

function idOf({ transaction }: Job): string {
  return printable(transaction.transactionalId)
}
