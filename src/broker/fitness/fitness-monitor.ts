import type { Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { hasFlushLimit } from '../../log/log-config.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { type Degradation, degradationsField, degradationsOf, describeDegradation, isSlowness } from '../../protocol/degradations.ts'
import { cpuWaitMsMax, type LatencyReport, latencyReportField, latencyRequestField, samplePeriodMs } from '../../protocol/latency-report.ts'
import { cpuProbeRequestField, type LoopDelay, loopDelaysField, loopDelaysOf, notableDelayMs } from '../../protocol/loop-delays.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { unreachableBrokersField } from '../../protocol/unreachable-brokers.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { IsrWithdrawals } from '../log-dirs/isr-withdrawals.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { DiskMeter } from './disk-meter.ts'
import { LoopMeter, type ProbeReason } from './loop-meter.ts'
import { RoundTripMeter } from './round-trip-meter.ts'
import { StalledReplicas } from './stalled-replicas.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'directories' | 'view' | 'links' | 'settings'>

const tickMs = { idle: samplePeriodMs, normal: samplePeriodMs / 2, detailed: 25 } as const
/** Lets an idle tick share its wake-up with a heartbeat. */
const idleSlackMs: Millis = 200
const idleAfterMs: Millis = 30_000
const detailedForMs: Millis = 5_000
/** Between two scans of the partitions for `flush.messages`. */
const scanIntervalMs: Millis = 3_000

/**
 * Measures this broker's disks, links and event loop for its heartbeats. The controller compares the brokers and decides; its `Fitness`
 * lists the states of a broker. The monitor only chooses how closely to measure:
 *
 *   idle     --the controller asks for reports, and records arrive or a broker is slow-->   normal
 *   normal   --a timer or a round trip is late-->                                           detailed
 *   detailed --nothing is late for `detailedForMs`-->                                       normal
 *   any      --no record for `idleAfterMs` and no slow broker, or no reports are wanted-->  idle
 *
 * A cluster's only broker stays idle. An idle broker sends no report, but still notices long delays of its event loop.
 * A broker decides by itself only where it needs no comparison of brokers: see `IsolationMonitor` and `StalledReplicas`.
 */
export class FitnessMonitor {
  private readonly context: Context
  private readonly partitions: () => Iterable<HostedPartition>
  private readonly disks: readonly DiskMeter[]
  private readonly roundTrips: RoundTripMeter
  private readonly stalledReplicas: StalledReplicas
  private readonly loop: LoopMeter
  private isIdle = true
  private timer: Timer | null = null
  private isRequested = false
  private isCpuProbeRequested = false
  private peerDelays: readonly LoopDelay[] = []
  private slowBrokers: readonly Degradation[] = []
  private report: LatencyReport | null = null
  private reportInFlight: LatencyReport | null = null
  private periodStartedAt: Millis = 0
  private lastAppend = { count: 0, at: -Infinity }
  private detailedUntil: Millis = -Infinity
  private scannedAt: Millis = -Infinity

  constructor(context: Context, partitions: () => Iterable<HostedPartition>, withdrawals: IsrWithdrawals) {
    const { ports, config, view, directories } = context
    this.context = context
    this.partitions = partitions
    this.disks = config.logDirSlowSyncMs > 0 ? directories.map((it) => new DiskMeter(ports, it, config.logDirSlowSyncMs)) : []
    this.loop = new LoopMeter(ports)
    this.roundTrips = new RoundTripMeter(ports, view, (ms) => this.onDelay(ms))
    this.stalledReplicas = new StalledReplicas(context, withdrawals)
  }

  start(): void {
    this.periodStartedAt = this.context.ports.clock.mono()
    this.scheduleTick()
  }

  stop(): void {
    this.timer?.cancel()
    this.roundTrips.disconnect()
  }

  get isShortOfCpu(): boolean {
    return this.loop.recent.cpuWaitMs > cpuWaitMsMax
  }

  isSlow(directory: LogDirectory): boolean {
    return this.own?.subject === directory.path || this.disks.some((it) => it.directory === directory && it.isSlow)
  }

  /** They repeat the list of slow brokers, from which a new controller continues. */
  heartbeatFields(): Tagged {
    this.reportInFlight = this.report
    const fields = degradationsField(this.slowBrokers, unreachableBrokersField(this.context.links.unreachable))
    return latencyReportField.write({ reports: this.report === null ? [] : [this.report] }, loopDelaysField([this.ownDelay], fields))
  }

  onHeartbeatResponse(fields: Tagged): void {
    const before = this.own
    if (this.report === this.reportInFlight) this.report = null
    this.isRequested = latencyRequestField.read(fields) !== null
    this.isCpuProbeRequested = cpuProbeRequestField.read(fields) !== null
    this.peerDelays = loopDelaysOf(fields).filter((it) => it.broker !== this.context.config.nodeId)
    this.context.links.onLoopDelays([this.ownDelay, ...this.peerDelays])
    this.slowBrokers = degradationsOf(fields).filter(isSlowness)
    const { own } = this
    if (own !== undefined && own.cause !== before?.cause) this.context.ports.log.write('warn', 'broker-is-slow', describeDegradation(own))
  }

  private get own(): Degradation | undefined {
    return this.slowBrokers.find((it) => it.broker === this.context.config.nodeId)
  }

  private get isAlone(): boolean {
    return [...this.context.view.image.brokers.all()].length < 2
  }

  private get probeReason(): ProbeReason | null {
    if (this.own?.cause === 'starved-cpu' && this.own.outcome === 'demoted') return 'demoted'
    return this.isCpuProbeRequested ? 'requested' : null
  }

  private get ownDelay(): LoopDelay {
    return { broker: this.context.config.nodeId, ...this.loop.recent }
  }

  private onDelay(ms: Millis): void {
    if (ms >= notableDelayMs) this.detailedUntil = this.context.ports.clock.mono() + detailedForMs
  }

  private scheduleTick(): void {
    const { clock } = this.context.ports
    const from = clock.mono()
    const activeMs = from < this.detailedUntil || this.own !== undefined ? tickMs.detailed : tickMs.normal
    const [intervalMs, slackMs] = this.isIdle ? [tickMs.idle, idleSlackMs] : [activeMs, 0]
    const tick = (): void => {
      const now = clock.mono()
      const lateMs = Math.max(0, now - from - intervalMs - slackMs)
      this.loop.onTick(intervalMs, lateMs)
      this.onDelay(lateMs)
      if (Math.round(now - this.periodStartedAt) >= samplePeriodMs) this.endPeriod(now)
      this.roundTrips.onTick(now)
      this.scheduleTick()
    }
    this.timer = clock.after(intervalMs, tick, slackMs)
  }

  private endPeriod(now: Millis): void {
    const { own } = this
    const hasAppended = this.noteAppends(now)
    // Records that arrive between two scans may be the first of a durable topic, and the last before a stall.
    const isScanWanted = !this.isAlone && (this.lastAppend.at > this.scannedAt || !this.isIdle)
    const isScanned = isScanWanted && now >= this.scannedAt + scanIntervalMs
    if (isScanned) this.findDurableDirectories(now)
    const loop = this.loop.endPeriod(now, this.probeReason)
    this.context.links.onLoopDelays([this.ownDelay, ...this.peerDelays])
    const directories = this.disks.flatMap(
      (it) => it.endPeriod(now, now - this.periodStartedAt, own?.subject === it.directory.path, this.loop.recent.cpuWaitMs) ?? [],
    )
    const links = this.roundTrips.endPeriod(now)
    this.report = this.isIdle ? null : { ...loop, directories, links }
    this.periodStartedAt = now
    const mayWaitForSync = ((hasAppended || isScanned) && this.disks.some((it) => it.isDurable)) || this.stalledReplicas.isAnyWaiting
    if (mayWaitForSync) this.stalledReplicas.check(now, this.disks, this.partitions())
    this.updateActivity(now)
  }

  /** Returns whether records have arrived in this period. */
  private noteAppends(now: Millis): boolean {
    const count = this.context.directories.reduce((sum, it) => sum + it.appended.count, 0)
    if (count === this.lastAppend.count) return false
    this.lastAppend = { count, at: now }
    return true
  }

  private updateActivity(now: Millis): void {
    this.isIdle = !this.isRequested || this.isAlone || (now >= this.lastAppend.at + idleAfterMs && this.slowBrokers.length === 0)
    if (this.isRequested) this.roundTrips.chooseTargets(this.isIdle)
    else this.roundTrips.disconnect()
  }

  private findDurableDirectories(now: Millis): void {
    const durable = new Set<LogDirectory>()
    for (const partition of this.partitions()) if (hasFlushLimit(partition.log.config)) durable.add(partition.directory)
    for (const disk of this.disks) disk.isDurable = durable.has(disk.directory)
    this.scannedAt = now
  }
}
