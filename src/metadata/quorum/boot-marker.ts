import { type Disk, DiskError } from '../../base/ports.ts'
import { isSameBoot } from '../../log/directory/boot-ids.ts'

/** In the metadata log directory: the machine's boot id at the controller's last start. */
const markerName = '.odradek-boot'

/** Whether a controller has started on this directory. Throws DiskError. */
export function hasBooted(disk: Disk, directory: string): boolean {
  return disk.exists(`${directory}/${markerName}`)
}

/** Stores the boot id. Returns whether the last start had another one, as after a reboot or a restore on a new machine. */
export function recordBoot(disk: Disk, directory: string): boolean {
  const path = `${directory}/${markerName}`
  const bootId = disk.bootId()
  if (bootId === null) return false
  const hasRun = hasBooted(disk, directory)
  try {
    if (hasRun && isSameBoot(disk.readSmall(path).toString(), bootId)) return false
    disk.replaceSmallSync(path, Buffer.from(bootId))
  } catch (error) {
    // The marker only delays an election, so a full disk must not fail the start.
    if (!(error instanceof DiskError)) throw error
  }
  return hasRun
}
