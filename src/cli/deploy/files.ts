// Private, atomic and durable writes of the files of a deployment.
import { randomBytes } from 'node:crypto'
import {
  closeSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  linkSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmdirSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { makeDirectories, pathExists, removeFile, removeTree } from '../../node/system/files.ts'
import { decodeText } from '../../node/user-files.ts'

/** File contents by name. */
export type Folder = Readonly<Record<string, string | Buffer>>

export interface Owner {
  readonly uid: number
  readonly gid: number
}

export const installScriptName = 'install'

/** A reader sees the old file or the new one, and the new one never has another mode or owner. */
export function replaceFile(path: string, content: string | Buffer, mode = 0o600, owner: Owner | null = null): void {
  const temporary = join(dirname(path), `.${basename(path)}.${randomBytes(4).toString('hex')}`)
  const fd = openSync(temporary, 'wx', 0o600)
  try {
    if (owner !== null) fchownSync(fd, owner.uid, owner.gid)
    fchmodSync(fd, mode)
    writeFileSync(fd, content)
    fsyncSync(fd)
    renameSync(temporary, path)
  } finally {
    closeSync(fd)
    removeFile(temporary)
  }
  syncDirectory(dirname(path))
}

/** The file's text with LF as the line end, or null if it is missing. */
export function textIn(...parts: string[]): string | null {
  const path = join(...parts)
  return pathExists(path) ? decodeText(path, readFileSync(path)) : null
}

/** Line ends count only in a script, because git may convert them. */
export function hasContent(path: string, content: string | Buffer): boolean {
  if (typeof content === 'string' && basename(path) !== installScriptName) return textIn(path) === content
  return pathExists(path) && readFileSync(path).equals(Buffer.from(content))
}

/** Replaces the files that differ, in their order. A file keeps its mode and its group, and a symbolic link stays one. */
export function updateFolder(path: string, folder: Folder): void {
  makeDirectories(path, 0o700)
  for (const [name, content] of Object.entries(folder)) {
    const file = join(path, name)
    if (!pathExists(file)) replaceFile(file, content, name === installScriptName ? 0o700 : 0o600)
    else if (!hasContent(file, content)) {
      const { mode, uid, gid } = statSync(file)
      const owner = process.getuid?.() === 0 ? { uid, gid } : process.getgroups?.().includes(gid) === true ? { uid: -1, gid } : null
      replaceFile(realpathSync(file), content, mode & (owner === null ? 0o707 : 0o777), owner)
    }
  }
}

/** Makes `path` a hard link, or a copy if the file system refuses that. */
export function linkFile(source: string, path: string): void {
  const content = readFileSync(source)
  if (hasContent(path, content)) return
  try {
    linkSync(realpathSync(source), `${path}.new`)
    renameSync(`${path}.new`, path)
  } catch {
    replaceFile(path, content)
  }
}

/** Fills a hidden directory and renames it, so that `path` is complete or absent. Fails if `path` exists and is not empty. */
export function createDirectory(path: string, fill: (temporary: string) => void): void {
  makeDirectories(dirname(path))
  const temporary = mkdtempSync(join(dirname(path), '.odradek-incomplete-'))
  try {
    fill(temporary)
    syncDirectory(temporary)
    // Windows cannot rename over a directory, even an empty one.
    if (process.platform === 'win32' && pathExists(path)) rmdirSync(path)
    renameSync(temporary, path)
  } finally {
    removeTree(temporary)
  }
  syncDirectory(dirname(path))
}

export function syncDirectory(path: string): void {
  // Windows cannot open a directory.
  if (process.platform === 'win32') return
  const fd = openSync(path, 'r')
  try {
    fsyncSync(fd)
  } finally {
    closeSync(fd)
  }
}
