import { bisect } from '../../base/lists.ts'
import type { Epoch, Offset } from '../../base/units.ts'
import type { BatchHeader } from '../../protocol/records/batch-header.ts'

type Entry = Pick<BatchHeader, 'baseOffset' | 'lastOffset' | 'leaderEpoch' | 'crc'>

/** The checksums of a log's batches. A checksum covers the time of the append, so it differs if a restored quorum repeats an epoch and offset. */
export class BatchChecksums {
  /** In offset order. */
  private entries: Entry[] = []

  add({ baseOffset, lastOffset, leaderEpoch, crc }: BatchHeader): void {
    this.entries.push({ baseOffset, lastOffset, leaderEpoch, crc })
  }

  /** Forgets the batches that end outside the range, whose end is exclusive. */
  retain(start: Offset, end: Offset): void {
    this.entries = this.entries.filter(({ lastOffset }) => lastOffset >= start && lastOffset < end)
  }

  /** The checksum of the batch that holds `offset`; undefined if that batch is unknown or has another epoch. */
  at(offset: Offset, epoch: Epoch): number | undefined {
    const index = bisect(this.entries.length, (at) => (this.entries[at]?.lastOffset ?? offset) < offset)
    const found = this.entries[index]
    return found !== undefined && found.baseOffset <= offset && found.leaderEpoch === epoch ? found.crc : undefined
  }
}
