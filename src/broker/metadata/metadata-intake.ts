import type { OnBurst } from '../../base/burst.ts'
import type { Clock, Timer } from '../../base/ports.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import { decodeRecord } from '../../metadata/record-frame.ts'
import type { MetadataRecord } from '../../metadata/record-types.ts'
import type { CommittedBatch } from '../../quorum/metadata-quorum.ts'

/** So many are decoded in one turn at most, if that does not take too long: in a process that has just started each takes ten times as long as later. */
const recordsPerTurnDefault = 200

export interface IntakeOptions {
  /** So many records are decoded in one turn at most. */
  readonly metadataPerTurn?: number
  /** Of a batch with more, from when it comes until all that waits is applied. */
  readonly onBurst?: OnBurst
}

/** A batch, as far as it is decoded. */
interface Waiting {
  readonly batch: CommittedBatch
  readonly values: Iterator<Buffer>
  readonly records: MetadataRecord[]
}

type Apply = (batch: CommittedBatch, records: readonly MetadataRecord[]) => void

/**
 * What the quorum has committed, on its way to the broker: batch by batch, in order, each as a whole. One of many records (a topic of a thousand partitions) is
 * decoded in several turns, so that others are answered meanwhile; what comes after it waits. UnsupportedRecordError and MalformedError are thrown to the quorum
 * or to the clock, and end the process.
 */
export class MetadataIntake {
  private readonly clock: Clock
  private readonly apply: Apply
  private readonly recordsPerTurn: number
  private readonly onBurst: OnBurst | undefined
  private endBurst: (() => void) | undefined
  private waiting: Waiting[] = []
  private timer: Timer | null = null

  constructor(clock: Clock, apply: Apply, { metadataPerTurn = recordsPerTurnDefault, onBurst }: IntakeOptions) {
    this.clock = clock
    this.apply = apply
    this.recordsPerTurn = metadataPerTurn
    this.onBurst = onBurst
  }

  take(batch: CommittedBatch): void {
    if (batch.lastOffset - batch.baseOffset >= this.recordsPerTurn) this.endBurst ??= this.onBurst?.()
    this.waiting.push({ batch, values: batch.values[Symbol.iterator](), records: [] })
    if (this.timer === null) this.goOn()
  }

  /** A snapshot has taken the place of all that waits, or nobody is interested any more. */
  clear(): void {
    this.waiting = []
    this.timer?.cancel()
    this.timer = null
    this.onNothingWaits()
  }

  private onNothingWaits(): void {
    this.endBurst?.()
    this.endBurst = undefined
  }

  private goOn(): void {
    this.timer = null
    const turns = new TimeSlices(this.clock)
    let left = this.recordsPerTurn
    for (let next = this.waiting[0]; next !== undefined; next = this.waiting[0]) {
      const { batch, values, records } = next
      for (let value = values.next(); value.done !== true; value = values.next()) {
        records.push(decodeRecord(value.value))
        left -= 1
        if (left > 0 && !turns.isOver) continue
        this.timer = this.clock.after(0, () => this.goOn())
        return
      }
      this.waiting.shift()
      this.apply(batch, records)
    }
    this.onNothingWaits()
  }
}
