// The payload is JSON text. Only encoding validates it: a stored record that violates its schema is still worth reading.
import { jsonChildren } from '../base/json-source.ts'
import { messageOf } from '../base/log-text.ts'
import { type SchemaCodec, SchemaError, type SchemaSource } from './codec.ts'
import { isObject, mismatch, parseExact, utf8Text } from './exact-json.ts'
import { type JsonSchema, type LinkedJsonSchema, linkJsonSchema, refTarget } from './json/linker.ts'
import { allowingOverlap } from './json/overlap.ts'
import { jsonSample } from './json/sample.ts'
import { withProblemText } from './json/translator.ts'
import { JsonValidator } from './json/validator.ts'

interface JsonSchemaCodec extends SchemaCodec {
  /** Validates like `encode`, but the value may match several branches of a `oneOf`. */
  checkReadable(json: string): void
}

export function jsonSchemaCodec(source: SchemaSource): JsonSchemaCodec {
  const schema = parseSchema(source.schema)
  let linked: LinkedJsonSchema | undefined
  let forWriting: JsonValidator | undefined
  let forReading: JsonValidator | undefined
  function withLinked<T>(work: (linked: LinkedJsonSchema) => T): T {
    try {
      linked ??= linkJsonSchema(schema, new Map(source.references.map((it) => [it.name.replace(/#.*/, ''), parseSchema(it.schema)])))
      return work(linked)
    } catch (error) {
      throw new SchemaError(`cannot apply the JSON schema: ${withProblemText(messageOf(error))}`)
    }
  }
  function check(json: string, select: (linked: LinkedJsonSchema) => JsonValidator): void {
    // Refuses conflicting values for one name, of which validation would see only the last.
    parseExact(json)
    const violation = withLinked((it) => select(it).violationOf(JSON.parse(json)))
    if (violation !== null) throw new SchemaError(violation)
  }
  return {
    checkReadable: (json) => check(json, (it) => (forReading ??= new JsonValidator(allowingOverlap(it)))),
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
      check(json, (it) => (forWriting ??= new JsonValidator(it)))
      return { payload: Buffer.from(json), messageIndexes: null }
    },
    sample: () => withLinked(jsonSample),
    takesArrays: () => withLinked(({ root }) => allowsArrays(root)),
  }
}

function parseSchema(text: string): JsonSchema {
  const schema = parseExact(text)
  if (typeof schema !== 'boolean' && !isObject(schema)) throw mismatch('an object or a boolean', schema)
  return JSON.parse(text) as JsonSchema
}

function allowsArrays(schema: JsonSchema): boolean {
  if (typeof schema === 'boolean') return schema
  const { type = 'array', allOf = [], anyOf = [true], oneOf = [true], [refTarget]: target = true } = schema
  return (
    [type].flat().includes('array') &&
    allowsArrays(target) &&
    allOf.every(allowsArrays) &&
    anyOf.some(allowsArrays) &&
    oneOf.some(allowsArrays)
  )
}
