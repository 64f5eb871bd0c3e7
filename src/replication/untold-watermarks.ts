import { TurnoverMap } from '../base/turnover-map.ts'
import type { Millis } from '../base/units.ts'

/**
 * Partitions whose high watermark has risen since a follower was last told of it. Most often the next records take it along: an entry of its own for each batch would be
 * half of all that followers are told. Where none come, it is told after the time for which the follower would have waited for some.
 */
export class UntoldWatermarks<Partition> {
  /** When the first of the rises was, or a little earlier; the longest ago first. */
  private readonly since = new TurnoverMap<Partition, Millis>()

  note(partition: Partition, now: Millis): void {
    if (!this.since.has(partition)) this.since.set(partition, now)
  }

  has(partition: Partition): boolean {
    return this.since.has(partition)
  }

  /** Told, or of no interest any more. */
  forget(partition: Partition): void {
    this.since.delete(partition)
  }

  /** Those that have waited since `time` or longer; they are forgotten with that. */
  takeUntil(time: Millis): readonly Partition[] {
    const due: Partition[] = []
    for (const [partition, since] of this.since) {
      if (since > time) break
      this.since.delete(partition)
      due.push(partition)
    }
    return due
  }
}
