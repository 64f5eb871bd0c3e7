import type { Clock } from '../base/ports.ts'
import type { Prng } from '../base/prng.ts'
import type { SimulatedProcess } from '../base/simulated-process.ts'
import { sleep } from '../base/time-slices.ts'
import type { Millis } from '../base/units.ts'
import type { MemoryDisk, SlowSyncs } from './memory-disk.ts'

/** Slow hardware under simulated threads. */

/** Each fsync takes `delayMs(path)`. A synchronous one blocks the thread that owns the path, if that thread runs. */
export function slowSyncs(threadOf: (path: string) => SimulatedProcess | undefined, delayMs: (path: string) => Millis): SlowSyncs {
  return {
    block: (path) => threadOf(path)?.block(delayMs(path)),
    wait: (path) => {
      const thread = threadOf(path)
      return thread === undefined ? Promise.resolve() : sleep(thread, delayMs(path))
    },
  }
}

/** The longest time that a starved thread runs between two pauses. */
const sliceMsMax: Millis = 50

/** The share of the appends during which a starved thread loses the CPU. */
const pausedAppendShare = 0.1

/** Lets pauses begin during appends, which then look slow. */
export interface PausedAppends {
  readonly disk: MemoryDisk
  /** The thread that appends to this file, if a pause may begin during that call. */
  readonly appenderOf: (path: string) => SimulatedProcess | undefined
}

/** Pauses the threads for up to `pauseMs` at a time, as a CPU quota does. Returns a function that ends the fault. */
export function starve(
  clock: Clock,
  random: Prng,
  threads: () => readonly SimulatedProcess[],
  pauseMs: Millis,
  appends?: PausedAppends,
): () => void {
  const pause = (inDiskCall?: SimulatedProcess): void => {
    const durationMs = random.between(Math.floor(pauseMs / 2), pauseMs)
    inDiskCall?.block(durationMs)
    for (const thread of threads()) if (!thread.isBlocked) thread.deschedule(durationMs)
    timer.cancel()
    timer = clock.after(durationMs + random.between(sliceMsMax / 5, sliceMsMax), () => pause())
  }
  let timer = clock.after(0, () => pause())
  if (appends === undefined) return () => timer.cancel()
  const { disk, appenderOf } = appends
  disk.onChange = (action, path) => {
    const thread = action === 'write' ? appenderOf(path) : undefined
    if (thread !== undefined && random.chance(pausedAppendShare)) pause(thread)
  }
  return () => {
    timer.cancel()
    disk.onChange = () => {}
  }
}
