import { TurnoverMap } from '../../base/turnover-map.ts'
import type { Millis } from '../../base/units.ts'

/**
 * Partitions whose high watermark has advanced since it was last sent to a follower. The next records usually carry it; a separate entry
 * for every batch would double the entries sent to followers. Without new records, it is sent after the fetch's maximum wait.
 */
export class DeferredWatermarks<Partition> {
  /** The time of the first unsent advance, or slightly earlier. Oldest first. */
  private readonly since = new TurnoverMap<Partition, Millis>()

  add(partition: Partition, now: Millis): void {
    if (!this.since.has(partition)) this.since.set(partition, now)
  }

  has(partition: Partition): boolean {
    return this.since.has(partition)
  }

  /** Called when the high watermark has been sent or the partition leaves the session. */
  forget(partition: Partition): void {
    this.since.delete(partition)
  }

  /** Removes and returns the partitions that have waited since `time` or earlier. */
  takeUntil(time: Millis): readonly Partition[] {
    const due: Partition[] = []
    if ((this.since.firstValue() ?? Infinity) > time) return due
    for (const [partition, since] of this.since) {
      if (since > time) break
      this.since.delete(partition)
      due.push(partition)
    }
    return due
  }
}
