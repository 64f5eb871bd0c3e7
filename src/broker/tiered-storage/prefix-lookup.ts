import { type ObjectStore, StoreError } from '../../base/object-store.ts'
import { NO_EPOCH, type Offset } from '../../base/units.ts'
import type { EpochStart } from '../../log/leader-epoch-cache.ts'
import type { LogPrefix } from '../../log/log-prefix.ts'
import type { RemoteSegment } from '../../log/remote/object-names.ts'
import { loadManifest, loadProducerSnapshot } from '../../log/remote/segment-objects.ts'
import type { LeaderLog } from '../replicas/fetchers/leader-offsets.ts'

export interface PrefixLookup {
  readonly store: ObjectStore
  readonly leader: LeaderLog
  /** The follower skips the uploaded segments that the leader still has locally (KIP-1023). */
  readonly startsAtLastTieredOffset: boolean
  /** Lists the partition's committed segments of all histories. Rejects with StoreError. */
  listSegments(): Promise<Iterable<RemoteSegment>>
}

/**
 * Loads the leader epochs and the producer state at the end of a remote segment that reaches the leader's local log (TS-6). If the
 * preferred segment is unreadable, another one serves. Resolves with the reason if none does. Rejects with StoreError.
 */
export async function lookUpPrefix(lookup: PrefixLookup): Promise<LogPrefix | string> {
  const { store, leader } = lookup
  const [logStartOffset, localStart, pendingUpload] = await Promise.all([
    leader.offset('earliest'),
    leader.offset('earliestLocal'),
    leader.offset('earliestPendingUpload'),
  ])
  if (logStartOffset === null || localStart === null) return 'the leader did not return its offsets'
  if (localStart <= logStartOffset) return 'the leader no longer has remote records'
  const uploadedUntil = Math.max(localStart, pendingUpload ?? localStart)
  const targets = lookup.startsAtLastTieredOffset ? [uploadedUntil, localStart] : [localStart, uploadedUntil]
  const segments = [...(await lookup.listSegments())]
  let reason = `no remote segment of the leader's history reaches its local log start offset ${localStart}`
  for (const segment of new Set(targets.flatMap((offset) => segmentsReaching(segments, offset)))) {
    if (!(await isInHistory(segment, leader))) continue
    try {
      const manifest = await loadManifest(store, segment)
      const producerSnapshot = await loadProducerSnapshot(store, segment, manifest)
      const epochs = await extendEpochs(manifest.epochs, logStartOffset, leader)
      if (epochs === null) return `the leader did not return its epochs from offset ${logStartOffset}`
      return { logStartOffset, endOffset: segment.endOffset, epochs, producerSnapshot }
    } catch (error) {
      if (!(error instanceof StoreError)) throw error
      reason = error.message
    }
  }
  return reason
}

/**
 * A manifest's epochs begin at its uploader's log start, and a later leader may have a lower one. That leader supplies the epochs in
 * between. Null if a request fails, or if its log start moves meanwhile.
 */
async function extendEpochs(
  stored: readonly EpochStart[],
  logStartOffset: Offset,
  leader: LeaderLog,
): Promise<readonly EpochStart[] | null> {
  const [first, ...epochs] = stored
  if (first === undefined || first.startOffset <= logStartOffset) return stored
  for (let { epoch } = first, known = Infinity; known > logStartOffset;) {
    // An epoch starts where the previous one ends.
    const previous = epoch === 0 ? { epoch: NO_EPOCH, endOffset: logStartOffset } : await leader.endOffsetForEpoch(epoch - 1)
    if (previous === null) return null
    // The leader's oldest records have no epoch.
    if (previous.endOffset >= known) break
    known = previous.endOffset
    epochs.unshift({ epoch, startOffset: known })
    epoch = previous.epoch
  }
  return (await leader.offset('earliest')) === logStartOffset ? epochs : null
}

/** Replicas roll at different offsets, so a segment of an earlier leader may end after `offset`. The nearest end comes first. */
function segmentsReaching(segments: readonly RemoteSegment[], offset: Offset): RemoteSegment[] {
  return segments.filter((it) => it.startOffset <= offset && offset <= it.endOffset).sort((a, b) => a.endOffset - b.endOffset)
}

/** Two logs that have the same epoch at an offset are equal up to that offset. */
async function isInHistory({ lastEpoch, endOffset }: RemoteSegment, leader: LeaderLog): Promise<boolean> {
  if (lastEpoch === NO_EPOCH) return true
  const end = await leader.endOffsetForEpoch(lastEpoch)
  return end?.epoch === lastEpoch && end.endOffset >= endOffset
}
