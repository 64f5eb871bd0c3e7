// Canonical forms, validation, references, messages and limits. test/schemas/pairs.mjs has the verdicts for ordinary changes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canonicalForm, incompatibilities, resolvedForm, serializedForm } from './analysis.ts'
import type { SchemaSource } from './codec.ts'
import { protobufCodec } from './protobuf/codec.ts'

const textOf = (schema: unknown): string => (typeof schema === 'string' ? schema : JSON.stringify(schema))
function sourceOf(type: SchemaSource['type']): (schema: unknown, references?: Record<string, unknown>) => SchemaSource {
  return (schema, references = {}) => ({
    type,
    schema: textOf(schema),
    references: Object.entries(references).map(([name, it]) => ({ name, schema: textOf(it) })),
  })
}
const [avro, json, proto] = [sourceOf('AVRO'), sourceOf('JSON'), sourceOf('PROTOBUF')]
const proto3 = (body: string): SchemaSource => proto(`syntax = "proto3"; ${body}`)
const record = (field: object, more = {}): object => ({ type: 'record', name: 'x.R', fields: [{ name: 'a', ...field }], ...more })
const identities = (sources: SchemaSource[], normalize = false): number =>
  new Set(sources.map((it) => canonicalForm(it, normalize).identity)).size

function assertWidens(wide: SchemaSource, narrow: SchemaSource, reason: RegExp): void {
  assert.deepEqual(incompatibilities(wide, narrow), [])
  assert.match(incompatibilities(narrow, wide).join('\n'), reason)
}

test('spelling does not change the identity, but docs, defaults and properties do', () => {
  const respelled = record({ type: [{ type: 'int' }, 'R'], order: 'ascending', aliases: [] }, { name: 'R', namespace: 'x' })
  assert.equal(identities([avro(record({ type: ['int', 'x.R'] })), avro(JSON.stringify(respelled, null, 2))]), 1)
  assert.equal(
    identities([{}, { doc: 'd' }, { default: 1 }, { default: 2 }, { tag: 1 }].map((it) => avro(record({ type: 'int', ...it })))),
    5,
  )
  assert.equal(identities([json('{"minimum":0.0,"maximum":1e2}'), json('{ "maximum": 100, "minimum": 0 }')]), 1)
  assert.equal(identities([json({}), json({ title: 'T' }), json('{"__proto__":{"a":1}}')]), 3)
  assert.equal(identities([proto3('message M { M m = 1; }'), proto3('// text\nmessage M{.M m=0x1[json_name="m"];;}')]), 1)
})

test('an Avro schema equals the form that Java prints, with each referenced type defined at its first use', () => {
  const unit = { type: 'enum', name: 'Unit', symbols: ['KG'] }
  const weight = (type: unknown): object => ({ type: 'record', name: 'Weight', namespace: 'y', fields: [{ name: 'unit', type }] })
  const fields = (...types: unknown[]): object => ({
    type: 'record',
    name: 'R',
    namespace: 'x',
    fields: types.map((type, at) => ({ name: `f${at}`, type })),
  })
  const source = avro(fields(['null', 'y.Weight'], { type: 'array', items: 'y.Weight' }, 'R'), { Unit: unit, 'y.Weight': weight('Unit') })
  const inlined = fields(
    ['null', weight({ type: 'enum', name: 'Unit', namespace: '', symbols: ['KG'] })],
    { type: 'array', items: 'y.Weight' },
    'R',
  )
  assert.equal(resolvedForm(source), JSON.stringify(inlined))
  assert.equal(identities([source, avro(inlined)]), 1)

  const [first, second] = ['A', 'B'].map((name) => ({ type: 'record', name, fields: [{ name: 'unit', type: unit }] }))
  const secondByName = { ...second, fields: [{ name: 'unit', type: 'Unit' }] }
  assert.equal(identities([avro(['A', 'B'], { A: first, B: second }), avro([first, secondByName])]), 1)
  const redefining = ['G', 'T'].map((it) => avro(fields('Unit', { ...unit, namespace: '', symbols: [it] }), { Unit: unit }))
  assert.equal(identities(redefining), 2)

  const otherUnit = { ...second, fields: [{ name: 'unit', type: { ...unit, symbols: ['T', 'KG'] } }] }
  const conflicting = avro(['A', 'B'], { A: first, B: otherUnit })
  assert.equal(identities([conflicting, avro([first, secondByName])]), 2)
  assert.equal(resolvedForm(conflicting), conflicting.schema)
})

test("the identity of an Avro schema omits what Java's parser drops", () => {
  const withField = (...fields: object[]): number => identities(fields.map((it) => avro(record(it))))
  assert.equal(withField({ type: 'string' }, { type: { type: 'string', doc: 'd' } }), 1)
  assert.equal(withField({ type: { type: 'array', items: 'int' } }, { type: { type: 'array', items: 'int', name: 'n' } }), 1)
  assert.equal(withField({ type: 'double', default: 1.5 }, { type: 'double', default: '1.50' }), 1)
  assert.equal(withField({ type: 'string' }, { type: { type: 'string', 'avro.java.string': 'String' } }), 2)
})

test('normalizing sorts members and fields', () => {
  assert.equal(canonicalForm(json({ type: 'null', title: 'T' }), true).text, '{"title":"T","type":"null"}')
  const orders = [proto3('message M { bool a = 1; bool b = 2; }'), proto3('message M { bool b = 2; bool a = 1; }')]
  assert.deepEqual([identities(orders), identities(orders, true)], [2, 1])
})

test('large numbers stay exact', () => {
  const text = '{"type":"record","name":"R","fields":[{"name":"a","type":"long","default":9223372036854775807}]}'
  assert.equal(canonicalForm(avro(text), true).text, text)
  const [high, low] = [json('{"maximum":9007199254740993}'), json('{"maximum":9007199254740992}')]
  assert.equal(identities([high, low]), 2)
  assertWidens(high, low, /maximum 9007199254740992/)
})

test('invalid schemas are refused with the reason', () => {
  const cases: [SchemaSource, RegExp][] = [
    [avro('{'), /invalid Avro schema: invalid JSON/],
    [avro(record({ type: 'Other' })), /field a: the type Other is not defined/],
    [avro(record({ name: 'a-b', type: 'int' })), /got "a-b"/],
    [avro(record({ type: record({ type: 'int' }) })), /x.R is defined twice/],
    [avro(['int', 'int']), /same type twice/],
    [avro({ type: 'enum', name: 'E', symbols: ['A'], default: 'B' }), /a symbol of E as its default/],
    [json('[]'), /expected an object or a boolean/],
    [json({ properties: { a: { type: 'text' } } }), /#\/properties\/a\/type: expected/],
    [json({ required: true }), /list of property names/],
    [json({ $defs: { a: { minLength: -1 } } }), /at least 0/],
    [json({ pattern: '(a' }), /regular expression/],
    [json({ $ref: 'other.json' }), /other.json is not defined/],
    [json({ anyOf: [{ $ref: '#' }] }), /leads back to itself/],
    [proto(''), /declares nothing/],
    [proto('nonsense'), /invalid Protobuf schema/],
    [proto3('message M {\nbool a = 1 }'), /expected ";", got } \(line 2\)/],
    [proto3('message M {} /* open'), /got \/\*/],
    [proto3('message M { bool a = 1; bool b = 1; }'), /message M: the field number 1 is used twice/],
    [proto3('message M {} message M {}'), /name M is used twice/],
    [proto3('message M { reserved 1 to 3; bool a = 3; }'), /field M.a: .* reserved/],
    [proto3('message M { bool a = 0; }'), /must be from 1/],
    [proto3('message M { required bool a = 1; }'), /only proto2/],
    [proto3('message M { oneof o {} }'), /oneof is empty/],
    [proto3('message M { map<float, bool> a = 1; }'), /key of a map/],
    [proto3('message M { bool a = 1 [deprecated = 7]; }'), /option deprecated/],
    [proto3('enum E { A = 1; }'), /first value must be 0/],
    [proto('message M { optional uint32 a = 1 [default = -1]; }'), /not a valid default/],
  ]
  for (const [source, message] of cases) assert.throws(() => canonicalForm(source, false), { name: 'SchemaError', message }, source.schema)
})

test('an invalid Avro default is refused in a new schema, or when a reader needs it', () => {
  const source = avro(record({ type: 'string', default: null }))
  assert.match(canonicalForm(source, false, true).text, /"default":null/)
  assert.throws(() => canonicalForm(source, false), /field x.R.a: the default null is not of the type string/)
  assertWidens(avro(record({}, { fields: [] })), source, /^At a: .* Correct the default\.$/)
})

test('a change in a reference is found', () => {
  const inAvro = (type: string): SchemaSource => avro({ type: 'array', items: 'x.R' }, { 'x.R': record({ type }) })
  assertWidens(inAvro('long'), inAvro('int'), /^At \[\]\.a: the reader's type int cannot read the writer's long/)
  const inJson = (type: string): SchemaSource =>
    json(
      { $id: 'urn:a', items: { $ref: 'b.json#/$defs/a~1b' } },
      { 'b.json': { $defs: { 'a/b': { $ref: '#n' }, n: { $anchor: 'n', type } } } },
    )
  assertWidens(inJson('number'), inJson('integer'), /^At \[\]: the writer allows numbers with a fraction/)
  const inProto = (label: string): SchemaSource =>
    proto('import "n"; message M { map<bool, N> n = 1; }', { n: `message N { ${label} bool a = 1; }` })
  assertWidens(inProto('optional'), inProto('required'), /^At N.a: the reader requires/)
})

test('the declared draft decides whether keywords beside $ref apply', () => {
  const schema = { items: { $ref: '#/definitions/a', maxLength: 1 }, definitions: { a: { type: 'string' } } }
  assertWidens(json({ $schema: 'http://json-schema.org/draft-07/schema#', ...schema }), json(schema), /maxLength 1/)
})

test('a success that relied on a failed recursive comparison is not reused', () => {
  const [a, b] = [{ $ref: '#/$defs/a' }, { $ref: '#/$defs/b' }]
  const schema = (type: string): SchemaSource =>
    json({
      properties: { first: { anyOf: [a, {}] }, second: b },
      $defs: { a: { properties: { b, n: { type } } }, b: { properties: { a } } },
    })
  assertWidens(schema('number'), schema('integer'), /^At second.a.n: /)
})

test('undecidable parts are refused only if they change', () => {
  const parts: ((name: string) => object)[] = [
    (name) => ({ pattern: `^(?=${name})` }),
    (name) => ({ anyOf: [{ properties: { [name]: {} } }], unevaluatedProperties: false }),
    (name) => ({ oneOf: [{ pattern: name }, { pattern: 'z' }] }),
  ]
  for (const part of parts) {
    const writer = json({ items: part('a'), maxItems: 1 })
    assert.deepEqual(incompatibilities(json({ items: { ...part('a'), description: 'D' } }), writer), [])
    assert.match(incompatibilities(json({ items: part('b') }), writer).join(), /cannot decide .* because/)
  }
  assert.match(incompatibilities(json({}), avro('"int"')).join(), /schema type is JSON, but the writer's is AVRO/)
})

test('the work and the number of messages are bounded', () => {
  const allOf = Array.from({ length: 40 }, (_, index) => ({ anyOf: [{ minLength: index }, { maxLength: index }] }))
  assert.match(incompatibilities(json({ type: 'string' }), json({ type: 'string', allOf })).join(), /cannot decide.* steps/)
  const doubling = (type: string): SchemaSource => {
    const levels = allOf.map((_, index) => ({ properties: { a: { $ref: `#/levels/${index + 1}` }, b: { $ref: `#/levels/${index + 1}` } } }))
    return json({ $ref: '#/levels/0', levels: [...levels, { type }] })
  }
  assert.deepEqual(incompatibilities(doubling('number'), doubling('integer')), [])
  assert.equal(incompatibilities(doubling('integer'), doubling('number')).length, 20)
  assert.throws(() => canonicalForm(proto('message M {'.repeat(200)), false), /nested more than 100/)
})

test('a Protobuf option without a definition stays in the text only', () => {
  const source = proto3('message M { bool a = 1 [(confluent.field_meta) = {doc:"d"}]; }')
  assert.match(canonicalForm(source, false).text, /\[\(confluent.field_meta\) = \{ doc: "d" \}\]/)
  assert.equal(identities([proto(serializedForm(source)), proto3('message M { bool a = 1; }')]), 1)
})

test('a declared map entry becomes a map, unless that would change the index of a message', () => {
  const map = 'repeated AEntry a = 1; message AEntry { option map_entry = true; string key = 1; bool value = 2; }'
  assert.equal(identities([proto3(`message M { ${map} }`), proto3('message M { map<string, bool> a = 1; }')]), 1)
  assert.match(canonicalForm(proto3(`message M { ${map} message N {} }`), false).text, /message AEntry.*message N/s)
})

test('a large tagged union is decided within the limit', () => {
  const branch = (_: unknown, tag: number): object => ({ type: 'object', properties: { tag: { const: tag } }, required: ['tag'] })
  const union = (length: number): SchemaSource => json({ oneOf: Array.from({ length }, branch) })
  assertWidens(union(301), union(300), /^At tag: .* the writer allows 300/)
})

test('a new required JSON property needs a valid default', () => {
  const closed = (properties: object): SchemaSource =>
    json({ type: 'object', properties, required: Object.keys(properties), additionalProperties: false })
  for (const a of [
    { enum: ['x', 'y'], default: 'x' },
    { type: ['null', 'string'], default: null },
    { items: { type: 'string' }, default: [] },
  ])
    assertWidens(closed({ a }), closed({}), /the reader allows none/)
  for (const a of [{ type: 'string' }, { type: 'string', default: 1 }])
    assert.match(incompatibilities(closed({ a }), closed({})).join(), /give it a valid default/)
  const withoutA = json({ type: 'object', not: { properties: { a: { default: 1 } }, required: ['a'] } })
  assert.match(incompatibilities(json({ type: 'string' }), withoutA).join(), /the writer allows objects/)
})

test('an Avro type with the short name of a primitive keeps its full name', () => {
  const schema = (items: string): SchemaSource =>
    avro(
      record({
        type: [
          { type: 'fixed', name: 'bytes', size: 4 },
          { type: 'array', items },
        ],
      }),
    )
  assert.equal(identities([schema('x.bytes'), schema('bytes')]), 2)
})

test('the Protobuf options of other parsers are stored in standard syntax', () => {
  const stored = (field: string): string => canonicalForm(proto(`message M { ${field}; }`), false).text
  assert.equal(stored('optional bool a = 1 [(tags) = ["a", "b"]]'), stored('optional bool a = 1 [(tags) = "a", (tags) = "b"]'))
  assert.match(stored('optional string a = 1 [default = x, json_name = y]'), /default = "x", json_name = "y"/)
  assert.match(stored('repeated bool a = 1 [packed = "true"]'), /packed = true/)
})

test('an undefined type in a service prevents registration, but not decoding', () => {
  const source = proto3('message M { bool a = 1; } service S { rpc Send(M) returns (google.protobuf.Empty); }')
  assert.throws(() => canonicalForm(source, false), /rpc Send/)
  assert.equal(protobufCodec(source).decode(Buffer.of(8, 1), [0]), '{"a":true}')
})
