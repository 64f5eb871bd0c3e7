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
      throw refusal(key, "Use a string, or give the codec the option largeIntegers: 'bigint' or 'round'")
    })
  }
  function stringify(value: unknown): string {
    const text = (mode === 'bigint' ? JSON.stringify(value, withBigints) : JSON.stringify(value)) as string | undefined
    if (text === undefined) throw new TypeError(`a ${typeof value} has no JSON form`)
    if (mode === 'refuse' && mayHaveLargeInteger.test(text)) parse(text)
    return text
  }
  return { parse, stringify }
}

/** A fraction or an exponent marks a floating-point number, which its writer expects to be rounded. */
function isLargeInteger(value: number, source: string): boolean {
  return !Number.isSafeInteger(value) && /^-?\d+$/.test(source)
}

/** Both `String` and `BigInt` must give the integer back, as they do for 10^18. */
function holdsExactly(value: number, source: string): boolean {
  return String(value) === source && BigInt(value) === BigInt(source)
}

function withBigints(key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return sourceTextJson.rawJSON(String(value))
  if (typeof value === 'number' && isLargeInteger(value, String(value)) && !holdsExactly(value, String(value)))
    throw refusal(key, 'Use a bigint')
  return value
}

function refusal(key: string, advice: string): SchemaError {
  return new SchemaError(
    `${key === '' ? 'the value' : `field ${shownKey(key)}`} is an integer that a number cannot hold exactly. ${advice}`,
  )
}
