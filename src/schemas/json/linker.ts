// Prepares JSON schemas for the validator. The library's own resolver takes every object for a schema, even an example, and compares
// pointers without decoding them. This one visits only subschemas and the targets of references.
import type { Schema, SchemaDraft } from '@cfworker/json-schema'
import { SchemaError } from '../codec.ts'
import { toJavaScriptPattern } from '../java-pattern.ts'

export type JsonSchema = Schema | boolean

export interface LinkedJsonSchema {
  readonly root: JsonSchema
  readonly draft: SchemaDraft
  /** By the `__absolute_ref__` of the referring schema. An unresolved reference has no entry. */
  readonly targets: Record<string, JsonSchema>
}

/** The base of relative references. URLs only identify schemas, and are never requested. */
const baseUrl = 'schema://registry/'
const typeNames = ['object', 'array', 'string', 'number', 'integer', 'boolean', 'null']
const subschemaKeywords =
  /^(?:(?:additional|unevaluated)(?:Items|Properties)|items|prefixItems|contains|propertyNames|not|if|then|else|(?:all|any|one)Of)$/
const subschemaMapKeywords = /^(?:\$defs|definitions|properties|patternProperties|dependentSchemas|dependencies)$/

/** Changes the schemas in place. A registry names a reference by the text of its `$ref`, which need not match the `$id` of its schema. */
export function linkJsonSchema(root: JsonSchema, references: ReadonlyMap<string, JsonSchema>): LinkedJsonSchema {
  const byUrl = new Map<string, JsonSchema>([[baseUrl, root]])
  const scopes = new Map<Schema, { readonly url: string; readonly resource: Schema; readonly document: Schema }>()
  const targets: Record<string, JsonSchema> = {}

  function visit(schema: unknown, base: string, parent?: Schema): void {
    if (!isSchemaObject(schema) || scopes.has(schema)) return
    const id: unknown = schema.$id ?? schema['id']
    const [location = '', fragment] = typeof id === 'string' ? id.split('#') : []
    const url = resolved(location, base)
    const { resource = schema, document = schema } = (parent && scopes.get(parent)) ?? {}
    scopes.set(schema, { url, resource: location === '' ? resource : schema, document })
    if (!byUrl.has(url)) byUrl.set(url, schema)
    for (const anchor of [fragment, schema.$anchor, schema['$dynamicAnchor']]) if (anchor) byUrl.set(`${url}#${anchor}`, schema)
    for (const [keyword, value] of Object.entries<unknown>(schema)) {
      if (subschemaKeywords.test(keyword)) for (const it of [value].flat()) visit(it, url, schema)
      else if (subschemaMapKeywords.test(keyword)) for (const it of Object.values(value ?? {})) visit(it, url, schema)
    }
  }

  function find(resource: JsonSchema | undefined, fragment: string): JsonSchema | undefined {
    if (fragment === '' || !isSchemaObject(resource)) return resource
    const url = scopes.get(resource)?.url ?? baseUrl
    const target = atPointer(resource, fragment) ?? byUrl.get(`${url}#${fragment}`)
    visit(target, url, resource)
    return target
  }

  if (isSchemaObject(root) && root.type !== undefined && ![root.type].flat().some((it) => typeNames.includes(it)))
    throw new SchemaError(`the type ${JSON.stringify(root.type)} is not one of ${typeNames.join(', ')}`)
  visit(root, baseUrl)
  for (const [name, schema] of references) visit(schema, resolved(name, baseUrl))
  let count = 0
  const keyOf = (target: JsonSchema | undefined): string => {
    count += 1
    if (target !== undefined) targets[count] = target
    return String(count)
  }
  // The iteration includes the targets that `find` adds.
  for (const [schema, { url, resource, document }] of scopes) {
    if (schema.$recursiveRef !== undefined) Object.assign(schema, { __absolute_recursive_ref__: keyOf(resource) })
    if (typeof schema.$ref !== 'string') continue
    const [location = '', fragment = ''] = schema.$ref.split(/#(.*)/s)
    // Generators give subschemas an id, and still write pointers from the root of the document.
    const [first, second] = location === '' ? [resource, document] : [byUrl.get(resolved(location, url)), references.get(location)]
    Object.assign(schema, { __absolute_ref__: keyOf(find(first, fragment) ?? find(second, fragment)) })
  }
  for (const schema of scopes.keys()) translateDialects(schema)
  return { root, draft: draftOf(root), targets }
}

export function isSchemaObject(value: unknown): value is Schema {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function resolved(location: string, base: string): string {
  if (location === '') return base
  return URL.canParse(location, base) ? new URL(location, base).href : location
}

function atPointer(root: Schema, pointer: string): JsonSchema | undefined {
  if (!pointer.startsWith('/')) return undefined
  let value: unknown = root
  for (const step of pointer.split('/').slice(1)) {
    const decoded = step.replace(/(?:%[\da-f]{2})+/gi, (it) => Buffer.from(it.replaceAll('%', ''), 'hex').toString())
    const name = decoded.replaceAll('~1', '/').replaceAll('~0', '~')
    value = Object.getOwnPropertyDescriptor(value ?? {}, name)?.value
  }
  if (value === undefined && pointer === '/') return root
  return isSchemaObject(value) || typeof value === 'boolean' ? value : undefined
}

/** Rewrites the notations of Java, OpenAPI 3.0 and drafts 3 and 4 as draft 7. */
function translateDialects(schema: Schema): void {
  if (typeof schema.pattern === 'string') schema.pattern = toJavaScriptPattern(schema.pattern)
  if (schema.patternProperties !== undefined)
    schema.patternProperties = Object.fromEntries(
      Object.entries(schema.patternProperties).map(([key, it]) => [toJavaScriptPattern(key), it]),
    )
  if (schema['nullable'] === true && schema.type !== undefined) schema.type = [schema.type, 'null' as const].flat()
  if (!Array.isArray(schema.required)) delete schema.required
  for (const [exclusive, bound] of [
    ['exclusiveMinimum', 'minimum'],
    ['exclusiveMaximum', 'maximum'],
  ] as const)
    if (typeof schema[exclusive] === 'boolean') Object.assign(schema, { [exclusive]: schema[exclusive] ? schema[bound] : undefined })
}

function draftOf(schema: JsonSchema): SchemaDraft {
  const url = typeof schema === 'boolean' ? '' : String(schema.$schema)
  if (url.includes('2019-09')) return '2019-09'
  return url.includes('2020-12') ? '2020-12' : '7'
}
