import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SchemaCodec } from './codec.ts'
import { compileSchema } from './compile.ts'

function compile(schema: unknown, named: Record<string, unknown> = {}): SchemaCodec {
  const references = Object.entries(named).map(([name, it]) => ({ name, schema: JSON.stringify(it) }))
  return compileSchema({ type: 'JSON', schema: JSON.stringify(schema), references })
}

test('the text keeps its digits and order, and decodes to one line even if it violates the schema', () => {
  const json = '{ "b": 9007199254740993,\n "1": [1.10, "a b"] }'
  const { payload } = compile({ properties: { b: { type: 'integer' } } }).encode(json)
  assert.equal(payload.toString(), json)
  assert.equal(compile(false).decode(payload), '{"b":9007199254740993,"1":[1.10,"a b"]}')
  assert.throws(() => compile(true).decode(Buffer.from('1,2')), /invalid JSON/)
  assert.throws(() => compile(true).decode(Buffer.from([0x22, 0xff, 0x22])), /not valid UTF-8/)
})

test('a violation names the field', () => {
  const codec = compile({
    properties: { items: { items: { properties: { größe: { minimum: 1 } }, required: ['größe'] } } },
    additionalProperties: false,
  })
  assert.throws(() => codec.encode('{"items":[{"größe":0}]}'), { message: 'field items.0.größe: 0 is less than 1' })
  assert.throws(() => codec.encode('{"items":[{}]}'), /field items.0: .*required property "größe"/)
  assert.throws(() => codec.encode('{"other":1}'), /field other: the schema does not allow it/)
  assert.throws(() => codec.encode('{"items":[{}],"items":[]}'), /Duplicate key/)
})

test('a keyword applies whichever draft the schema declares', () => {
  const drafts = ['draft-04/schema#', 'draft-06/schema#', 'draft-07/schema#', 'draft/2019-09/schema', 'draft/2020-12/schema']
  for (const $schema of [undefined, ...drafts.map((it) => `https://json-schema.org/${it}`)]) {
    assert.throws(() => compile({ $schema, prefixItems: [{ type: 'string' }] }).encode('[1]'), /field 0: /)
    assert.throws(() => compile({ $schema, items: [{ type: 'string' }] }).encode('[1]'), /field 0: /)
    assert.throws(() => compile({ $schema, dependentRequired: { a: ['b'] } }).encode('{"a":1}'), /does not have "b"/)
  }
})

test('a schema with a dynamic reference accepts a valid record', () => {
  const $schema = 'https://json-schema.org/draft/2020-12/schema'
  const codec = compile({ $schema, $dynamicAnchor: 'node', properties: { child: { $dynamicRef: '#node' } } })
  assert.equal(codec.encode('{"child":{}}').payload.toString(), '{"child":{}}')
})

test('a field may have the name of a member of Object.prototype', () => {
  assert.equal(
    compile({ properties: { constructor: { type: 'string' } } })
      .encode('{}')
      .payload.toString(),
    '{}',
  )
  assert.throws(() => compile({ required: ['toString'] }).encode('{}'), /required property/)
})

test('references resolve by their registered name, whatever the ids', () => {
  for (const [rootId, referenceId] of [[], ['https://a.example/order.json'], ['order.json', 'https://b.example/other.json']]) {
    const codec = compile(
      { $id: rootId, properties: { a: { $ref: 'id.json' }, b: { $ref: 'id.json#/definitions/n' } } },
      { 'id.json': { $id: referenceId, items: { $ref: '#/definitions/n' }, definitions: { n: { type: 'integer' } } } },
    )
    codec.encode('{"a":[1],"b":1}')
    assert.throws(() => codec.encode('{"a":["x"]}'), /field a.0: .*integer/)
    assert.throws(() => codec.encode('{"b":"x"}'), /field b: .*integer/)
  }
})

test('records stay readable if the references of their schema cannot be resolved', () => {
  const codec = compile({ $id: 'urn:order', items: { $ref: 'relative.json' } })
  assert.equal(codec.decode(Buffer.from('[1]')), '[1]')
  assert.throws(() => codec.encode('[1]'), /cannot apply the JSON schema: Unresolved \$ref "relative.json"/)
})

test('$schema selects the draft', () => {
  const codec = compile({ $schema: 'http://json-schema.org/draft-04/schema#', minimum: 5, exclusiveMinimum: true })
  assert.throws(() => codec.encode('5'), /less than or equal to/)
  const besideReference = { $ref: '#/$defs/any', $defs: { any: true }, minimum: 5 }
  compile(besideReference).encode('4')
  assert.throws(() => compile({ ...besideReference, $schema: 'https://json-schema.org/draft/2020-12/schema' }).encode('4'), /less than 5/)
})

test('invalid schemas are refused with the reason', () => {
  assert.throws(() => compile([]), /invalid JSON schema: expected an object or a boolean/)
  assert.throws(() => compile({ type: 'Object' }).encode('{}'), /the type "Object" is not one of object/)
  assert.throws(() => compile({ $ref: 'missing.json' }).encode('1'), /Unresolved \$ref "missing.json"$/)
  assert.throws(() => compile({ $ref: '#' }).encode('1'), /SchemaError: .*nested too deeply/)
  assert.throws(() => compileSchema({ type: 'JSON', schema: ' '.repeat(2 ** 23 + 1), references: [] }), /larger than 8 MiB/)
})

test('patterns may use the escapes of Java', () => {
  const cases: [pattern: string, valid: string, invalid: string][] = [
    ['^\\d{2}\\-\\_\\@\\.$', '12-_@.', '12-_@x'],
    ['^[\\w-.]+[a\\-z]$', 'a-.-', 'a-.b'],
    ['\\A\\Qa.b\\E\\z', 'a.b', 'axb'],
    ['^\\p{XDigit}[\\p{Punct}\\h]\\Z', 'f_\n', 'g_'],
    ['^\\pL\\p{IsGreek}\\x{1F600}\\{a}$', 'éλ😀{a}', 'él😀{a}'],
  ]
  for (const [pattern, valid, invalid] of cases) {
    const codec = compile(
      { $ref: 'a.json' },
      { 'a.json': { items: { pattern }, patternProperties: { [pattern]: true }, additionalProperties: false } },
    )
    for (const it of [[valid], { [valid]: 1 }]) codec.encode(JSON.stringify(it))
    assert.throws(() => codec.encode(JSON.stringify([invalid])), /does not match pattern/)
    assert.throws(() => codec.encode(JSON.stringify({ [invalid]: 1 })), /does not allow it/)
  }
  assert.throws(() => compile({ pattern: '[a-z&&[^b]]' }).encode('"a"'), /cannot apply the JSON schema: Invalid regular expression/)
})

test('schemas apply as generators and OpenAPI write them', () => {
  const n = { type: 'integer' }
  const name = 'Page<"a",b/c> é%'
  const schemas = [
    { $ref: `#/definitions/${encodeURIComponent(name)}`, definitions: { [name]: n } },
    { $ref: `#/definitions/${name.replace('/', '~1')}`, definitions: { [name]: n } },
    { ...n, example: { id: '1', customer: { id: '1', $ref: 'http://' } }, 'x-links': { a: { $id: 'x' }, b: { $id: 'x' } } },
    { $ref: '#/components/schemas/type', components: { schemas: { type: { $ref: '#/components/schemas/id' }, id: n } } },
    { allOf: [{ $id: 'Twice', ...n }, { $id: 'Twice', ...n }, { $ref: 'Twice' }] },
    { allOf: [{ id: 'urn:jsonschema:A', $ref: '#/definitions/n' }], definitions: { n } },
    { $ref: '#n', $defs: { n: { $anchor: 'n', ...n } } },
    { ...n, minimum: 0, exclusiveMinimum: true, required: true },
  ]
  for (const schema of schemas) {
    const codec = compile(schema)
    assert.equal(codec.encode('1').payload.toString(), '1')
    assert.throws(() => codec.encode('{}'), /Expected "integer"/)
    assert.equal(codec.takesArrays(), false)
  }
  assert.equal(
    compile({ ...n, nullable: true })
      .encode('null')
      .payload.toString(),
    'null',
  )
})
