import { DiskError, type File } from '../../base/ports.ts'
import { recoveryWindowBytes, run, scanBatches } from './scan.ts'

/**
 * Writes verified batches to their file again. After a failed fsync, Linux keeps the unwritten pages in its cache as clean ones: they can
 * be read, and the next fsync succeeds without them. Rejects with DiskError.
 */
export async function rewriteBatches(file: File, from: number, until: number): Promise<void> {
  const window = Buffer.allocUnsafe(Math.min(recoveryWindowBytes, until - from))
  for (let position = from; position < until; position += window.length) {
    const length = await file.readAsync(position, window.subarray(0, until - position))
    await file.writeAsync(position, [window.subarray(0, length)])
  }
  // The kernel may have evicted a clean page since the caller verified it. It cannot drop the dirty ones.
  const scan = scanBatches({ from, until, checkCrc: true, windowBytes: recoveryWindowBytes }, () => 'continue')
  if ((await run(scan, file)).problem !== null) throw new DiskError('EIO', file.path, 'read the same bytes twice from')
}
