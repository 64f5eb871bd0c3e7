import type { Millis } from '../base/units.ts'

export function ageText(ageMs: Millis): string {
  const [unit, unitMs] = Object.entries({ d: 86_400_000, h: 3_600_000, min: 60_000 }).find(([, ms]) => ageMs >= 2 * ms) ?? ['s', 1000]
  return `${Math.max(0, Math.round(ageMs / unitMs))} ${unit}`
}
