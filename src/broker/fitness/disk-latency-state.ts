import type { Millis } from '../../base/units.ts'

/** Consecutive probes needed to change state. A single slow fsync may have coincided with a file system journal commit. */
const consecutiveProbes = 3
/** Hysteresis: a disk is fast again only well below the threshold, so that the state does not flap. */
const fastShare = 1 / 4

/**
 * Tracks whether the fsyncs of one log directory are too slow.
 *
 *   fast --three consecutive probes take `slowMs` or more--> slow
 *   slow --three consecutive probes take less than a quarter of `slowMs`--> fast
 */
export class DiskLatencyState {
  isSlow = false
  private readonly slowMs: Millis
  private streak = 0

  constructor(slowMs: Millis) {
    this.slowMs = slowMs
  }

  /** Takes the duration of a probe, or the elapsed time of one that is still running. Returns true if `isSlow` changed. */
  onProbed(ms: Millis): boolean {
    const contradictsState = this.isSlow ? ms < this.slowMs * fastShare : ms >= this.slowMs
    this.streak = contradictsState ? this.streak + 1 : 0
    if (this.streak < consecutiveProbes) return false
    this.streak = 0
    this.isSlow = !this.isSlow
    return true
  }
}
