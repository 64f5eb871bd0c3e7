import type { Millis } from '../../base/units.ts'

/** About 1 MB/s. The window is the time for which Linux may keep dirty pages (`vm.dirty_expire_centisecs`). */
const heavyBytes = 32 * 1024 * 1024
const windowMs: Millis = 30_000

/** Detects whether the broker has recently written enough for its own writes to explain a blocked disk call. */
export class WriteLoad {
  private counted = { since: -Infinity, fromBytes: 0 }
  private heavyUntil: Millis = -Infinity

  /** Call it frequently. `bytesWritten` is the total since the process started. */
  isHeavy(now: Millis, bytesWritten: number): boolean {
    const isReached = bytesWritten - this.counted.fromBytes >= heavyBytes
    if (isReached) this.heavyUntil = now + windowMs
    if (isReached || now - this.counted.since >= windowMs) this.counted = { since: now, fromBytes: bytesWritten }
    return now < this.heavyUntil
  }
}
