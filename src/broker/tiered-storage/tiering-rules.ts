// The decisions about one tiered partition: uploads, total retention and the log start. See docs/internals/tiered-storage.md.
import type { Epoch, Offset, Timestamp } from '../../base/units.ts'
import type { EpochStart } from '../../log/leader-epoch-cache.ts'
import type { LogConfig, SegmentLimits } from '../../log/log-config.ts'
import { type Chain, coveredUntil, type History } from '../../log/remote/chain.ts'
import type { RemoteSegment } from '../../log/remote/object-names.ts'

/** A whole segment of either tier. */
export interface Extent {
  readonly baseOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  readonly sizeBytes: number
  readonly retentionTimestamp: Timestamp
}

export interface StoredLogStart {
  readonly leaderEpoch: Epoch
  readonly offset: Offset
}

export interface LocalSegments {
  readonly closed: readonly (Extent & { readonly recordTimestamp: Timestamp })[]
  /** Includes the active segment. */
  readonly sizeBytes: number
  readonly logStartOffset: Offset
}

type CopyLag = Pick<LogConfig, 'remoteCopyLagMs' | 'remoteCopyLagBytes' | 'remoteUploadMaxDelayMs'>

/** The closed segments that the chain lacks and that the copy lag no longer holds back, oldest first. */
export function dueUploads(local: LocalSegments, chain: Chain, config: CopyLag, now: Timestamp): Extent[] {
  const { remoteCopyLagMs, remoteCopyLagBytes, remoteUploadMaxDelayMs } = config
  const hasLag = remoteUploadMaxDelayMs < 0 && (remoteCopyLagMs >= 0 || remoteCopyLagBytes >= 0)
  const due: Extent[] = []
  let laterBytes = local.sizeBytes
  let covered = local.logStartOffset
  for (const segment of local.closed) {
    laterBytes -= segment.sizeBytes
    covered = coveredUntil(chain, Math.max(segment.baseOffset, covered))
    if (covered >= segment.endOffset) continue
    const ageMs = now - segment.recordTimestamp
    if (hasLag && !reaches(ageMs, remoteCopyLagMs) && !reaches(laterBytes, remoteCopyLagBytes)) break
    due.push(segment)
  }
  return due
}

function reaches(value: number, limit: number): boolean {
  return limit >= 0 && value >= limit
}

/** The log start that total retention allows. The extents of both tiers may overlap, and be in any order. */
export function retainedFrom(
  extents: readonly Extent[],
  { logStartOffset, highWatermark }: { readonly logStartOffset: Offset; readonly highWatermark: Offset },
  { retentionMs, retentionBytes }: SegmentLimits,
  now: Timestamp,
): Offset {
  const sorted = extents.toSorted((a, b) => a.endOffset - b.endOffset || b.baseOffset - a.baseOffset)
  let start = retentionBytes < 0 ? logStartOffset : Math.max(logStartOffset, startOfNewestBytes(sorted, retentionBytes, highWatermark))
  if (retentionMs < 0) return start
  for (const { endOffset, retentionTimestamp } of sorted.sort((a, b) => a.baseOffset - b.baseOffset || a.endOffset - b.endOffset)) {
    if (endOffset <= start) continue
    if (endOffset > highWatermark || now - retentionTimestamp <= retentionMs) break
    start = endOffset
  }
  return start
}

/** Counts only segments that do not overlap, so it never overestimates the retained bytes (TS-4, KAFKA-20732). */
function startOfNewestBytes(byEndOffset: readonly Extent[], bytesMin: number, highWatermark: Offset): Offset {
  let start = Infinity
  let bytes = 0
  for (const { baseOffset, endOffset, sizeBytes } of byEndOffset.toReversed()) {
    if (endOffset > start) continue
    start = baseOffset
    bytes += sizeBytes
    if (bytes >= bytesMin && start <= highWatermark) return start
  }
  return 0
}

/** The log start that the bucket implies for a history. After an unclean election, an earlier leader's log start spares the new records. */
export function impliedLogStart(stored: readonly StoredLogStart[], { epochs, logEndOffset }: History): Offset {
  const endOf = (leaderEpoch: Epoch): Offset => epochs.find(({ epoch }) => epoch > leaderEpoch)?.startOffset ?? logEndOffset
  return stored.reduce((start, it) => Math.max(start, Math.min(it.offset, endOf(it.leaderEpoch))), 0)
}

/** The first of a log's epochs that starts below the end of a segment of an earlier epoch. */
export function divergingEpoch(segments: readonly RemoteSegment[], epochs: readonly EpochStart[]): EpochStart | undefined {
  const endByEpoch = new Map<Epoch, Offset>()
  for (const { lastEpoch, endOffset } of segments) endByEpoch.set(lastEpoch, Math.max(endOffset, endByEpoch.get(lastEpoch) ?? 0))
  const ends = [...endByEpoch]
  return epochs.find((own) => ends.some(([epoch, endOffset]) => epoch < own.epoch && endOffset > own.startOffset))
}

/** Whether both lists give each offset below `endOffset` the same leader epoch, as far as both know it. */
export function haveSameEpochs(ours: readonly EpochStart[], theirs: readonly EpochStart[], endOffset: Offset): boolean {
  return [...ours, ...theirs].every(({ startOffset }) => {
    const [our, their] = [ours, theirs].map((epochs) => epochs.findLast((it) => it.startOffset <= startOffset)?.epoch)
    return startOffset >= endOffset || our === undefined || their === undefined || our === their
  })
}
