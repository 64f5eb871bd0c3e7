import { closeSync, constants, fstatSync, ftruncateSync, openSync, statSync, unlinkSync } from 'node:fs'
import { dirname } from 'node:path'
import { DiskError, type Log } from '../../base/ports.ts'
import { runBlocking } from './disk-errors.ts'
import { unlessMissing } from './files.ts'
import { type KernelLock, tryKernelLock } from './kernel-lock.ts'
import { claimPidFile, hasRunningOwner } from './pid-file.ts'
import { processWarnings } from './process-warnings.ts'

/** Each further attempt means that another process released the lock at that very moment. */
const attemptsMax = 10

export interface FileLock {
  release(): void
}

/**
 * Takes the lock that Kafka takes on a log directory (kafka.utils.FileLock): a kernel lock on an empty file, which ends with the process.
 * Where there are no kernel locks, it logs a warning and uses the file as a pid file.
 *
 * @throws DiskError EAGAIN if another process, or this one, holds the lock
 */
export function lockFile(path: string, log: Pick<Log, 'write'> = processWarnings, kernelLock: KernelLock = tryKernelLock): FileLock {
  return runBlocking('lock', path, () => {
    for (let attempt = 0; attempt < attemptsMax; attempt += 1) {
      const fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o644)
      let lock: FileLock | null = null
      try {
        lock = lockOpenFile(fd, path, log, kernelLock)
        if (lock !== null) return lock
      } finally {
        if (lock === null) closeSync(fd)
      }
    }
    throw new DiskError('EAGAIN', path, 'lock')
  })
}

/** Null if the previous holder deleted the file after it was opened here: a lock on that file would exclude nobody. */
function lockOpenFile(fd: number, path: string, log: Pick<Log, 'write'>, kernelLock: KernelLock): FileLock | null {
  const result = kernelLock(fd)
  if (result === 'held elsewhere' || hasRunningOwner(fd)) throw new DiskError('EAGAIN', path, 'lock')
  if (!isFileAt(path, fd)) return null
  if (result === 'locked') {
    if (fstatSync(fd).size > 0) ftruncateSync(fd, 0)
    return heldLock(fd, path, null)
  }
  const stopRefreshing = claimPidFile(fd)
  if (stopRefreshing === null) throw new DiskError('EAGAIN', path, 'lock')
  log.write(
    'warn',
    'directory-lock-unavailable',
    `Cannot take a kernel lock on ${path}: ${result.unavailable}. Until then only a pid file protects ${dirname(path)}. ` +
      'It does not exclude Kafka, and may not exclude an Odradek node in another container or on another host.',
  )
  return heldLock(fd, path, stopRefreshing)
}

function heldLock(fd: number, path: string, stopRefreshing: (() => void) | null): FileLock {
  let held = true
  return {
    release() {
      if (!held) return
      held = false
      stopRefreshing?.()
      try {
        runBlocking('unlock', path, () => deleteAndClose(fd, path))
      } catch (error) {
        // The file stays on a failed disk. It is unlocked all the same, so the shutdown can continue.
        if (!(error instanceof DiskError)) throw error
      }
    },
  }
}

/** Deletes first: once the descriptor is closed, the file may be another process's lock. */
function deleteAndClose(fd: number, path: string): void {
  try {
    if (isFileAt(path, fd)) unlinkSync(path)
  } finally {
    closeSync(fd)
  }
}

function isFileAt(path: string, fd: number): boolean {
  return unlessMissing(() => statSync(path, { bigint: true }))?.ino === fstatSync(fd, { bigint: true }).ino
}
