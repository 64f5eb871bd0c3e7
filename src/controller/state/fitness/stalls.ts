import { type Millis, NEVER, type NodeId, type Offset } from '../../../base/units.ts'
import type { Degradation } from '../../../protocol/degradations.ts'
import { intMax } from '../../../config/config-key.ts'

/** Stalls that cause no exclusion. One or two pauses happen to sound brokers too. */
const toleratedStalls = 2
const firstExclusionMs: Millis = 5_000
/** Each period of this length without a stall or an exclusion cancels one earlier stall. */
const decayMs: Millis = 120_000
/** Removals from ISRs within this time of a stall are part of that stall. */
const sameStallMs: Millis = 5_000
/** Time for the leaders to learn of an exclusion from their heartbeat responses. */
const announcementMs: Millis = 1_000

interface Incarnation {
  readonly id: NodeId
  readonly epoch: Offset
}

interface BrokerStalls {
  readonly epoch: Offset
  readonly count: number
  readonly stalledAt: Millis
  /** 0 for a tolerated stall. */
  readonly exclusionMs: Millis
  /** When the stall ended; NEVER while the broker is fenced. */
  resumedAt: Millis
  hasJoinedIsr: boolean
}

/**
 * Counts each broker's stalls, and excludes a broker that keeps stalling from ISRs and leadership (decision 0072). A stall is an expired
 * session, or a removal from an ISR for lag. Each further stall doubles the exclusion, and a restart ends it. A stall does not count
 * while the other brokers are starved of CPU time.
 */
export class Stalls {
  private readonly exclusionMaxMs: Millis
  private readonly onExcluded: (broker: NodeId, forMs: Millis) => void
  private readonly arePeersStarved: (broker: NodeId) => boolean
  private readonly byBroker = new Map<NodeId, BrokerStalls>()
  private now: Millis = 0

  constructor(exclusionMaxMs: Millis, onExcluded: (broker: NodeId, forMs: Millis) => void, arePeersStarved: (broker: NodeId) => boolean) {
    this.arePeersStarved = arePeersStarved
    this.exclusionMaxMs = exclusionMaxMs
    this.onExcluded = onExcluded
  }

  /** Sets the time of the current decision. */
  advanceTo(now: Millis): void {
    this.now = now
  }

  onSessionExpired(broker: Incarnation): void {
    this.record(broker, NEVER)
  }

  /** One stall removes a broker from many ISRs, each when its partition is written. A further stall needs a recovery in between. */
  onLagged(broker: Incarnation): void {
    const last = this.byBroker.get(broker.id)
    if (last === undefined || (last.hasJoinedIsr && this.now - last.stalledAt >= sameStallMs)) this.record(broker, this.now)
  }

  onJoinedIsr(broker: NodeId): void {
    const stalls = this.byBroker.get(broker)
    if (stalls !== undefined) stalls.hasJoinedIsr = true
  }

  onUnfenced({ id, epoch }: Incarnation): void {
    const stalls = this.byBroker.get(id)
    if (stalls?.epoch === epoch) stalls.resumedAt = Math.min(stalls.resumedAt, this.now)
    else this.forget(id)
  }

  forget(broker: NodeId): void {
    this.byBroker.delete(broker)
  }

  clear(): void {
    this.byBroker.clear()
  }

  isExcluded(broker: NodeId): boolean {
    const stalls = this.byBroker.get(broker)
    return stalls !== undefined && stalls.exclusionMs > 0 && this.now < stalls.resumedAt + stalls.exclusionMs
  }

  /** The broker is excluded, and some leaders may not know that yet. */
  isNewlyExcluded(broker: NodeId): boolean {
    return this.isExcluded(broker) && this.now < (this.byBroker.get(broker)?.stalledAt ?? 0) + announcementMs
  }

  degradations(): readonly Degradation[] {
    return [...this.byBroker]
      .filter(([broker]) => this.isExcluded(broker))
      .map(([broker, { exclusionMs }]) => ({
        broker,
        cause: 'stalls',
        subject: '',
        figureMs: Math.min(exclusionMs, intMax),
        peersMs: 0,
        outcome: 'demoted',
      }))
  }

  private record({ id, epoch }: Incarnation, resumedAt: Millis): void {
    if (this.exclusionMaxMs === 0 || this.arePeersStarved(id)) return
    // The count stops where the exclusion time does, which bounds the time that it takes to decay.
    const doublingsMax = Math.max(0, Math.ceil(Math.log2(this.exclusionMaxMs / firstExclusionMs)))
    const count = Math.min(this.recentStalls(id), toleratedStalls + doublingsMax) + 1
    const doublings = count - toleratedStalls - 1
    const exclusionMs = doublings < 0 ? 0 : Math.min(firstExclusionMs * 2 ** doublings, this.exclusionMaxMs)
    this.byBroker.set(id, { epoch, count, stalledAt: this.now, exclusionMs, resumedAt, hasJoinedIsr: false })
    if (exclusionMs > 0) this.onExcluded(id, exclusionMs)
  }

  private recentStalls(broker: NodeId): number {
    const stalls = this.byBroker.get(broker)
    if (stalls === undefined) return 0
    const quietMs = Math.max(0, this.now - stalls.resumedAt - stalls.exclusionMs)
    return Math.max(0, stalls.count - Math.floor(quietMs / decayMs))
  }
}
