// An application's values, which may come from another realm, as under Jest.
import { SchemaError } from './codec.ts'

const tagOf = (value: unknown): string => Object.prototype.toString.call(value).slice('[object '.length, -1)

export function isBytes(value: unknown): value is Uint8Array {
  return tagOf(value) === 'Uint8Array'
}

export function isDate(value: unknown): value is Date {
  return tagOf(value) === 'Date'
}

/** A number beyond 2^53 has usually been rounded already, and its JSON text is yet another integer. */
export function isUnsafeInteger(value: unknown): value is number {
  return Number.isInteger(value) && !Number.isSafeInteger(value)
}

/** Refuses an integer that a field would store as another one. A field is floating-point or exact. */
export function checkInteger(value: unknown, isFloatingPoint: boolean): void {
  if (!isFloatingPoint && isUnsafeInteger(value)) throw new SchemaError('a number beyond 2^53 is not exact; use a bigint')
  if (isFloatingPoint && typeof value === 'bigint' && !(Number.isFinite(Number(value)) && BigInt(Number(value)) === value))
    throw new SchemaError('a floating-point field cannot hold this bigint exactly')
}

/** JSON as the Avro and Protobuf encoders read it. Unlike JSON.stringify, it refuses a value instead of changing it. */
export function stringifyValue(value: unknown): string {
  if (value === null || typeof value === 'boolean' || typeof value === 'bigint') return String(value)
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value === 'number') return Number.isFinite(value) ? String(value) : `"${value}"`
  if (isBytes(value)) return `"${Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64')}"`
  if (isDate(value)) return `"${value.toISOString()}"`
  if (Array.isArray(value)) return `[${Array.from(value, stringifyValue).join(',')}]`
  if (tagOf(value) !== 'Object') throw new SchemaError(`the type ${tagOf(value)} cannot be encoded`)
  const members = Object.entries(value as object).filter(([, it]) => it !== undefined)
  return `{${members.map(([name, it]) => `${JSON.stringify(name)}:${stringifyValue(it)}`).join(',')}}`
}
