import { backoffMs } from '../../base/backoff.ts'
import { OdradekError } from '../../base/odradek-error.ts'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { AdminError, isRetriableError } from '../../network/client/admin-error.ts'
import type { Reporter } from '../events.ts'

const transientBackoff = { firstMs: 20, maxMs: 500 }
const lastingBackoff = { firstMs: 100, maxMs: 5_000 }
/** An outage that lasts this long needs a person. */
const quietMsMax: Millis = 30_000

export function messageOf(error: unknown): string {
  try {
    return error instanceof Error ? error.message : String(error)
  } catch {
    return 'a value without a text'
  }
}

/** Reports the consecutive failures of work that is repeated without end. */
export class Retries {
  private readonly clock: Clock
  private readonly reporter: Reporter
  private count = 0
  private since: Millis = 0

  constructor(clock: Clock, reporter: Reporter) {
    this.clock = clock
    this.reporter = reporter
  }

  onSuccess(): void {
    this.count = 0
  }

  /** Returns the pause before the next attempt. */
  onFailure(cause: unknown, isExpected = false): Millis {
    const error = cause instanceof OdradekError ? cause : new OdradekError('UNKNOWN_SERVER_ERROR', messageOf(cause), { cause })
    if (this.count === 0) this.since = this.clock.mono()
    const isTransient = isExpected || (cause instanceof AdminError && isRetriableError(cause))
    this.reporter.emit({ type: 'retry', error })
    if (!isTransient || this.clock.mono() - this.since >= quietMsMax) this.reporter.onError(error)
    return backoffMs(isTransient ? transientBackoff : lastingBackoff, this.count++)
  }
}
