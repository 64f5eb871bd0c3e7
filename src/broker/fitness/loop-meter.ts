import type { Ports, ThreadTimes } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { high, highOrRising, type LatencyReport } from '../../protocol/latency-report.ts'
import { SampleSeries } from './sample-series.ts'

/** A millisecond of CPU time explains this many of delay. A process that gets a third of a core is busy, not starved. */
const delayPerCpuMs = 3
const spinMs: Millis = 40
/** Clients wait during a probe, and the controller repeats its request for as long as a peer is near a CPU limit. */
const requestedProbes = { countMax: 3, windowMs: 30_000 } as const
const noTimes: ThreadTimes = { cpuMs: 0, diskMs: 0 }

/** Why a broker probes for a CPU limit: it is demoted for its CPU, or the controller has requested it. */
export type ProbeReason = 'demoted' | 'requested'

/** Measures the delay of the event loop from the lateness of a timer, and how much of it is a wait for CPU time. */
export class LoopMeter {
  /** As of the last period. */
  recent = { delayMs: 0, cpuWaitMs: 0 }
  private readonly ports: Pick<Ports, 'clock' | 'thread'>
  private readonly delays = new SampleSeries()
  private readonly cpuWaits = new SampleSeries()
  private readonly cores = new SampleSeries()
  private recentProbes: readonly { readonly at: Millis; readonly waitMs: Millis }[] = []
  private period: { readonly times: ThreadTimes; elapsedMs: Millis; lateMs: Millis; weightedLateness: number }

  constructor(ports: Pick<Ports, 'clock' | 'thread'>) {
    this.ports = ports
    this.period = this.newPeriod()
  }

  onTick(intervalMs: Millis, lateMs: Millis): void {
    this.period.elapsedMs += intervalMs + lateMs
    this.period.lateMs += lateMs
    // More requests arrive during a long stall than during a short one.
    this.period.weightedLateness += lateMs * (intervalMs + lateMs)
  }

  /** A broker without load stays below any CPU limit, so it needs a probe to find out whether there is one. */
  endPeriod(now: Millis, reason: ProbeReason | null): Pick<LatencyReport, 'loopDelayMs' | 'cpuWaitMs' | 'cpuCores'> {
    const { times, elapsedMs, lateMs, weightedLateness } = this.period
    const { cpuMs, diskMs } = this.times()
    const delayMs = weightedLateness / elapsedMs
    const unexplainedMs = lateMs - delayPerCpuMs * (cpuMs - times.cpuMs) - (diskMs - times.diskMs)
    this.delays.add(delayMs)
    this.cpuWaits.add(Math.max(unexplainedMs > 0 ? (delayMs * unexplainedMs) / lateMs : 0, this.maybeProbe(now, reason)))
    this.cores.add((cpuMs - times.cpuMs) / elapsedMs)
    this.cores.endPeriod(now)
    this.period = this.newPeriod()
    const [loopDelayMs, cpuWaitMs] = [this.delays.endPeriod(now), this.cpuWaits.endPeriod(now)]
    this.recent = { delayMs: highOrRising(loopDelayMs), cpuWaitMs: highOrRising(cpuWaitMs) }
    return { loopDelayMs, cpuWaitMs, cpuCores: this.cores.mean }
  }

  /** Returns the CPU wait that probing shows. Beyond the limit on requested probes, the recent ones give the result. */
  private maybeProbe(now: Millis, reason: ProbeReason | null): Millis {
    if (reason === null) return 0
    if (reason === 'demoted') return this.probe()
    const recent = this.recentProbes.filter((it) => now - it.at < requestedProbes.windowMs)
    if (recent.length >= requestedProbes.countMax) return high(recent.map((it) => it.waitMs))
    const waitMs = this.probe()
    this.recentProbes = [...recent, { at: now, waitMs }]
    return waitMs
  }

  private probe(): Millis {
    const { clock, thread } = this.ports
    const [startedAt, before] = [clock.mono(), this.times()]
    thread?.spin(spinMs)
    return clock.mono() - startedAt - delayPerCpuMs * (this.times().cpuMs - before.cpuMs)
  }

  private times(): ThreadTimes {
    return this.ports.thread?.times() ?? noTimes
  }

  private newPeriod(): LoopMeter['period'] {
    return { times: this.times(), elapsedMs: 0, lateMs: 0, weightedLateness: 0 }
  }
}
