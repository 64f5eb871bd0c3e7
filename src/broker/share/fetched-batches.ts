import { int32At, int64At } from '../../base/big-endian.ts'
import {
  attributesAtByte,
  baseOffsetAt,
  controlBit,
  lastOffsetAt,
  lengthAtByte,
  maxTimestampAtByte,
  producerIdAtByte,
  recordsLogOverhead,
  transactionalBit,
} from '../../protocol/records/batch-header.ts'
import type { BatchTrimmer } from '../../protocol/records/batch-trimmer.ts'
import type { DecompressionBudget } from '../../protocol/records/decompressed-batches.ts'
import type { FetchedBatch, OffsetRange } from '../../coordinators/share/partition/types.ts'
import type { CommittedRead } from '../replicas/committed-read.ts'

/** A batch is trimmed to its acquired records if that leaves out about this many bytes. */
const trimmedBytesMin = 4096

/** A batch of a read, with its position: bytes [from, to) of `piece`. */
export interface LocatedBatch extends FetchedBatch {
  readonly piece: Buffer
  readonly from: number
  readonly to: number
}

/** The batches of a read, from their headers alone. */
export function locateBatches(read: CommittedRead): readonly LocatedBatch[] {
  const abortedByProducer = read.aborted === undefined ? null : Map.groupBy(read.aborted, (it) => it.producerId)
  const batches: LocatedBatch[] = []
  for (const piece of read.records) {
    for (let from = 0, to = 0; from < piece.length; from = to) {
      to = from + recordsLogOverhead + int32At(piece, from + lengthAtByte)
      const firstOffset = baseOffsetAt(piece, from)
      const mayBeAborted = abortedByProducer !== null && isTransactionalData(piece.readInt16BE(from + attributesAtByte))
      const transactions = mayBeAborted ? abortedByProducer.get(int64At(piece, from + producerIdAtByte)) : undefined
      const aborted = transactions?.some((it) => it.firstOffset <= firstOffset && firstOffset <= it.lastOffset) ?? false
      batches.push({ firstOffset, lastOffset: lastOffsetAt(piece, from), aborted, piece, from, to })
    }
  }
  return batches
}

/**
 * Lets the leader archive transaction markers as it does aborted batches. Kafka delivers them, and the client acknowledges them as gaps,
 * so a marker whose consumers crash would become a dead letter, or return without end.
 */
export function withMarkersArchived(batches: readonly LocatedBatch[]): readonly LocatedBatch[] {
  return batches.map((batch) => (isMarker(batch) ? { ...batch, aborted: true } : batch))
}

function isMarker({ piece, from }: LocatedBatch): boolean {
  return (piece.readInt16BE(from + attributesAtByte) & controlBit) !== 0
}

export function isTransactionalData(attributes: number): boolean {
  return (attributes & (transactionalBit | controlBit)) === transactionalBit
}

/** Null for a transaction marker. */
export function maxTimestampOf(batch: LocatedBatch): number | null {
  return isMarker(batch) ? null : Number(batch.piece.readBigInt64BE(batch.from + maxTimestampAtByte))
}

/**
 * The bytes of the batches that overlap the sorted ranges. A buffer of a read is reused as soon as one slice of it is sent, so a piece
 * whose selected batches are not adjacent is copied.
 */
export function bytesOfRanges(
  batches: readonly LocatedBatch[],
  ranges: readonly OffsetRange[],
  trimmer: BatchTrimmer,
  budget: DecompressionBudget,
): readonly Buffer[] {
  const runs: { readonly piece: Buffer; readonly from: number; to: number }[] = []
  let next = 0
  for (const batch of batches) {
    const { firstOffset, lastOffset, piece, from, to } = batch
    while ((ranges[next]?.lastOffset ?? Infinity) < firstOffset) next += 1
    const firstAcquired = ranges[next]?.firstOffset ?? Infinity
    if (firstAcquired > lastOffset) continue
    while ((ranges[next + 1]?.firstOffset ?? Infinity) <= lastOffset) next += 1
    const trimmed = maybeTrim(
      trimmer,
      budget,
      batch,
      Math.max(firstOffset, firstAcquired),
      Math.min(lastOffset, ranges[next]?.lastOffset ?? lastOffset),
    )
    const last = runs.at(-1)
    if (trimmed !== null) runs.push({ piece: trimmed, from: 0, to: trimmed.length })
    else if (last?.piece === piece && last.to === from) last.to = to
    else runs.push({ piece, from, to })
  }
  const slices = runs.map(({ piece, from, to }) => piece.subarray(from, to))
  return new Set(runs.map((run) => run.piece)).size < runs.length ? [Buffer.concat(slices)] : slices
}

/** Members that take a few records at a time would otherwise each receive and parse the whole of a large batch. */
function maybeTrim(
  trimmer: BatchTrimmer,
  budget: DecompressionBudget,
  batch: LocatedBatch,
  firstOffset: number,
  lastOffset: number,
): Buffer | null {
  const { piece, from, to } = batch
  const unused = 1 - (lastOffset - firstOffset + 1) / (batch.lastOffset - batch.firstOffset + 1)
  return unused * (to - from) < trimmedBytesMin ? null : trimmer.trim(piece.subarray(from, to), firstOffset, lastOffset, budget)
}
