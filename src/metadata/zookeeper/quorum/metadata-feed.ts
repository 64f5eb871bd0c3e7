import { withOwnBytes } from '../../../base/own-bytes.ts'
import { assert } from '../../../base/assert.ts'
import type { Clock } from '../../../base/ports.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import type { Epoch, Offset, Timestamp } from '../../../base/units.ts'
import type { OffsetAndEpoch } from '../../raft/log-shape.ts'
import { splitIntoBatches, dataBatch } from '../../quorum/metadata-batch.ts'
import type { CommittedBatch, MetadataSnapshot } from '../../quorum/metadata-quorum.ts'
import { encodeSnapshot, readSnapshot, snapshotInMemory } from '../../quorum/snapshot-file.ts'

interface FeedBatch extends CommittedBatch {
  readonly bytes: Buffer
}

export interface SnapshotToServe {
  readonly id: OffsetAndEpoch
  readonly bytes: Buffer
}

/**
 * The in-memory metadata log that the active controller serves: a snapshot and all committed batches since. It is never truncated, so its
 * end offset is the high watermark.
 *
 * 1. Batches are contiguous, and the first starts at or before the end of the latest snapshot.
 * 2. A reader whose position (offset and last fetched epoch) matches this log gets the following batches. Any other reader gets the
 *    snapshot.
 * 3. The previous snapshot is kept, because a reader may still be fetching it.
 */
export class MetadataFeed {
  private snapshot: SnapshotToServe
  private former: SnapshotToServe | null = null
  private batches: FeedBatch[] = []
  private bytesSince = 0

  constructor(snapshot: SnapshotToServe) {
    this.snapshot = snapshot
  }

  get startOffset(): Offset {
    return this.batches[0]?.baseOffset ?? this.snapshot.id.offset
  }

  get endOffset(): Offset {
    const last = this.batches.at(-1)
    return last === undefined ? this.snapshot.id.offset : last.lastOffset + 1
  }

  /** The epoch of the last record. */
  get endEpoch(): Epoch {
    return this.batches.at(-1)?.epoch ?? this.snapshot.id.epoch
  }

  get snapshotId(): OffsetAndEpoch {
    return this.snapshot.id
  }

  get bytesSinceSnapshot(): number {
    return this.bytesSince
  }

  get latestSnapshot(): MetadataSnapshot {
    return readSnapshot(snapshotInMemory(this.snapshot.bytes), this.snapshot.id)
  }

  /** Batches after the latest snapshot. */
  *sinceSnapshot(): Iterable<CommittedBatch> {
    for (const batch of this.batches) if (batch.baseOffset >= this.snapshot.id.offset) yield batch
  }

  append(epoch: Epoch, appendTime: Timestamp, values: readonly Buffer[]): readonly CommittedBatch[] {
    return splitIntoBatches(values).map((list) => {
      const baseOffset = this.endOffset
      const bytes = dataBatch({ baseOffset, epoch, timestamp: appendTime }, list)
      const batch = withOwnBytes({ baseOffset, lastOffset: baseOffset + list.length - 1, epoch, appendTime, values: list, bytes })
      this.batches.push(batch)
      this.bytesSince += bytes.length
      return batch
    })
  }

  /** Adds a snapshot of the state at `endOffset`, and drops the batches before the previous snapshot. Calls must not overlap. */
  async putSnapshot(clock: Clock, endOffset: Offset, batches: Iterable<readonly Buffer[]>): Promise<void> {
    if (endOffset <= this.snapshot.id.offset) return
    assert(endOffset <= this.endOffset, 'a snapshot contains only committed records')
    const last = this.batches.findLast((it) => it.lastOffset < endOffset)
    assert(last !== undefined, 'a snapshot ends at a batch boundary')
    const snapshot = await snapshotToServe(clock, { offset: endOffset, epoch: last.epoch }, last.appendTime, batches)
    this.former = this.snapshot
    this.snapshot = snapshot
    this.batches = this.batches.filter((it) => it.lastOffset >= (this.former?.id.offset ?? 0))
    this.bytesSince = this.batches.filter((it) => it.baseOffset >= endOffset).reduce((sum, it) => sum + it.bytes.length, 0)
  }

  /** Reads encoded batches from `offset`, at least one if any exists. Returns null if the position does not match this log. */
  read(offset: Offset, lastEpoch: Epoch, maxBytes: number): readonly Buffer[] | null {
    const at = this.indexOf(offset, lastEpoch)
    if (at === null) return null
    const found: Buffer[] = []
    let remainingBytes = maxBytes
    for (const { bytes } of this.batches.slice(at)) {
      if (found.length > 0 && bytes.length > remainingBytes) break
      found.push(bytes)
      remainingBytes -= bytes.length
    }
    return found
  }

  snapshotChunk({ offset, epoch }: OffsetAndEpoch): SnapshotToServe | null {
    const found = [this.snapshot, this.former].find((it) => it?.id.offset === offset && it.id.epoch === epoch)
    return found ?? null
  }

  /** The index in `batches` of the batch that follows the position; null if the position does not match this log. */
  private indexOf(offset: Offset, lastEpoch: Epoch): number | null {
    if (offset === 0 && this.startOffset === 0) return 0
    const before = this.batches.findLastIndex((it) => it.lastOffset < offset)
    const end = before < 0 ? this.boundaryAt(offset) : this.batches[before]
    const [endOffset, epoch] =
      end === undefined || end === null ? [-1, -1] : 'bytes' in end ? [end.lastOffset + 1, end.epoch] : [end.offset, end.epoch]
    return endOffset === offset && epoch === lastEpoch ? before + 1 : null
  }

  /** The end of a snapshot is a valid position even after the batches before it were dropped. */
  private boundaryAt(offset: Offset): OffsetAndEpoch | null {
    const ids = [this.snapshot.id, ...(this.former === null ? [] : [this.former.id])]
    return ids.find((it) => it.offset === offset && it.offset === this.startOffset) ?? null
  }
}

/** Encodes a snapshot in time slices. */
export async function snapshotToServe(
  clock: Clock,
  id: OffsetAndEpoch,
  lastContainedTimestamp: Timestamp,
  batches: Iterable<readonly Buffer[]>,
): Promise<SnapshotToServe> {
  const writtenAt = Math.max(0, lastContainedTimestamp)
  const slices = new TimeSlices(clock)
  const encoded: Buffer[] = []
  for (const batch of encodeSnapshot({ id, lastContainedTimestamp, writtenAt, batches })) {
    encoded.push(batch)
    if (slices.isOver) await slices.next()
  }
  return { id, bytes: Buffer.concat(encoded) }
}
