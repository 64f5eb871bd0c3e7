import { OdradekError } from '../../base/odradek-error.ts'
import type { Millis } from '../../base/units.ts'
import { millisOf } from '../../config/value-units.ts'
import { jobDelayMsMax } from '../../protocol/queues/job-timers.ts'
import { fieldOf } from '../thrown-values.ts'
import type { Duration } from '../types.ts'

/** Each bundle has its own copy of the class, but all share the symbol registry. */
const brand = Symbol.for('odradek.retry-job')

/** A worker's handler throws it to run the job again later, without using an attempt. */
export class RetryJob extends Error {
  override readonly name: string = 'RetryJob'
  readonly afterMs: Millis

  constructor(options: { readonly after: Duration }) {
    const after = fieldOf(options, 'after')
    const ms = typeof after === 'string' ? millisOf(after) : after
    if (typeof ms !== 'number' || !(ms <= jobDelayMsMax))
      throw new OdradekError(
        'INVALID_ARGUMENT',
        "RetryJob needs milliseconds or a duration of at most 366 days, as in { after: '30s' }. A Retry-After header has seconds or a date.",
      )
    // The difference to a date that has just passed is negative.
    const afterMs = Math.max(0, ms)
    super(`The handler asked to run the job again after ${afterMs} ms.`)
    this.afterMs = afterMs
    Object.defineProperty(this, brand, { value: true })
  }

  /** Subclasses inherit this method, and must match only their own instances. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return this === RetryJob ? brand in Object(value) : super[Symbol.hasInstance](value)
  }
}
