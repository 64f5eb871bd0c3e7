import type { Millis } from './units.ts'

/** Kafka's default `metrics.sample.window.ms`. */
const windowMs: Millis = 30_000

export interface WindowSummary {
  /** NaN without values, as in Kafka. */
  readonly average: number
  readonly max: number
  readonly sumPerSecond: number
}

interface Window {
  count: number
  sum: number
  max: number
}

const emptyWindow = (): Window => ({ count: 0, sum: 0, max: -Infinity })

/** Summarizes the values of the current and the previous window, that is, of the last 30 to 60 s (Kafka's SampledStat). */
export class WindowedStat {
  private index = 0
  private current = emptyWindow()
  private previous = emptyWindow()

  record(now: Millis, value: number): void {
    this.advance(now)
    this.current.count += 1
    this.current.sum += value
    this.current.max = Math.max(this.current.max, value)
  }

  summary(now: Millis): WindowSummary {
    this.advance(now)
    const { current, previous } = this
    const count = current.count + previous.count
    const sum = current.sum + previous.sum
    const max = count === 0 ? NaN : Math.max(current.max, previous.max)
    return { average: sum / count, max, sumPerSecond: (sum * 1000) / (windowMs + (now % windowMs)) }
  }

  private advance(now: Millis): void {
    const index = Math.floor(now / windowMs)
    if (index === this.index) return
    this.previous = index === this.index + 1 ? this.current : emptyWindow()
    this.current = emptyWindow()
    this.index = index
  }
}
