import type { Clock } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import { stepMsMin, steadyTimeOf } from '../../log/segments/arrival-clock.ts'

/** Measures how far the clocks have stepped ahead under this broker. Objects keep their times, so remote retention subtracts the steps. */
export class ClockSteps {
  private readonly clock: Clock
  /** The lowest difference so far between a wall clock and the steady time. */
  private offsetMsMin: Millis = Infinity

  constructor(clock: Clock) {
    this.clock = clock
    this.observe(clock.wall())
  }

  /** A time that never steps. */
  get steadyTime(): Millis {
    return steadyTimeOf(this.clock)
  }

  /** Call it with each reading of a clock that may date records. */
  observe(now: Timestamp): void {
    this.offsetMsMin = Math.min(this.offsetMsMin, now - this.steadyTime)
  }

  /** The part of the time until `now` that has not passed, or 0. A step back cancels a step ahead. */
  aheadMs(now: Timestamp): Millis {
    const aheadMs = now - this.steadyTime - this.offsetMsMin
    return aheadMs > stepMsMin ? aheadMs : 0
  }
}
