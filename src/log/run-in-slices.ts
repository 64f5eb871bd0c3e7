import type { Clock } from '../base/ports.ts'
import { yieldToEventLoop } from '../base/time-slices.ts'
import { abandon, type Sliced } from '../protocol/compression/work-budget.ts'

/** Bytes of decompression work between two pauses when a stored batch is read. */
export const readSliceBytes = 1_048_576

/** The end of the queue of computations that need a large buffer. Each broker has its own clock, and so its own queue. */
const largeBufferQueues = new WeakMap<Clock, Promise<void>>()

/**
 * Runs a computation and lets the event loop run between its slices. Computations that need a large buffer run one at a time, so the
 * broker's memory does not grow with the number of connections that send or search highly compressed batches. `pause` may reject to abandon
 * the computation.
 */
export async function runInSlices<T>(clock: Clock, slices: Sliced<T>, pause = () => yieldToEventLoop(clock)): Promise<T> {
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
