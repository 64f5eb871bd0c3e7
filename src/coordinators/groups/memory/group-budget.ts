import type { Millis } from '../../../base/units.ts'
import type { Growth } from './estimates.ts'

/** A measurement visits every group. It is repeated after this time, or after this fraction of the limit has been admitted. */
export const measurementKeptMs: Millis = 5_000
const unmeasuredFractionMax = 1 / 64
const groupFractionMax = 1 / 2
/** A broker at its limit may take over the groups of other such brokers. Their consumers must still be able to restart. */
const existingGroupsFactor = 4

export type VisitGroupSize = (groupId: string, bytes: number) => void

/**
 * Decides whether the groups of a broker may grow. Replay never asks, so stored groups always load.
 *
 *  1. At the limit, no group is created.
 *  2. A group that takes `groupFractionMax` of the limit gets no further members or offsets.
 *  3. Other groups grow until the total is `existingGroupsFactor` times the limit, so a flood of groups does not affect them.
 *  4. Only measured state causes a refusal, because an admitted request may still fail.
 */
export class GroupBudget {
  private readonly measure: (visit: VisitGroupSize) => void
  private readonly oversized = new Set<string>()
  private measuredBytes = 0
  private measuredAt: Millis = -Infinity
  private admittedBytes = 0

  constructor(measure: (visit: VisitGroupSize) => void) {
    this.measure = measure
  }

  admit({ groupId, isNewGroup, bytes }: Growth, bytesMax: number, now: Millis): boolean {
    if (bytesMax === Infinity) return true
    const used = this.usedBytes(bytesMax, now)
    if (used >= bytesMax * (isNewGroup ? 1 : existingGroupsFactor) || this.oversized.has(groupId)) return false
    this.admittedBytes += bytes
    return true
  }

  usedBytes(bytesMax: number, now: Millis): number {
    if (now - this.measuredAt < measurementKeptMs && this.admittedBytes < bytesMax * unmeasuredFractionMax) return this.measuredBytes
    this.measuredAt = now
    this.measuredBytes = 0
    this.admittedBytes = 0
    this.oversized.clear()
    this.measure((groupId, bytes) => {
      this.measuredBytes += bytes
      if (bytes >= bytesMax * groupFractionMax) this.oversized.add(groupId)
    })
    return this.measuredBytes
  }
}
