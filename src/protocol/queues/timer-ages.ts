// Append times come from a leader's wall clock. One from the future must not hold up the records behind it.
import type { Millis, Offset } from '../../base/units.ts'
import { timerDelayMs } from './job-timers.ts'

/** They cover eight times the partition's delay, and at least a minute. */
const marksMax = 256

/** Observing a partition at this interval costs a job less than the eighth of its time that the placement leaves. */
export function ageResolutionMs(partition: number): Millis {
  return Math.max(250, timerDelayMs(partition) / 32)
}

/** Lower bounds of the ages of one timer partition's records, by the monotonic clock. */
export class TimerAges {
  private readonly resolutionMs: Millis
  private logId = ''
  /** The records below `end` existed at `at`. Both ascend. */
  private marks: { readonly end: Offset; readonly at: Millis }[] = []

  constructor(partition: number) {
    this.resolutionMs = ageResolutionMs(partition)
  }

  /** `logId` must change whenever other records may have taken the offsets, as with a new leader epoch. */
  onEndOffset(logId: string, end: Offset, now: Millis): void {
    if (logId !== this.logId) this.marks = []
    this.logId = logId
    const { marks, resolutionMs } = this
    const last = marks.at(-1)
    if (last !== undefined && end <= last.end) return
    if (last !== undefined && Math.floor(last.at / resolutionMs) === Math.floor(now / resolutionMs)) marks.pop()
    if (marks.push({ end, at: now }) > marksMax) marks.shift()
  }

  ageOf(offset: Offset, now: Millis): Millis {
    return now - (this.marks.find((it) => offset < it.end)?.at ?? now)
  }
}
