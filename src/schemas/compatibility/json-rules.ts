// Proves that every value that is valid for the writer is valid for the reader. The proof is sound but incomplete: it may overestimate
// the writer's values and underestimate the reader's, never the reverse. Each predicate returns false if it does not know.
// As in Confluent's registry, the reader is expected to fill in the default of a required property that a value lacks, and to accept an
// object that matches several branches of a `oneOf`. Open objects always overlap, so a topic could otherwise never gain an event type.
import { RE2JS } from 're2js'
import { type Budget, type Problem, problem, Verdicts, within } from './comparison.ts'
import { anything, conjuncts, type Constraints, defaults, literalOf, nothing, one, typeOfKind } from './json-constraints.ts'
import { TagFilter } from './json-tags.ts'
import { allowsKind, itemSchemas, narrowed, rangeOf, requiredOf, type Variant, variantsOf } from './json-variants.ts'

type Problems = readonly Problem[]

const patternLengthMax = 2000
const anyString: Constraints = { kinds: ['string'] }
const different = problem('the schemas differ')
const forbidden = problem('the writer allows a value here, but the reader allows none. Keep it in the reader; it can be optional')
const addedToOpenModel = problem(
  'the reader restricts this property, but the writer does not declare it and so allows any value (an open content model). ' +
    'Properties can be added only if the writer has "additionalProperties": false; otherwise use the level FORWARD or NONE for this change',
)
const closedModel = problem('the writer allows undeclared properties, but the reader does not. Keep "additionalProperties" as it was')

export function jsonProblems(reader: Constraints, writer: Constraints, budget: Budget): Problems {
  return new SubsetCheck(budget, new SubsetCheck(budget, null)).compare(reader, [writer])
}

class SubsetCheck {
  private readonly subsets = new Verdicts()
  private readonly equalities = new Verdicts()
  private readonly patterns = new Map<string, RE2JS | null>()
  private readonly budget: Budget
  private readonly tags: TagFilter
  /** The check without those two allowances, or null if this is that check. They must not decide which values the writer has. */
  private readonly strict: SubsetCheck | null

  constructor(budget: Budget, strict: SubsetCheck | null) {
    this.strict = strict
    this.budget = budget
    this.tags = new TagFilter(budget)
  }

  /** The writer's values meet all of `writers`. Recursive calls must be for a part of the value, or the assumption in `Verdicts` fails. */
  compare(reader: Constraints, writers: readonly Constraints[]): Problems {
    this.budget.spend(1 + writers.length)
    if (reader === anything) return []
    return this.subsets.of([reader, ...new Set(writers)], () => {
      if (writers.some((it) => this.isSame(reader, it))) return []
      const problems: Problem[] = []
      for (const variant of variantsOf(writers, this.budget)) {
        const found = this.check(reader, variant)
        if (found.length === 0 || this.isEmpty(variant)) continue
        if (reader === nothing) return forbidden
        problems.push(...found)
      }
      return problems
    })
  }

  /** Structural equality of constraints and of their members. */
  private isSame(a: unknown, b: unknown): boolean {
    if (a === b) return true
    if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
    const compareMembers = (): Problems => {
      const [left, right] = [membersOf(a), membersOf(b)]
      this.budget.spend(1 + Math.max(left.size, right.size))
      return left.size === right.size && [...left].every(([key, it]) => this.isSame(it, right.get(key))) ? [] : different
    }
    // Parsed schema objects, which all have `allOf`, can be shared or recursive. Alternatives are compared once for each variant.
    return ('allOf' in a || 'anyOf' in a || 'oneOf' in a ? this.equalities.of([a, b], compareMembers) : compareMembers()).length === 0
  }

  private isEmpty(variant: Variant): boolean {
    if (this.strict !== null) return this.strict.isEmpty(variant)
    const { kind, parts, excluded } = variant
    const { min, max } = rangeOf(variant)
    if (min > max || parts.some((it) => this.rejectsLiteral(it, variant))) return true
    const isImpossible = (schemas: Constraints[]): boolean => this.compare(nothing, schemas).length === 0
    if (kind === 'object' && [...requiredOf(variant)].some((it) => isImpossible(this.propertySchemas(parts, it, 'certain')))) return true
    if (kind === 'array' && positions(parts).some((it) => BigInt(it) * one < min && isImpossible(itemSchemas(parts, it)))) return true
    return this.tags.plausible(excluded, variant).some((it) => this.check(it, { ...variant, excluded: [] }).length === 0)
  }

  private rejectsLiteral(schema: Constraints, { literal }: Variant): boolean {
    if (literal === undefined) return false
    if (schema.values?.has(literal.identity) === false || (schema.literal ?? literal).identity !== literal.identity) return true
    if (schema.multipleOf && literal.number !== undefined) return literal.number % schema.multipleOf.value !== 0n
    return schema.pattern !== undefined && literal.string !== undefined && this.matches(schema.pattern, literal.string) === false
  }

  private isDisjoint(schema: Constraints, variant: Variant): boolean {
    for (const it of narrowed(variant, [schema], this.budget)) if (!this.isEmpty(it)) return false
    return true
  }

  private check(reader: Constraints, writer: Variant): Problems {
    const parts = conjuncts([reader])
    this.budget.spend(parts.length * (1 + writer.parts.length))
    if (!parts.every((it) => allowsKind(it, writer.kind))) return missingValue(writer, 'Add the type to the reader')
    return parts.flatMap((part) => {
      const isCombinator = part.anyOf ?? part.oneOf ?? part.not ?? part.condition ?? uninterpretedKeyword(part, writer)
      if (isCombinator !== undefined && writer.parts.some((it) => this.isSame(part, it))) return []
      return [
        ...this.checkValue(part, writer),
        ...(writer.kind === 'object' ? this.checkObject(part, writer) : []),
        ...(writer.kind === 'array' ? this.checkArray(part, writer) : []),
        ...this.checkAlternatives(part, writer),
        ...this.checkCondition(part, writer),
      ]
    })
  }

  private checkValue(reader: Constraints, writer: Variant): Problems {
    const { values, multipleOf, pattern, not } = reader
    const { kind, literal, parts } = writer
    const keyword = uninterpretedKeyword(reader, writer)
    if (keyword !== undefined) return undecided(`the reader's ${keyword} accepts the writer's values`, 'its meaning depends on the value')
    if (not && !this.isDisjoint(not, writer)) return undecided('the reader\'s "not" spares the writer\'s values', 'the two may overlap')
    if (values && !literal) return stricter('a list of values (enum or const)')
    if (values && literal && !values.has(literal.identity)) return missingValue(writer, "Add it to the reader's enum")
    const problems = (reader.limits ?? []).flatMap(({ type, side, value, text }) => {
      if (type !== typeOfKind(kind)) return []
      return (side === 'min' ? rangeOf(writer).min < value : rangeOf(writer).max > value) ? stricter(text) : []
    })
    if (multipleOf && typeOfKind(kind) === 'number') {
      const factors = [literal?.number, kind === 'integer' ? one : undefined, ...parts.map((it) => it.multipleOf?.value)]
      if (!factors.some((it) => it !== undefined && it % multipleOf.value === 0n))
        problems.push(...stricter(`multipleOf ${multipleOf.text}`))
    }
    if (pattern === undefined || kind !== 'string' || parts.some((it) => it.pattern === pattern)) return problems
    if (literal?.string !== undefined && this.matches(pattern, literal.string) === true) return problems
    if (parts.every((it) => it.pattern === undefined)) return [...problems, ...stricter(`the pattern ${pattern}`)]
    return [...problems, ...undecided(`the reader's pattern ${pattern} includes the writer's`, 'patterns are compared only as text')]
  }

  private checkAlternatives({ anyOf, oneOf }: Constraints, writer: Variant): Problems {
    const branches = anyOf ?? oneOf
    if (branches === undefined) return []
    const plausible = this.tags.plausible(branches, writer)
    const isExclusive = oneOf !== undefined && (writer.kind !== 'object' || this.strict === null)
    // Testing each branch for disjointness takes cubic time in a large union.
    if (oneOf && !isExclusive && plausible.length > 1 && plausible.some((it) => this.check(it, writer).length === 0)) return []
    const candidates = plausible.length === 1 ? plausible : plausible.filter((it) => !this.isDisjoint(it, writer))
    if (isExclusive && candidates.length > 1) {
      return problem(
        "cannot decide whether exactly one branch of the reader's oneOf matches, because the branches may overlap. " +
          'Use anyOf, or branches that have no value in common',
      )
    }
    const closest =
      candidates.length > 0 ? candidates : branches.filter((it) => conjuncts([it]).every((part) => allowsKind(part, writer.kind)))
    const [best] = closest.map((it) => this.check(it, writer)).sort((a, b) => a.length - b.length)
    const keyword = anyOf ? 'anyOf' : 'oneOf'
    if (best === undefined || (writer.literal && plausible.length === 0))
      return missingValue(writer, `Add a branch to the reader's ${keyword}`)
    if (closest.length === 1) return best
    const summary = candidates.length > 1 ? `cannot decide, because no single branch of the reader's ${keyword}` : 'no branch of the reader'
    return prefixed(`${summary} accepts all of the writer's values. In the closest branch, `, best)
  }

  private checkCondition({ condition }: Constraints, writer: Variant): Problems {
    if (condition === undefined) return []
    const { test, met, unmet, text } = condition
    const shared = writer.parts.flatMap((it) => (it.condition && this.isSame(it.condition.test, test) ? [it.condition] : []))
    const checkBranch = (reader: Constraints, base: Variant, known: Constraints[]): Problems =>
      [...narrowed(base, known, this.budget)].flatMap((it) => (this.isEmpty(it) ? [] : this.check(reader, it)))
    const otherwise = { ...writer, excluded: [...writer.excluded, test] }
    return [
      ...prefixed(`when ${text}, `, checkBranch(met, writer, [test, ...shared.map((it) => it.met)])),
      ...prefixed(
        `unless ${text}, `,
        checkBranch(
          unmet,
          otherwise,
          shared.map((it) => it.unmet),
        ),
      ),
    ]
  }

  private checkArray(reader: Constraints, writer: Variant): Problems {
    const { parts } = writer
    const { min, max } = rangeOf(writer)
    const indexes = positions([reader, ...parts])
    this.budget.spend(indexes.length)
    const problems = indexes.flatMap((index) => {
      if (BigInt(index) * one >= max) return []
      const [schema = anything] = itemSchemas([reader], index)
      return within(index === indexes.length - 1 ? '[]' : `[${index}]`, this.compare(schema, itemSchemas(parts, index)))
    })
    if (reader.uniqueItems && max > one && !parts.some((it) => it.uniqueItems)) problems.push(...stricter('uniqueItems'))
    const wanted = reader.contains
    if (wanted === undefined) return problems
    const accepts = (schemas: Constraints[]): boolean => (this.strict ?? this).compare(wanted.schema, schemas).length === 0
    const given = parts.flatMap((it) => it.contains ?? [])
    const hasEnough =
      given.some((it) => it.min >= wanted.min && accepts([it.schema])) ||
      indexes.filter((it) => BigInt(it) * one < min && accepts(itemSchemas(parts, it))).length >= wanted.min
    const hasFewEnough = wanted.max === Infinity || given.some((it) => it.max <= wanted.max && this.isSame(it.schema, wanted.schema))
    return hasEnough && hasFewEnough ? problems : [...problems, ...stricter('"contains"')]
  }

  private checkObject(reader: Constraints, writer: Variant): Problems {
    const { parts } = writer
    const required = requiredOf(writer)
    const missing = [...(reader.required ?? [])].filter((it) => !required.has(it) && !this.hasValidDefault(reader.properties?.get(it)))
    const reason = 'the reader requires this property, but the writer does not. Remove it from "required", or give it a valid default'
    const problems = missing.map((it) => ({ path: `.${it}`, reason }))
    const declared = new Set(parts.flatMap((it) => [...(it.properties?.keys() ?? [])]))
    const nameSchemas = parts.flatMap((it) => it.propertyNames ?? [])
    this.budget.spend(required.size + (reader.required?.size ?? 0))
    for (const name of new Set([...(reader.properties?.keys() ?? []), ...declared])) {
      if (nameSchemas.length > 0 && this.compare(nothing, [literalOf(name), ...nameSchemas]).length === 0) continue
      const written = this.propertySchemas(parts, name, 'certain')
      const found = this.propertySchemas([reader], name, 'possible').flatMap((it) => this.compare(it, written))
      const isOpen = found.length > 0 && !declared.has(name) && written.every((it) => this.compare(it, []).length === 0)
      problems.push(...within(`.${name}`, isOpen ? addedToOpenModel : found))
    }
    problems.push(...this.checkUndeclared(reader, parts))
    const { propertyNames } = reader
    if (propertyNames === undefined) return problems
    const isClosed = parts.some((it) => it.additionalProperties === nothing && !it.patternProperties?.size)
    const names = isClosed ? [...declared].map(literalOf) : [anyString]
    return [
      ...problems,
      ...prefixed(
        'for property names, ',
        names.flatMap((it) => this.compare(propertyNames, [it, ...nameSchemas])),
      ),
    ]
  }

  private hasValidDefault(property: Constraints | undefined): boolean {
    if (this.strict === null || property === undefined) return false
    const parts = conjuncts([property])
    this.budget.spend(parts.length)
    const value = parts.map((it) => defaults.get(it)).find((it) => it !== undefined)
    return value !== undefined && this.strict.compare(property, [literalOf(value)]).length === 0
  }

  /** Checks the properties that neither side names. It suffices that one part of the writer restricts them enough. */
  private checkUndeclared(reader: Constraints, parts: readonly Constraints[]): Problems {
    const compareBest = (schema: Constraints, choicesOf: (part: Constraints) => Constraints[]): Problems => {
      const results = [...parts, anything].map((part) => choicesOf(part).flatMap((it) => this.compare(schema, [it])))
      return results.reduce((best, it) => (it.length < best.length ? it : best))
    }
    const undeclared = (part: Constraints, mayApply: (pattern: string) => boolean): Constraints[] => {
      this.budget.spend(part.patternProperties?.size)
      const matching = [...(part.patternProperties ?? [])].filter(([pattern]) => mayApply(pattern))
      return [part.additionalProperties ?? anything, ...matching.map(([, it]) => it)]
    }
    const problems = [...(reader.patternProperties ?? [])].flatMap(([pattern, schema]) => {
      const found = compareBest(schema, (part) => {
        const same = part.patternProperties?.get(pattern)
        return same ? [same] : undeclared(part, (it) => mayOverlap(it, pattern))
      })
      return within(`./${pattern}/`, found)
    })
    const { additionalProperties = anything } = reader
    const found = compareBest(additionalProperties, (part) => undeclared(part, (it) => !reader.patternProperties?.has(it)))
    return [...problems, ...(found.length > 0 && additionalProperties === nothing ? closedModel : within('.*', found))]
  }

  /** The schemas that apply to a property. The modes differ only for patterns that cannot be evaluated. */
  private propertySchemas(parts: readonly Constraints[], name: string, mode: 'certain' | 'possible'): Constraints[] {
    this.budget.spend(parts.length)
    return parts.flatMap(({ properties, patternProperties = [], additionalProperties }) => {
      const declared = properties?.get(name)
      const schemas = declared ? [declared] : []
      let isAdditional = declared === undefined
      for (const [pattern, schema] of patternProperties) {
        const isMatch = this.matches(pattern, name)
        if (isMatch ?? mode === 'possible') schemas.push(schema)
        if (isMatch ?? mode === 'certain') isAdditional = false
      }
      return isAdditional && additionalProperties ? [...schemas, additionalProperties] : schemas
    })
  }

  /** RE2 takes linear time. The result is undefined for the patterns that it lacks, such as lookaheads. */
  private matches(pattern: string, text: string): boolean | undefined {
    this.budget.spend(1 + text.length)
    if (!this.patterns.has(pattern)) {
      this.budget.spend(pattern.length)
      this.patterns.set(pattern, compilePattern(pattern))
    }
    return this.patterns.get(pattern)?.matcher(text).find()
  }
}

function compilePattern(pattern: string): RE2JS | null {
  try {
    return pattern.length > patternLengthMax ? null : RE2JS.compile(pattern)
  } catch {
    return null
  }
}

/** False for patterns that start with different literal text, such as `^s_` and `^i_`. */
function mayOverlap(...patterns: [string, string]): boolean {
  const [a = '', b = ''] = patterns.map((it) => (it.includes('|') ? '' : /^\^([\w-]*)(?![?*{])/.exec(it)?.[1]))
  return a.startsWith(b) || b.startsWith(a)
}

function membersOf(value: object): ReadonlyMap<unknown, unknown> {
  if (value instanceof Map) return value
  return new Map<unknown, unknown>(value instanceof Set ? value.entries() : Object.entries(value))
}

/** The indexes of the longest tuple, and one more that stands for all later items. */
function positions(parts: readonly Constraints[]): number[] {
  return Array.from({ length: 1 + Math.max(0, ...parts.map((it) => it.prefixItems?.length ?? 0)) }, (_, index) => index)
}

function uninterpretedKeyword(reader: Constraints, { kind }: Variant): string | undefined {
  if (kind === 'object' && reader.unevaluatedProperties) return 'unevaluatedProperties'
  return kind === 'array' && reader.unevaluatedItems ? 'unevaluatedItems' : reader.opaque?.keyword
}

function missingValue({ kind, literal }: Variant, advice: string): Problems {
  const values = literal?.text ?? (kind === 'fraction' ? 'numbers with a fraction' : `${kind}s`)
  return problem(`the writer allows ${values}, but the reader does not. ${advice}`)
}

function stricter(constraint: string): Problems {
  return problem(`the reader has ${constraint}, which the writer does not guarantee. Relax or remove it`)
}

function undecided(question: string, cause: string): Problems {
  return problem(`cannot decide whether ${question}, because ${cause}. Leave this part of the schema unchanged`)
}

function prefixed(prefix: string, problems: Problems): Problems {
  return problems.map(({ path, reason }) => ({ path, reason: prefix + reason }))
}
