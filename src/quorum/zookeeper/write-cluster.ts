import type { Clock } from '../../base/ports.ts'
import type { Epoch, NodeId, Offset, Timestamp } from '../../base/units.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import { ImageInZnodes } from '../../znodes/image-in-znodes.ts'
import { numberIn, parseObject, stringIn } from '../../znodes/json.ts'
import { paths } from '../../znodes/paths.ts'
import { controllerEpochIn } from '../../znodes/registration.ts'
import { storedLogIn } from '../../znodes/stored-log.ts'
import type { ZnodeChange } from '../../znodes/znode-tree.ts'
import type { ZooKeeper } from '../../zookeeper/zookeeper.ts'
import type { QuorumEndpoint } from '../metadata-quorum.ts'
import { type Elected, prepareEnsemble, stepDown, tryElection } from './election.ts'
import { withRetries } from './retry.ts'
import { getOrNull, loadZnodes, textOf } from './znode-load.ts'
import { ZnodeWriter } from './znode-writer.ts'

/** The cluster cannot be handed over to this ensemble. Its message says what to do. */
export class HandOverError extends Error {
  override readonly name = 'HandOverError'
}

/** What the KRaft quorum had committed when it handed over. */
export interface HandedOver {
  readonly clusterId: string
  /** Of the quorum that handed over: whoever has written a record in a later one has gone on with KRaft. */
  readonly epoch: Epoch
  /** Brokers that have registered since, in whatever way to agree, have higher epochs. */
  readonly endOffset: Offset
}

/** Null: the ensemble has no metadata. Rejects with HandOverError when it has others; with ZooKeeperError. */
export async function handedOverTo(zk: ZooKeeper, clusterId: string): Promise<HandedOver | null> {
  await zk.sync(paths.log)
  const log = await getOrNull(zk, paths.log)
  if (log === null) {
    if ((await zk.exists(paths.clusterId)) !== null && (await zk.exists('/odradek')) === null)
      throw new HandOverError(
        'A cluster of Apache Kafka is in this ensemble. Give --zookeeper a chroot of its own, as in host:2181/odradek.',
      )
    return null
  }
  if (storedLogIn(textOf(log)).endOffset === 0) return null
  const note = await getOrNull(zk, paths.handedOver)
  const found = note === null ? null : handedOverIn(textOf(note))
  if (found?.clusterId === clusterId) return found
  throw new HandOverError('There is a cluster in this ensemble. Give --zookeeper another chroot, or remove what is there if it is old.')
}

function handedOverText({ clusterId, epoch, endOffset }: HandedOver): string {
  return JSON.stringify({ version: 1, cluster_id: clusterId, epoch, end_offset: endOffset })
}

function handedOverIn(text: string): HandedOver {
  const found = parseObject(paths.handedOver, text)
  const number = (key: string): number => numberIn(paths.handedOver, found, key)
  return { clusterId: stringIn(paths.handedOver, found, 'cluster_id'), epoch: number('epoch'), endOffset: number('end_offset') }
}

/** Epochs of controllers go on above `epoch`. */
export interface ClusterToWrite extends HandedOver {
  readonly records: readonly MetadataRecord[]
  readonly timestamp: Timestamp
}

/**
 * Writes the metadata of a cluster into an ensemble that has none, as its elected controller, in one commit: who looks finds nothing or all of it. False:
 * somebody else is elected (or was, and his session is not over); to be tried again. Rejects with HandOverError, ForeignEnsembleError, ZooKeeperError.
 */
export async function writeCluster(
  clock: Clock,
  zk: ZooKeeper,
  self: { readonly id: NodeId; readonly endpoint: QuorumEndpoint },
  cluster: ClusterToWrite,
): Promise<boolean> {
  await prepareEnsemble(withRetries(clock, zk), cluster.clusterId, () => true)
  await raiseControllerEpoch(zk, cluster.epoch)
  // An election whose connection broke may have been won, in this very session
  await stepDown(zk)
  const elected = await tryElection(zk, self.id, self.endpoint, clock.wall())
  if (elected === null) return false
  if ((await handedOverTo(zk, cluster.clusterId)) === null) await writeAll(clock, zk, elected, cluster)
  await stepDown(zk)
  return true
}

/** Elections raise it by one. */
async function raiseControllerEpoch(zk: ZooKeeper, epoch: Epoch): Promise<void> {
  const { data, stat } = await zk.get(paths.controllerEpoch)
  if (controllerEpochIn(data.toString('utf8')) < epoch) await zk.set(paths.controllerEpoch, Buffer.from(String(epoch)), stat.version)
}

async function writeAll(clock: Clock, zk: ZooKeeper, { epoch, epochVersion }: Elected, cluster: ClusterToWrite): Promise<void> {
  const { tree, stored, logVersion, redo, journal } = await loadZnodes(withRetries(clock, zk))
  const oldNote = await getOrNull(zk, paths.handedOver)
  const note: ZnodeChange = { path: paths.handedOver, text: handedOverText(cluster), previous: oldNote === null ? null : textOf(oldNote) }
  const changes = new ImageInZnodes(tree).apply(cluster.records, epoch)
  const { endOffset, epoch: lastEpoch, timestamp } = cluster
  await new Promise<void>((resolve, reject) => {
    const fail = (why: string): void => reject(new HandOverError(`ZooKeeper refused: ${why}`))
    const writer = new ZnodeWriter(
      zk,
      clock,
      { epochVersion, logVersion, stored },
      {
        onDeposed: fail,
        onRejected: ({ message }) => fail(`${message}. Nothing was handed over.`),
        onDelayed: () => {},
      },
    )
    if (journal.length > 0) writer.finishJournal(redo, stored.journal, journal)
    // Before the commit: who finds a cluster has to find whose it is, however much of it was carried out
    writer.write([note], { ...stored, journal: 0 }, () => {})
    writer.write(changes, { endOffset, epoch: lastEpoch, timestamp, journal: 0 }, () => {})
    // Behind all that carries the changes out
    writer.write([], { endOffset, epoch: lastEpoch, timestamp, journal: 0 }, resolve)
  })
}
