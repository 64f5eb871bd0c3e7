// Derives a partition's history from its objects alone. Pure.
import { type Epoch, NO_EPOCH, type Offset, type Timestamp } from '../../base/units.ts'
import { chainOf, type History } from '../../log/remote/chain.ts'
import type { RemoteSegment } from '../../log/remote/object-names.ts'
import { abbreviated } from '../abbreviated.ts'

/** Offsets that the bucket has lost. `to` is exclusive. */
export interface Hole {
  readonly from: Offset
  readonly to: Offset
}

export interface PartitionHistory extends History {
  readonly partition: number
  /** Includes overlapping copies, and those of other histories. */
  readonly segments: readonly RemoteSegment[]
  /** A hole can lie beyond `logEndOffset`, if the newest manifest is corrupt. */
  readonly holes: readonly Hole[]
  /** The leader epochs that began without records which the bucket has. */
  readonly lostEpochs: readonly Epoch[]
  readonly sizeBytes: number
  /** The lowest and the highest of the segments' maximum timestamps. */
  readonly newestTimestamp: Timestamp | null
}

export interface PartitionListing {
  readonly partition: number
  /** The segments that have all their objects. */
  readonly segments: readonly RemoteSegment[]
  readonly logStarts: readonly { readonly leaderEpoch: Epoch; readonly offset: Offset }[]
  readonly lostEpochs: readonly Epoch[]
  /** From the name of the newest manifest. */
  readonly listedEndOffset: Offset
}

/** `newest` comes from the newest readable manifest, or from a later election. */
export function historyOf(listing: PartitionListing, newest: History): PartitionHistory {
  const { partition, segments, lostEpochs, listedEndOffset } = listing
  const logStartOffset = logStartOf(listing, newest)
  const history = { epochs: newest.epochs, logStartOffset, logEndOffset: Math.max(logStartOffset, newest.logEndOffset) }
  const chain = chainOf(segments, history)
  const holes = [...chain.map((it) => it.startOffset), listedEndOffset]
    .map((to, at) => ({ from: chain[at - 1]?.endOffset ?? logStartOffset, to }))
    .filter((it) => it.from < it.to)
  const times = chain
    .map((it) => Number(it.segment.maxTimestamp))
    .filter((it) => it >= 0)
    .sort((a, b) => a - b)
  const sizeBytes = chain.reduce((sum, it) => sum + it.sizeBytes, 0)
  return {
    partition,
    ...history,
    segments,
    lostEpochs,
    holes,
    sizeBytes,
    newestTimestamp: times.at(-1) ?? null,
  }
}

function logStartOf({ segments, logStarts }: PartitionListing, { epochs }: History): Offset {
  // A leader cannot have deleted the records of a later epoch.
  const starts = logStarts
    .toSorted((a, b) => a.leaderEpoch - b.leaderEpoch || a.offset - b.offset)
    .map(({ leaderEpoch, offset }) => Math.min(offset, epochs.find((it) => it.epoch > leaderEpoch)?.startOffset ?? Infinity))
  const firstStored = segments.reduce((min, it) => Math.min(min, it.startOffset), Infinity)
  const atUpload = segments.some((it) => it.lastEpoch === NO_EPOCH) ? firstStored : (epochs[0]?.startOffset ?? 0)
  // The latest leader decides, but the segments that an earlier one deleted are no hole.
  return starts.reduce((max, it) => Math.max(max, Math.min(it, firstStored)), Math.max(atUpload, starts.at(-1) ?? 0))
}

/** Whether the history continues a log. The markers in a hole have the epoch before it, so the log may end in one. */
export function isPrefixOf({ epochs, logEndOffset, holes }: PartitionHistory, log: { logEndOffset: Offset; lastEpoch: Epoch }): boolean {
  const last = log.logEndOffset - 1
  if (holes.some((it) => it.from <= last && last < it.to)) return true
  return last < logEndOffset && epochs.findLast((it) => it.startOffset <= last)?.epoch === log.lastEpoch
}

export function holesText(partitions: readonly Pick<PartitionHistory, 'partition' | 'holes'>[]): string {
  return abbreviated(
    partitions.flatMap(({ partition, holes }) => holes.map((it) => `${it.from} to ${it.to - 1} of partition ${partition}`)),
  )
}
