import type { Timestamp } from '../../base/units.ts'
import { clockToleranceMs } from '../../config/data-settings.ts'
import type { Poll } from './agreed-limits.ts'

/**
 * The median of the voters' clocks, or null if two middle ones differ. It dates the arrival of records. The agreed time cannot, because it
 * errs towards the past, which would make them expire early.
 */
export function clusterTimeOf({ votes }: Pick<Poll, 'votes'>): Timestamp | null {
  const times = [...votes.values()].flatMap((vote) => (typeof vote === 'object' ? vote.now : [])).sort((a, b) => a - b)
  const [lower, upper] = [times[Math.floor((times.length - 1) / 2)], times[Math.floor(times.length / 2)]]
  return lower !== undefined && upper !== undefined && upper - lower <= clockToleranceMs ? lower : null
}
