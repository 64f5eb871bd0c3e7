import type { Clock } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import { ClusterError } from '../cluster-error.ts'

const pollMsMin: Millis = 1
const pollMsMax: Millis = 16

/** The result of a check whose condition does not hold. `seen` completes the sentence "Last seen: …". */
export class Pending {
  readonly seen: string
  constructor(seen: string) {
    this.seen = seen
  }
}

/** The time limit of one call, on the real clock. */
export class Deadline {
  private readonly clock: Clock
  private readonly timeoutMs: Millis
  private readonly goal: string
  private readonly at: Millis

  /** `goal` completes the sentence "Timed out waiting for …". */
  constructor(clock: Clock, timeoutMs: Millis, goal: string) {
    this.clock = clock
    this.timeoutMs = timeoutMs
    this.goal = goal
    this.at = clock.mono() + timeoutMs
  }

  get remainingMs(): Millis {
    return Math.max(0, this.at - this.clock.mono())
  }

  /** Repeats `check`, at least once, until it returns a value. Polling sees every cause of a change without hooks in the brokers. */
  async until<T>(check: () => T | Pending | Promise<T | Pending>): Promise<T> {
    for (let pollMs = pollMsMin; ; pollMs = Math.min(pollMsMax, pollMs * 1.25)) {
      const result = await check()
      if (!(result instanceof Pending)) return result
      if (this.remainingMs === 0) throw this.timeout(result.seen)
      await sleep(this.clock, Math.min(pollMs, this.remainingMs))
    }
  }

  /** Stops waiting for `work` at the deadline. The work itself continues. */
  race<T>(work: Promise<T>, seen: () => string): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.clock.after(this.remainingMs, () => reject(this.timeout(seen())))
      work.finally(() => timer.cancel()).then(resolve, reject)
    })
  }

  timeout(seen: string): ClusterError {
    return new ClusterError('TIMEOUT', `Timed out after ${this.timeoutMs} ms waiting for ${this.goal}. Last seen: ${seen}.`)
  }
}
