import type { Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { type Degradation, degradationsField, degradationsOf, describeDegradation, isSlowness } from '../../protocol/degradations.ts'
import { type LatencyReport, latencyReportField, latencyRequestField, samplePeriodMs } from '../../protocol/latency-report.ts'
import type { Tagged } from '../../protocol/schema.ts'
import { unreachableBrokersField } from '../../protocol/unreachable-brokers.ts'
import type { BrokerContext } from '../context/broker-context.ts'
import type { IsrWithdrawals } from '../log-dirs/isr-withdrawals.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import { DiskMeter } from './disk-meter.ts'
import { LoopMeter } from './loop-meter.ts'
import { RoundTripMeter } from './round-trip-meter.ts'
import { SlowDiskFallback, waitsForSync } from './slow-disk-fallback.ts'

type Context = Pick<BrokerContext, 'ports' | 'config' | 'directories' | 'view' | 'links' | 'settings'>

const tickMs = { idle: samplePeriodMs, normal: samplePeriodMs / 2, detailed: 25 } as const
/** Lets an idle tick share its wake-up with a heartbeat. */
const idleSlackMs: Millis = 200
const idleAfterMs: Millis = 30_000
const notableDelayMs: Millis = 20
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
 * A cluster's only broker stays idle. A broker decides by itself only where no controller can: see `IsolationMonitor` and `SlowDiskFallback`.
 */
export class FitnessMonitor {
  private readonly context: Context
  private readonly partitions: () => Iterable<HostedPartition>
  private readonly disks: readonly DiskMeter[]
  private readonly roundTrips: RoundTripMeter
  private readonly fallback: SlowDiskFallback
  /** Null while idle. */
  private loop: LoopMeter | null = null
  private timer: Timer | null = null
  private isRequested = false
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
    this.roundTrips = new RoundTripMeter(ports, view, (ms) => this.onDelay(ms))
    this.fallback = new SlowDiskFallback(context, withdrawals)
  }

  start(): void {
    this.periodStartedAt = this.context.ports.clock.mono()
    this.scheduleTick()
  }

  stop(): void {
    this.timer?.cancel()
    this.roundTrips.disconnect()
  }

  isSlow(directory: LogDirectory): boolean {
    return this.own?.subject === directory.path || this.disks.some((it) => it.directory === directory && it.isSlow)
  }

  /** They repeat the list of slow brokers, from which a new controller continues. */
  heartbeatFields(): Tagged {
    this.reportInFlight = this.report
    const fields = degradationsField(this.slowBrokers, unreachableBrokersField(this.context.links.unreachable))
    return latencyReportField.write({ reports: this.report === null ? [] : [this.report] }, fields)
  }

  onHeartbeatResponse(fields: Tagged): void {
    const before = this.own
    if (this.report === this.reportInFlight) this.report = null
    this.isRequested = latencyRequestField.read(fields) !== null
    this.slowBrokers = degradationsOf(fields).filter(isSlowness)
    const { own } = this
    if (own !== undefined && own.cause !== before?.cause) this.context.ports.log.write('warn', 'broker-is-slow', describeDegradation(own))
  }

  private get own(): Degradation | undefined {
    return this.slowBrokers.find((it) => it.broker === this.context.config.nodeId)
  }

  private onDelay(ms: Millis): void {
    if (ms >= notableDelayMs) this.detailedUntil = this.context.ports.clock.mono() + detailedForMs
  }

  private scheduleTick(): void {
    const { clock } = this.context.ports
    const from = clock.mono()
    const activeMs = from < this.detailedUntil || this.own !== undefined ? tickMs.detailed : tickMs.normal
    const intervalMs = this.loop === null ? tickMs.idle : activeMs
    const tick = (): void => {
      const now = clock.mono()
      if (this.loop !== null) {
        this.loop.onTick(intervalMs, Math.max(0, now - from - intervalMs))
        this.onDelay(now - from - intervalMs)
      }
      if (Math.round(now - this.periodStartedAt) >= samplePeriodMs) this.endPeriod(now)
      this.roundTrips.onTick(now)
      this.scheduleTick()
    }
    this.timer = clock.after(intervalMs, tick, this.loop === null ? idleSlackMs : 0)
  }

  private endPeriod(now: Millis): void {
    const { own } = this
    if (this.loop !== null && now >= this.scannedAt + scanIntervalMs) this.findDurableDirectories(now)
    const loop = this.loop?.endPeriod(now, own?.cause === 'starved-cpu' && own.outcome === 'demoted')
    const directories = this.disks.flatMap((it) => it.endPeriod(now, now - this.periodStartedAt, own?.subject === it.directory.path) ?? [])
    const links = this.roundTrips.endPeriod(now)
    this.report = loop === undefined ? null : { ...loop, directories, links }
    this.periodStartedAt = now
    const unhandled = this.disks.filter((it) => it.isSlow && !this.isRequested).map((it) => it.directory)
    this.fallback.update(now, unhandled, this.partitions)
    this.updateActivity(now)
  }

  private updateActivity(now: Millis): void {
    const count = this.context.directories.reduce((sum, it) => sum + it.appended.count, 0)
    if (count !== this.lastAppend.count) this.lastAppend = { count, at: now }
    const isAlone = [...this.context.view.image.brokers.all()].length < 2
    const isIdle = !this.isRequested || isAlone || (now >= this.lastAppend.at + idleAfterMs && this.slowBrokers.length === 0)
    this.loop = isIdle ? null : (this.loop ?? new LoopMeter(this.context.ports))
    if (this.isRequested) this.roundTrips.chooseTargets(isIdle)
    else this.roundTrips.disconnect()
  }

  private findDurableDirectories(now: Millis): void {
    const durable = new Set<LogDirectory>()
    for (const partition of this.partitions()) if (waitsForSync(partition)) durable.add(partition.directory)
    for (const disk of this.disks) disk.isDurable = durable.has(disk.directory)
    this.scannedAt = now
  }
}
