import type { Borrowed } from '../../base/borrowed.ts'
import { assert } from '../../base/assert.ts'
import type { Millis, Uuid } from '../../base/units.ts'
import { compactionStateField } from '../../protocol/compaction-state.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import type { FetchRequestDraft, FetchResponse } from '../../protocol/messages/fetch.ts'
import type { FetchedPartition } from './fetched-partition.ts'
import { initialSessionEpoch, nextSessionEpoch, noSessionId } from './session-epochs.ts'

export type SessionPart = Required<Pick<FetchRequestDraft, 'sessionId' | 'sessionEpoch' | 'topics' | 'forgottenTopicsData'>>
type TopicDraft = FetchRequestDraft['topics'][number]
type ForgottenTopic = NonNullable<FetchRequestDraft['forgottenTopicsData']>[number]

interface InFlightRequest {
  readonly number: number
  readonly isFull: boolean
  readonly partitions: number
  /** The session was abandoned after this request was sent, so its response is ignored. */
  isAbandoned: boolean
}

/** One request that may be waiting at the leader, and one that carries changes. */
const requestsInFlightMax = 2

/**
 * The client's side of a fetch session (org.apache.kafka.clients.FetchSessionHandler).
 *
 *   none --full request, response has an id--> open --incremental requests--> open
 *   none --full request, response has id 0--> none: the broker's session cache is full, so every request is a full one
 *   open --session error, failure, unexpected response--> none: the next full request names the old id, so the broker closes it
 */
export class ClientFetchSession {
  /** The response to the last full request had no session id. */
  isDenied = false
  private id = noSessionId
  /** The epoch of the next request; 0 requests a new session. */
  private epoch = initialSessionEpoch
  private changed = new Set<FetchedPartition>()
  private readonly forgotten = new Map<string, FetchedPartition>()
  private readonly known = new Set<string>()
  private readonly inFlight: InFlightRequest[] = []
  private requests = 0

  /** The number of partitions with changes that have not been sent to the leader. */
  get changeCount(): number {
    return this.changed.size
  }

  get isWaiting(): boolean {
    return this.inFlight.length > 0
  }

  /** A second request may be in flight only in an open session, because its epoch must be known. */
  get canSend(): boolean {
    return this.inFlight.length === 0 || (this.inFlight.length < requestsInFlightMax && this.epoch !== initialSessionEpoch)
  }

  /** Includes the partition in the next request. */
  change(partition: FetchedPartition): void {
    this.forgotten.delete(partition.name)
    this.changed.add(partition)
  }

  forget(partition: FetchedPartition): void {
    this.changed.delete(partition)
    const name = partition.name
    if (this.known.has(name)) this.forgotten.set(name, partition)
  }

  next(now: Millis, ready: () => Iterable<FetchedPartition>, partitionMaxBytes: number): SessionPart {
    assert(this.canSend, 'too many fetch requests in flight')
    const isFull = this.epoch === initialSessionEpoch
    if (isFull) this.known.clear()
    this.requests += 1
    const part: SessionPart = {
      sessionId: this.id,
      sessionEpoch: this.epoch,
      topics: this.topicsOf(now, isFull ? ready() : this.changed, partitionMaxBytes),
      forgottenTopicsData: isFull || this.forgotten.size === 0 ? [] : this.forgottenTopics(),
    }
    this.inFlight.push({
      number: this.requests,
      isFull,
      partitions: part.topics.reduce((sum, topic) => sum + topic.partitions.length, 0),
      isAbandoned: false,
    })
    if (!isFull) this.epoch = nextSessionEpoch(this.epoch)
    // A new Set is cheaper than `clear()` on every fetch; see TurnoverMap.
    this.changed = new Set()
    if (this.forgotten.size > 0) this.forgotten.clear()
    return part
  }

  /**
   * Returns the number of the request that this response belongs to. Returns `stale` if its session has been abandoned, and `refused` for a
   * top-level error, after which the next request is a full one.
   */
  onResponse(response: Borrowed<FetchResponse>): number | 'refused' | 'stale' {
    const request = this.inFlight.shift()
    assert(request !== undefined, 'a fetch response without a request')
    if (request.isAbandoned) return 'stale'
    if (response.errorCode !== ErrorCode.NONE) {
      this.abandon(response.errorCode === ErrorCode.FETCH_SESSION_ID_NOT_FOUND ? noSessionId : this.id)
      return 'refused'
    }
    if (request.isFull) this.opened(request, response)
    else if (response.sessionId !== this.id) this.abandon(noSessionId)
    return request.number
  }

  /** Abandons the session and all requests in flight. */
  reset(): void {
    this.abandon(this.id)
    this.inFlight.length = 0
  }

  /** If the response omits a partition, the leader's session lacks it too, so the next request is a full one again. */
  private opened(request: InFlightRequest, response: Borrowed<FetchResponse>): void {
    const onResponse = response.responses.reduce((sum, topic) => sum + topic.partitions.length, 0)
    this.id = response.sessionId
    this.isDenied = response.sessionId === noSessionId
    this.epoch =
      response.sessionId !== noSessionId && onResponse === request.partitions ? nextSessionEpoch(initialSessionEpoch) : initialSessionEpoch
  }

  private abandon(id: number): void {
    for (const request of this.inFlight) request.isAbandoned = true
    this.id = id
    this.epoch = initialSessionEpoch
    this.known.clear()
  }

  private topicsOf(now: Millis, partitions: Iterable<FetchedPartition>, partitionMaxBytes: number): TopicDraft[] {
    const topics = new Map<Uuid, TopicDraft['partitions'][number][]>()
    for (const partition of partitions) {
      partition.sent(now, this.requests)
      this.known.add(partition.name)
      const position = {
        partition: partition.partition,
        currentLeaderEpoch: partition.leaderEpoch,
        fetchOffset: partition.logEndOffset,
        lastFetchedEpoch: partition.lastEpoch,
        logStartOffset: partition.logStartOffset,
        partitionMaxBytes: partition.bytesMax ?? partitionMaxBytes,
      }
      const { compaction } = partition
      topics
        .getOrInsert(partition.topicId, [])
        .push(compaction === undefined ? position : { ...position, ...compactionStateField.write(compaction) })
    }
    const drafts: TopicDraft[] = []
    for (const [topicId, ofTopic] of topics) drafts.push({ topicId, partitions: ofTopic })
    return drafts
  }

  private forgottenTopics(): ForgottenTopic[] {
    const topics = new Map<Uuid, number[]>()
    for (const [name, partition] of this.forgotten) {
      this.known.delete(name)
      topics.getOrInsert(partition.topicId, []).push(partition.partition)
    }
    return [...topics].map(([topicId, partitions]) => ({ topicId, partitions }))
  }
}
