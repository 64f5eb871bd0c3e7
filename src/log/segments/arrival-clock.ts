import type { Clock } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { ClockBounds } from './arrival-times.ts'

/** A reading of the cluster's time may be this far behind when it is used. */
const readingAgeMsMax: Millis = 60_000
/** A smaller difference between two readings is not a step of the clock. */
export const stepMsMin: Millis = readingAgeMsMax

/** The monotonic time, with the time that a test has skipped. Unlike a step of the wall clock, that time ages records. */
export function steadyTimeOf(clock: Pick<Clock, 'mono' | 'skippedMs'>): Millis {
  return clock.mono() + (clock.skippedMs?.() ?? 0)
}

export const anyClock: ClockBounds = { offsetMsMin: -Infinity, offsetMsMax: Infinity, stepMs: 0 }

/** Relates this broker's clocks to the readings of the cluster's time, which each retention check takes. */
export class ArrivalClock {
  private readonly clock: Pick<Clock, 'mono' | 'wall' | 'skippedMs'>
  /** The cluster's time minus the monotonic clock, at the last reading. */
  private offsetMs: Millis | null = null
  /** The same without the skipped time, which is constant unless a clock steps. It begins with this broker's own wall clock. */
  private steadyOffsetMs: Millis

  constructor(clock: Pick<Clock, 'mono' | 'wall' | 'skippedMs'>) {
    this.clock = clock
    this.steadyOffsetMs = this.steadyOffsetOf(clock.wall())
  }

  /** The bounds for the time since the last reading. All clocks may have stepped meanwhile, so they span both readings. */
  read(clusterTime: Timestamp): ClockBounds {
    const offsetMs = clusterTime - this.clock.mono()
    const earlier = this.offsetMs ?? offsetMs
    this.offsetMs = offsetMs
    const stepMs = this.steadyOffsetOf(clusterTime) - this.steadyOffsetMs
    this.steadyOffsetMs += stepMs
    return {
      offsetMsMin: Math.min(earlier, offsetMs),
      offsetMsMax: Math.max(earlier, offsetMs) + readingAgeMsMax,
      stepMs: stepMs > stepMsMin ? stepMs : 0,
    }
  }

  private steadyOffsetOf(time: Timestamp): Millis {
    return time - steadyTimeOf(this.clock)
  }
}
