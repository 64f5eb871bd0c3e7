import { DiskError, type File, type Ports } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { cpuWaitMsMax, type DirectoryLatency } from '../../protocol/latency-report.ts'
import { DiskLatencyState } from './disk-latency-state.ts'
import { SampleSeries } from './sample-series.ts'
import type { ProbeTimes } from './stall-rule.ts'

/** Between fsync probes, unless producers wait for fsyncs. Then every period has a probe. */
const probeIntervalMs: Millis = 3_000
const pageBytes = 4096
const probeFileName = '.odradek-pace'
/** A large append takes time on any disk. The time that this rate explains does not count. */
const copiedBytesPerMs = 50_000
/** The waits for the CPU that one call can include. An fsync may wait for another, and each needs a pool thread and the event loop. */
const cpuWaitsPer = { append: 2, sync: 10 } as const
/** A call that is this quick shows a fast disk, whatever else it has waited for. */
const quickMs: Millis = 5

type MeasuredDirectory = Pick<LogDirectory, 'path' | 'appended' | 'failure' | 'isFull'>

/**
 * Measures one log directory: the time that appends block the event loop, and the fsync of a small probe file. The file is overwritten in
 * place, because creating and deleting it would wait for the file system journal. An idle directory is probed only while it counts as slow.
 *
 * A duration includes any time in which the thread was not running. While the broker is short of CPU time, a duration that this can explain
 * is discarded. It shows neither a slow disk nor a fast one.
 */
export class DiskMeter<Directory extends MeasuredDirectory = LogDirectory> {
  readonly directory: Directory
  /** Producers wait for fsyncs in this directory (`flush.messages`). */
  isDurable = false
  private readonly ports: Pick<Ports, 'clock' | 'disk' | 'log'>
  private readonly latency: DiskLatencyState
  private readonly appends = new SampleSeries()
  private readonly syncs = new SampleSeries()
  private readonly load = new SampleSeries()
  private counted = { count: 0, bytes: 0, ms: 0 }
  private appendsAtProbe = 0
  private runningSince: Millis | null = null
  /** The start of the last probe, or the last time that a running one was counted. */
  private probedAt: Millis
  private previousProbeMs: Millis = 0
  private hasProbeFailed = false
  /** The probe durations of this period. They are assessed at its end, when its CPU wait is known. */
  private readonly probesMs: Millis[] = []

  /** @param slowMs `odradek.log.dir.slow.sync.ms` */
  constructor(ports: Pick<Ports, 'clock' | 'disk' | 'log'>, directory: Directory, slowMs: Millis) {
    this.ports = ports
    this.directory = directory
    this.latency = new DiskLatencyState(slowMs)
    this.probedAt = ports.clock.mono()
  }

  /** Fsyncs exceed the fixed limit, whatever the peers' take. */
  get isSlow(): boolean {
    return this.latency.isSlow
  }

  probeTimes(now: Millis): ProbeTimes {
    return { runningMs: now - (this.runningSince ?? now), previousMs: this.previousProbeMs }
  }

  /** Null if the directory is out of service. `isSuspect`: the controller has found it slow. */
  endPeriod(now: Millis, elapsedMs: Millis, isSuspect: boolean, cpuWaitMs: Millis): DirectoryLatency | null {
    const { path, appended, failure, isFull } = this.directory
    const [count, bytes, ms] = [appended.count - this.counted.count, appended.bytes - this.counted.bytes, appended.ms - this.counted.ms]
    this.counted = { ...appended }
    if (failure !== null || isFull) return null
    if (count > 0) this.appends.add(Math.max(0, ms - bytes / copiedBytesPerMs) / count)
    this.load.add(((bytes + count * pageBytes) * 1000) / elapsedMs)
    this.load.endPeriod(now)
    const isCpuWait = (call: keyof typeof cpuWaitsPer, tookMs: Millis): boolean =>
      cpuWaitMs > cpuWaitMsMax && tookMs > quickMs && tookMs <= cpuWaitsPer[call] * cpuWaitMs
    this.maybeProbe(now, isSuspect, count === 0)
    for (const tookMs of this.probesMs.splice(0)) if (!isCpuWait('sync', tookMs)) this.onProbed(tookMs)
    const { isDurable, isSlow } = this
    return {
      path,
      isDurable,
      isSlow,
      bytesPerSecond: this.load.mean,
      appendMs: this.appends.endPeriod(now, (it) => isCpuWait('append', it)),
      syncMs: this.syncs.endPeriod(now, (it) => isCpuWait('sync', it)),
    }
  }

  private maybeProbe(now: Millis, isSuspect: boolean, isIdle: boolean): void {
    const isDue = now >= this.probedAt + probeIntervalMs
    if (this.runningSince !== null) {
      this.syncs.add(now - this.runningSince)
      if (!isDue) return
      this.probedAt = now
      return void this.probesMs.push(now - this.runningSince)
    }
    const isWanted = isSuspect || this.isSlow || this.counted.count !== this.appendsAtProbe
    const isUrgent = (isSuspect || this.isDurable) && !this.hasProbeFailed
    if (isWanted && (isDue || isUrgent)) void this.probe(isSuspect && isIdle)
  }

  private async probe(countsAsAppend: boolean): Promise<void> {
    const { clock, disk, log } = this.ports
    const { path } = this.directory
    let file: File | undefined
    this.appendsAtProbe = this.counted.count
    this.probedAt = clock.mono()
    try {
      try {
        file = disk.open(`${path}/${probeFileName}`, { create: true })
        const startedAt = (this.runningSince = clock.mono())
        file.write(0, [Buffer.alloc(pageBytes, 1)])
        if (countsAsAppend) this.appends.add(clock.mono() - startedAt)
        await file.sync(true)
        this.previousProbeMs = clock.mono() - startedAt
        this.syncs.add(this.previousProbeMs)
        this.probesMs.push(this.previousProbeMs)
        this.hasProbeFailed = false
      } finally {
        this.runningSince = null
        file?.close()
      }
    } catch (error) {
      // The probe file holds no data. A failing disk is detected by the logs' own I/O.
      if (!(error instanceof DiskError)) throw error
      this.hasProbeFailed = true
      log.write('warn', 'log-directory-not-tried', `Failed to probe the fsync latency of log directory ${path}: ${error.message}`)
    }
  }

  private onProbed(ms: Millis): void {
    if (!this.latency.onProbed(ms)) return
    const { log } = this.ports
    const took = `an fsync takes ${Math.round(ms)} ms`
    if (this.isSlow) log.write('warn', 'log-directory-slow', `Log directory ${this.directory.path} is slow: ${took}. Check the disk.`)
    else log.write('info', 'log-directory-fast', `Log directory ${this.directory.path} is fast again: ${took}`)
  }
}
