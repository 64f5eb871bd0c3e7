import type { Clock } from '../../../base/ports.ts'
import { DiskError } from '../../../base/ports.ts'
import type { Millis } from '../../../base/units.ts'
import { TimeSlices } from '../../../base/time-slices.ts'
import type { HostedPartition } from '../../replicas/hosted-partition.ts'

/** From when on an append is long, and how much of it is looked at or written in a turn, at most. */
export interface LongAppendOptions {
  readonly fromBytes: number
  readonly pieceBytes: number
}

/** A mebibyte takes a millisecond. What is not long has its turn to itself. */
export const longAppendDefaults: LongAppendOptions = { fromBytes: 16 * 1024 * 1024, pieceBytes: 1024 * 1024 }

/** Where the system has no memory at hand a piece takes ten times as long: so it is written in steps, with a look at the clock after each. */
const stepsPerPiece = 8
const turnMs: Millis = 2
const roundsMax = 3

/**
 * Calls `write` turn after turn until it says true. Whatever fails is left to the append, which comes upon it too. A log that others append to meanwhile
 * makes it begin anew; it gives up in the end, and the append then takes the turn that it needs.
 */
export async function writeAhead(clock: Clock, bytes: number, pieceBytes: number, write: (stepBytes: number) => boolean): Promise<void> {
  const stepBytes = Math.ceil(pieceBytes / stepsPerPiece)
  const turns = new TimeSlices(clock, turnMs)
  try {
    for (let left = roundsMax * Math.ceil(bytes / stepBytes); left > 0; await turns.next()) {
      for (let step = 0; step < stepsPerPiece && !turns.isOver; step += 1) {
        if (write(stepBytes)) return
        left -= 1
      }
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
  }
}

/** After the append, or in its place: takes away what was written ahead in vain. What fails then is no matter of this append, and still the disk's. */
export function endAhead(partition: HostedPartition, onDiskError: (partition: HostedPartition, error: DiskError) => void): void {
  try {
    partition.log.forgetAhead()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    onDiskError(partition, error)
  }
}

/** Who appends to a partition while a long append is under way there waits for its end: first come, first served. */
export class AppendQueues {
  private readonly ends = new Map<HostedPartition, Promise<void>>()

  get isEmpty(): boolean {
    return this.ends.size === 0
  }

  has(partition: HostedPartition): boolean {
    return this.ends.has(partition)
  }

  async inTurn(partition: HostedPartition, work: () => Promise<void>): Promise<void> {
    const before = this.ends.get(partition)
    const end = before === undefined ? work() : before.then(work)
    const settled = end.catch(() => undefined)
    this.ends.set(partition, settled)
    try {
      await end
    } finally {
      if (this.ends.get(partition) === settled) this.ends.delete(partition)
    }
  }
}
