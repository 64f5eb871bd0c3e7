/** Chooses the records of one fetch and locks them. The sizes follow Kafka's SharePartition.acquire. */
import { assert } from '../../../base/assert.ts'
import { kafkaDeliveryCountLimit } from '../../../config/share-partition-configs.ts'
import { attemptsOf, NO_BATCH, sizeOf, type InFlightRange, type InFlightRecords } from './in-flight-records.ts'
import { isSuspect } from './lost-workers.ts'
import { RecordState, type AcquiredRecords, type AcquireRequest, type OffsetRange, type SuspectMode } from './types.ts'

/** Redeliveries shrink after half of the delivery limit, but not before this many deliveries. */
const MIN_THROTTLED_DELIVERY_COUNT = 2

export interface AcquisitionLimits extends OffsetRange {
  readonly maxRecords: number
  readonly deliveryCountLimit: number
  readonly lockDeadline: number
  /** A range with a later write id is not durable yet, and is left alone. */
  readonly committedWriteId: number
}

export class Acquisition {
  private readonly records: InFlightRecords
  private readonly request: AcquireRequest
  private readonly limits: AcquisitionLimits
  private readonly acquired: { firstOffset: number; lastOffset: number; deliveryCount: number }[] = []
  private remaining: number
  private suspects: SuspectMode
  /** The index of the first fetched batch that may hold the next offset. */
  private batchIndex = 0

  constructor(records: InFlightRecords, request: AcquireRequest, limits: AcquisitionLimits) {
    this.records = records
    this.request = request
    this.limits = limits
    this.remaining = limits.maxRecords
    this.suspects = request.suspects ?? 'all'
  }

  run(): readonly AcquiredRecords[] {
    const { records, limits } = this
    let offset = limits.firstOffset
    while (offset <= limits.lastOffset && this.remaining > 0) {
      const range = records.from(offset)
      const next = range?.firstOffset ?? records.endOffset
      if (offset < next) offset = next
      else if (range === undefined) offset = this.acquireNew(offset, limits.lastOffset)
      else if (!this.isAcquirable(range)) offset = range.lastOffset + 1
      else if (range.batchFirstOffset === NO_BATCH) offset = this.acquireNew(offset, Math.min(range.lastOffset, limits.lastOffset))
      else offset = this.acquireAgain(offset, Math.min(range.batchFirstOffset + range.batchSize - 1, limits.lastOffset))
    }
    return this.acquired
  }

  /** Acquires one range of offsets that were never delivered. Returns the next offset to consider. */
  private acquireNew(firstOffset: number, bound: number): number {
    const { batches, batchSize, recordLimit } = this.request
    const wanted = firstOffset + this.remaining - 1
    let lastOffset = bound
    while ((batches[this.batchIndex]?.lastOffset ?? Infinity) < firstOffset) this.batchIndex++
    for (let index = this.batchIndex; ; index++) {
      const batch = batches[index]
      if (batch === undefined || batch.firstOffset > bound) break
      // The caller archives an aborted batch, or the next fetch does.
      if (batch.aborted && batch.firstOffset <= firstOffset) return batch.lastOffset + 1
      if (batch.firstOffset > wanted) lastOffset = wanted
      else if (batch.aborted || (!recordLimit && batch.firstOffset - firstOffset >= Math.max(1, batchSize)))
        lastOffset = batch.firstOffset - 1
      else if (batch.lastOffset >= wanted) lastOffset = Math.min(bound, batch.lastOffset)
      else continue
      break
    }
    this.records.extendTo(lastOffset + 1)
    for (const range of this.records.isolate(firstOffset, lastOffset)) {
      range.batchFirstOffset = firstOffset
      range.batchSize = lastOffset - firstOffset + 1
    }
    const lastLocked = recordLimit ? Math.min(lastOffset, wanted) : lastOffset
    this.lock(firstOffset, lastLocked, false)
    return lastOffset + 1
  }

  /**
   * Acquires the available offsets of one earlier acquisition. A record that keeps failing must not use up the deliveries of its neighbours:
   * after half of the delivery limit each redelivery is half as large and shares a fetch with nothing else, and the last one is a single record.
   * Without a limit, Kafka's default sets the sizes, so that the neighbours do not fail with that record for ever.
   * The client's worker needs none of that, because such a record becomes a suspect.
   */
  private acquireAgain(firstOffset: number, lastOffset: number): number {
    const deliveryCountLimit = this.limits.deliveryCountLimit === Infinity ? kafkaDeliveryCountLimit : this.limits.deliveryCountLimit
    const throttleAt = Math.max(MIN_THROTTLED_DELIVERY_COUNT, Math.ceil(deliveryCountLimit / 2))
    const candidates = this.records.overlapping(firstOffset, lastOffset).filter((range) => this.isAcquirable(range))
    const shrinks = this.request.isWorker !== true
    const throttled = candidates.find((range) => shrinks && attemptsOf(range) >= throttleAt)
    let allowed = this.request.recordLimit ? this.remaining : Infinity
    if (throttled !== undefined) {
      const halvings = attemptsOf(throttled) - throttleAt + 1
      allowed = this.acquired.length > 0 ? 0 : Math.min(allowed, Math.max(1, Math.floor(throttled.batchSize / 2 ** halvings)))
    }
    let continues = false
    for (const range of candidates) {
      if (shrinks && deliveryCountLimit > 2 && attemptsOf(range) >= deliveryCountLimit - 1) allowed = continues ? 0 : Math.min(allowed, 1)
      if (allowed === 0) break
      if (!this.isAcquirable(range)) continue
      const from = Math.max(firstOffset, range.firstOffset)
      const to = this.isRunningSuspect(range) ? from : Math.min(lastOffset, range.lastOffset, from + allowed - 1)
      this.lock(from, to, continues)
      allowed -= to - from + 1
      continues = true
    }
    if (throttled !== undefined) this.remaining = 0
    return lastOffset + 1
  }

  private lock(firstOffset: number, lastOffset: number, mayJoinPrevious: boolean): void {
    for (const range of this.records.isolate(firstOffset, lastOffset)) {
      assert(this.isAcquirable(range), 'a fetch locks a record that is held, complete or not stored yet')
      range.state = RecordState.ACQUIRED
      range.deliveryCount++
      range.wasFetched = true
      range.memberId = this.request.memberId
      range.isDisconnected = false
      range.isInterrupted = false
      range.holder = this.request.isWorker === true ? 'worker' : 'other-client'
      if (this.isRunningSuspect(range)) {
        range.holder = 'running-suspect'
        this.suspects = 'none'
      }
      range.lockDeadline = this.limits.lockDeadline
      this.remaining -= sizeOf(range)
      const previous = mayJoinPrevious ? this.acquired.at(-1) : undefined
      if (previous?.lastOffset === range.firstOffset - 1 && previous.deliveryCount === range.deliveryCount)
        previous.lastOffset = range.lastOffset
      else this.acquired.push({ firstOffset: range.firstOffset, lastOffset: range.lastOffset, deliveryCount: range.deliveryCount })
    }
  }

  private isRunningSuspect(range: InFlightRange): boolean {
    return this.suspects === 'one' && isSuspect(range)
  }

  private isAcquirable(range: InFlightRange): boolean {
    if (this.suspects === 'none' && isSuspect(range)) return false
    return range.state === RecordState.AVAILABLE && range.writeId <= this.limits.committedWriteId
  }
}
