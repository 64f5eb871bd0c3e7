import { assert } from '../../../base/assert.ts'
import type { Timestamp } from '../../../base/units.ts'
import type { MetadataRecord } from '../../record-types.ts'
import type { OffsetAndEpoch } from '../../raft/log-shape.ts'
import { ImageInZnodes } from '../znodes/image-in-znodes.ts'
import { kafkaCluster, kafkaRoots } from '../znodes/kafka/cluster.ts'
import { paths } from '../znodes/paths.ts'
import { clusterIdIn, clusterIdText, controllerEpochIn } from '../znodes/registration.ts'
import { isBlankConfig } from '../znodes/salvage.ts'
import { ZnodeTree } from '../znodes/znode-tree.ts'
import type { ZNode, ZooKeeper } from '../client/zookeeper.ts'
import { getOrNull, loadZnodes, readBelow, textOf, type ZnodeReader } from './znode-load.ts'

/** The metadata of a stopped cluster, as read from ZooKeeper. */
export interface StoppedCluster {
  readonly kind: 'Odradek' | 'Apache Kafka'
  readonly clusterId: string
  readonly records: readonly MetadataRecord[]
  /** The id for a snapshot of these records; see `positionOf`. */
  readonly position: OffsetAndEpoch
  /** The time of the last znode change. */
  readonly timestamp: Timestamp
  readonly obstacles: readonly string[]
  readonly leftOut: readonly string[]
}

/** The ensemble holds no cluster that can be migrated now. The message names the remedy. */
export class NoStoppedClusterError extends Error {
  override readonly name = 'NoStoppedClusterError'
}

/** Reads the cluster without writing anything. Rejects with NoStoppedClusterError, ZnodeError or ZooKeeperError. */
export async function readStoppedCluster(zk: ZooKeeper): Promise<StoppedCluster> {
  const reader = new TrackingReader(zk)
  await reader.sync(paths.brokerIds)
  const id = await getOrNull(reader, paths.clusterId)
  if (id === null)
    throw new NoStoppedClusterError('There is no cluster in this ensemble. Check --zookeeper, and its chroot (as in host:2181/kafka).')
  await requireStopped(zk)
  const clusterId = clusterIdIn(textOf(id))
  const epoch = Math.max(1, controllerEpochIn(textOf(await reader.get(paths.controllerEpoch))))
  const ours = (await zk.exists(paths.log)) !== null
  const { endOffset, ...cluster } = ours ? await readOwn(reader, clusterId) : await readKafka(reader)
  // A node that started during the read may have changed the znodes.
  await requireStopped(zk)
  const { lastZxid, timestamp } = reader
  return { ...cluster, clusterId, position: positionOf(endOffset, lastZxid, epoch), timestamp }
}

async function requireStopped(zk: ZooKeeper): Promise<void> {
  const brokers = await zk.children(paths.brokerIds)
  if (brokers.length > 0) {
    throw new NoStoppedClusterError(
      `Brokers are running: ${[...brokers].sort().join(', ')}. Shut all of them down cleanly. A killed broker stays listed until its ZooKeeper session expires.`,
    )
  }
  if ((await zk.exists(paths.controller)) !== null)
    throw new NoStoppedClusterError('A controller is running. Shut down all nodes of the cluster cleanly.')
}

async function readOwn(reader: ZnodeReader, clusterId: string) {
  const { tree, stored } = await loadZnodes(reader)
  tree.put(paths.clusterId, clusterIdText(clusterId))
  // The controller neither adopts nor reports these, so they must not prevent a migration.
  if (stored?.checksum !== undefined) for (const [path] of [...tree.entries()]) if (isBlankConfig(tree, path)) tree.remove(path)
  if (stored === null || (stored.checksum ?? tree.checksum) !== tree.checksum) {
    throw new NoStoppedClusterError(
      'Another program has changed the znodes. Start the cluster, correct what "odradek health" reports, and shut it down again.',
    )
  }
  if (stored.endOffset === 0) throw new NoStoppedClusterError('The cluster in this ensemble was never started: it has no metadata.')
  const records = new ImageInZnodes(tree).toRecords()
  return { kind: 'Odradek', records, endOffset: stored.endOffset, obstacles: [], leftOut: [] } as const
}

async function readKafka(reader: ZnodeReader) {
  const tree = new ZnodeTree((await readBelow(reader, kafkaRoots)).entries())
  return { kind: 'Apache Kafka', endOffset: 0, ...kafkaCluster(tree) } as const
}

/**
 * The snapshot's position in the metadata log. Every znode change increases the zxid, so two different states never get the same position.
 * The position also exceeds all earlier log offsets, and the zxids that Kafka in ZooKeeper mode uses as broker epochs.
 */
function positionOf(endOffset: number, lastZxid: bigint, epoch: number): OffsetAndEpoch {
  const offset = endOffset + Number(lastZxid)
  assert(Number.isSafeInteger(offset), `ZooKeeper's zxid ${lastZxid} is small enough for an offset`)
  return { offset, epoch }
}

/** Tracks the latest zxid and modification time of the znodes that it reads. */
class TrackingReader implements ZnodeReader {
  lastZxid = 0n
  timestamp: Timestamp = 0
  private readonly zk: ZooKeeper

  constructor(zk: ZooKeeper) {
    this.zk = zk
  }

  async get(path: string): Promise<ZNode> {
    const node = await this.zk.get(path)
    const { mzxid, pzxid, mtime } = node.stat
    for (const zxid of [mzxid, pzxid]) if (zxid > this.lastZxid) this.lastZxid = zxid
    this.timestamp = Math.max(this.timestamp, mtime)
    return node
  }

  children(path: string): Promise<readonly string[]> {
    return this.zk.children(path)
  }

  sync(path: string): Promise<void> {
    return this.zk.sync(path)
  }
}
