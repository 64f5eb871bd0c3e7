import type { Disk, Log, Ports } from '../base/ports.ts'
import type { GivenClusterId } from '../config/images/cluster-id.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { DirectoryIdentity } from '../log/checkpoints.ts'
import { parsePartitionName } from '../log/directory-names.ts'
import { exitCodes, StartProblem } from './exit-codes.ts'
import { hasDynamicQuorum } from './initial-controllers.ts'
import { createDurably, directoriesOf, isOnDeadDisk, lockExistingDirectories, readIdentity } from './log-directories.ts'
import { formatStorage } from './storage-format.ts'

export interface ClusterIdSource {
  /** The id that the operator set. */
  readonly given: GivenClusterId | null
  /** Returns the id for a node that has no formatted directory. */
  forNewNode(): Promise<string>
}

/**
 * Formats the empty directories of a node that starts without a format step. A directory that holds logs is never formatted, and neither is
 * anything beside it. Rejects with StartProblem, DiskError, or the errors of `forNewNode`.
 */
export async function formatEmptyDirectories(
  ports: Pick<Ports, 'clock' | 'disk' | 'entropy' | 'log'>,
  config: ServerConfig,
  source: ClusterIdSource,
): Promise<void> {
  const { disk, log } = ports
  const working = { ...config, logDirs: config.logDirs.filter((it) => !isOnDeadDisk(disk, it)) }
  const formatted = new Map<string, DirectoryIdentity>()
  const unformatted: string[] = []
  for (const directory of directoriesOf(working)) {
    const identity = readIdentity(disk, directory)
    if (identity === null) unformatted.push(directory)
    else formatted.set(directory, identity)
  }
  for (const [directory, { clusterId }] of formatted) compareIds(log, source, clusterId, directory)
  if (unformatted.length === 0) return
  for (const directory of unformatted) checkEmpty(disk, directory)
  checkMayExtend(config, formatted)
  if (!formatted.has(config.metadataLogDir)) checkVotersKnown(config)
  const [sibling] = formatted.values()
  const clusterId = sibling?.clusterId ?? (await source.forNewNode())
  if (sibling === undefined) compareIds(log, source, clusterId, 'The ZooKeeper ensemble')
  for (const directory of unformatted) createDurably(disk, directory)
  // Two nodes that were given the same directory must not overwrite each other's meta.properties.
  const unlock = lockExistingDirectories(disk, working)
  try {
    const options = { clusterId, ignoreFormatted: true, initialControllers: 'none', kind: 'automatic' } as const
    for (const { directory, what } of formatStorage(ports, working, options)) {
      if (what === 'formatted')
        log.write('info', 'log-directory-formatted', `Formatted the empty directory ${directory} for cluster ${clusterId}.`, { clusterId })
    }
  } finally {
    unlock()
  }
}

function compareIds(log: Log, { given }: ClusterIdSource, found: string, owner: string): void {
  if (given === null || given.id === found) return
  const { id, setting, isBinding } = given
  const difference = `${owner} belongs to cluster ${found}, but ${setting} is ${id}.`
  if (isBinding) throw new StartProblem(exitCodes.directory, `${difference} Correct ${setting}.`)
  const remedy = `Set ${setting} to ${found} on all nodes, or a node with an empty volume may start in another cluster.`
  log.write('warn', 'property-warning', `${difference} The node keeps the stored id. ${remedy}`)
}

/** The metadata log directory records the node's mode and its votes, so an empty one beside formatted ones is not always a new disk. */
function checkMayExtend(config: ServerConfig, formatted: ReadonlyMap<string, DirectoryIdentity>): void {
  const isZooKeeper = config.zookeeper !== null
  for (const [directory, { quorum }] of formatted) {
    if ((quorum === 'zookeeper') !== isZooKeeper) {
      throw new StartProblem(
        exitCodes.directory,
        `${directory} belongs to a ${isZooKeeper ? 'KRaft' : 'ZooKeeper'} cluster, so the empty directories beside it were not formatted. ` +
          "Correct the configuration, or migrate the cluster with 'odradek migrate'.",
      )
    }
    if (!isZooKeeper && config.processRoles.includes('controller') && !formatted.has(config.metadataLogDir)) {
      throw new StartProblem(
        exitCodes.directory,
        `The metadata log directory ${config.metadataLogDir} is empty, but ${directory} is formatted. A controller that lost its log could vote twice. ` +
          "Check the mount and the order of log.dirs. If the disk was replaced, format it with 'odradek storage format --ignore-formatted'.",
      )
    }
  }
}

/** Only the operator knows whether a controller of a dynamic quorum starts a cluster or joins one. */
function checkVotersKnown(config: ServerConfig): void {
  if (!config.processRoles.includes('controller') || !hasDynamicQuorum(config) || config.controllerQuorumAutoJoinEnable) return
  throw new StartProblem(
    exitCodes.directory,
    `${config.metadataLogDir} is not formatted, and the first voters of a dynamic quorum cannot be derived. Set KAFKA_CONTROLLER_QUORUM_VOTERS, ` +
      "or run 'odradek storage format' with --standalone, --initial-controllers or --no-initial-controllers.",
  )
}

/** Entries other than logs, such as `lost+found` or the files of an interrupted format, are not data. */
export function checkEmpty(disk: Disk, directory: string): void {
  const found = disk.exists(directory) ? disk.list(directory).find((name) => parsePartitionName(name) !== null) : undefined
  if (found === undefined) return
  throw new StartProblem(
    exitCodes.directory,
    `${directory} is not formatted, but holds the log ${found}. Restore its meta.properties, or correct log.dirs. ` +
      "If the logs belong to this node, run 'odradek storage format --ignore-formatted' with its cluster id.",
  )
}
