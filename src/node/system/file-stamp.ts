import { readFileSync, statSync } from 'node:fs'
import { systemCodeOf } from './file-errors.ts'
import { unlessMissing } from './files.ts'

/** The system has no such number: it is not Linux, the file system has no block device, or a sandbox denies access to /sys. */
const unavailableCodes: ReadonlySet<string> = new Set(['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM'])

/** See `Disk.stampOf`. */
export function fileStamp(path: string): string {
  const stats = unlessMissing(() => statSync(path, { bigint: true }))
  return stats === null ? '' : `${stats.ino}.${stats.birthtimeNs}@${diskSequence(stats.dev)}`
}

/** Linux 5.15 and later numbers each attachment of a block device. A partition has the number of its disk. Empty if there is none. */
function diskSequence(dev: bigint): string {
  const major = (dev >> 8n) & 0xfffn
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n)
  for (const file of ['diskseq', '../diskseq']) {
    try {
      return readFileSync(`/sys/dev/block/${major}:${minor}/${file}`, 'latin1').trim()
    } catch (error) {
      // Node's permission model denies access without a system error.
      if (!unavailableCodes.has(systemCodeOf(error) ?? 'EACCES')) throw error
    }
  }
  return ''
}
