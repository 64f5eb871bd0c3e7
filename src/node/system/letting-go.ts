import { close, closeSync, constants, fstatSync, openSync } from 'node:fs'
import { lstat, readdir, rmdir, unlink } from 'node:fs/promises'
import { Slots } from '../../log/descriptors/slots.ts'
import { wrapped } from './disk-errors.ts'
import { syncSlots } from './slots.ts'

/**
 * A file gives its blocks back when its name and its last descriptor are gone, in the call that takes the last of them. That takes a second for a segment of 1 GiB; and as long for
 * a single block, where the file system tells a busy device of each (`discard`). So that call is made in the thread pool.
 */

/** Each file that waits takes a descriptor. Beyond so many only large ones do. */
const waitingMax = 256
const largeBytes = 4 * 1024 * 1024

const oneAtATime = new Slots(1)
let waiting = 0
let descriptorsMax = Infinity

/** Bounds the descriptors that this thread holds for deleted files. Beyond the bound, a file is closed in the calling thread. */
export function limitDeletedFiles(count: number): void {
  descriptorsMax = count
}

/** `unname` takes the name from what is at `path`, by a removal or by a rename onto it; a descriptor holds the file meanwhile. Throws what `unname` throws. */
export function unnameLightly(path: string, unname: () => void): void {
  const held = hold(path)
  try {
    unname()
  } finally {
    if (held !== null) closeLightly(held)
  }
}

/** Closes a descriptor, in the thread pool where it may be the last of a file without a name. */
export function closeLightly(fd: number): void {
  const { nlink, size } = fstatSync(fd)
  const max = size < largeBytes ? Math.min(waitingMax, descriptorsMax / 2) : descriptorsMax
  if (nlink > 0 || size === 0 || waiting >= max) return closeSync(fd)
  waiting += 1
  void inPool(() => closed(fd)).then(() => (waiting -= 1))
}

/** With all it holds; links are not followed. Rejects with what the system says, but for ENOENT. */
export async function removeTreeLightly(path: string): Promise<void> {
  try {
    if (!(await lstat(path)).isDirectory()) return await inPool(() => unlink(path))
    for (const name of await readdir(path)) await removeTreeLightly(`${path}/${name}`)
    await inPool(() => removeEmpty(path))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
  }
}

/** One that nobody holds gives its blocks back while the directory above is locked, in which partitions are made and checkpoints renamed. */
async function removeEmpty(directory: string): Promise<void> {
  const held = wrapped('remove', directory, () => hold(directory))
  try {
    await rmdir(directory)
  } finally {
    if (held !== null) await closed(held)
  }
}

/** The other threads of the pool have syncs and reads to do that somebody waits for. */
function inPool(work: () => Promise<void>): Promise<void> {
  return oneAtATime.run(() => syncSlots.run(work))
}

/** Of a file that is gone: an error would tell of nothing that anybody needs. */
function closed(fd: number): Promise<void> {
  return new Promise((resolve) => close(fd, () => resolve()))
}

/** Null: nothing is there, or no descriptor is to be had. Windows renames onto nothing that is open. */
function hold(path: string): number | null {
  if (process.platform === 'win32') return null
  try {
    return openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  } catch {
    return null
  }
}
