import type { Clock } from '../../base/ports.ts'
import type { Millis, Uuid } from '../../base/units.ts'
import { MovingRate } from '../../base/metrics/moving-rate.ts'
import { ErrorCode } from '../../protocol/errors.ts'

const slots = {
  recordsIn: 0,
  recordsOut: 1,
  bytesIn: 2,
  bytesOut: 3,
  bytesRejected: 4,
  replicationBytesIn: 5,
  replicationBytesOut: 6,
  reassignmentBytesIn: 7,
  reassignmentBytesOut: 8,
  produceRequests: 9,
  fetchRequests: 10,
  failedProduceRequests: 11,
  failedFetchRequests: 12,
} as const

export type TrafficCounter = keyof typeof slots
export const trafficCounters = Object.keys(slots) as readonly TrafficCounter[]
const rateWindowMs: Millis = 15 * 60_000

/** Kafka expects these outcomes, and does not count them as failed requests (ReplicaManager.appendToLocalLog and readFromLog). */
const expectedOfBoth = [
  ErrorCode.NONE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
]
const expectedOfProduce: ReadonlySet<number> = new Set([
  ...expectedOfBoth,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.CORRUPT_MESSAGE,
])
const expectedOfFetch: ReadonlySet<number> = new Set([
  ...expectedOfBoth,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.OFFSET_OUT_OF_RANGE,
])

/** The traffic of one topic on this broker, or of the whole broker. A topic's counts also go to `total`. */
export class Traffic {
  private readonly counts = new Float64Array(trafficCounters.length)
  private readonly total: Traffic | null
  private readonly rates: Readonly<Record<'bytesIn' | 'bytesOut', MovingRate>>

  constructor(total: Traffic | null, now: Millis) {
    this.total = total
    this.rates = { bytesIn: new MovingRate(rateWindowMs, now), bytesOut: new MovingRate(rateWindowMs, now) }
  }

  count(counter: TrafficCounter): number {
    return this.counts[slots[counter]] ?? 0
  }

  /** Bytes per second, averaged over 15 minutes. */
  rate(counter: 'bytesIn' | 'bytesOut', now: Millis): number {
    return this.rates[counter].read(this.count(counter), now)
  }

  /** One partition of a Produce request, with the result of its append. */
  onProduce(error: number, bytes: number): void {
    this.add(slots.produceRequests, 1)
    if (error === ErrorCode.MESSAGE_TOO_LARGE) this.add(slots.bytesRejected, bytes)
    else if (error !== ErrorCode.NONE && !expectedOfProduce.has(error)) this.add(slots.failedProduceRequests, 1)
  }

  /** One partition of a Fetch response. */
  onFetch(error: number): void {
    this.add(slots.fetchRequests, 1)
    if (error !== ErrorCode.NONE && !expectedOfFetch.has(error)) this.add(slots.failedFetchRequests, 1)
  }

  onLeaderAppend(bytes: number, records: number): void {
    this.add(slots.bytesIn, bytes)
    this.add(slots.recordsIn, records)
  }

  onFollowerAppend(bytes: number, isReassignment: boolean): void {
    this.add(slots.replicationBytesIn, bytes)
    if (isReassignment) this.add(slots.reassignmentBytesIn, bytes)
  }

  onSentToConsumer(bytes: number, records: number): void {
    this.add(slots.bytesOut, bytes)
    this.add(slots.recordsOut, records)
  }

  onSentToFollower(bytes: number, isReassignment: boolean): void {
    this.add(slots.replicationBytesOut, bytes)
    if (isReassignment) this.add(slots.reassignmentBytesOut, bytes)
  }

  private add(slot: number, amount: number): void {
    this.counts[slot] = (this.counts[slot] ?? 0) + amount
    this.total?.add(slot, amount)
  }
}

/** Client traffic since the broker started or, for a topic, since the broker has had a replica of it. */
export interface TrafficTotals {
  readonly bytesIn: number
  readonly bytesOut: number
  readonly recordsIn: number
  readonly recordsOut: number
}

export interface TrafficSnapshot {
  readonly broker: TrafficTotals
  readonly topics: readonly (TrafficTotals & { readonly topic: string })[]
}

interface TopicReplica {
  readonly topic: string
  readonly topicId: Uuid
}

/** The traffic of a broker. A topic has counters only while it has a replica here, so clients cannot add entries by naming topics. */
export class BrokerTraffic {
  readonly total: Traffic
  private readonly clock: Clock
  private readonly byId = new Map<Uuid, { readonly topic: string; readonly traffic: Traffic; readonly replicas: Set<TopicReplica> }>()

  constructor(clock: Clock) {
    this.clock = clock
    this.total = new Traffic(null, clock.mono())
  }

  /** Returns the counters of the replica's topic. */
  addReplica(replica: TopicReplica): Traffic {
    const { topic, topicId } = replica
    const entry = this.byId.get(topicId) ?? { topic, traffic: new Traffic(this.total, this.clock.mono()), replicas: new Set() }
    this.byId.set(topicId, entry)
    entry.replicas.add(replica)
    return entry.traffic
  }

  removeReplica(replica: TopicReplica): void {
    const replicas = this.byId.get(replica.topicId)?.replicas
    replicas?.delete(replica)
    if (replicas?.size === 0) this.byId.delete(replica.topicId)
  }

  /** By name. If a topic was recreated and its old replicas are not closed yet, the new one counts. */
  topics(): ReadonlyMap<string, Traffic> {
    return new Map([...this.byId.values()].map(({ topic, traffic }) => [topic, traffic]))
  }

  snapshot(): TrafficSnapshot {
    return { broker: totalsOf(this.total), topics: [...this.topics()].map(([topic, traffic]) => ({ topic, ...totalsOf(traffic) })) }
  }
}

function totalsOf(traffic: Traffic): TrafficTotals {
  return {
    bytesIn: traffic.count('bytesIn'),
    bytesOut: traffic.count('bytesOut'),
    recordsIn: traffic.count('recordsIn'),
    recordsOut: traffic.count('recordsOut'),
  }
}
