// Rewrites linked schemas as documents of draft 2019-09 with only static references. The validator ignores keywords of other drafts,
// but here every keyword applies, whichever draft the schema declares. Consumers validate stored records, so the result must never change.
// That includes two deviations from the specification:
// - `unevaluatedProperties` and `unevaluatedItems` also count what the enclosing schemas have evaluated before (`Context.earlier`).
// - A branch of `allOf`, `anyOf` or `oneOf` forgets the `$recursiveAnchor`, unless the schema of that keyword declares one.
import type { Schema, SchemaObject } from '@cfworker/json-schema'
import { SchemaError } from '../codec.ts'
import { isSchemaObject, type LinkedJsonSchema, type LinkedObject, recursiveTarget, refTarget } from './linker.ts'

/** A schema has one translation for each context in which it applies. */
interface Context {
  /** The target of `$recursiveRef`. */
  readonly anchor: LinkedObject | null
  /** The last schema that was applied to the same value. Its own context continues the list. */
  readonly earlier: Application | null
  /** The schema is applied a second time, only to find the evaluated members. Validating them again would take exponential time. */
  readonly skipsMembers: boolean
}

interface Application {
  readonly schema: LinkedObject
  readonly context: Context
}

type Child = (schema: unknown, context: Context, name?: string) => Schema

/** The URI under which the validator must know the schema `false`. */
export const falseUri = 'schema://translated/false'

const rootContext: Context = { anchor: null, earlier: null, skipsMembers: false }
const assertionKeywords =
  /^(?:type|const|enum|format|pattern|required|dependentRequired|uniqueItems|multipleOf|m(?:in|ax)(?:imum|Length|Items|Contains|Properties)|exclusiveM(?:in|ax)imum)$/
const combinators = ['anyOf', 'allOf', 'oneOf'] as const

/** The validator keeps the JSON pointer of each subschema, so a subschema with a longer pointer becomes a document. */
const pointerLengthMax = 256
const keywordLength = 16
/** Contexts can multiply exponentially. The limit is the first number, plus the second for each subschema of the source. */
const translationsMax = 5_000
const translationsPerSchemaMax = 10

export class Translator {
  private readonly linked: LinkedJsonSchema
  private readonly ids = new Map<object | null, number>()
  private readonly applications = new Map<string, Application>()
  private readonly uris = new Set<string>()
  private readonly pending = new Map<string, Application>()
  private translations = 0

  constructor(linked: LinkedJsonSchema) {
    this.linked = linked
  }

  /** The URI of the schema's document, which `newDocuments` returns once. */
  uriOf(schema: LinkedObject, context = rootContext): string {
    const uri = `schema://translated/${this.keyOf(schema, context)}-${Number(context.skipsMembers)}`
    if (!this.uris.has(uri)) this.pending.set(uri, { schema, context })
    this.uris.add(uri)
    return uri
  }

  *newDocuments(): Generator<[uri: string, document: Schema]> {
    // The iteration includes the documents that `translate` adds.
    for (const [uri, { schema, context }] of this.pending) {
      yield [uri, this.translate(schema, context, 0)]
      this.pending.delete(uri)
    }
  }

  private translate(schema: LinkedObject, outer: Context, pointerLength: number): SchemaObject {
    this.spend()
    const child: Child = (it, context, name = '') => {
      if (!isSchemaObject(it)) return it as Schema
      const length = pointerLength + keywordLength + name.length
      return length > pointerLengthMax ? this.referenceTo(it, context) : this.translate(it, context, length)
    }
    const context = schema.$recursiveAnchor === true && outer.anchor === null ? { ...outer, anchor: schema } : outer
    const { out, afterReferences } = this.references(schema, context)
    if (schema.$ref !== undefined && this.linked.draft === '7') return out
    for (const [keyword, value] of Object.entries<unknown>(schema)) if (assertionKeywords.test(keyword)) out[keyword] = value
    this.addConditions(out, schema, this.addCombinators(out, schema, afterReferences, child), child)
    addMembers(out, schema, context, child)
    if (!context.skipsMembers) this.addEarlier(out, context)
    return out
  }

  private references(schema: LinkedObject, start: Context): { readonly out: SchemaObject; readonly afterReferences: Context } {
    const out: SchemaObject = {}
    let context = start
    if (schema.$recursiveRef === '#') {
      // Without an anchor, the schema applies again with its resource as the anchor.
      const target = context.anchor ?? schema
      const inner = { ...context, anchor: context.anchor ?? schema[recursiveTarget] ?? null }
      out.allOf = [this.referenceTo(target, inner)]
      context = { ...context, earlier: this.after(inner, target).earlier }
    }
    const target = schema[refTarget]
    if (isSchemaObject(target)) {
      out.$ref = this.referenceTo(target, context).$ref
      context = this.after(context, target)
    } else if (target === false) out.$ref = falseUri
    else if (target === undefined && schema.$ref !== undefined) out.$ref = problemUri(`Unresolved $ref "${schema.$ref}"`)
    return { out, afterReferences: context }
  }

  private addCombinators(out: SchemaObject, schema: LinkedObject, context: Context, child: Child): Context {
    const used = combinators.filter((it) => schema[it] !== undefined)
    const anchor = schema.$recursiveAnchor === true ? context.anchor : null
    for (const keyword of used) {
      const branches: unknown = schema[keyword]
      // The members decide which branches match, unless all must.
      const inner = { ...context, anchor, skipsMembers: context.skipsMembers && keyword === 'allOf' }
      const translated = Array.isArray(branches)
        ? branches.map((it) => child(it, inner))
        : [{ $ref: problemUri(`"${keyword}" is not an array`) }]
      if (keyword === 'allOf') addAllOf(out, translated)
      else out[keyword] = translated
    }
    return used.length === 0 ? context : this.after(context, schema, 'combinators', partOf(schema, [...used, '$recursiveAnchor']))
  }

  private addConditions(out: SchemaObject, schema: LinkedObject, start: Context, child: Child): void {
    let context = start
    if (schema.if !== undefined) {
      out.if = child(schema.if, { ...rootContext, anchor: context.anchor })
      const inner = this.after(context, schema, 'if', partOf(schema, ['if']))
      for (const keyword of ['then', 'else'] as const) if (schema[keyword] !== undefined) out[keyword] = child(schema[keyword], inner)
      context = this.after(context, schema, 'branch', partOf(schema, ['if', 'then', 'else']))
    }
    if (schema.dependentSchemas !== undefined)
      out.dependentSchemas = mapValues(schema.dependentSchemas, (it, name) => {
        const translated = child(it, context, name)
        context = this.after(context, schema, `dependent ${name}`, { dependentSchemas: { [name]: it } })
        return translated
      })
  }

  /** Applies the earlier schemas again, because the validator shows a subschema only the members that it has evaluated itself. */
  private addEarlier(out: SchemaObject, { earlier }: Context): void {
    for (const [type, unevaluated] of [
      ['object', out.unevaluatedProperties],
      ['array', out.unevaluatedItems],
    ] as const) {
      if (unevaluated === undefined || unevaluated === true || earlier === null) continue
      const allOf: Schema[] = []
      // An `if` without branches evaluates members, and never fails.
      for (let it: Application | null = earlier; it !== null; it = it.context.earlier)
        allOf.push({ if: this.referenceTo(it.schema, { ...it.context, skipsMembers: true }) })
      addAllOf(out, [{ if: { not: { type } }, else: { allOf } }])
    }
  }

  /** The context after `schema`, or after a part of it. Equal applications are one object, so that a recursive schema has few contexts. */
  private after(context: Context, schema: LinkedObject, partName = '', part = schema): Context {
    if (!this.linked.hasUnevaluated) return context
    return { ...context, earlier: this.applications.getOrInsert(`${this.keyOf(schema, context)} ${partName}`, { schema: part, context }) }
  }

  private keyOf(schema: LinkedObject, { anchor, earlier }: Context): string {
    return [schema, anchor, earlier].map((it) => this.ids.getOrInsert(it, this.ids.size)).join('-')
  }

  private referenceTo(schema: LinkedObject, context: Context): { $ref: string } {
    this.spend()
    return { $ref: this.uriOf(schema, context) }
  }

  private spend(): void {
    this.translations += 1
    if (this.translations > translationsMax + translationsPerSchemaMax * this.linked.schemaCount)
      throw new SchemaError('its references expand to too many subschemas')
  }
}

/** Stands for a broken part of the schema. The URI has no document, so only a value that reaches the part fails. */
function problemUri(problem: string): string {
  return `problem:${encodeURIComponent(problem.toWellFormed())}`
}

/** Replaces the validator's message about the URI of a broken part with the problem of that part. */
export function withProblemText(message: string): string {
  return message.replace(/^Unresolved \$ref "problem:(.*)"\.$/, (_, problem: string) => decodeURIComponent(problem))
}

/** Adds the keywords whose subschemas start with no evaluated members. */
function addMembers(out: SchemaObject, schema: LinkedObject, { anchor, skipsMembers }: Context, child: Child): void {
  const fresh = (it: unknown, name?: string): Schema => child(it, { ...rootContext, anchor }, name)
  const member = (it: unknown, name?: string): Schema => skipsMembers || fresh(it, name)
  for (const keyword of ['not', 'contains', 'propertyNames'] as const)
    if (schema[keyword] !== undefined) out[keyword] = fresh(schema[keyword])
  if (schema.dependencies !== undefined) out.dependencies = mapValues(schema.dependencies, fresh)
  for (const keyword of ['properties', 'patternProperties'] as const)
    if (schema[keyword] !== undefined) out[keyword] = mapValues(schema[keyword], member)
  const { items, additionalItems } = withoutPrefixItems(schema)
  const { additionalProperties, unevaluatedProperties, unevaluatedItems } = schema
  for (const [keyword, it] of Object.entries({ additionalItems, additionalProperties, unevaluatedProperties, unevaluatedItems }))
    if (it !== undefined) out[keyword] = member(it)
  if (items !== undefined) out.items = Array.isArray(items) ? items.map((it) => member(it)) : member(items)
}

function withoutPrefixItems({ prefixItems, items, additionalItems }: LinkedObject): { items: unknown; additionalItems: unknown } {
  if (!Array.isArray(prefixItems)) return { items, additionalItems }
  if (!Array.isArray(items)) return { items: prefixItems, additionalItems: items }
  return { items: prefixItems.concat(items.slice(prefixItems.length)), additionalItems }
}

function addAllOf(out: SchemaObject, schemas: readonly Schema[]): void {
  out.allOf = [...(out.allOf ?? []), ...schemas]
}

function partOf(schema: LinkedObject, keywords: readonly string[]): LinkedObject {
  return Object.fromEntries(keywords.map((it) => [it, schema[it]]))
}

function mapValues<T>(values: Readonly<Record<string, T>>, map: (value: T, name: string) => Schema): Record<string, Schema> {
  return isSchemaObject(values) || Array.isArray(values)
    ? Object.fromEntries(Object.entries(values).map(([name, it]) => [name, map(it, name)]))
    : values
}
