import type { Millis, NodeId } from '../../../base/units.ts'
import { TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { Degradation } from '../../../protocol/degradations.ts'

/** Leadership returns to a broker this long after its links have recovered. The time doubles with each failure, up to the maximum. */
const quietMsMin: Millis = 30_000
const quietMsMax: Millis = 960_000

interface Impairment {
  readonly lastSeenAt: Millis
  readonly quietMs: Millis
  readonly isOver: boolean
}

/**
 * The directed graph of the brokers that cannot reach each other, from their heartbeats (docs/internals/failover.md).
 * It is not in the log: a new controller has it after two heartbeats. A mistake here costs availability but never data.
 *
 *   working  --`from` lists `to` in a heartbeat-->                        reported
 *   reported --`to` sends a heartbeat-->                                  broken
 *   any      --`from` no longer lists `to`, or either is not active-->    working
 *
 * Only broken links count. A broker that has lost the controller too is left to its session, which outlasts its lease.
 */
export class BrokenLinks {
  private readonly isActive: (broker: NodeId) => boolean
  private readonly reports = new Map<NodeId, Map<NodeId, 'reported' | 'broken'>>()
  private readonly degrees = new Map<NodeId, { inbound: number; outbound: number }>()
  private readonly impairments = new Map<NodeId, Impairment>()

  constructor(isActive: (broker: NodeId) => boolean) {
    this.isActive = isActive
  }

  clear(): void {
    this.reports.clear()
    this.degrees.clear()
    this.impairments.clear()
  }

  onHeartbeat(now: Millis, broker: NodeId, unreachable: readonly NodeId[]): void {
    if (unreachable.length === 0 && this.reports.size === 0) return
    const known = this.reports.get(broker)
    this.reports.set(broker, new Map(unreachable.map((to) => [to, known?.get(to) ?? 'reported'])))
    for (const [from, targets] of this.reports) {
      for (const to of targets.keys()) if (to === from || !this.isActive(to)) targets.delete(to)
      if (targets.has(broker)) targets.set(broker, 'broken')
      if (targets.size === 0 || !this.isActive(from)) this.reports.delete(from)
    }
    this.countDegrees(this.broken())
    this.updateImpairments(now)
  }

  degradations(): readonly Degradation[] {
    return this.impaired().map((broker) => {
      const ends = new Set(
        this.broken()
          .filter((link) => link.includes(broker))
          .flat(),
      )
      const subject = [...ends]
        .filter((id) => id !== broker)
        .sort((a, b) => a - b)
        .join()
      return { broker, cause: 'broken-link', subject, figureMs: 0, peersMs: 0, outcome: 'demoted' }
    })
  }

  isBroken(from: NodeId, to: NodeId): boolean {
    return this.reports.get(from)?.get(to) === 'broken'
  }

  /** The brokers at either end of a broken link. */
  affected(): readonly NodeId[] {
    return [...this.degrees.keys()]
  }

  /** A transaction coordinator must reach every leader, including one that cannot move, so it avoids both ends of a broken link. */
  shouldAvoid(broker: NodeId, topic: string): boolean {
    return topic === TRANSACTIONS_TOPIC ? this.degrees.has(broker) : this.isImpaired(broker)
  }

  /** The brokers that should not lead if a better connected replica can. */
  impaired(): readonly NodeId[] {
    return this.affected().filter((broker) => this.isImpaired(broker))
  }

  /** Whether the broker's links have worked for long enough that leadership may return to it automatically. */
  isQuiet(now: Millis, broker: NodeId): boolean {
    const last = this.impairments.get(broker)
    return last === undefined || now >= last.lastSeenAt + last.quietMs
  }

  /** Whether enough replicas reach `leader` to commit a record. */
  canCommit(leader: NodeId, replicas: readonly NodeId[], minIsr: number): boolean {
    return this.reachedBy(leader, replicas) >= Math.min(minIsr, replicas.length)
  }

  /**
   * Returns the first candidate, unless it is avoided and another is strictly better. The criteria are, in order: it can commit; it has
   * fewer broken links, because leaders and coordinators call each other too; more replicas reach it. None depends on the leader or the ISR,
   * so leadership cannot move in a circle while the graph stays the same.
   */
  chooseLeader(topic: string, candidates: readonly NodeId[], replicas: readonly NodeId[], minIsr: number): NodeId | undefined {
    const first = candidates[0]
    if (first === undefined || !this.shouldAvoid(first, topic)) return first
    const advantage = (a: NodeId, b: NodeId): number =>
      Number(this.canCommit(a, replicas, minIsr)) - Number(this.canCommit(b, replicas, minIsr)) ||
      this.linkCount(b) - this.linkCount(a) ||
      this.reachedBy(a, replicas) - this.reachedBy(b, replicas)
    return candidates.reduce((best, it) => (advantage(it, best) > 0 ? it : best))
  }

  /** A single outbound failure is attributed to the other end. */
  private isImpaired(broker: NodeId): boolean {
    const degree = this.degrees.get(broker)
    return degree !== undefined && (degree.inbound > 0 || degree.outbound > 1)
  }

  private linkCount(broker: NodeId): number {
    const degree = this.degrees.get(broker)
    return degree === undefined ? 0 : degree.inbound + degree.outbound
  }

  private reachedBy(leader: NodeId, replicas: readonly NodeId[]): number {
    return replicas.filter((replica) => this.isActive(replica) && !this.isBroken(replica, leader)).length
  }

  broken(): readonly (readonly [from: NodeId, to: NodeId])[] {
    return [...this.reports].flatMap(([from, targets]) =>
      [...targets.keys()].filter((to) => this.isBroken(from, to)).map((to) => [from, to] as const),
    )
  }

  private countDegrees(broken: readonly (readonly [from: NodeId, to: NodeId])[]): void {
    this.degrees.clear()
    const count = (broker: NodeId, direction: 'inbound' | 'outbound'): void => {
      const degree = this.degrees.get(broker) ?? { inbound: 0, outbound: 0 }
      degree[direction] += 1
      this.degrees.set(broker, degree)
    }
    for (const [from, to] of broken) {
      count(from, 'outbound')
      count(to, 'inbound')
    }
  }

  private updateImpairments(now: Millis): void {
    for (const [broker, last] of this.impairments) {
      if (now - last.lastSeenAt > 2 * quietMsMax) this.impairments.delete(broker)
      else if (!this.isImpaired(broker)) this.impairments.set(broker, { ...last, isOver: true })
    }
    for (const broker of this.impaired()) {
      const last = this.impairments.get(broker)
      const quietMs = last === undefined ? quietMsMin : Math.min(quietMsMax, last.quietMs * (last.isOver ? 2 : 1))
      this.impairments.set(broker, { lastSeenAt: now, quietMs, isOver: false })
    }
  }
}
