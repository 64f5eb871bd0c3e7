import { type Millis, NEVER, type NodeId, type Offset } from '../../../base/units.ts'
import type { Degradation, DegradationOutcome } from '../../../protocol/degradations.ts'
import { type LatencyReport, samplePeriodMs } from '../../../protocol/latency-report.ts'
import { type Finding, findSlowness, hasRecovered } from './compare-with-peers.ts'

const reportAgeMsMax: Millis = 4_000
/** A slow broker without a report for this long is down, and must not prevent the demotion of another. */
const silenceMsMax: Millis = 60_000
/** A slow broker's samples must be good for this long. Each relapse multiplies the time, because the fault may show only under load. */
const probationMsMin: Millis = 5_000
const relapseFactor = 6
const relapseWindowMs: Millis = 600_000
/** A peer may be just below the same CPU limit, or about to report its own wait. It needs this long to probe for a limit and to report. */
const cpuConfirmationMs: Millis = 3 * samplePeriodMs

interface Slowness {
  degradation: Degradation
  readonly probationMs: Millis
  readonly since: Millis
  goodSince: Millis
}

interface Incarnation {
  readonly epoch: Offset
  latest: { readonly at: Millis; readonly report: LatencyReport } | null
  /** Since when the broker has seemed to be the only one that is short of CPU time. */
  starvedSince: Millis
  slowness: Slowness | null
  recovery: { readonly at: Millis; readonly probationMs: Millis } | null
}

export interface SlowBrokersDeps {
  /** `odradek.broker.stall.exclusion.max.ms` */
  readonly probationMsMax: Millis
  /** Undefined for a broker that is not registered. */
  epochOf(broker: NodeId): Offset | undefined
  /** Whether no partition could do without the broker. */
  isNeeded(broker: NodeId): boolean
}

/** Keeps the brokers' latency reports, and finds when a broker becomes slow and when it has recovered. */
export class SlowBrokers {
  private readonly deps: SlowBrokersDeps
  private readonly brokers = new Map<NodeId, Incarnation>()
  private readonly slow = new Set<NodeId>()

  constructor(deps: SlowBrokersDeps) {
    this.deps = deps
  }

  get degradations(): readonly Degradation[] {
    return [...this.slow].flatMap((id) => this.incarnationOf(id)?.slowness?.degradation ?? [])
  }

  /** Whether the broker should probe for a CPU limit, to confirm that another one is worse off. */
  wantsCpuProbe(now: Millis, id: NodeId): boolean {
    for (const [peer, { starvedSince }] of this.brokers)
      if (peer !== id && starvedSince <= now && now < starvedSince + cpuConfirmationMs) return true
    return false
  }

  clear(): void {
    this.brokers.clear()
    this.slow.clear()
  }

  forgetSilent(now: Millis): void {
    for (const id of this.slow) {
      const broker = this.brokers.get(id)
      if (now - (broker?.latest?.at ?? broker?.slowness?.since ?? now) <= silenceMsMax) continue
      this.brokers.delete(id)
      this.slow.delete(id)
    }
  }

  /** Continues with a finding of the previous controller, unless this one knows better. */
  adopt(now: Millis, degradation: Degradation): void {
    const broker = this.incarnationOf(degradation.broker)
    if (broker?.slowness !== null || broker.recovery !== null) return
    this.becomeSlow(now, broker, this.hasDemoted() ? { ...degradation, outcome: 'limit' } : degradation)
  }

  onReport(now: Millis, id: NodeId, report: LatencyReport): void {
    const broker = this.incarnationOf(id)
    if (broker === undefined) return
    const isContinuous = broker.latest !== null && now - broker.latest.at <= reportAgeMsMax
    broker.latest = { at: now, report }
    const reports = new Map<NodeId, LatencyReport>()
    for (const [peer, { latest }] of this.brokers)
      if (latest !== null && now - latest.at <= reportAgeMsMax) reports.set(peer, latest.report)
    const finding = confirmed(now, broker, findSlowness(id, report, reports))
    const { slowness } = broker
    if (slowness === null) {
      if (finding !== undefined) this.becomeSlow(now, broker, { broker: id, ...finding, outcome: this.outcomeFor(id) })
      return
    }
    const isGone = hasRecovered(slowness.degradation, report, reports)
    if (finding !== undefined) {
      const { degradation } = slowness
      const outcome = degradation.outcome === 'demoted' ? 'demoted' : this.outcomeFor(id)
      slowness.degradation = { ...degradation, ...(isGone && finding), outcome }
    }
    slowness.goodSince = isGone && isContinuous && finding === undefined ? Math.min(slowness.goodSince, now) : NEVER
    if (now < slowness.goodSince + slowness.probationMs) return
    broker.slowness = null
    broker.recovery = { at: now, probationMs: slowness.probationMs }
    this.slow.delete(id)
  }

  private becomeSlow(now: Millis, broker: Incarnation, degradation: Degradation): void {
    const { recovery } = broker
    const isRelapse = recovery !== null && now - recovery.at < relapseWindowMs
    const probationMs = isRelapse ? Math.min(this.deps.probationMsMax, recovery.probationMs * relapseFactor) : 0
    broker.slowness = { degradation, probationMs: Math.max(probationMsMin, probationMs), since: now, goodSince: NEVER }
    this.slow.add(degradation.broker)
  }

  private outcomeFor(id: NodeId): DegradationOutcome {
    if (this.hasDemoted()) return 'limit'
    return this.deps.isNeeded(id) ? 'needed' : 'demoted'
  }

  private hasDemoted(): boolean {
    return this.degradations.some((it) => it.outcome === 'demoted')
  }

  /** A broker that has restarted begins without earlier measurements. */
  private incarnationOf(id: NodeId): Incarnation | undefined {
    const epoch = this.deps.epochOf(id)
    if (this.brokers.get(id)?.epoch !== epoch) {
      this.slow.delete(id)
      if (epoch === undefined) this.brokers.delete(id)
      else this.brokers.set(id, { epoch, latest: null, starvedSince: NEVER, slowness: null, recovery: null })
    }
    return this.brokers.get(id)
  }
}

/** Withholds a new finding of a starved CPU until it has lasted for `cpuConfirmationMs`. */
function confirmed(now: Millis, broker: Incarnation, finding: Finding | undefined): Finding | undefined {
  const isNew = finding?.cause === 'starved-cpu' && broker.slowness === null
  broker.starvedSince = isNew ? Math.min(broker.starvedSince, now) : NEVER
  return isNew && now < broker.starvedSince + cpuConfirmationMs ? undefined : finding
}
