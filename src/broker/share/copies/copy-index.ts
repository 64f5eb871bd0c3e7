import { FatalError } from '../../../base/containment.ts'
import type { Clock } from '../../../base/ports.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import type { Offset } from '../../../base/units.ts'
import type { CopiedRecords } from '../../../coordinators/share/partition/types.ts'
import { readSliceBytes, runInSlices } from '../../../log/run-in-slices.ts'
import { WorkBudget } from '../../../protocol/compression/work-budget.ts'
import { attemptsKey, copiedAttemptsOf, decodeHeaders } from '../../../protocol/queues/job-headers.ts'
import { attributesAtByte, readBatchHeader } from '../../../protocol/records/batch-header.ts'
import { RecordCursor } from '../../../protocol/records/record-cursor.ts'
import { recordBytesInSlices } from '../../../protocol/records/records.ts'
import { isTransactionalData, type LocatedBatch } from '../fetched-batches.ts'

/** Batches and ranges. One read may add more. */
const entriesMax = 4_096

/** Finds the records of a queue's partition that are copies of failed jobs. A move is a transaction, so other batches are not opened. */
export class CopyIndex {
  private readonly clock: Clock
  /** By the first offset of the batch. Members take a large batch in many fetches. */
  private readonly scanned = new Map<Offset, readonly CopiedRecords[]>()
  private entries = 0

  constructor(clock: Clock) {
    this.clock = clock
  }

  readonly needsScan = ({ piece, from, to, firstOffset, aborted }: LocatedBatch): boolean => {
    if (aborted || !isTransactionalData(piece.readInt16BE(from + attributesAtByte)) || this.scanned.has(firstOffset)) return false
    return readBatchHeader(piece, from).codec !== 'none' || piece.subarray(from, to).includes(attemptsKey)
  }

  async scan(batches: readonly LocatedBatch[]): Promise<void> {
    if (this.entries > entriesMax) {
      this.scanned.clear()
      this.entries = 0
    }
    const slices = new TimeSlices(this.clock)
    for (const batch of batches.filter(this.needsScan)) {
      const copies = await this.copiesIn(batch, slices).catch((error: unknown) => {
        if (error instanceof FatalError) throw error
        // The member reports a batch that cannot be decoded.
        return []
      })
      this.scanned.set(batch.firstOffset, copies)
      this.entries += 1 + copies.length
      if (slices.isOver) await slices.next()
    }
  }

  withCopies(batches: readonly LocatedBatch[]): readonly LocatedBatch[] {
    if (this.scanned.size === 0) return batches
    return batches.map((batch) => {
      const copies = this.scanned.get(batch.firstOffset)
      return copies === undefined ? batch : { ...batch, copies }
    })
  }

  private async copiesIn({ piece, from }: LocatedBatch, slices: TimeSlices): Promise<readonly CopiedRecords[]> {
    const header = readBatchHeader(piece, from)
    const plain = await runInSlices(this.clock, recordBytesInSlices(piece, from, header, new WorkBudget(readSliceBytes)))
    if (!plain.includes(attemptsKey)) return []
    const copies: { firstOffset: Offset; lastOffset: Offset; usedAttempts: number }[] = []
    for (const cursor = new RecordCursor(plain); !cursor.atEnd;) {
      if (slices.isOver) await slices.next()
      cursor.next()
      const headers = decodeHeaders({ count: cursor.headerCount, bytes: plain.subarray(cursor.headersAt, cursor.position) })
      const usedAttempts = headers && copiedAttemptsOf({ headers })
      if (usedAttempts === null) continue
      const offset = header.baseOffset + cursor.offsetDelta
      const last = copies.at(-1)
      if (last?.lastOffset === offset - 1 && last.usedAttempts === usedAttempts) last.lastOffset = offset
      else copies.push({ firstOffset: offset, lastOffset: offset, usedAttempts })
    }
    return copies
  }
}
