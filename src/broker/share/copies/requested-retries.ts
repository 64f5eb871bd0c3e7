import type { Clock } from '../../../base/ports.ts'
import type { Millis, Offset } from '../../../base/units.ts'
import type { StateResult } from '../../../coordinators/share/state/share-state.ts'
import { ErrorCode } from '../../../protocol/errors.ts'

interface Waiter {
  readonly offsets: Set<Offset>
  end(failure: StateResult | null): void
}

const timedOut: StateResult = {
  errorCode: ErrorCode.REQUEST_TIMED_OUT,
  errorMessage: "The job is not in the timer topic yet. It waits in the leader's memory, so a leader change can start it early.",
}

/** The acknowledgements with `RetryJob` that wait until the copies are stored and the originals are stored as complete. */
export class RequestedRetries {
  private readonly waiters = new Set<Waiter>()

  /** Resolves with null after a success. */
  wait(clock: Clock, offsets: readonly Offset[], timeoutMs: Millis): Promise<StateResult | null> {
    return new Promise((resolve) => {
      const timer = clock.after(Math.max(0, timeoutMs), () => waiter.end(timedOut))
      const waiter: Waiter = {
        offsets: new Set(offsets),
        end: (failure) => {
          timer.cancel()
          this.waiters.delete(waiter)
          resolve(failure)
        },
      }
      this.waiters.add(waiter)
    })
  }

  onCompleted(offsets: readonly Offset[]): void {
    for (const waiter of this.waiters) {
      for (const offset of offsets) waiter.offsets.delete(offset)
      if (waiter.offsets.size === 0) waiter.end(null)
    }
  }

  /** These jobs stay in memory, so their acknowledgements need not wait. */
  onUncopyable(offsets: readonly Offset[]): void {
    for (const waiter of this.waiters) if (offsets.some((it) => waiter.offsets.has(it))) waiter.end(timedOut)
  }

  failAll(failure: StateResult): void {
    for (const waiter of this.waiters) waiter.end(failure)
  }
}
