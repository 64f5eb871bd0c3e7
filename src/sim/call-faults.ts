import type { Prng } from '../base/prng.ts'
import { failureCodes } from './disk-errors.ts'
import type { DiskCall, MemoryDisk } from './memory-disk.ts'

/**
 * Fails one of the next disk calls, after which the disk is sound again. The first calls of each operation are the likeliest to fail, so
 * that frequent reads and writes do not crowd out a rare lookup. `rate` is the chance for the very first one.
 */
export function failOneCall(disk: MemoryDisk, prng: Prng, rate: number, onFailed: (call: DiskCall) => void = () => {}): void {
  const counts = new Map<DiskCall, number>()
  disk.callFault = (call) => {
    const count = (counts.get(call) ?? 0) + 1
    counts.set(call, count)
    if (!prng.chance(rate / Math.sqrt(count))) return null
    stopFailingCalls(disk)
    onFailed(call)
    return prng.pick(failureCodes)
  }
}

export function stopFailingCalls(disk: MemoryDisk): void {
  disk.callFault = () => null
}
