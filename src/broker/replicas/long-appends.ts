import type { Clock } from '../../base/ports.ts'
import { DiskError } from '../../base/ports.ts'
import type { Millis } from '../../base/units.ts'
import { TimeSlices } from '../../base/time-slices.ts'
import type { LongAppendOptions } from '../context/broker-options.ts'
import type { HostedPartition, OnDiskError } from './hosted-partition.ts'

/** One MiB takes about a millisecond. Smaller appends run without yielding. */
export const longAppendDefaults: LongAppendOptions = { fromBytes: 16 * 1024 * 1024, pieceBytes: 1024 * 1024 }

/**
 * The appends of one request or fetch response yield after this time, whatever their size. A partition's first append creates files, and
 * hundreds of those can take longer than the broker's session.
 */
export const appendSliceMs: Millis = 25

/** A piece takes ten times as long when the kernel has no free memory, so it is written in steps, with a clock check after each. */
const stepsPerPiece = 8
const sliceMs: Millis = 2
const roundsMax = 3

/**
 * Calls `write` in time slices until it returns true. Disk errors are ignored, because the append will hit them too. Concurrent appends to
 * the log restart the write-ahead, so it eventually gives up, and the append then blocks for as long as it needs.
 */
export async function writeAhead(clock: Clock, bytes: number, pieceBytes: number, write: (stepBytes: number) => boolean): Promise<void> {
  const stepBytes = Math.ceil(pieceBytes / stepsPerPiece)
  const slices = new TimeSlices(clock, sliceMs)
  try {
    for (let left = roundsMax * Math.ceil(bytes / stepBytes); left > 0; await slices.next()) {
      for (let step = 0; step < stepsPerPiece && !slices.isOver; step += 1) {
        if (write(stepBytes)) return
        left -= 1
      }
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
  }
}

/**
 * Discards unused write-ahead data after, or instead of, the append. An error here does not fail the append, but is reported as a disk
 * error.
 */
export function discardWriteAhead(partition: HostedPartition, onDiskError: OnDiskError): void {
  try {
    partition.log.abortChunkedAppend()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    onDiskError(partition, error)
  }
}

/** Runs asynchronous appends to the same partition one at a time, in arrival order. */
export class AppendQueues {
  private readonly ends = new Map<HostedPartition, Promise<void>>()

  get isEmpty(): boolean {
    return this.ends.size === 0
  }

  has(partition: HostedPartition): boolean {
    return this.ends.has(partition)
  }

  /** Runs a short append at once, or after the long appends to the partition, whose write-ahead data it would invalidate. */
  async runBetweenLongAppends(partition: HostedPartition, append: () => void): Promise<void> {
    if (this.has(partition)) await this.enqueue(partition, () => Promise.resolve(append()))
    else append()
  }

  async enqueue(partition: HostedPartition, work: () => Promise<void>): Promise<void> {
    const before = this.ends.get(partition)
    const end = before === undefined ? work() : before.then(work)
    const finished = end.catch(() => undefined)
    this.ends.set(partition, finished)
    try {
      await end
    } finally {
      if (this.ends.get(partition) === finished) this.ends.delete(partition)
    }
  }
}
