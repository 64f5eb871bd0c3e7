// Reads a possibly compacted log for a consumer. Compaction leaves batches without records, and batches whose last records are gone. Some clients
// advance only by the records they receive: on a response without one, kafkajs fetches the same offset forever and kafka-python 2.0 throws. So a
// consumer gets a record at or after its fetch offset whenever the log has one. Followers read the log as it is (decision 0029).
import { int32At } from '../../base/big-endian.ts'
import type { Clock } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { Read, ReadOutcome } from '../../log/outcomes.ts'
import type { ConsumedLog } from '../../log/both-tiers.ts'
import { emptyRead } from '../../log/log-reader.ts'
import { findRecord } from '../../log/record-times.ts'
import { runInSlices } from '../../log/run-in-slices.ts'
import { CodecUnavailableError, DecompressedTooLargeError } from '../../protocol/compression/compression.ts'
import { MalformedError } from '../../protocol/reader.ts'
import {
  type BatchHeader,
  batchHeaders,
  lastOffsetDeltaAtByte,
  lengthAtByte,
  recordCountAtByte,
  recordsLogOverhead,
} from '../../protocol/records/batch-header.ts'

/** Size of each read while skipping a run of empty batches, whatever the consumer's fetch size. */
const skipReadBytes = 64 * 1024
/** kafka-python up to 2.0 sends Fetch version 4, and throws on a response that has only empty batches. */
const firstVersionWithEmptyBatches = 5

export interface ConsumerFetch {
  readonly offset: Offset
  readonly maxBytes: number
  /** The high watermark, or the last stable offset for `read_committed`. */
  readonly untilOffset: Offset
  readonly minOneMessage: boolean
  readonly apiVersion: number
  readonly clock: Clock
  /** The result may have a `range` instead of `records`. */
  readonly acceptsRange?: boolean
}

export interface Batch {
  readonly header: BatchHeader
  readonly bytes: Buffer
}

/**
 * Like `PartitionLog.readToSend`, without the batches that have no record for this consumer. An empty batch that ends at the high watermark is
 * still sent, because it moves the consumer's position to the end of the log.
 */
export function readForConsumer(log: ConsumedLog, fetch: ConsumerFetch): ReadOutcome | Promise<ReadOutcome> {
  const range = fetch.acceptsRange === true ? (log.readAsRange?.(fetch) ?? null) : null
  if (range !== null) return range
  const outcome = log.readToSend(fetch.offset, fetch.maxBytes, fetch.untilOffset, fetch.minOneMessage)
  return outcome instanceof Promise ? outcome.then((read) => filtered(log, fetch, read)) : filtered(log, fetch, outcome)
}

function filtered(log: ConsumedLog, fetch: ConsumerFetch, read: ReadOutcome): ReadOutcome | Promise<ReadOutcome> {
  return read.kind === 'read' && read.records.some(hasRemovedRecords) ? withoutEmptyBatches(log, fetch, read) : read
}

async function withoutEmptyBatches(log: ConsumedLog, fetch: ConsumerFetch, read: Read): Promise<ReadOutcome> {
  const batches = batchesOf(read)
  const lastWithRecords = batches.findLast(({ header }) => header.recordCount > 0)
  if (read.endOffset < fetch.untilOffset && (lastWithRecords === undefined || !(await reachesFetchOffset(lastWithRecords, fetch))))
    return readAfterEmptyBatches(log, fetch, read.endOffset)
  const maySendEmpty = lastWithRecords !== undefined || fetch.apiVersion >= firstVersionWithEmptyBatches
  const sent = batches.filter(({ header }) => header.recordCount > 0 || (maySendEmpty && header.lastOffset + 1 === fetch.untilOffset))
  if (sent.length === batches.length) return read
  if (sent[0] === undefined) return emptyRead(fetch.offset)
  const records = Buffer.concat(sent.map(({ bytes }) => bytes))
  return { ...read, records: [records], sizeBytes: records.length, startOffset: sent[0].header.baseOffset }
}

/** Reads from the first batch at or after `from` that has records, or from the last batch if none has. */
async function readAfterEmptyBatches(log: ConsumedLog, fetch: ConsumerFetch, from: Offset): Promise<ReadOutcome> {
  let offset = from
  for (;;) {
    const read = await log.read(offset, skipReadBytes, fetch.untilOffset, false)
    if (read.kind !== 'read') return read
    const next = batchesOf(read).find(({ header }) => header.recordCount > 0 || header.lastOffset + 1 === fetch.untilOffset)
    // A batch that is too large for this read has records.
    if (next !== undefined || read.sizeBytes === 0) return readForConsumer(log, { ...fetch, offset: next?.header.baseOffset ?? offset })
    offset = read.endOffset
  }
}

/** Runs for every consumer fetch, so it reads three fields per batch and allocates nothing. */
function hasRemovedRecords(batches: Buffer): boolean {
  for (let at = 0; at < batches.length; at += recordsLogOverhead + int32At(batches, at + lengthAtByte)) {
    if (int32At(batches, at + recordCountAtByte) <= int32At(batches, at + lastOffsetDeltaAtByte)) return true
  }
  return false
}

export function batchesOf(read: Read): readonly Batch[] {
  return read.records.flatMap((piece) =>
    Array.from(batchHeaders(piece), ({ at, header }) => ({ header, bytes: piece.subarray(at, at + header.sizeBytes) })),
  )
}

/**
 * Whether the batch has a record at or after the fetch offset. True also if the broker cannot decode it: the consumer may be able to, and
 * must not skip it silently.
 */
async function reachesFetchOffset({ header, bytes }: Batch, { offset, clock }: ConsumerFetch): Promise<boolean> {
  if (header.baseOffset + header.recordCount > offset) return true
  try {
    const search = findRecord(header, bytes, (record) => record.offset >= offset)
    return (await runInSlices(clock, search)) !== null
  } catch (error) {
    if (error instanceof MalformedError || error instanceof DecompressedTooLargeError || error instanceof CodecUnavailableError) return true
    throw error
  }
}
