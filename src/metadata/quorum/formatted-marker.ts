import type { Disk } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'

/** Exists in the metadata log directory from its format until the `VoterSurvey` has ended, so that a restart does not end the survey. */
const markerName = '.odradek-formatted'

/** An automatic format also runs when a volume is lost, so it is no evidence that the cluster is new. */
export type FormatKind = 'automatic' | 'manual'

/** Kafka starts a new cluster with a majority of its voters. After a manual format, so does Odradek, once this time has passed. */
const manualFormatWaitMs: Millis = 15_000

/** Durable on return. Throws DiskError. */
export function writeFormattedMarker(disk: Disk, directory: string, kind: FormatKind): void {
  disk.replaceSmallSync(`${directory}/${markerName}`, Buffer.from(`${kind}\n`))
}

/** How long the voter waits for silent voters; null if it is not newly formatted. Throws DiskError. */
export function readSurveyWaitMs(disk: Disk, directory: string): Millis | null {
  const path = `${directory}/${markerName}`
  if (!disk.exists(path)) return null
  return disk.readSmall(path).toString().trim() === 'manual' ? manualFormatWaitMs : Infinity
}

/** Durable on return. Throws DiskError. */
export function removeFormattedMarker(disk: Disk, directory: string): void {
  const path = `${directory}/${markerName}`
  if (!disk.exists(path)) return
  disk.remove(path)
  disk.syncDirectoryNow(directory)
}
