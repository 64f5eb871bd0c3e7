// A JSON schema without its annotations and without the differences between drafts.
import { SchemaError } from '../codec.ts'
import { type ExactJson, isNumber, isObject, kindOf, scaledInteger } from '../exact-json.ts'
import { compactJson, jsonIdentity } from './canonical-json.ts'

/** Each JSON value has exactly one kind. The type `number` consists of `integer` and `fraction`. */
export const kinds = ['null', 'boolean', 'integer', 'fraction', 'string', 'array', 'object'] as const
export type Kind = (typeof kinds)[number]

/** Numbers are exact, in fixed point. One further digit stays zero, so that an exclusive limit is the inclusive one plus or minus 1. */
const decimalsMax = 400
export const one = 10n ** BigInt(decimalsMax + 1)

export function fixedPoint(value: ExactJson): bigint {
  const scaled = scaledInteger(value, decimalsMax)
  if (scaled === null) throw new SchemaError(`the number ${compactJson(value)} has too many digits`)
  return scaled * 10n
}

/** An inclusive limit on a number, or on the size of a string, an array or an object. */
export interface Limit {
  readonly type: string
  readonly side: 'min' | 'max'
  readonly value: bigint
  /** The keyword and its value, for messages. */
  readonly text: string
}

/** A value must meet all members. References make this a graph, whose cycles all pass through a property or an item. */
export interface Constraints {
  kinds?: readonly Kind[]
  /** `enum` or `const`, by `jsonIdentity`. */
  values?: ReadonlyMap<string, Constraints>
  /** Present in the members of `values` and in their parts. */
  literal?: { readonly identity: string; readonly text: string; readonly string?: string; readonly number?: bigint }
  limits?: readonly Limit[]
  multipleOf?: { readonly value: bigint; readonly text: string }
  pattern?: string
  prefixItems?: readonly Constraints[]
  items?: Constraints
  uniqueItems?: boolean
  contains?: { readonly schema: Constraints; readonly min: number; readonly max: number }
  properties?: ReadonlyMap<string, Constraints>
  patternProperties?: ReadonlyMap<string, Constraints>
  additionalProperties?: Constraints
  propertyNames?: Constraints
  required?: ReadonlySet<string>
  unevaluatedProperties?: Constraints
  unevaluatedItems?: Constraints
  /** Also holds the target of `$ref`, and each of the members below on its own, so that an unchanged one is recognized. */
  allOf?: Constraints[]
  anyOf?: readonly Constraints[]
  oneOf?: readonly Constraints[]
  not?: Constraints
  /** `if`, or one dependency. `text` describes the test. */
  condition?: { readonly test: Constraints; readonly met: Constraints; readonly unmet: Constraints; readonly text: string }
  /** A keyword that is not interpreted. It has the same meaning wherever `context` is equal. */
  opaque?: { readonly keyword: string; readonly context: string }
}

/** The `default` of each schema that has one. It is not a member, because it does not make two schemas differ. */
export const defaults = new WeakMap<Constraints, ExactJson>()

export const anything: Constraints = {}
export const nothing: Constraints = { kinds: [] }

export function typeOfKind(kind: Kind): string {
  return kind === 'integer' || kind === 'fraction' ? 'number' : kind
}

export function enumOf(values: readonly ExactJson[]): Constraints {
  return { values: new Map(values.map((it) => [jsonIdentity(it), literalOf(it)])) }
}

/** The constraints that only this value meets. */
export function literalOf(value: ExactJson): Constraints {
  const literal = { identity: jsonIdentity(value), text: compactJson(value) }
  const exactly = (size: bigint): Limit[] => (['min', 'max'] as const).map((side) => ({ type: kindOf(value), side, value: size, text: '' }))
  const sized = (size: number): Limit[] => exactly(BigInt(size) * one)
  if (typeof value === 'string')
    return { kinds: ['string'], literal: { ...literal, string: value }, limits: sized(Array.from(value).length) }
  if (isNumber(value)) {
    const number = fixedPoint(value)
    return { kinds: [number % one === 0n ? 'integer' : 'fraction'], literal: { ...literal, number }, limits: exactly(number) }
  }
  if (Array.isArray(value)) {
    const uniqueItems = new Set(value.map(jsonIdentity)).size === value.length
    return { kinds: ['array'], literal, limits: sized(value.length), prefixItems: value.map(literalOf), uniqueItems }
  }
  if (!isObject(value)) return { kinds: [value === null ? 'null' : 'boolean'], literal }
  const properties = new Map(Object.entries(value).map(([name, it]) => [name, literalOf(it)]))
  const required = new Set(properties.keys())
  return { kinds: ['object'], literal, limits: sized(properties.size), properties, required, additionalProperties: nothing }
}

/** The schemas and, recursively, the members of their `allOf`. */
export function conjuncts(schemas: readonly Constraints[]): Constraints[] {
  const all = new Set(schemas)
  for (const schema of all) for (const part of schema.allOf ?? []) all.add(part)
  return [...all]
}
