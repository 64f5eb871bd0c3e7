import { InvalidArgumentError } from 'commander'
import type { Position } from '../../admin/records/positions.ts'
import type { Millis, Timestamp } from '../../base/units.ts'

const unitMs: Readonly<Record<string, Millis>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const isoTime = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?)(Z|[+-]\d\d:\d\d)?)?$/

const timeForms = 'a time such as 2026-01-31T12:00:00Z, @MILLISECONDS since 1970, or an age such as 15m'

/** Parses one of `timeForms`; null for other text. As in Kafka's tools, a time without a zone is UTC. */
function parseTime(text: string, now: Timestamp): Timestamp | null {
  if (/^@\d{1,15}$/.test(text)) return Number(text.slice(1))
  const [, amount, unit = ''] = /^-?(\d{1,9})(ms|s|m|h|d)$/.exec(text) ?? []
  if (amount !== undefined) return Math.max(0, now - Number(amount) * (unitMs[unit] ?? 1))
  const [, date, time = '00:00', zone = 'Z'] = isoTime.exec(text) ?? []
  if (date === undefined) return null
  const timestamp = Date.parse(`${date}T${time}${zone}`)
  // Date.parse accepts 30 February.
  return timestamp >= 0 && new Date(date).toISOString().startsWith(date) ? timestamp : null
}

/** Parses `start`, `end`, an offset, `-N` or a time; null for other text. */
export function parsePosition(text: string, now: Timestamp): Position | null {
  if (['start', 'beginning', 'earliest'].includes(text)) return { type: 'start' }
  if (['end', 'latest'].includes(text)) return { type: 'end' }
  if (/^\d{1,15}$/.test(text)) return { type: 'offset', offset: Number(text) }
  if (/^-\d{1,15}$/.test(text)) return { type: 'before-end', count: -Number(text) }
  const timestamp = parseTime(text, now)
  return timestamp === null ? null : { type: 'time', timestamp }
}

export function positionParser(text: string): Position {
  const position = parsePosition(text, Date.now())
  if (position === null) throw new InvalidArgumentError(`Expected start, end, an offset, -N, ${timeForms}.`)
  return position
}
