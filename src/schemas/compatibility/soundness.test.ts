// @tier integration
// @needs only-cpu
// @seconds 4
// Independent libraries confirm the verdicts for random schemas. Each pair differs in one random choice, so many pairs are compatible.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Schema, Validator } from '@cfworker/json-schema'
import avsc from 'avsc'
import * as fc from 'fast-check'
import { incompatibilities } from '../analysis.ts'
import type { SchemaSource } from '../codec.ts'
import { jsonSchemaValues } from '../json/values.ts'

type Pick = <T>(...choices: [T, ...T[]]) => T

const pairCount = 250
const tapes = await fc.sample(fc.noBias(fc.uint16Array({ minLength: 61, maxLength: 61 })), { seed: 1, numRuns: pairCount })

function* randomPairs<T>(generate: (pick: Pick) => T): Generator<[T, T]> {
  for (const tape of tapes.map((it) => it.slice())) {
    const [position = 0, change = 0] = tape
    let at = 0
    const pick: Pick = (...choices) => choices[(tape[2 + (at++ % 59)] ?? 0) % choices.length] as (typeof choices)[0]
    const original = generate(pick)
    tape[2 + ((position % at) % 59)] = change
    at = 0
    const changed = generate(pick)
    if (JSON.stringify(original) === JSON.stringify(changed)) continue
    yield [original, changed]
    yield [changed, original]
  }
}

function canRead(type: SchemaSource['type'], reader: unknown, writer: unknown): boolean {
  const source = (schema: unknown): SchemaSource => ({ type, schema: JSON.stringify(schema), references: [] })
  return incompatibilities(source(reader), source(writer)).length === 0
}

function avroRecord(pick: Pick, name = 'R'): unknown {
  const fields = ['a', 'b'].map((field) => {
    const primitive = pick('int', 'long', 'float', 'double', 'string', 'bytes', 'boolean')
    const symbols = { type: 'enum', name: name + field, symbols: pick(['A'], ['B', 'A']), ...pick({}, { default: 'A' }) }
    const fixed = { type: 'fixed', name: name + field, size: pick(1, 2) }
    const item = pick<unknown>(primitive, primitive, symbols, fixed, { type: pick('array', 'map'), items: 'R', values: primitive }, null)
    const type = item ?? (name.length < 3 ? avroRecord(pick, name + field) : primitive)
    return {
      ...pick<object>({ name: field }, { name: `${field}2` }, { name: `${field}2`, aliases: [field] }),
      ...pick<object>({ type }, { type: [type, 'null'] }, { type: ['null', type], default: null }),
    }
  })
  return { type: 'record', name, fields }
}

test('an Avro pair is compatible exactly if avsc resolves it', () => {
  let compatible = 0
  for (const pair of randomPairs(avroRecord)) {
    const [reader, writer] = pair.map((it) => avsc.Type.forSchema(it as avsc.Schema, { wrapUnions: true }))
    assert.ok(reader && writer)
    if (canRead('AVRO', ...pair)) {
      compatible += 1
      assert.doesNotThrow(() => reader.createResolver(writer), JSON.stringify(pair))
    } else assert.throws(() => reader.createResolver(writer), Error, JSON.stringify(pair))
  }
  assert.ok(compatible > 50, `only ${compatible} pairs are compatible`)
})

const scalars = [null, true, false, -1, 0, 0.5, 1, 1.5, 2, 3, '', 'a', 'b', 'ab', 'bab'] as const
const members = [null, 0, 1, 1.5, 'a', 'bab', [1], { a: 1 }]
const instances = [
  ...[...scalars, [], {}, [0, 1, 'a'], { a: 1, b: 1, c: 1 }],
  ...members.flatMap((x) => [[x], { a: x }, { b: x }, { ab: x }, { c: x }, ...members.flatMap((y) => [[x, y], { a: x, b: y }])]),
]

function jsonSchema(pick: Pick, depth = 2): object {
  const same = (): unknown => jsonSchema(pick, depth - 1)
  const child = (): unknown => pick(same(), same(), false, true, { $ref: '#' })
  const type = (): string => pick('null', 'boolean', 'integer', 'number', 'string', 'array', 'object')
  const name = (): string => pick('a', 'b')
  const pattern = (): string => pick('^a', '^b', 'b$', '^(?!a)')
  const leaf = (): object =>
    pick<() => object>(
      () => ({ type: type() }),
      () => ({ type: [type(), type()] }),
      () => ({ enum: [pick<unknown>(...scalars), pick<unknown>(2, ...members)] }),
      () => ({ [pick('minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum', 'multipleOf')]: pick(0.5, 1, 2) }),
      () => ({ [pick('min', 'max') + pick('Length', 'Items', 'Properties')]: pick(0, 1, 2) }),
      () => ({ pattern: pattern(), uniqueItems: pick(true, false) }),
      () => ({ required: [name()] }),
    )()
  if (depth === 0) return leaf()
  const keyword = (): object =>
    pick<() => object>(
      leaf,
      leaf,
      () => ({ [pick('allOf', 'anyOf', 'oneOf')]: [same(), same()] }),
      () => ({ [pick('not', 'propertyNames', 'contains')]: same() }),
      () => ({ if: leaf(), [pick('then', 'else')]: same() }),
      () => ({ dependentRequired: { [name()]: [name()] } }),
      () => ({ properties: { [name()]: child() } }),
      () => ({ patternProperties: { [pattern()]: child() } }),
      () => ({ prefixItems: [child()] }),
      () => ({ [pick('additionalProperties', 'items')]: child() }),
    )()
  return { ...keyword(), ...keyword(), ...(depth === 2 ? keyword() : {}) }
}

/** A oneOf of open objects. The last branch is optional, so that some pairs differ by a branch. */
function eventTypes(pick: Pick): object {
  const branch = (): object => ({ type: 'object', required: [pick('a', 'b', 'c')], properties: { a: { type: pick('integer', 'number') } } })
  const union = { oneOf: [branch(), branch(), branch()].slice(0, pick(1, 2, 3)) }
  return pick<object>(union, union, { items: union }, { not: union }, { contains: union })
}

/** Returns the number of samples that only an overlap in a oneOf makes invalid for a compatible reader. */
function checkJsonPairs(generate: (pick: Pick) => object): number {
  let compatible = 0
  let overlaps = 0
  for (const pair of randomPairs(generate)) {
    assert.ok(canRead('JSON', pair[0], { ...pair[0], title: 'Other' }), JSON.stringify(pair[0]))
    if (!canRead('JSON', ...pair)) continue
    compatible += 1
    const [reader, writer] = pair.map((it) => new Validator(structuredClone(it) as Schema, '2020-12'))
    const lost = instances.filter((it) => writer?.validate(it).valid && !reader?.validate(it).valid)
    const codec = jsonSchemaValues({ type: 'JSON', schema: JSON.stringify(pair[0]), references: [] })
    for (const sample of lost) {
      const [text, context] = [JSON.stringify(sample), JSON.stringify([sample, ...pair])]
      const isOverlap = reader?.validate(sample).errors.some((it) => it.keyword === 'oneOf' && !it.error.includes('(0 matches)'))
      assert.ok(isOverlap && text.includes('{'), context)
      assert.doesNotThrow(() => codec.decode(Buffer.from(text)), context)
    }
    overlaps += lost.length
  }
  assert.ok(compatible > 50, `only ${compatible} pairs are compatible`)
  return overlaps
}

test('a compatible JSON schema accepts every sample that the writer accepts', () => {
  assert.equal(checkJsonPairs(jsonSchema), 0)
})

test('a compatible oneOf of open objects refuses only samples that match several branches, and our codec reads those', () => {
  assert.ok(checkJsonPairs(eventTypes) > 0)
})
