import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, type NodeId, NO_OFFSET, type Offset } from '../../../base/units.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { kafkaSessionTimes, type SessionTimes } from '../../../config/session-times.ts'
import { declaredSessionTimes, isOdradekBroker, type RegisteredFeature } from '../../../metadata/session-times.ts'
import {
  type BrokerFacts,
  type Contact,
  extendedSessionMsMax,
  fencingDeadline,
  recentFastFences,
  silenceMsOf,
  silenceStart,
  type SilentNode,
  type TermFacts,
  timeoutMsOf,
} from './fencing-deadline.ts'
import { Overload } from './overload.ts'

/** The part of a broker's registration that its session depends on. */
interface Registration {
  readonly id: NodeId
  readonly epoch: Offset
  readonly features: readonly RegisteredFeature[]
}

/** One long gap between heartbeats is a pause. Two among the latest `count` are the broker's interval, if they exceed `minMs`. */
interface GapRule {
  readonly count: number
  readonly minMs: Millis
  readonly maxMs: Millis
}

interface Session extends BrokerFacts {
  readonly epoch: Offset
  readonly gapRule: GapRule
  /** The latest gaps between a heartbeat response and the next heartbeat. */
  gaps: readonly Millis[]
  /** Heartbeats that wait for their response. */
  waiting: number
  /** The heartbeat from which the next one's delay is measured for `Overload`, or NEVER. */
  delayMeasuredFrom: Millis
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

/** A Kafka broker declares no interval, so the gaps show its setting. */
const kafkaGapRule: GapRule = { count: 2, minMs: 0, maxMs: 20_000 }

/** The gaps of an Odradek broker show a slow link or CPU. Pauses with a second of regular heartbeats in between do not count. */
const slowGapsCount = 5

/** A starved controller wakes late every time, and must still fence a hung broker. The stall that exceeds this sum counts in full. */
const ownStallsMsMax: Millis = extendedSessionMsMax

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

function newContact(heartbeatAt: Millis | null): Contact {
  return { heartbeatAt, ownStallMs: 0, respondedAt: -Infinity, foundWaitingAt: -Infinity, refusedAt: null }
}

/**
 * Collects the facts from which `fencingDeadline` decides, like Kafka's BrokerHeartbeatManager. This state is not in the log: a new active
 * controller gives every broker a grace period. A mistake here costs availability but never data, because fencing is always safe.
 */
export class Sessions {
  private readonly configured: SessionTimes
  private readonly adaptiveTimeoutMaxMs: Millis
  private readonly overload: Overload
  private readonly sessions = new Map<NodeId, Session>()
  private term: TermFacts = {
    startedAt: -Infinity,
    silentPredecessor: null,
    predecessorLeadsUntil: -Infinity,
    electionGraceUntil: -Infinity,
    allSilentAt: -Infinity,
    allSilentEndedAt: -Infinity,
    fastFences: new Map(),
  }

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
    for (const session of this.sessions.values()) if (this.isResponsive(now, session)) session.overloadMs = this.extensionMs
  }

  /** Starts a controller term, in which every broker gets a fresh session. `lastOffset` is the last offset of the metadata log. */
  begin(
    now: Millis,
    brokers: Iterable<BrokerImage>,
    silentPredecessor: SilentNode | null,
    predecessorLeadsUntil: Millis,
    lastOffset: Offset,
  ): void {
    this.sessions.clear()
    this.term = {
      startedAt: now,
      silentPredecessor,
      predecessorLeadsUntil,
      electionGraceUntil: this.term.electionGraceUntil,
      allSilentAt: now + silenceMsOf(this.configured),
      allSilentEndedAt: -Infinity,
      fastFences: new Map(),
    }
    for (const broker of brokers) {
      const session = this.open(broker, null)
      // No broker is connected to this controller yet, so a new incarnation may register until the old one sends a heartbeat.
      session.connectionLost = true
      session.fenceOffset = lastOffset
    }
  }

  /** After a slow election, brokers need longer to find the new controller, which has not seen their gaps yet. Called for each term. */
  allowForSlowElection(now: Millis, extendedTimeoutMs: Millis): void {
    const graceMs = Math.min(extendedTimeoutMs + this.configured.sessionTimeoutMs, extendedSessionMsMax)
    this.term.electionGraceUntil = extendedTimeoutMs === 0 ? -Infinity : now + graceMs
  }

  touch(now: Millis, broker: Registration, metadataOffset: Offset): void {
    const { term } = this
    const session = this.sessionOf(now, broker)
    session.gaps = [...session.gaps, now - silenceStart(session, term)].slice(-session.gapRule.count)
    const observed = observedTimes(session)
    session.measured = observed === session.granted || this.mayExtend(now, session) ? observed : session.granted
    this.overload.onHeartbeat(now, broker.id, now - session.delayMeasuredFrom - session.granted.heartbeatIntervalMs)
    // A starting broker is late because it loads its logs, and a Kafka broker's interval is unknown.
    if (session.metadataOffset >= 0 && session.gapRule !== kafkaGapRule) session.delayMeasuredFrom = now
    session.overloadMs = this.extensionMs
    session.contact = newContact(now)
    session.metadataOffset = Math.max(session.metadataOffset, metadataOffset)
    session.connectionLost = false
    if (now >= term.allSilentAt) term.allSilentEndedAt = now
    term.allSilentAt = Math.max(term.allSilentAt, now + silenceMsOf(session.measured))
  }

  /** The only late broker among sound ones is fenced in time, because they can take over. */
  private mayExtend(now: Millis, session: Session): boolean {
    const others = [...this.sessions.values()].filter((it) => it !== session)
    const isLate = (it: Session): boolean => it.gapRule !== kafkaGapRule && observedTimes(it) !== it.granted
    const isSilent = (it: Session): boolean => now - silenceStart(it, this.term) > it.measured.sessionTimeoutMs
    return session.gapRule === kafkaGapRule || others.length < 2 || others.some((it) => isLate(it) || isSilent(it))
  }

  private isResponsive(now: Millis, session: Session): boolean {
    return now - silenceStart(session, this.term) < silenceMsOf(session.measured)
  }

  private sessionOf(now: Millis, broker: Registration): Session {
    const known = this.sessions.get(broker.id)
    return known?.epoch === broker.epoch ? known : this.open(broker, now)
  }

  private open({ id, epoch, features }: Registration, heartbeatAt: Millis | null): Session {
    const granted = grantedTimes(this.configured, features)
    const minMs = granted.sessionTimeoutMs / observedHeartbeatsPerSession
    const maxMs = this.adaptiveTimeoutMaxMs / observedHeartbeatsPerSession
    const session: Session = {
      id,
      epoch,
      granted,
      gapRule: isOdradekBroker(features) ? { count: slowGapsCount, minMs, maxMs } : kafkaGapRule,
      gaps: [],
      measured: granted,
      waiting: 0,
      contact: newContact(heartbeatAt),
      delayMeasuredFrom: NEVER,
      overloadMs: 0,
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
      const { contact } = session
      contact.respondedAt = Math.max(contact.respondedAt, now - contact.ownStallMs)
    }
  }

  /** Renews an expired session if its broker waits for a response. Returns whether it does. */
  renewIfWaiting(now: Millis, broker: NodeId): boolean {
    const session = this.sessions.get(broker)
    if (session === undefined || session.waiting === 0) return false
    session.contact.foundWaitingAt = now - session.contact.ownStallMs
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
    return this.isResponsive(now, session)
  }

  /** The broker's `fencingDeadline`, or NEVER if this registration has no session. */
  deadline(broker: NodeId, epoch: Offset): Millis {
    const session = this.sessions.get(broker)
    return session?.epoch === epoch ? fencingDeadline(session, this.term) : NEVER
  }

  /** The controller itself stalled, and could not receive heartbeats. Returns whether that extends the session of the `expired` broker. */
  extendForOwnStall(stalledMs: Millis, expired: NodeId): boolean {
    const extended = [...this.sessions.values()].filter((it) => it.contact.ownStallMs < ownStallsMsMax)
    for (const { contact, granted } of extended) contact.ownStallMs += stalledMs + 2 * granted.heartbeatIntervalMs
    return extended.some((it) => it.id === expired)
  }

  /** The listeners of an unfenced broker refused a connection. If its deadline is now AT_ONCE, the caller must call `onFastFence`. */
  onConnectionRefused(now: Millis, broker: Registration): void {
    this.sessionOf(now, broker).contact.refusedAt = now
  }

  /** Counts a fencing for a refused connection against the broker's limit. */
  onFastFence(now: Millis, broker: Registration): void {
    this.sessionOf(now, broker).contact.refusedAt = null
    this.term.fastFences.set(broker.id, [...recentFastFences(now, broker.id, this.term), now])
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
}
