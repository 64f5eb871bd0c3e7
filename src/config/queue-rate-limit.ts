import type { Millis } from '../base/units.ts'
import { millisOf } from './value-units.ts'

/** One key holds both numbers, so that no change and no mirror can apply half of a limit. */
export const rateLimitKey = 'odradek.share.rate.limit'

/** At most `max` deliveries in any period of `perMs`. */
export interface QueueRateLimit {
  readonly max: number
  readonly perMs: Millis
}

const unitsMs = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 })

export const rateLimitRanges = { max: [1, 1_000_000_000], perMs: [1, 366 * 86_400_000] } as const
/** Completes "Expected …". */
export const rateLimitForm = 'a count from 1 to 1000000000 and a period from 1ms to 366d, such as 10/1m or 5000/1s'

/** Null if the text is missing or invalid. `10/m` means `10/1m`. */
export function parseRateLimit(text: string | null | undefined): QueueRateLimit | null {
  const [, count, period] = /^(\d+)\/(.+)$/.exec(text?.trim() ?? '') ?? []
  if (period === undefined) return null
  const limit = { max: Number(count), perMs: Math.ceil(millisOf(/^[a-z]/i.test(period) ? `1${period}` : period) ?? NaN) }
  const isInRange = (key: keyof QueueRateLimit): boolean => limit[key] >= rateLimitRanges[key][0] && limit[key] <= rateLimitRanges[key][1]
  return isInRange('max') && isInRange('perMs') ? limit : null
}

export function rateLimitText({ max, perMs }: QueueRateLimit): string {
  const [unit, size] = unitsMs.find((it) => perMs % it[1] === 0) ?? ['ms', 1]
  return `${max}/${perMs / size}${unit}`
}

export function isSameRateLimit(a: QueueRateLimit | null, b: QueueRateLimit | null): boolean {
  return a?.max === b?.max && a?.perMs === b?.perMs
}
