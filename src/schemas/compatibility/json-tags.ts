// Rules out the branches of a tagged union by their `const` and `enum` values. Comparing each pair of branches in full is too slow.
import type { Budget } from './comparison.ts'
import { conjuncts, type Constraints } from './json-constraints.ts'
import { requiredOf, type Variant } from './json-variants.ts'

/** The allowed values, by property name. The name null stands for the whole value. */
type Tags = ReadonlyMap<string | null, ReadonlyMap<string, unknown>>

export class TagFilter {
  private readonly cache = new Map<Constraints, Tags>()
  private readonly budget: Budget

  constructor(budget: Budget) {
    this.budget = budget
  }

  /** Drops only branches that accept no value of the variant. */
  plausible(branches: readonly Constraints[], variant: Variant): readonly Constraints[] {
    if (branches.length === 0) return branches
    const required = variant.kind === 'object' ? requiredOf(variant) : new Set()
    const known = new Map(variant.parts.flatMap((it) => [...this.tagsOf(it)]).filter(([name]) => required.has(name)))
    if (variant.literal) known.set(null, new Map([[variant.literal.identity, null]]))
    let remaining = branches
    for (const [name, values] of known) {
      const identities = [...values.keys()]
      remaining = remaining.filter((branch) => {
        const allowed = this.tagsOf(branch).get(name)
        const index = allowed === undefined ? 0 : identities.findIndex((it) => allowed.has(it))
        this.budget.spend(index < 0 ? identities.length : index + 1)
        return index >= 0
      })
    }
    return remaining
  }

  private tagsOf(schema: Constraints): Tags {
    const cached = this.cache.get(schema)
    if (cached !== undefined) return cached
    const members = [[null, schema] as const, ...conjuncts([schema]).flatMap((it) => [...(it.properties ?? [])])]
    const tags = new Map<string | null, ReadonlyMap<string, unknown>>()
    for (const [name, member] of members) {
      for (const { values } of conjuncts([member])) {
        this.budget.spend()
        if (values !== undefined) tags.set(name, values)
      }
    }
    this.cache.set(schema, tags)
    return tags
  }
}
