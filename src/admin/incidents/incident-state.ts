import type { Millis, NodeId, Offset, Timestamp } from '../../base/units.ts'
import type { Contact, ControllerTransition } from '../../metadata/recent-changes.ts'
import type { Degradation } from '../../protocol/degradations.ts'
import type { ClusterIncidentKind, IncidentEvent, PhaseType } from './incident.ts'

export const eventsPerIncidentMax = 100

export interface Outage {
  readonly id: NodeId
  readonly isControlled: boolean
  /** When the log recorded it. */
  readonly at: Timestamp
  readonly contact: Contact | null
  /** The broker has registered again. */
  isBack: boolean
}

/** The start of a time without a leader. `log`: the log's own time is exact. `unobserved`: the leader failed at some earlier time. */
export interface LeaderLoss {
  readonly at: Timestamp
  readonly source: Contact['kind'] | 'log' | 'unobserved'
}

export type TimedEvent = Omit<IncidentEvent, 'offsetMs'> & { readonly at: Timestamp }

/** An incident while the fold builds it. Partitions are keyed by their name. */
export class IncidentState {
  readonly id: Offset
  readonly firstAt: Timestamp
  lastAt: Timestamp
  endedAt: Timestamp | null = null
  /** Part of it was skipped by a snapshot, so its times are unknown. */
  hasGap = false
  /** The first outage of each broker. */
  readonly outages = new Map<NodeId, Outage>()
  controller: ControllerTransition | null = null
  /** Brokers that have not been unfenced yet. */
  readonly down = new Map<NodeId, Outage>()
  /** The latest degradation of each broker. */
  readonly degradations = new Map<NodeId, Degradation>()
  /** Brokers that are still degraded. */
  readonly degraded = new Set<NodeId>()
  /** Replicas that have not rejoined the ISR yet. */
  readonly outOfSync = new Map<string, { readonly topic: string; replicas: readonly NodeId[] }>()
  readonly offline = new Map<string, LeaderLoss & { readonly topic: string }>()
  readonly shrunkBrokers = new Set<NodeId>()
  readonly moved = new Set<string>()
  readonly wentOffline = new Set<string>()
  longestLeaderless: { readonly ms: Millis; readonly source: LeaderLoss['source'] } | null = null
  /** The longest time in which a failed broker could not be fenced, because there was no active controller. */
  quorumLoss: { readonly from: LeaderLoss; readonly until: Timestamp } | null = null
  readonly phases: { readonly type: PhaseType; readonly at: Timestamp }[] = []
  readonly events: TimedEvent[] = []
  readonly electedUncleanly = new Set<string>()
  omittedEvents = 0
  automaticMoves = 0

  constructor(id: Offset, at: Timestamp) {
    this.id = id
    this.firstAt = at
    this.lastAt = at
  }

  get kind(): ClusterIncidentKind {
    if (this.outages.size > 0) return [...this.outages.values()].every((it) => it.isControlled) ? 'controlledShutdown' : 'brokerLost'
    if (this.degradations.size > 0) return 'brokerDegraded'
    if (this.shrunkBrokers.size + this.wentOffline.size > 0) return 'isrShrink'
    return this.controller === null ? 'leaderChange' : 'controllerChange'
  }

  add(event: TimedEvent): void {
    this.lastAt = event.at
    if (this.events.length >= eventsPerIncidentMax) {
      this.events.pop()
      this.omittedEvents += 1
    }
    this.events.push(event)
  }

  onLeaderRestored({ at, source }: LeaderLoss, now: Timestamp): void {
    const longest = this.longestLeaderless
    // One unobserved failure makes the maximum a lower bound.
    const isUnobserved = source === 'unobserved' || longest?.source === 'unobserved'
    const next = longest === null || now - at > longest.ms ? { ms: now - at, source } : longest
    this.longestLeaderless = isUnobserved ? { ms: next.ms, source: 'unobserved' } : next
  }

  /** The log records a lost leader only when its broker is fenced, so the phase replaces those since the failure. */
  onOfflineSince(at: Timestamp): void {
    while ((this.phases.at(-1)?.at ?? -Infinity) >= at) this.phases.pop()
    if (this.phases.at(-1)?.type === 'offline') return
    if (this.phases.length >= eventsPerIncidentMax) this.phases.pop()
    this.phases.push({ type: 'offline', at })
  }

  /** Starts the next phase, or ends the incident if nothing is outstanding. */
  advance(at: Timestamp): void {
    const type = this.currentPhase()
    this.endedAt = type === null ? at : null
    if (type === null || this.phases.at(-1)?.type === type) return
    // The ISR changes of a demotion can arrive a heartbeat before their cause.
    if (type === 'degraded' && this.phases.length === 1 && this.phases[0]?.type === 'catchingUp') {
      this.phases[0] = { type, at: this.phases[0].at }
      return
    }
    if (this.phases.length >= eventsPerIncidentMax) this.phases.pop()
    this.phases.push({ type, at })
  }

  private currentPhase(): PhaseType | null {
    if (this.offline.size > 0) return 'offline'
    if ([...this.down.values()].some((it) => !it.isBack)) return 'brokerDown'
    if (this.degraded.size > 0) return 'degraded'
    return this.down.size + this.outOfSync.size > 0 ? 'catchingUp' : null
  }
}

/** The observed time of the failure, on the log's time scale; the time of the record if this node observed nothing. */
export function failedAt({ at, contact }: Outage): Timestamp {
  return at - Math.round(contact?.agoMs ?? 0)
}
