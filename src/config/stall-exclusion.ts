import type { Millis } from '../base/units.ts'

/** The default of `odradek.broker.stall.exclusion.max.ms`. */
export const stallExclusionMaxMsDefault: Millis = 300_000

/**
 * Whether an ISR of this size admits a broker that is excluded as slow or stalling (decision 0072). A leader alone always does, because its
 * own failure would take the partition offline.
 */
export function needsExcludedReplica(isrSize: number, minIsr: number): boolean {
  return isrSize < Math.max(minIsr, 2)
}
