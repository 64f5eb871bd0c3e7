import type { Clock } from '../../../base/ports.ts'
import type { Epoch, NodeId, Offset, Timestamp } from '../../../base/units.ts'
import type { MetadataRecord } from '../../record-types.ts'
import { ImageInZnodes } from '../znodes/image-in-znodes.ts'
import { numberIn, parseObject, stringIn } from '../znodes/json.ts'
import { countsOf } from '../znodes/losses.ts'
import { paths } from '../znodes/paths.ts'
import { clusterIdText, controllerEpochIn } from '../znodes/registration.ts'
import { storedLogIn } from '../znodes/stored-log.ts'
import type { ZnodeChange } from '../znodes/znode-tree.ts'
import type { ZooKeeper } from '../client/zookeeper.ts'
import type { QuorumEndpoint } from '../../quorum/metadata-quorum.ts'
import { type Elected, missingParents, prepareEnsemble, stepDown, tryElection } from './election.ts'
import { withRetries } from './retry.ts'
import { getOrNull, loadZnodes, textOf } from './znode-load.ts'
import { ZnodeWriter } from './znode-writer.ts'

/** The cluster cannot be migrated to this ensemble. The message names the remedy. */
export class MigrationTargetError extends Error {
  override readonly name = 'MigrationTargetError'
}

/** The KRaft quorum's position at the time of the migration. */
export interface MigrationMarker {
  readonly clusterId: string
  /** The quorum epoch of the migration. A data record in a later epoch shows that the cluster kept running with KRaft. */
  readonly epoch: Epoch
  /** Brokers that register after the migration, in either mode, get broker epochs above this offset. */
  readonly endOffset: Offset
}

/**
 * Reads the marker of this cluster's migration. Returns null if the ensemble has no metadata. Rejects with MigrationTargetError if it has
 * other metadata, or with ZooKeeperError.
 */
export async function readMigrationMarker(zk: ZooKeeper, clusterId: string): Promise<MigrationMarker | null> {
  await zk.sync(paths.log)
  const log = await getOrNull(zk, paths.log)
  if (log === null) {
    if ((await zk.exists(paths.clusterId)) !== null && (await zk.exists('/odradek')) === null)
      throw new MigrationTargetError(
        'This ensemble holds an Apache Kafka cluster. Give --zookeeper a separate chroot, such as host:2181/odradek.',
      )
    return null
  }
  if (storedLogIn(textOf(log)).endOffset === 0) return null
  const marker = await getOrNull(zk, paths.migrationMarker)
  const found = marker === null ? null : parseMarker(textOf(marker))
  if (found?.clusterId === clusterId) return found
  throw new MigrationTargetError(
    "There is a cluster in this ensemble. Give --zookeeper another chroot, or delete the old cluster's znodes if they are obsolete.",
  )
}

function markerText({ clusterId, epoch, endOffset }: MigrationMarker): string {
  return JSON.stringify({ version: 1, cluster_id: clusterId, epoch, end_offset: endOffset })
}

function parseMarker(text: string): MigrationMarker {
  const found = parseObject(paths.migrationMarker, text)
  const number = (key: string): number => numberIn(paths.migrationMarker, found, key)
  return { clusterId: stringIn(paths.migrationMarker, found, 'cluster_id'), epoch: number('epoch'), endOffset: number('end_offset') }
}

/** Controller epochs continue above `epoch`. */
export interface ClusterToWrite extends MigrationMarker {
  readonly records: readonly MetadataRecord[]
  readonly timestamp: Timestamp
}

/**
 * Becomes the controller of an empty ensemble and writes the cluster's metadata in one commit, so that readers see all of it or none.
 * Returns false if another session owns the controller znode; the caller then retries. Rejects with MigrationTargetError,
 * ForeignEnsembleError or ZooKeeperError.
 */
export async function writeCluster(
  clock: Clock,
  zk: ZooKeeper,
  self: { readonly id: NodeId; readonly endpoint: QuorumEndpoint },
  cluster: ClusterToWrite,
): Promise<boolean> {
  await prepareEnsemble(withRetries(clock, zk), cluster.clusterId, () => true)
  await raiseControllerEpoch(zk, cluster.epoch)
  // This session may have won an earlier election whose response was lost.
  await stepDown(zk)
  const elected = await tryElection(zk, self.id, self.endpoint, clock.wall())
  if (elected === null) return false
  if ((await readMigrationMarker(zk, cluster.clusterId)) === null) await writeAll(clock, zk, elected, cluster)
  await stepDown(zk)
  return true
}

/** Raises `/controller_epoch` to at least `epoch`. The election then increments it. */
async function raiseControllerEpoch(zk: ZooKeeper, epoch: Epoch): Promise<void> {
  const { data, stat } = await zk.get(paths.controllerEpoch)
  if (controllerEpochIn(data.toString('utf8')) < epoch) await zk.set(paths.controllerEpoch, Buffer.from(String(epoch)), stat.version)
}

async function writeAll(clock: Clock, zk: ZooKeeper, { epoch, epochVersion }: Elected, cluster: ClusterToWrite): Promise<void> {
  const requests = withRetries(clock, zk)
  const { tree, stored, logVersion, redo, journal } = await loadZnodes(requests, await missingParents(requests))
  if (stored === null) throw new MigrationTargetError(`${paths.log} is unreadable. Give --zookeeper another chroot.`)
  tree.put(paths.clusterId, clusterIdText(cluster.clusterId))
  const oldMarker = await getOrNull(zk, paths.migrationMarker)
  const marker: ZnodeChange = {
    path: paths.migrationMarker,
    text: markerText(cluster),
    previous: oldMarker === null ? null : textOf(oldMarker),
  }
  const znodes = new ImageInZnodes(tree)
  const changes = znodes.apply(cluster.records, epoch)
  const summary = { checksum: tree.checksum, partitions: znodes.image.topics.partitionCount, counts: countsOf(tree) }
  const after = { endOffset: cluster.endOffset, epoch: cluster.epoch, timestamp: cluster.timestamp, journal: 0, ...summary }
  await new Promise<void>((resolve, reject) => {
    const fail = (why: string): void => reject(new MigrationTargetError(`ZooKeeper rejected the migration: ${why}`))
    const writer = new ZnodeWriter(
      zk,
      clock,
      { epochVersion, logVersion, stored },
      {
        onDeposed: fail,
        onRejected: ({ message }) => fail(`${message}. Nothing was migrated.`),
        onDelayed: () => {},
      },
    )
    if (journal.length > 0) writer.finishJournal(redo, stored.journal, journal)
    // The marker precedes the commit, so that a reader who finds metadata, even partly applied, also finds its origin.
    writer.write([marker], { ...stored, journal: 0 }, () => {})
    writer.write(changes, after, () => {})
    // This empty batch commits after all multis of the previous one.
    writer.write([], after, resolve)
  })
}
