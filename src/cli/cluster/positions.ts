import { InvalidArgumentError } from 'commander'
import type { Position } from '../../network/client/records/positions.ts'
import type { Millis, Timestamp } from '../../base/units.ts'

const unitMs: Readonly<Record<string, Millis>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 }
const isoTime = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:[.,]\d{1,9})?)?) ?(?:Z|UTC|([+-]\d\d)(?::?(\d\d))?)?)?$/i
const yearMs: Millis = 365 * 86_400_000
/** A bare number looks like a time if it lies at most this far in the past. */
const plausibleAgeMs: Millis = 20 * yearMs

const timeForms = 'a time such as 2026-01-31T12:00:00Z, @MILLISECONDS since 1970 (or seconds, as in @1769860800s), or an age such as 15m'

/** As milliseconds, 9 to 11 digits are a time before 1974, and 15 digits one after the year 5000. */
export function likelyEpochUnit(value: number): 'seconds' | 'milliseconds' | 'microseconds or nanoseconds' {
  if (value >= 1e14) return 'microseconds or nanoseconds'
  return value >= 1e8 && value < 1e11 ? 'seconds' : 'milliseconds'
}

/** @throws InvalidArgumentError if the unit is missing and unlikely to be milliseconds */
function parseEpoch(amount: string, unit: string | undefined): Timestamp | null {
  const likely = likelyEpochUnit(Number(amount))
  if (unit === undefined && likely !== 'milliseconds') {
    const remedy = likely === 'seconds' ? `Write @${amount}s for seconds, or @${amount}ms` : `Write @${amount.slice(0, 13)}`
    throw new InvalidArgumentError(`@ takes milliseconds since 1970, but this looks like ${likely}. ${remedy}.`)
  }
  const timestamp = Math.round(Number(amount) * (unit === 's' ? 1_000 : 1))
  return Number.isSafeInteger(timestamp) ? timestamp : null
}

/** Only the log's end shows whether such a number can be an offset. */
function ambiguityOf(digits: string, now: Timestamp): string | null {
  const date = digits.replace(/^(\d{4})(\d\d)(\d\d)$/, '$1-$2-$3')
  const readings = [
    [`@${digits}ms`, 'milliseconds since 1970'],
    [`@${digits}s`, 'seconds since 1970'],
    [date, 'a date'],
  ] as const
  const found = readings.find(([text]) => {
    const timestamp = parseTime(text, now)
    return timestamp !== null && timestamp > now - plausibleAgeMs && timestamp < now + yearMs
  })
  return found === undefined ? null : `If you mean ${found[1]}, write ${found[0]}. For the end, write end.`
}

/** Parses one of `timeForms`; null for other text. As in Kafka's tools, a time without a zone is UTC. */
function parseTime(text: string, now: Timestamp): Timestamp | null {
  const [, epoch, epochUnit] = /^@(\d+(?:\.\d+)?)(ms|s)?$/.exec(text) ?? []
  if (epoch !== undefined) return parseEpoch(epoch, epochUnit)
  const [, amount, unit = ''] = /^-?(\d{1,9})(ms|s|m|h|d)$/.exec(text) ?? []
  if (amount !== undefined) return Math.max(0, now - Number(amount) * (unitMs[unit] ?? 1))
  const [, date, time = '00:00', zoneHours = '+00', zoneMinutes = '00'] = isoTime.exec(text) ?? []
  if (date === undefined) return null
  const timestamp = Date.parse(`${date}T${time.replace(',', '.')}${zoneHours}:${zoneMinutes}`)
  // Date.parse accepts 30 February.
  return timestamp >= 0 && new Date(date).toISOString().startsWith(date) ? timestamp : null
}

/** Parses `start`, `end`, an offset, `-N` or a time; null for other text. @throws InvalidArgumentError for an ambiguous time */
export function parsePosition(text: string, now: Timestamp): Position | null {
  if (['start', 'beginning', 'earliest'].includes(text)) return { type: 'start' }
  if (['end', 'latest'].includes(text)) return { type: 'end' }
  if (/^\d{1,15}$/.test(text)) {
    const ambiguity = ambiguityOf(text, now)
    return { type: 'offset', offset: Number(text), ...(ambiguity === null ? {} : { ambiguity }) }
  }
  if (/^-\d{1,15}$/.test(text)) return { type: 'before-end', count: -Number(text) }
  const timestamp = parseTime(text, now)
  return timestamp === null ? null : { type: 'time', timestamp }
}

export function positionParser(text: string): Position {
  const position = parsePosition(text, Date.now())
  if (position === null) throw new InvalidArgumentError(`Expected start, end, an offset, -N, ${timeForms}.`)
  return position
}
