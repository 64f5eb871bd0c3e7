// The promise: abandoned groups leave part of the memory limit free for new groups. A group is evicted only while the groups exceed
// `evictionFraction` of the limit, and only if Kafka would already have deleted all its offsets.
import type { Timestamp } from '../../../base/units.ts'

/** Below the threshold of the alert on this limit. */
export const evictionFraction = 3 / 4

/** A group without members, all of whose offsets are older than `offsets.retention.minutes`. */
export interface AbandonedGroup {
  readonly groupId: string
  readonly bytes: number
  /** When its last offset reached that age. */
  readonly since: Timestamp
  /** False if the group is deleted anyway. */
  readonly hasReadableOffset: boolean
}

/** The ids of the groups to evict, longest abandoned first. */
export function chooseEvictions(abandoned: readonly AbandonedGroup[], usedBytes: number, bytesMax: number): ReadonlySet<string> {
  let excessBytes = usedBytes - bytesMax * evictionFraction
  for (const { bytes, hasReadableOffset } of abandoned) if (!hasReadableOffset) excessBytes -= bytes
  const evicted = new Set<string>()
  for (const { groupId, bytes } of abandoned.filter((it) => it.hasReadableOffset).sort((a, b) => a.since - b.since)) {
    if (excessBytes <= 0) break
    evicted.add(groupId)
    excessBytes -= bytes
  }
  return evicted
}
