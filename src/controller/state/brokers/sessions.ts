import { type Millis, NEVER, type NodeId, NO_OFFSET, type Offset } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { kafkaSessionTimes, type SessionTimes } from '../../../config/session-times.ts'
import { declaredSessionTimes, isOdradekBroker, type RegisteredFeature } from '../../../metadata/session-times.ts'
import { fastFencesMax, fastFenceWindowMs } from '../settings.ts'
import { silentHeartbeatsMin } from '../../../protocol/election-horizon.ts'

/** The part of a broker's registration that its session depends on. */
interface Registration {
  readonly id: NodeId
  readonly epoch: Offset
  readonly features: readonly RegisteredFeature[]
}

/** A node that has been unresponsive for `forMs`. */
export interface SilentNode {
  readonly id: NodeId
  readonly forMs: Millis
}

interface Session {
  readonly epoch: Offset
  /** The times that follow from the registration and the controller's settings. */
  readonly granted: SessionTimes
  /** The latest two gaps between heartbeats. Null for an Odradek broker, whose interval is known. */
  gaps: readonly [Millis, Millis] | null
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

/** The longest a session is extended while all brokers are silent. Equals Kafka's default `broker.session.timeout.ms`. */
const extendedSessionMsMax: Millis = kafkaSessionTimes.sessionTimeoutMs

/** The longest heartbeat interval that is inferred from the gaps between a Kafka broker's heartbeats. */
const observedIntervalMsMax: Millis = 20_000

/** A session lasts at least this many observed heartbeat intervals. */
const observedHeartbeatsPerSession = 3

/**
 * The times of a broker's session (decision 0062). A session is never shorter than the lease that the broker declared. A Kafka broker
 * declares nothing, so it gets at least Kafka's defaults.
 */
export function grantedTimes(configured: SessionTimes, features: readonly RegisteredFeature[]): SessionTimes {
  const declared = declaredSessionTimes(features)
  if (declared !== null) {
    return { ...declared, sessionTimeoutMs: Math.max(declared.sessionTimeoutMs, configured.sessionTimeoutMs) }
  }
  if (isOdradekBroker(features)) return configured
  return {
    sessionTimeoutMs: Math.max(configured.sessionTimeoutMs, kafkaSessionTimes.sessionTimeoutMs),
    heartbeatIntervalMs: Math.max(configured.heartbeatIntervalMs, kafkaSessionTimes.heartbeatIntervalMs),
  }
}

/** The granted times, or longer ones if the broker's heartbeats are slower. One long gap is a pause; two in a row are its interval. */
function timesOf({ granted, gaps }: Session): SessionTimes {
  const observed = gaps === null ? 0 : Math.min(...gaps, observedIntervalMsMax)
  if (observed <= granted.heartbeatIntervalMs) return granted
  return { heartbeatIntervalMs: observed, sessionTimeoutMs: Math.max(granted.sessionTimeoutMs, observedHeartbeatsPerSession * observed) }
}

/** Time without a heartbeat after which a broker counts as silent. */
function silenceMsOf({ sessionTimeoutMs, heartbeatIntervalMs }: SessionTimes): Millis {
  return Math.min(sessionTimeoutMs, silentHeartbeatsMin * heartbeatIntervalMs)
}

/**
 * Tracks each broker's last heartbeat, like Kafka's BrokerHeartbeatManager. This state is not in the log: a new active controller gives
 * every broker a grace period. A mistake here costs availability but never data, because fencing is always safe.
 */
export class Sessions {
  private readonly configured: SessionTimes
  private readonly sessions = new Map<NodeId, Session>()
  private readonly fastFences = new Map<NodeId, Millis[]>()
  /** When all brokers count as silent, if no further heartbeat arrives. */
  private allSilentAt: Millis = -Infinity
  /** Time of the first heartbeat after the latest period in which all brokers were silent. */
  private silenceEndedAt: Millis = -Infinity

  constructor(configured: SessionTimes) {
    this.configured = configured
  }

  /**
   * Starts a controller term. Every broker gets a fresh session, except on the `silent` node, whose controller lost leadership by being
   * unresponsive. That silence counts against the broker's session, but leaves it a few heartbeat intervals. `lastOffset` is the last
   * offset of the metadata log.
   */
  begin(now: Millis, brokers: Iterable<BrokerImage>, silent: SilentNode | null, lastOffset: Offset): void {
    this.sessions.clear()
    this.fastFences.clear()
    this.allSilentAt = now + silenceMsOf(this.configured)
    this.silenceEndedAt = -Infinity
    for (const broker of brokers) {
      const session = this.open(now, broker)
      const { granted } = session
      if (silent?.id === broker.id) session.lastContact -= Math.min(silent.forMs, granted.sessionTimeoutMs - silenceMsOf(granted))
      // No broker is connected to this controller yet, so a new incarnation may register until the old one sends a heartbeat.
      session.connectionLost = true
      session.fenceOffset = lastOffset
    }
  }

  /** Counts every broker's silence from `start`, until its first heartbeat. Called after `begin`. */
  postponeAll(start: Millis): void {
    for (const session of this.sessions.values()) session.lastContact = start
  }

  touch(now: Millis, broker: Registration, metadataOffset: Offset): void {
    const known = this.sessions.get(broker.id)
    const session = known?.epoch === broker.epoch ? known : this.open(now, broker)
    if (session.gaps !== null) session.gaps = [session.gaps[1], now - session.lastContact]
    session.lastContact = now
    session.metadataOffset = Math.max(session.metadataOffset, metadataOffset)
    session.connectionLost = false
    if (now >= this.allSilentAt) this.silenceEndedAt = now
    this.allSilentAt = Math.max(this.allSilentAt, now + silenceMsOf(timesOf(session)))
  }

  private open(now: Millis, { id, epoch, features }: Registration): Session {
    const session: Session = {
      epoch,
      granted: grantedTimes(this.configured, features),
      gaps: isOdradekBroker(features) ? null : [0, 0],
      lastContact: now,
      metadataOffset: NO_OFFSET,
      connectionLost: false,
      shutdownOffset: null,
      fenceOffset: epoch,
      heartbeatRecordsEnd: 0,
    }
    this.sessions.set(id, session)
    return session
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
    return now - session.lastContact < silenceMsOf(timesOf(session))
  }

  /**
   * When the session expires if no further heartbeat arrives. If all brokers are silent (a shared disk or host has stalled), none could
   * take over from a fenced one, so sessions are extended. Once one broker resumes, the others get a few heartbeat intervals.
   */
  expiresAt(broker: NodeId, epoch: Offset): Millis {
    const session = this.sessions.get(broker)
    if (session === undefined || session.epoch !== epoch) return NEVER
    const times = timesOf(session)
    const due = Math.max(session.lastContact + times.sessionTimeoutMs, this.silenceEndedAt + silenceMsOf(times))
    const latest = session.lastContact + Math.max(times.sessionTimeoutMs, extendedSessionMsMax)
    return due >= this.allSilentAt ? latest : Math.min(due, latest)
  }

  /** Extends all sessions after the controller itself stalled and could not receive heartbeats. Each broker gets two more intervals. */
  extendAll(stalledMs: Millis): void {
    for (const session of this.sessions.values()) session.lastContact += stalledMs + 2 * session.granted.heartbeatIntervalMs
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
