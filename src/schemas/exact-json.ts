// JSON values whose numbers keep their digits. JSON.parse rounds integers beyond 2^53 and long decimals.
import { LosslessNumber, parse } from 'lossless-json'
import { TextDecoder } from 'node:util'
import { messageOf, printable, truncated } from '../base/log-text.ts'
import { SchemaError } from './codec.ts'

export type ExactJson = null | boolean | string | LosslessNumber | ExactJson[] | ExactObject
export interface ExactObject {
  readonly [name: string]: ExactJson
}
export type JsonKind = 'null' | 'boolean' | 'string' | 'number' | 'array' | 'object'

export function parseExact(text: string): ExactJson {
  try {
    return parse(text) as ExactJson
  } catch (error) {
    throw new SchemaError(`invalid JSON: ${error instanceof RangeError ? 'it is nested too deeply' : printable(messageOf(error))}`)
  }
}

export function isNumber(value: ExactJson | undefined): value is LosslessNumber {
  return value instanceof LosslessNumber
}

export function isObject(value: ExactJson | undefined): value is ExactObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !isNumber(value)
}

export function kindOf(value: ExactJson): JsonKind {
  if (value === null) return 'null'
  if (typeof value === 'string') return 'string'
  if (typeof value === 'boolean') return 'boolean'
  if (isNumber(value)) return 'number'
  return Array.isArray(value) ? 'array' : 'object'
}

export function mismatch(expected: string, value: ExactJson | undefined): SchemaError {
  return new SchemaError(`expected ${expected}, got ${describe(value)}`)
}

function describe(value: ExactJson | undefined): string {
  if (value === undefined) return 'nothing'
  if (Array.isArray(value) || isObject(value)) return `an ${kindOf(value)}`
  const text = isNumber(value) ? value.value : JSON.stringify(value)
  return truncated(text, 60)
}

/** A number or numeric string times 10^`scale`, or null if that is not an integer. The pattern bounds the cost of the arithmetic. */
export function scaledInteger(value: ExactJson | undefined, scale = 0): bigint | null {
  const text = isNumber(value) ? value.value : value
  const match = typeof text === 'string' ? /^(-?\d{1,2500})(?:\.(\d{1,2500}))?(?:e([+-]?\d{1,3}))?$/i.exec(text) : null
  if (match === null) return null
  const [, whole = '', fraction = '', exponent = '0'] = match
  const digits = BigInt(whole + fraction)
  const shift = scale + Number(exponent) - fraction.length
  const factor = 10n ** BigInt(Math.abs(shift))
  if (shift >= 0) return digits * factor
  return digits % factor === 0n ? digits / factor : null
}

/** Drops the digits that a 32-bit float gains as a double: 0.1, not 0.10000000149011612. */
export function shortestFloat(value: number): number {
  for (let digits = 6; digits <= 9; digits += 1) {
    const rounded = Number(value.toPrecision(digits))
    if (Object.is(Math.fround(rounded), value)) return rounded
  }
  return value
}

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export function utf8Text(bytes: Uint8Array): string {
  try {
    return utf8.decode(bytes)
  } catch {
    throw new SchemaError('the text is not valid UTF-8')
  }
}
