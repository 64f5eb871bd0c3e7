// Brings the log of an uncleanly elected leader up to the end of the bucket before it serves requests (decision 0132).
// The partition stays RECOVERING until the last step, so the next leader repeats the steps after a crash.
import { StoreError } from '../../base/object-store.ts'
import { type Epoch, type Millis, NO_EPOCH, type Offset } from '../../base/units.ts'
import type { LogPrefix } from '../../log/log-prefix.ts'
import { chainOf, copiesAt, type History } from '../../log/remote/chain.ts'
import { decidingElection, hasWholeSegment, loadElection, newestFirst, storeElection } from '../../log/remote/elections.ts'
import { manifestKey, parseObjectKey, type RemoteSegment } from '../../log/remote/object-names.ts'
import { corruptRangeOf, readBack } from '../../log/remote/read-back.ts'
import { loadIndexes, loadManifest, loadProducerSnapshot } from '../../log/remote/segment-objects.ts'
import { abortMarkers } from '../../log/seal.ts'
import type { TieredReplica } from './context.ts'
import { type FolderContents, isDamage } from './partition-listing.ts'
import { impliedLogStart } from './tiering-rules.ts'
import { tiersOf } from '../replicas/features/replica-features.ts'

/** The partition is unavailable during the check. Local records that remain unchecked are set aside. */
const readBackMsMax: Millis = 30_000

/** Does nothing unless the replica waits for the bucket. Rejects with StoreError, DiskError, CorruptLogError. */
export async function recoverLeader(tiered: TieredReplica): Promise<void> {
  const { hosted, listing, context } = tiered
  const { log } = hosted
  const { leaderEpoch } = hosted.replica
  const isWanted = (): boolean =>
    tiered.isActive && tiersOf(hosted).awaitsBucket && hosted.replica.leaderEpoch === leaderEpoch && hosted.log === log
  const steps = [
    () => context.owner.ensureClaimsAdopted(),
    () => listing.refresh(),
    () => continueFromBucket(tiered, isWanted),
    () => completeTransactions(tiered, isWanted),
    // A leader that drops nothing, or may not write yet, stores its election in the background.
    async () => (context.owner.mayWrite && dropsUploadedRecords(tiered) ? recordElection(tiered, leaderEpoch) : undefined),
  ]
  for (const step of steps) if (isWanted()) await context.maintenance.run(async () => (isWanted() ? step() : undefined))
  // Uploaded records were committed, even if the ISR is now too small to advance the high watermark.
  if (isWanted()) context.replicas.resumeLeader(hosted, listing.chain.at(-1)?.endOffset ?? 0)
}

/** Stores the last unclean election, even if it seems to drop nothing: an upload of the deposed leader may still arrive. */
export async function maybeRecordElection(tiered: TieredReplica): Promise<void> {
  const epoch = unstoredElection(tiered)
  if (epoch === null || !tiered.isReadyLeader) return
  await tiered.context.maintenance.run(async () => (tiered.isReadyLeader ? recordElection(tiered, epoch) : undefined))
}

/** The epoch of the last unclean election, if this leader still has to store it. */
export function unstoredElection({ hosted, listing, context }: TieredReplica): Epoch | null {
  if (!(hosted.isLeader || tiersOf(hosted).awaitsBucket) || !hosted.extension.hasOwnEpochs) return null
  const { elections, lostHistories } = listing.contents
  const uncleanEpoch = context.replicas.image.partition(hosted.topicId, hosted.partition)?.uncleanEpoch ?? NO_EPOCH
  const epoch = Math.max(uncleanEpoch, lostHistories.at(-1)?.beforeEpoch ?? NO_EPOCH)
  return epoch > (elections.at(-1)?.leaderEpoch ?? NO_EPOCH) && epoch <= hosted.replica.leaderEpoch ? epoch : null
}

export function recoveryProblem({ hosted, context }: TieredReplica, failure: string | undefined): string | null {
  if (!tiersOf(hosted).awaitsBucket) return null
  return (
    `${hosted.name} is unavailable after an unclean election until its leader has read ${context.store.url}, which may have later records` +
    `${failure === undefined ? '' : ` (${failure})`}. Repair the store. To continue without those records and reuse their offsets, run ` +
    `"odradek topic alter ${hosted.topic} -c odradek.remote.recovery.enable=false"`
  )
}

/** Newest first. A manifest's name proves that its offsets were committed, even if the segment's other objects are damaged. */
function committedSegments({ segments, orphans }: FolderContents): RemoteSegment[] {
  const incomplete = orphans.map((it) => parseObjectKey(it.key)).flatMap((it) => (it?.kind === 'manifest' ? it.segment : []))
  return [...segments, ...incomplete].sort(newestFirst)
}

/** Reads the first intact copy of the end of `segment`. A repair leaves the damaged copy beside the new one. */
async function readAnyCopy<T>(
  segment: RemoteSegment,
  copies: readonly RemoteSegment[],
  read: (copy: RemoteSegment) => Promise<T>,
): Promise<T> {
  let cause = `an object that belongs to ${manifestKey(segment)} is missing or has the wrong size`
  for (const copy of copies) {
    try {
      return await read(copy)
    } catch (error) {
      if (!isDamage(error)) throw error
      cause = error.message
    }
  }
  throw new StoreError('corrupt', `the last segment, with offsets ${segment.startOffset} to ${segment.endOffset - 1}, is damaged: ${cause}`)
}

function dropsUploadedRecords({ hosted: { log }, listing }: TieredReplica): boolean {
  const [newest] = committedSegments(listing.contents)
  return newest !== undefined && newest.endOffset > log.logStartOffset && !hasWholeSegment(log, newest)
}

async function recordElection({ hosted, listing, context }: TieredReplica, uncleanEpoch: Epoch): Promise<void> {
  const election = { folder: listing.folder, leaderEpoch: hosted.replica.leaderEpoch }
  await storeElection(context.store, election, hosted.log, uncleanEpoch)
  listing.update({ elections: [...listing.contents.elections, election] })
}

async function continueFromBucket(tiered: TieredReplica, isWanted: () => boolean): Promise<void> {
  const { hosted, listing, context } = tiered
  const { log, directory } = hosted
  const { logEndOffset } = log
  const prefix = await findMissingPrefix(tiered)
  if (prefix === null || !isWanted()) return
  const { logStartOffset, endOffset, epochs } = prefix
  const history = { epochs, logStartOffset, logEndOffset: endOffset }
  // Another history may delete the uploaded copies at any time.
  const hasRival = listing.hasConflict || (await context.owner.hasRival())
  const keepFrom = hasRival ? log.localLogStartOffset : await storedUntil(tiered, history)
  if (!isWanted()) return
  const restart = (): void => (logStartOffset < endOffset ? hosted.restartAfter(prefix) : hosted.truncateFullyAndStartAt(endOffset))
  if (keepFrom >= logEndOffset) restart()
  else if (!(await directory.setAside.addSuffix(log, keepFrom, isWanted, restart))) return continueFromBucket(tiered, isWanted)
  const message =
    `${hosted.name}: continuing from remote storage at offset ${endOffset} after an unclean election; the local log ended at offset ` +
    `${logEndOffset}. Records that were not uploaded are missing.`
  context.ports.log.write('warn', 'remote-log-recovered', message)
  // The new epochs decide which manifests the chain needs.
  await listing.refresh()
}

/** The end of the local records that the history has deleted, or that have an intact copy in the store. */
async function storedUntil({ hosted: { log }, listing, context: { store, ports } }: TieredReplica, history: History): Promise<Offset> {
  const deadline = ports.clock.mono() + readBackMsMax
  const logEndOffset = commonEnd(log, history)
  let offset = Math.max(log.localLogStartOffset, Math.min(history.logStartOffset, logEndOffset))
  try {
    for (const link of chainOf(listing.contents.segments, {
      epochs: history.epochs,
      logStartOffset: offset,
      logEndOffset: history.logEndOffset,
    })) {
      if (offset >= logEndOffset || link.startOffset > offset || ports.clock.mono() > deadline) break
      const range = { startOffset: offset, endOffset: Math.min(link.endOffset, logEndOffset) }
      if ((await corruptRangeOf(readBack(store, ports.clock, link.segment, await loadIndexes(store, link.segment), range))) !== null) break
      offset = range.endOffset
    }
  } catch (error) {
    if (!isDamage(error)) throw error
  }
  return offset
}

/** The state at the end of the bucket. Null if the log has those records, or belongs to a later history. Empty if all have expired. */
async function findMissingPrefix({ hosted: { log, replica }, listing, context: { store } }: TieredReplica): Promise<LogPrefix | null> {
  const isEarlier = (it: { readonly leaderEpoch: Epoch }): boolean => it.leaderEpoch <= replica.leaderEpoch
  const { elections, lostHistories } = listing.contents
  const segments = committedSegments(listing.contents).filter((it) => it.uploaderEpoch <= replica.leaderEpoch)
  const logStarts = listing.contents.logStarts.filter(isEarlier)
  // A complete log must not depend on the content of any object.
  const hasNewest = segments[0] === undefined || hasWholeSegment(log, segments[0])
  if (hasNewest && logStarts.every((it) => it.offset <= log.logEndOffset)) return null
  const election = decidingElection(segments[0], elections.filter(isEarlier), lostHistories)
  if (election === 'unknown') return null
  const elected = election === null ? null : await loadElection(store, election)
  const last = segments.find((it) => elected === null || hasWholeSegment(elected, it))
  const ownEpochs = log.epochs.filter((it) => it.startOffset < log.logEndOffset)
  const isMissing = (it: RemoteSegment): boolean =>
    it.endOffset > log.logStartOffset &&
    !hasWholeSegment(log, it) &&
    (ownEpochs.at(-1)?.epoch ?? NO_EPOCH) < (election?.leaderEpoch ?? it.lastEpoch + 1)
  const isExpired = (it: RemoteSegment): boolean =>
    logStarts.some(({ leaderEpoch, offset }) => leaderEpoch >= it.lastEpoch && offset >= it.endOffset)
  const copies = listing.contents.segments.filter((it) => it.endOffset === last?.endOffset && it.lastEpoch === last.lastEpoch)
  const isNeeded = last !== undefined && isMissing(last) && (copies.length > 0 || !isExpired(last))
  const manifest = isNeeded ? await readAnyCopy(last, copies, (it) => loadManifest(store, it)) : null
  const startIn = (epochs: History['epochs']): Offset => impliedLogStart(logStarts, { epochs, logStartOffset: 0, logEndOffset: Infinity })
  const storedStart = Math.min(startIn(manifest?.epochs ?? ownEpochs), startIn(elected?.epochs ?? []))
  if (last === undefined || manifest === null || storedStart >= last.endOffset) {
    if (storedStart <= log.logEndOffset) return null
    return { logStartOffset: storedStart, endOffset: storedStart, epochs: [], producerSnapshot: Buffer.alloc(0) }
  }
  const { epochs } = manifest
  const startAtUpload = segments.findLast((it) => it.lastEpoch === NO_EPOCH)?.startOffset ?? epochs[0]?.startOffset ?? 0
  const ownStart = Math.min(log.logStartOffset, commonEnd(log, { epochs, logStartOffset: 0, logEndOffset: last.endOffset }))
  return {
    logStartOffset: Math.max(storedStart, startAtUpload, ownStart),
    endOffset: last.endOffset,
    epochs,
    producerSnapshot: await readAnyCopy(last, copies, async (it) => loadProducerSnapshot(store, it, await loadManifest(store, it))),
  }
}

/** The offset up to which two logs are known to be equal (KIP-101). */
function commonEnd(one: History, other: History): Offset {
  const shared = one.epochs.findLast(({ epoch }) => other.epochs.some((it) => it.epoch === epoch))
  if (shared === undefined) return 0
  return Math.min(...[one, other].map((log) => log.epochs.find((it) => it.epoch > shared.epoch)?.startOffset ?? log.logEndOffset))
}

/**
 * A transaction in an uploaded segment has ended, and the segment's indexes have its outcome. If its marker was lost, no coordinator
 * sends it again, and the transaction would block `read_committed` consumers and uploads for ever.
 */
async function completeTransactions({ hosted, listing, context }: TieredReplica, isWanted: () => boolean): Promise<void> {
  const last = listing.chain.at(-1)
  const open = abortMarkers(hosted.log).filter((it) => it.firstOffset < (last?.endOffset ?? 0))
  if (last === undefined || open.length === 0) return
  const copies = copiesAt(listing.contents.segments, hosted.log, last.endOffset - 1).map((it) => it.segment)
  const indexes = await readAnyCopy(last.segment, copies, (it) => loadIndexes(context.store, it))
  const aborted = indexes.abortedBetween(last.endOffset - 1, last.endOffset)
  if (!isWanted()) return
  for (const marker of open) {
    const committed = !aborted.some((it) => it.producerId === marker.producerId)
    const { log } = context.ports
    const subject = `${hosted.name}: the transaction of producer ${marker.producerId} from offset ${marker.firstOffset}`
    // The report comes first, because no later leader can detect the loss once the marker exists.
    if (committed) {
      const message =
        `${subject} was committed, but may have lost its last records together with its marker. Writing the COMMIT marker at offset ` +
        `${hosted.log.logEndOffset}. Consumers may read only a part of the transaction; check it in the application.`
      log.write('warn', 'remote-transaction-incomplete', message)
    } else log.write('warn', 'remote-log-recovered', `${subject} was aborted. Writing its lost marker again.`)
    tiersOf(hosted).appendLostMarker({ ...marker, committed })
  }
}
