// The data directories of `odradek dev --memory`.
import { closeSync, lstatSync, mkdtempSync, openSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isReachable, pathExists, removeTree } from '../../node/system/files.ts'
import { tryKernelLock } from '../../node/system/kernel-lock.ts'
import { hasRunningOwner } from '../../node/system/pid-file.ts'

const prefix = 'odradek-memory-'

export function temporaryRoot(): string {
  return isReachable('/dev/shm') ? '/dev/shm' : tmpdir()
}

export function createTemporaryDirectory(root: string): string {
  return mkdtempSync(join(root, prefix))
}

/** Deletes this user's abandoned directories. Windows has no user ids, but gives each user their own temporary directory. */
export function removeAbandoned(root: string, isAbandoned: (directory: string) => boolean, uid = process.getuid?.()): void {
  ignoringErrors(() => {
    for (const name of readdirSync(root).filter((it) => it.startsWith(prefix))) {
      ignoringErrors(() => {
        const directory = join(root, name)
        const stats = lstatSync(directory)
        const isOwn = stats.isDirectory() && (uid === undefined || stats.uid === uid)
        if (isOwn && isAbandoned(directory)) removeTree(directory)
      })
    }
  })
}

/** Whether the holder of an existing lock file has died. Unlike `lockFile`, it creates nothing, and is false without kernel locks. */
export function isStaleLock(path: string): boolean {
  const fd = openSync(path, 'r+')
  try {
    // A holder that stops deletes the file before it unlocks it.
    return tryKernelLock(fd) === 'locked' && !hasRunningOwner(fd) && pathExists(path)
  } finally {
    closeSync(fd)
  }
}

function ignoringErrors(work: () => void): void {
  try {
    work()
  } catch {
    // Another process may be creating or deleting the directory. A leftover must not prevent a start.
  }
}
