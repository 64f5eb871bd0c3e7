import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import type { Log } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'

const intervalMs: Millis = 60_000
const linesPerIntervalMax = 20

/** Reports who is throttled: once a minute for each quota group, and for a limited number of groups. */
export class ThrottleLog {
  private readonly log: Log
  private readonly limiter = new LogRateLimiter(intervalMs, linesPerIntervalMax)

  constructor(log: Log) {
    this.log = log
  }

  report(event: 'client-throttled' | 'connection-throttled', group: string, now: Millis, message: () => string): void {
    if (!this.limiter.admit(now, group)) return
    const isLast = this.limiter.isFull
    this.log.write('info', event, `${message()}${isLast ? ' Further lines about throttling are suppressed for up to a minute.' : ''}`)
  }
}
