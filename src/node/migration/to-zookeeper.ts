import type { Disk, Ports } from '../../base/ports.ts'
import { sleep } from '../../base/time-slices.ts'
import type { Millis } from '../../base/units.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { DirectoryIdentity } from '../../log/checkpoints.ts'
import { readStoredMetadata } from '../../metadata/quorum/recovery/stored-metadata.ts'
import { MigrationQuorum } from '../../metadata/zookeeper/quorum/migration-quorum.ts'
import {
  type ClusterToWrite,
  type MigrationMarker,
  readMigrationMarker,
  MigrationTargetError,
  writeCluster,
} from '../../metadata/zookeeper/quorum/write-cluster.ts'
import { type ZooKeeper, ZooKeeperError } from '../../metadata/zookeeper/client/zookeeper.ts'
import { exitCodes, StartProblem, usageProblem } from '../exit-codes.ts'
import { lockExistingDirectories } from '../log-directories.ts'
import { replayJournals } from '../replay-journals.ts'
import { hasChroot, withEnsemble } from './ensemble.ts'
import type { MigrationOptions } from './from-zookeeper.ts'
import {
  readNodeDirectories,
  foreignDirectoryProblems,
  metadataLogOf,
  lastBrokerEpoch,
  switchMode,
  type NodeDirectory,
} from './node-directories.ts'

const pollIntervalMs: Millis = 250

/**
 * Migrates one node of a stopped KRaft cluster to ZooKeeper mode. It runs on all nodes at the same time: the controllers elect a leader,
 * the leader writes the committed metadata to the ensemble in one commit, and then each node rewrites its `meta.properties`. A crash before
 * that leaves the node unmigrated, and the command can be run again.
 * Rejects with StartProblem, MigrationTargetError, ForeignEnsembleError, ZnodeError, MetadataLogError, NetworkError, DiskError.
 */
export async function toZooKeeper(ports: Ports, options: MigrationOptions, print: (line: string) => void): Promise<void> {
  const { config, ensemble, check } = options
  if (config.zookeeper !== null) throw usageProblem('--config must be the KRaft configuration that the node has been running with.')
  const release = lockExistingDirectories(ports.disk, config)
  try {
    const directories = readNodeDirectories(ports.disk, config)
    const [own] = directories
    if (own?.mode === 'ZooKeeper') return print(`Node ${config.nodeId} already belongs to a ZooKeeper cluster. There is nothing to do.`)
    if (own?.mode !== 'KRaft')
      throw new StartProblem(exitCodes.directory, `${own?.path ?? ''} does not belong to a KRaft cluster. Nothing was changed.`)
    const owner = { clusterId: own.clusterId, nodeId: own.nodeId, directoryId: own.directoryId }
    const obstacles = [
      ...foreignDirectoryProblems(directories, own.clusterId, config.nodeId),
      ...directories.filter((it) => it.mode === 'new').map((it) => `${it.path} is not formatted. Check its mount and log.dirs.`),
    ]
    if (obstacles.length > 0) throw new StartProblem(exitCodes.directory, ['Nothing was changed:', ...obstacles.map((it) => `  ${it}`)])
    if (!check) await replayJournals(ports, config, print)
    // Connecting creates a missing chroot, which a dry run must not do.
    if (!check || (await hasChroot(ports, ensemble))) {
      await withEnsemble(ports, ensemble, async (zk) => {
        const marker = await readMigrationMarker(zk, own.clusterId)
        if (marker !== null) rejectStaleEnsemble(ports.disk, config, directories, marker)
        else if (!check) await exportMetadata(ports, config, owner, zk, print)
      })
    }
    if (check) return print('The migration is possible. Nothing was changed.')
    print('Updating meta.properties.')
    switchMode('ZooKeeper', ports, directories, owner)
    print(
      `Node ${config.nodeId} now belongs to a ZooKeeper cluster. After migrating all nodes, start them with zookeeper.connect=${ensemble.connect}.`,
    )
  } finally {
    release()
  }
}

/**
 * Throws if the cluster ran in KRaft mode after an earlier migration. A voter detects that from its log, a broker from its last epoch. A
 * later election alone proves nothing, because the migration holds elections too.
 */
function rejectStaleEnsemble(disk: Disk, config: ServerConfig, directories: readonly NodeDirectory[], marker: MigrationMarker): void {
  const lastDataEpoch = config.processRoles.includes('controller') ? readStoredMetadata(disk, metadataLogOf(config)).lastDataEpoch : 0
  if (lastDataEpoch <= marker.epoch && lastBrokerEpoch(disk, directories) < marker.endOffset) return
  throw new MigrationTargetError(
    'The ensemble holds stale metadata: the cluster has run in KRaft mode since it was migrated there. Remove the znodes, or use another chroot.',
  )
}

/** Resolves when the ensemble has the metadata, whichever node wrote it. */
async function exportMetadata(
  ports: Ports,
  config: ServerConfig,
  owner: DirectoryIdentity,
  zk: ZooKeeper,
  print: (line: string) => void,
): Promise<void> {
  let ready: ClusterToWrite | null = null
  const onReady = (cluster: ClusterToWrite): void => {
    ready = cluster
    print(`Writing the metadata up to offset ${cluster.endOffset} to ZooKeeper.`)
  }
  const quorum = config.processRoles.includes('controller') ? new MigrationQuorum(ports, config, owner, onReady) : null
  await quorum?.start()
  print('Waiting for a majority of the controllers. Run this command on all nodes.')
  try {
    for (let done = false; !done;) {
      done = await attempt(async () => {
        if (ready !== null) return writeToEnsemble(ports, config, zk, ready)
        return (await readMigrationMarker(zk, owner.clusterId)) !== null
      })
      if (!done) await sleep(ports.clock, pollIntervalMs)
    }
  } finally {
    await quorum?.stop()
  }
}

function writeToEnsemble(ports: Ports, config: ServerConfig, zk: ZooKeeper, cluster: ClusterToWrite): Promise<boolean> {
  const [listener] = config.controllerAdvertisedListeners
  const endpoint = { host: listener?.host ?? '', port: listener?.port ?? 0 }
  return writeCluster(ports.clock, zk, { id: config.nodeId, endpoint }, cluster)
}

/** Returns false after a connection loss, so that the caller retries. */
async function attempt(work: () => Promise<boolean>): Promise<boolean> {
  try {
    return await work()
  } catch (error) {
    if (error instanceof ZooKeeperError && error.code === 'connectionLoss') return false
    throw error
  }
}
