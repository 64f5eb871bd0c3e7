import { LogRateLimiter } from '../../../base/log-rate-limiter.ts'
import type { Ports } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'

const intervalMs: Millis = 60_000
export const refusalsPerIntervalMax = 100

/** Limits the lines for changes that failed, which a client without any right can cause. The log shows where a gap begins, and its size. */
export class RefusalLimiter {
  private readonly ports: Pick<Ports, 'clock' | 'log'>
  private readonly kind: string
  private readonly limiter = new LogRateLimiter(intervalMs, refusalsPerIntervalMax)
  private omitted = 0

  /** `kind` is a plural noun, such as "denied changes". */
  constructor(ports: Pick<Ports, 'clock' | 'log'>, kind: string) {
    this.ports = ports
    this.kind = kind
  }

  admit(): boolean {
    const { clock, log } = this.ports
    this.reportOmitted()
    if (this.limiter.admit(clock.mono())) return true
    this.omitted += 1
    if (this.omitted > 1) return false
    const message = `More than ${refusalsPerIntervalMax} ${this.kind} in a minute. Further ones are only counted until that minute ends.`
    log.write('info', 'audit-limited', message)
    return false
  }

  /** Logs the size of a gap that has ended. */
  reportOmitted(): void {
    const { omitted } = this
    if (omitted === 0 || this.ports.clock.mono() < this.limiter.intervalEndsAt) return
    this.omitted = 0
    this.ports.log.write('info', 'audit-limited', `${omitted} ${this.kind} were not logged.`, { omitted })
  }
}
