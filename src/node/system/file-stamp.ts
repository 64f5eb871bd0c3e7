import { readFileSync, statSync } from 'node:fs'

/** See `Disk.stampOf`. */
export function fileStamp(path: string): string {
  try {
    const { ino, birthtimeNs, dev } = statSync(path, { bigint: true })
    return `${ino}.${birthtimeNs}@${diskSequence(dev)}`
  } catch {
    return ''
  }
}

/** Linux 5.15 and later numbers each attachment of a block device. A partition has the number of its disk. Empty if there is none. */
function diskSequence(dev: bigint): string {
  const major = (dev >> 8n) & 0xfffn
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xfff00n)
  for (const file of ['diskseq', '../diskseq']) {
    try {
      return readFileSync(`/sys/dev/block/${major}:${minor}/${file}`, 'latin1').trim()
    } catch {
      // Not Linux, or a file system without a block device.
    }
  }
  return ''
}
