import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { Clock } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import type { MemoryPlan } from '../../config/memory-plan.ts'

/** A busy broker allocates up to this many bytes per millisecond, which sets the interval between checks. */
const bytesPerMs = 1024 * 1024
/** After a collection, the thread runs this multiple of its duration before the next one. */
const workPerPause = 2
/** Memory is short once the process occupies this part of its limit. */
const shortFrom = 0.6

export interface Heap {
  /** Objects and buffers, including garbage. */
  allocatedBytes(): number
  residentBytes(): number
  collect(): void
}

/**
 * Collects garbage early while memory is short. V8 lets 64 MiB of dead buffers accumulate before it starts to mark, and marks in small
 * steps while the broker allocates more. A process that is far from its limit is left to V8.
 */
export function collectUnderPressure(clock: Clock, { processBytes, garbageBytes }: MemoryPlan, heap = systemHeap()): void {
  const intervalMs: Millis = garbageBytes / bytesPerMs
  let lowestBytes = heap.allocatedBytes()
  const check = (): void => {
    const begin = clock.mono()
    const bytes = heap.allocatedBytes()
    lowestBytes = Math.min(lowestBytes, bytes)
    if (bytes - lowestBytes > garbageBytes && heap.residentBytes() > shortFrom * processBytes) {
      heap.collect()
      lowestBytes = heap.allocatedBytes()
    }
    clock.after(Math.max(intervalMs, workPerPause * (clock.mono() - begin)), check)
  }
  check()
}

function systemHeap(): Heap {
  let gc: NodeJS.GCFunction | undefined = globalThis.gc
  return {
    allocatedBytes() {
      const { used_heap_size, external_memory } = getHeapStatistics()
      return used_heap_size + external_memory
    },
    residentBytes() {
      try {
        return process.memoryUsage.rss()
      } catch {
        // It opens a file, which fails while descriptors are short.
        return Infinity
      }
    },
    collect() {
      if (gc === undefined) {
        setFlagsFromString('--expose-gc')
        gc = runInNewContext('gc') as NodeJS.GCFunction
        // The code cache is valid only for the original flags.
        setFlagsFromString('--no-expose-gc')
      }
      gc()
      // Dead buffers are freed in the background. A minor collection waits for that.
      gc({ type: 'minor' })
    },
  }
}
