import type { Clock } from '../base/ports.ts'
import { yieldToEventLoop } from '../base/time-slices.ts'
import { abandon, type Sliced } from '../protocol/compression/work-budget.ts'
import { singlePassBytesMax } from '../protocol/compression/compression.ts'
import { Slots } from '../base/concurrency/slots.ts'

/** Bytes of decompression work between two pauses when a stored batch is read. */
export const readSliceBytes = 1_048_576

/** The end of the queue of computations that need a large buffer. Each broker has its own clock, and so its own queue. */
const largeBufferQueues = new WeakMap<Clock, Promise<void>>()
const runSlots = new WeakMap<Clock, Slots>()

/** Lets only as many of a broker's computations run at a time as fit into `bytes`. A buffer that doubles takes twice its final size. */
export function limitSlicedRuns(clock: Clock, bytes: number): void {
  if (bytes < Infinity) runSlots.set(clock, new Slots(Math.max(1, Math.floor(bytes / (2 * singlePassBytesMax)))))
}

/**
 * Runs a computation and lets the event loop run between its slices. Computations that need a large buffer run one at a time, so the
 * broker's memory does not grow with the number of connections that send or search highly compressed batches. `pause` may reject to abandon
 * the computation.
 */
export function runInSlices<T>(clock: Clock, slices: Sliced<T>, pause = () => yieldToEventLoop(clock)): Promise<T> {
  return runSlots.get(clock)?.run(() => run(clock, slices, pause)) ?? run(clock, slices, pause)
}

async function run<T>(clock: Clock, slices: Sliced<T>, pause: () => Promise<void>): Promise<T> {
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
