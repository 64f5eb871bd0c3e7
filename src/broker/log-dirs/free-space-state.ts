import type { Millis } from '../../base/units.ts'

export interface DiskSpace {
  readonly free: number
  readonly total: number
}

/** `full`: the directory has just become full. `probe`: it may have space again, and a probe write should confirm that. */
export type FreeSpaceChange = 'unchanged' | 'full' | 'probe'

const shareOfDisk = 1 / 20
const lowBytesMax = 1024 ** 3
/** Hysteresis: writes resume only well above the low watermark, so that the state does not flap. */
const resumeFactor = 1.5
/** Delay of the next probe after a write failed although statfs reported free space (quotas, no free inodes). */
const probeBackoffMs: Millis = 4_000

/**
 * The free bytes below which a directory is full. If `configured` is -1, the value scales with the disk, so that small disks are usable.
 */
export function lowWatermark(configured: number, total: number): number {
  return configured >= 0 ? configured : Math.min(total * shareOfDisk, lowBytesMax)
}

/**
 * Tracks whether one log directory is full.
 *
 *   writable --free < low, or a write runs out of space--> full
 *   full --free ≥ 1.5 low, the delay after the last failed write has passed, and a probe write succeeds--> writable
 *
 *  1. The first write that runs out of space marks the directory full. From then on only probes test the disk, never client writes.
 *  2. The ballast file is at most half of `low` (if `low` scales with the disk), so releasing it does not make a directory writable.
 */
export class FreeSpaceState {
  isFull = false
  private readonly configuredLow: number
  private failedAt: Millis = -Infinity

  /** `configuredLow`: `odradek.log.dir.low.space.bytes`. */
  constructor(configuredLow: number) {
    this.configuredLow = configuredLow
  }

  onMeasured(now: Millis, { free, total }: DiskSpace): FreeSpaceChange {
    const low = lowWatermark(this.configuredLow, total)
    if (!this.isFull) {
      if (free >= low) return 'unchanged'
      this.isFull = true
      return 'full'
    }
    return free >= low * resumeFactor && now >= this.failedAt + probeBackoffMs ? 'probe' : 'unchanged'
  }

  /**
   * A write ran out of space. Ignored if the directory is already full: the disk was not tried then, and client retries must not postpone
   * the probe.
   */
  onOutOfSpace(now: Millis): FreeSpaceChange {
    if (this.isFull) return 'unchanged'
    this.failedAt = now
    this.isFull = true
    return 'full'
  }

  /** Takes the result of the probe write that `onMeasured` requested. */
  onProbed(now: Millis, succeeded: boolean): void {
    if (succeeded) this.isFull = false
    else this.failedAt = now
  }
}
