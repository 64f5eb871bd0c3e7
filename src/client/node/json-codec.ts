import { Buffer } from 'node:buffer' // Each use of the global calls a getter.
import { OdradekError } from '../../base/odradek-error.ts'
import { check } from '../arguments/library-checks.ts'
import type { Reporter } from '../events.ts'
import type { Codec, CodecContext, StandardSchema } from '../types.ts'
import { andThen, isPromise, type MaybePromise } from '../values.ts'
import { utf8 } from './codecs.ts'
import { findUndeclared, type Verdicts } from './undeclared-fields.ts'

const issuesShownMax = 3
const pathsShownMax = 10
/** For each client. */
const pathsReportedMax = 1_000
const reportedPaths = new WeakMap<Reporter, Set<string>>()

/** Validates the JSON form of a value, so that it accepts exactly the values that a consumer with the same schema accepts. */
export function jsonCodec(schema: StandardSchema | undefined, options?: unknown): Codec<unknown> {
  const { undeclaredFields } = check.options('the options of json()', options, ['undeclaredFields'])
  if (schema === undefined && undeclaredFields === undefined)
    return { encode: (value) => Buffer.from(textOf(value)), decode: (bytes): unknown => JSON.parse(utf8.decode(bytes)) }
  if (schema === undefined || typeof (schema as Partial<StandardSchema> | null)?.['~standard']?.validate !== 'function')
    throw check.invalid('The argument of json()', 'a Standard Schema', schema, ' For a JSON Schema, use jsonSchema().')
  const mode = check.oneOf('undeclaredFields', undeclaredFields ?? 'report', ['report', 'drop', 'refuse', 'keep'])
  // In a union, a verdict depends on the value. Only a report, which changes nothing, may reuse one.
  const verdicts: Verdicts | null = mode === 'report' ? new Map() : null
  return {
    encode(value, context) {
      const text = textOf(value)
      const checked = validate(schema, JSON.parse(text))
      if (mode === 'keep') return andThen(checked, () => Buffer.from(text))
      const again = (it: unknown): unknown => (isPromise(checked) ? validate(schema, it) : synchronous(validate(schema, it)))
      const found = andThen(checked, (output) => findUndeclared(text, output, again, verdicts))
      return andThen(found, ({ paths, isComplete, textWithout }) => {
        if (mode !== 'report' && !isComplete) throw new Error('the schema transforms too many fields for the option undeclaredFields')
        if (paths.length === 0) return Buffer.from(text)
        if (mode === 'refuse') throw new Error(`the schema does not declare ${listOf(paths)}`)
        if (mode === 'report') report(paths, context)
        const stored = mode === 'drop' ? textWithout() : text
        if (stored !== null) return Buffer.from(stored)
        throw new Error(
          `cannot drop ${listOf(paths)}, which a class or function in the schema's output may use; send without that transform`,
        )
      })
    },
    decode: (bytes) => validate(schema, JSON.parse(utf8.decode(bytes))),
  }
}

function textOf(value: unknown): string {
  const text = JSON.stringify(value) as string | undefined
  if (text === undefined) throw new TypeError(`a ${typeof value} has no JSON form`)
  return text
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

/** An application that calls the codec itself may pass no context. */
function report(paths: readonly string[], context: (CodecContext & { readonly reporter?: Reporter }) | undefined): void {
  if (context?.reporter === undefined) return
  const { topic, part, reporter } = context
  const reported = reportedPaths.get(reporter) ?? new Set()
  const keyOf = (path: string): string => `${topic} ${part} ${path}`
  const added = paths.filter((it) => !reported.has(keyOf(it)))
  if (added.length === 0 || reported.size >= pathsReportedMax) return
  for (const path of added.slice(0, pathsShownMax)) reported.add(keyOf(path))
  reportedPaths.set(reporter, reported)
  const advice = "Every reader of the topic can see them. Declare them, or pass { undeclaredFields: 'drop' }, 'refuse' or 'keep' to json()."
  const message = `A ${part} for topic ${topic} is sent with fields that its schema does not declare: ${listOf(added)}. ${advice}`
  reporter.onError(new OdradekError('UNDECLARED_FIELDS', message))
}

function listOf(paths: readonly string[]): string {
  return paths.slice(0, pathsShownMax).join(', ') + (paths.length > pathsShownMax ? ` and ${paths.length - pathsShownMax} more` : '')
}
