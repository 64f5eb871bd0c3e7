import type { Millis } from './units.ts'

/** Admits `linesMax` log lines per interval, and counts the rest. An interval starts with its first line. */
export class LogRateLimiter {
  private readonly intervalMs: Millis
  private readonly linesMax: number
  private readonly keys = new Set<string>()
  private lines = 0
  private suppressed = 0
  private endsAt: Millis = -Infinity

  constructor(intervalMs: Millis, linesMax = 1) {
    this.intervalMs = intervalMs
    this.linesMax = linesMax
  }

  /** Whether to write a line. Lines with the same `key` are admitted once per interval. */
  admit(now: Millis, key?: string): boolean {
    if (now >= this.endsAt) {
      this.endsAt = now + this.intervalMs
      this.lines = 0
      this.keys.clear()
    }
    if (this.isFull || (key !== undefined && this.keys.has(key))) {
      this.suppressed += 1
      return false
    }
    if (key !== undefined) this.keys.add(key)
    this.lines += 1
    return true
  }

  /** Whether the latest interval has reached its limit. */
  get isFull(): boolean {
    return this.lines >= this.linesMax
  }

  get intervalEndsAt(): Millis {
    return this.endsAt
  }

  endInterval(): void {
    this.endsAt = -Infinity
  }

  /** The number of lines suppressed since the previous call. */
  takeSuppressed(): number {
    const { suppressed } = this
    this.suppressed = 0
    return suppressed
  }
}

/** Gives each kind of line its own limiter. Limiters are never removed, so the number of kinds must be bounded. */
export function limiterPerKind(intervalMs: Millis, linesMax = 1): (kind: string) => LogRateLimiter {
  const limiters = new Map<string, LogRateLimiter>()
  return (kind) => {
    const limiter = limiters.get(kind) ?? new LogRateLimiter(intervalMs, linesMax)
    limiters.set(kind, limiter)
    return limiter
  }
}
