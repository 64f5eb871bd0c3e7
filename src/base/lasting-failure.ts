import type { Clock, LogLevel } from './ports.ts'
import type { Millis } from './units.ts'

/** Longer than a node takes to start or stop, and than a controller failover. */
export const transientFailureMsMax: Millis = 5_000
const warningIntervalMs: Millis = 60_000
/** Failures further apart than this are separate incidents. */
const retryGapMsMax: Millis = 30_000

/** Chooses the log level of a retried failure that is normal for a moment, such as while a peer starts or stops, and a problem when it lasts. */
export class LastingFailure {
  private readonly clock: Clock
  private lastFailureAt: Millis = -Infinity
  private warnAt: Millis = Infinity

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** `warn` once the failures have gone on for `transientFailureMsMax`, and then once a minute; otherwise `debug`. */
  onFailure(): LogLevel {
    const now = this.clock.mono()
    if (now - this.lastFailureAt > retryGapMsMax) this.warnAt = now + transientFailureMsMax
    this.lastFailureAt = now
    if (now < this.warnAt) return 'debug'
    this.warnAt = now + warningIntervalMs
    return 'warn'
  }

  reset(): void {
    this.lastFailureAt = -Infinity
  }
}
