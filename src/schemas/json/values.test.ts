import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonSchemaValues, type JsonValueOptions } from './values.ts'

const codecOf = (schema: object, options?: JsonValueOptions) =>
  jsonSchemaValues({ type: 'JSON', schema: JSON.stringify(schema), references: [] }, undefined, options)
const user = { properties: { name: { type: 'string' } } }
const withHash = { properties: { hash: {} } }
const ada = { name: 'Ada', hash: 'secret' }
const ofKind = (kind: string, more: object = {}) => ({ properties: { kind: { const: kind }, ...more }, required: ['kind'] })

const rows: Record<string, [schema: object, value: unknown, paths: string | null]> = {
  'an open object': [user, ada, 'hash'],
  'nested objects and arrays': [{ properties: { all: { items: user }, one: user } }, { all: [ada, ada], one: ada }, 'all.*.hash, one.hash'],
  'a tuple': [{ items: [withHash, user] }, [{ hash: 1 }, ada], '*.hash'],
  'a map': [{ additionalProperties: user }, { 'ada@example.com': ada }, '*.hash'],
  'a recursive reference': [{ properties: { name: {}, next: { $ref: '#' } } }, { next: { next: ada } }, 'next.next.hash'],
  'a branch that does not match': [{ oneOf: [ofKind('a', { hash: {} }), ofKind('b')] }, { kind: 'b', hash: 'secret' }, 'hash'],
  'a condition that does not hold': [{ ...user, if: ofKind('a'), else: {}, dependencies: { kind: withHash } }, ada, 'hash'],
  'the name of an inherited property': [user, { name: 'Ada', constructor: 'secret' }, 'constructor'],
  'a branch that matches': [{ oneOf: [ofKind('a', { hash: {} }), ofKind('b')] }, { kind: 'a', hash: 'secret' }, null],
  'a condition that does not hold, with else': [{ ...user, if: ofKind('a'), else: withHash }, ada, null],
  'all of several schemas': [{ allOf: [user, withHash] }, ada, null],
  'a pattern': [{ ...user, patternProperties: { '^h': {} } }, ada, null],
  'a required field': [{ ...user, required: ['hash'] }, ada, null],
  'additional properties': [{ ...user, additionalProperties: true }, ada, null],
  'unevaluated properties': [{ ...user, unevaluatedProperties: { type: 'string' } }, ada, null],
  'empty properties': [{ properties: { data: { type: 'object', properties: {} } } }, { data: ada }, null],
  'empty properties beside declared ones': [{ properties: {}, allOf: [user] }, ada, 'hash'],
  'an object of any fields': [{ properties: { data: { type: 'object' } } }, { data: ada }, null],
}

for (const [name, [schema, value, paths]] of Object.entries(rows)) {
  test(`undeclared fields of a JSON Schema: ${name}`, () => {
    const text = JSON.stringify(value)
    const stored = (options?: JsonValueOptions): string => codecOf(schema, options).encode(value).payload.toString()
    assert.equal(stored({ undeclaredFields: 'keep' }), text)
    assert.equal(stored({ undeclaredFields: 'drop' }), paths === null ? text : text.replaceAll(/,"\w+":"secret"/g, ''))
    if (paths === null) assert.equal(stored(), text)
    else assert.throws(stored, (error: Error) => error.message.startsWith(`the schema does not declare ${paths}. `))
  })
}

test('a reader accepts undeclared fields, which a later version may have added', () => {
  assert.deepEqual(codecOf(user).decode(Buffer.from(JSON.stringify(ada))), ada)
})

test('an integer that a number cannot hold is an error, or a bigint on request', () => {
  const [schema, id] = [{ properties: { id: { type: 'integer' } } }, 1234567890123456789n]
  const exact = codecOf(schema, { largeIntegers: 'bigint' })
  const { payload } = exact.encode({ id })
  assert.deepEqual([payload.toString(), exact.decode(payload)], [`{"id":${id}}`, { id }])
  assert.throws(() => codecOf(schema).decode(payload), /field id is an integer/)
  assert.equal(
    codecOf(schema)
      .encode({ id: Number(id) })
      .payload.toString(),
    '{"id":1.2345678901234568e+18}',
  )
})
