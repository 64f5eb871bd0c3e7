import { assert } from '../base/assert.ts'
import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'

/** No handler starts once the event loop has been blocked for this long. */
const sliceMs: Millis = 20
/** After a longer block, no handler starts for this share of the excess. One iteration would allow a transaction only one round trip. */
const pauseShare = 0.1
const pauseMsMax: Millis = 1_000
/** A call counts towards the limit on new calls until its period ends, so a hung call delays no other for longer. */
const periodMs: Millis = 100
const newCallsMaxAtFirst = 8
/** The limit on new calls falls when the computing after their `await`s adds up to more than this. */
const blockMsMax: Millis = 500
/** Blocks are measured for this long after the last start. */
const measureMs: Millis = 5_000

/** The handlers of one consumer or worker that wait for their start, oldest first. */
export type StartQueue = Set<() => void>

/**
 * Decides when the handlers of one client may start, so that they leave the event loop to heartbeats, commits and the application.
 *
 * A time slice bounds the computing at the start of calls. The computing after an `await` cannot be delayed, so the number of new calls
 * that run at once is bounded too. That limit doubles in each period in which it is reached, and falls after a long block.
 * Both measure a block by the lateness of a timer.
 */
export class HandlerBudget {
  readonly clock: Clock
  /** The time of the last `mayStart`, which saves each call a second reading of the clock. */
  checkedAt: Millis = 0
  /** The first queue is served until it is empty or the slice ends. */
  private readonly queues = new Set<StartQueue>()
  private served: StartQueue | null = null
  private isDispatching = false
  private sliceEndsAt: Millis | null = null
  private pauses = 0
  private calls = 0
  private newCallsMax = newCallsMaxAtFirst
  private period: Period | null = null

  constructor(clock: Clock) {
    this.clock = clock
  }

  mayStart(): boolean {
    const now = (this.checkedAt = this.clock.mono())
    if (this.pauses > 0 || now >= (this.sliceEndsAt ??= this.openSlice(now))) return false
    if (this.period === null || this.period.newCalls < this.newCallsMax) return true
    this.period.hasReachedLimit = true
    return false
  }

  /** The handler must start in the first microtask after `start`, because the budget is checked again in the second. */
  enqueue(queue: StartQueue, start: () => void): void {
    this.queues.add(queue.add(start))
  }

  /** A call has returned a promise. Pass the result to `onSettled`. */
  onPending(): Period {
    const period = (this.period ??= this.openPeriod())
    period.newCalls += 1
    period.callsPeak = Math.max(period.callsPeak, ++this.calls)
    return period
  }

  onSettled(period: Period): void {
    assert(period.newCalls > 0, 'a call settles once')
    period.newCalls -= 1
    this.calls -= 1
    this.maybeDispatch()
  }

  /** The timer is due in the middle of the slice, so no handler waits while the event loop keeps running. */
  private openSlice(now: Millis): Millis {
    const endsAt = now + sliceMs
    this.clock.after(sliceMs / 2, () => {
      this.sliceEndsAt = null
      if (this.served !== null && this.queues.delete(this.served)) this.queues.add(this.served)
      this.served = null
      this.maybePause(this.clock.mono() - endsAt)
    })
    return endsAt
  }

  private openPeriod(): Period {
    const { clock } = this
    const period = { newCalls: 0, callsPeak: this.calls, hasReachedLimit: false, startsMs: 0 }
    const endsAt = clock.mono() + periodMs
    clock.after(periodMs, () => {
      const lateMs = clock.mono() - endsAt
      const blockMs = lateMs - period.startsMs
      if (blockMs > blockMsMax) this.newCallsMax = Math.ceil((Math.min(this.newCallsMax, period.callsPeak) * blockMsMax) / blockMs / 2)
      else if (period.hasReachedLimit && blockMs < blockMsMax / 4) this.newCallsMax *= 2
      assert(this.newCallsMax >= 1, 'a handler can start in each period')
      this.period = this.calls > 0 && endsAt - this.checkedAt < measureMs ? this.openPeriod() : null
      this.maybePause(lateMs - sliceMs)
      this.maybeDispatch()
    })
    return period
  }

  private maybePause(excessMs: Millis): void {
    if (excessMs < 0) return
    this.pauses += 1
    this.clock.after(Math.min(pauseMsMax, excessMs * pauseShare), () => {
      this.pauses -= 1
      this.maybeDispatch()
    })
  }

  private maybeDispatch(): void {
    if (this.isDispatching || this.queues.size === 0) return
    this.isDispatching = true
    this.clock.endOfIteration(() => void this.dispatch())
  }

  /** Serves one queue. The next one follows after all microtasks, so that quick handlers get a whole slice beside slow ones. */
  private async dispatch(): Promise<void> {
    const [queue] = this.queues
    assert(queue !== undefined, 'only a dispatch removes a queue')
    for (const start of queue) {
      if (!this.mayStart()) break
      const { checkedAt } = this
      this.served = queue
      queue.delete(start)
      start()
      await Promise.resolve()
      if (this.period !== null) this.period.startsMs += this.clock.mono() - checkedAt
    }
    this.isDispatching = false
    if (queue.size > 0) return
    this.queues.delete(queue)
    this.maybeDispatch()
  }
}

export interface Period {
  /** The calls of this period that still run. */
  newCalls: number
  /** Includes the calls of earlier periods. */
  callsPeak: number
  hasReachedLimit: boolean
  /** The computing before the first `await` of dispatched calls. A lower limit would not shorten it. */
  startsMs: Millis
}
