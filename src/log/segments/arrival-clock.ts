import type { Clock } from '../../base/ports.ts'
import type { Millis, Timestamp } from '../../base/units.ts'
import type { ClockBounds } from './arrival-times.ts'

/** A reading of the cluster's time may be this far behind when it is used. */
const readingAgeMsMax: Millis = 60_000

export const anyClock: ClockBounds = { offsetMsMin: -Infinity, offsetMsMax: Infinity, behindMs: 0 }

/** Relates this broker's clocks to the readings of the cluster's time, which each retention check takes. */
export class ArrivalClock {
  private readonly clock: Pick<Clock, 'mono' | 'wall'>
  /** The cluster's time minus the monotonic clock, at the last reading. */
  private offsetMs: Millis | null = null

  constructor(clock: Pick<Clock, 'mono' | 'wall'>) {
    this.clock = clock
  }

  /** The bounds for the time since the last reading. All clocks may have stepped meanwhile, so they span both readings. */
  read(clusterTime: Timestamp): ClockBounds {
    const offsetMs = clusterTime - this.clock.mono()
    const earlier = this.offsetMs ?? offsetMs
    this.offsetMs = offsetMs
    const behindMs = clusterTime - this.clock.wall()
    return {
      offsetMsMin: Math.min(earlier, offsetMs),
      offsetMsMax: Math.max(earlier, offsetMs) + readingAgeMsMax,
      behindMs: behindMs > readingAgeMsMax ? behindMs : 0,
    }
  }

  /** The bounds without a new reading. The cluster's time cannot be earlier than the last one implies. */
  estimate(): ClockBounds {
    return { ...anyClock, offsetMsMin: this.offsetMs ?? -Infinity }
  }
}
