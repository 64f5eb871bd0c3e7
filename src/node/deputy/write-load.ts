import type { Millis } from '../../base/units.ts'

/** About a megabyte a second. The span is how long Linux lets what was written wait for its disk (`vm.dirty_expire_centisecs`). */
const heavyBytes = 32 * 1024 * 1024
const spanMs: Millis = 30_000

/** Whether so much has been written of late that it may be why a disk keeps somebody waiting. */
export class WriteLoad {
  private counted = { since: -Infinity, fromBytes: 0 }
  private heavyUntil: Millis = -Infinity

  /** To be asked often. `bytesWritten`: since the process began. */
  isHeavy(now: Millis, bytesWritten: number): boolean {
    const isReached = bytesWritten - this.counted.fromBytes >= heavyBytes
    if (isReached) this.heavyUntil = now + spanMs
    if (isReached || now - this.counted.since >= spanMs) this.counted = { since: now, fromBytes: bytesWritten }
    return now < this.heavyUntil
  }
}
