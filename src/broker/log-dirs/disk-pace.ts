import type { Millis } from '../../base/units.ts'

/** So many trials in a row decide: one alone may have met a journal that was being written. */
const trialsInRow = 3
/** It is fast again well below where it was slow, or it would be both by turns. */
const fastShare = 1 / 4

/**
 * Whether the syncs of one log directory take too long.
 *
 *   fast --three trials in a row take `slowMs` or more--> slow
 *   slow --three in a row take less than a quarter of it--> fast
 */
export class DiskPace {
  isSlow = false
  private readonly slowMs: Millis
  private against = 0

  constructor(slowMs: Millis) {
    this.slowMs = slowMs
  }

  /** A trial took so long, or takes so long already. True: `isSlow` has changed. */
  tried(ms: Millis): boolean {
    const speaksAgainst = this.isSlow ? ms < this.slowMs * fastShare : ms >= this.slowMs
    this.against = speaksAgainst ? this.against + 1 : 0
    if (this.against < trialsInRow) return false
    this.against = 0
    this.isSlow = !this.isSlow
    return true
  }
}
