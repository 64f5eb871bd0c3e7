// The payload is JSON text. Only encoding validates it: a stored record that violates its schema is still worth reading.
import { type OutputUnit, type Schema, validate } from '@cfworker/json-schema'
import { jsonChildren } from '../base/json-source.ts'
import { messageOf } from '../base/log-text.ts'
import { type SchemaCodec, SchemaError, type SchemaSource } from './codec.ts'
import { isObject, mismatch, parseExact, utf8Text } from './exact-json.ts'
import { type JsonSchema, type LinkedJsonSchema, linkJsonSchema } from './json/linker.ts'
import { allowingOverlap } from './json/overlap.ts'
import { jsonSample } from './json/sample.ts'
import { type FieldPath, undeclaredPaths } from './json/undeclared.ts'

const violationsShownMax = 3

interface JsonSchemaCodec extends SchemaCodec {
  /** Validates like `encode`, but the value may match several branches of a `oneOf`. */
  checkReadable(json: string): void
  /** `json` must be valid for the schema. */
  undeclaredPaths(json: string): FieldPath[]
}

export function jsonSchemaCodec(source: SchemaSource): JsonSchemaCodec {
  const schema = parseSchema(source.schema)
  let linked: LinkedJsonSchema | undefined
  let forReading: LinkedJsonSchema | undefined
  function withLinked<T>(work: (linked: LinkedJsonSchema) => T): T {
    try {
      linked ??= linkJsonSchema(schema, new Map(source.references.map((it) => [it.name.replace(/#.*/, ''), parseSchema(it.schema)])))
      return work(linked)
    } catch (error) {
      // The message for an unresolved reference continues with every key of `targets`.
      throw new SchemaError(`cannot apply the JSON schema: ${messageOf(error).replace(/\.?\s+(Absolute URI|Known schemas).*/s, '')}`)
    }
  }
  function check(json: string, select: (linked: LinkedJsonSchema) => LinkedJsonSchema): void {
    // Refuses conflicting values for one name, of which validation would see only the last.
    parseExact(json)
    const violations = withLinked((it) => {
      const { root, draft, targets } = select(it)
      return validate(JSON.parse(json), root, draft, targets).errors
    })
    if (violations.length > 0) throw new SchemaError(describeViolations(violations))
  }
  return {
    checkReadable: (json) => check(json, (it) => (forReading ??= allowingOverlap(it))),
    undeclaredPaths: (json) => withLinked((it) => undeclaredPaths(it, JSON.parse(json))),
    decode(payload) {
      const text = utf8Text(payload)
      try {
        JSON.parse(text)
      } catch (error) {
        throw new SchemaError(`invalid JSON: ${messageOf(error)}`)
      }
      return jsonChildren(`[${text}]`).join('')
    },
    encode(json) {
      check(json, (it) => it)
      return { payload: Buffer.from(json), messageIndexes: null }
    },
    sample: () => withLinked(jsonSample),
    takesArrays: () => withLinked(({ root, targets }) => allowsArrays(root, targets)),
  }
}

function parseSchema(text: string): Schema | boolean {
  const schema = parseExact(text)
  if (typeof schema !== 'boolean' && !isObject(schema)) throw mismatch('an object or a boolean', schema)
  return JSON.parse(text) as Schema | boolean
}

function allowsArrays(schema: JsonSchema, targets: LinkedJsonSchema['targets']): boolean {
  if (typeof schema === 'boolean') return schema
  const allows = (it: JsonSchema): boolean => allowsArrays(it, targets)
  const { type = 'array', allOf = [], anyOf = [true], oneOf = [true], __absolute_ref__: key = '' } = schema
  return [type].flat().includes('array') && allows(targets[key] ?? true) && allOf.every(allows) && anyOf.some(allows) && oneOf.some(allows)
}

/** The validator lists each enclosing value before the value that failed. Only the innermost errors give a reason. */
function describeViolations(errors: readonly OutputUnit[]): string {
  const location = errors.reduce((inner, it) => (it.instanceLocation.startsWith(`${inner}/`) ? it.instanceLocation : inner), '#')
  const innermost = errors.filter((it) => it.instanceLocation === location && it.keyword !== '$ref' && it.keyword !== 'false')
  // The validator words an exclusive minimum like an inclusive one.
  const reasons = innermost
    .slice(0, violationsShownMax)
    .map((it) => (it.keyword === 'exclusiveMinimum' ? it.error.replace('less than', 'less than or equal to') : it.error))
  const reason = reasons.join(' ').replace(/\.$/, '') || 'the schema does not allow it'
  return location === '#' ? reason : `field ${decodeURI(location.slice(2)).replaceAll('/', '.')}: ${reason}`
}
