// A release has thousands of files, and listing them is much cheaper than hashing them. The cache is in /run, so the files are hashed
// again after a power loss, which can damage one without changing its metadata.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeDirectories } from '../../../../node/system/files.ts'
import { releaseIn } from '../archive.ts'
import type { Release } from '../host.ts'

/** Path, inode, size and ctime. Unlike mtime, no tool can preserve ctime. */
const listingFormat = '%p %i %s %C@\\0'

export function cachedReleaseIn(directory: string, cacheDirectory: string): Release {
  const words = [directory, '!', '-type', 'd', '!', '-name', '*.code-cache', '-printf', listingFormat]
  const { status, stdout } = spawnSync('find', words, { maxBuffer: Infinity })
  // Only GNU find has -printf.
  if (status !== 0) return releaseIn(directory)
  const entry = join(cacheDirectory, createHash('sha256').update(stdout).digest('hex'))
  try {
    return JSON.parse(readFileSync(entry, 'utf8')) as Release
  } catch {
    // The entry is missing or incomplete.
  }
  const release = releaseIn(directory)
  try {
    makeDirectories(cacheDirectory, 0o700)
    writeFileSync(entry, JSON.stringify(release))
  } catch {
    // A full /run costs only time.
  }
  return release
}
