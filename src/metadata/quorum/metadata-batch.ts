import type { Epoch, NodeId, Offset, Timestamp } from '../../base/units.ts'
import type { LeaderChangeMessageDraft } from '../../protocol/messages/control-records.ts'
import { MalformedError, Reader } from '../../protocol/reader.ts'
import { buildBatch, type NewRecord } from '../../protocol/records/batch-builder.ts'
import { batchCrcIsValid, batchHeaderBytes, type BatchHeader, batchSizeAt, readBatchHeader } from '../../protocol/records/batch-header.ts'
import { leaderChangeRecord, snapshotFooter, snapshotHeader } from '../../protocol/records/control-batches.ts'

/**
 * Record batches of the metadata log and its snapshots. They are uncompressed and have no producer id. Only control records have a key, and
 * no record has headers.
 */

/** The maximum size of a batch (KafkaRaftClient.MAX_BATCH_SIZE_BYTES). */
export const metadataBatchBytesMax = 8 * 1024 * 1024
/** An upper bound on a record's size without its value: three varints, attributes, key length and header count. */
const recordOverheadBytes = 24

/** org.apache.kafka.common.record.ControlRecordType */
export const controlType = { leaderChange: 2, snapshotHeader: 3, snapshotFooter: 4, kraftVersion: 5, kraftVoters: 6 } as const

export interface MetadataBatch {
  readonly header: BatchHeader
  readonly bytes: Buffer
}

interface Stamp {
  readonly baseOffset: Offset
  readonly epoch: Epoch
  readonly timestamp: Timestamp
}

/** @throws RangeError when the values do not fit into one batch */
export function dataBatch({ baseOffset, epoch, timestamp }: Stamp, values: readonly Buffer[]): Buffer {
  const size = values.reduce((sum, value) => sum + value.length + recordOverheadBytes, batchHeaderBytes)
  if (size > metadataBatchBytesMax) throw new RangeError(`a metadata batch of ${size} bytes exceeds the maximum batch size`)
  const records = values.map((value) => ({ value }))
  return buildBatch({ baseOffset, leaderEpoch: epoch, timestamp }, records)
}

/** Splits the values into lists that each fit into one batch. @throws RangeError if a single value is too large for a batch */
export function splitIntoBatches(values: readonly Buffer[]): readonly (readonly Buffer[])[] {
  const lists: Buffer[][] = []
  let remainingBytes = 0
  for (const value of values) {
    const cost = value.length + recordOverheadBytes
    if (cost > metadataBatchBytesMax - batchHeaderBytes)
      throw new RangeError(`a metadata record of ${value.length} bytes exceeds the maximum batch size`)
    if (cost > remainingBytes) {
      lists.push([])
      remainingBytes = metadataBatchBytesMax - batchHeaderBytes
    }
    lists.at(-1)?.push(value)
    remainingBytes -= cost
  }
  return lists
}

export function controlBatch({ baseOffset, epoch, timestamp }: Stamp, records: readonly NewRecord[]): Buffer {
  return buildBatch({ baseOffset, leaderEpoch: epoch, timestamp, isControl: true }, records)
}

export function leaderChangeBatch(stamp: Stamp, message: LeaderChangeMessageDraft, more: readonly NewRecord[] = []): Buffer {
  return controlBatch(stamp, [leaderChangeRecord(message), ...more])
}

export function snapshotHeaderBatch(stamp: Stamp, lastContainedLogTimestamp: Timestamp, more: readonly NewRecord[] = []): Buffer {
  return controlBatch(stamp, [snapshotHeader(lastContainedLogTimestamp), ...more])
}

export function snapshotFooterBatch(stamp: Stamp): Buffer {
  return controlBatch(stamp, [snapshotFooter()])
}

/** Yields the complete batches in `bytes` and verifies their CRCs. Ignores a partial batch at the end. @throws MalformedError */
export function* batchesIn(bytes: Buffer): Generator<MetadataBatch> {
  let at = 0
  for (let size = batchSizeAt(bytes, at); size !== null && size <= bytes.length - at; size = batchSizeAt(bytes, at)) {
    const parsed = readBatchHeader(bytes, at)
    if (!batchCrcIsValid(bytes, at, size)) throw new MalformedError(`CRC-32C mismatch in the metadata batch at offset ${parsed.baseOffset}`)
    yield { header: parsed, bytes: bytes.subarray(at, at + size) }
    at += size
  }
}

/** The record values of a data batch; empty for a control batch. @throws MalformedError */
export function valuesOf(batch: MetadataBatch): readonly Buffer[] {
  return [...eachValueOf(batch)]
}

/** A lazy version of `valuesOf`. */
export function eachValueOf(batch: MetadataBatch): Iterable<Buffer> {
  return { [Symbol.iterator]: () => readValues(batch) }
}

function* readValues(batch: MetadataBatch): Generator<Buffer, undefined> {
  if (!batch.header.isControl) for (const { value } of recordsOf(batch)) yield value
}

/** The types and values of the records in a control batch; empty for a data batch. @throws MalformedError */
export function controlRecordsOf({ header: parsed, bytes }: MetadataBatch): readonly { readonly type: number; readonly value: Buffer }[] {
  if (!parsed.isControl) return []
  return Array.from(recordsOf({ header: parsed, bytes }), ({ key, value }) => {
    if (key === null || key.length < 4) throw new MalformedError('a control record has no type')
    return { type: key.readInt16BE(2), value }
  })
}

/** The leader that a LeaderChange record in the batch names. @throws MalformedError */
export function leaderIdOf(batch: MetadataBatch): NodeId | undefined {
  const value = controlRecordsOf(batch).find((it) => it.type === controlType.leaderChange)?.value
  // Every version of the message starts with its version and the leader's id.
  return value === undefined ? undefined : new Reader(value, 2).int32()
}

function* recordsOf({ header: parsed, bytes }: MetadataBatch): Generator<{ readonly key: Buffer | null; readonly value: Buffer }> {
  if (parsed.codec !== 'none') throw new MalformedError(`a metadata batch is compressed with ${parsed.codec}, which is not supported`)
  const reader = new Reader(bytes, batchHeaderBytes)
  for (let left = parsed.recordCount; left > 0; left -= 1) yield readRecord(reader)
  reader.expectEnd('a metadata batch')
}

function readRecord(reader: Reader): { readonly key: Buffer | null; readonly value: Buffer } {
  const length = reader.varint()
  const end = reader.position + length
  reader.int8()
  reader.varlong()
  reader.varint()
  const keyLength = reader.varint()
  const key = keyLength < 0 ? null : reader.slice(keyLength)
  const value = reader.slice(reader.varint())
  for (let headers = reader.varint(); headers > 0; headers -= 1) {
    reader.slice(reader.varint())
    reader.slice(Math.max(0, reader.varint()))
  }
  if (reader.position !== end) throw new MalformedError('the size of a metadata record differs from its length field')
  return { key, value }
}
