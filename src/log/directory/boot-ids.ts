import type { Millis, Timestamp } from '../../base/units.ts'

const prefix = 'booted at '
const resolutionMs: Millis = 10_000

/**
 * A substitute for the boot id, from the wall clock and the uptime. A clock that is set back can hide a reboot from it, so only development
 * and test clusters use it.
 */
export function estimatedBootId(bootedAt: Timestamp): string {
  return `${prefix}${Math.round(bootedAt / resolutionMs) * resolutionMs}`
}

/** Two estimates of one boot may be rounded differently. An estimate never matches a real or a missing boot id. */
export function isSameBoot(stored: string, current: string | null): boolean {
  return current !== null && (stored === current || Math.abs(bootTimeOf(stored) - bootTimeOf(current)) <= resolutionMs)
}

function bootTimeOf(id: string): Timestamp {
  return id.startsWith(prefix) ? Number(id.slice(prefix.length)) : NaN
}
