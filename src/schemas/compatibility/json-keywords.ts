// The keywords of JSON Schema drafts 4 to 2020-12, and the values that they take.
import { type ExactJson, type ExactObject, isNumber, isObject, mismatch, scaledInteger } from '../exact-json.ts'

type Test = (value: ExactJson) => boolean

const typeNames: readonly ExactJson[] = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object']
const isString: Test = (it) => typeof it === 'string'
const isBoolean: Test = (it) => typeof it === 'boolean'
const isType: Test = (it) => typeNames.includes(it)
const listOf =
  (test: Test): Test =>
  (it) =>
    Array.isArray(it) && it.every(test)
const mapOf =
  (test: Test): Test =>
  (it) =>
    isObject(it) && Object.values(it).every(test)
const either =
  (a: Test, b: Test): Test =>
  (it) =>
    a(it) || b(it)
export const isSchema = either(isBoolean, isObject)

const rows: [keywords: string, expected: string, test: Test][] = [
  ['$schema $id $ref $anchor $dynamicRef $dynamicAnchor $recursiveRef title description format', 'a string', isString],
  ['type', 'null, boolean, integer, number, string, array, object or a list of them', either(isType, listOf(isType))],
  ['enum', 'a list', Array.isArray],
  ['pattern', 'a regular expression', isPattern],
  ['minimum maximum', 'a number', isNumber],
  ['exclusiveMinimum exclusiveMaximum', 'a number', either(isNumber, isBoolean)],
  ['multipleOf', 'a positive number', (it) => isNumber(it) && Number(it.value) > 0],
  [
    'minLength maxLength minItems maxItems minProperties maxProperties minContains maxContains',
    'an integer of at least 0',
    (it) => isNumber(it) && (scaledInteger(it) ?? -1n) >= 0n,
  ],
  ['uniqueItems', 'a boolean', isBoolean],
  ['required', 'a list of property names', listOf(isString)],
  ['additionalProperties additionalItems unevaluatedProperties unevaluatedItems propertyNames', 'a schema', isSchema],
  ['contains not if then else', 'a schema', isSchema],
  ['items', 'a schema or a list of schemas', either(isSchema, listOf(isSchema))],
  ['allOf anyOf oneOf prefixItems', 'a list of schemas', listOf(isSchema)],
  ['properties definitions $defs dependentSchemas', 'an object of schemas', mapOf(isSchema)],
  ['patternProperties', 'schemas by regular expression', (it) => mapOf(isSchema)(it) && Object.keys(it ?? {}).every(isPattern)],
  ['dependentRequired', 'an object of lists of property names', mapOf(listOf(isString))],
  ['dependencies', 'an object of schemas or lists of property names', mapOf(either(isSchema, listOf(isString)))],
]
const rules = new Map(rows.flatMap(([keywords, expected, test]) => keywords.split(' ').map((it) => [it, { expected, test }] as const)))

const introduced: [draft: number, keywords: string][] = [
  [6, 'const contains propertyNames'],
  [7, 'if then else'],
  [2019, 'dependentRequired dependentSchemas unevaluatedProperties unevaluatedItems minContains maxContains $recursiveRef'],
  [2020, 'prefixItems $dynamicRef'],
]
const firstDrafts = new Map(introduced.flatMap(([draft, keywords]) => keywords.split(' ').map((it) => [it, draft] as const)))

/** The number or the year of the draft that the schema declares. */
export function declaredDraft({ $schema }: ExactObject): number | undefined {
  const match = typeof $schema === 'string' ? /json-schema\.org\/draft[-/](\d+)/.exec($schema) : null
  return match === null ? undefined : Number(match[1])
}

type OnInvalid = (keyword: string, value: ExactJson, reason: string) => void

/** Drops the invalid members of one schema object, and the keywords of later drafts. */
export function checkedKeywords(schema: ExactObject, draft: number, onInvalid: OnInvalid): ExactObject {
  const members = Object.entries(schema).filter(([keyword, value]) => {
    if ((firstDrafts.get(keyword) ?? 0) > draft) return false
    const rule = rules.get(keyword)
    if (rule === undefined || rule.test(value)) return true
    onInvalid(keyword, value, mismatch(rule.expected, value).message)
    return false
  })
  return Object.fromEntries(members)
}

/** Patterns come in the dialects of Java, Python and JavaScript, so this finds only unbalanced brackets, which all of them refuse. */
function isPattern(value: ExactJson): boolean {
  if (typeof value !== 'string') return false
  let depth = 0
  let isInClass = false
  for (const [token] of value.matchAll(/\\Q.*?(?:\\E|$)|\\.|[()[\]]/gs)) {
    if (token === '[' || token === ']') isInClass = token === '['
    else if (!isInClass) depth += Number(token === '(') - Number(token === ')')
    if (depth < 0) return false
  }
  return depth === 0 && !isInClass
}
