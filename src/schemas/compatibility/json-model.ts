// Validates a JSON schema, resolves its references, and converts it to constraints. URLs only identify schemas, and are never requested.
import { SchemaError, type SchemaSource } from '../codec.ts'
import { type ExactJson, type ExactObject, isNumber, isObject, mismatch, parseExact } from '../exact-json.ts'
import { jsonIdentity } from './canonical-json.ts'
import { Budget } from './comparison.ts'
import {
  anything,
  conjuncts,
  type Constraints,
  defaults,
  enumOf,
  fixedPoint,
  kinds,
  type Limit,
  nothing,
  typeOfKind,
} from './json-constraints.ts'
import { checkedKeywords, declaredDraft, isSchema } from './json-keywords.ts'

const baseUrl = 'schema://registry/'

interface Scope {
  readonly url: string
  /** Infinity without `$schema`: generators such as pydantic and TypeBox omit it, and use the keywords of any draft. */
  readonly draft: number
  readonly pointer: string
}

interface Resource {
  readonly json: ExactJson
  readonly scope: Scope
}

/** An invalid keyword or an unresolved reference. The model has the opaque `part` in its place. */
interface Fault {
  readonly part: Constraints
  readonly message: string
  readonly isRefusedIfUnused: boolean
}

/** For a new schema. As in Confluent's registry, a definition that nothing uses may have an unresolved reference. */
export function parseJsonModel(source: SchemaSource): Constraints {
  const { root, faults } = parseDocuments(source)
  if (faults[0] !== undefined) throw new SchemaError(faults[0].message)
  return root
}

/** For a stored schema, which another registry may have accepted. Its invalid parts are compatible while they do not change. */
export function parseStoredJsonModel(source: SchemaSource): Constraints {
  return parseDocuments(source).root
}

function parseDocuments(source: SchemaSource): { root: Constraints; faults: Fault[] } {
  const parser = new ModelParser()
  for (const { name, schema } of source.references) parser.addDocument(name.replace(/#.*/, ''), schema)
  const root = parser.addDocument('', source.schema)
  return { root, faults: parser.link(root) }
}

class ModelParser {
  private readonly faults: Fault[] = []
  private readonly documents = new Map<string, Resource>()
  /** By URL, which has a fragment for an anchor. */
  private readonly resources = new Map<string, Resource>()
  private readonly parsed = new Map<ExactObject, Constraints>()
  private readonly links: { keyword: string; target: string; scope: Scope; parts: Constraints[] }[] = []
  private readonly dynamicScopes = new Set<string>()

  addDocument(name: string, text: string): Constraints {
    const json = parseExact(text)
    if (!isSchema(json)) throw mismatch('an object or a boolean', json)
    const scope = { url: resolveUrl(name, baseUrl), draft: Infinity, pointer: `${name}#` }
    const resource = { json, scope: isObject(json) ? scopeOf(json, scope) : scope }
    this.documents.set(name, resource)
    this.resources.set(scope.url, resource)
    return this.parse(json, scope)
  }

  /** Returns the faults that make a new schema invalid. */
  link(root: Constraints): Fault[] {
    let context: string | undefined
    // Resolving a link can add further links.
    for (const { keyword, target, scope, parts } of this.links) {
      const found = this.find(target, scope)
      if (keyword !== '$ref' && this.dynamicScopes.size > 1) {
        context ??= jsonIdentity([...this.documents.values()].map((it) => it.json))
        parts.push({ opaque: { keyword: `${keyword} at ${scope.pointer}`, context } })
      } else if (found !== undefined) parts.push(this.parse(found.json, found.scope))
      else if (/^https?:\/\/json-schema\.org\//.test(target)) parts.push({ opaque: { keyword: `$ref to ${target}`, context: '' } })
      else {
        const part = { opaque: { keyword: `${keyword} to ${target}`, context: scope.url } }
        const message = `${scope.pointer}/${keyword}: ${target} is not defined in the schema or its references`
        parts.push(part)
        this.faults.push({ part, message, isRefusedIfUnused: false })
      }
    }
    const used = reachableFrom(root)
    const schemas = [...this.parsed.values()].filter((it) => used.has(it))
    checkCycles(schemas)
    const budget = new Budget()
    for (const schema of schemas) simplifyUnevaluated(schema, budget)
    return this.faults.filter((it) => it.isRefusedIfUnused || used.has(it.part))
  }

  private find(target: string, from: Scope): Resource | undefined {
    const [name = '', fragment = ''] = target.split('#')
    // A registry names a reference by the text of its `$ref`, which need not resolve to the `$id` of the referenced schema.
    const resource = this.resources.get(resolveUrl(name, from.url)) ?? this.documents.get(name)
    if (resource === undefined || fragment === '') return resource
    if (!fragment.startsWith('/')) return this.resources.get(`${resource.scope.url}#${fragment}`)
    let json: ExactJson | undefined = resource.json
    for (const step of fragment
      .replace(/(%[\da-f]{2})+/gi, decodeURIComponent)
      .split('/')
      .slice(1)) {
      const key = step.replaceAll('~1', '/').replaceAll('~0', '~')
      if (Array.isArray(json)) json = json[Number(key)]
      else json = isObject(json) && Object.hasOwn(json, key) ? json[key] : undefined
    }
    return json !== undefined && isSchema(json) ? { json, scope: { ...resource.scope, pointer: target } } : undefined
  }

  private parse(json: ExactJson | undefined, outer: Scope, step = ''): Constraints {
    if (!isObject(json)) return json === false ? nothing : anything
    const known = this.parsed.get(json)
    if (known !== undefined) return known
    const scope = scopeOf(json, { ...outer, pointer: outer.pointer + step })
    const invalid: Constraints[] = []
    const schema = checkedKeywords(json, scope.draft, (keyword, value, reason) => {
      const part = { opaque: { keyword: `invalid ${keyword} at ${scope.pointer}`, context: jsonIdentity(value) } }
      invalid.push(part)
      // The author of a schema cannot correct the stored schemas that it refers to.
      this.faults.push({ part, message: `${scope.pointer}/${keyword}: ${reason}`, isRefusedIfUnused: scope.pointer.startsWith('#') })
    })
    if (scope.url !== outer.url) this.resources.set(scope.url, { json, scope })
    for (const anchor of [schema.$anchor, schema.$dynamicAnchor, idOf(json, scope.draft).split('#')[1]]) {
      if (typeof anchor === 'string') this.resources.set(`${scope.url}#${anchor}`, { json, scope })
    }
    if (schema.$dynamicAnchor !== undefined || schema.$recursiveAnchor === true) this.dynamicScopes.add(scope.url)
    for (const keyword of ['definitions', '$defs']) this.parseMap(schema, keyword, scope)
    const all = {
      ...scalarConstraints(schema),
      ...this.parseContents(schema, scope),
      allOf: [...this.parseParts(schema, scope), ...invalid],
    }
    // Up to draft 7, `$ref` replaces the keywords beside it.
    const result = schema.$ref !== undefined && scope.draft <= 7 ? { allOf: [] } : all
    for (const keyword of ['$ref', '$dynamicRef', '$recursiveRef']) {
      const target = schema[keyword]
      if (typeof target === 'string') this.links.push({ keyword, target, scope, parts: result.allOf })
    }
    if (schema.default !== undefined) defaults.set(result, schema.default)
    this.parsed.set(json, result)
    return result
  }

  private parseContents(schema: ExactObject, scope: Scope): Constraints {
    const result: Constraints = {}
    for (const keyword of ['additionalProperties', 'propertyNames', 'unevaluatedProperties', 'unevaluatedItems'] as const) {
      if (keyword in schema) result[keyword] = this.parse(schema[keyword], scope, `/${keyword}`)
    }
    for (const keyword of ['properties', 'patternProperties'] as const) {
      if (keyword in schema) result[keyword] = this.parseMap(schema, keyword, scope)
    }
    const [prefix, rest] = Array.isArray(schema.items) ? ['items', 'additionalItems'] : ['prefixItems', 'items']
    if (prefix in schema) result.prefixItems = this.parseList(schema, prefix, scope)
    if (rest in schema) result.items = this.parse(schema[rest], scope, `/${rest}`)
    return result
  }

  private parseParts(schema: ExactObject, scope: Scope): Constraints[] {
    const child = (keyword: string): Constraints => this.parse(schema[keyword], scope, `/${keyword}`)
    const parts = this.parseList(schema, 'allOf', scope)
    if (Array.isArray(schema.enum)) parts.push(enumOf(schema.enum))
    if (schema.const !== undefined) parts.push(enumOf([schema.const]))
    for (const keyword of ['anyOf', 'oneOf']) if (keyword in schema) parts.push({ [keyword]: this.parseList(schema, keyword, scope) })
    if ('not' in schema) parts.push({ not: child('not') })
    if ('if' in schema) parts.push({ condition: { test: child('if'), met: child('then'), unmet: child('else'), text: '"if" matches' } })
    if ('contains' in schema) {
      const [min = 1, max = Infinity] = [schema.minContains, schema.maxContains].map((it) => (isNumber(it) ? Number(it.value) : undefined))
      parts.push({ contains: { schema: child('contains'), min, max } })
    }
    for (const keyword of ['dependencies', 'dependentRequired', 'dependentSchemas']) {
      for (const [name, value] of membersOf(schema[keyword])) {
        const met = this.parse(Array.isArray(value) ? { required: value } : value, scope, `/${keyword}/${name}`)
        parts.push({
          condition: { test: { kinds: ['object'], required: new Set([name]) }, met, unmet: anything, text: `${name} is present` },
        })
      }
    }
    return parts
  }

  private parseList(schema: ExactObject, keyword: string, scope: Scope): Constraints[] {
    const list = schema[keyword]
    return Array.isArray(list) ? list.map((it, index) => this.parse(it, scope, `/${keyword}/${index}`)) : []
  }

  private parseMap(schema: ExactObject, keyword: string, scope: Scope): Map<string, Constraints> {
    return new Map(membersOf(schema[keyword]).map(([name, it]) => [name, this.parse(it, scope, `/${keyword}/${name}`)]))
  }
}

/** The constraints that apply to a value or its parts, and the collections that hold them. */
function reachableFrom(root: Constraints): Set<object> {
  const all = new Set<object>([root])
  for (const holder of all) {
    const members: Iterable<unknown> = holder instanceof Map ? holder.values() : Object.values(holder)
    for (const it of members) if (typeof it === 'object' && it !== null) all.add(it)
  }
  return all
}

function membersOf(value: ExactJson | undefined): [string, ExactJson][] {
  return isObject(value) ? Object.entries(value) : []
}

function idOf(schema: ExactObject, draft: number): string {
  const id = schema.$id ?? (draft <= 4 ? schema.id : undefined)
  return typeof id === 'string' ? id : ''
}

function scopeOf(schema: ExactObject, outer: Scope): Scope {
  const draft = declaredDraft(schema) ?? outer.draft
  return { ...outer, draft, url: resolveUrl(idOf(schema, draft).replace(/#.*/, ''), outer.url) }
}

function resolveUrl(name: string, base: string): string {
  if (name === '') return base
  return URL.canParse(name, base) ? new URL(name, base).href : name
}

function scalarConstraints(schema: ExactObject): Constraints {
  const result: Constraints = { limits: limitsOf(schema) }
  const types = Array.isArray(schema.type) ? schema.type : [schema.type]
  if ('type' in schema) result.kinds = kinds.filter((it) => types.includes(it) || types.includes(typeOfKind(it)))
  if (isNumber(schema.multipleOf)) result.multipleOf = { value: fixedPoint(schema.multipleOf), text: schema.multipleOf.value }
  if (typeof schema.pattern === 'string') result.pattern = schema.pattern
  if (schema.uniqueItems === true) result.uniqueItems = true
  if (Array.isArray(schema.required)) result.required = new Set(schema.required.filter((it) => typeof it === 'string'))
  return result
}

const limitKeywords = [
  { side: 'min', inclusive: 'minimum', exclusive: 'exclusiveMinimum', inwards: 1n },
  { side: 'max', inclusive: 'maximum', exclusive: 'exclusiveMaximum', inwards: -1n },
] as const

function limitsOf(schema: ExactObject): Limit[] {
  return limitKeywords.flatMap(({ side, inclusive, exclusive, inwards }) => {
    function limit(type: string, keyword: string, value = schema[keyword]): Limit[] {
      if (!isNumber(value)) return []
      return [{ type, side, value: fixedPoint(value) + (keyword === exclusive ? inwards : 0n), text: `${keyword} ${value.value}` }]
    }
    return [
      // In draft 4, the exclusive keyword is a flag for the inclusive one.
      ...limit('number', schema[exclusive] === true ? exclusive : inclusive, schema[inclusive]),
      ...limit('number', exclusive),
      ...limit('string', `${side}Length`),
      ...limit('array', `${side}Items`),
      ...limit('object', `${side}Properties`),
    ]
  })
}

/** No validator terminates on a schema that applies itself to the same value. */
function checkCycles(schemas: Iterable<Constraints>): void {
  const states = new Map<Constraints, 'started' | 'finished'>()
  function visit(schema: Constraints | undefined): void {
    if (schema === undefined || states.get(schema) === 'finished') return
    if (states.has(schema)) throw new SchemaError('a $ref leads back to itself without passing through a property or an item')
    states.set(schema, 'started')
    const { allOf = [], anyOf = [], oneOf = [], not, condition } = schema
    for (const part of [...allOf, ...anyOf, ...oneOf, not, condition?.test, condition?.met, condition?.unmet]) visit(part)
    states.set(schema, 'finished')
  }
  for (const schema of schemas) visit(schema)
}

/** Without alternatives, the evaluated properties and items do not depend on the value, so simpler keywords say the same. */
function simplifyUnevaluated(schema: Constraints, budget: Budget): void {
  const { unevaluatedProperties, unevaluatedItems } = schema
  if (!unevaluatedProperties && !unevaluatedItems) return
  const parts = conjuncts([schema])
  for (const it of parts) budget.spend(1 + (it.properties?.size ?? 0) + (it.patternProperties?.size ?? 0) + (it.prefixItems?.length ?? 0))
  if (parts.some((it) => it.anyOf ?? it.oneOf ?? it.condition ?? it.contains ?? it.opaque)) return
  delete schema.unevaluatedProperties
  delete schema.unevaluatedItems
  if (unevaluatedProperties && !parts.some((it) => it.additionalProperties ?? it.unevaluatedProperties)) {
    schema.additionalProperties = unevaluatedProperties
    for (const keyword of ['properties', 'patternProperties'] as const) {
      const names = parts.flatMap((it) => [...(it[keyword]?.keys() ?? [])])
      schema[keyword] = new Map(names.map((it) => [it, schema[keyword]?.get(it) ?? anything]))
    }
  }
  if (unevaluatedItems && !parts.some((it) => it.items ?? it.unevaluatedItems)) {
    const length = Math.max(...parts.map((it) => it.prefixItems?.length ?? 0))
    schema.items = unevaluatedItems
    schema.prefixItems = Array.from({ length }, (_, index) => schema.prefixItems?.[index] ?? anything)
  }
}
