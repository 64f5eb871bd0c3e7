// Deletes the local segments that breach local retention, once a download has shown that the bucket has the same bytes (TS-2).
import { StoreError } from '../../base/object-store.ts'
import type { Millis, Offset } from '../../base/units.ts'
import { CorruptLogError } from '../../log/outcomes.ts'
import { type ChainLink, coveredUntil, firstEndingAfter, linkAt } from '../../log/remote/chain.ts'
import type { OffsetRange } from '../../log/remote/damage.ts'
import { dataKey, manifestKey } from '../../log/remote/object-names.ts'
import { readBack } from '../../log/remote/read-back.ts'
import { SegmentComparison } from '../../log/remote/segment-comparison.ts'
import { loadManifest, verifyIndexes } from '../../log/remote/segment-objects.ts'
import type { ClosedSegment } from '../../log/segment-export.ts'
import type { TieredReplica } from './context.ts'
import { isDamage } from './partition-listing.ts'
import type { RetentionDelay } from './retention-delay.ts'
import { haveSameEpochs } from './tiering-rules.ts'

/** A listing starts this many segments early, because a new leader's first segment may start before the known ones. */
const lookBackSegments = 8
/** After this time the compared segments are deleted, so that the result is recent and the partition's other jobs run. */
const roundMs: Millis = 1_000

/** Returns true if more segments can be deleted at once. */
export async function deleteLocalSegments(tiered: TieredReplica, delay: RetentionDelay): Promise<boolean> {
  const { hosted, damage, context } = tiered
  const { log, replica } = hosted
  const from = Math.max(log.localLogStartOffset, log.logStartOffset)
  const expiredUntil = Math.max(log.logStartOffset, Math.min(log.localRetentionOffset(context.ports.clock.wall()), replica.highWatermark))
  const boundaryBelow = (limit: Offset): Offset => log.closedSegments().findLast((it) => it.endOffset <= limit)?.endOffset ?? 0
  const deletableUntil = (): Offset => boundaryBelow(Math.min(delay.limit(expiredUntil), coveredUntil(damage.view.intactChain, from)))
  // A follower learns of uploads only from a listing.
  if ((hosted.isLeader ? deletableUntil() : boundaryBelow(expiredUntil)) === 0) return false

  const isUnchanged = watchHistory(tiered)
  await context.maintenance.run(() => listAround(tiered, from))
  const until = isUnchanged() ? deletableUntil() : 0
  if (until === 0) return false
  const verified = await context.comparisons.run(() => verifyUntil(tiered, until, isUnchanged))
  const count = isUnchanged() ? await log.deleteLocalSegmentsBelow(Math.min(verified, delay.limit(expiredUntil))) : 0
  if (count === 0) return false
  context.ports.log.write(
    'info',
    'remote-local-segments-deleted',
    `${hosted.name}: deleted ${count} segments due to local retention; the local log start offset is now ${log.localLogStartOffset}`,
  )
  return verified < until
}

/** The function returns false after an election, a truncation or a rebuild, which invalidate a comparison. */
export function watchHistory(tiered: TieredReplica): () => boolean {
  const { log, replica } = tiered.hosted
  const { leaderEpoch } = replica
  const epochs = JSON.stringify(log.epochs)
  return () => tiered.isActive && tiered.hosted.log === log && replica.leaderEpoch === leaderEpoch && JSON.stringify(log.epochs) === epochs
}

async function listAround({ listing }: TieredReplica, offset: Offset): Promise<void> {
  const early = listing.chain[firstEndingAfter(listing.chain, offset) - lookBackSegments]?.segment.startOffset ?? 0
  const from = Math.min(early, listing.contents.segments.find((it) => it.endOffset > offset)?.startOffset ?? early)
  await listing.refresh(from)
  const hasHole = coveredUntil(listing.chain, offset) < (listing.chain.at(-1)?.endOffset ?? 0)
  if (from > 0 && hasHole) await listing.refresh()
}

/** Returns the end of the local segments that are equal in the store, or lie below the log start. */
async function verifyUntil(tiered: TieredReplica, until: Offset, isUnchanged: () => boolean): Promise<Offset> {
  const { clock } = tiered.context.ports
  const endsAt = clock.mono() + roundMs
  let verified = 0
  for (const local of isUnchanged() ? tiered.hosted.log.closedSegments() : []) {
    try {
      if (local.endOffset > until || !(await isStored(tiered, local, local.baseOffset, isUnchanged))) break
    } catch (error) {
      // Otherwise the next round starts with this segment, and reports its failure.
      if (verified === 0 || !(error instanceof StoreError || error instanceof CorruptLogError)) throw error
      break
    }
    verified = local.endOffset
    if (clock.mono() >= endsAt) break
  }
  return verified
}

/** Whether the store has the segment's retained records at and above `from`. */
export async function isStored(tiered: TieredReplica, local: ClosedSegment, from: Offset, isUnchanged: () => boolean): Promise<boolean> {
  const { hosted, listing, damage, context } = tiered
  const comparison = new SegmentComparison(hosted.log.exportSegment(local.baseOffset), context.ports.clock)
  for (let startOffset = Math.max(from, local.baseOffset, hosted.log.logStartOffset); startOffset < local.endOffset;) {
    const link = linkAt(damage.view.intactChain, startOffset)
    if (link === undefined || listing.hasConflict || !isUnchanged()) return false
    const endOffset = Math.min(link.endOffset, local.endOffset)
    try {
      if (!(await matchesLocalLog(tiered, link, { startOffset, endOffset }, comparison))) {
        if (!isUnchanged()) return false
        listing.markForeign(link.segment)
        context.warn(hosted, `Another cluster with the same cluster id wrote ${manifestKey(link.segment)}`)
        return false
      }
    } catch (error) {
      if (isDamage(error)) await damage.check(link.segment)
      throw error
    }
    startOffset = endOffset
  }
  const corruption = `The local segment at offset ${local.baseOffset} is corrupt`
  if (!comparison.isConclusive) throw new CorruptLogError(hosted.name, 0, local.baseOffset, `${corruption}, and cannot be compared`)
  if (comparison.hasLocalCorruption) context.warn(hosted, `${corruption}. Its remote copy is intact; check the disk`)
  return true
}

/** A copy of this cluster uses the same leader epochs for other records. */
async function matchesLocalLog(
  tiered: TieredReplica,
  link: ChainLink,
  range: OffsetRange,
  comparison: SegmentComparison,
): Promise<boolean> {
  const { store, ports } = tiered.context
  const { segment } = link
  const epochs = [...tiered.hosted.log.epochs]
  const manifest = await loadManifest(store, segment)
  const indexes = await verifyIndexes(store, segment, manifest)
  for await (const { bytes, startOffset, endOffset } of readBack(store, ports.clock, segment, indexes, range)) {
    if (bytes === null) throw new StoreError('corrupt', `${dataKey(segment)} is corrupt at offset ${startOffset}`)
    if (!(await comparison.matches(bytes, endOffset, range))) return false
  }
  return haveSameEpochs(epochs, manifest.epochs, link.endOffset)
}
