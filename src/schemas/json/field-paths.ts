// The names of a value's fields in the errors of the JSON codecs.
import { SchemaError } from '../codec.ts'

export const undeclaredFieldModes = ['refuse', 'drop', 'keep'] as const
export type UndeclaredFieldMode = (typeof undeclaredFieldModes)[number]

const pathsShownMax = 10
const fieldName = /^(?!.*\d{4})[\p{L}_$][\p{L}\d_$-]{0,31}$/u

/** A key that looks like no name may be data, such as an id or an email address, so messages show it as `*`. */
export function shownKey(key: string): string {
  return fieldName.test(key) ? key : '*'
}

export function listOfPaths(paths: readonly string[]): string {
  return paths.slice(0, pathsShownMax).join(', ') + (paths.length > pathsShownMax ? ` and ${paths.length - pathsShownMax} more` : '')
}

export function undeclaredError(paths: readonly string[]): SchemaError {
  const advice = "Declare or remove such fields, or give the codec the option undeclaredFields: 'drop'"
  return new SchemaError(`the schema does not declare ${listOfPaths(paths)}. ${advice}`)
}
