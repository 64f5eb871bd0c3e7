// Selects the remote segments that belong to a replica's history. Two logs that share a leader epoch are equal up to the earlier of their two
// ends of that epoch (KIP-101).
import { type Epoch, NO_EPOCH, type Offset } from '../../base/units.ts'
import type { EpochStart } from '../leader-epoch-cache.ts'
import type { RemoteSegment } from './object-names.ts'

export interface History {
  readonly epochs: readonly EpochStart[]
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
}

/** A range of offsets in a segment. */
export interface ChainLink {
  readonly segment: RemoteSegment
  readonly startOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  /** For a part of a segment, an estimate from its share of the offsets. */
  readonly sizeBytes: number
}

/** In offset order and without overlaps. It has a hole where the bucket has one. */
export type Chain = readonly ChainLink[]

/** Covers as many offsets as possible with the fewest segments. The order of `segments` does not matter. */
export function chainOf(segments: Iterable<RemoteSegment>, history: History): Chain {
  const parts = agreeingParts(segments, history).sort((a, b) => a.startOffset - b.startOffset)
  const chain: ChainLink[] = []
  let offset = history.logStartOffset
  let best: ChainLink | null = null
  for (const part of parts) {
    if (best !== null && part.startOffset > offset) {
      chain.push(linkOf(best.segment, offset, best.endOffset))
      offset = best.endOffset
      best = null
    }
    offset = Math.max(offset, part.startOffset)
    if (part.endOffset > offset && (best === null || byPreference(part, best) < 0)) best = part
  }
  if (best !== null) chain.push(linkOf(best.segment, offset, best.endOffset))
  return chain
}

/** Every segment of this history that has the offset, best first. */
export function copiesAt(segments: Iterable<RemoteSegment>, history: History, offset: Offset): ChainLink[] {
  return agreeingParts(segments, history)
    .filter((it) => it.startOffset <= offset && offset < it.endOffset)
    .sort(byPreference)
}

/** The segment ends in another history, and only the epochs in its manifest show whether it starts in this one. */
export function needsEpochs(segment: RemoteSegment, history: History): boolean {
  if (segment.epochs !== undefined || segment.endOffset <= history.logStartOffset || segment.startOffset >= history.logEndOffset)
    return false
  return segment.lastEpoch !== NO_EPOCH && !history.epochs.some(({ epoch }) => epoch === segment.lastEpoch)
}

export function linkAt(chain: Chain, offset: Offset): ChainLink | undefined {
  const link = chain[firstEndingAfter(chain, offset)]
  return link !== undefined && link.startOffset <= offset ? link : undefined
}

/** The first offset at or above `from` that the chain lacks. */
export function coveredUntil(chain: Chain, from: Offset): Offset {
  let offset = from
  for (let at = firstEndingAfter(chain, from); ; at++) {
    const link = chain[at]
    if (link === undefined || link.startOffset > offset) return offset
    offset = link.endOffset
  }
}

/** Binary search in ranges that are in offset order. Returns their count if none ends after the offset. */
export function firstEndingAfter(
  ranges: { readonly length: number; at(index: number): { readonly endOffset: Offset } | undefined },
  offset: Offset,
): number {
  let low = 0
  let high = ranges.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((ranges.at(middle)?.endOffset ?? Infinity) > offset) high = middle
    else low = middle + 1
  }
  return low
}

function byPreference(a: ChainLink, b: ChainLink): number {
  return b.endOffset - a.endOffset || b.segment.uploaderEpoch - a.segment.uploaderEpoch || (a.segment.id < b.segment.id ? -1 : 1)
}

function agreeingParts(segments: Iterable<RemoteSegment>, { epochs, logStartOffset, logEndOffset }: History): ChainLink[] {
  const ownEnds = epochEnds(epochs, logEndOffset)
  const parts: ChainLink[] = []
  for (const segment of segments) {
    const start = Math.max(segment.startOffset, logStartOffset)
    let end = Math.min(segment.endOffset, ownEnds.get(segment.lastEpoch) ?? 0)
    if (segment.epochs !== undefined) {
      for (const [epoch, itsEnd] of epochEnds(segment.epochs, segment.endOffset))
        end = Math.max(end, Math.min(itsEnd, ownEnds.get(epoch) ?? 0))
    }
    if (start < end) parts.push(linkOf(segment, start, end))
  }
  return parts
}

function epochEnds(epochs: readonly EpochStart[], endOffset: Offset): ReadonlyMap<Epoch, Offset> {
  const all = [NO_EPOCH, ...epochs.map(({ epoch }) => epoch)]
  return new Map(all.map((epoch, at) => [epoch, Math.min(epochs[at]?.startOffset ?? endOffset, endOffset)]))
}

function linkOf(segment: RemoteSegment, startOffset: Offset, endOffset: Offset): ChainLink {
  const share = (endOffset - startOffset) / (segment.endOffset - segment.startOffset)
  return { segment, startOffset, endOffset, sizeBytes: Math.floor(segment.sizeBytes * share) }
}
