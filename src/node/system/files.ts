// Replaces the calls of node:fs that hide an error or report a wrong one. scripts/lib/hidden-file-errors.mjs lists those calls, and
// rejects them elsewhere in src/. Unless its comment says otherwise, each function throws the error of the system call that failed.
import { accessSync, constants, lstatSync, mkdirSync, type PathLike, readdirSync, rmdirSync, statSync, unlinkSync } from 'node:fs'
import { mkdir, stat } from 'node:fs/promises'
import { dirname, sep } from 'node:path'
import { isMissing, systemCodeOf } from './file-errors.ts'

/** Null if the path that `call` uses does not exist. */
export function unlessMissing<T>(call: () => T): T | null {
  try {
    return call()
  } catch (error) {
    return nullIfMissing(error)
  }
}

/** `unlessMissing` for the `catch` of a promise. */
export function nullIfMissing(error: unknown): null {
  if (isMissing(error)) return null
  throw error
}

/** Follows symbolic links. */
export function pathExists(path: PathLike): boolean {
  return unlessMissing(() => accessSync(path, constants.F_OK)) !== null
}

/**
 * False after any error. Use it only to choose among places that are all optional, as in a search of PATH, or to word a message. It does
 * not show that a path is missing.
 */
export function isReachable(path: PathLike): boolean {
  try {
    return pathExists(path)
  } catch {
    return false
  }
}

/** Creates a directory and its missing parents. Returns false if it existed. */
export function makeDirectories(path: string, mode?: number): boolean {
  try {
    return makeDirectory(path, mode)
  } catch (error) {
    if (!lacksParent(error, path)) throw error
  }
  makeDirectories(dirname(path), mode)
  return makeDirectory(path, mode)
}

function makeDirectory(path: string, mode: number | undefined): boolean {
  try {
    mkdirSync(path, mode)
    return true
  } catch (error) {
    if (!mayExist(error)) throw error
    const stats = isTaken(error) ? statSync(path) : unlessMissing(() => statSync(path))
    if (stats?.isDirectory() !== true) throw error
    return false
  }
}

/** `makeDirectories` in the thread pool. */
export async function makeDirectoriesAsync(path: string, mode?: number): Promise<void> {
  const create = (): Promise<void> =>
    mkdir(path, mode).catch(async (error: unknown) => {
      if (!mayExist(error)) throw error
      const stats = await (isTaken(error) ? stat(path) : stat(path).catch(nullIfMissing))
      if (stats?.isDirectory() !== true) throw error
    })
  await create().catch(async (error: unknown) => {
    if (!lacksParent(error, path)) throw error
    await makeDirectoriesAsync(dirname(path), mode)
    await create()
  })
}

function lacksParent(error: unknown, path: string): boolean {
  return systemCodeOf(error) === 'ENOENT' && dirname(path) !== path
}

/** Another process may delete the directory before the lookup. The lookup's ENOENT then leads to another attempt. */
function isTaken(error: unknown): boolean {
  return systemCodeOf(error) === 'EEXIST'
}

/** EEXIST does not always come first: Windows refuses a drive's root with EPERM, and network file systems may check space or rights. */
function mayExist(error: unknown): boolean {
  return systemCodeOf(error) !== null && !isMissing(error)
}

/** Deletes a file or a symbolic link, unless it is missing. */
export function removeFile(path: PathLike): void {
  unlessMissing(() => unlinkSync(path))
}

/** Deletes a file or a directory tree, unless it is missing. It follows no symbolic link. */
export function removeTree(path: string | Buffer): void {
  const stats = unlessMissing(() => lstatSync(path))
  if (stats === null) return
  if (!stats.isDirectory()) return removeFile(path)
  // A name need not be valid UTF-8.
  for (const name of unlessMissing(() => readdirSync(path, 'buffer')) ?? [])
    removeTree(Buffer.concat([Buffer.from(path), Buffer.from(sep), name]))
  unlessMissing(() => rmdirSync(path))
}
