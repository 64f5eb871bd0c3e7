// Deletes the local segments that breach local retention, once the bucket provably has their records (TS-2).
import type { Offset, Uuid } from '../../base/units.ts'
import { type ChainLink, coveredUntil, firstEndingAfter, linkAt } from '../../log/remote/chain.ts'
import { manifestKey } from '../../log/remote/object-names.ts'
import { loadManifest, verifyIndexes } from '../../log/remote/segment-objects.ts'
import type { TieredReplica } from './context.ts'
import { isDamage } from './partition-listing.ts'
import { haveSameEpochs } from './tiering-rules.ts'

/** A listing starts this many segments early, because a new leader's first segment may start before the known ones. */
const lookBackSegments = 8

export async function deleteLocalSegments(tiered: TieredReplica): Promise<void> {
  const { hosted, listing, context } = tiered
  const { log, replica } = hosted
  const { leaderEpoch } = replica
  const from = Math.max(log.localLogStartOffset, log.logStartOffset)
  const expiredUntil = Math.max(log.logStartOffset, Math.min(log.localRetentionOffset(context.ports.clock.wall()), replica.highWatermark))
  const boundaryBelow = (limit: Offset): Offset => log.closedSegments().findLast((it) => it.endOffset <= limit)?.endOffset ?? 0
  const deletableUntil = (): Offset => boundaryBelow(Math.min(expiredUntil, coveredUntil(listing.chain, from)))
  // A follower learns of uploads only from a listing.
  if ((hosted.isLeader ? deletableUntil() : boundaryBelow(expiredUntil)) === 0) return

  // A truncation or a rebuild during the requests invalidates their results.
  const epochs = JSON.stringify(log.epochs)
  const isUnchanged = (): boolean =>
    tiered.isActive && hosted.log === log && replica.leaderEpoch === leaderEpoch && JSON.stringify(log.epochs) === epochs
  const verified = await context.maintenance.run(async () => {
    await listAround(tiered, from)
    return isUnchanged() ? verifyUntil(tiered, from, deletableUntil()) : 0
  })
  const count = isUnchanged() ? await log.deleteLocalSegmentsBelow(verified) : 0
  if (count === 0) return
  context.ports.log.write(
    'info',
    'remote-local-segments-deleted',
    `${hosted.name}: deleted ${count} segments due to local retention; the local log start offset is now ${log.localLogStartOffset}`,
  )
}

async function listAround({ listing }: TieredReplica, offset: Offset): Promise<void> {
  const early = listing.chain[firstEndingAfter(listing.chain, offset) - lookBackSegments]?.segment.startOffset ?? 0
  const from = Math.min(early, listing.contents.segments.find((it) => it.endOffset > offset)?.startOffset ?? early)
  await listing.refresh(from)
  const hasHole = coveredUntil(listing.chain, offset) < (listing.chain.at(-1)?.endOffset ?? 0)
  if (from > 0 && hasHole) await listing.refresh()
}

/** Reads the manifests and indexes of the range. Returns the first offset that has no intact segment of this replica's history. */
async function verifyUntil(tiered: TieredReplica, from: Offset, until: Offset): Promise<Offset> {
  const { hosted, listing, context } = tiered
  // A follower cannot replace a segment, so it tries the same one again next time, even one that failed while it led.
  const damagedIds = hosted.isLeader ? tiered.damagedIds : new Set<Uuid>()
  let offset = from
  while (offset < until && tiered.isActive && !listing.hasConflict) {
    const link = linkAt(listing.chainWithout(damagedIds), offset)
    if (link === undefined) break
    try {
      if (await matchesLocalLog(tiered, link)) offset = link.endOffset
      else {
        listing.markForeign(link.segment)
        context.warn(hosted, `Another cluster with the same cluster id wrote ${manifestKey(link.segment)}`)
      }
    } catch (error) {
      if (!isDamage(error)) throw error
      damagedIds.add(link.segment.id)
      context.warn(hosted, error.message)
    }
  }
  return Math.min(offset, until)
}

/** A copy of this cluster uses the same leader epochs for other records. */
async function matchesLocalLog({ hosted: { log }, context }: TieredReplica, { segment, endOffset }: ChainLink): Promise<boolean> {
  const epochs = [...log.epochs]
  const local = log.closedSegments().find((it) => it.baseOffset === segment.startOffset && it.endOffset === endOffset)
  // Replicas of a topic that was once compacted differ in size.
  const isComparable = local !== undefined && endOffset === segment.endOffset && log.cleanedOffset === null
  if (isComparable && local.sizeBytes !== segment.sizeBytes && local.maxTimestamp !== segment.maxTimestamp) return false
  const manifest = await loadManifest(context.store, segment)
  await verifyIndexes(context.store, segment, manifest)
  return haveSameEpochs(epochs, manifest.epochs, endOffset)
}
