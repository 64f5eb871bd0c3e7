import type { Log } from '../../../base/ports.ts'
import { type Millis, NEVER, NO_NODE, type NodeId } from '../../../base/units.ts'
import { defaultSessionTimes } from '../../../config/session-times.ts'
import { demotionKey } from '../../../config/tables/demotion.ts'
import { declaredSessionTimes } from '../../../metadata/session-times.ts'
import { type Degradation, degradationsField, degradationsOf, describeDegradation, isSlowness } from '../../../protocol/degradations.ts'
import { excludedBrokersField } from '../../../protocol/excluded-brokers.ts'
import { latencyReportField, latencyRequestField } from '../../../protocol/latency-report.ts'
import { cpuProbeRequestField, loopDelaysField, loopDelaysOf } from '../../../protocol/loop-delays.ts'
import type { Tagged } from '../../../protocol/schema.ts'
import { unreachableBrokersOf } from '../../../protocol/unreachable-brokers.ts'
import type { ControllerRequest } from '../commands.ts'
import { electionsPerRoundMax } from '../settings.ts'
import { clusterSetting, type ControllerState, type RecordBatch } from '../state.ts'
import { avoidBrokenLinks } from './avoid-broken-links.ts'
import { BrokenLinks } from './broken-links.ts'
import { awaitingLeader, type Changes, demote, restoreLeaderships } from './demotion.ts'
import { LateBrokers } from './late-brokers.ts'
import { SlowBrokers } from './slow-brokers.ts'
import { Stalls } from './stalls.ts'

/** The least time between two rounds of partition changes. */
const roundIntervalMs: Millis = 250
/** A new controller accepts its predecessor's findings from the heartbeats of this period. */
const adoptionMs: Millis = 10_000

export interface FitnessObserver {
  readonly log: Log
  onBrokerExcluded(broker: NodeId, forMs: Millis): void
}

/**
 * Decides which running brokers are fit to lead and to be waited for (decision 0072). The states of a broker:
 *
 *   sound     --a cause appears-->                            degraded
 *   degraded  --it was demoted as slow, and has recovered-->  returning
 *   degraded  --any other cause is gone-->                    sound
 *   returning --it leads its preferred partitions again-->    sound
 *   returning --a cause appears-->                            degraded
 *
 *   Cause               Evidence      Leadership                    ISRs                       Gone after
 *   disk, link or CPU   SlowBrokers   moves away                    leaves, and is excluded    good samples
 *   repeated stalls     Stalls        last candidate                is excluded                a time without a stall
 *   broken link         BrokenLinks   moves to a better connected   stays if it reaches them   a successful probe
 *
 * Invariants:
 *  1. At most one slow broker is demoted. Any other is only reported.
 *  2. No ISR shrinks below min ISR, and an ISR that needs an excluded broker admits it (`needsExcludedReplica`).
 *  3. Fitness never makes a replica electable. A mistake costs availability but no data, so none of this is in the metadata log.
 *  4. A broker leaves an ISR only if the leader keeps it out, so it leaves once.
 */
export class Fitness {
  readonly stalls: Stalls
  readonly links: BrokenLinks
  /** One entry for each degraded broker, as of the last heartbeat. */
  degradations: readonly Degradation[] = []
  nextRoundAt: Millis = NEVER
  private readonly state: () => ControllerState
  private readonly log: Log | undefined
  private readonly slow: SlowBrokers
  private readonly late: LateBrokers
  private demoted: NodeId = NO_NODE
  private readonly returning = new Set<NodeId>()
  /** The epochs of the brokers whose heartbeats show that they know of demotion. */
  private readonly reporters = new Map<NodeId, number>()
  private adoptsUntil: Millis = -Infinity
  private lastRound = { at: -Infinity, inputs: '' }

  constructor(state: () => ControllerState, stallExclusionMaxMs: Millis, observer?: FitnessObserver) {
    this.state = state
    this.log = observer?.log
    this.late = new LateBrokers((broker) => state().image.brokers.isActive(broker))
    this.stalls = new Stalls(
      stallExclusionMaxMs,
      (broker, forMs) => observer?.onBrokerExcluded(broker, forMs),
      (broker) => this.late.arePeersStarved(broker),
    )
    this.links = new BrokenLinks((broker) => state().image.brokers.isActive(broker))
    this.slow = new SlowBrokers({
      probationMsMax: stallExclusionMaxMs,
      epochOf: (broker) => state().image.brokers.byId(broker)?.epoch,
      isNeeded: (broker) => state().index.inIsrCount(broker) > 0 && demote(state(), broker).next().done === true,
    })
  }

  beginTerm(now: Millis): void {
    for (const it of [this.stalls, this.links, this.slow, this.late, this.returning, this.reporters]) it.clear()
    this.degradations = []
    this.demoted = NO_NODE
    this.nextRoundAt = NEVER
    this.adoptsUntil = now + adoptionMs
  }

  /** The broker is the last candidate of an election, and joins only the ISRs that need it. */
  isExcluded(broker: NodeId): boolean {
    return broker === this.demoted || this.stalls.isExcluded(broker)
  }

  appliesExclusions(leader: NodeId): boolean {
    return this.reporters.get(leader) === this.state().image.brokers.byId(leader)?.epoch && this.areExclusionsSafe()
  }

  /**
   * Whether to refuse a leader's proposal because it does not know of the exclusion yet. A Kafka leader never will, and a lasting refusal
   * would gain nothing there: it would repeat the proposal, and hold the high watermark for that follower all the same.
   */
  refusesToAdd(broker: NodeId, leader: NodeId): boolean {
    return this.stalls.isNewlyExcluded(broker) || (broker === this.demoted && this.appliesExclusions(leader))
  }

  /** Returns the fields of the response. */
  onHeartbeat(now: Millis, request: ControllerRequest<'brokerHeartbeat'>): Tagged {
    const wantsReports = this.readLatencies(now, request)
    // A heartbeat without an offset comes from the backup thread or from a broker without a lease. Neither knows the state of the links.
    if (request.currentMetadataOffset >= 0) this.links.onHeartbeat(now, request.brokerId, this.credibleUnreachable(request))
    this.slow.forgetSilent(now)
    this.updateStates()
    const hasWork = this.demoted !== NO_NODE || this.returning.size > 0 || this.links.affected().length > 0
    if (!hasWork) this.lastRound.inputs = ''
    else if (this.roundInputs(now) !== this.lastRound.inputs)
      this.nextRoundAt = Math.min(this.nextRoundAt, Math.max(now, this.lastRound.at + roundIntervalMs))
    const excluded = this.degradations.map((it) => it.broker).filter((id) => this.isExcluded(id) && this.areExclusionsSafe())
    const fields = degradationsField(this.degradations, loopDelaysField(this.late.delays(now), excludedBrokersField(excluded)))
    if (!wantsReports) return fields
    return latencyRequestField.write({}, this.slow.wantsCpuProbe(now, request.brokerId) ? cpuProbeRequestField.write({}, fields) : fields)
  }

  /** One decision must not change a partition twice, so a round ends with the first step that changes anything. */
  runRound(now: Millis, out: RecordBatch): void {
    const state = this.state()
    for (const id of this.returning) if (awaitingLeader(state, id).next().done === true) this.returning.delete(id)
    const steps: readonly Changes[] = [
      avoidBrokenLinks(state),
      ...(this.demoted === NO_NODE ? [] : [demote(state, this.demoted)]),
      ...this.readyToLead(now).map((id) => restoreLeaderships(state, id)),
    ]
    this.nextRoundAt = now
    for (const step of steps) {
      for (const draft of step) {
        out.add('partitionChange', draft)
        if (out.size >= electionsPerRoundMax) return
      }
      if (out.size > 0) break
    }
    this.lastRound = { at: now, inputs: this.roundInputs(now) }
    this.nextRoundAt = NEVER
  }

  /** A round with the same inputs as the last one would change nothing. */
  private roundInputs(now: Millis): string {
    return JSON.stringify([this.state().nextOffset, this.links.broken(), this.demoted, this.readyToLead(now), this.reporters.size])
  }

  private readyToLead(now: Millis): readonly NodeId[] {
    return [...this.returning].filter((id) => !this.isExcluded(id) && this.links.isQuiet(now, id))
  }

  /** Returns whether the broker should keep reporting. */
  private readLatencies(now: Millis, request: ControllerRequest<'brokerHeartbeat'>): boolean {
    const field = latencyReportField.read(request)
    if (field === null) return false
    const times = declaredSessionTimes(this.state().image.brokers.byId(request.brokerId)?.features ?? []) ?? defaultSessionTimes
    this.late.onHeartbeat(now, request.brokerId, times.heartbeatIntervalMs, loopDelaysOf(request)[0])
    if (clusterSetting(this.state(), demotionKey) !== true) {
      this.slow.clear()
      return false
    }
    if (now < this.adoptsUntil && !this.reporters.has(request.brokerId))
      for (const it of degradationsOf(request).filter(isSlowness)) this.slow.adopt(now, it)
    this.reporters.set(request.brokerId, request.brokerEpoch)
    if (field.reports[0] !== undefined) this.slow.onReport(now, request.brokerId, field.reports[0])
    return true
  }

  /** Probes over a lossy link often fail. Those of the demoted broker must move no leader, unless a failure makes it needed. */
  private credibleUnreachable(request: ControllerRequest<'brokerHeartbeat'>): readonly NodeId[] {
    const isIgnored = request.brokerId === this.demoted && [...this.state().image.brokers.all()].every((it) => !it.fenced)
    return isIgnored ? [] : unreachableBrokersOf(request).map((it) => it.id)
  }

  /** While another broker is unreachable, an ISR may be unable to commit without the excluded ones, whatever its size. */
  private areExclusionsSafe(): boolean {
    return this.links.impaired().every((id) => this.isExcluded(id))
  }

  private updateStates(): void {
    const before = this.degradations
    const slow = this.slow.degradations
    const demoted = slow.find((it) => it.outcome === 'demoted')?.broker ?? NO_NODE
    if (this.demoted !== NO_NODE && this.demoted !== demoted && this.state().settings.leaderRebalanceEnable)
      this.returning.add(this.demoted)
    this.demoted = demoted
    const all = [...slow, ...this.stalls.degradations(), ...this.links.degradations()]
    this.degradations = all.filter((it) => it === all.find(({ broker }) => broker === it.broker))
    for (const it of this.degradations) {
      const { broker: brokerId, ...fields } = it
      if (!before.some(({ broker, cause, outcome }) => broker === brokerId && cause === it.cause && outcome === it.outcome))
        this.log?.write('warn', 'broker-degraded', describeDegradation(it), { brokerId, ...fields })
    }
    for (const { broker: brokerId, cause } of before) {
      if (!all.some((it) => it.broker === brokerId) && this.state().image.brokers.isActive(brokerId))
        this.log?.write('info', 'broker-recovered', `Broker ${brokerId} is no longer degraded (${cause})`, { brokerId, cause })
    }
  }
}
