// Checks the arguments of callers that have no type checker.
import * as v from 'valibot'
import { AdminError } from '../network/client/admin-error.ts'

/** The protocol's limit for a string. */
const stringBytesMax = 32_767
const int32Max = 2 ** 31 - 1

export const shortString = v.pipe(v.string(), v.maxBytes(stringBytesMax))
export const text = v.pipe(shortString, v.nonEmpty('must not be empty'))
export const flag = v.optional(v.boolean(), false)
export const propertyValue = v.pipe(v.union([v.string(), v.number(), v.boolean()]), v.transform(String))
export const properties = recordOf(propertyValue)

/** `v.record` alone would read a Map or a promise as empty, and its message would quote a string, which may hold a secret. */
export function recordOf<Value extends v.GenericSchema>(value: Value) {
  const isPlainObject = (it: unknown): boolean => Object.prototype.toString.call(it) === '[object Object]'
  return v.pipe(v.unknown(), v.check(isPlainObject, 'must be an object of keys and values'), v.record(text, value))
}

export function integer(min: number, max = int32Max) {
  return v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))
}

/** Refuses unknown keys, so that a misspelled `dryRun` changes nothing. */
export function optionsOf<const Entries extends v.ObjectEntries>(entries: Entries) {
  return v.strictObject(entries, ({ expected }) => {
    if (expected === 'never') return `unknown option; the options are ${Object.keys(entries).join(', ')}`
    return expected === 'Object' ? 'must be an object' : 'is required'
  })
}

export function checked<Schema extends v.GenericSchema>(name: string, schema: Schema, value: unknown): v.InferOutput<Schema> {
  const result = v.safeParse(schema, value)
  if (result.success) return result.output
  const [issue] = result.issues
  const path = v.getDotPath(issue)
  throw invalidArgument(`${path === null ? name : `${name}.${path}`}: ${issue.message}.`)
}

export function invalidArgument(message: string): AdminError {
  return new AdminError('INVALID_ARGUMENT', message)
}
