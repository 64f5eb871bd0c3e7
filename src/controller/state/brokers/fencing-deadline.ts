import type { Millis, NodeId } from '../../../base/units.ts'
import { kafkaSessionTimes, type SessionTimes } from '../../../config/session-times.ts'
import { silentHeartbeatsMin } from '../../../protocol/election-horizon.ts'
import { fastFencesMax, fastFenceWindowMs } from '../settings.ts'

/** A node that has been unresponsive for `forMs`. */
export interface SilentNode {
  readonly id: NodeId
  readonly forMs: Millis
}

/** The facts about a broker since its last heartbeat. Each heartbeat replaces all of them. */
export interface Contact {
  /** The last heartbeat or registration; null if this controller has received none in its term. */
  readonly heartbeatAt: Millis | null
  /** The allowance for the controller's own stalls. */
  ownStallMs: Millis
  /** When the controller last responded to a heartbeat, less the `ownStallMs` of that time, so that only later stalls count. */
  respondedAt: Millis
  /** When the controller last found a heartbeat still waiting at the deadline, less the `ownStallMs` of that time. */
  foundWaitingAt: Millis
  /** When the broker's listeners refused a connection; null if they have not, or if the broker was then fenced. */
  refusedAt: Millis | null
}

/** The facts about one registration of a broker. */
export interface BrokerFacts {
  readonly id: NodeId
  /** The times that follow from the registration and the controller's settings. */
  readonly granted: SessionTimes
  /** The granted times, or longer ones while the gaps between its heartbeats are long. */
  measured: SessionTimes
  /** The extension for overload. It changes only while the broker is responsive, so later load does not postpone a failover. */
  overloadMs: Millis
  contact: Contact
}

/** The facts about the controller's term, which all brokers share. */
export interface TermFacts {
  readonly startedAt: Millis
  /** The previous controller's node, if it lost leadership by being unresponsive. */
  readonly silentPredecessor: SilentNode | null
  /** The previous controller may renew leases until this time. */
  readonly predecessorLeadsUntil: Millis
  /** The end of the time that brokers get to find this controller after a slow election. */
  electionGraceUntil: Millis
  /** When all brokers count as silent, if no further heartbeat arrives. */
  allSilentAt: Millis
  /** The first heartbeat after the latest period in which all brokers were silent. */
  allSilentEndedAt: Millis
  /** When each broker id was recently fenced for a refused connection. */
  readonly fastFences: Map<NodeId, readonly Millis[]>
}

/** The longest a session is extended while all brokers are silent or overloaded. Equals Kafka's default `broker.session.timeout.ms`. */
export const extendedSessionMsMax: Millis = kafkaSessionTimes.sessionTimeoutMs

/** The deadline of a broker that is fenced without any wait. */
export const AT_ONCE: Millis = -Infinity

/**
 * When the controller fences a broker if no further heartbeat arrives. Kafka adds the session timeout to the last heartbeat. Here the
 * deadline is `start + timeout` too, and the facts below move its parts. golden-trace.test.ts has an example of each row.
 *
 *   Part      Fact                                     Effect
 *   --------  ---------------------------------------  ---------------------------------------------------------------------------------
 *   start     last heartbeat                           that time
 *             no heartbeat in this term                the start of the term, or the last moment at which the predecessor may be active
 *             the same, on a silent predecessor's node earlier by that silence, but three heartbeat intervals remain
 *             a heartbeat waited for its response      not before the response
 *             the controller's own stall               later by the stall and two heartbeat intervals, until these add up to 9 s
 *   timeout   registration                             the granted timeout: by default 1.3 s, and 9 s for a Kafka broker
 *             measured slowness                        at least three of the broker's gaps between heartbeats
 *             overload                                 at least the granted timeout plus the extension, up to 9 s
 *   deadline  all brokers are silent                   9 s after the start, or the timeout if longer, because none could take over
 *             one of them has returned                 within that limit, at least three intervals and the extension after its return
 *             slow election                            not before the end of the grace period, except on a silent predecessor's node
 *             refused connection                       at once, up to `fastFencesMax` times per `fastFenceWindowMs`
 */
export function fencingDeadline(broker: Readonly<BrokerFacts>, term: Readonly<TermFacts>): Millis {
  const { refusedAt } = broker.contact
  if (refusedAt !== null && recentFastFences(refusedAt, broker.id, term).length < fastFencesMax) return AT_ONCE
  const start = silenceStart(broker, term)
  const due = Math.max(start + timeoutMsOf(broker), term.allSilentEndedAt + silenceMsOf(broker.measured) + broker.overloadMs)
  const latest = start + Math.max(broker.measured.sessionTimeoutMs, extendedSessionMsMax)
  const deadline = due >= term.allSilentAt ? latest : Math.min(due, latest)
  return isOnSilentPredecessor(broker, term) ? deadline : Math.max(deadline, term.electionGraceUntil)
}

/** The `start` of `fencingDeadline`: the time from which the broker's silence counts. It may lie in the future. */
export function silenceStart(broker: Readonly<BrokerFacts>, term: Readonly<TermFacts>): Millis {
  const { heartbeatAt, respondedAt, foundWaitingAt, ownStallMs } = broker.contact
  const waitedUntil = Math.max(respondedAt, foundWaitingAt + broker.granted.heartbeatIntervalMs)
  return Math.max(heartbeatAt ?? startWithoutHeartbeat(broker, term), waitedUntil) + ownStallMs
}

function startWithoutHeartbeat({ id, granted }: Readonly<BrokerFacts>, term: Readonly<TermFacts>): Millis {
  const { startedAt, silentPredecessor, predecessorLeadsUntil } = term
  if (predecessorLeadsUntil > startedAt) return predecessorLeadsUntil
  if (silentPredecessor?.id !== id) return startedAt
  return startedAt - Math.min(silentPredecessor.forMs, granted.sessionTimeoutMs - silenceMsOf(granted))
}

function isOnSilentPredecessor({ id, contact }: Readonly<BrokerFacts>, term: Readonly<TermFacts>): boolean {
  return contact.heartbeatAt === null && term.silentPredecessor?.id === id
}

/** The `timeout` of `fencingDeadline`. */
export function timeoutMsOf({ granted, measured, overloadMs }: Readonly<BrokerFacts>): Millis {
  return Math.max(measured.sessionTimeoutMs, Math.min(granted.sessionTimeoutMs + overloadMs, extendedSessionMsMax))
}

/** Time without a heartbeat after which a broker counts as silent. */
export function silenceMsOf({ sessionTimeoutMs, heartbeatIntervalMs }: SessionTimes): Millis {
  return Math.min(sessionTimeoutMs, silentHeartbeatsMin * heartbeatIntervalMs)
}

export function recentFastFences(now: Millis, broker: NodeId, term: Readonly<TermFacts>): readonly Millis[] {
  return (term.fastFences.get(broker) ?? []).filter((at) => now - at < fastFenceWindowMs)
}
