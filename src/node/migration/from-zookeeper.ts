import { dirname, join } from 'node:path'
import type { Ports } from '../../base/ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import { cleanShutdownName } from '../../log/checkpoints.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import { encodeRecord } from '../../metadata/record-frame.ts'
import { metadataTopic } from '../../quorum/metadata-log.ts'
import { snapshotFileName, writeSnapshotFile } from '../../quorum/snapshot-file.ts'
import { readStoppedCluster, type StoppedCluster } from '../../quorum/zookeeper/stopped-cluster.ts'
import { exitCodes, StartProblem } from '../exit-codes.ts'
import { type EnsembleAddress, hasChroot, withEnsemble } from './ensemble.ts'
import {
  directoriesFound,
  foreignAmong,
  holdDirectories,
  isOfKraft,
  moveTo,
  type NodeDirectory,
  noteCleanStop,
} from './node-directories.ts'
import { partitionProblems } from './partitions.ts'
import { unenforcedIn } from './unenforced.ts'

export interface MigrationOptions {
  /** Of the node in the KRaft cluster. */
  readonly config: ServerConfig
  readonly ensemble: EnsembleAddress
  /** Nothing is written. */
  readonly check: boolean
}

export interface FromZooKeeperOptions extends MigrationOptions {
  readonly acceptUnenforced: boolean
}

/**
 * Makes one node of a stopped cluster over ZooKeeper, ours or Kafka's, a node of a KRaft cluster. The ensemble is only read, and all is checked before
 * anything is written. `meta.properties` changes last: a node that dies before that is where it was. One that dies while those of several directories change
 * may start on neither side; a repetition makes all of it anew. Rejects with StartProblem and with what `readStoppedCluster` rejects with.
 */
export async function fromZooKeeper(ports: Ports, options: FromZooKeeperOptions, say: (line: string) => void): Promise<void> {
  const { config, ensemble, check, acceptUnenforced } = options
  if (config.zookeeper !== null)
    throw new StartProblem(
      exitCodes.usage,
      '--config is to name the configuration for KRaft: with process.roles, without zookeeper.connect.',
    )
  const release = holdDirectories(ports.disk, config)
  try {
    const directories = directoriesFound(ports.disk, config)
    if (isOfKraft(directories)) return say(`Node ${config.nodeId} is of a KRaft cluster already: there is nothing to do.`)
    if (!(await hasChroot(ports, ensemble)))
      throw new StartProblem(exitCodes.failed, `There is nothing at ${ensemble.connect}. Check --zookeeper, and its chroot.`)
    const cluster = await withEnsemble(ports, ensemble, readStoppedCluster)
    describe(cluster, say)
    const obstacles = [...cluster.obstacles, ...obstaclesHere(ports, config, directories, cluster)]
    const unenforced = cluster.kind === 'Apache Kafka' ? unenforcedIn(cluster.records) : []
    tellUnenforced(unenforced, say)
    if (unenforced.length > 0 && !acceptUnenforced)
      obstacles.push('What protected the cluster does so no more: --accept-unenforced goes on all the same.')
    if (obstacles.length > 0)
      throw new StartProblem(exitCodes.failed, ['Nothing was changed:', ...obstacles.map((it) => `  ${it}`)].join('\n'))
    if (check) return say('This can be done. Nothing was changed.')
    await takeOver(ports, config, directories, cluster, say)
  } finally {
    release()
  }
}

function describe({ kind, clusterId, records, position, leftOut }: StoppedCluster, say: (line: string) => void): void {
  const count = (type: string): number => records.filter((it) => it.type === type).length
  say(`Cluster ${clusterId} of ${kind}: ${count('topic')} topics, ${count('partition')} partitions, ${count('config')} configurations.`)
  say(`Its metadata become ${snapshotFileName(position)}: the same name on every node.`)
  if (leftOut.length > 0) say('Not carried over, because KRaft has no place for it:')
  for (const it of leftOut) say(`  ${it}`)
}

function tellUnenforced(unenforced: readonly string[], say: (line: string) => void): void {
  if (unenforced.length === 0) return
  say('Carried over, but not acted on:')
  for (const it of unenforced) say(`  ${it}`)
}

function obstaclesHere(
  { disk }: Pick<Ports, 'disk'>,
  config: ServerConfig,
  directories: readonly NodeDirectory[],
  { kind, clusterId, records }: StoppedCluster,
): readonly string[] {
  const foreign = foreignAmong(directories, clusterId, config.nodeId)
  if (!config.processRoles.includes('broker')) return foreign
  const unclean = directories.filter((it) => it.side === 'Kafka over ZooKeeper' && !disk.exists(join(it.path, cleanShutdownName)))
  return [
    ...foreign,
    ...unclean.map(
      ({ path }) =>
        `${path} was not closed in order, and may lack what was acknowledged. Start the broker again with Kafka, and stop it with SIGTERM.`,
    ),
    ...partitionProblems(disk, config.logDirs, records, { broker: config.nodeId, looksAtFormat: kind === 'Apache Kafka' }),
  ]
}

/** What is written, when all was checked. Rejects with DiskError. */
export async function takeOver(
  ports: Ports,
  config: ServerConfig,
  directories: readonly NodeDirectory[],
  cluster: StoppedCluster,
  say: (line: string) => void,
): Promise<void> {
  const { disk } = ports
  for (const { path, side } of directories) if (side === 'new') makeDurably(ports, path)
  if (config.processRoles.includes('controller')) {
    say('Writing the metadata.')
    await writeMetadata(ports, join(config.metadataLogDir, `${metadataTopic}-0`), cluster)
  }
  if (cluster.kind === 'Apache Kafka') noteCleanStop(disk, directories)
  say('Changing sides.')
  const fresh = directories.filter((it) => it.side === 'new')
  const old = directories.filter((it) => it.side !== 'new')
  // Kafka does not go back to directories of which one has changed, our nodes go by the metadata log's
  const ordered = cluster.kind === 'Apache Kafka' ? old : old.reverse()
  moveTo('KRaft', ports, [...fresh, ...ordered], { clusterId: cluster.clusterId, nodeId: config.nodeId })
  say(
    `Node ${config.nodeId} is of the KRaft cluster ${cluster.clusterId} now. When all nodes are, start them with their new configuration.`,
  )
}

function makeDurably({ disk }: Pick<Ports, 'disk'>, path: string): void {
  if (disk.exists(path)) return
  makeDurably({ disk }, dirname(path))
  disk.makeDirectory(path)
  disk.syncDirectoryNow(dirname(path))
}

/** Whatever is there is of an earlier life in KRaft, or of an earlier attempt. */
async function writeMetadata({ disk, clock }: Pick<Ports, 'disk' | 'clock'>, directory: string, cluster: StoppedCluster): Promise<void> {
  const { position, timestamp, records } = cluster
  disk.removeTree(directory)
  makeDurably({ disk }, directory)
  const content = { id: position, lastContainedTimestamp: timestamp, writtenAt: timestamp, batches: [records.map(encodeRecord)] }
  await writeSnapshotFile(disk, directory, content, { yieldTurn: () => yieldToEventLoop(clock), onSyncFailed: () => {} })
}
