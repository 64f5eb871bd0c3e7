import type { Millis, Offset } from '../../base/units.ts'

/** An arrival time is too late by at most the delivery delay divided by this. It is also about the number of marks. */
const marksPerDelay = 100

/** Upper bounds of the times at which a partition's records were committed, as far as its leader has seen them in one leader epoch. */
export class ArrivalTimes {
  /** In order. The offsets below `endOffset` had arrived at `time`. */
  private readonly marks: { endOffset: Offset; time: Millis; readonly openedAt: Millis }[] = []

  observe(highWatermark: Offset, now: Millis, delayMs: Millis): void {
    const { marks } = this
    const last = marks.at(-1)
    if (last !== undefined && highWatermark <= last.endOffset) return
    if (last !== undefined && now - last.openedAt < delayMs / marksPerDelay) {
      last.endOffset = highWatermark
      last.time = now
    } else {
      marks.push({ endOffset: highWatermark, time: now, openedAt: now })
    }
    // One mark is enough for all records that are due.
    while ((marks[1]?.time ?? Infinity) <= now - delayMs) marks.shift()
  }

  /** Infinity for an offset that was not observed. */
  of(offset: Offset): Millis {
    return this.marks.find((it) => offset < it.endOffset)?.time ?? Infinity
  }
}
