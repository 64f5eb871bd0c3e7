import type { Prng } from '../../base/prng.ts'
import type { EventLog } from '../scenario/event-log.ts'
import type { Sites } from '../scenario/sites.ts'
import type { SkewedClock } from '../skewed-clock.ts'
import type { TimerRunOptions } from './options.ts'

export interface TimerContext {
  readonly options: TimerRunOptions
  readonly sites: Sites
  /** The true time of day. It jumps over the idle hour between two runs. */
  readonly clock: SkewedClock
  readonly eventLog: EventLog
  readonly prng: Prng
  /** Adds to an outcome of the report. */
  readonly count: (outcome: string, by?: number) => void
  readonly countCommit: () => void
}
