// JSON schemas that Confluent's registry accepts, although a strict reading of the specification would not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canonicalForm, incompatibilities } from '../analysis.ts'
import type { SchemaSource } from '../codec.ts'
import { jsonSchemaValues } from '../json/values.ts'

function json(schema: object, named: Record<string, object> = {}): SchemaSource {
  const references = Object.entries(named).map(([name, it]) => ({ name, schema: JSON.stringify(it) }))
  return { type: 'JSON', schema: JSON.stringify(schema), references }
}

function events(names: string[], type = 'number'): SchemaSource {
  const named = Object.fromEntries(names.map((it) => [`${it}.json`, { type: 'object', properties: { [it]: { type } }, required: [it] }]))
  return json({ oneOf: Object.keys(named).map(($ref) => ({ $ref })) }, named)
}

test('a oneOf of open objects can gain an event type, but not lose or narrow one', () => {
  const old = events(['paid', 'sent'])
  assert.deepEqual(incompatibilities(events(['lost', 'paid', 'sent']), old), [])
  assert.match(incompatibilities(old, events(['lost', 'paid', 'sent'])).join(), /no branch of the reader accepts/)
  assert.match(incompatibilities(events(['lost', 'paid', 'sent'], 'integer'), old).join(), /At paid: .* numbers with a fraction/)
  const names = Array.from({ length: 80 }, (_, index) => `event${index}`)
  assert.deepEqual(incompatibilities(events(names), events(names.slice(1))), [])
})

test('an old record that also matches a new branch is read, but cannot be written again', () => {
  const [old, grown] = [events(['paid', 'sent']), events(['lost', 'paid', 'sent'])]
  const value = { paid: 1, lost: 2 }
  const codec = jsonSchemaValues(old, grown, { undeclaredFields: 'keep' })
  assert.deepEqual(codec.decode(codec.encode(value).payload), value)
  assert.throws(() => jsonSchemaValues(grown).encode(value), /2 matches/)
  assert.throws(() => codec.decode(Buffer.from('{"paid":"1"}')), { name: 'SchemaError' })
})

test('a reader keeps the exact meaning of a oneOf below not', () => {
  const either = { $ref: '#/$defs/either' }
  const $defs = { either: { oneOf: [{ required: ['a'] }, { required: ['b'] }] } }
  const codec = jsonSchemaValues(json({ properties: { x: either, y: { not: either } }, $defs }))
  const value = { x: { a: 1, b: 1 }, y: { a: 1, b: 1 } }
  assert.deepEqual(codec.decode(Buffer.from(JSON.stringify(value))), value)
  assert.throws(() => codec.decode(Buffer.from('{"y":{"a":1}}')), /field y/)
})

test('a pattern that is too deep for RE2 still validates, and its comparison assumes the worst', () => {
  const closed = { type: 'object', additionalProperties: false }
  const patternProperties = { [`^${'('.repeat(251)}a${')'.repeat(251)}$`]: { type: 'string' } }
  const deep = json({ ...closed, patternProperties })
  assert.equal(jsonSchemaValues(deep).encode({ a: 'x' }).payload.toString(), '{"a":"x"}')
  assert.throws(() => jsonSchemaValues(deep).encode({ a: 1 }), /field a/)
  assert.deepEqual(incompatibilities(json({ ...closed, patternProperties, title: 'Next' }), deep), [])
  assert.notDeepEqual(incompatibilities(deep, json({ ...closed, properties: { a: { type: 'string' } } })), [])
})

test('an unresolved $ref makes a new schema invalid only if the schema uses it', () => {
  const definitions = { unused: { items: { $ref: '#/definitions/missing' } }, remote: { $ref: 'missing.json' } }
  const schema = (type: string): SchemaSource => json({ type, definitions })
  assert.equal(canonicalForm(schema('number'), false).text, schema('number').schema)
  assert.deepEqual(incompatibilities(schema('number'), schema('integer')), [])
  assert.notDeepEqual(incompatibilities(schema('integer'), schema('number')), [])
  const codec = jsonSchemaValues(schema('number'))
  assert.equal(codec.decode(codec.encode(1).payload), 1)
  assert.throws(() => canonicalForm(json({ items: { $ref: '#/definitions/unused' }, definitions }), false), /missing is not defined/)
})

test('an invalid definition of a referenced schema matters only if it is used', () => {
  const named = { 'shared.json': { definitions: { good: { type: 'string' }, bad: { required: true } } } }
  const using = (name: string): SchemaSource => json({ $ref: `shared.json#/definitions/${name}` }, named)
  assert.doesNotThrow(() => canonicalForm(using('good'), false))
  assert.throws(() => canonicalForm(using('bad'), false), /list of property names/)
})

test('a stored schema with an invalid part can be compared, and a new version can drop that part', () => {
  for (const part of [(name: string) => ({ $ref: `urn:${name}` }), (name: string) => ({ type: name })]) {
    const schema = (a: object, maxProperties: number): SchemaSource => json({ properties: { a }, maxProperties })
    const stored = schema(part('x'), 1)
    assert.throws(() => canonicalForm(stored, false), { name: 'SchemaError' })
    assert.deepEqual(incompatibilities(schema({}, 2), stored), [])
    assert.deepEqual(incompatibilities(schema(part('x'), 2), stored), [])
    assert.match(incompatibilities(schema(part('y'), 2), stored).join(), /At a: cannot decide/)
    assert.match(incompatibilities(schema({ type: 'string' }, 2), stored).join(), /At a: the writer allows/)
  }
})
