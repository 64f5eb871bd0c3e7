/**
 * While records may depend on the journal, meta.properties says `version=J`. Kafka and releases without a journal refuse that version, so
 * they cannot open the directory with records missing.
 */
import { type Disk, DiskError } from '../../base/ports.ts'
import { journaledVersion } from '../checkpoints.ts'

const versionPattern = new RegExp(String.raw`(?<=^\s*version\s*[:=]\s*)[1${journaledVersion}](?=\s*$)`, 'gm')

/** Whether the segments of a log directory may lack acknowledged records. Throws DiskError. */
export function needsReplay(disk: Disk, directory: string): boolean {
  const path = `${directory}/meta.properties`
  return disk.exists(path) && disk.descriptors.waitingIfShort(() => findVersion(disk, path))?.[0] === journaledVersion
}

/** Durably sets `version=J`. Rejects with DiskError. */
export function requireReplay(disk: Disk, directory: string): Promise<void> {
  return writeVersion(disk, directory, journaledVersion)
}

/** Durably sets `version=1`. Only then may the journal be deleted. Rejects with DiskError. */
export function clearReplay(disk: Disk, directory: string): Promise<void> {
  return writeVersion(disk, directory, '1')
}

/** The last of repeated keys counts. In Latin-1, the index of the match is its byte position. */
function findVersion(disk: Disk, path: string): RegExpExecArray | undefined {
  return [...disk.readSmall(path).toString('latin1').matchAll(versionPattern)].at(-1)
}

/**
 * Overwrites one byte, which cannot tear. A replaced file would have another `Disk.stampOf`, and the directory would pass for a copy. An
 * unchanged value is written too, because a killed process may have left it in the page cache only.
 */
async function writeVersion(disk: Disk, directory: string, version: string): Promise<void> {
  const path = `${directory}/meta.properties`
  const position = disk.descriptors.waitingIfShort(() => findVersion(disk, path))?.index
  if (position === undefined) throw new DiskError('EINVAL', path, 'find the version in')
  const file = disk.descriptors.waitingIfShort(() => disk.open(path, { create: false }))
  try {
    file.write(position, [Buffer.from(version)])
    await file.sync()
  } finally {
    file.close()
  }
}
