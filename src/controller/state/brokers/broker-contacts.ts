import { type Millis, NEVER, type NodeId } from '../../../base/units.ts'
import type { SessionTimes } from '../../../config/session-times.ts'
import type { BrokerImage } from '../../../metadata/brokers-image.ts'
import { grantedTimes } from './sessions.ts'

/** The shortest time between two resignations of one process. */
const resignationIntervalMs: Millis = 30_000

/**
 * Decides when the active controller resigns because most brokers do not reach it (decision 0075).
 *
 * 1. A broker counts if it was unfenced at some time in this term, and has not begun a controlled shutdown.
 * 2. A broker that has sent a heartbeat in this term is silent shortly before its session expires, so it is not fenced.
 * 3. Any other broker is silent only after its session has expired. So a successor fences dead brokers, and by rule 1 the resignations end.
 * 4. A broker on a voter's node is never silent. It uses the same link as that voter, which check-quorum covers.
 */
export class BrokerContacts {
  private readonly configured: SessionTimes
  private readonly silentAt = new Map<NodeId, Millis>()
  private notBefore: Millis = -Infinity

  constructor(configured: SessionTimes) {
    this.configured = configured
  }

  beginTerm(now: Millis, brokers: Iterable<BrokerImage>): void {
    this.silentAt.clear()
    for (const { id, fenced, features } of brokers) {
      if (!fenced) this.silentAt.set(id, now + 1.5 * grantedTimes(this.configured, features).sessionTimeoutMs)
    }
  }

  onHeartbeat(now: Millis, { id, fenced, features }: BrokerImage, extendedTimeoutMs: Millis = 0): void {
    if (fenced && !this.silentAt.has(id)) return
    const { sessionTimeoutMs, heartbeatIntervalMs } = grantedTimes(this.configured, features)
    this.silentAt.set(id, now + Math.max(0.75 * Math.max(sessionTimeoutMs, extendedTimeoutMs), 3 * heartbeatIntervalMs))
  }

  /** The controller itself stalled, so heartbeats may be unread. */
  onStall(now: Millis): void {
    this.notBefore = Math.max(this.notBefore, now + 2 * this.configured.heartbeatIntervalMs)
  }

  onResigned(now: Millis): void {
    this.notBefore = now + resignationIntervalMs
  }

  /** When to resign if no further heartbeat arrives, and the brokers that are silent by then. */
  nextResignation(brokers: Iterable<BrokerImage>, voters: readonly NodeId[]): { readonly at: Millis; readonly silent: readonly NodeId[] } {
    const counted = [...brokers].filter((it) => !it.inControlledShutdown && this.silentAt.has(it.id)).map((it) => it.id)
    const times = [...this.silentAt].filter(([id]) => counted.includes(id) && !voters.includes(id)).sort((a, b) => a[1] - b[1])
    const majorityAt = times[Math.floor(counted.length / 2)]?.[1] ?? NEVER
    const at = voters.length > 1 ? Math.max(majorityAt, this.notBefore) : NEVER
    return { at, silent: times.filter(([, silentAt]) => silentAt <= at).map(([id]) => id) }
  }
}
