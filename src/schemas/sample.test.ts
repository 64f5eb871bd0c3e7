import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SchemaSource } from './codec.ts'
import { compileSchema } from './compile.ts'

/** `sample` throws unless its result encodes. */
function sampleOf(type: SchemaSource['type'], schema: string | object): unknown {
  return JSON.parse(compileSchema({ type, schema: typeof schema === 'string' ? schema : JSON.stringify(schema), references: [] }).sample())
}

test('an Avro sample has every field, and ends in a recursive record', () => {
  const types = {
    next: ['null', 'R'],
    list: { type: 'array', items: 'R' },
    choice: ['null', 'int', 'long'],
    day: { type: 'int', logicalType: 'date' },
    price: { type: 'bytes', logicalType: 'decimal', precision: 4, scale: 2 },
    big: { type: 'map', values: { type: 'bytes', logicalType: 'big-decimal' } },
  }
  const fields = Object.entries(types).map(([name, type]) => ({ name, type }))
  assert.deepEqual(sampleOf('AVRO', { type: 'record', name: 'R', fields }), {
    next: null,
    list: [],
    choice: { int: 0 },
    day: '1970-01-01',
    price: '0.00',
    big: { key: '0' },
  })
  assert.throws(() => sampleOf('AVRO', { type: 'record', name: 'R', fields: [{ name: 'r', type: 'R' }] }), /no finite value/)
})

test('a Protobuf sample sets one member of a oneof, and uses the forms of well-known types', () => {
  const schema = `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; enum E { A = 0; }
    message M { M m = 1; oneof o { string a = 2; int32 b = 3; } map<bool, E> e = 4; repeated google.protobuf.Timestamp at = 5; google.protobuf.Int64Value n = 6; }`
  assert.deepEqual(sampleOf('PROTOBUF', schema), { a: 'text', e: { false: 'A' }, at: ['1970-01-01T00:00:00Z'], n: 0 })
})

test('a JSON sample satisfies the constraints of its schema', () => {
  const cases: [object, unknown][] = [
    [{ type: 'string', pattern: '^(SKU|ID)-[A-Z]{2}\\d+$', minLength: 9 }, 'SKU-AA111111111'],
    [{ type: 'integer', exclusiveMinimum: 10, multipleOf: 5, examples: ['wrong', 3] }, 15],
    [{ type: 'number', exclusiveMinimum: 0, exclusiveMaximum: 1 }, 0.5],
    [{ type: 'array', minItems: 2, uniqueItems: true, items: { enum: ['a', 'b'] } }, ['a', 'b']],
    [{ properties: { at: { format: 'date' }, next: { $ref: '#' } } }, { at: '1970-01-01', next: { at: '1970-01-01' } }],
    [
      { allOf: [{ required: ['a'] }, { properties: { a: { const: 1 } } }], oneOf: [{ required: ['b'] }, { required: ['c'] }] },
      { a: 1, b: 'text' },
    ],
    [{ type: 'object', minProperties: 1, additionalProperties: { type: ['null', 'boolean'] } }, { text: false }],
  ]
  for (const [schema, expected] of cases) assert.deepEqual(sampleOf('JSON', schema), expected)
  assert.throws(() => sampleOf('JSON', { type: 'integer', minimum: 2, maximum: 1 }), /no sample was found/)
})
