// Finds the fields of a value that a JSON Schema does not declare. Validation accepts them, because objects are open by default.
//
// An object is checked if one of the subschemas that apply to it names a field in `properties` or `patternProperties`. All its fields must
// then be named by those subschemas, unless one allows the others with `additionalProperties` or `unevaluatedProperties`. Generators write
// `properties: {}` for an object of any fields.
import { type Schema, validate } from '@cfworker/json-schema'
import { isSchemaObject, type LinkedJsonSchema } from './linker.ts'

/** The keys from the root to a field. */
export type FieldPath = readonly string[]

export function undeclaredPaths({ root, draft, targets }: LinkedJsonSchema, rootValue: unknown): FieldPath[] {
  const found: FieldPath[] = []

  /** Adds the subschemas that describe the same value. A branch counts only if the value matches it. */
  function collect(schema: unknown, value: object, applying: Set<Schema>): void {
    if (!isSchemaObject(schema) || applying.has(schema)) return
    applying.add(schema)
    const matches = (branch: Schema | boolean): boolean => validate(value, branch, draft, targets).valid
    const { allOf = [], anyOf = [], oneOf = [], dependencies, dependentSchemas } = schema
    const references = [schema.__absolute_ref__, schema.__absolute_recursive_ref__].map((it) => it && targets[it])
    const conditional = schema.if === undefined ? [] : matches(schema.if) ? [schema.if, schema.then] : [schema.else]
    const dependent = Object.entries({ ...dependencies, ...dependentSchemas }).flatMap(([key, it]) =>
      Object.hasOwn(value, key) ? [it] : [],
    )
    for (const it of [...references, ...allOf, ...[...anyOf, ...oneOf].filter(matches), ...conditional, ...dependent])
      collect(it, value, applying)
  }

  function visit(schemas: readonly unknown[], value: unknown, path: FieldPath): void {
    if (typeof value !== 'object' || value === null) return
    const collected = new Set<Schema>()
    for (const schema of schemas) collect(schema, value, collected)
    const applying = [...collected]
    if (applying.length === 0) return
    const isArray = Array.isArray(value)
    const isChecked = !isArray && applying.some((it) => Object.keys({ ...it.properties, ...it.patternProperties }).length > 0)
    for (const [key, member] of Object.entries(value)) {
      const ofMember = isArray ? itemSchemas(applying, Number(key)) : fieldSchemas(applying, key)
      if (ofMember.length > 0) visit(ofMember, member, [...path, key])
      else if (isChecked && !applying.some((it) => it.required?.includes(key))) found.push([...path, key])
    }
  }

  visit([root], rootValue, [])
  return found
}

function fieldSchemas(applying: readonly Schema[], key: string): unknown[] {
  const evaluated = applying.flatMap(({ properties = {}, patternProperties = {}, additionalProperties }) => {
    const byPattern = Object.entries(patternProperties).flatMap(([pattern, it]) => (new RegExp(pattern, 'u').test(key) ? [it] : []))
    const named = Object.hasOwn(properties, key) ? [properties[key], ...byPattern] : byPattern
    return named.length > 0 ? named : [additionalProperties]
  })
  return firstWithSchemas(
    evaluated,
    applying.map((it) => it.unevaluatedProperties),
  )
}

function itemSchemas(applying: readonly Schema[], index: number): unknown[] {
  const evaluated = applying.map(
    ({ prefixItems, items, additionalItems }) => prefixItems?.[index] ?? (Array.isArray(items) ? (items[index] ?? additionalItems) : items),
  )
  return firstWithSchemas(
    evaluated,
    applying.map((it) => it.unevaluatedItems),
  )
}

/** The schema `false` declares nothing. */
function firstWithSchemas(...lists: readonly (readonly unknown[])[]): unknown[] {
  return lists.map((list) => list.filter((it) => it !== undefined && it !== false)).find((it) => it.length > 0) ?? []
}
