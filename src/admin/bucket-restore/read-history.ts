import type { Offset } from '../../base/units.ts'
import { type ChainLink, chainOf, copiesAt, firstEndingAfter } from '../../log/remote/chain.ts'
import { downloadBytesMax, loadChunks, loadIndexes } from '../../log/remote/segment-objects.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import type { Batches } from '../restore-engine/partition-writer.ts'
import type { Bucket } from './bucket.ts'
import type { Hole, PartitionHistory } from './history.ts'

/** Yields the history from an offset on. Offsets are a hole only if no overlapping segment has a readable copy. */
export async function* readHistory(bucket: Bucket, history: PartitionHistory, start: Offset): AsyncGenerator<Batches | Hole, void> {
  const chain = chainOf(history.segments, history)
  const end = Math.max(history.logEndOffset, history.holes.at(-1)?.to ?? 0)
  for (let from = start; from < end;) {
    const link = chain[firstEndingAfter(chain, from)]
    const isCovered = link !== undefined && link.startOffset <= from
    let unread = isCovered ? yield* readLink(bucket, link, from) : { from, to: link?.startOffset ?? end }
    for (const copy of unread.from === from ? copiesAt(history.segments, history, from) : []) {
      if (copy.segment === link?.segment || unread.from > from) continue
      const rest = yield* readLink(bucket, copy, from)
      if (rest.from > from || rest.to < unread.to) unread = rest
    }
    if (unread.from === from) yield unread
    from = unread.from === from ? unread.to : unread.from
  }
}

/** Stops at the first unreadable offsets, and returns them. That range is empty at the link's end. */
async function* readLink(bucket: Bucket, { segment, endOffset }: ChainLink, start: Offset): AsyncGenerator<Batches, Hole> {
  const indexes = await bucket.read((store) => loadIndexes(store, segment))
  if (indexes === null) return { from: start, to: endOffset }
  for (let from = start; from < endOffset;) {
    const wanted = indexes.chunksFrom(firstEndingAfter(indexes, from), downloadBytesMax)
    if (wanted[0] === undefined) break
    const chunks = await bucket.read((store) => loadChunks(store, segment, wanted))
    if (chunks === null) return { from, to: Math.min(wanted[0].endOffset, endOffset) }
    const piece = batchesBetween(Buffer.concat(chunks), from, endOffset)
    if (piece === null) break
    yield piece
    from = piece.to
  }
  return { from: endOffset, to: endOffset }
}

function batchesBetween(bytes: Buffer, from: Offset, to: Offset): Batches | null {
  const inside = [...batchHeaders(bytes)].filter(({ header }) => from <= header.lastOffset && header.lastOffset < to)
  const last = inside.at(-1)
  if (last === undefined) return null
  return { batches: bytes.subarray(inside[0]?.at, last.at + last.header.sizeBytes), to: last.header.lastOffset + 1 }
}
