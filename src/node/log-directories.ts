import { dirname, join } from 'node:path'
import { type Disk, DiskError, isDeadDisk } from '../base/ports.ts'
import { shellQuoted } from '../base/shell-quoted.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { CheckpointError, parseMetaProperties, type DirectoryIdentity } from '../log/checkpoints.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { readOnlyAdvice } from './failures.ts'
import { metaPropertiesName } from './meta-properties-name.ts'

export const lockName = '.lock'

/** All data directories of a node, without duplicates, starting with the metadata log directory. */
export function directoriesOf(config: Pick<ServerConfig, 'logDirs' | 'metadataLogDir'>): readonly string[] {
  return [...new Set([config.metadataLogDir, ...config.logDirs])]
}

/** Null if the directory is missing or not formatted. @throws StartProblem if meta.properties cannot be read or parsed */
export function readIdentity(disk: Disk, directory: string): DirectoryIdentity | null {
  const path = join(directory, metaPropertiesName)
  try {
    return disk.exists(path) ? parseMetaProperties(disk.readSmall(path).toString('utf8')) : null
  } catch (error) {
    if (!(error instanceof CheckpointError) && !(error instanceof DiskError)) throw error
    const isDenied = error instanceof DiskError && error.code === 'EACCES'
    const remedy = isDenied ? ` If root formatted the directory, give it to the node's user: chown -R USER ${directory}` : ''
    throw new StartProblem(exitCodes.directory, `Cannot use ${path}: ${error.message}.${remedy}`)
  }
}

/** The content of `meta.properties`, by directory. */
export type Identities = ReadonlyMap<string, DirectoryIdentity>

/**
 * Reads each directory's identity, and checks that all belong to one cluster and to this node. A directory on a failed disk is skipped,
 * because the broker can start without it; the metadata log directory is never skipped. @throws StartProblem
 */
export function checkDirectories(disk: Disk, config: ServerConfig, propertiesPath: string): Identities {
  const identities = new Map<string, DirectoryIdentity>()
  for (const directory of directoriesOf(config)) {
    if (directory !== config.metadataLogDir && isOnDeadDisk(disk, directory)) continue
    const identity = readIdentity(disk, directory)
    if (identity === null) throw new StartProblem(exitCodes.directory, notFormatted(directory, propertiesPath))
    if (identity.nodeId !== config.nodeId) {
      throw new StartProblem(
        exitCodes.directory,
        `${directory} belongs to node ${identity.nodeId}, but ${propertiesPath} sets node.id=${config.nodeId}. Correct node.id or log.dirs.`,
      )
    }
    for (const [other, { clusterId, directoryId }] of identities) {
      if (clusterId !== identity.clusterId) {
        throw new StartProblem(
          exitCodes.directory,
          `${directory} belongs to cluster ${identity.clusterId}, but ${other} belongs to cluster ${clusterId}. Remove the wrong one from log.dirs.`,
        )
      }
      if (directoryId === identity.directoryId) {
        throw new StartProblem(
          exitCodes.directory,
          `${directory} and ${other} have the same directory.id: one is a copy of the other. Remove the copy.`,
        )
      }
    }
    identities.set(directory, identity)
  }
  checkQuorumType(config, identities, propertiesPath)
  return identities
}

/**
 * Rejects a ZooKeeper configuration for KRaft data, and the reverse. The node would find stale metadata or none, and a replica from a stale
 * ISR could become leader without acknowledged records. After an interrupted migration to ZooKeeper, the metadata log directory decides the
 * mode. @throws StartProblem
 */
function checkQuorumType(config: ServerConfig, identities: Identities, propertiesPath: string): void {
  const checked = config.zookeeper === null ? [...identities.values()] : [identities.get(config.metadataLogDir)]
  const isOverZooKeeper = checked.some((it) => it?.quorum === 'zookeeper')
  if (isOverZooKeeper === (config.zookeeper !== null)) return
  const [is, wants, direction] = isOverZooKeeper ? ['ZooKeeper', 'KRaft', 'from-zookeeper'] : ['KRaft', 'ZooKeeper', 'to-zookeeper']
  throw new StartProblem(
    exitCodes.directory,
    `Node ${config.nodeId} belongs to a ${is} cluster, but ${propertiesPath} is configured for ${wants}. ` +
      `Use the ${is} configuration, or migrate the cluster with 'odradek migrate ${direction}'.`,
  )
}

export function isOnDeadDisk(disk: Disk, directory: string): boolean {
  try {
    disk.list(directory)
    return false
  } catch (error) {
    return isDeadDisk(error)
  }
}

/** `log.dirs` without those on failed disks, which the broker reports and does without. The metadata log directory is never left out. */
export function workingLogDirs(disk: Disk, config: Pick<ServerConfig, 'logDirs' | 'metadataLogDir'>): readonly string[] {
  return config.logDirs.filter((it) => it === config.metadataLogDir || !isOnDeadDisk(disk, it))
}

function notFormatted(directory: string, propertiesPath: string): string {
  return (
    `${directory} is not formatted. Prepare it with: odradek storage format --cluster-id <id> --config ${shellQuoted(propertiesPath)} --ignore-formatted ` +
    "(use the same id on all nodes; 'odradek storage random-uuid' generates one)."
  )
}

/** Locks all directories of a node. Call it before reading or writing their logs. @throws StartProblem */
export function lockDirectories(lock: (path: string) => void, config: Pick<ServerConfig, 'logDirs' | 'metadataLogDir'>): void {
  for (const directory of directoriesOf(config)) {
    try {
      lock(join(directory, lockName))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      if (error.code === 'EROFS') throw new StartProblem(exitCodes.directory, readOnlyAdvice(directory))
      throw new StartProblem(
        exitCodes.directory,
        error.code === 'EAGAIN'
          ? `${directory} is in use by another process (it holds the lock on ${lockName}). Stop that process, or change this node's log.dirs.`
          : `${directory} cannot be locked: ${error.message}. It must be writable by this user.`,
      )
    }
  }
}

/** Like `lockDirectories`, but skips log directories on failed disks, including disks that only fail on writes. @throws StartProblem */
export function lockWorkingDirectories(lock: (path: string) => void, config: ServerConfig): void {
  const lockUnlessDiskFailed = (path: string): void => {
    try {
      lock(path)
    } catch (error) {
      if (path === join(config.metadataLogDir, lockName) || !isDeadDisk(error)) throw error
    }
  }
  lockDirectories(lockUnlessDiskFailed, config)
}

/** Locks the existing directories, and returns the function that unlocks them. @throws StartProblem if one is in use */
export function lockExistingDirectories(disk: Disk, config: Pick<ServerConfig, 'logDirs' | 'metadataLogDir'>): () => void {
  const held: { release(): void }[] = []
  const release = (): void => {
    for (const lock of held) lock.release()
  }
  try {
    lockDirectories((path) => disk.exists(dirname(path)) && void held.push(disk.lock(path)), config)
  } catch (error) {
    release()
    throw error
  }
  return release
}

/** Creates a directory and its missing parents, so that they survive a power loss. Throws DiskError. */
export function createDurably(disk: Disk, directory: string): void {
  const parent = dirname(directory)
  if (disk.exists(directory) || parent === directory) return
  createDurably(disk, parent)
  disk.makeDirectory(directory)
  disk.syncDirectoryNow(parent)
}

/** Whether another process holds a directory's lock. Call it only while this process holds none. */
export function isLockedByOther(disk: Disk, config: ServerConfig): boolean {
  return directoriesOf(config).some((directory) => {
    try {
      disk.lock(join(directory, lockName)).release()
      return false
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      return error.code === 'EAGAIN'
    }
  })
}
