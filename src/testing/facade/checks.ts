// Checks of the caller's arguments. Each takes the argument's name for the message, and returns the value with its type.
import { Buffer } from 'node:buffer'
import { inspect } from 'node:util'
import type { Millis } from '../../base/units.ts'
import { ClusterError, suggestion } from '../cluster-error.ts'

export const int32Max = 2 ** 31 - 1
export const timeoutMsDefault: Millis = 30_000

export function invalid(name: string, expected: string, value: unknown): ClusterError {
  const shown = inspect(value, { depth: 0, breakLength: Infinity, maxStringLength: 100, maxArrayLength: 5 })
  const advice = typeof (value as Partial<Promise<unknown>> | null | undefined)?.then === 'function' ? 'a promise. Add await' : shown
  return new ClusterError('INVALID_ARGUMENT', `${name} must be ${expected}, but is ${advice}.`)
}

export function checkInteger(name: string, value: unknown, min: number, max: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value
  throw invalid(name, `an integer from ${min} to ${max}`, value)
}

export function checkMillis(name: string, value: unknown, max: Millis = int32Max): Millis {
  if (typeof value === 'number' && value >= 0 && value <= max) return value
  throw invalid(name, `a number of milliseconds from 0 to ${max}`, value)
}

export function checkTimeout(value: unknown): Millis {
  return value === undefined ? timeoutMsDefault : checkMillis('timeoutMs', value)
}

/** The protocol's limit for a string. */
const stringBytesMax = 32_767

export function checkString(name: string, value: unknown): string {
  if (typeof value !== 'string' || value === '') throw invalid(name, 'a non-empty string', value)
  if (Buffer.byteLength(value) > stringBytesMax) throw invalid(name, `at most ${stringBytesMax} bytes long`, value)
  return value
}

export function checkBoolean(name: string, value: unknown): boolean {
  if (typeof value === 'boolean') return value
  throw invalid(name, 'true or false', value)
}

export function checkOneOf<T extends string>(name: string, value: unknown, choices: readonly T[]): T {
  const found = choices.find((it) => it === value)
  if (found !== undefined) return found
  const { message } = invalid(name, `one of ${choices.join(', ')}`, value)
  throw new ClusterError('INVALID_ARGUMENT', `${message}${typeof value === 'string' ? suggestion(value, choices) : ''}`)
}

/** Accepts a plain object of any realm. */
export function checkObject(name: string, value: unknown): Readonly<Record<string, unknown>> {
  if (Object.prototype.toString.call(value) === '[object Object]') return value as Record<string, unknown>
  throw invalid(name, 'an object', value)
}

/** An optional object that has only known keys. */
export function checkOptions<Key extends string>(name: string, value: unknown, keys: readonly Key[]): { readonly [Each in Key]?: unknown } {
  if (value === undefined) return {}
  const known: readonly string[] = keys
  const unknown = Object.keys(checkObject(name, value)).find((key) => !known.includes(key))
  if (unknown === undefined) return value as object
  const advice = suggestion(unknown, keys) || ` The options are ${keys.join(', ')}.`
  throw new ClusterError('INVALID_ARGUMENT', `Unknown option ${JSON.stringify(unknown)} in ${name}.${advice}`)
}

export function optional<T>(value: unknown, check: (value: unknown) => T): T | undefined {
  return value === undefined ? undefined : check(value)
}

export function checkPartitionIndex(partition: unknown): number {
  return checkInteger('partition', partition, 0, int32Max)
}

export function timeoutOf(method: string, options: unknown): number {
  return checkTimeout(checkOptions(`the options of ${method}`, options, ['timeoutMs']).timeoutMs)
}
