import { int32At, int64At } from '../../base/big-endian.ts'
import { grouped } from '../../base/grouped.ts'
import {
  attributesAtByte,
  baseOffsetAt,
  controlBit,
  lastOffsetAt,
  lengthAtByte,
  producerIdAtByte,
  recordsLogOverhead,
  transactionalBit,
} from '../../protocol/records/batch-header.ts'
import type { FetchedBatch, OffsetRange } from '../../coordinators/share/partition/types.ts'
import type { CommittedRead } from '../replicas/committed-read.ts'

/** A batch of a read, with its position: bytes [from, to) of `piece`. */
export interface LocatedBatch extends FetchedBatch {
  readonly piece: Buffer
  readonly from: number
  readonly to: number
}

/** The batches of a read, from their headers alone. As in Kafka, markers are delivered, and the client acknowledges them as gaps. */
export function locateBatches(read: CommittedRead): readonly LocatedBatch[] {
  const abortedByProducer = read.aborted === undefined ? null : grouped(read.aborted, (it) => it.producerId)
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

function isTransactionalData(attributes: number): boolean {
  return (attributes & (transactionalBit | controlBit)) === transactionalBit
}

/**
 * The bytes of the batches that overlap the sorted ranges. A buffer of a read is reused as soon as one slice of it is sent, so a piece
 * whose selected batches are not adjacent is copied.
 */
export function bytesOfRanges(batches: readonly LocatedBatch[], ranges: readonly OffsetRange[]): readonly Buffer[] {
  const runs: { readonly piece: Buffer; readonly from: number; to: number }[] = []
  let next = 0
  for (const { firstOffset, lastOffset, piece, from, to } of batches) {
    while ((ranges[next]?.lastOffset ?? Infinity) < firstOffset) next += 1
    if ((ranges[next]?.firstOffset ?? Infinity) > lastOffset) continue
    const last = runs.at(-1)
    if (last?.piece === piece && last.to === from) last.to = to
    else runs.push({ piece, from, to })
  }
  const slices = runs.map(({ piece, from, to }) => piece.subarray(from, to))
  return runs.some((run, at) => runs[at - 1]?.piece === run.piece) ? [Buffer.concat(slices)] : slices
}
