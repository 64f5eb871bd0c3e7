import { type Disk, DiskError } from '../base/ports.ts'

/** Some file systems have no hard links, and they report that with many different codes. A failed disk fails the next write too. */
export function tryLink(disk: Disk, from: string, to: string): boolean {
  try {
    disk.link?.(from, to)
    return disk.exists(to)
  } catch (error) {
    if (error instanceof DiskError) return false
    throw error
  }
}
