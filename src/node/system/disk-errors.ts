import { DiskError } from '../../base/ports.ts'
import { diskActivity } from './disk-activity.ts'
import { systemCodeOf } from './file-errors.ts'

/** Converts an error of node:fs to the DiskError that the Disk port specifies. */
export function diskError(error: unknown, action: string, path: string): Error {
  if (error instanceof DiskError) return error
  if (!(error instanceof Error)) return new DiskError('EUNKNOWN', path, action)
  const code = systemCodeOf(error)
  const { syscall } = error as NodeJS.ErrnoException
  // libuv reports ERROR_SHARING_VIOLATION as EBUSY.
  if (process.platform === 'win32' && code === 'EBUSY' && syscall === 'open') return new DiskError('ESHARING', path, action)
  // An error without a system code is a bug, such as an invalid argument, and not a disk failure.
  return code === null ? error : new DiskError(code, path, action)
}

/** Runs a blocking call, counts it in `diskActivity` and converts its errors. */
export function runBlocking<T>(action: string, path: string, run: () => T): T {
  const startedAt = performance.now()
  if (Atomics.add(diskActivity.calls, 0, 1) === 0) diskActivity.publisher?.begin(path)
  try {
    return run()
  } catch (error) {
    throw diskError(error, action, path)
  } finally {
    if (Atomics.sub(diskActivity.calls, 0, 1) === 1) {
      diskActivity.blockedMs += performance.now() - startedAt
      diskActivity.publisher?.end()
    }
  }
}

export async function runAsync<T>(action: string, path: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run()
  } catch (error) {
    throw diskError(error, action, path)
  }
}
