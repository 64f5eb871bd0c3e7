// A later version may add a branch to a `oneOf`, and an old record can then match two branches. It must stay readable.
import type { Schema } from '@cfworker/json-schema'
import { isSchemaObject, type JsonSchema, type LinkedJsonSchema } from './linker.ts'

/** Without `not`, `if` and `contains`, where a subschema that accepts more can make its parent accept less. */
const wideningKeywords = /^(?:(?:additional|unevaluated)(?:Items|Properties)|items|prefixItems|then|else|(?:all|any|one)Of)$/
const wideningMapKeywords = /^(?:properties|patternProperties|dependentSchemas|dependencies)$/

/** A copy that reads `oneOf` as `anyOf`. It accepts every value that the original accepts. */
export function allowingOverlap({ root, draft, targets }: LinkedJsonSchema): LinkedJsonSchema {
  const copies = new Map<Schema, Schema>()
  const allTargets = { ...targets }

  function copyOf(schema: unknown): unknown {
    if (Array.isArray(schema)) return schema.map(copyOf)
    if (!isSchemaObject(schema)) return schema
    const known = copies.get(schema)
    if (known !== undefined) return known
    const copy = { ...schema }
    copies.set(schema, copy)
    for (const [keyword, value] of Object.entries<unknown>(schema)) {
      if (wideningKeywords.test(keyword)) copy[keyword] = copyOf(value)
      else if (wideningMapKeywords.test(keyword))
        copy[keyword] = Object.fromEntries(Object.entries(value ?? {}).map(([name, it]) => [name, copyOf(it)]))
      else if (keyword.startsWith('__absolute_') && typeof value === 'string' && value in targets) {
        copy[keyword] = `${value}-overlap`
        allTargets[`${value}-overlap`] = copyOf(targets[value]) as JsonSchema
      }
    }
    if (copy.oneOf !== undefined) copy.allOf = [...(copy.allOf ?? []), { anyOf: copy.oneOf }]
    delete copy.oneOf
    return copy
  }

  return { root: copyOf(root) as JsonSchema, draft, targets: allTargets }
}
