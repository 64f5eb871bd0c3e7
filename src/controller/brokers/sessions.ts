import { type Millis, NEVER, type NodeId, NO_OFFSET, type Offset } from '../../base/units.ts'
import type { BrokerImage } from '../../metadata/brokers-image.ts'
import { fastFencesMax, fastFenceWindowMs } from '../settings.ts'

export interface SessionTimes {
  readonly sessionTimeoutMs: Millis
  readonly heartbeatIntervalMs: Millis
}

/** A node that has been unresponsive for `forMs`. */
export interface SilentNode {
  readonly id: NodeId
  readonly forMs: Millis
}

interface Session {
  readonly epoch: Offset
  lastContact: Millis
  /** The metadata offset that the broker has replayed. */
  metadataOffset: Offset
  /** The heartbeat connection closed, and no heartbeat has arrived since. */
  connectionLost: boolean
  /** Offset of the records that moved its leaders away; null unless this controller has seen the broker in controlled shutdown. */
  shutdownOffset: Offset | null
  /** Offset of the records that last fenced this broker; an upper bound if this controller did not fence it. */
  fenceOffset: Offset
  /** Exclusive end offset of the records that this controller wrote for the broker's heartbeats. */
  heartbeatRecordsEnd: Offset
}

/** Missed heartbeats after which a new incarnation may replace the old one. */
const silentHeartbeatsMin = 3

/** The longest a session is extended while all brokers are silent. Equals Kafka's default `broker.session.timeout.ms`. */
const extendedSessionMsMax: Millis = 9_000

/**
 * Tracks each broker's last heartbeat, like Kafka's BrokerHeartbeatManager. This state is not in the log: a new active controller gives
 * every broker a grace period. A mistake here costs availability but never data, because fencing is always safe.
 */
export class Sessions {
  private readonly times: SessionTimes
  /** Time without a heartbeat after which a broker counts as silent. */
  private readonly silenceMs: Millis
  private readonly sessions = new Map<NodeId, Session>()
  private readonly fastFences = new Map<NodeId, Millis[]>()
  /** Time of the latest heartbeat from any broker. */
  private lastContact: Millis = -Infinity
  /** Time of the first heartbeat after the latest period in which all brokers were silent. */
  private silenceEndedAt: Millis = -Infinity

  constructor(times: SessionTimes) {
    this.times = times
    this.silenceMs = Math.min(times.sessionTimeoutMs, silentHeartbeatsMin * times.heartbeatIntervalMs)
  }

  /**
   * Starts a controller term. Every broker gets a fresh session, except on the `silent` node, whose controller lost leadership by being
   * unresponsive. That silence counts against the broker's session, but leaves it a few heartbeat intervals. `lastOffset` is the last
   * offset of the metadata log.
   */
  begin(now: Millis, brokers: Iterable<BrokerImage>, silent: SilentNode | null, lastOffset: Offset): void {
    this.sessions.clear()
    this.fastFences.clear()
    this.lastContact = now
    this.silenceEndedAt = -Infinity
    const countedMax = this.times.sessionTimeoutMs - this.silenceMs
    for (const broker of brokers) {
      const silentMs = silent?.id === broker.id ? Math.min(silent.forMs, countedMax) : 0
      this.touch(now - silentMs, broker.id, broker.epoch, NO_OFFSET)
      // No broker is connected to this controller yet, so a new incarnation may register until the old one sends a heartbeat.
      this.connectionLost(broker.id, broker.epoch)
      this.setFenceOffset(broker.id, lastOffset)
    }
  }

  touch(now: Millis, broker: NodeId, epoch: Offset, metadataOffset: Offset): void {
    if (now - this.lastContact >= this.silenceMs) this.silenceEndedAt = now
    this.lastContact = Math.max(this.lastContact, now)
    const session = this.sessions.get(broker)
    if (session === undefined || session.epoch !== epoch) {
      this.sessions.set(broker, {
        epoch,
        lastContact: now,
        metadataOffset,
        connectionLost: false,
        shutdownOffset: null,
        fenceOffset: epoch,
        heartbeatRecordsEnd: 0,
      })
    } else {
      session.lastContact = now
      session.metadataOffset = Math.max(session.metadataOffset, metadataOffset)
      session.connectionLost = false
    }
  }

  forget(broker: NodeId): void {
    this.sessions.delete(broker)
  }

  connectionLost(broker: NodeId, epoch: Offset): boolean {
    const session = this.sessions.get(broker)
    if (session === undefined || session.epoch !== epoch) return false
    session.connectionLost = true
    return true
  }

  /**
   * Whether the current incarnation blocks the registration of a new one. Kafka waits for the session to expire, which delays a quick
   * restart. Here a closed connection or a few missed heartbeats are enough. If two live processes share an id by mistake, the first keeps
   * sending heartbeats and keeps the id.
   */
  isAlive(now: Millis, broker: NodeId, epoch: Offset): boolean {
    const session = this.sessions.get(broker)
    if (session === undefined || session.epoch !== epoch || session.connectionLost) return false
    return now - session.lastContact < this.silenceMs
  }

  /**
   * When the session expires if no further heartbeat arrives. If all brokers are silent (a shared disk or host has stalled), none could
   * take over from a fenced one, so sessions are extended. Once one broker resumes, the others get a few heartbeat intervals.
   */
  expiresAt(broker: NodeId, epoch: Offset): Millis {
    const session = this.sessions.get(broker)
    if (session === undefined || session.epoch !== epoch) return NEVER
    const { sessionTimeoutMs } = this.times
    const due = Math.max(session.lastContact + sessionTimeoutMs, this.silenceEndedAt + this.silenceMs)
    const latest = session.lastContact + Math.max(sessionTimeoutMs, extendedSessionMsMax)
    return due >= this.lastContact + this.silenceMs ? latest : Math.min(due, latest)
  }

  /** Extends all sessions after the controller itself stalled and could not receive heartbeats. */
  extendAll(stalledMs: Millis): void {
    for (const session of this.sessions.values()) session.lastContact += stalledMs
  }

  metadataOffset(broker: NodeId): Offset {
    return this.sessions.get(broker)?.metadataOffset ?? NO_OFFSET
  }

  shutdownOffset(broker: NodeId): Offset | null {
    return this.sessions.get(broker)?.shutdownOffset ?? null
  }

  setShutdownOffset(broker: NodeId, offset: Offset): void {
    const session = this.sessions.get(broker)
    if (session !== undefined) session.shutdownOffset = offset
  }

  fenceOffset(broker: NodeId): Offset {
    return this.sessions.get(broker)?.fenceOffset ?? NO_OFFSET
  }

  setFenceOffset(broker: NodeId, offset: Offset): void {
    const session = this.sessions.get(broker)
    if (session !== undefined) session.fenceOffset = offset
  }

  heartbeatRecordsEnd(broker: NodeId): Offset | null {
    return this.sessions.get(broker)?.heartbeatRecordsEnd ?? null
  }

  setHeartbeatRecordsEnd(broker: NodeId, offset: Offset): void {
    const session = this.sessions.get(broker)
    if (session !== undefined) session.heartbeatRecordsEnd = offset
  }

  /** Counts a fast fence against the broker's rate limit. Returns false if the limit is reached. */
  takeFastFence(now: Millis, broker: NodeId): boolean {
    const recent = (this.fastFences.get(broker) ?? []).filter((at) => now - at < fastFenceWindowMs)
    const allowed = recent.length < fastFencesMax
    if (allowed) recent.push(now)
    this.fastFences.set(broker, recent)
    return allowed
  }
}
