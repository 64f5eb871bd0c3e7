import { assert } from '../../base/assert.ts'
import type { Clock } from '../../base/ports.ts'
import type { Offset } from '../../base/units.ts'
import type { ReadOutcome, TombstoneRemovals } from '../../log/outcomes.ts'
import { yieldToEventLoop } from '../../base/time-slices.ts'
import { MalformedError } from '../../protocol/reader.ts'
import { batchCrcIsValid, batchHeaders, type BatchHeader } from '../../protocol/records/batch-header.ts'

/** The part of `PartitionLog` that loading needs. */
export interface ReadableLog {
  readonly topic: string
  readonly partition: number
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  readonly tombstoneRemovals: TombstoneRemovals
  /** Returns whole batches. Rejects with DiskError or CorruptLogError. */
  read(offset: Offset, maxBytes: number, untilOffset: Offset, minOneMessage: boolean): ReadOutcome | Promise<ReadOutcome>
}

/** Receives each batch of the log. */
export type TakeBatch = (header: BatchHeader, bytes: Buffer, at: number) => void

export interface LoadOptions {
  readonly clock: Clock
  readonly startOffset: Offset
  /** Bytes read and decoded before yielding to the event loop. */
  readonly chunkBytes: number
  /** Checked between chunks; true stops the load. */
  readonly cancelled: () => boolean
}

export interface LoadedLog {
  readonly endOffset: Offset
  readonly bytes: number
}

/**
 * Passes the batches from `startOffset` to the current log end offset to `take`, in order. Returns null if cancelled, or if
 * the load must start again (`mayMissTombstone`). Rejects with DiskError, CorruptLogError or an error from `take`. If retention or
 * DeleteRecords advances the log start offset past the read position, reading continues from there.
 */
export async function loadLog(log: ReadableLog, options: LoadOptions, take: TakeBatch): Promise<LoadedLog | null> {
  const endOffset = log.logEndOffset
  const removalsAtStart = log.tombstoneRemovals
  let next = options.startOffset
  let bytes = 0
  while (next < endOffset) {
    const outcome = await log.read(next, options.chunkBytes, endOffset, true)
    if (options.cancelled() || mayMissTombstone(log, removalsAtStart, next)) return null
    if (outcome.kind !== 'read') {
      assert(
        outcome.logStartOffset > next,
        `${log.topic}-${log.partition} was truncated to ${outcome.logEndOffset} while its leader was reading offset ${next}`,
      )
      next = outcome.logStartOffset
      continue
    }
    takeBatches(outcome.records, take)
    bytes += outcome.sizeBytes
    if (outcome.endOffset === next) break
    next = outcome.endOffset
    await yieldToEventLoop(options.clock)
    if (options.cancelled()) return null
  }
  return { endOffset, bytes }
}

/**
 * Whether the cleaner may have removed a tombstone or marker ahead of a replay, which would then keep a deleted key or an open transaction.
 * Even a short replay is at risk, because a replica copies delete horizons from its leader. Check this after every read.
 */
export function mayMissTombstone({ tombstoneRemovals }: ReadableLog, atStart: TombstoneRemovals, nextOffset: Offset): boolean {
  return tombstoneRemovals.count > atStart.count && tombstoneRemovals.endOffset > nextOffset
}

/** @throws MalformedError if a checksum is invalid. */
export function takeBatches(buffers: readonly Buffer[], take: TakeBatch): void {
  for (const buffer of buffers) {
    for (const { header, at } of batchHeaders(buffer)) {
      if (!batchCrcIsValid(buffer, at, header.sizeBytes))
        throw new MalformedError(`the batch at offset ${header.baseOffset} has an invalid checksum`)
      take(header, buffer, at)
    }
  }
}
