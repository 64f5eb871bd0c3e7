import type { Millis } from '../base/units.ts'

/** A value of `share.auto.offset.reset`. */
export type OffsetReset = { readonly kind: 'latest' | 'earliest' } | { readonly kind: 'by-duration'; readonly durationMs: Millis }

const duration = /^by_duration:[+]?P(?!$)(?:(\d+)D)?(?:T(?=\d)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/
/** Days, hours, minutes and seconds, in the order of the groups of `duration`. */
const unitsMs: readonly Millis[] = [86_400_000, 3_600_000, 60_000, 1_000]

/** Null if the text is invalid. */
export function parseOffsetReset(text: string): OffsetReset | null {
  if (text === 'latest' || text === 'earliest') return { kind: text }
  const match = duration.exec(text)
  if (match === null) return null
  return { kind: 'by-duration', durationMs: unitsMs.reduce((sum, unitMs, at) => sum + Number(match[at + 1] ?? 0) * unitMs, 0) }
}
