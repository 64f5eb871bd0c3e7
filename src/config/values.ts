import { unreachable } from '../base/assert.ts'
import type { ConfigKey, ConfigType, Validator } from './config-key.ts'
import { parseOffsetReset } from './offset-reset.ts'

/**
 * Values are parsed as in Kafka's ConfigDef: whitespace is trimmed, numbers have Java syntax, and lists are split at commas. A long is a
 * bigint to avoid rounding; `asNumber` clamps it to a safe integer.
 */
export type ConfigValue = boolean | number | bigint | string | readonly string[]

export type Parsed = { readonly value: ConfigValue } | { readonly problem: string }

/** Parses and validates a value. A problem is Kafka's message, which includes the key and the value, except for passwords. */
export function parseValue(key: ConfigKey, text: string): Parsed {
  if (key.validator?.kind === 'range' && key.validator.orWord === text.trim()) return { value: text.trim() }
  const parsed = parseType(key.type, text)
  if ('expected' in parsed) {
    return { problem: `Invalid value ${displayValue(key, text)} for configuration ${key.name}: ${parsed.expected}` }
  }
  const validator = key.validator
  if (validator === undefined) return { value: parsed.value }
  const value = validator.kind === 'list' || validator.kind === 'listOf' ? asList(parsed.value) : parsed.value
  return checkValidator(key, validator, value) ?? { value }
}

/** Undefined if the key is unknown, or if the text is missing or invalid. */
export function valueIfValid(key: ConfigKey | undefined, text: string | null | undefined): ConfigValue | undefined {
  if (key === undefined || text === undefined || text === null) return undefined
  const parsed = parseValue(key, text)
  return 'value' in parsed ? parsed.value : undefined
}

/** Returns null if the value is valid. */
export function validateValue(key: ConfigKey, text: string): string | null {
  const parsed = parseValue(key, text)
  return 'problem' in parsed ? parsed.problem : null
}

function displayValue(key: ConfigKey, text: string): string {
  return key.type === 'password' ? '[hidden]' : text
}

type Typed = { readonly value: ConfigValue } | { readonly expected: string }

function parseType(type: ConfigType, text: string): Typed {
  const trimmed = text.trim()
  switch (type) {
    case 'boolean':
      return parseBoolean(trimmed)
    case 'int':
      return parseInteger(trimmed, 'INT', 32n)
    case 'short':
      return parseInteger(trimmed, 'SHORT', 16n)
    case 'long':
      return parseInteger(trimmed, 'LONG', 64n)
    case 'double':
      return parseDouble(trimmed)
    case 'list':
      return { value: trimmed === '' ? [] : trimmed.split(/\s*,\s*/) }
    case 'password':
      return { value: text }
    case 'string':
    case 'class':
      return { value: trimmed }
    default:
      return unreachable(type)
  }
}

function parseBoolean(text: string): Typed {
  const lower = text.toLowerCase()
  if (lower === 'true') return { value: true }
  if (lower === 'false') return { value: false }
  return { expected: 'Expected value to be either true or false' }
}

const digitsMax = 40

function parseInteger(text: string, type: 'INT' | 'SHORT' | 'LONG', bits: bigint): Typed {
  const expected = `Not a number of type ${type}`
  if (!/^[+-]?\d+$/.test(text) || text.length > digitsMax) return { expected }
  const value = BigInt(text.startsWith('+') ? text.slice(1) : text)
  const limit = 1n << (bits - 1n)
  if (value < -limit || value >= limit) return { expected }
  return { value: type === 'LONG' ? value : Number(value) }
}

/** Java's Double.parseDouble accepts a trailing `d` or `f`. */
function parseDouble(text: string): Typed {
  if (!/^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?[dDfF]?$/.test(text)) return { expected: 'Not a number of type DOUBLE' }
  return { value: Number(text.replace(/[dDfF]$/, '')) }
}

type Problem = { readonly problem: string } | undefined

function checkValidator(key: ConfigKey, validator: Validator, value: ConfigValue): Problem {
  switch (validator.kind) {
    case 'range':
      return checkRange(key, validator, value)
    case 'gzipLevel':
      if (value === -1 || (typeof value === 'number' && value >= 1 && value <= 9)) return undefined
      return invalueIfValid(key, value, 'Value must be between 1 and 9 or equal to -1')
    case 'oneOf':
      return checkOneOf(key, validator, String(value))
    case 'list':
    case 'listOf':
      return checkList(key, validator, asList(value))
    case 'nonEmpty':
      return String(value) === '' ? invalueIfValid(key, value, 'String must be non-empty') : undefined
    case 'throttledReplicas':
      return checkThrottledReplicas(key, Array.isArray(value) ? value : [])
    case 'offsetReset':
      return checkOffsetReset(key, String(value))
    default:
      return unreachable(validator)
  }
}

function invalueIfValid(key: ConfigKey, value: ConfigValue, why: string): { readonly problem: string } {
  const displayValue = Array.isArray(value) ? `[${value.join(', ')}]` : canonical(value, key.type)
  return { problem: `Invalid value ${displayValue} for configuration ${key.name}: ${why}` }
}

function checkRange(key: ConfigKey, range: { readonly min?: number; readonly max?: number }, value: ConfigValue): Problem {
  if (typeof value !== 'number' && typeof value !== 'bigint') return undefined
  if (range.min !== undefined && value < range.min) return invalueIfValid(key, value, `Value must be at least ${range.min}`)
  if (range.max !== undefined && value > range.max) return invalueIfValid(key, value, `Value must be no more than ${range.max}`)
  return undefined
}

function checkOneOf(key: ConfigKey, validator: { readonly values: readonly string[]; readonly anyCase?: true }, value: string): Problem {
  const { values, anyCase } = validator
  if (values.includes(value)) return undefined
  if (anyCase === true) {
    const upper = value.toUpperCase()
    if (values.some((it) => it.toUpperCase() === upper)) return undefined
    return invalueIfValid(key, value, `String must be one of (case insensitive): ${values.join(', ')}`)
  }
  return invalueIfValid(key, value, `String must be one of: ${values.join(', ')}`)
}

function checkList(
  key: ConfigKey,
  validator: { readonly kind: 'list' | 'listOf'; readonly values?: readonly string[]; readonly empty: boolean },
  items: readonly string[],
): Problem {
  if (items.length === 0) {
    const values = validator.values === undefined ? 'any non-empty value' : `[${validator.values.join(', ')}]`
    return validator.empty ? undefined : { problem: `Configuration '${key.name}' must not be empty. Valid values include: ${values}` }
  }
  const { values } = validator
  const unexpected = items.find((item) => item === '' || values?.includes(item) === false)
  if (unexpected === undefined) return undefined
  if (unexpected === '') return { problem: `Configuration '${key.name}' values must not be empty.` }
  return invalueIfValid(key, unexpected, `String must be one of: ${values?.join(', ') ?? ''}`)
}

function checkThrottledReplicas(key: ConfigKey, items: readonly string[]): Problem {
  if (items.every((item) => /^\d+:\d+$/.test(item)) || (items.length === 1 && items[0] === '*')) return undefined
  const form = `the literal '*' or a list of replicas in the following format: [partitionId]:[brokerId],[partitionId]:[brokerId],...`
  return invalueIfValid(key, items, `${key.name} must be ${form}`)
}

function checkOffsetReset(key: ConfigKey, value: string): Problem {
  if (parseOffsetReset(value) !== null) return undefined
  const form = `The value must be either 'earliest', 'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.`
  return invalueIfValid(key, value, `Invalid value \`${value}\` for configuration ${key.name}. ${form}`)
}

/** Formats a value as Kafka returns it (ConfigDef.convertToString). */
export function canonical(value: ConfigValue, type: ConfigType): string {
  if (Array.isArray(value)) return value.join(',')
  return type === 'double' && typeof value === 'number' ? javaDouble(value) : String(value)
}

/** Java's Double.toString: always a fraction; an exponent below 10^-3 and from 10^7. */
export function javaDouble(value: number): string {
  const magnitude = Math.abs(value)
  if (value === 0 || (magnitude >= 1e-3 && magnitude < 1e7)) return Number.isInteger(value) ? `${value}.0` : String(value)
  const [digits = '', exponent = '0'] = value.toExponential().split('e')
  return `${digits.includes('.') ? digits : `${digits}.0`}E${Number(exponent)}`
}

/** Clamps a long to the safe integers. The limit, 285,000 years in milliseconds or 8 PiB, is effectively unlimited. */
export function asNumber(value: ConfigValue): number {
  if (typeof value === 'bigint') {
    if (value > BigInt(Number.MAX_SAFE_INTEGER)) return Number.MAX_SAFE_INTEGER
    if (value < BigInt(Number.MIN_SAFE_INTEGER)) return Number.MIN_SAFE_INTEGER
    return Number(value)
  }
  return Number(value)
}

/** Drops duplicates, as Kafka does for lists that represent sets. */
export function asList(value: ConfigValue): readonly string[] {
  return Array.isArray(value) ? [...new Set<string>(value)] : [String(value)]
}
