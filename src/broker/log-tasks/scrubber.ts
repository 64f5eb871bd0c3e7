import { budgetOf } from '../../base/concurrency/background-budget.ts'
import { BytePacer } from '../../base/concurrency/byte-pacer.ts'
import { type Clock, DiskError, type Log, type Timer } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { ScrubControl } from '../../log/scrubbing/scrubber.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { HostedPartitions } from '../replicas/hosted-partitions.ts'
import { type TaskFailureDeps, TaskFailures } from '../log-dirs/task-failures.ts'

export interface ScrubberOptions {
  /** `odradek.log.scrub.bytes.per.second`; 0 disables scrubbing. */
  readonly bytesPerSecond: number
  /** `odradek.log.scrub.interval.ms`: the time between the starts of two rounds, unless a round takes longer. */
  readonly intervalMs: Millis
}

/** Long waits are split into steps of this length, so that `stop` takes effect promptly. */
const waitMsMax: Millis = 200
/** The first round leaves the disk to replication after a start, but must begin even on a broker that restarts every day. */
const firstRoundDelayMsMax: Millis = 60 * 60_000

/**
 * Finds corruption in data that no client reads. It repeatedly verifies every segment of every log, at a limited rate and in time slices,
 * so that a corrupt replica is set aside while other replicas still have the data.
 */
export class Scrubber {
  private readonly clock: Clock
  private readonly log: Log
  private readonly hosted: Pick<HostedPartitions, 'all'>
  private readonly options: ScrubberOptions
  private readonly failures: TaskFailures
  /** Selects the first log of each round, so that rounds which restarts interrupt do not always miss the same logs. */
  private readonly startedAt: Timestamp
  private readonly pacer: BytePacer
  private timer: Timer | null = null
  private stopped = false

  constructor(ports: TaskFailureDeps & { readonly log: Log }, hosted: Pick<HostedPartitions, 'all'>, options: ScrubberOptions) {
    this.clock = ports.clock
    this.log = ports.log
    this.hosted = hosted
    this.options = options
    this.pacer = new BytePacer(options.bytesPerSecond)
    this.startedAt = ports.clock.wall()
    this.failures = new TaskFailures(ports, 'Scrubbing')
  }

  start(): void {
    if (this.options.bytesPerSecond > 0) this.beginAfter(Math.min(this.options.intervalMs, firstRoundDelayMsMax))
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
    this.timer = null
  }

  private beginAfter(pause: Millis): void {
    if (this.stopped) return
    this.timer = this.clock.after(pause, () => {
      this.timer = null
      void this.round()
    })
  }

  private async round(): Promise<void> {
    const began = this.clock.mono()
    let [bytes, logs, corrupt] = [0, 0, 0]
    const partitions = [...this.hosted.all()]
    const first = this.startedAt % partitions.length
    for (const partition of [...partitions.slice(first), ...partitions.slice(0, first)]) {
      if (this.stopped) return
      if (partition.directory.failure !== null || this.failures.isBackingOff(partition)) continue
      const found = await this.scrub(partition)
      bytes += found.bytes
      logs += 1
      if (found.isCorrupt) corrupt += 1
    }
    const ms = Math.round(this.clock.mono() - began)
    this.log.write(
      corrupt === 0 ? 'debug' : 'warn',
      'logs-scrubbed',
      `Scrubbed ${logs} logs (${bytes} bytes) in ${ms} ms: ${corrupt} corrupt`,
      {
        logs,
        bytes,
        ms,
        rotten: corrupt,
      },
    )
    this.beginAfter(Math.max(waitMsMax, this.options.intervalMs - ms))
  }

  private async scrub(partition: HostedPartition): Promise<{ readonly bytes: number; readonly isCorrupt: boolean }> {
    const deps: ScrubControl = { pause: (bytes) => this.pause(bytes), isStopped: () => this.stopped }
    try {
      const { bytes, corruption } = await partition.log.scrub(deps)
      this.failures.onSuccess(partition)
      return { bytes, isCorrupt: corruption !== null }
    } catch (error) {
      if (error instanceof DiskError) this.log.write('warn', 'scrub-failed', `Failed to scrub ${partition.name}: ${error.message}`)
      else this.failures.onError(partition, error)
      return { bytes: 0, isCorrupt: false }
    }
  }

  private async pause(bytes: number): Promise<void> {
    const allowedAt = this.pacer.charge(this.clock.mono(), bytes)
    do {
      await sleep(this.clock, Math.min(waitMsMax, this.pacer.delayMs(this.clock.mono())))
    } while (!this.stopped && allowedAt > this.clock.mono())
    const budget = budgetOf(this.clock)
    if (budget.mustWait('scrubbing')) await budget.nextSlice('scrubbing')
  }
}
