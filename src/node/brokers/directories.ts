// The directories of the further brokers of a node. Each lies inside one of the first broker's, beside a marker file which records that it
// has been formatted. A replaced disk loses both, so it is formatted again, with a new directory id. A directory that is missing beside its
// marker was deleted or is not mounted, and needs an operator.
import { dirname, join } from 'node:path'
import type { Disk, Ports } from '../../base/ports.ts'
import type { NodeId } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { parseBrokerDirectoryName, parseFutureName, parsePartitionName } from '../../log/directory-names.ts'
import { exitCodes, StartProblem, usageProblem } from '../exit-codes.ts'
import { directoriesOf, isOnDeadDisk, readIdentity, workingLogDirs } from '../log-directories.ts'
import { brokerDirectory, brokerIdsOf } from './layout.ts'

const metadataTopic = '__cluster_metadata'

/** Formats the new directories of a further broker for the cluster of the first. Rejects with StartProblem or DiskError. */
export async function prepareDirectories(ports: Pick<Ports, 'clock' | 'disk' | 'entropy' | 'log'>, config: ServerConfig): Promise<void> {
  const { disk } = ports
  const isWorking = (directory: string): boolean => !isOnDeadDisk(disk, dirname(directory)) && !isOnDeadDisk(disk, directory)
  const working = { ...config, logDirs: config.logDirs.filter(isWorking) }
  let clusterId = ''
  for (const directory of directoriesOf(working)) {
    const first = readIdentity(disk, dirname(directory))
    if (first === null) throw new StartProblem(exitCodes.directory, `${dirname(directory)} is not formatted. Check its mount.`)
    clusterId = first.clusterId
    const own = readIdentity(disk, directory)
    if (own === null && disk.exists(markerOf(directory))) {
      throw new StartProblem(
        exitCodes.directory,
        `${directory} was formatted earlier, but is now missing or has no meta.properties. Restore or mount it. ` +
          `If its data is lost, delete ${markerOf(directory)}; broker ${config.nodeId} then copies its replicas from other hosts.`,
      )
    }
    if (own !== null && own.clusterId !== clusterId) {
      const found = `${directory} belongs to cluster ${own.clusterId}, but ${dirname(directory)} belongs to cluster ${clusterId}.`
      throw new StartProblem(exitCodes.directory, `${found} Move it away.`)
    }
  }
  const { formatEmptyDirectories } = await import('../format-at-start.ts')
  await formatEmptyDirectories(ports, working, { given: null, forNewNode: () => Promise.resolve(clusterId) })
  for (const marker of directoriesOf(working).map(markerOf)) {
    if (!disk.exists(marker)) disk.replaceSmallSync(marker, `node.id=${config.nodeId}\n`)
  }
}

/** Refuses a start that would leave out a broker whose directories hold replicas. @throws StartProblem */
export function checkNoBrokerIsLeftOut(disk: Disk, config: ServerConfig): void {
  const found = findBrokerWithReplicas(disk, config, brokerIdsOf(config))
  if (found === null) return
  throw usageProblem(
    `Broker ${found.id} would not run, but has replicas such as ${found.replica}. Start with the earlier --brokers and ` +
      `odradek.server.id.step. To retire the broker, then run "odradek node drain ${found.id} --replicas".`,
  )
}

/** A migration converts only the directories that the configuration names. @throws StartProblem */
export function checkOneBrokerForMigration(disk: Disk, config: ServerConfig): void {
  const found = findBrokerWithReplicas(disk, config, [])
  if (found === null) return
  throw usageProblem(
    `A node with several brokers cannot be migrated, and broker ${found.id} has replicas such as ${found.replica}. ` +
      `Run "odradek node drain ${found.id} --replicas" and lower --brokers to 1 first.`,
  )
}

function findBrokerWithReplicas(disk: Disk, config: ServerConfig, ignored: readonly NodeId[]): { id: NodeId; replica: string } | null {
  for (const parent of workingLogDirs(disk, config)) {
    for (const id of furtherBrokersIn(disk, parent).filter((it) => !ignored.includes(it))) {
      const replica = replicaIn(disk, brokerDirectory(parent, id))
      if (replica !== null) return { id, replica }
    }
  }
  return null
}

/** The operator's own directory of a separately started node has no marker. */
export function furtherBrokersIn(disk: Disk, parent: string): NodeId[] {
  const ids = namesIn(disk, parent).flatMap((it) => parseBrokerDirectoryName(it) ?? [])
  return ids.filter((id) => disk.exists(markerOf(brokerDirectory(parent, id))))
}

/** The path of any one replica. */
export function replicaIn(disk: Disk, directory: string): string | null {
  const name = namesIn(disk, directory).find(isReplica)
  return name === undefined ? null : join(directory, name)
}

function markerOf(directory: string): string {
  return `${directory}.formatted`
}

function isReplica(name: string): boolean {
  const partition = parsePartitionName(name) ?? parseFutureName(name)
  return partition !== null && partition.topic !== metadataTopic
}

function namesIn(disk: Disk, directory: string): readonly string[] {
  return disk.isDirectory(directory) ? disk.list(directory) : []
}
