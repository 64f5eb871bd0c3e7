import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, type NodeId, NO_OFFSET, type Offset } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { kafkaSessionTimes, type SessionTimes } from '../../../config/session-times.ts'
import { declaredSessionTimes, isOdradekBroker, type RegisteredFeature } from '../../../metadata/session-times.ts'
import { Overload } from './overload.ts'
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

/** One long gap between heartbeats is a pause. Two among the latest `count` are the broker's interval, if they exceed `minMs`. */
interface GapRule {
  readonly count: number
  readonly minMs: Millis
  readonly maxMs: Millis
}

interface Session {
  readonly epoch: Offset
  /** The times that follow from the registration and the controller's settings. */
  readonly granted: SessionTimes
  readonly gapRule: GapRule
  /** The latest gaps between a heartbeat response and the next heartbeat. */
  gaps: readonly Millis[]
  /** The granted times, or longer ones while the gaps are long. */
  times: SessionTimes
  /** Heartbeats that wait for their response. */
  waiting: number
  lastContact: Millis
  /** The last heartbeat that this controller received, or NEVER. Unlike `lastContact`, it includes no grace period. */
  heartbeatAt: Millis
  /** The extension for overload. It changes only while the broker is responsive, so later load does not postpone a failover. */
  extensionMs: Millis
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

/** The longest a session is extended while all brokers are silent or overloaded. Equals Kafka's default `broker.session.timeout.ms`. */
const extendedSessionMsMax: Millis = kafkaSessionTimes.sessionTimeoutMs

/** A Kafka broker declares no interval, so the gaps show its setting. */
const kafkaGapRule: GapRule = { count: 2, minMs: 0, maxMs: 20_000 }

/** The gaps of an Odradek broker show a slow link or CPU. Pauses with a second of regular heartbeats in between do not count. */
const slowGapsCount = 5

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

function observedTimes({ granted, gaps, gapRule }: Session): SessionTimes {
  const observed = Math.min(gaps.toSorted((a, b) => b - a)[1] ?? 0, gapRule.maxMs)
  if (observed <= Math.max(granted.heartbeatIntervalMs, gapRule.minMs)) return granted
  return { heartbeatIntervalMs: observed, sessionTimeoutMs: Math.max(granted.sessionTimeoutMs, observedHeartbeatsPerSession * observed) }
}

function timeoutMsOf({ granted, times, extensionMs }: Session): Millis {
  return Math.max(times.sessionTimeoutMs, Math.min(granted.sessionTimeoutMs + extensionMs, extendedSessionMsMax))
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
  private readonly adaptiveTimeoutMaxMs: Millis
  private readonly overload: Overload
  private readonly sessions = new Map<NodeId, Session>()
  private readonly fastFences = new Map<NodeId, Millis[]>()
  /** When all brokers count as silent, if no further heartbeat arrives. */
  private allSilentAt: Millis = -Infinity
  /** Time of the first heartbeat after the latest period in which all brokers were silent. */
  private silenceEndedAt: Millis = -Infinity
  /** The broker on the node of the previous controller, if that was unresponsive, until its first heartbeat. */
  private silentId: NodeId | null = null
  /** No session expires before this time, except that of `silentId`. */
  private graceUntil: Millis = -Infinity

  constructor(configured: SessionTimes, adaptiveTimeoutMaxMs: Millis, log?: Log) {
    this.adaptiveTimeoutMaxMs = adaptiveTimeoutMaxMs
    this.configured = configured
    this.overload = new Overload(Math.min(adaptiveTimeoutMaxMs, extendedSessionMsMax) - configured.sessionTimeoutMs, log)
  }

  /** The time that sessions get in addition while the cluster is overloaded; otherwise 0. */
  get extensionMs(): Millis {
    return this.overload.extensionMs
  }

  /** The controller has decided to write this many records. */
  onBatch(now: Millis, records: number): void {
    if (records === 0) return
    this.overload.onBatch(now, records)
    if (this.extensionMs === 0) return
    for (const session of this.sessions.values())
      if (now - session.lastContact < silenceMsOf(session.times)) session.extensionMs = this.extensionMs
  }

  /**
   * Starts a controller term. Every broker gets a fresh session, except on the `silent` node, whose controller lost leadership by being
   * unresponsive. That silence counts against the broker's session, but leaves it a few heartbeat intervals. `lastOffset` is the last
   * offset of the metadata log.
   */
  begin(now: Millis, brokers: Iterable<BrokerImage>, silent: SilentNode | null, lastOffset: Offset): void {
    this.sessions.clear()
    this.fastFences.clear()
    this.silentId = silent?.id ?? null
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

  /** After a slow election, brokers need longer to find the new controller, which has not seen their gaps yet. Called for each term. */
  allowForSlowElection(now: Millis, extendedTimeoutMs: Millis): void {
    const graceMs = Math.min(extendedTimeoutMs + this.configured.sessionTimeoutMs, extendedSessionMsMax)
    this.graceUntil = extendedTimeoutMs === 0 ? -Infinity : now + graceMs
  }

  touch(now: Millis, broker: Registration, metadataOffset: Offset): void {
    const known = this.sessions.get(broker.id)
    const session = known?.epoch === broker.epoch ? known : this.open(now, broker)
    session.gaps = [...session.gaps, now - session.lastContact].slice(-session.gapRule.count)
    const observed = observedTimes(session)
    session.times = observed === session.granted || this.mayExtend(now, session) ? observed : session.granted
    this.overload.onHeartbeat(now, broker.id, now - session.heartbeatAt - session.granted.heartbeatIntervalMs)
    // A starting broker is late because it loads its logs, and a Kafka broker's interval is unknown.
    if (session.metadataOffset >= 0 && session.gapRule !== kafkaGapRule) session.heartbeatAt = now
    session.extensionMs = this.extensionMs
    session.lastContact = now
    session.metadataOffset = Math.max(session.metadataOffset, metadataOffset)
    session.connectionLost = false
    if (broker.id === this.silentId) this.silentId = null
    if (now >= this.allSilentAt) this.silenceEndedAt = now
    this.allSilentAt = Math.max(this.allSilentAt, now + silenceMsOf(session.times))
  }

  /** The only late broker among sound ones is fenced in time, because they can take over. */
  private mayExtend(now: Millis, session: Session): boolean {
    const others = [...this.sessions.values()].filter((it) => it !== session)
    const isLate = (it: Session): boolean => it.gapRule !== kafkaGapRule && observedTimes(it) !== it.granted
    const isSilent = (it: Session): boolean => now - it.lastContact > it.times.sessionTimeoutMs
    return session.gapRule === kafkaGapRule || others.length < 2 || others.some((it) => isLate(it) || isSilent(it))
  }

  private open(now: Millis, { id, epoch, features }: Registration): Session {
    const granted = grantedTimes(this.configured, features)
    const minMs = granted.sessionTimeoutMs / observedHeartbeatsPerSession
    const maxMs = this.adaptiveTimeoutMaxMs / observedHeartbeatsPerSession
    const session: Session = {
      epoch,
      granted,
      gapRule: isOdradekBroker(features) ? { count: slowGapsCount, minMs, maxMs } : kafkaGapRule,
      gaps: [],
      times: granted,
      waiting: 0,
      lastContact: now,
      heartbeatAt: NEVER,
      extensionMs: 0,
      metadataOffset: NO_OFFSET,
      connectionLost: false,
      shutdownOffset: null,
      fenceOffset: epoch,
      heartbeatRecordsEnd: 0,
    }
    this.sessions.set(id, session)
    return session
  }

  /**
   * A broker sends no heartbeat while it waits for a response, which may need a commit on a slow disk. That wait is not its silence.
   * Returns a function to call with the time of the response.
   */
  awaitResponse(broker: NodeId, epoch: Offset): (now: Millis) => void {
    const session = this.sessions.get(broker)
    if (session?.epoch !== epoch) return () => {}
    session.waiting += 1
    return (now) => {
      session.waiting -= 1
      session.lastContact = Math.max(session.lastContact, now)
    }
  }

  /** Renews an expired session if its broker waits for a response. Returns whether it does. */
  renewIfWaiting(now: Millis, broker: NodeId): boolean {
    const session = this.sessions.get(broker)
    if (session === undefined || session.waiting === 0) return false
    session.lastContact = now + session.granted.heartbeatIntervalMs
    return true
  }

  /** The session timeout while slow heartbeats or overload keep it above the granted one; otherwise 0. */
  extendedTimeoutMs(broker: NodeId): Millis {
    const session = this.sessions.get(broker)
    return session === undefined || timeoutMsOf(session) === session.granted.sessionTimeoutMs ? 0 : timeoutMsOf(session)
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
    return now - session.lastContact < silenceMsOf(session.times)
  }

  /**
   * When the session expires if no further heartbeat arrives. If all brokers are silent (a shared disk or host has stalled), none could
   * take over from a fenced one, so sessions are extended. Once one broker resumes, the others get a few heartbeat intervals.
   */
  expiresAt(broker: NodeId, epoch: Offset): Millis {
    const session = this.sessions.get(broker)
    if (session === undefined || session.epoch !== epoch) return NEVER
    const { times } = session
    const due = Math.max(session.lastContact + timeoutMsOf(session), this.silenceEndedAt + silenceMsOf(times) + session.extensionMs)
    const latest = session.lastContact + Math.max(times.sessionTimeoutMs, extendedSessionMsMax)
    const graceUntil = broker === this.silentId ? -Infinity : this.graceUntil
    return Math.max(graceUntil, due >= this.allSilentAt ? latest : Math.min(due, latest))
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
