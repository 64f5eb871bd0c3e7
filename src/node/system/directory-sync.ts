import { closeSync, fsyncSync, openSync } from 'node:fs'
import { open } from 'node:fs/promises'
import type { Log } from '../../base/ports.ts'
import { diskActivity } from './disk-activity.ts'
import { systemCodeOf } from './file-errors.ts'
import { syncHandle } from './handle-sync.ts'
import { slotsOf } from './slots.ts'

/** The file system has no fsync for directories, as with some network and virtual machine shares. None of these reports a lost write. */
export const unsupportedCodes = new Set(['EINVAL', 'ENOTSUP', 'ENOSYS', 'EPERM'])

/** Makes the names in a directory durable. Does nothing on Windows, which refuses the call; Kafka's `Utils.flushDir` skips it there too. */
export class DirectorySync {
  private readonly log: Pick<Log, 'write'>
  private readonly isSupported: boolean
  private hasWarned = false

  constructor(log: Pick<Log, 'write'>, platform = process.platform) {
    this.log = log
    this.isSupported = platform !== 'win32'
  }

  syncNow(path: string): void {
    if (!this.isSupported) return
    const fd = openSync(path, 'r')
    try {
      fsyncSync(fd)
    } catch (error) {
      this.onFailure(path, error)
    } finally {
      closeSync(fd)
    }
  }

  async sync(path: string): Promise<void> {
    if (!this.isSupported) return
    const handle = await open(path, 'r')
    try {
      await slotsOf(path).sync(() => syncHandle(handle))
      diskActivity.syncsAndCloses += 1
    } catch (error) {
      this.onFailure(path, error)
    } finally {
      await handle.close()
    }
  }

  private onFailure(path: string, error: unknown): void {
    const code = systemCodeOf(error) ?? ''
    if (!unsupportedCodes.has(code)) throw error
    if (this.hasWarned) return
    this.hasWarned = true
    this.log.write(
      'warn',
      'directory-fsync-unsupported',
      `The file system of ${path} cannot fsync directories (${code}). A power failure may undo the latest file creations and renames. ` +
        'Use a local file system for data that must survive one.',
    )
  }
}
