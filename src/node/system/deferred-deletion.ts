import { close, closeSync, constants, fstatSync, openSync } from 'node:fs'
import { lstat, readdir, rmdir, unlink } from 'node:fs/promises'
import { runBlocking } from './disk-errors.ts'
import { isMissing } from './file-errors.ts'
import { slotsOf } from './slots.ts'

/**
 * The kernel frees a file's blocks in the call that removes its last name or closes its last descriptor. That takes a second for a 1 GiB
 * segment, and as long for a single block if the file system sends `discard` to a busy device. This module moves that call to the thread
 * pool.
 */

/** Each queued file holds a descriptor. Beyond this count, only large files are queued. */
const waitingMax = 256
const largeBytes = 4 * 1024 * 1024

let waiting = 0
let descriptorsMax = Infinity

/** Bounds the descriptors that this thread holds for deleted files. Beyond the bound, a file is closed in the calling thread. */
export function limitDeletedFiles(count: number): void {
  descriptorsMax = count
}

/** `unname` deletes or renames over `path`, while a descriptor keeps the blocks allocated. Throws the errors of `unname`. */
export function unlinkDeferringFree(path: string, removeName: () => void): void {
  const held = openToHold(path)
  try {
    removeName()
  } finally {
    if (held !== null) closeDeferringFree(held, path)
  }
}

/** Closes a descriptor, in the thread pool if that may free the blocks of a deleted file. */
export function closeDeferringFree(fd: number, path: string): void {
  const size = bytesFreedByClose(fd)
  const max = size < largeBytes ? Math.min(waitingMax, descriptorsMax / 2) : descriptorsMax
  if (size === 0 || waiting >= max) return closeSync(fd)
  waiting += 1
  void slotsOf(path)
    .delete(() => closed(fd))
    .then(() => (waiting -= 1))
}

/** Zero if unknown, because the descriptor must be closed on a failed disk too. */
function bytesFreedByClose(fd: number): number {
  try {
    const { nlink, size } = fstatSync(fd)
    return nlink > 0 ? 0 : size
  } catch {
    return 0
  }
}

/** Deletes recursively, without following links. Ignores a missing path. */
export async function removeTreeInPool(path: string): Promise<void> {
  try {
    if (!(await lstat(path)).isDirectory()) return await slotsOf(path).delete(() => unlink(path))
    for (const name of await readdir(path)) await removeTreeInPool(`${path}/${name}`)
    await slotsOf(path).delete(() => removeEmpty(path))
  } catch (error) {
    if (!isMissing(error)) throw error
  }
}

/** Keeps the directory open, or rmdir would free its blocks while locking the parent, which blocks partition creation and checkpoints. */
async function removeEmpty(directory: string): Promise<void> {
  const held = runBlocking('remove', directory, () => openToHold(directory))
  try {
    await rmdir(directory)
  } finally {
    if (held !== null) await closed(held)
  }
}

/** Ignores errors, because the file is already deleted. */
function closed(fd: number): Promise<void> {
  return new Promise((resolve) => close(fd, () => resolve()))
}

/** Null if the file is missing or no descriptor is free. Always null on Windows, which cannot rename over an open file. */
function openToHold(path: string): number | null {
  if (process.platform === 'win32') return null
  try {
    return openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  } catch {
    return null
  }
}
