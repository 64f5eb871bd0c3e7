import type { Clock, Timer } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import { ClusterImage } from '../../metadata/image.ts'
import { decodeRecord } from '../../metadata/record-frame.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import type { CommittedBatch, MetadataSnapshot } from '../../metadata/quorum/metadata-quorum.ts'

/**
 * A time slice also ends on its deadline: before the JIT has warmed up, decoding is ten times slower. Each yield idles for a millisecond,
 * which a failover waits for, so this limit is high.
 */
const recordsPerSliceDefault = 2_000

export interface MetadataLoaderOptions {
  /** Maximum number of records decoded per time slice. */
  readonly metadataPerSlice?: number
}

/** A batch or a snapshot. */
interface QueuedRecords {
  readonly values: Iterator<Buffer>
  onRecord(record: MetadataRecord): void
  onEnd(): void
}

type Apply = (batch: CommittedBatch, records: readonly MetadataRecord[]) => void

/**
 * Decodes committed metadata batches and snapshots, and applies them in order, each one atomically. A large one (a thousand partitions) is
 * decoded over several time slices, so that requests are served meanwhile; later batches wait. UnsupportedRecordError and MalformedError
 * propagate to the quorum or the timer, and end the process.
 */
export class MetadataLoader {
  private readonly clock: Clock
  private readonly apply: Apply
  private readonly recordsPerSlice: number
  private queue: QueuedRecords[] = []
  private timer: Timer | null = null

  constructor(clock: Clock, apply: Apply, { metadataPerSlice = recordsPerSliceDefault }: MetadataLoaderOptions) {
    this.clock = clock
    this.apply = apply
    this.recordsPerSlice = metadataPerSlice
  }

  enqueue(batch: CommittedBatch): void {
    const records: MetadataRecord[] = []
    this.queue.push({
      values: batch.values[Symbol.iterator](),
      onRecord: (record) => void records.push(record),
      onEnd: () => this.apply(batch, records),
    })
    if (this.timer === null) this.runSlice()
  }

  /** Discards the queue and builds the snapshot's image. `onLoaded` gets a copy of the snapshot, because the original is valid only now. */
  loadSnapshot(snapshot: MetadataSnapshot, onLoaded: (snapshot: MetadataSnapshot, image: ClusterImage) => void): void {
    this.clear()
    const batches = [...snapshot.batches()]
    const image = new ClusterImage()
    this.queue.push({
      values: batches.flat().values(),
      onRecord: (record) => image.apply(record),
      onEnd: () => {
        image.takeChanges()
        onLoaded({ ...snapshot, batches: () => batches }, image)
      },
    })
    this.runSlice()
  }

  /** Discards the queue, because a snapshot supersedes it or the broker is stopping. */
  clear(): void {
    this.queue = []
    this.timer?.cancel()
    this.timer = null
  }

  private runSlice(): void {
    this.timer = null
    const slices = new TimeSlices(this.clock)
    let left = this.recordsPerSlice
    for (let next = this.queue[0]; next !== undefined; next = this.queue[0]) {
      const { values } = next
      for (let value = values.next(); value.done !== true; value = values.next()) {
        next.onRecord(decodeRecord(value.value))
        left -= 1
        if (left > 0 && !slices.isOver) continue
        this.timer = this.clock.after(0, () => this.runSlice())
        return
      }
      this.queue.shift()
      next.onEnd()
    }
  }
}
