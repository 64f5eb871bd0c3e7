import { type Disk, DiskError } from '../base/ports.ts'

/** Some file systems have no hard links, and they report that with many different codes. `to` must be unused. Throws DiskError. */
export function tryLink(disk: Disk, from: string, to: string): boolean {
  try {
    disk.link?.(from, to)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
  }
  // A caller that copies to an existing link would write to the original.
  return disk.exists(to)
}
