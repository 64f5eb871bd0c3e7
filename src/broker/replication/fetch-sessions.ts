import { assert } from '../../base/assert.ts'
import type { Entropy } from '../../base/ports.ts'
import { TurnoverMap } from '../../base/turnover-map.ts'
import { type Epoch, type Millis, NO_NODE, NO_UUID, type NodeId, type Offset, type Uuid } from '../../base/units.ts'
import { type CompactionState, compactionStateField } from '../../protocol/compaction-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequest, FetchResponseDraft } from '../../protocol/messages/fetch.ts'
import { DeferredWatermarks } from './deferred-watermarks.ts'
import { DirtyList, type DirtyState } from './dirty-list.ts'
import { finalSessionEpoch, initialSessionEpoch, nextSessionEpoch, noSessionId } from './session-epochs.ts'

export interface FetchSessionsOptions {
  /** `max.incremental.fetch.session.cache.slots` */
  readonly slotsMax: number
  /** `odradek.fetch.session.max.partitions`; unlimited if absent. */
  readonly partitionsMax?: () => number
  /** A session that is unused for longer can be evicted by any other. A younger session is safe from larger ones. Kafka uses 120 s. */
  readonly evictionMs: Millis
  readonly entropy: Pick<Entropy, 'uint32'>
  readonly topics: TopicNames
}

/** The sender of a Fetch request. */
export interface SessionClient {
  /** Only the principal that opened a session may use or close it. */
  readonly principal: string
  /** Another set after each login with groups. */
  readonly groups?: ReadonlySet<string> | undefined
  /** Changes whenever the ACLs change. */
  readonly aclVersion: number
}

const anyClient: SessionClient = { principal: '', aclVersion: 0 }

/** Resolves topics. Fetch uses names before version 13, and ids from then on. */
export interface TopicNames {
  topicId(name: string): Uuid | undefined
  topicName(id: Uuid): string | undefined
}

/** A change to a partition that may wake its fetchers. */
export type TouchKind =
  /** Records were appended, which followers can read. */
  | 'appended'
  /** The high watermark, and perhaps the last stable offset, advanced. Consumers can read more; followers are notified later. */
  | 'highWatermark'
  /** The leader, the epoch or the log start offset changed, or the partition was created or deleted. Wakes all fetchers. */
  | 'state'

/** The owner of a waiting fetch. Its callbacks run synchronously during the change, so `onTouched` should only schedule the work. */
export interface FetchWaiter {
  /** A partition may have new data, and is now in `candidates()`. */
  onTouched(): void
  /**
   * The client sent its next request without waiting for this response, or the session is being evicted. Respond before returning;
   * `respond([])` is enough.
   */
  onSuperseded(): void
}

/** One partition's entry in a Fetch response. */
export type PartitionData = NonNullable<FetchResponseDraft['responses']>[number]['partitions'][number]

export interface PartitionResult {
  readonly partition: SessionPartition
  readonly data: PartitionData
  /** The partition has records that did not fit into the response, so it stays dirty even if `data` is empty. */
  readonly isLeftOut?: boolean
}

/** Builds a partition's response entry with offsets but no records. */
export type OffsetsOf = (partition: SessionPartition) => PartitionData | null

/** A Fetch response without the throttle time and the node endpoints. */
export type FetchResponseBody = Required<Pick<FetchResponseDraft, 'errorCode' | 'sessionId' | 'responses'>>

/**
 * The state of one Fetch request, from its arrival to its response:
 *
 *   open → candidates → (read them) → respond                                  an immediate response
 *   open → candidates → markRead → watch → (onTouched) → candidates → respond  a long poll; unchanged partitions are not read again
 *
 * Every context ends with `respond`, `throttled` or, if its connection closes, `abandon`.
 */
export class FetchContext {
  readonly kind: 'error' | 'sessionless' | 'full' | 'incremental'
  /** The top-level error: FETCH_SESSION_ID_NOT_FOUND, INVALID_FETCH_SESSION_EPOCH, FETCH_SESSION_TOPIC_ID_ERROR or NONE. */
  readonly errorCode: ErrorCode
  private readonly sessions: FetchSessions
  private readonly session: FetchSession
  private waiter: FetchWaiter | null = null
  private taken: readonly SessionPartition[] = []

  constructor(kind: FetchContext['kind'], errorCode: ErrorCode, sessions: FetchSessions, session: FetchSession) {
    this.kind = kind
    this.errorCode = errorCode
    this.sessions = sessions
    this.session = session
  }

  /** The number of partitions that the request covers. */
  get size(): number {
    return this.session.size
  }

  /** Whether the response to this full request would open a session if it were sent now. */
  opensSession(now: Millis): boolean {
    return this.kind === 'full' && this.sessions.hasSlotFor(this.session, now)
  }

  /**
   * The dirty partitions in read order: those that did not fit into earlier responses first, and those that just returned data last. The
   * cost depends only on their number. Each call returns the complete current list.
   */
  candidates(): readonly SessionPartition[] {
    this.session.putBack(this.taken, [])
    this.taken = this.session.takeDirty(this.sessions.options.topics, this.sessions.interest)
    return this.taken
  }

  /** Marks the candidates that were read without finding changes as clean, so that they are not read again until they are touched. */
  markRead(results: readonly PartitionResult[]): void {
    this.session.putBack(this.taken, results)
    if (this.session.isFollower) for (const partition of this.taken) this.sessions.interest.onFollowerRead(partition)
    this.taken = []
  }

  /**
   * Builds the response from the candidates' results. An incremental response omits unchanged partitions. A full or sessionless response
   * must cover all partitions, so pass a result for every candidate, with `isLeftOut` for those that did not fit.
   * `offsetsOf` builds the entries of partitions whose deferred high watermark is due. It returns null if this broker is not the leader in
   * the follower's epoch; that error is reported separately.
   */
  respond(results: readonly PartitionResult[], now: Millis, offsetsOf?: OffsetsOf): FetchResponseBody {
    if (this.errorCode !== ErrorCode.NONE) return emptyResponse(this.errorCode, noSessionId)
    const included = results.filter(({ partition, data }) => this.kind !== 'incremental' || partition.mustInclude(data))
    this.markRead(results)
    for (const { partition, data } of included) partition.markSent(data)
    if (offsetsOf !== undefined) this.addOverdue(included, now, offsetsOf)
    return { errorCode: ErrorCode.NONE, sessionId: this.end(now), responses: byTopic(included, this.session.usesTopicIds) }
  }

  private addOverdue(results: PartitionResult[], now: Millis, offsetsOf: OffsetsOf): void {
    for (const partition of this.session.takeOverdue(now)) {
      const data = offsetsOf(partition)
      if (data === null) continue
      partition.markSent(data)
      results.push({ partition, data })
    }
  }

  /** Builds an empty response for a throttled client, and leaves the session unchanged. The caller adds the throttle time. */
  throttled(): FetchResponseBody {
    this.abandon()
    return emptyResponse(this.errorCode, this.kind === 'incremental' ? this.session.id : noSessionId)
  }

  /** Whether a partition was touched since the candidates were taken. Read it before calling `markRead`. */
  get isTouched(): boolean {
    return this.session.isDirty
  }

  /** Registers `waiter` for future changes. The caller must check `isTouched` for earlier ones. */
  watch(waiter: FetchWaiter): void {
    this.waiter = waiter
    this.session.waiter = waiter
  }

  /** Ends the context without a response. */
  abandon(): void {
    this.markRead([])
    this.unwatch()
    if (this.kind === 'full' || this.kind === 'sessionless') this.sessions.discard(this.session)
  }

  /** The session's next request may already have registered its own waiter. */
  private unwatch(): void {
    if (this.waiter !== null && this.session.waiter === this.waiter) this.session.waiter = null
    this.waiter = null
  }

  private end(now: Millis): number {
    this.unwatch()
    if (this.kind === 'full') return this.sessions.keep(this.session, now)
    if (this.kind === 'sessionless') this.sessions.discard(this.session)
    return this.kind === 'incremental' ? this.session.id : noSessionId
  }
}

/**
 * The broker's side of fetch sessions (KIP-227; org.apache.kafka.server.FetchManager, FetchSessionCacheShard).
 *
 * Invariants:
 * 1. A clean partition has no changes that its client lacks, except a deferred high watermark (`DeferredWatermarks`). The broker therefore
 *    touches a partition on every change that a fetch could show, and the cost of a response depends on the changes, not on the size of the
 *    session.
 * 2. A session is in the cache if and only if its id is not 0. `interest` holds exactly the partitions of cached sessions and open
 *    contexts.
 * 3. The cache holds at most `slotsMax` sessions. When it is full, a new session evicts a stale one, or one of lower priority: a consumer's
 *    for a follower's, or an old smaller one for a larger one.
 * 4. A consumer's session neither enters the cache nor grows if all sessions would then hold more than `partitionsMax` partitions.
 * 5. A follower's request skips a partition only if no other session or request of that follower has read it since. The leader believes
 *    the last position that it read, and a request from a closed connection can arrive late with an old one.
 */
export class FetchSessions {
  readonly options: FetchSessionsOptions
  readonly interest = new FetchInterest()
  private readonly cache = new TurnoverMap<number, FetchSession>()
  private evicted = 0

  constructor(options: FetchSessionsOptions) {
    this.options = options
  }

  get size(): number {
    return this.cache.size
  }

  /** The number of sessions evicted since startup. */
  get evictions(): number {
    return this.evicted
  }

  /** Partitions in all sessions. */
  get partitions(): number {
    let sum = 0
    for (const session of this.cache.values()) sum += session.size
    return sum
  }

  /** `version` determines whether the request has topic names or ids. `isFollower` is true for a replica's fetch. */
  open(request: FetchRequest, version: number, isFollower: boolean, now: Millis, client = anyClient): FetchContext {
    const usesTopicIds = version >= firstVersionWithTopicIds
    const isFull = request.sessionEpoch === initialSessionEpoch || request.sessionEpoch === finalSessionEpoch
    if (!isFull) return this.openIncremental(request, usesTopicIds, isFollower, now, client)
    if (this.cache.get(request.sessionId)?.client.principal === client.principal) this.close(request.sessionId)
    const kind = request.sessionEpoch === finalSessionEpoch ? 'sessionless' : 'full'
    return this.openFresh(kind, request, usesTopicIds, isFollower, now, client)
  }

  /** Notifies all fetchers of the partition. Almost free when there are none. */
  touch(topicId: Uuid, partition: number, kind: TouchKind): void {
    this.interest.touch(topicId, partition, kind)
  }

  /** Caches the session of a full request if there is a slot for it. Returns its id, or 0. */
  keep(session: FetchSession, now: Millis): number {
    assert(session.id === noSessionId, 'a session is cached twice')
    if (!this.hasSlotFor(session, now)) {
      this.discard(session)
      return noSessionId
    }
    if (this.isFull) this.evict(this.victimFor(session, now))
    session.id = this.newId()
    session.epoch = nextSessionEpoch(initialSessionEpoch)
    session.used(now)
    this.cache.set(session.id, session)
    return session.id
  }

  hasSlotFor(session: FetchSession, now: Millis): boolean {
    return session.size > 0 && this.fits(session) && (!this.isFull || this.victimFor(session, now) !== null)
  }

  private fits(session: FetchSession): boolean {
    const uncached = session.id === noSessionId ? session.size : 0
    return session.isFollower || this.partitions + uncached <= (this.options.partitionsMax?.() ?? Infinity)
  }

  private evictStaleUntilFits(session: FetchSession, now: Millis): void {
    for (let stale = this.staleSession(now); stale !== null && !this.fits(session); stale = this.staleSession(now)) this.evict(stale)
  }

  private get isFull(): boolean {
    return this.cache.size >= this.options.slotsMax
  }

  discard(session: FetchSession): void {
    for (const partition of session.partitions()) this.interest.remove(partition)
  }

  private openFresh(
    kind: 'full' | 'sessionless',
    request: FetchRequest,
    usesTopicIds: boolean,
    isFollower: boolean,
    now: Millis,
    client: SessionClient,
  ): FetchContext {
    const session = new FetchSession(usesTopicIds, isFollower, now)
    session.client = client
    session.update(request, this.options.topics, this.interest)
    if (kind === 'full') this.evictStaleUntilFits(session, now)
    return new FetchContext(kind, ErrorCode.NONE, this, session)
  }

  private openIncremental(
    request: FetchRequest,
    usesTopicIds: boolean,
    isFollower: boolean,
    now: Millis,
    client: SessionClient,
  ): FetchContext {
    const session = this.cache.get(request.sessionId)
    if (session?.client.principal !== client.principal) return this.errorContext(ErrorCode.FETCH_SESSION_ID_NOT_FOUND, now)
    if (session.epoch !== request.sessionEpoch) return this.errorContext(ErrorCode.INVALID_FETCH_SESSION_EPOCH, now)
    if (session.usesTopicIds !== usesTopicIds) return this.errorContext(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR, now)
    session.waiter?.onSuperseded()
    const sizeBefore = session.size
    session.update(request, this.options.topics, this.interest)
    if (session.size > sizeBefore && !this.fits(session)) {
      this.close(session.id)
      return this.errorContext(ErrorCode.FETCH_SESSION_ID_NOT_FOUND, now)
    }
    if (session.size === 0) {
      this.close(session.id)
      return this.openFresh('sessionless', request, usesTopicIds, isFollower, now, client)
    }
    // The client may have lost the right to an idle partition, which is authorized only when it is read.
    if (session.client.aclVersion !== client.aclVersion || session.client.groups !== client.groups)
      for (const partition of session.partitions()) session.markDirty(partition)
    session.client = client
    this.use(session, now)
    return new FetchContext('incremental', ErrorCode.NONE, this, session)
  }

  private errorContext(error: ErrorCode, now: Millis): FetchContext {
    return new FetchContext('error', error, this, new FetchSession(true, false, now))
  }

  /** The cache is in order of use, the least recent first. */
  private use(session: FetchSession, now: Millis): void {
    session.epoch = nextSessionEpoch(session.epoch)
    session.used(now)
    this.cache.delete(session.id)
    this.cache.set(session.id, session)
  }

  private close(id: number): void {
    const session = this.cache.get(id)
    if (session === undefined) return
    this.cache.delete(id)
    this.discard(session)
  }

  private victimFor(newcomer: FetchSession, now: Millis): FetchSession | null {
    return this.staleSession(now) ?? this.leastSession(newcomer, now)
  }

  /** Completes the victim's waiting fetch, which nothing could wake after the eviction. */
  private evict(victim: FetchSession | null): void {
    assert(victim !== null, 'a full cache has a session to evict')
    this.evicted += 1
    victim.waiter?.onSuperseded()
    this.close(victim.id)
  }

  private staleSession(now: Millis): FetchSession | null {
    for (const session of this.cache.values()) return now - session.lastUsed > this.options.evictionMs ? session : null
    return null
  }

  /** The evictable session with the lowest priority, provided that its priority is at most the new session's. */
  private leastSession(newcomer: FetchSession, now: Millis): FetchSession | null {
    let least: FetchSession | null = null
    for (const session of this.cache.values()) {
      const isOld = session.lastUsed - session.created > this.options.evictionMs
      if (!isOld && !(newcomer.isFollower && !session.isFollower)) continue
      if (least === null || comparePriority(session, least) < 0) least = session
    }
    assert(least === null || now >= least.created, "a session's creation time is in the future")
    return least !== null && comparePriority(newcomer, least) >= 0 ? least : null
  }

  private newId(): number {
    for (;;) {
      const id = this.options.entropy.uint32() & sessionIdMask
      if (id !== noSessionId && !this.cache.has(id)) return id
    }
  }
}

const firstVersionWithTopicIds = 13
/** Ids are positive int32. */
const sessionIdMask = 0x7fff_ffff

function comparePriority(a: FetchSession, b: FetchSession): number {
  return Number(a.isFollower) - Number(b.isFollower) || a.size - b.size
}

function emptyResponse(errorCode: ErrorCode, sessionId: number): FetchResponseBody {
  return { errorCode, sessionId, responses: [] }
}

/** Groups consecutive partitions of the same topic into one entry. */
function byTopic(results: readonly PartitionResult[], usesTopicIds: boolean): FetchResponseBody['responses'] {
  const topics: { topic: string; topicId: Uuid; partitions: PartitionData[] }[] = []
  for (const { partition, data } of results) {
    const last = topics.at(-1)
    if (last !== undefined && (usesTopicIds ? last.topicId === partition.topicId : last.topic === partition.topic))
      last.partitions.push(data)
    else
      topics.push({ topic: usesTopicIds ? '' : partition.topic, topicId: usesTopicIds ? partition.topicId : NO_UUID, partitions: [data] })
  }
  return topics
}

type RequestedTopic = FetchRequest['topics'][number]
type RequestedPartition = RequestedTopic['partitions'][number]

/** One partition of a fetch session: the client's last request for it, and the offsets last sent (FetchSession.CachedPartition). */
export class SessionPartition {
  /** From the request, or resolved from the topic id; '' if the id is unknown. */
  topic: string
  /** From the request, or resolved from the name; the zero UUID if the name is unknown. */
  topicId: Uuid
  readonly partition: number
  fetchOffset: Offset = -1
  /** -1 if the client did not send it. */
  currentLeaderEpoch: Epoch = -1
  /** -1 if the client did not send it. */
  lastFetchedEpoch: Epoch = -1
  /** The follower's log start offset; -1 for a consumer. */
  logStartOffset: Offset = -1
  partitionMaxBytes = 0
  /** The follower's compaction state, if it sent one. */
  compaction: CompactionState | null = null
  dirtyState: DirtyState = 'clean'
  /** Meaningful only within `putBack`. */
  isUnread = false
  private readonly session: FetchSession
  private sentHighWatermark: Offset = -1
  private sentLogStartOffset: Offset = -1

  constructor(session: FetchSession, topic: string, topicId: Uuid, partition: number) {
    this.session = session
    this.topic = topic
    this.topicId = topicId
    this.partition = partition
  }

  /** A follower that has moved to another leader epoch may have discarded the offsets it received, so they are sent again. */
  updateRequest(request: RequestedPartition): void {
    if (request.currentLeaderEpoch !== this.currentLeaderEpoch) this.resetSentOffsets()
    this.fetchOffset = request.fetchOffset
    this.currentLeaderEpoch = request.currentLeaderEpoch
    this.lastFetchedEpoch = request.lastFetchedEpoch
    this.logStartOffset = request.logStartOffset
    this.partitionMaxBytes = request.partitionMaxBytes
    this.compaction = compactionStateField.read(request)
  }

  /** Whether no offsets have been sent in the client's current leader epoch. */
  get hasNoSentOffsets(): boolean {
    return this.sentHighWatermark < 0
  }

  /** Whether the client lacks the high watermark in `data`. Meaningful only in a session, which remembers earlier responses. */
  lacksHighWatermark(data: PartitionData): boolean {
    return data.highWatermark !== this.sentHighWatermark
  }

  /** `other` is an entry for the same partition, in any follower's session. */
  onFollowerRead(other: SessionPartition): void {
    if (other !== this && other.session.replicaId === this.session.replicaId) this.session.markOverwritten(this)
  }

  touched(kind: TouchKind): void {
    const { session } = this
    if (session.isFollower && session.id !== noSessionId && kind === 'highWatermark') return session.deferred.add(this, session.lastUsed)
    if (kind === 'appended' && !session.isFollower) return
    session.markDirty(this)
    session.waiter?.onTouched()
  }

  /**
   * Whether the response must include this partition: it has records, an error, a diverging epoch, a preferred read replica or changed
   * offsets.
   */
  mustInclude(data: PartitionData): boolean {
    if (hasRecords(data) || data.errorCode !== ErrorCode.NONE) return true
    if ((data.logStartOffset ?? -1) !== this.sentLogStartOffset) return true
    if (data.highWatermark !== this.sentHighWatermark && !this.session.deferred.has(this)) return true
    return (data.preferredReadReplica ?? -1) >= 0 || (data.divergingEpoch?.epoch ?? -1) >= 0
  }

  /** Records what was sent. A client ignores the offsets in a response with an error or a diverging epoch, so they must be sent again. */
  markSent(data: PartitionData): void {
    this.session.deferred.forget(this)
    if (data.errorCode !== ErrorCode.NONE || (data.divergingEpoch?.epoch ?? -1) >= 0) return this.resetSentOffsets()
    this.sentHighWatermark = data.highWatermark
    this.sentLogStartOffset = data.logStartOffset ?? -1
  }

  private resetSentOffsets(): void {
    this.sentHighWatermark = -1
    this.sentLogStartOffset = -1
  }
}

function hasRecords({ records }: PartitionData): boolean {
  if (records === null || records === undefined) return false
  return Buffer.isBuffer(records) ? records.length > 0 : records.some((piece) => piece.length > 0)
}

/** The partitions that a client fetches, in a single request or in a session. */
class FetchSession {
  readonly usesTopicIds: boolean
  /** When the cache is full, a follower's session has priority over a consumer's. */
  readonly isFollower: boolean
  readonly created: Millis
  lastUsed: Millis
  /** 0 while not in the cache. */
  id = noSessionId
  /** The epoch that the next request must carry. */
  epoch = initialSessionEpoch
  waiter: FetchWaiter | null = null
  /** The sender of the latest request. */
  client = anyClient
  /** Negative for a consumer. */
  replicaId: NodeId = NO_NODE
  private readonly topics = new Map<string, Map<number, SessionPartition>>()
  private count = 0
  /** In the order in which they will be read. */
  private readonly dirty = new DirtyList<SessionPartition>()
  /** Partitions whose position on the leader came from another request. They become dirty with the next request, which acknowledges them. */
  private readonly overwritten = new Set<SessionPartition>()
  /** Used only for followers. */
  readonly deferred = new DeferredWatermarks<SessionPartition>()
  private maxWaitMs: Millis = 0

  constructor(usesTopicIds: boolean, isFollower: boolean, now: Millis) {
    this.usesTopicIds = usesTopicIds
    this.isFollower = isFollower
    this.created = now
    this.lastUsed = now
  }

  get size(): number {
    return this.count
  }

  get isDirty(): boolean {
    return !this.dirty.isEmpty
  }

  used(now: Millis): void {
    this.lastUsed = now
  }

  *partitions(): Iterable<SessionPartition> {
    for (const ofTopic of this.topics.values()) yield* ofTopic.values()
  }

  markDirty(partition: SessionPartition): void {
    this.dirty.add(partition)
  }

  markOverwritten(partition: SessionPartition): void {
    this.overwritten.add(partition)
  }

  /** Takes the partitions whose deferred high watermark must be sent now. */
  takeOverdue(now: Millis): readonly SessionPartition[] {
    return this.deferred.takeUntil(now - this.maxWaitMs)
  }

  /** Applies the request's added, changed and forgotten partitions. */
  update(request: FetchRequest, names: TopicNames, interest: FetchInterest): void {
    this.maxWaitMs = request.maxWaitMs
    // Each version has one of the two fields, and the other is -1.
    this.replicaId = Math.max(request.replicaId, request.replicaState.replicaId)
    for (const partition of this.overwritten) {
      this.overwritten.delete(partition)
      this.dirty.add(partition)
    }
    for (const topic of request.topics) this.updateTopic(topic, names, interest)
    for (const topic of request.forgottenTopicsData) {
      for (const partition of topic.partitions) this.forget(this.keyOf(topic), partition, interest)
    }
  }

  /** Takes the dirty partitions; `putBack` returns those that stay dirty. Resolves their topic names and ids again. */
  takeDirty(names: TopicNames, interest: FetchInterest): readonly SessionPartition[] {
    const taken = this.dirty.take()
    for (const partition of taken) this.resolve(partition, names, interest)
    return taken
  }

  /**
   * Rebuilds the dirty list in this order: partitions that were not read or did not fit into the response, partitions touched meanwhile, and
   * partitions that returned data or an error and may have more. The remaining ones are clean.
   */
  putBack(taken: readonly SessionPartition[], results: readonly PartitionResult[]): void {
    if (taken.length === 0) return
    const touched = this.dirty.take()
    for (const partition of taken) partition.isUnread = true
    for (const { partition, isLeftOut } of results) if (isLeftOut !== true) partition.isUnread = false
    for (const partition of taken) if (partition.isUnread) this.dirty.add(partition)
    for (const partition of touched) this.dirty.add(partition)
    for (const { partition, data } of results) if (partition.mustInclude(data)) this.dirty.add(partition)
  }

  private keyOf(topic: { readonly topic: string; readonly topicId: Uuid }): string {
    return this.usesTopicIds ? topic.topicId : topic.topic
  }

  private updateTopic(topic: RequestedTopic, names: TopicNames, interest: FetchInterest): void {
    const key = this.keyOf(topic)
    let ofTopic = this.topics.get(key)
    if (ofTopic === undefined) this.topics.set(key, (ofTopic = new Map()))
    for (const request of topic.partitions) {
      let partition = ofTopic.get(request.partition)
      if (partition === undefined) {
        partition = this.add(ofTopic, topic, request.partition, names, interest)
      }
      partition.updateRequest(request)
      this.dirty.add(partition)
    }
    if (ofTopic.size === 0) this.topics.delete(key)
  }

  private add(
    ofTopic: Map<number, SessionPartition>,
    topic: RequestedTopic,
    index: number,
    names: TopicNames,
    interest: FetchInterest,
  ): SessionPartition {
    const added = this.usesTopicIds
      ? new SessionPartition(this, names.topicName(topic.topicId) ?? '', topic.topicId, index)
      : new SessionPartition(this, topic.topic, names.topicId(topic.topic) ?? NO_UUID, index)
    ofTopic.set(index, added)
    this.count += 1
    interest.add(added)
    return added
  }

  private forget(key: string, index: number, interest: FetchInterest): void {
    const ofTopic = this.topics.get(key)
    const gone = ofTopic?.get(index)
    if (ofTopic === undefined || gone === undefined) return
    ofTopic.delete(index)
    if (ofTopic.size === 0) this.topics.delete(key)
    this.count -= 1
    assert(this.count >= 0, 'a session lost more partitions than it had')
    this.dirty.exclude(gone)
    this.deferred.forget(gone)
    interest.remove(gone)
  }

  /** The topic may have been created, deleted or re-created under the same name. */
  private resolve(partition: SessionPartition, names: TopicNames, interest: FetchInterest): void {
    if (this.usesTopicIds) {
      if (partition.topic === '') partition.topic = names.topicName(partition.topicId) ?? ''
      return
    }
    const topicId = names.topicId(partition.topic) ?? NO_UUID
    if (topicId === partition.topicId) return
    interest.remove(partition)
    partition.topicId = topicId
    interest.add(partition)
  }
}

/** An index from a partition to the fetch sessions and open fetches that include it. */
class FetchInterest {
  private readonly topics = new Map<Uuid, Map<number, Set<SessionPartition>>>()

  add(partition: SessionPartition): void {
    let ofTopic = this.topics.get(partition.topicId)
    if (ofTopic === undefined) this.topics.set(partition.topicId, (ofTopic = new Map()))
    const interested = ofTopic.get(partition.partition)
    if (interested === undefined) ofTopic.set(partition.partition, new Set([partition]))
    else interested.add(partition)
  }

  remove(partition: SessionPartition): void {
    const ofTopic = this.topics.get(partition.topicId)
    const interested = ofTopic?.get(partition.partition)
    if (ofTopic === undefined || interested === undefined) return
    interested.delete(partition)
    if (interested.size === 0) ofTopic.delete(partition.partition)
    if (ofTopic.size === 0) this.topics.delete(partition.topicId)
  }

  touch(topicId: Uuid, partition: number, kind: TouchKind): void {
    const interested = this.topics.get(topicId)?.get(partition)
    if (interested === undefined) return
    for (const each of interested) each.touched(kind)
  }

  onFollowerRead(read: SessionPartition): void {
    const interested = this.topics.get(read.topicId)?.get(read.partition)
    if (interested === undefined) return
    for (const each of interested) each.onFollowerRead(read)
  }
}
