// Turns the objects of a partition into the batches of its restored log. Every attempt builds the same bytes.
import { type Epoch, NO_EPOCH, type Offset } from '../../base/units.ts'
import { relativeOffsetMax } from '../../log/segments/segment.ts'
import { AdminError } from '../../network/client/admin-error.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { buildEmptyBatch } from '../../protocol/records/batch-builder.ts'
import { type BatchHeader, batchHeaders, stampBatch } from '../../protocol/records/batch-header.ts'
import { endTransactionBatch, readControlRecord } from '../../protocol/records/control-batches.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import type { Batches } from '../restore-engine/partition-writer.ts'
import type { BackupObject, BackupPartition } from './manifest.ts'
import type { Repository } from './repository.ts'

/** Offsets that a restore leaves out. `to` follows the last one. */
export interface BackupHole {
  readonly from: Offset
  readonly to: Offset
  /** The first offset of the transactions that are open at the hole, or null. */
  readonly abortedFrom: Offset | null
  /** The error of its first object. */
  readonly cause: string
}

export interface RestoredPartition extends BackupPartition {
  /** In offset order. A hole can include the first batches of an object. */
  readonly holes?: readonly BackupHole[]
}

/** Yields the batches that end after `from`. The last one ends at the partition's end offset. */
export async function* readBatches(repository: Repository, partition: RestoredPartition, from: Offset): AsyncGenerator<Batches, void> {
  const { objects, endOffset, holes = [] } = partition
  const aborted = new Set(partition.abortedMarkers)
  let next = from
  for (const object of objects) {
    if (object.nextOffset <= next) continue
    const hole = holes.findLast((it) => next < it.to && it.to < object.nextOffset)
    const pieces = await parseObject(repository, object, (bytes) => batchesOf(bytes, hole?.to ?? from, aborted))
    yield* pieces.map((it, at) => ({ ...it, followsHole: hole !== undefined && at === 0 }))
    next = object.nextOffset
  }
  if (next >= endOffset) return
  // Stands for the last offsets of a log that compaction has removed, so that new records do not get offsets which a group has passed.
  const leaderEpoch = Math.max(0, await lastEpochOf(repository, partition))
  yield { batches: buildEmptyBatch({ baseOffset: endOffset - 1, leaderEpoch }, 1), to: endOffset }
}

/** The epochs of a log never fall, so this is its highest. */
export async function lastEpochOf(repository: Repository, { objects, continuation }: BackupPartition): Promise<Epoch> {
  const last = objects.at(-1)
  if (last === undefined) return NO_EPOCH
  if (continuation?.nextOffset === last.nextOffset) return continuation.leaderEpoch
  return parseObject(repository, last, (bytes) => [...batchHeaders(bytes)].at(-1)?.header.leaderEpoch ?? NO_EPOCH)
}

/** Also checks that the object holds the offsets that the manifest states, so that no record is skipped. */
export async function parseObject<T>(repository: Repository, object: BackupObject, read: (bytes: Buffer) => T): Promise<T> {
  const bytes = await repository.readObject(object)
  try {
    let [end, nextOffset] = [0, 0]
    for (const { at, header } of batchHeaders(bytes)) [end, nextOffset] = [at + header.sizeBytes, header.lastOffset + 1]
    if (end !== bytes.length || nextOffset !== object.nextOffset) throw new MalformedError(`it does not end at offset ${object.nextOffset}`)
    return read(bytes)
  } catch (error) {
    throw error instanceof MalformedError ? new AdminError('CORRUPT_MESSAGE', `Object ${object.key} is damaged: ${error.message}.`) : error
  }
}

/** Splits the object around each replaced marker, and where its offsets do not fit into one segment. */
function batchesOf(bytes: Buffer, from: Offset, aborted: ReadonlySet<Offset>): Batches[] {
  const pieces: Batches[] = []
  let first: { readonly at: number; readonly baseOffset: Offset } | null = null
  for (const { at, header } of batchHeaders(bytes)) {
    const { baseOffset, lastOffset, sizeBytes } = header
    if (lastOffset < from) continue
    const to = lastOffset + 1
    if (header.isControl && header.recordCount > 0 && aborted.has(baseOffset)) {
      pieces.push({ batches: abortInPlaceOf(bytes, at, header), to })
      first = null
      continue
    }
    if (first === null || lastOffset - first.baseOffset > relativeOffsetMax) first = { at, baseOffset }
    else pieces.pop()
    pieces.push({ batches: bytes.subarray(first.at, at + sizeBytes), to })
  }
  return pieces
}

function abortInPlaceOf(bytes: Buffer, at: number, header: BatchHeader): Buffer {
  const [marker] = decodeRecords(bytes, at).map(readControlRecord)
  if (marker?.type !== 'COMMIT' && marker?.type !== 'ABORT')
    throw new MalformedError(`offset ${header.baseOffset} is no transaction marker`)
  const batch = endTransactionBatch({ ...header, coordinatorEpoch: marker.coordinatorEpoch, committed: false }, header.maxTimestamp)
  stampBatch(batch, 0, header.baseOffset, header.leaderEpoch)
  return batch
}
