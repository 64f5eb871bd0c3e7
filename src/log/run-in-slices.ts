import { budgetOf } from '../base/concurrency/background-budget.ts'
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
/** The number of computations that wait for a slot or for the large buffer, other than background work. */
const blockedRequests = new WeakMap<Clock, number>()

/** Lets only as many of a broker's computations run at a time as fit into `bytes`. A buffer that doubles takes twice its final size. */
export function limitSlicedRuns(clock: Clock, bytes: number): void {
  if (bytes < Infinity) runSlots.set(clock, new Slots(Math.max(1, Math.floor(bytes / (2 * singlePassBytesMax)))))
}

/**
 * Runs a computation and lets the event loop run between its slices. Computations that need a large buffer run one at a time, so the
 * broker's memory does not grow with the number of connections that send or search highly compressed batches.
 *
 * Background work passes `backgroundPause`, which may reject to abandon the computation. It keeps its memory during a pause, so it is
 * urgent while a request waits for that memory.
 */
export function runInSlices<T>(clock: Clock, slices: Sliced<T>, backgroundPause?: () => Promise<void>): Promise<T> {
  const slots = runSlots.get(clock)
  if (slots === undefined) return run(clock, slices, backgroundPause)
  if (backgroundPause === undefined) countBlocked(clock, 1)
  return slots.run(() => {
    if (backgroundPause === undefined) countBlocked(clock, -1)
    return run(clock, slices, backgroundPause)
  })
}

function countBlocked(clock: Clock, change: number): void {
  blockedRequests.set(clock, (blockedRequests.get(clock) ?? 0) + change)
}

async function run<T>(clock: Clock, slices: Sliced<T>, backgroundPause: (() => Promise<void>) | undefined): Promise<T> {
  const budget = backgroundPause && budgetOf(clock)
  let release: (() => void) | undefined
  try {
    for (;;) {
      const step = slices.next()
      if (step.done === true) return step.value
      if (step.value === 'large-buffer' && release === undefined) {
        const previous = largeBufferQueues.get(clock)
        largeBufferQueues.set(clock, new Promise((resolve) => (release = resolve)))
        if (backgroundPause === undefined) countBlocked(clock, 1)
        await previous
        if (backgroundPause === undefined) countBlocked(clock, -1)
      }
      budget?.setUrgent(slices, (blockedRequests.get(clock) ?? 0) > 0)
      await (backgroundPause?.() ?? yieldToEventLoop(clock))
    }
  } finally {
    budget?.setUrgent(slices, false)
    abandon(slices)
    release?.()
  }
}
