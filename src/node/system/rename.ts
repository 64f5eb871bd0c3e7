import { renameSync } from 'node:fs'
import { DiskError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { unlinkDeferringFree } from './deferred-deletion.ts'

const inUseCodes: ReadonlySet<string | undefined> = new Set(['EPERM', 'EACCES', 'EBUSY'])
/** Short, because the thread is blocked meanwhile. */
const retryDelaysMs: readonly Millis[] = [1, 4, 15, 30, 50, 100]

/**
 * Renames a file or directory. Windows refuses that while the target, or a file in the directory, is open, and virus scanners open every
 * new file for a moment. There the call is retried, and then fails with EBUSY.
 */
export function renameWithRetries(from: string, to: string): void {
  for (let attempt = 0; ; attempt++) {
    try {
      return unlinkDeferringFree(to, () => renameSync(from, to))
    } catch (error) {
      if (process.platform !== 'win32' || !inUseCodes.has((error as NodeJS.ErrnoException).code)) throw error
      const delayMs = retryDelaysMs[attempt]
      if (delayMs === undefined) throw new DiskError('EBUSY', from, 'rename')
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, delayMs)
    }
  }
}
