import { type Clock, type Disk, DiskError, type Log, type Timer } from '../../base/ports.ts'
import type { Millis, NodeId } from '../../base/units.ts'
import type { LogDirectory } from '../../log/log-directory.ts'
import { isActive } from '../../metadata/brokers-image.ts'
import type { ClusterImage } from '../../metadata/image.ts'
import type { PartitionImage } from '../../metadata/partition-image.ts'
import type { HostedPartition } from '../replicas/hosted-partition.ts'
import type { Departures } from './departures.ts'
import { DiskPace } from './disk-pace.ts'

export interface SlowWatchOptions {
  readonly directories: readonly LogDirectory[]
  readonly departures: Pick<Departures, 'mayLeave' | 'leave'>
  readonly brokerId: NodeId
  /** `odradek.log.dir.slow.sync.ms` */
  readonly slowMs: Millis
  image(): ClusterImage
  partitions(): Iterable<HostedPartition>
  minInsyncReplicas(topic: string): number
}

/** Between two trials of a disk; three make it slow. */
const intervalMs: Millis = 3_000
/** What is led on a slow disk is handed over within this time, and then not again for a while: when all disks are slow, leadership must not go round for ever. */
const handOverMs: Millis = 5_000
const pauseMs: Millis = 300_000
const trialBytes = 4096
const trialName = '.odradek-pace'

interface Watched {
  readonly pace: DiskPace
  /** When the trial began that has not ended. */
  since: Millis | null
  /** Of all logs together, when it was last looked at: where nothing is written, nothing is tried. */
  written: number
  handOverUntil: Millis
  restsUntil: Millis
}

/**
 * Slow disks. A sync that takes seconds is no error, so nobody would do anything about it; producers wait for it.
 *
 *  1. While records come in, a small file is written and synced now and then. Three times too slow: the directory is slow. It stays, and is written over in
 *     place: to create and remove it would each time wait for the file system's journal, with all that records have put into it.
 *  2. What is led in it goes to other in-sync replicas, once.
 *  3. Where acks=all waits for disks (`flush.messages`), the replica stays out of the in-sync set until the disk is fast again.
 *  4. None of it where fewer than `min.insync.replicas` others would be left: slow is better than refused.
 */
export class SlowWatch {
  private readonly ports: { readonly clock: Clock; readonly disk: Disk; readonly log: Log }
  private readonly options: SlowWatchOptions
  private readonly watched: ReadonlyMap<LogDirectory, Watched>
  private timer: Timer | null = null
  private stopped = false

  constructor(ports: { readonly clock: Clock; readonly disk: Disk; readonly log: Log }, options: SlowWatchOptions) {
    this.ports = ports
    this.options = options
    const fresh = (): Watched => ({
      pace: new DiskPace(options.slowMs),
      since: null,
      written: 0,
      handOverUntil: -Infinity,
      restsUntil: -Infinity,
    })
    this.watched = new Map(options.directories.map((it) => [it, fresh()]))
  }

  start(): void {
    if (this.options.slowMs > 0) this.again()
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  private again(): void {
    if (this.stopped) return
    this.timer = this.ports.clock.after(intervalMs, () => {
      for (const [directory, watched] of this.watched) if (directory.failure === null && !directory.isFull) this.look(directory, watched)
      this.spare()
      this.again()
    })
  }

  private look(directory: LogDirectory, watched: Watched): void {
    if (watched.since !== null) return this.tried(directory, watched, this.ports.clock.mono() - watched.since)
    let written = 0
    for (const log of directory.logs.values()) written += log.logEndOffset
    if (written !== watched.written || watched.pace.isSlow) void this.attempt(directory, watched)
    watched.written = written
  }

  private async attempt(directory: LogDirectory, watched: Watched): Promise<void> {
    const { clock, disk, log } = this.ports
    const path = `${directory.path}/${trialName}`
    const began = clock.mono()
    watched.since = began
    try {
      const file = disk.open(path, { create: true })
      try {
        file.write(0, [Buffer.alloc(trialBytes, 1)])
        await file.sync()
      } finally {
        file.close()
      }
      if (!this.stopped) this.tried(directory, watched, clock.mono() - began)
    } catch (error) {
      // Nothing of value was in the file; what is, finds out by itself
      if (!(error instanceof DiskError)) throw error
      log.write('warn', 'log-directory-not-tried', `${directory.path}: ${error.message}`)
    } finally {
      watched.since = null
    }
  }

  private tried(directory: LogDirectory, watched: Watched, ms: Millis): void {
    if (!watched.pace.tried(ms)) return
    const { clock, log } = this.ports
    const took = `a sync takes ${Math.round(ms)} ms`
    if (!watched.pace.isSlow) return log.write('info', 'log-directory-fast', `${directory.path} is fast again: ${took}`)
    log.write('warn', 'log-directory-slow', `${directory.path}: ${took}. What is led in it is handed over. Look at the disk.`)
    const now = clock.mono()
    if (now < watched.restsUntil) return
    watched.handOverUntil = now + handOverMs
    watched.restsUntil = now + pauseMs
    this.spare()
  }

  /** Who leads on a slow disk, or makes acks=all wait for one, leaves the in-sync set if enough others are in it. */
  private spare(): void {
    const leaving: PartitionImage[] = []
    for (const partition of this.options.partitions()) {
      const watched = this.watched.get(partition.directory)
      const state = this.options.image().partition(partition.topicId, partition.partition)
      if (watched === undefined || state === undefined) continue
      const isSpared =
        watched.pace.isSlow && partition.log.config.flushMessages < Number.MAX_SAFE_INTEGER && this.othersSuffice(partition, state)
      partition.spare(isSpared)
      const handsOver = partition.isLeader && this.ports.clock.mono() < watched.handOverUntil && this.othersSuffice(partition, state)
      if ((isSpared || handsOver) && this.options.departures.mayLeave(state)) leaving.push(state)
    }
    void this.options.departures.leave(leaving)
  }

  private othersSuffice(partition: HostedPartition, state: PartitionImage): boolean {
    const { brokers } = this.options.image()
    const others = state.isr.filter((id) => id !== this.options.brokerId && isActive(brokers.byId(id)))
    return others.length >= Math.max(1, this.options.minInsyncReplicas(partition.topic))
  }
}
