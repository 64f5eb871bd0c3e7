// Splits a JSON schema into variants without alternatives. Together, the variants include every value of the schema.
import type { Budget } from './comparison.ts'
import { conjuncts, type Constraints, type Kind, kinds, literalOf, one, typeOfKind } from './json-constraints.ts'

/** The values of one kind that meet all of `parts`, and none of `excluded`. */
export interface Variant {
  readonly kind: Kind
  readonly parts: readonly Constraints[]
  readonly excluded: readonly Constraints[]
  /** Present if the variant has only one value. */
  readonly literal?: Constraints['literal']
}

const finiteKinds: Partial<Record<Kind, Constraints[]>> = { null: [literalOf(null)], boolean: [literalOf(false), literalOf(true)] }

export function* variantsOf(schemas: readonly Constraints[], budget: Budget): Generator<Variant> {
  for (const kind of kinds) {
    if (schemas.every((it) => allowsKind(it, kind))) yield* narrowed({ kind, parts: [], excluded: [] }, schemas, budget)
  }
}

/** The variants of the values of `base` that also meet `schemas`. `pending` holds the parts whose alternative is not chosen yet. */
export function* narrowed(
  base: Variant,
  schemas: readonly Constraints[],
  budget: Budget,
  pending: readonly Constraints[] = [],
): Generator<Variant> {
  const all = conjuncts(schemas)
  budget.spend(1 + all.length + base.parts.length)
  if (!all.every((it) => allowsKind(it, base.kind))) return
  const parts = [...new Set([...base.parts, ...all])]
  const added = parts.slice(base.parts.length)
  const excluded = [...base.excluded, ...added.flatMap((it) => it.not ?? [])]
  const variant = { kind: base.kind, parts, excluded, literal: parts.find((it) => it.literal)?.literal }
  const [choice, ...rest] = [...pending, ...added.filter((it) => it.anyOf ?? it.oneOf)]
  const values = variant.literal ? undefined : (finiteKinds[base.kind] ?? parts.find((it) => it.values)?.values?.values())
  const branches = choice?.anyOf ?? choice?.oneOf ?? values
  if (branches === undefined) yield variant
  for (const branch of branches ?? []) {
    budget.spend()
    if (!conjuncts([branch]).every((it) => allowsKind(it, base.kind))) continue
    const others = choice?.oneOf?.filter((it) => it !== branch) ?? []
    budget.spend(others.length)
    yield* narrowed({ ...variant, excluded: [...excluded, ...others] }, [branch], budget, rest)
  }
}

export function allowsKind(schema: Constraints, kind: Kind): boolean {
  return schema.kinds?.includes(kind) ?? true
}

export function requiredOf({ parts }: Variant): Set<string> {
  return new Set(parts.flatMap((it) => [...(it.required ?? [])]))
}

export function itemSchemas(parts: readonly Constraints[], index: number): Constraints[] {
  return parts.flatMap((it) => it.prefixItems?.[index] ?? it.items ?? [])
}

/** The inclusive range of the variant's numbers or sizes, in fixed point. An end without a limit is infinite. */
export function rangeOf(variant: Variant): { min: bigint | number; max: bigint | number } {
  const { kind, parts } = variant
  const type = typeOfKind(kind)
  let min: bigint | number = type === 'number' ? -Infinity : BigInt(kind === 'object' ? requiredOf(variant).size : 0) * one
  let max: bigint | number = Infinity
  for (const part of parts) {
    const capacity = capacityOf(part, kind)
    if (capacity !== null && BigInt(capacity) * one < max) max = BigInt(capacity) * one
    for (const limit of part.limits ?? []) {
      if (limit.type !== type) continue
      if (limit.side === 'min' && limit.value > min) min = kind === 'integer' ? -floor(-limit.value) : limit.value
      if (limit.side === 'max' && limit.value < max) max = kind === 'integer' ? floor(limit.value) : limit.value
    }
  }
  return { min, max }
}

/** The largest size of a closed tuple or object. */
function capacityOf(schema: Constraints, kind: Kind): number | null {
  if (kind === 'array' && schema.items?.kinds?.length === 0) return schema.prefixItems?.length ?? 0
  const isClosed = kind === 'object' && schema.additionalProperties?.kinds?.length === 0 && !schema.patternProperties?.size
  return isClosed ? (schema.properties?.size ?? 0) : null
}

function floor(value: bigint): bigint {
  return value - (((value % one) + one) % one)
}
