import { assert } from '../base/assert.ts'
import { NO_UUID, type Epoch, type Millis, type Offset, type Uuid } from '../base/units.ts'
import { ErrorCode } from '../protocol/errors.ts'
import type { FetchRequest } from '../protocol/messages/fetch.ts'
import type { FetchInterest } from './fetch-interest.ts'
import type { FetchWaiter, PartitionData, PartitionResult, TopicNames, TouchKind } from './fetch-sessions.ts'
import { initialSessionEpoch, noSessionId } from './session-epochs.ts'
import { DeferredWatermarks } from './deferred-watermarks.ts'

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
  }

  /** Whether no offsets have been sent in the client's current leader epoch. */
  get wasToldNothing(): boolean {
    return this.sentHighWatermark < 0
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
export class FetchSession {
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
  private readonly topics = new Map<string, Map<number, SessionPartition>>()
  private count = 0
  /** In the order in which they will be read. */
  private dirty = new Set<SessionPartition>()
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
    return this.dirty.size > 0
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

  /** Takes the partitions whose deferred high watermark must be sent now. */
  takeOverdue(now: Millis): readonly SessionPartition[] {
    return this.deferred.takeUntil(now - this.maxWaitMs)
  }

  /** Applies the request's added, changed and forgotten partitions. */
  update(request: FetchRequest, names: TopicNames, interest: FetchInterest): void {
    this.maxWaitMs = request.maxWaitMs
    for (const topic of request.topics) this.updateTopic(topic, names, interest)
    for (const topic of request.forgottenTopicsData) {
      for (const partition of topic.partitions) this.forget(this.keyOf(topic), partition, interest)
    }
  }

  /** Takes the dirty partitions; `putBack` returns those that stay dirty. Resolves their topic names and ids again. */
  takeDirty(names: TopicNames, interest: FetchInterest): readonly SessionPartition[] {
    if (this.dirty.size === 0) return []
    const taken = [...this.dirty]
    // A new Set is cheaper than `clear()`; see TurnoverMap.
    this.dirty = new Set()
    for (const partition of taken) this.resolve(partition, names, interest)
    return taken
  }

  /**
   * Rebuilds the dirty set in this order: partitions that were not read or did not fit into the response, partitions touched meanwhile, and
   * partitions that returned data or an error and may have more. The remaining ones are clean.
   */
  putBack(taken: readonly SessionPartition[], results: readonly PartitionResult[]): void {
    if (taken.length === 0) return
    const read = new Set(results.filter(({ isLeftOut }) => isLeftOut !== true).map(({ partition }) => partition))
    const unread = taken.filter((partition) => !read.has(partition) && this.holds(partition))
    const more = results
      .filter(({ partition, data }) => this.holds(partition) && partition.mustInclude(data))
      .map(({ partition }) => partition)
    this.dirty = new Set([...unread, ...this.dirty, ...more])
  }

  private holds(partition: SessionPartition): boolean {
    return this.topics.get(this.keyOf(partition))?.get(partition.partition) === partition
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
    this.dirty.delete(gone)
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
