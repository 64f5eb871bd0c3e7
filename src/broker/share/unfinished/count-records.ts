// Counts the records of a log that a share group has not finished.
import { clipped, complement, offsetCount, type OffsetRange } from '../../../base/offset-ranges.ts'
import { type Clock, DiskError } from '../../../base/ports.ts'
import type { Millis, Offset, Timestamp } from '../../../base/units.ts'
import { RecordState } from '../../../coordinators/share/partition/types.ts'
import type { StateBatch } from '../../../coordinators/share/state/share-state.ts'
import { isOnlyRemote, offsetForTimestamp, readBatch } from '../../../log/both-tiers.ts'
import { CorruptLogError, RemoteTimeoutError, RemoteUnreadableError } from '../../../log/outcomes.ts'
import { apis } from '../../../protocol/apis.ts'
import { type BatchHeader, readBatchHeader } from '../../../protocol/records/batch-header.ts'
import { type CommittedRead, readCommitted } from '../../replicas/committed-read.ts'
import { readForConsumer } from '../../replicas/consumer-read.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'
import { locateBatches } from '../fetched-batches.ts'
import { tiersOf } from '../../replicas/features/replica-features.ts'

export interface CountOptions {
  readonly clock: Clock
  readonly readCommitted: boolean
  /** Beyond this many bytes of the log, every offset counts as a record. */
  readonly bytesMax: number
  /** The delivery delay, and the offset from which to count the records that it holds back. */
  readonly delay?: { readonly ms: Millis; readonly from: Offset }
  /** Gets the base offset of each batch with counted records. */
  readonly onCounted?: (baseOffset: Offset) => void
}

export interface RecordCounts {
  readonly records: number
  /** The records that are within the delivery delay. */
  readonly delayed: number
  /** The timestamp of the batch with the first record. */
  readonly oldestTimestamp: Timestamp | null
  readonly isExact: boolean
}

const readBytes = 64 * 1024
/** The download continues after this time, and the next attempt uses it. */
export const remoteReadMsMax: Millis = 2_000

export function isReadFailure(error: unknown): boolean {
  return [DiskError, CorruptLogError, RemoteTimeoutError, RemoteUnreadableError].some((type) => error instanceof type)
}

/** The offsets from the start offset on that are neither accepted nor archived. The last range has no end. */
export function unfinishedRanges(startOffset: Offset, stateBatches: readonly StateBatch[]): OffsetRange[] {
  const finished = stateBatches.filter((it) => it.deliveryState === RecordState.ACKNOWLEDGED || it.deliveryState === RecordState.ARCHIVED)
  return complement(finished, startOffset, Infinity)
}

/** Leaves out markers, aborted or undecided records and compacted offsets. The ranges are sorted. Rejects as a read of either tier does. */
export async function countRecords(hosted: HostedPartition, ranges: readonly OffsetRange[], options: CountOptions): Promise<RecordCounts> {
  const { clock } = options
  const { ms: delayMs = 0, from: delayedFrom = 0 } = options.delay ?? {}
  const now = clock.wall()
  const end = (ranges.at(-1)?.lastOffset ?? -1) + 1
  const counts = { records: 0, delayed: 0, oldestTimestamp: null as Timestamp | null, isExact: true }
  let rest = ranges
  for (let bytesLeft = options.bytesMax; rest[0] !== undefined && bytesLeft > 0;) {
    const offset = rest[0].firstOffset
    const isRemote = isOnlyRemote(hosted.log, offset)
    const read = await readAt(hosted, offset, end, options)
    if (read === null) break
    // One remote batch gives the timestamp. Further ones are not worth their downloads.
    bytesLeft -= isRemote ? Infinity : Math.max(read.sizeBytes, readBytes)
    const endOffset = read.sizeBytes === 0 ? end : read.endOffset
    const covered = clipped(rest, offset, endOffset)
    for (const batch of locateBatches(read)) {
      const header = readBatchHeader(batch.piece, batch.from)
      const offsets = offsetCount(clipped(covered, batch.firstOffset, batch.lastOffset + 1))
      if (offsets === 0 || header.isControl || batch.aborted || header.recordCount === 0) continue
      if (options.readCommitted && isInOpenTransaction(hosted, header)) continue
      const records = Math.min(offsets, header.recordCount)
      counts.records += records
      options.onCounted?.(batch.firstOffset)
      if (delayMs > 0 && header.maxTimestamp > now - delayMs && batch.firstOffset >= delayedFrom) counts.delayed += records
      if (header.maxTimestamp >= 0) counts.oldestTimestamp ??= header.maxTimestamp
      if (isRemote || isPartlyCompacted(header, offsets)) counts.isExact = false
    }
    rest = clipped(rest, endOffset, end)
  }
  if (rest.length === 0) return counts
  const young =
    delayMs > 0 ? await offsetForTimestamp(tiersOf(hosted), Math.max(0, Math.floor(now - delayMs)), clock.mono() + remoteReadMsMax) : null
  const delayed = counts.delayed + offsetCount(clipped(rest, Math.max(young?.offset ?? end, delayedFrom), end))
  return { ...counts, records: counts.records + offsetCount(rest), delayed, isExact: false }
}

function isInOpenTransaction({ log }: HostedPartition, { isTransactional, producerId, baseOffset }: BatchHeader): boolean {
  const firstOffset = isTransactional ? (log.producerEntry(producerId)?.currentTxnFirstOffset ?? -1) : -1
  return firstOffset >= 0 && baseOffset >= firstOffset
}

/** The header does not say which of its offsets still have records. */
function isPartlyCompacted({ recordCount, lastOffsetDelta }: BatchHeader, offsets: number): boolean {
  return recordCount <= lastOffsetDelta && offsets <= lastOffsetDelta
}

/** Null if the offset has left the log. */
export async function readAt(
  hosted: HostedPartition,
  offset: Offset,
  end: Offset,
  options: Pick<CountOptions, 'clock' | 'readCommitted'>,
): Promise<CommittedRead | null> {
  const { clock } = options
  // The end may be inside a batch, and a read returns only whole batches.
  const untilOffset = Math.max(end, hosted.replica.highWatermark)
  const fetch = { offset, maxBytes: readBytes, untilOffset, minOneMessage: true, apiVersion: apis.fetch.versionMax, clock }
  const outcome = isOnlyRemote(hosted.log, offset)
    ? await readBatch(tiersOf(hosted), offset, clock.mono() + remoteReadMsMax)
    : await (options.readCommitted ? readCommitted(hosted, fetch) : readForConsumer(hosted.log, fetch))
  return outcome.kind === 'read' ? outcome : null
}
