// Avro's logical types for dates and times, as ISO 8601. Date handles only the whole seconds, so that nanoseconds stay exact.
import { type ExactJson, scaledInteger } from '../exact-json.ts'

export interface TimeFormat {
  /** Null outside the years 0 to 9999, or for a time of day outside the day. */
  format(count: bigint): string | null
  /** Null if the text is invalid, or more precise than the type. */
  parse(text: string): bigint | null
}

/** Counts units of 10^-`digits` seconds since 1970, without a zone. */
function localTimestamp(digits: number): TimeFormat {
  const perSecond = 10n ** BigInt(digits)
  return {
    format(count) {
      const fraction = ((count % perSecond) + perSecond) % perSecond
      const seconds = isoSeconds(Number((count - fraction) / perSecond) * 1000)
      return seconds === null ? null : `${seconds}.${String(fraction).padStart(digits, '0')}`
    },
    parse(text) {
      const [, seconds = '', decimals = ''] = /^(.{19})(\.\d+)?$/.exec(text) ?? []
      const ms = Date.parse(`${seconds}Z`)
      const fraction = scaledInteger(`0${decimals}`, digits)
      // Date.parse also accepts other notations, and February 30.
      return fraction === null || isoSeconds(ms) !== seconds ? null : BigInt(ms / 1000) * perSecond + fraction
    },
  }
}

function isoSeconds(ms: number): string | null {
  const time = new Date(ms)
  return time.getUTCFullYear() >= 0 && time.getUTCFullYear() <= 9999 ? time.toISOString().slice(0, 19) : null
}

function timestamp(digits: number): TimeFormat {
  const local = localTimestamp(digits)
  return {
    format: (count) => local.format(count)?.concat('Z') ?? null,
    parse(text) {
      const [, time = '', sign, hours = '0', minutes = '0'] = /^(.*)(?:Z|([+-])([01]\d|2[0-3]):([0-5]\d))$/.exec(text) ?? []
      const count = local.parse(time)
      const offsetSeconds = (sign === '-' ? -60 : 60) * (60 * Number(hours) + Number(minutes))
      return count === null ? null : count - BigInt(offsetSeconds) * 10n ** BigInt(digits)
    },
  }
}

function timeOfDay(digits: number): TimeFormat {
  const local = localTimestamp(digits)
  const firstDay = '1970-01-01T'
  return { format: (count) => local.format(count)?.split(firstDay)[1] ?? null, parse: (text) => local.parse(firstDay + text) }
}

function date(): TimeFormat {
  const local = localTimestamp(0)
  const secondsPerDay = 86_400n
  return {
    format: (days) => local.format(days * secondsPerDay)?.slice(0, 10) ?? null,
    parse(text) {
      const seconds = local.parse(`${text}T00:00:00`)
      return seconds === null ? null : seconds / secondsPerDay
    },
  }
}

const formats = {
  int: new Map([
    ['date', date()],
    ['time-millis', timeOfDay(3)],
  ]),
  long: new Map([
    ['time-micros', timeOfDay(6)],
    ['timestamp-millis', timestamp(3)],
    ['timestamp-micros', timestamp(6)],
    ['timestamp-nanos', timestamp(9)],
    ['local-timestamp-millis', localTimestamp(3)],
    ['local-timestamp-micros', localTimestamp(6)],
    ['local-timestamp-nanos', localTimestamp(9)],
  ]),
}

export function timeFormatOf(kind: 'int' | 'long', logicalType: ExactJson | undefined): TimeFormat | null {
  return typeof logicalType === 'string' ? (formats[kind].get(logicalType) ?? null) : null
}
