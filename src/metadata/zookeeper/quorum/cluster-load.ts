import type { Clock, Entropy, Log } from '../../../base/ports.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import type { Epoch, Millis, Timestamp } from '../../../base/units.ts'
import type { ClusterImage } from '../../image.ts'
import type { MetadataRecord } from '../../record-types.ts'
import type { OffsetAndEpoch } from '../../raft/log-shape.ts'
import { hiddenText, ZnodeDifferences } from '../znodes/differences.ts'
import { isEmptyParent } from '../znodes/foreign-writes.ts'
import { ImageInZnodes, recordsIn } from '../znodes/image-in-znodes.ts'
import { ifReadable, parseObject, ZnodeError } from '../znodes/json.ts'
import { lossText } from '../znodes/losses.ts'
import { isAtOrBelow, paths, persistentPaths } from '../znodes/paths.ts'
import { clusterIdText } from '../znodes/registration.ts'
import { salvageMetadata } from '../znodes/salvage.ts'
import { type StoredLog, storedLogText } from '../znodes/stored-log.ts'
import { ZnodePlan, type ZnodeTree } from '../znodes/znode-tree.ts'
import { type ZooKeeper, ZooKeeperError, type ZooKeeperOperation } from '../client/zookeeper.ts'
import { confirmElection, type Elected, isLatestElection, missingParents } from './election.ts'
import { snapshotBatches } from '../../quorum/snapshot-file.ts'
import { type SnapshotToServe, snapshotToServe } from './metadata-feed.ts'
import { retryTransient, withRetries } from './retry.ts'
import { type LoadedZnodes, loadZnodes, toleratingHidden } from './znode-load.ts'
import { operationOf } from './znode-writer.ts'

/** The committed metadata that this node has replayed. */
export interface HeldMetadata extends OffsetAndEpoch {
  /** Null if the quorum's listener keeps no image. */
  readonly image: () => ClusterImage | null
}

export interface Candidate {
  readonly clusterId: string
  /** This node's previous load has failed. */
  readonly isRetry: boolean
  held(): HeldMetadata
}

/** The metadata that a node loads after its election. */
export interface LoadedCluster extends Pick<LoadedZnodes, 'logVersion' | 'redo' | 'journal'> {
  readonly stored: StoredLog
  readonly image: ImageInZnodes
  readonly snapshot: SnapshotToServe
  /** No other node had been elected at this monotonic time. */
  readonly confirmedAt: Millis
  readonly differences: ZnodeDifferences
}

export interface LoadPorts {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly log: Log
}

/** A node that is elected is assumed to be fewer records behind than this. */
const lostOffsetGap = 2 ** 20

/**
 * Loads the metadata for a new controller. Returns null if another node took over meanwhile. Rejects with ZooKeeperError.
 *
 * 1. Znodes that match the checksum in `/odradek/log` are the metadata at its offset. That includes an ensemble restored from a backup,
 *    which only the brokers can detect.
 * 2. Otherwise another program has written, or an older release was the controller. If this node has replayed the log up to exactly that
 *    offset, its own image is the metadata.
 * 3. Otherwise the metadata is salvaged from the znodes. It may differ from what other nodes have at that offset, so an offset is skipped,
 *    and every node fetches a snapshot. One offset thus never stands for two states.
 *
 * In cases 2 and 3, the controller treats the differences like foreign writes during its term.
 */
export async function loadCluster(ports: LoadPorts, zk: ZooKeeper, elected: Elected, candidate: Candidate): Promise<LoadedCluster | null> {
  const loaded = await loadMetadata(ports, zk, elected, candidate)
  if (loaded === null) return null
  const { endOffset: offset, epoch, timestamp } = loaded.stored
  const snapshot = await snapshotToServe(ports.clock, { offset, epoch }, timestamp, snapshotBatches(loaded.image.toRecords()))
  // The leader's lease starts from this confirmation, and large metadata takes seconds to parse and encode.
  const confirmedAt = ports.clock.mono()
  const isLatest = await retryTransient(ports.clock, () => confirmElection(zk, elected.epochVersion))
  return isLatest ? { ...loaded, snapshot, confirmedAt } : null
}

async function loadMetadata(
  ports: LoadPorts,
  zk: ZooKeeper,
  elected: Elected,
  candidate: Candidate,
): Promise<Omit<LoadedCluster, 'snapshot' | 'confirmedAt'> | null> {
  const requests = withRetries(ports.clock, zk)
  const { tree: found, stored, ...loaded } = await loadZnodes(toleratingHidden(requests), await missingParents(requests))
  if (!(await isLatestElection(requests, elected.epochVersion))) return null
  const clusterId = clusterIdText(candidate.clusterId)
  found.put(paths.clusterId, clusterId)
  const differences = new ZnodeDifferences()
  const intact = stored?.checksum === found.checksum ? await readImage(ports.clock, found) : null
  if (stored !== null && intact !== null) return { ...loaded, stored, image: intact, differences }

  const held = candidate.held()
  const known = stored === null ? null : knownRecords(stored, held)
  // A hidden root usually means that this node has the wrong login, so the other nodes get their chance first.
  const hidden = persistentPaths.find((it) => found.get(it) === hiddenText)
  if (hidden !== undefined && !(candidate.isRetry && known !== null && known.length > 0)) throw new ZooKeeperError('noAuth', hidden)
  const start = stored !== null && known !== null ? stored : skipOffsets(stored, held, elected.epoch, ports.clock.wall())
  const { records, lostLists } = known === null ? salvage(ports, found, stored, held.image(), start) : { records: known, lostLists: [] }
  const report = reportLoss(found, lostLists)
  const image = ImageInZnodes.of(records, elected.epoch)
  image.tree.put(paths.clusterId, clusterId)
  compareAll(image.tree, found, differences)
  if (start === stored) return { ...loaded, stored, image, differences }

  await retryTransient(ports.clock, () =>
    zk.multi([
      { op: 'check', path: paths.controllerEpoch, version: elected.epochVersion },
      { op: 'set', path: paths.log, data: Buffer.from(storedLogText(start)), version: loaded.logVersion },
      ...report,
    ]),
  )
  if (stored === null || stored.checksum !== undefined) {
    const cause = stored === null ? `${paths.log} is unreadable or was deleted` : 'Another program has changed the znodes'
    const text = `${cause}. Rebuilt the metadata from the znodes and their copies at offset ${start.endOffset}`
    ports.log.write('warn', 'metadata-salvaged', text)
  }
  return { ...loaded, stored: start, logVersion: loaded.logVersion + 1, image, differences }
}

/** Parses the znodes in time slices, so that the ZooKeeper session stays alive. Returns null if one is malformed. */
async function readImage(clock: Clock, tree: ZnodeTree): Promise<ImageInZnodes | null> {
  const slices = new TimeSlices(clock)
  const records: MetadataRecord[] = []
  try {
    for (const record of recordsIn(tree)) {
      records.push(record)
      if (slices.isOver) await slices.next()
    }
  } catch (error) {
    if (error instanceof ZnodeError) return null
    throw error
  }
  return ifReadable(() => new ImageInZnodes(tree, records))
}

/** Adds the report to `found`, and returns its writes. The znode is not part of the metadata, so `health` fails until it is deleted. */
function reportLoss(found: ZnodeTree, lostLists: readonly string[]): readonly ZooKeeperOperation[] {
  if (lostLists.length === 0) return []
  const plan = new ZnodePlan(found)
  plan.put(paths.loss, lossText(lostLists, found.get(paths.loss)))
  return plan.finish().map(operationOf)
}

/** The metadata at the stored position, if this node knows it without the znodes. */
function knownRecords({ endOffset, epoch }: StoredLog, held: HeldMetadata): readonly MetadataRecord[] | null {
  if (endOffset === 0) return []
  const image = held.offset === endOffset && held.epoch === epoch ? held.image() : null
  return image === null || image.inTransaction ? null : [...image.toRecords()]
}

/** A position that no node has seen. The clock keeps the offsets rising if the position is lost again after all nodes have restarted. */
function skipOffsets(stored: StoredLog | null, held: HeldMetadata, epoch: Epoch, now: Timestamp): StoredLog {
  const endOffset = stored === null ? Math.max(held.offset + lostOffsetGap, Math.ceil(now)) : stored.endOffset + 1
  return { journal: 0, ...stored, endOffset, epoch, timestamp: now }
}

function salvage({ entropy }: LoadPorts, found: ZnodeTree, stored: StoredLog | null, own: ClusterImage | null, start: StoredLog) {
  const { image, tree } = ImageInZnodes.of(own === null || own.inTransaction ? [] : [...own.toRecords()], start.epoch)
  return salvageMetadata({
    found,
    stored,
    endOffset: start.endOffset,
    held: { image, znodes: tree },
    newId: () => entropy.uuid(),
  })
}

/** `expected` was built from records, so it first takes over the details that records do not determine. */
function compareAll(expected: ZnodeTree, found: ZnodeTree, differences: ZnodeDifferences): void {
  for (const [path, text] of found.entries()) {
    const own = expected.get(path)
    if (own === text) continue
    if (own === undefined ? isEmptyParent(path, text) && !isAtOrBelow(path, paths.users) : isSameState(path, own, text))
      expected.put(path, text)
    else differences.compare(expected, path, { text })
  }
  for (const [path] of expected.entries()) if (!found.has(path)) differences.compare(expected, path, { text: null })
}

/** A partition state names the epoch of the controller that last wrote it. */
function isSameState(path: string, one: string, other: string): boolean {
  const withoutEpoch = (text: string) => ifReadable(() => JSON.stringify({ ...parseObject(path, text), controller_epoch: 0 }))
  return isAtOrBelow(path, paths.topics) && path.endsWith('/state') && one !== '' && withoutEpoch(one) === withoutEpoch(other)
}
