// `storage format` as root must not leave files that the service's user cannot read.
import { lchownSync, lstatSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathExists } from './system/files.ts'

export interface DirectoryOwner {
  /** The log directory, or the first of its ancestors that the format will create. */
  readonly path: string
  readonly uid: number
  readonly gid: number
}

/** Call it before the format. Null unless root is about to write to a directory of another user. */
export function foreignOwnerOf(directory: string): DirectoryOwner | null {
  if (process.geteuid?.() !== 0) return null
  let path = directory
  while (!pathExists(dirname(path))) path = dirname(path)
  const { uid, gid } = statSync(pathExists(path) ? path : dirname(path))
  return uid === 0 ? null : { path, uid, gid }
}

/** Changes root's files only. It follows no symbolic link below `path`, and skips hard links, which may lead to files elsewhere. */
export function restoreOwner({ path, uid, gid }: DirectoryOwner): void {
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    const child = join(path, entry.name)
    if (entry.isDirectory() && entry.name !== 'lost+found') restoreOwner({ path: child, uid, gid })
    const stats = lstatSync(child)
    if (stats.isFile() && stats.uid === 0 && stats.nlink === 1) lchownSync(child, uid, gid)
  }
  const own = lstatSync(path)
  if (own.isDirectory() && own.uid === 0) lchownSync(path, uid, gid)
}
