import { type Clock, type Disk, DiskError, type Log, type Timer } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { isActive } from '../../metadata/brokers-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { IsrWithdrawals } from '../log-dirs/isr-withdrawals.ts'
import { DiskLatencyState } from './disk-latency-state.ts'

export interface SlowDiskMonitorOptions {
  readonly directories: readonly LogDirectory[]
  readonly withdrawals: Pick<IsrWithdrawals, 'mayLeave' | 'leave'>
  readonly brokerId: NodeId
  /** `odradek.log.dir.slow.sync.ms` */
  readonly slowMs: Millis
  image(): ClusterImage
  partitions(): Iterable<HostedPartition>
  minInsyncReplicas(topic: string): number
}

/** Interval between probes of a disk. Three slow probes mark it slow. */
const intervalMs: Millis = 3_000
/**
 * Leadership leaves a slow disk only during this window, at most once per cooldown. Otherwise it would move forever when all disks are
 * slow.
 */
const transferWindowMs: Millis = 5_000
const transferCooldownMs: Millis = 300_000
const probeBytes = 4096
const probeFileName = '.odradek-pace'

interface DiskStatus {
  readonly latency: DiskLatencyState
  /** The start time of the running probe, if any. */
  probeStartedAt: Millis | null
  /** The sum of all log end offsets at the last check. An idle directory is not probed. */
  written: number
  transferUntil: Millis
  cooldownUntil: Millis
}

/**
 * Detects slow disks. An fsync that takes seconds raises no error, but producers wait for it.
 *
 *  1. While records arrive, the monitor periodically writes and fsyncs a small file. Three slow probes mark the directory slow. The file is
 *     overwritten in place: creating and deleting it would wait for the file system journal, which log writes keep busy.
 *  2. Leadership of the directory's partitions moves to other ISR members, once.
 *  3. If acks=all waits for fsyncs (`flush.messages`), the replica stays out of the ISR until the disk is fast again.
 *  4. Neither happens if fewer than `min.insync.replicas` other replicas would remain: slow writes are better than failed writes.
 */
export class SlowDiskMonitor {
  private readonly ports: { readonly clock: Clock; readonly disk: Disk; readonly log: Log }
  private readonly options: SlowDiskMonitorOptions
  private readonly disks: ReadonlyMap<LogDirectory, DiskStatus>
  private timer: Timer | null = null
  private stopped = false

  constructor(ports: { readonly clock: Clock; readonly disk: Disk; readonly log: Log }, options: SlowDiskMonitorOptions) {
    this.ports = ports
    this.options = options
    const fresh = (): DiskStatus => ({
      latency: new DiskLatencyState(options.slowMs),
      probeStartedAt: null,
      written: 0,
      transferUntil: -Infinity,
      cooldownUntil: -Infinity,
    })
    this.disks = new Map(options.directories.map((it) => [it, fresh()]))
  }

  isSlow(directory: LogDirectory): boolean {
    return this.disks.get(directory)?.latency.isSlow === true
  }

  start(): void {
    if (this.options.slowMs > 0) this.scheduleCheck()
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  private scheduleCheck(): void {
    if (this.stopped) return
    this.timer = this.ports.clock.after(intervalMs, () => {
      for (const [directory, status] of this.disks) if (directory.failure === null && !directory.isFull) this.check(directory, status)
      this.withdrawSlowReplicas()
      this.scheduleCheck()
    })
  }

  private check(directory: LogDirectory, status: DiskStatus): void {
    if (status.probeStartedAt !== null) return this.onProbed(directory, status, this.ports.clock.mono() - status.probeStartedAt)
    let written = 0
    for (const log of directory.logs.values()) written += log.logEndOffset
    if (written !== status.written || status.latency.isSlow) void this.probe(directory, status)
    status.written = written
  }

  private async probe(directory: LogDirectory, status: DiskStatus): Promise<void> {
    const { clock, disk, log } = this.ports
    const path = `${directory.path}/${probeFileName}`
    const began = clock.mono()
    status.probeStartedAt = began
    try {
      const file = disk.open(path, { create: true })
      try {
        file.write(0, [Buffer.alloc(probeBytes, 1)])
        await file.sync()
      } finally {
        file.close()
      }
      if (!this.stopped) this.onProbed(directory, status, clock.mono() - began)
    } catch (error) {
      // The probe file holds no data. A failing disk is detected by the logs' own I/O.
      if (!(error instanceof DiskError)) throw error
      log.write('warn', 'log-directory-not-tried', `Failed to probe the fsync latency of log directory ${directory.path}: ${error.message}`)
    } finally {
      status.probeStartedAt = null
    }
  }

  private onProbed(directory: LogDirectory, status: DiskStatus, ms: Millis): void {
    if (!status.latency.onProbed(ms)) return
    const { clock, log } = this.ports
    const took = `an fsync takes ${Math.round(ms)} ms`
    if (!status.latency.isSlow) return log.write('info', 'log-directory-fast', `Log directory ${directory.path} is fast again: ${took}`)
    log.write(
      'warn',
      'log-directory-slow',
      `Log directory ${directory.path} is slow: ${took}. Moving leadership to other replicas. Check the disk.`,
    )
    const now = clock.mono()
    if (now < status.cooldownUntil) return
    status.transferUntil = now + transferWindowMs
    status.cooldownUntil = now + transferCooldownMs
    this.withdrawSlowReplicas()
  }

  /** Removes from the ISR each replica that leads on a slow disk or makes acks=all wait for one, if enough other replicas are in sync. */
  private withdrawSlowReplicas(): void {
    const leaving: PartitionImage[] = []
    for (const partition of this.options.partitions()) {
      const status = this.disks.get(partition.directory)
      const state = this.options.image().partition(partition.topicId, partition.partition)
      if (status === undefined || state === undefined) continue
      const staysOutOfIsr =
        status.latency.isSlow && partition.log.config.flushMessages < Number.MAX_SAFE_INTEGER && this.othersSuffice(partition, state)
      partition.setDiskSlow(staysOutOfIsr)
      const transfersLeadership =
        partition.isLeader && this.ports.clock.mono() < status.transferUntil && this.othersSuffice(partition, state)
      if ((staysOutOfIsr || transfersLeadership) && this.options.withdrawals.mayLeave(state)) leaving.push(state)
    }
    void this.options.withdrawals.leave(leaving)
  }

  private othersSuffice(partition: HostedPartition, state: PartitionImage): boolean {
    const { brokers } = this.options.image()
    const others = state.isr.filter((id) => id !== this.options.brokerId && isActive(brokers.byId(id)))
    return others.length >= Math.max(1, this.options.minInsyncReplicas(partition.topic))
  }
}
