import { type Clock, type Disk, DiskError, type File, isOutOfSpace, type Log, type Timer } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

export interface BallastPorts {
  readonly clock: Clock
  readonly disk: Disk
  readonly log: Log
}

/** The file lives in the metadata log directory. */
export const ballastFileName = '.odradek-ballast'

/** Bytes per write, so that allocating the ballast never blocks the thread for long. */
const sliceBytes = 256 * 1024
const checkIntervalMs: Millis = 2_000
/** The largest share of the disk that the ballast uses: half of the space that a broker keeps free. */
const shareOfDisk = 1 / 40
/** The ballast is allocated only when this multiple of its size is free, so that it does not take back the space it has just released. */
const freeSpaceFactor = 4

/**
 * A filler file that reserves space on the disk of the metadata log (decision 0014). When a write to that disk fails for lack of space, the
 * file is deleted and the write is retried (`BallastedDisk`). Votes and metadata therefore stay durable on a disk that another program has
 * filled.
 *
 *   absent --enough space is free--> allocated --a write runs out of space--> absent
 *
 * Once the released space is used up, writes fail as on any full disk.
 *
 * Several instances may share one file. The starting process, the controller and the broker can each release it; only the controller
 * allocates it (`start`).
 */
export class Ballast {
  private readonly ports: BallastPorts
  private readonly path: string
  private readonly bytesMax: number
  private timer: Timer | null = null
  private heldBytes = 0
  private stopped = false

  constructor(ports: BallastPorts, directory: string, bytesMax: number) {
    this.ports = ports
    this.path = `${directory}/${ballastFileName}`
    this.bytesMax = bytesMax
  }

  /** Allocates the file in the background, and again after each release. */
  start(): void {
    if (this.bytesMax === 0) return
    void this.maintain()
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  /** Deletes the file. Returns false if it did not exist or could not be deleted. */
  release(cause: DiskError): boolean {
    const { disk, log } = this.ports
    try {
      if (!disk.exists(this.path)) return false
      // `remove` may free the space later, but the write is retried immediately.
      disk.removeTree(this.path)
    } catch (error) {
      if (error instanceof DiskError) return false
      throw error
    }
    log.write(
      'warn',
      'ballast-given-up',
      `Disk is full (${cause.message}). Deleted the reserve file ${this.path} to continue. Free some space on this disk.`,
    )
    return true
  }

  private async maintain(): Promise<void> {
    try {
      await this.maybeAllocate()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.ports.log.write('debug', 'ballast-not-taken', error.message)
      if (isOutOfSpace(error)) this.release(error)
    }
    if (!this.stopped) this.timer = this.ports.clock.after(checkIntervalMs, () => void this.maintain(), checkIntervalMs / 4)
  }

  private async maybeAllocate(): Promise<void> {
    const { disk } = this.ports
    const { free, total } = disk.space(this.path.slice(0, this.path.lastIndexOf('/')))
    const bytes = Math.floor(Math.min(this.bytesMax, total * shareOfDisk))
    if (this.heldBytes >= bytes && disk.exists(this.path)) return
    if (free < bytes * freeSpaceFactor) return
    const file = disk.open(this.path, { create: true })
    try {
      // A file left by an earlier process may be too short.
      if (file.size() < bytes) await fill(file, bytes, () => this.stopped)
      this.heldBytes = bytes
    } finally {
      file.close()
    }
  }
}

/** Writes pseudo-random bytes, because a file system may store zeros without allocating space. */
async function fill(file: File, bytes: number, isOver: () => boolean): Promise<void> {
  const slice = Buffer.allocUnsafe(Math.min(sliceBytes, bytes))
  let word = 0x9e3779b9
  for (let at = 0; at + 4 <= slice.length; at += 4) {
    word ^= word << 13
    word ^= word >>> 17
    word ^= word << 5
    slice.writeInt32LE(word, at)
  }
  for (let at = 0; at < bytes && !isOver(); at += slice.length)
    await file.writeAsync(at, [slice.subarray(0, Math.min(slice.length, bytes - at))])
}
