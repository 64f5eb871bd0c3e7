// The bootstrap records are a new cluster's feature levels and SCRAM users. The first active controller appends them to the empty log.
import type { Disk } from '../../base/ports.ts'
import type { Timestamp } from '../../base/units.ts'
import { MalformedError } from '../../protocol/reader.ts'
import type { VoterSet } from '../raft/voters.ts'
import { bootstrapSnapshotName } from './bootstrap-snapshot.ts'
import { metadataTopic } from './metadata-log.ts'
import {
  bootstrapSnapshotId,
  corruptSnapshotSuffix,
  encodeSnapshot,
  readSnapshot,
  readSnapshotVoters,
  snapshotInMemory,
} from './snapshot-file.ts'

/** Odradek writes the records to this file, because Kafka before 4.4 reads no other. */
const bootstrapFileName = 'bootstrap.checkpoint'

export interface BootstrapFile {
  readonly path: string
  /** The records, in order, with metadata framing. */
  readonly values: readonly Buffer[]
  /** The first voters of a dynamic quorum, if this file holds them too. */
  readonly voters: VoterSet | null
}

/**
 * Kafka 4.4 writes the records to the snapshot at offset 0 (KIP-1170). As in Kafka, `bootstrap.checkpoint` counts only if that snapshot has
 * no data records. @throws MalformedError, DiskError
 */
export function findBootstrap(disk: Disk, metadataLogDir: string): BootstrapFile | null {
  const logDirectory = `${metadataLogDir}/${metadataTopic}-0`
  const snapshot = `${logDirectory}/${bootstrapSnapshotName}`
  const values = disk.exists(snapshot) ? readValues(disk, snapshot) : []
  if (values.length > 0) return { path: snapshot, values, voters: readSnapshotVoters(disk, logDirectory, bootstrapSnapshotId) }
  const path = `${metadataLogDir}/${bootstrapFileName}`
  if (disk.exists(path)) return { path, values: readValues(disk, path), voters: null }
  // Opening the log renames a corrupt snapshot. The cluster must not start without the users and levels in it.
  if (disk.exists(`${snapshot}${corruptSnapshotSuffix}`))
    throw new MalformedError(`the bootstrap records in ${snapshot} are corrupt; empty this node's directories and format them again`)
  return null
}

/** Null if the directory has no bootstrap file. @throws MalformedError, DiskError */
export function readBootstrap(disk: Disk, metadataLogDir: string): readonly Buffer[] | null {
  return findBootstrap(disk, metadataLogDir)?.values ?? null
}

function readValues(disk: Disk, path: string): readonly Buffer[] {
  return [...readSnapshot(snapshotInMemory(disk.readSmall(path)), bootstrapSnapshotId).batches()].flat()
}

/** Durably writes `bootstrap.checkpoint`, as `storage format` does. @throws DiskError */
export function writeBootstrap(disk: Disk, metadataLogDir: string, values: readonly Buffer[], writtenAt: Timestamp): void {
  writeBootstrapFile(disk, { path: `${metadataLogDir}/${bootstrapFileName}`, values, voters: null }, writtenAt)
}

/** Replaces the file atomically and durably. @throws DiskError */
export function writeBootstrapFile(disk: Disk, { path, values, voters }: BootstrapFile, writtenAt: Timestamp): void {
  const content = { id: bootstrapSnapshotId, lastContainedTimestamp: writtenAt, writtenAt, voters, batches: [values] }
  disk.replaceSmallSync(path, Buffer.concat([...encodeSnapshot(content)]))
  disk.restrictAccess(path)
}
