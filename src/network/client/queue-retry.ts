// The offsets that `queue retry` commits. Tools and brokers both read them, to count the dead jobs.
import { clipped, complement, type OffsetRange } from '../../base/offset-ranges.ts'
import type { Epoch, Offset } from '../../base/units.ts'
import { handledIn } from '../../protocol/queues/handled-letters.ts'
import type { ReadEpoch } from './read-epochs.ts'

/** The dead letters of a partition are its records from `offset` on, except for those in `handled`. */
export interface RetryProgress {
  readonly offset: Offset
  /** Ascending and disjoint. */
  readonly handled: readonly OffsetRange[]
}

export interface VerifiedProgress extends RetryProgress {
  /** The end of the handled letters, with the epochs that identify them. Null if the log has none of them. */
  readonly retried: { readonly offset: Offset; readonly epochs: readonly ReadEpoch[] } | null
}

/** Returns null if the log lacks the epoch. */
type EpochEnd = (epoch: Epoch) => Offset | null | Promise<Offset | null>

/** The ranges can overlap, and have any order. */
export function progressFrom(start: Offset, handled: readonly OffsetRange[]): RetryProgress {
  const dead = complement(handled, start, Infinity)
  const offset = dead[0]?.firstOffset ?? start
  return { offset, handled: complement(dead, offset, Infinity) }
}

/** Unites the commits of both retry groups, as far as the log still has their records. Either commit can be the later one. */
export async function verifiedProgress(
  commits: readonly { readonly offset: Offset; readonly metadata: string }[],
  { logStartOffset, endOffset }: { readonly logStartOffset: Offset; readonly endOffset: Offset },
  endOf: EpochEnd,
): Promise<VerifiedProgress> {
  const handled: OffsetRange[] = []
  let retried: VerifiedProgress['retried'] = null
  for (const { offset, metadata } of commits) {
    const [ranges, epochs] = [handledIn(metadata), epochsIn(metadata)]
    const committedEnd = Math.max(offset, (ranges.at(-1)?.lastOffset ?? -1) + 1)
    if (committedEnd <= logStartOffset) continue
    const end = await commonEnd(committedEnd, epochs, endOf)
    // An offset beyond the end belongs to records that the log has lost, and must not hide their successors.
    if (end > endOffset) continue
    handled.push(...clipped([{ firstOffset: 0, lastOffset: offset - 1 }, ...ranges], 0, end))
    if (end > (retried?.offset ?? logStartOffset)) retried = { offset: end, epochs }
  }
  return { ...progressFrom(logStartOffset, handled), retried }
}

function epochsIn(metadata: string): ReadEpoch[] {
  return [...metadata.matchAll(/epoch (\d{1,9}) from (\d+)/g)].map(([, epoch, offset]) => ({
    epoch: Number(epoch),
    offset: Number(offset),
  }))
}

/** The offset up to which the log still is the one that the retry read (KIP-279). It is 0 if the two have no known epoch in common. */
export async function commonEnd(committed: Offset, epochs: readonly ReadEpoch[], endOf: EpochEnd): Promise<Offset> {
  if (epochs.length === 0) return committed
  let readEnd = committed
  for (const { epoch, offset } of epochs.toReversed()) {
    const end = await endOf(epoch)
    if (end !== null) return Math.min(readEnd, end)
    readEnd = Math.min(readEnd, offset)
  }
  return 0
}
