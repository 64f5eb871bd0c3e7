// No method finds a value for every JSON schema. This one proposes likely values for each subschema, and keeps those that validate.
import { type Schema, validate } from '@cfworker/json-schema'
import { SchemaError } from '../codec.ts'
import type { JsonSchema, LinkedJsonSchema } from './linker.ts'
import { patternSample } from './pattern-sample.ts'

const stepsMax = 20_000
const depthMax = 30
/** Below this depth, only required properties and items appear. */
const optionalDepthMax = 5
const lengthMax = 10_000
const variantsMax = 20

const formats = new Map([
  ['date', '1970-01-01'],
  ['time', '00:00:00Z'],
  ['date-time', '1970-01-01T00:00:00Z'],
  ['duration', 'PT1S'],
  ['email', 'user@example.com'],
  ['uri', 'https://example.com/'],
  ['url', 'https://example.com/'],
  ['ipv4', '192.0.2.1'],
  ['ipv6', '2001:db8::1'],
  ['uuid', '00000000-0000-4000-8000-000000000000'],
  ['json-pointer', '/a'],
  ['relative-json-pointer', '0'],
])

/** The schemas that applied to each enclosing value. */
type Path = readonly (readonly Schema[])[]

export function jsonSample({ root, draft, targets }: LinkedJsonSchema): string {
  let steps = 0

  /** Each way to satisfy the combinators, as the list of schemas that then apply together. */
  function* alternatives([next, ...rest]: readonly JsonSchema[], chosen: readonly Schema[] = []): Generator<readonly Schema[]> {
    if (next === false || ++steps > stepsMax) return
    if (next === undefined) return yield chosen
    if (next === true || chosen.includes(next)) return yield* alternatives(rest, chosen)
    const all = [...rest, ...(next.allOf ?? []), targets[next.__absolute_ref__ ?? ''] ?? true]
    for (const any of next.anyOf ?? [true])
      for (const one of next.oneOf ?? [true])
        for (const branch of next.if === undefined ? [[]] : [[next.if, next.then ?? true], [next.else ?? true]])
          yield* alternatives([...all, any, one, ...branch], [...chosen, next])
  }

  function* values(schemas: readonly JsonSchema[], path: Path): Generator {
    if (path.length > depthMax) return
    for (const parts of alternatives(schemas)) {
      if (parts.length > 0 && path.some((outer) => parts.every((it) => outer.includes(it)))) continue
      for (const value of proposals(parts, [...path, parts]))
        if (value !== undefined && schemas.every((it) => validate(value, it, draft, targets).valid)) yield value
    }
  }

  function* proposals(parts: readonly Schema[], path: Path): Generator {
    const merged = parts.reduce<Schema>((all, it) => ({ ...it, ...all }), {})
    yield* [merged['const'], ...[merged['examples']].flat(), merged['example'], merged['default'] ?? undefined, ...(merged.enum ?? [])]
    const implied = merged.properties || merged.required ? ['object'] : merged.items ? ['array'] : ['string', 'number', 'boolean', 'object']
    for (const type of [merged.type ?? implied].flat()) {
      if (type === 'object') yield* objects(parts, merged, path)
      else if (type === 'array') yield* arrays(parts, merged, path)
      else if (type === 'string') yield* strings(merged)
      else if (type === 'boolean') yield* [false, true]
      else if (type !== 'null') yield* numbers(merged)
    }
    yield null
  }

  function* objects(parts: readonly Schema[], { minProperties = 0, propertyNames = {} }: Schema, path: Path): Generator {
    const required = new Set(parts.flatMap((it) => it.required ?? []))
    const optional = path.length > optionalDepthMax || steps > stepsMax / 2 ? [] : parts.flatMap((it) => Object.keys(it.properties ?? {}))
    const names = new Set([...optional, ...required])
    for (const pattern of parts.flatMap((it) => Object.keys(it.patternProperties ?? {})))
      if (names.size < minProperties) names.add(patternSample(pattern, 1))
    if (names.size < minProperties)
      for (const name of values([{ type: 'string' }, propertyNames], path)) if (names.add(String(name)).size >= minProperties) break
    const members = [...names].flatMap((name) => {
      const [value] = values(
        parts.flatMap((it) => propertySchemas(it, name)),
        path,
      )
      return value === undefined ? [] : [[name, value] as const]
    })
    yield Object.fromEntries(members)
    yield Object.fromEntries(members.filter(([name]) => required.has(name)))
    yield Object.fromEntries(members.slice(0, minProperties))
  }

  function* arrays(parts: readonly Schema[], merged: Schema, path: Path): Generator {
    const { minItems = 0, maxItems = lengthMax, contains = true, minContains = 1, uniqueItems = false } = merged
    const length = Math.min(maxItems, Math.max(minItems, minContains, tupleOf(merged).length))
    const items: unknown[] = []
    for (let at = 0; at < length && items.length === at; at += 1) {
      const schemas = parts.map((it) => tupleOf(it)[at] ?? (Array.isArray(it.items) ? it.additionalItems : it.items) ?? true)
      for (const value of values([...schemas, at < minContains ? contains : true], path)) {
        if (uniqueItems && items.some((it) => JSON.stringify(it) === JSON.stringify(value))) continue
        items.push(value)
        break
      }
    }
    yield* [items, []]
  }

  const [value] = values([root], [])
  if (value === undefined)
    throw new SchemaError('no sample was found that fits the schema; check its constraints, or add one to its "examples"')
  return JSON.stringify(value)
}

function tupleOf({ prefixItems, items }: Schema): readonly JsonSchema[] {
  return prefixItems ?? (Array.isArray(items) ? items : [])
}

function propertySchemas({ properties = {}, patternProperties = {}, additionalProperties = true }: Schema, name: string): JsonSchema[] {
  const schemas = Object.entries(patternProperties).flatMap(([pattern, it]) => (new RegExp(pattern, 'u').test(name) ? [it] : []))
  if (Object.hasOwn(properties, name)) schemas.push(properties[name] ?? true)
  return schemas.length > 0 ? schemas : [additionalProperties]
}

function* strings({ format = '', pattern, minLength = 0, maxLength }: Schema): Generator {
  const length = Math.min(minLength, lengthMax)
  yield formats.get(format)
  for (let at = 0; at < variantsMax; at += 1) {
    yield `text${at || ''}`.padEnd(length, 'x').slice(0, maxLength)
    if (pattern !== undefined) yield* [patternSample(pattern, at), patternSample(pattern, Math.max(0, length - at))]
  }
  // For patterns with lookaheads, which usually demand several kinds of character.
  yield 'Sample-text1!'.padEnd(length, 'x')
}

function* numbers({ minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf = 1 }: Schema): Generator<number> {
  const [low, high] = [Number(exclusiveMinimum ?? minimum ?? -Infinity), Number(exclusiveMaximum ?? maximum ?? Infinity)]
  const nearest = Math.round(Math.min(Math.max(0, low), high) / multipleOf)
  for (let at = 0; at < variantsMax; at += 1) for (const it of [nearest + at, nearest - at]) yield Number((it * multipleOf).toPrecision(15))
  yield* [low, high, (low + high) / 2].filter(Number.isFinite)
}
