// The payload is JSON text. Only encoding validates it: a stored record that violates its schema is still worth reading.
import { dereference, type OutputUnit, type Schema, type SchemaDraft, validate } from '@cfworker/json-schema'
import { jsonChildren } from '../base/json-source.ts'
import { messageOf } from '../base/log-text.ts'
import { type SchemaCodec, SchemaError, type SchemaSource } from './codec.ts'
import { isObject, mismatch, parseExact, utf8Text } from './exact-json.ts'
import { toJavaScriptPattern } from './java-pattern.ts'

type SchemasByUrl = Record<string, Schema | boolean>

/** The base of relative references. URLs only identify schemas, and are never requested. */
const baseUrl = 'schema://registry/'
const violationsShownMax = 3

export function jsonSchemaCodec(source: SchemaSource): SchemaCodec {
  const schema = parseSchema(source.schema)
  let lookup: SchemasByUrl | undefined
  function violationsOf(value: unknown): OutputUnit[] {
    try {
      lookup ??= translatePatterns(resolveReferences(schema, source))
      return validate(value, schema, draftOf(schema), lookup).errors
    } catch (error) {
      // The message for an unresolved reference continues with every URL in `lookup`.
      throw new SchemaError(`cannot apply the JSON schema: ${messageOf(error).replace(/\.?\s+(Absolute URI|Known schemas).*/s, '')}`)
    }
  }
  return {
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
      // Refuses conflicting values for one name, of which validation would see only the last.
      parseExact(json)
      const violations = violationsOf(JSON.parse(json))
      if (violations.length > 0) throw new SchemaError(describeViolations(violations))
      return { payload: Buffer.from(json), messageIndexes: null }
    },
  }
}

function parseSchema(text: string): Schema | boolean {
  const schema = parseExact(text)
  if (typeof schema !== 'boolean' && !isObject(schema)) throw mismatch('an object or a boolean', schema)
  return JSON.parse(text) as Schema | boolean
}

/** A registry names a reference by the text of its `$ref`, which need not resolve to the `$id` of the referenced schema. */
function resolveReferences(root: Schema | boolean, source: SchemaSource): SchemasByUrl {
  const lookup = dereference(root, undefined, new URL(baseUrl))
  const urls = new Map<string, string>()
  for (const reference of source.references) {
    const [name = ''] = reference.name.split('#')
    const schema = parseSchema(reference.schema)
    const url = new URL(name, baseUrl)
    for (const [key, part] of Object.entries(dereference(schema, undefined, url))) lookup[key] ??= part
    urls.set(name, typeof schema === 'boolean' ? url.href : (schema.__absolute_uri__ ?? url.href))
  }
  for (const part of Object.values(lookup)) {
    if (typeof part === 'boolean' || typeof part.$ref !== 'string' || part.__absolute_ref__ === undefined) continue
    const url = urls.get(part.$ref.replace(/#.*/, ''))
    const target = url === undefined ? undefined : lookup[url + new URL(part.__absolute_ref__).hash]
    if (target !== undefined) lookup[part.__absolute_ref__] ??= target
  }
  return lookup
}

/** Changes the schemas in place. */
function translatePatterns(lookup: SchemasByUrl): SchemasByUrl {
  for (const part of Object.values(lookup)) {
    if (typeof part === 'boolean') continue
    if (typeof part.pattern === 'string') part.pattern = toJavaScriptPattern(part.pattern)
    if (part.patternProperties === undefined) continue
    part.patternProperties = Object.fromEntries(Object.entries(part.patternProperties).map(([key, it]) => [toJavaScriptPattern(key), it]))
  }
  return lookup
}

function draftOf(schema: Schema | boolean): SchemaDraft {
  const url = typeof schema === 'boolean' ? '' : String(schema.$schema)
  if (url.includes('draft-04')) return '4'
  if (url.includes('2019-09')) return '2019-09'
  return url.includes('2020-12') ? '2020-12' : '7'
}

/** The validator lists each enclosing value before the value that failed. Only the innermost errors give a reason. */
function describeViolations(errors: readonly OutputUnit[]): string {
  const location = errors.reduce((inner, it) => (it.instanceLocation.startsWith(`${inner}/`) ? it.instanceLocation : inner), '#')
  const innermost = errors.filter((it) => it.instanceLocation === location && it.keyword !== '$ref' && it.keyword !== 'false')
  const reasons = innermost.slice(0, violationsShownMax).map((it) => it.error)
  const reason = reasons.join(' ').replace(/\.$/, '') || 'the schema does not allow it'
  return location === '#' ? reason : `field ${decodeURI(location.slice(2)).replaceAll('/', '.')}: ${reason}`
}
