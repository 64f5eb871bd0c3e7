// JSON whose integers are never rounded unnoticed. This file imports no package, because `json()` of the client uses it.
import { SchemaError } from '../codec.ts'
import { shownKey } from './field-paths.ts'

export const largeIntegerModes = ['refuse', 'bigint', 'round'] as const
export type LargeIntegers = (typeof largeIntegerModes)[number]

/** `stringify` returns only text that `parse` accepts. */
export interface JsonFormat {
  readonly parse: (text: string) => unknown
  readonly stringify: (value: unknown) => string
}

interface SourceTextJson {
  parse(text: string, reviver: (key: string, value: unknown, context: { readonly source?: string }) => unknown): unknown
  rawJSON(text: string): unknown
}

/** TypeScript's library lacks the proposal "JSON.parse source text access". */
const sourceTextJson = JSON as unknown as SourceTextJson
/** 2^53 has 16 digits. A reviver is slow, so other texts do without one. */
const mayHaveLargeInteger = /(?:^|[\s:,[-])\d{16}/

export function jsonFormat(mode: LargeIntegers): JsonFormat {
  function parse(text: string): unknown {
    if (mode === 'round' || !mayHaveLargeInteger.test(text)) return JSON.parse(text)
    return sourceTextJson.parse(text, (key, value, { source = '' }) => {
      if (typeof value !== 'number' || !isLargeInteger(value, source)) return value
      if (mode === 'bigint') return BigInt(source)
      if (holdsExactly(value, source)) return value
      throw refusal(key)
    })
  }
  function stringify(value: unknown): string {
    const text = (mode === 'bigint' ? JSON.stringify(value, withBigints) : JSON.stringify(value)) as string | undefined
    if (text === undefined) throw new TypeError(`a ${typeof value} has no JSON form`)
    if (mode !== 'refuse' || !mayHaveLargeInteger.test(text)) return text
    const exact = JSON.stringify(value, withExponents)
    // The replacer sees neither raw JSON nor the number in a Number object.
    parse(exact)
    return exact
  }
  return { parse, stringify }
}

/** A fraction or an exponent marks a floating-point number, which its writer expects to be rounded. */
function isLargeInteger(value: number, source: string): boolean {
  return !Number.isSafeInteger(value) && /^-?\d+$/.test(source)
}

/** `String` must give the integer back too, as it does for 10^18. Otherwise an id would change in the application's next URL or query. */
function holdsExactly(value: number, source: string): boolean {
  return String(value) === source && BigInt(value) === BigInt(source)
}

/** From 2^53 to 10^21, JSON.stringify pads a number's shortest digits with zeros, which usually gives another integer. */
function isPadded(value: unknown): value is number {
  return typeof value === 'number' && isLargeInteger(value, String(value))
}

/** The exponent shows a reader that the last digits are unknown. */
function withExponents(_key: string, value: unknown): unknown {
  return isPadded(value) && !holdsExactly(value, String(value)) ? sourceTextJson.rawJSON(value.toExponential()) : value
}

/** The exponent keeps a large number from being read back as a bigint. */
function withBigints(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return sourceTextJson.rawJSON(String(value))
  return isPadded(value) ? sourceTextJson.rawJSON(value.toExponential()) : value
}

function refusal(key: string): SchemaError {
  const advice = "Use a string, or give the codec the option largeIntegers: 'bigint' or 'round'"
  return new SchemaError(
    `${key === '' ? 'the value' : `field ${shownKey(key)}`} is an integer that a number cannot hold exactly. ${advice}`,
  )
}
