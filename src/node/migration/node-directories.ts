import { join } from 'node:path'
import type { Disk, Entropy } from '../../base/ports.ts'
import type { NodeId, Offset, Uuid } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import {
  CheckpointError,
  cleanShutdownName,
  formatCleanShutdown,
  formatMetaProperties,
  parseCleanShutdown,
  parseMetaPropertiesV0,
} from '../../log/checkpoints.ts'
import { metadataTopic } from '../../metadata/quorum/metadata-log.ts'
import { MIGRATED_BROKER_EPOCH } from '../../metadata/zookeeper/znodes/kafka/cluster.ts'
import { exitCodes, StartProblem } from '../exit-codes.ts'
import { directoriesOf, readIdentity } from '../log-directories.ts'
import { metaPropertiesName } from '../meta-properties-name.ts'

const runningName = '.odradek_running'

/** A log directory and its mode according to `meta.properties`; 'new' if that file is missing. */
export type NodeDirectory = { readonly path: string } & (
  | { readonly mode: 'new' }
  | { readonly mode: 'Kafka over ZooKeeper'; readonly clusterId: string; readonly nodeId: NodeId }
  | { readonly mode: 'ZooKeeper' | 'KRaft'; readonly clusterId: string; readonly nodeId: NodeId; readonly directoryId: Uuid }
)

/** The metadata log directory comes first. @throws StartProblem */
export function readNodeDirectories(disk: Disk, config: ServerConfig): readonly NodeDirectory[] {
  return directoriesOf(config).map((path) => {
    const earlier = earlierIdentity(disk, join(path, metaPropertiesName))
    if (earlier !== null) return { path, mode: 'Kafka over ZooKeeper', ...earlier }
    const identity = readIdentity(disk, path)
    if (identity === null) return { path, mode: 'new' }
    const { quorum, ...owner } = identity
    return { path, mode: quorum === 'zookeeper' ? 'ZooKeeper' : 'KRaft', ...owner }
  })
}

export function metadataLogOf(config: ServerConfig): string {
  return join(config.metadataLogDir, `${metadataTopic}-0`)
}

function earlierIdentity(disk: Disk, path: string) {
  try {
    return disk.exists(path) ? parseMetaPropertiesV0(disk.readSmall(path).toString()) : null
  } catch (error) {
    if (!(error instanceof CheckpointError)) throw error
    throw new StartProblem(exitCodes.directory, `Cannot use ${path}: ${error.message}.`)
  }
}

/** Returns one message for each directory that belongs to another cluster or node. */
export function foreignDirectoryProblems(directories: readonly NodeDirectory[], clusterId: string, nodeId: NodeId): readonly string[] {
  return directories.flatMap((it) => {
    if (it.mode === 'new' || (it.clusterId === clusterId && it.nodeId === nodeId)) return []
    return [
      `${it.path} belongs to node ${it.nodeId} of cluster ${it.clusterId}, not to node ${nodeId} of cluster ${clusterId}. Check log.dirs.`,
    ]
  })
}

/** Whether all formatted directories are in KRaft mode. A node whose migration was interrupted has not run since. */
export function isKraftNode(directories: readonly NodeDirectory[]): boolean {
  return directories[0]?.mode === 'KRaft' && directories.every((it) => it.mode === 'KRaft' || it.mode === 'new')
}

/** A backup of `meta.properties`. Restoring it undoes a migration, as long as no node has started in the new mode. */
const backupName = `${metaPropertiesName}.before`

/** Rewrites `meta.properties` for the new mode, one directory at a time, keeping the directory ids. Throws DiskError. */
export function switchMode(
  mode: 'KRaft' | 'ZooKeeper',
  { disk, entropy }: { readonly disk: Disk; readonly entropy: Entropy },
  directories: readonly NodeDirectory[],
  owner: { readonly clusterId: string; readonly nodeId: NodeId },
): void {
  for (const directory of directories) {
    const directoryId = 'directoryId' in directory ? directory.directoryId : entropy.uuid()
    const { clusterId, nodeId } = owner
    const identity = { clusterId, nodeId, directoryId }
    const text = formatMetaProperties(mode === 'ZooKeeper' ? { ...identity, quorum: 'zookeeper' } : identity)
    const path = join(directory.path, metaPropertiesName)
    if (directory.mode !== 'new' && directory.mode !== mode) disk.replaceSmallSync(join(directory.path, backupName), disk.readSmall(path))
    disk.replaceSmallSync(path, text)
  }
}

/**
 * Writes the clean shutdown marker with the broker epoch of the migrated metadata, so the broker registers as having lost nothing. Throws
 * DiskError.
 */
export function markCleanShutdown(disk: Disk, directories: readonly NodeDirectory[]): void {
  for (const { path } of directories) disk.replaceSmallSync(join(path, cleanShutdownName), formatCleanShutdown(MIGRATED_BROKER_EPOCH))
}

/** The highest broker epoch in the directories' marker files; -1 if there is none. Throws DiskError. */
export function lastBrokerEpoch(disk: Disk, directories: readonly NodeDirectory[]): Offset {
  const marks = directories.flatMap(({ path }) => [cleanShutdownName, runningName].map((name) => join(path, name)))
  return Math.max(-1, ...marks.filter((path) => disk.exists(path)).map((path) => parseCleanShutdown(disk.readSmall(path).toString())))
}
