// Identifies a release by its files. The administrator's machine and the hosts run the same code.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { constants, gzipSync } from 'node:zlib'
import { usageProblem } from '../../../node/exit-codes.ts'
import { pathExists } from '../../../node/system/files.ts'
import type { Release } from './host.ts'

/** The bytes of a file, or the target of a symbolic link. */
export type FileContent = Uint8Array | string

export const programPath = 'bin/odradek'
/** Marks a release that "odradek deploy" unpacked, and may therefore delete. */
export const stagedMarker = '.staged'

/** For an archive that a command packs while the user waits. The default level takes much longer, and saves only 3 of 23 MB. */
export function compress(tar: Buffer): Buffer {
  return gzipSync(tar, { level: constants.Z_BEST_SPEED })
}

/** Returns the release's directory. @throws StartProblem */
export function unpack(input: Buffer, label: string, emptyDirectory: string): string {
  const words = ['-xzf', '-', '-C', emptyDirectory, '--no-same-owner', '--no-same-permissions']
  const { status, stderr, error } = spawnSync('tar', words, { input, encoding: 'utf8' })
  if (status !== 0) throw usageProblem(`Cannot unpack ${label}: ${stderr ? stderr.trim().split('\n')[0] : error?.message}`)
  const name = releaseNameAmong(readdirSync(emptyDirectory), (path) => pathExists(join(emptyDirectory, path)), label)
  return join(emptyDirectory, name)
}

export function releaseNameAmong(topNames: readonly string[], exists: (path: string) => boolean, label: string): string {
  const [name, ...others] = new Set(topNames.filter((it) => !it.startsWith('.')))
  if (name === undefined || others.length > 0 || !exists(`${name}/${programPath}`))
    throw usageProblem(`${label} is not a release archive of Odradek.`)
  return name
}

export function releaseIn(directory: string): Release {
  const pathsBelow = (prefix: string): string[] =>
    readdirSync(join(directory, prefix), { withFileTypes: true })
      .filter((it) => isReleased(it.name))
      .flatMap((it) => (it.isDirectory() ? pathsBelow(`${prefix}${it.name}/`) : prefix + it.name))
  return releaseOf(basename(directory), pathsBelow(''), (path) => {
    const file = join(directory, path)
    const stats = lstatSync(file)
    return stats.isSymbolicLink() ? readlinkSync(file) : stats.isFile() ? readFileSync(file) : ''
  })
}

/** A directory has the suffix `+NUMBER` if another release had its name. */
export function releaseOf(directoryName: string, paths: readonly string[], read: (path: string) => FileContent): Release {
  const hash = createHash('sha256')
  // Depth first, with each directory's names in order.
  for (const key of paths.map((it) => it.replaceAll('/', '\0')).sort()) {
    const path = key.replaceAll('\0', '/')
    const content = read(path)
    hash.update(`./${path}\0${content.length}\0`).update(content)
  }
  return { name: directoryName.replace(/\+\d+$/, ''), digest: hash.digest('hex') }
}

/** A node adds code caches to its release. The tar of macOS turns `._NAME` into attributes. */
export function isReleased(name: string): boolean {
  return name !== stagedMarker && !name.endsWith('.code-cache') && !name.startsWith('._')
}
