import type { Clock } from '../base/ports.ts'
import type { Millis } from '../base/units.ts'
import { abandon, type Sliced } from '../protocol/compression/work-budget.ts'

/** So long may one piece of work keep the thread that nobody waits for. */
const turnMsDefault: Millis = 3

/** Settles when all others that are ready have had the thread. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => void clock.after(0, resolve))
}

/** Bytes of decompression work between two pauses when a stored batch is read. */
export const readSliceBytes = 1_048_576

/** The end of the queue of computations that need a large buffer. Each broker has its own clock, and so its own queue. */
const largeBufferQueues = new WeakMap<Clock, Promise<void>>()

/**
 * Runs a computation and lets the event loop run between its slices. Computations that need a large buffer run one at a time, so the
 * broker's memory does not grow with the number of connections that send or search highly compressed batches. `pause` may reject to abandon
 * the computation.
 */
export async function runInSlices<T>(clock: Clock, slices: Sliced<T>, pause = () => nextTurn(clock)): Promise<T> {
  let release: (() => void) | undefined
  try {
    for (;;) {
      const step = slices.next()
      if (step.done === true) return step.value
      if (step.value === 'large-buffer' && release === undefined) {
        const previous = largeBufferQueues.get(clock)
        largeBufferQueues.set(clock, new Promise((resolve) => (release = resolve)))
        await previous
      }
      await pause()
    }
  } finally {
    abandon(slices)
    release?.()
  }
}

/**
 * Takes long work apart: `if (turns.isOver) await turns.next()` between two steps of it lets others have the thread when this work has had it for `turnMs`, and costs
 * next to nothing when it is short.
 */
export class Turns {
  private readonly clock: Clock
  private readonly turnMs: Millis
  private endsAt: Millis

  constructor(clock: Clock, turnMs = turnMsDefault) {
    this.clock = clock
    this.turnMs = turnMs
    this.endsAt = clock.mono() + turnMs
  }

  get isOver(): boolean {
    return this.clock.mono() >= this.endsAt
  }

  async next(): Promise<void> {
    await nextTurn(this.clock)
    this.endsAt = this.clock.mono() + this.turnMs
  }
}
