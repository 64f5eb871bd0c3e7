import { Buffer } from 'node:buffer' // Each use of the global calls a getter.
import { listOfPaths, undeclaredError } from '../../schemas/json/field-paths.ts'
import { jsonFormat } from '../../schemas/json/large-integers.ts'
import { check } from '../arguments/library-checks.ts'
import type { Codec, StandardSchema } from '../types.ts'
import { andThen, isPromise, type MaybePromise } from '../values.ts'
import { checkJsonOptions, jsonOptionNames, utf8 } from './codecs.ts'
import { findUndeclared } from './undeclared-fields.ts'

const issuesShownMax = 3

/** `first` is a schema, or else the options of a codec without one. */
export function jsonCodec(first: unknown, options?: unknown): Codec<unknown> {
  if (isStandardSchema(first)) return validatingCodec(first, options)
  const isOptions = first === undefined || (typeof first === 'object' && first !== null && 'largeIntegers' in first)
  const given = isOptions ? check.options('the options of json()', first ?? options, jsonOptionNames) : null
  if (given === null || given['undeclaredFields'] !== undefined)
    throw check.invalid('The argument of json()', 'a Standard Schema', first, ' For a JSON Schema, use jsonSchema().')
  const { parse, stringify } = jsonFormat(checkJsonOptions(given).largeIntegers)
  return { encode: (value) => Buffer.from(stringify(value)), decode: (bytes) => parse(utf8.decode(bytes)) }
}

function isStandardSchema(value: unknown): value is StandardSchema {
  return typeof (value as Partial<StandardSchema> | null | undefined)?.['~standard']?.validate === 'function'
}

/** Validates the JSON form of a value, so that it accepts exactly the values that a consumer with the same schema accepts. */
function validatingCodec(schema: StandardSchema, options: unknown): Codec<unknown> {
  const { undeclaredFields, largeIntegers } = checkJsonOptions(check.options('the options of json()', options, jsonOptionNames))
  const format = jsonFormat(largeIntegers)
  const { parse, stringify } = format
  return {
    encode(value) {
      const text = stringify(value)
      const checked = validate(schema, parse(text))
      if (undeclaredFields === 'keep') return andThen(checked, () => Buffer.from(text))
      const again = (it: unknown): unknown => (isPromise(checked) ? validate(schema, it) : synchronous(validate(schema, it)))
      const found = andThen(checked, (output) => findUndeclared(format, text, output, again))
      return andThen(found, ({ paths, isComplete, valueWithout }) => {
        if (!isComplete)
          throw new Error(
            "the schema transforms too many fields to find undeclared ones; use a strict schema with undeclaredFields: 'keep'",
          )
        if (paths.length === 0) return Buffer.from(text)
        if (undeclaredFields === 'refuse') throw undeclaredError(paths)
        const stored = valueWithout()
        if (stored !== null) return Buffer.from(stringify(stored))
        throw new Error(
          `cannot drop ${listOfPaths(paths)}, which a class or function in the schema's output may use; send without that transform`,
        )
      })
    },
    decode: (bytes) => validate(schema, parse(utf8.decode(bytes))),
  }
}

function validate(schema: StandardSchema, value: unknown): MaybePromise<unknown> {
  return andThen(schema['~standard'].validate(value), (result) => {
    if (result.issues === undefined) return result.value
    const reasons = result.issues.slice(0, issuesShownMax).map(({ message, path = [] }) => {
      const field = path.map((it) => String(typeof it === 'object' ? it.key : it)).join('.')
      return field === '' ? message : `field ${field}: ${message}`
    })
    throw new Error(reasons.join('; '), { cause: result.issues })
  })
}

/** Zod returns a promise if a transform throws. That must not make a synchronous codec asynchronous. */
function synchronous(result: unknown): unknown {
  if (!isPromise(result)) return result
  result.then(undefined, () => {})
  throw new Error('the schema has become asynchronous')
}
