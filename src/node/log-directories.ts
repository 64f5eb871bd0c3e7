import { join } from 'node:path'
import { type Disk, DiskError, isDeadDisk } from '../base/ports.ts'
import { manyPartitions } from '../broker/replicas/openings.ts'
import type { ServerConfig } from '../config/server-config.ts'
import { CheckpointError, cleanShutdownName, parseMetaProperties, type DirectoryIdentity } from '../log/checkpoints.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'

export const metaPropertiesName = 'meta.properties'
const lockName = '.lock'

/** All directories that a node keeps data in, each once, the metadata log's first. */
export function directoriesOf(config: ServerConfig): readonly string[] {
  return [...new Set([config.metadataLogDir, ...config.logDirs])]
}

/** Null when the directory is not formatted (or not there). @throws StartProblem when it cannot be read or understood */
export function readIdentity(disk: Disk, directory: string): DirectoryIdentity | null {
  const path = join(directory, metaPropertiesName)
  try {
    return disk.exists(path) ? parseMetaProperties(disk.readSmall(path).toString('utf8')) : null
  } catch (error) {
    if (!(error instanceof CheckpointError) && !(error instanceof DiskError)) throw error
    throw new StartProblem(exitCodes.directory, `${path} cannot be used: ${error.message}.`)
  }
}

/** What `meta.properties` says, by directory. */
export type Identities = ReadonlyMap<string, DirectoryIdentity>

/**
 * Reads the identity of each directory of a node: all must be of one cluster and of this node. One whose disk does not work is passed over, as the broker starts without it
 * (`openDirectories`); not the metadata log's. @throws StartProblem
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
        `${directory} belongs to node ${identity.nodeId}, but ${propertiesPath} says node.id=${config.nodeId}. Correct node.id or log.dirs.`,
      )
    }
    for (const [other, { clusterId, directoryId }] of identities) {
      if (clusterId !== identity.clusterId) {
        throw new StartProblem(
          exitCodes.directory,
          `${directory} belongs to cluster ${identity.clusterId}, but ${other} to cluster ${clusterId}. Take the one that is foreign out of log.dirs.`,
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
  refuseOtherQuorum(config, identities, propertiesPath)
  return identities
}

/**
 * A node that is started with the configuration of the other way to agree would find metadata that are old, or none: replicas in an old ISR may lead without
 * what was acknowledged since. Where a move was broken off, the metadata log directory has not changed sides or all have. @throws StartProblem
 */
function refuseOtherQuorum(config: ServerConfig, identities: Identities, propertiesPath: string): void {
  const looked = config.zookeeper === null ? [...identities.values()] : [identities.get(config.metadataLogDir)]
  const isOverZooKeeper = looked.some((it) => it?.quorum === 'zookeeper')
  if (isOverZooKeeper === (config.zookeeper !== null)) return
  const [is, wants, direction] = isOverZooKeeper ? ['ZooKeeper', 'KRaft', 'from-zookeeper'] : ['KRaft', 'ZooKeeper', 'to-zookeeper']
  throw new StartProblem(
    exitCodes.directory,
    `Node ${config.nodeId} is of a cluster that agrees through ${is}, but ${propertiesPath} is for ${wants}. ` +
      `Take the other configuration, or move the cluster with 'odradek migrate ${direction}'.`,
  )
}

function isOnDeadDisk(disk: Disk, directory: string): boolean {
  try {
    disk.list(directory)
    return false
  } catch (error) {
    return isDeadDisk(error)
  }
}

function notFormatted(directory: string, propertiesPath: string): string {
  return (
    `${directory} is not formatted. Prepare it with: odradek storage format --cluster-id <id> --config ${propertiesPath} --ignore-formatted ` +
    "(the id is the same on all nodes; 'odradek storage random-uuid' makes a new one)."
  )
}

/** Takes the locks of all directories of a node before anything is read or written in them. @throws StartProblem */
export function lockDirectories(lock: (path: string) => void, config: ServerConfig): void {
  for (const directory of directoriesOf(config)) {
    try {
      lock(join(directory, lockName))
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      throw new StartProblem(
        exitCodes.directory,
        error.code === 'EAGAIN'
          ? `${directory} is in use by another process (it holds the lock on ${lockName}). Stop that one, or give this node other log.dirs.`
          : `${directory} cannot be locked: ${error.message}. It must be writable by this user.`,
      )
    }
  }
}

/** As `lockDirectories`, but for those that `checkDirectories` passes over; a disk that cannot be written to any more shows here. @throws StartProblem */
export function lockWorkingDirectories(lock: (path: string) => void, config: ServerConfig): void {
  const lockIfItWorks = (path: string): void => {
    try {
      lock(path)
    } catch (error) {
      if (path === join(config.metadataLogDir, lockName) || !isDeadDisk(error)) throw error
    }
  }
  lockDirectories(lockIfItWorks, config)
}

/** A start with many partitions to open and next to nothing to read in each, for all were closed in order. */
export function isOfManyClosed(disk: Disk, { logDirs }: ServerConfig): boolean {
  try {
    const names = logDirs.map((directory) => disk.list(directory))
    return names.every((it) => it.includes(cleanShutdownName)) && names.flat().length >= manyPartitions
  } catch (error) {
    // Opening the directory tells why
    if (error instanceof DiskError) return false
    throw error
  }
}
