import type { Clock, OnBurst } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import { burstPartitionsMin } from '../context/broker-options.ts'

/** Maximum partitions opened per time slice, however fast they open. */
const perSliceMax = 32
/**
 * Each slice causes as much work again, because the fetchers pick up the new partitions. With 3 ms, opening finishes over a fifth sooner,
 * but twice as many requests wait more than 20 ms.
 */
const sliceMsMin: Millis = 1
const sliceMsMax: Millis = 5
/** A slice grows to this share of the time that other work took since the last slice, so that a busy broker makes progress too. */
const share = 1 / 4
/** A longer queue gets as much time as all other work, because the rejected requests for its partitions are part of that work. */
const longQueueMin = 1_000
const longQueueSliceMsMax: Millis = 25

/** Opens partitions one at a time, in FIFO order. A large topic takes many time slices, and requests are served between them. */
export class OpenQueue {
  private readonly clock: Clock
  private readonly onBurst: OnBurst | undefined
  /** A set, because `shift` copies an array of tens of thousands of entries. */
  private readonly waiting = new Set<{ readonly open: () => Promise<void> }>()
  private running: Promise<void> | null = null
  private isAwaited = false
  private endBurst: (() => void) | undefined

  constructor(clock: Clock, onBurst: OnBurst | undefined) {
    this.clock = clock
    this.onBurst = onBurst
  }

  /** More partitions are queued than one time slice can open. */
  get hasBacklog(): boolean {
    return this.waiting.size > perSliceMax
  }

  get isEmpty(): boolean {
    return this.running === null
  }

  add(open: () => Promise<void>): void {
    this.waiting.add({ open })
    if (this.waiting.size >= burstPartitionsMin) this.endBurst ??= this.onBurst?.()
    this.running ??= this.openAll()
  }

  /** Resolves when the queue is empty, using the longest time slices until then. Meant for startup, when no client is being served. */
  async drain(): Promise<void> {
    this.isAwaited = true
    while (this.running !== null) await this.running
    this.isAwaited = false
  }

  private async openAll(): Promise<void> {
    let endsAt = this.clock.mono() + sliceMsMin
    let opened = 0
    for (const next of this.waiting) {
      this.waiting.delete(next)
      await next.open()
      opened += 1
      if (opened < perSliceMax && this.clock.mono() < endsAt) continue
      endsAt = await this.nextSlice()
      opened = 0
    }
    this.running = null
    this.endBurst?.()
    this.endBurst = undefined
  }

  /** Yields to the event loop, and returns the deadline of the next time slice. */
  private async nextSlice(): Promise<Millis> {
    const yieldedAt = this.clock.mono()
    await yieldToEventLoop(this.clock)
    const now = this.clock.mono()
    if (this.isAwaited || this.waiting.size > longQueueMin)
      return now + Math.min(longQueueSliceMsMax, Math.max(sliceMsMax, now - yieldedAt))
    return now + Math.min(sliceMsMax, Math.max(sliceMsMin, (now - yieldedAt) * share))
  }
}
