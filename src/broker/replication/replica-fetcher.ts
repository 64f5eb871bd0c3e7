import { backoffMs } from '../../base/backoff.ts'
import type { Borrowed, BorrowedBytes } from '../../base/borrowed.ts'
import { assert } from '../../base/assert.ts'
import { NEVER, type Epoch, type Millis, type NodeId, type Offset, type Timestamp, type Uuid } from '../../base/units.ts'
import { arrivalTimeField } from '../../protocol/arrival-time.ts'
import { type CompactionState, compactionStateField } from '../../protocol/compaction-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequestDraft, FetchResponse } from '../../protocol/messages/fetch.ts'
import { ClientFetchSession } from './client-fetch-session.ts'
import { FetchedPartition } from './fetched-partition.ts'

export interface ReplicaFetcherOptions {
  readonly replicaId: NodeId
  /** `replica.fetch.wait.max.ms` */
  readonly maxWaitMs: Millis
  /**
   * The longer maximum wait of an idle fetcher, used after an empty response. The normal wait comes first, because it delivers the high
   * watermark, which the follower needs if it becomes leader. After that, frequent fetches only wake both ends.
   */
  readonly idleWaitMs: Millis
  /** `replica.fetch.min.bytes` */
  readonly minBytes: number
  /** `replica.fetch.response.max.bytes` */
  readonly maxBytes: number
  /** `replica.fetch.max.bytes`, per partition */
  readonly partitionMaxBytes: number
  /** `replica.fetch.backoff.ms`: after a failed request, and for a partition after an error. See `backoffMs`. */
  readonly retryBackoffMs: Millis
  /** The delays of a partition's first retries after UNKNOWN_LEADER_EPOCH, before `retryBackoffMs` applies. */
  readonly epochRetriesMs?: readonly Millis[]
  /** Never sends a second request. One that crosses the first response makes the leader send the same records again. */
  readonly isSequential?: boolean
  /**
   * Limits the new, the delayed and the repeated partitions of a request, each to this number; unlimited if absent. The leader handles a
   * request without yielding, so tens of thousands would delay its heartbeats until it is fenced.
   */
  readonly additionsMax?: number
}

/** The position of the local log, which the next fetch acknowledges. */
export interface LogPosition {
  readonly logEndOffset: Offset
  readonly logStartOffset: Offset
  /** The last epoch in the leader epoch cache; -1 if the cache is empty. */
  readonly lastEpoch: Epoch
  /** Set while the log is an incomplete copy of a compacted log. */
  readonly compaction?: CompactionState | undefined
}

export interface PartitionToFetch extends LogPosition {
  readonly topicId: Uuid
  readonly partition: number
  readonly leaderEpoch: Epoch
}

interface WithCompactionState {
  /** The leader's compaction state. Kafka never sends it. */
  readonly compaction?: CompactionState
}

interface OnPartition {
  readonly topicId: Uuid
  readonly partition: number
  /** The leader epoch of the request. The action is obsolete once the partition is in another epoch. */
  readonly leaderEpoch: Epoch
}

/**
 * Work for the driver on one partition. After `append`, `truncate`, `truncateTo` and `startAt` it must call `positioned` or `failed`, and
 * after `askLeaderOffsets` it must call `leaderOffsets`. No request is sent until then. If the new position is not yet durable, the driver
 * calls `flushing` first and `positioned` later.
 */
export type FetchAction<Bytes extends BorrowedBytes = BorrowedBytes> =
  /**
   * Append complete batches at the log end, and stop before a batch whose partition leader epoch is above `leaderEpoch` (KAFKA-18723). Then
   * proceed as for `advance`.
   */
  | (OnPartition &
      WithCompactionState & {
        readonly type: 'append'
        readonly records: Bytes
        readonly highWatermark: Offset
        readonly logStartOffset: Offset
        /** When the records arrived in the partition. The leader leaves it out for recent records. */
        readonly arrivedAt?: Timestamp
      })
  /** There are no records. Apply the leader's high watermark and log start offset. */
  | (OnPartition & { readonly type: 'advance'; readonly highWatermark: Offset; readonly logStartOffset: Offset })
  /**
   * The logs diverge. `epoch` is the leader's largest epoch that is at most the follower's last, and it ends at `endOffset`. See
   * `truncationOffset`. With `compaction`, compaction is the cause, and the follower must start over.
   */
  | (OnPartition & WithCompactionState & { readonly type: 'truncate'; readonly epoch: Epoch; readonly endOffset: Offset })
  /** The leader's log ends before the local log, and the epochs show no divergence. Only an unclean election causes this. */
  | (OnPartition & { readonly type: 'truncateTo'; readonly offset: Offset })
  /** The leader has deleted the records that the follower needs. Drop the whole log and restart at the leader's log start offset. */
  | (OnPartition & { readonly type: 'startAt'; readonly offset: Offset })
  /** Request the leader's log start and end offsets with ListOffsets, as a replica. */
  | (OnPartition & { readonly type: 'askLeaderOffsets' })
  /**
   * The leader returned an error. The partition is retried after a backoff or, if fenced, in its next leader epoch. For logging and
   * metrics.
   */
  | (OnPartition & { readonly type: 'refused'; readonly error: number; readonly waitsForMetadata: boolean })

/**
 * Fetches all partitions that this broker follows from one leader, in one incremental fetch session (KIP-227). A request lists only
 * partitions whose position changed, and a response only those with changes, so idle partitions cost nothing.
 *
 * Partition states:
 *   ready --append, truncate, …--> busy --positioned--> ready
 *   busy --flushing--> flushing --positioned--> ready
 *   ready, busy or flushing --throttle--> throttled --positioned--> ready
 *   ready --retriable error, or follow() that must wait--> delayed --timeout--> ready
 *   delayed --suspend--> delayed, until the given time or `positioned`
 *   ready --FENCED_LEADER_EPOCH--> fenced --follow() with a higher epoch--> ready
 *
 * Usually one request is in flight. While it waits at the leader, a second may carry newly added partitions, so that a newly elected leader
 * learns its followers' offsets without waiting for the long poll.
 *
 * A Kafka leader reads a connection's next request only after it has responded, so nothing can end its long poll. The fetcher then behaves
 * like Kafka's: it has one request in flight, never uses the idle wait, and waits for an fsync before it fetches again.
 */
export class ReplicaFetcher {
  isLeaderKafka = false
  private readonly options: ReplicaFetcherOptions
  private readonly session = new ClientFetchSession()
  private readonly topics = new Map<Uuid, Map<number, FetchedPartition>>()
  private busy = 0
  private readonly delayed = new Set<FetchedPartition>()
  /** No delayed partition is ready before this time. */
  private nextReadyAt: Millis = NEVER
  /** Consecutive failed requests. */
  private failures = 0
  private readonly flushingPartitions = new Set<FetchedPartition>()
  /** While a partition is flushing, no request is sent before this time. */
  private heldBackUntil: Millis = -Infinity
  private fenced = 0
  private throttled = 0
  private count = 0
  /** The number of the last request that received a response. */
  private lastCompleted = 0
  /** The last response was empty. */
  private isIdle = false
  /** No request is sent before this time. */
  private pausedUntil: Millis = -Infinity
  /** The index at which the next call of `repeat` continues. */
  private repeatFrom = 0

  constructor(options: ReplicaFetcherOptions) {
    this.options = options
  }

  /** The number of partitions fetched from this leader, in any state. */
  get size(): number {
    return this.count
  }

  /** Starts fetching a partition, or restarts it with a new epoch or position. If `from` is given, fetching begins at that time. */
  follow(partition: PartitionToFetch, from?: Millis): void {
    this.unfollow(partition.topicId, partition.partition)
    const added = new FetchedPartition(partition)
    let ofTopic = this.topics.get(partition.topicId)
    if (ofTopic === undefined) this.topics.set(partition.topicId, (ofTopic = new Map()))
    ofTopic.set(partition.partition, added)
    this.count += 1
    if (from === undefined && this.session.changeCount < this.additionsMax) this.session.change(added)
    else this.delayUntil(from ?? -Infinity, added)
  }

  unfollow(topicId: Uuid, partition: number): void {
    const gone = this.find(topicId, partition)
    if (gone === undefined) return
    this.leaveState(gone)
    this.session.forget(gone)
    const ofTopic = this.topics.get(topicId)
    ofTopic?.delete(partition)
    if (ofTopic?.size === 0) this.topics.delete(topicId)
    this.count -= 1
  }

  /** Lists the topic last in full requests. A leader that grants no session fills each response in the order of the request. */
  moveToEnd(topicId: Uuid): void {
    const ofTopic = this.topics.get(topicId)
    if (ofTopic === undefined) return
    this.topics.delete(topicId)
    this.topics.set(topicId, ofTopic)
  }

  /** The earliest time at which `nextRequest` can return a request: -Infinity if at once, NEVER while the fetcher waits for the driver. */
  wakeAt(): Millis {
    const isSequential = this.isLeaderKafka || this.options.isSequential === true
    if (this.busy > 0 || !this.session.canSend || (isSequential && this.session.isWaiting)) return NEVER
    const at = this.wantsRequest() ? -Infinity : this.nextReadyAt
    return at === NEVER ? NEVER : Math.max(at, this.pausedUntil, this.flushingPartitions.size > 0 ? this.heldBackUntil : -Infinity)
  }

  /**
   * Returns the next request, or null. The driver must complete the requests in order, with `onResponse` or `onFailure`. `brokerEpoch` is
   * this broker's epoch (KIP-903). `mayIdle` is false if the driver needs a response soon.
   */
  nextRequest(now: Millis, brokerEpoch: number, mayIdle = true): FetchRequestDraft | null {
    if (now < this.wakeAt()) return null
    this.releaseDelayed(now)
    if (!this.wantsRequest()) return null
    assert(this.busy === 0, 'a fetch would acknowledge a position that the driver is still changing')
    const { idleWaitMs, minBytes, maxBytes, partitionMaxBytes, replicaId } = this.options
    const idles = mayIdle && this.isIdle && !this.isLeaderKafka && this.session.changeCount === 0
    const maxWaitMs = idles ? idleWaitMs : this.options.maxWaitMs
    const { sessionId, sessionEpoch, topics, forgottenTopicsData } = this.session.next(now, () => this.readyPartitions(), partitionMaxBytes)
    const replicaState = { replicaId, replicaEpoch: brokerEpoch }
    return { replicaState, maxWaitMs, minBytes, maxBytes, isolationLevel: 0, sessionId, sessionEpoch, topics, forgottenTopicsData }
  }

  /** The records in the returned actions are views of the response's buffer, and are valid only as long as it is. */
  onResponse(now: Millis, response: Borrowed<FetchResponse>): readonly FetchAction[] {
    const request = this.session.onResponse(response)
    this.failures = 0
    this.isIdle = response.errorCode === ErrorCode.NONE && response.responses.length === 0
    if (request === 'stale') return []
    if (request !== 'refused') this.lastCompleted = request
    if (request === 'refused') {
      this.limitFullRequest()
      if (response.errorCode !== ErrorCode.FETCH_SESSION_ID_NOT_FOUND) this.pausedUntil = now + this.options.retryBackoffMs
      return []
    }
    const actions: FetchAction[] = []
    for (const { topicId, partitions } of response.responses) {
      for (const data of partitions) {
        const action = this.handlePartition(now, request, this.find(topicId, data.partitionIndex), data)
        if (action !== null) actions.push(action)
      }
    }
    return actions
  }

  /** The connection failed or a request timed out. Abandons all requests in flight. */
  onFailure(now: Millis): void {
    this.session.reset()
    this.limitFullRequest()
    this.pausedUntil = now + this.backoffMs(this.failures)
    this.failures += 1
  }

  /** Completes an action, and reports the new position of the log. `bytesMax` limits the next fetch of a throttled replica. */
  positioned(topicId: Uuid, partition: number, leaderEpoch: Epoch, position: LogPosition, bytesMax: number | null = null): void {
    const done = this.find(topicId, partition)
    if (done === undefined || done.leaderEpoch !== leaderEpoch) return
    const isAddition = done.state === 'throttled' || done.state === 'delayed'
    this.leaveState(done)
    done.moveTo(position)
    done.bytesMax = bytesMax
    if (isAddition && this.session.changeCount >= this.additionsMax) this.delayUntil(-Infinity, done)
    else this.session.change(done)
  }

  /** Reports a log start offset that has become durable. It completes no action, so it may come in any state. */
  logStartConfirmed(topicId: Uuid, partition: number, logStartOffset: Offset): void {
    const found = this.find(topicId, partition)
    if (found === undefined || found.logStartOffset === logStartOffset) return
    found.logStartOffset = logStartOffset
    if (found.state === 'ready') this.session.change(found)
  }

  /** Completes an action for a replica that must wait for quota. The partition leaves the session until `positioned`. */
  throttle(topicId: Uuid, partition: number, leaderEpoch: Epoch): void {
    const found = this.find(topicId, partition)
    if (found === undefined || found.leaderEpoch !== leaderEpoch) return
    this.leaveState(found)
    found.state = 'throttled'
    this.throttled += 1
    this.session.forget(found)
  }

  isThrottled(topicId: Uuid, partition: number): boolean {
    return this.find(topicId, partition)?.state === 'throttled'
  }

  /**
   * Resends the positions that were last sent at least `maxWaitMs` ago. This is for replicas outside the ISR: the leader may have discarded
   * their progress, and an incremental fetch that omits a partition does not restore it. A long list is covered over several calls.
   */
  repeat(now: Millis, partitions: readonly Pick<PartitionToFetch, 'topicId' | 'partition'>[]): void {
    const from = this.repeatFrom < partitions.length ? this.repeatFrom : 0
    this.repeatFrom = from + this.additionsMax
    for (const { topicId, partition } of partitions.slice(from, this.repeatFrom)) {
      const found = this.find(topicId, partition)
      if (found?.isQuietSince(now - this.options.maxWaitMs, this.lastCompleted) === true) this.session.change(found)
    }
  }

  /**
   * Reports that the log has a new position that is still being fsynced (`flush.messages`). The partition leaves the session until
   * `positioned`, because its fetch offset would acknowledge records that a power loss could destroy. The next request waits briefly, so
   * that a fast fsync needs no extra request and a slow one does not delay other partitions. Returns false if the partition is already
   * flushing.
   */
  flushing(now: Millis, topicId: Uuid, partition: number, leaderEpoch: Epoch): boolean {
    const found = this.find(topicId, partition)
    if (found === undefined || found.leaderEpoch !== leaderEpoch || found.state === 'flushing') return false
    this.leaveState(found)
    if (this.flushingPartitions.size === 0) this.heldBackUntil = now + (this.isLeaderKafka ? this.options.maxWaitMs : flushGraceMs)
    found.state = 'flushing'
    this.flushingPartitions.add(found)
    this.session.forget(found)
    return true
  }

  /** Reports that an action failed (a corrupt batch, a full disk). The same offset is fetched again after the backoff. */
  failed(now: Millis, topicId: Uuid, partition: number, leaderEpoch: Epoch): void {
    const stuck = this.find(topicId, partition)
    if (stuck !== undefined && stuck.leaderEpoch === leaderEpoch) this.delay(now, stuck)
  }

  /** Takes the partition out of the session until `time`, which may be NEVER, or until `positioned`. Other partitions continue. */
  suspend(time: Millis, topicId: Uuid, partition: number, leaderEpoch: Epoch): void {
    const found = this.find(topicId, partition)
    if (found?.leaderEpoch === leaderEpoch) this.delayUntil(time, found)
  }

  /** Completes `askLeaderOffsets`. `leader` is null if the request failed. */
  leaderOffsets(
    now: Millis,
    topicId: Uuid,
    partition: number,
    leaderEpoch: Epoch,
    leader: { readonly logStartOffset: Offset; readonly logEndOffset: Offset } | null,
  ): FetchAction | null {
    const found = this.find(topicId, partition)
    if (found === undefined || found.leaderEpoch !== leaderEpoch) return null
    if (leader !== null && leader.logEndOffset < found.logEndOffset) return this.truncateTo(found, leader.logEndOffset)
    if (leader !== null && leader.logStartOffset > found.logEndOffset) return this.startAt(found, leader.logStartOffset)
    this.delay(now, found)
    return null
  }

  /** With a Kafka leader, or without a session, each further request would wait for a long poll. */
  private get additionsMax(): number {
    return this.isLeaderKafka || this.session.isDenied ? Infinity : (this.options.additionsMax ?? Infinity)
  }

  private find(topicId: Uuid, partition: number): FetchedPartition | undefined {
    return this.topics.get(topicId)?.get(partition)
  }

  private wantsRequest(): boolean {
    if (this.session.isWaiting) return this.session.changeCount > 0
    const ready = this.count - this.busy - this.flushingPartitions.size - this.delayed.size - this.throttled - this.fenced
    assert(ready >= 0, 'a fetched partition is in two states')
    return ready > 0
  }

  private *readyPartitions(): Iterable<FetchedPartition> {
    for (const ofTopic of this.topics.values()) {
      for (const partition of ofTopic.values()) if (partition.state === 'ready') yield partition
    }
  }

  /** After the loss of a session, the partitions enter the next one as gradually as new ones. */
  private limitFullRequest(): void {
    for (const partition of [...this.readyPartitions()].slice(this.additionsMax)) this.delayUntil(-Infinity, partition)
  }

  private releaseDelayed(now: Millis): void {
    if (now < this.nextReadyAt) return
    this.nextReadyAt = NEVER
    let left = this.additionsMax
    for (const partition of this.delayed) {
      if (partition.readyAt > now || left === 0) {
        this.nextReadyAt = Math.min(this.nextReadyAt, partition.readyAt)
        continue
      }
      left -= 1
      this.leaveState(partition)
      this.session.change(partition)
    }
  }

  private handlePartition(
    now: Millis,
    request: number,
    partition: FetchedPartition | undefined,
    data: PartitionResponse,
  ): FetchAction | null {
    if (partition === undefined || !partition.isOfThisEpoch(request)) return null
    if (!partition.isAwaitedFrom(request))
      return data.errorCode === ErrorCode.NONE && data.divergingEpoch.epoch < 0 ? this.advance(partition, data) : null
    if (data.errorCode !== ErrorCode.NONE) return this.handlePartitionError(now, partition, data)
    partition.refusals = 0
    const { topicId, partition: index, leaderEpoch } = partition
    const { highWatermark, logStartOffset, divergingEpoch, records } = data
    const compaction = compactionStateField.readBorrowed(data)
    if (divergingEpoch.epoch >= 0) {
      this.becomeBusy(partition)
      const { epoch, endOffset } = divergingEpoch
      return { type: 'truncate', topicId, partition: index, leaderEpoch, epoch, endOffset, ...(compaction && { compaction }) }
    }
    if (records === null || records.length === 0) return this.advance(partition, data)
    this.becomeBusy(partition)
    const append = { type: 'append', topicId, partition: index, leaderEpoch, records, highWatermark, logStartOffset } as const
    const arrival = arrivalTimeField.readBorrowed(data)
    return compaction === null && arrival === null ? append : { ...append, ...(compaction && { compaction }), ...arrival }
  }

  /** The leader's offsets are valid even in a response to an outdated position. */
  private advance(
    { topicId, partition, leaderEpoch }: FetchedPartition,
    { highWatermark, logStartOffset }: PartitionResponse,
  ): FetchAction {
    return { type: 'advance', topicId, partition, leaderEpoch, highWatermark, logStartOffset }
  }

  private handlePartitionError(now: Millis, partition: FetchedPartition, data: PartitionResponse): FetchAction {
    const error = data.errorCode
    if (error === ErrorCode.OFFSET_OUT_OF_RANGE) return this.outOfRange(partition, data.logStartOffset)
    const waitsForMetadata = error === ErrorCode.FENCED_LEADER_EPOCH
    if (waitsForMetadata) this.fence(partition)
    else this.delayUntil(now + this.takeRetryDelay(partition, error), partition)
    return {
      type: 'refused',
      topicId: partition.topicId,
      partition: partition.partition,
      leaderEpoch: partition.leaderEpoch,
      error,
      waitsForMetadata,
    }
  }

  private takeRetryDelay(partition: FetchedPartition, error: number): Millis {
    const mayRetryEarly = error === ErrorCode.UNKNOWN_LEADER_EPOCH && this.delayed.size < earlyRetriesMax
    const earlyMs = mayRetryEarly ? this.options.epochRetriesMs?.[partition.epochRetries] : undefined
    if (earlyMs !== undefined) {
      partition.epochRetries += 1
      return earlyMs
    }
    partition.refusals += 1
    return this.backoffMs(partition.refusals - 1)
  }

  /** An Odradek leader returns its log start offset with the error. Kafka returns -1, so the follower must send ListOffsets. */
  private outOfRange(partition: FetchedPartition, leaderLogStartOffset: Offset): FetchAction {
    if (leaderLogStartOffset > partition.logEndOffset) return this.startAt(partition, leaderLogStartOffset)
    this.becomeBusy(partition)
    return { type: 'askLeaderOffsets', topicId: partition.topicId, partition: partition.partition, leaderEpoch: partition.leaderEpoch }
  }

  private truncateTo(partition: FetchedPartition, offset: Offset): FetchAction {
    this.becomeBusy(partition)
    return { type: 'truncateTo', topicId: partition.topicId, partition: partition.partition, leaderEpoch: partition.leaderEpoch, offset }
  }

  private startAt(partition: FetchedPartition, offset: Offset): FetchAction {
    this.becomeBusy(partition)
    return { type: 'startAt', topicId: partition.topicId, partition: partition.partition, leaderEpoch: partition.leaderEpoch, offset }
  }

  private becomeBusy(partition: FetchedPartition): void {
    this.leaveState(partition)
    partition.state = 'busy'
    this.busy += 1
  }

  /**
   * A retry costs both brokers time for each partition, and thousands of them every `retryBackoffMs` would keep a leader from opening those
   * partitions. The backoff therefore doubles with each earlier failure, up to a limit that grows with the number of partitions.
   */
  private backoffMs(earlierFailures: number): Millis {
    const factorMax = Math.min(backoffFactorMax, Math.ceil(this.count / partitionsPerBackoff))
    const firstMs = this.options.retryBackoffMs
    return backoffMs({ firstMs, maxMs: firstMs * Math.max(1, factorMax) }, earlierFailures)
  }

  private delay(now: Millis, partition: FetchedPartition): void {
    this.delayUntil(now + this.options.retryBackoffMs, partition)
  }

  private delayUntil(time: Millis, partition: FetchedPartition): void {
    this.leaveState(partition)
    partition.state = 'delayed'
    partition.readyAt = time
    this.delayed.add(partition)
    this.nextReadyAt = Math.min(this.nextReadyAt, time)
    this.session.forget(partition)
  }

  private fence(partition: FetchedPartition): void {
    this.leaveState(partition)
    partition.state = 'fenced'
    this.fenced += 1
    this.session.forget(partition)
  }

  private leaveState(partition: FetchedPartition): void {
    if (partition.state === 'busy') this.busy -= 1
    else if (partition.state === 'delayed') this.delayed.delete(partition)
    else if (partition.state === 'flushing') this.flushingPartitions.delete(partition)
    else if (partition.state === 'throttled') this.throttled -= 1
    else if (partition.state === 'fenced') this.fenced -= 1
    if (this.delayed.size === 0) this.nextReadyAt = NEVER
    assert(this.busy >= 0 && this.fenced >= 0 && this.throttled >= 0, 'a partition left its state twice')
    partition.state = 'ready'
  }
}

/** How long a request waits for partitions that are being fsynced. */
const flushGraceMs: Millis = 3
/** The longest backoff is one `retryBackoffMs` for each this many partitions, and at most `backoffFactorMax` of them. */
const partitionsPerBackoff = 200
const backoffFactorMax = 20
/** A leader that refuses more partitions than this is busy with a large change, and early retries would slow it down. */
const earlyRetriesMax = 20

type PartitionResponse = Borrowed<FetchResponse>['responses'][number]['partitions'][number]
