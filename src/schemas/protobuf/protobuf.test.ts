// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import * as fc from 'fast-check'
import protobuf from 'protobufjs'
import type { SchemaCodec } from '../codec.ts'
import { compileSchema } from '../compile.ts'
import { builtInTexts, wellKnownFiles } from './built-in-files.ts'
import { parseProtoText } from './proto-text.ts'

const proto3 = 'syntax = "proto3";'
function compile(schema: string, references: Record<string, string> = {}): SchemaCodec {
  return compileSchema({ type: 'PROTOBUF', schema, references: Object.entries(references).map(([name, text]) => ({ name, schema: text })) })
}
const roundTrip = (codec: SchemaCodec, json: string): string => codec.decode(codec.encode(json).payload)
const empty = Buffer.alloc(0)

test('random fields have the same bytes as in the encoder of protobufjs', async () => {
  const typed = (values: fc.Arbitrary<unknown>, ...types: string[]): fc.Arbitrary<[string, unknown]> =>
    fc.tuple(fc.constantFrom(...types), values)
  const values = fc.oneof(
    typed(fc.integer(), 'int32', 'sint32', 'sfixed32', 'double'),
    typed(fc.nat(2 ** 32 - 1), 'uint32', 'fixed32'),
    typed(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String), 'int64', 'sint64', 'sfixed64'),
    typed(fc.bigInt(0n, 2n ** 64n - 1n).map(String), 'uint64', 'fixed64'),
    typed(
      fc.nat(99_999).map((it) => it / 100),
      'float',
    ),
    typed(fc.boolean(), 'bool'),
    typed(fc.string(), 'string'),
    typed(
      fc.uint8Array().map((it) => Buffer.from(it).toString('base64')),
      'bytes',
    ),
    typed(fc.constantFrom('A', 'B'), 'E', '.p.E'),
    typed(
      fc.integer().map((x) => ({ x })),
      'N',
      'p.M.N',
    ),
  )
  const property = fc.property(fc.constantFrom('proto2', 'proto3'), values, (syntax, [type, value]) => {
    const schema = `syntax = "${syntax}"; package p; enum E { A = 0; B = 1; } message M { message N { optional int32 x = 1; }
      optional ${type} a = 1; repeated ${type} b = 2; map<string, ${type}> c = 3; oneof o { ${type} d = 400; } }`
    const json = { a: value, b: [value, value], c: { key: value }, d: value }
    const peer = protobuf.parse(schema).root.resolveAll().lookupType('M')
    const bytes = Buffer.from(peer.encode(peer.fromObject(json)).finish())
    const codec = compile(schema)
    assert.deepEqual(JSON.parse(codec.decode(bytes)), json)
    assert.deepEqual(codec.encode(JSON.stringify(json)).payload, bytes)
  })
  await fc.assert(property, { seed: 1, numRuns: 80 })
})

test('references and built-in imports resolve, and large numbers stay exact', () => {
  const paths = ['id.proto', ...builtInTexts.keys(), ...wellKnownFiles.map((it) => it.proto.name)]
  const schema = `${proto3} package shop.v1; ${paths.map((it) => `import "${it}";`).join('')}
    message Order { common.Id order_id = 1 [(confluent.field_meta) = { tags: ["PII"] }]; google.type.Money price = 2 [json_name = "cost"];
      google.protobuf.Timestamp at = 3; google.protobuf.Struct extra = 4; google.protobuf.Any any = 5; }`
  const codec = compile(schema, { 'id.proto': `${proto3} package shop.common; message Id { uint64 n = 1; }` })
  assert.equal(roundTrip(codec, '{"order_id":{"n":18446744073709551615}}'), '{"orderId":{"n":"18446744073709551615"}}')
  assert.equal(roundTrip(codec, '{"price":{}}'), '{"cost":{"currencyCode":"","units":"0","nanos":0}}')
  const json = '{"at":"2024-01-01T00:00:00.000000001Z","extra":{"a":[1e+30]},"any":{"n":"1","@type":"type.googleapis.com/shop.common.Id"}}'
  assert.equal(roundTrip(codec, json), json)
})

test('groups, extensions, required fields and the features of editions apply', () => {
  const proto2 = compile(
    'message M { required int32 a = 1; optional group MyGroup = 2 { optional int32 b = 1; } extensions 9; } extend M { optional int32 e = 9; }',
  )
  assert.equal(proto2.decode(Buffer.from('0801130802144803', 'hex')), '{"a":1,"mygroup":{"b":2},"[e]":3}')
  assert.throws(() => proto2.encode('{}'), /M\.a.*required/)
  const edition = compile(`edition = "2023"; package p; option features.repeated_field_encoding = EXPANDED;
    message M { repeated int32 a = 1; M m = 2 [features.message_encoding = DELIMITED]; int32 c = 3; }`)
  assert.equal(edition.encode('{"a":[1,2],"m":{},"c":0}').payload.toString('hex'), '0801080213141800')
})

test('after a map field, the payload decides which nested message the indexes mean', () => {
  const schema = `${proto3} package p; enum E { Z = 0; } message First {}
    message Outer { map<string, int32> m = 1; message A { bool a = 1; string s = 2; } message B { bool b = 1; int32 n = 2; bool c = 3; } }`
  const text = compile(schema)
  const descriptor = compile(Buffer.from(toBinary(FileDescriptorProtoSchema, parseProtoText(schema))).toString('base64'))
  assert.deepEqual(text.encode('{}').messageIndexes, [0])
  assert.deepEqual(text.encode('{}', 'A').messageIndexes, [1, 0])
  assert.deepEqual(descriptor.encode('{}', 'p.Outer.A').messageIndexes, [1, 1])
  for (const codec of [text, descriptor]) {
    const decode = (hex: string, index: number): unknown => JSON.parse(codec.decode(Buffer.from(hex, 'hex'), [1, index]))
    const a = { a: true, s: '' }
    const b = { b: true, n: 0, c: false }
    assert.deepEqual([decode('0801', 0), decode('0801', 2)], [a, b])
    assert.deepEqual(decode('0801120178', 1), { ...a, s: 'x' })
    assert.deepEqual(decode('08011801', 1), { ...b, c: true })
    assert.deepEqual(decode('0801', 1), { '@ambiguous': { 'p.Outer.A': a, 'p.Outer.B': b } })
  }
  assert.throws(() => text.decode(empty, [2]), /no message at the indexes \[2\]/)
  assert.throws(() => text.encode('{}', 'C'), /no message named C; use one of p.First, p.Outer, p.Outer.A, p.Outer.B$/)
})

test('invalid schemas, payloads and input are refused with the reason', () => {
  assert.throws(() => compile('message {'), /invalid Protobuf schema: .*line 1/)
  assert.throws(() => compile(`${proto3} message M { N n = 1; }`), /field M.n: the type N is not defined/)
  assert.throws(() => compile('import "a"; message M { optional A a = 1; }'), /imports a, which is not among its references/)
  assert.throws(() => compile('import "a";', { a: 'import "a";' }), /circular/)
  const codec = compile(`${proto3} message M { M m = 1; string s = 2; int64 n = 3; }`)
  assert.throws(() => codec.decode(Buffer.from('1205', 'hex')), /SchemaError: field s: /)
  assert.throws(() => codec.encode('{"n":9223372036854775808}'), /SchemaError: .*field M.n/)
  assert.throws(() => codec.encode('{"x":1}'), /"x" is unknown/)
})

test('the defaults of empty messages count towards the limit on values', () => {
  const fields = Array.from({ length: 200 }, (_, index) => `int32 f${index} = ${index + 2};`).join('')
  const codec = compile(`${proto3} message M { repeated M m = 1; ${fields} }`)
  assert.throws(() => codec.decode(Buffer.from('0a00'.repeat(6000), 'hex')), /more than 1000000 values/)
})

test('confluent.type.Decimal is a decimal string that keeps its scale', () => {
  const codec = compile(`${proto3} import "confluent/type/decimal.proto";
    message M { confluent.type.Decimal d = 1; repeated confluent.type.Decimal list = 2; map<string, confluent.type.Decimal> by = 3; }`)
  assert.equal(codec.encode('{"d":19.90}').payload.toString('hex'), '0a080a0207c610041802')
  const json = '{"d":"-12345678901234567890.10","list":["0","12e3","1e-2000000000"],"by":{"value":"0.001"}}'
  assert.equal(roundTrip(codec, json), json)
  assert.equal(roundTrip(codec, '{"d":{"value":"B8Y=","scale":2},"list":[{}]}'), '{"d":"19.90","list":["0"],"by":{}}')
  assert.throws(() => codec.encode('{"list":["1,5"]}'), { message: 'field list[0]: expected a decimal, got "1,5"' })
})

test('a declaration may be named __proto__', () => {
  const cases: [body: string, input: string, output?: string][] = [
    ['int32 __proto__ = 1;', '{"__proto__":7}', '{"Proto":7}'],
    ['int32 a = 1 [json_name = "__proto__"];', '{"__proto__":7}'],
    ['map<string, int32> __proto__ = 1;', '{"Proto":{"__proto__":7}}'],
    ['oneof __proto__ { int32 a = 1; }', '{"a":7}'],
    ['enum E { Z = 0; __proto__ = 1; } E e = 1;', '{"e":"__proto__"}'],
    ['message __proto__ { int32 a = 1; } __proto__ m = 1;', '{"m":{"a":7}}'],
  ]
  for (const [body, input, output = input] of cases) assert.equal(roundTrip(compile(`${proto3} message M { ${body} }`), input), output)
})

test('a field that cannot be shown leaves the other fields, items and entries readable', () => {
  const writer =
    compile(`${proto3} message M { M m = 1; repeated bytes s = 2; map<string, T> at = 3; A any = 4; int32 n = 5; int32 changed = 6; }
    message T { int64 seconds = 1; } message A { string url = 1; }`)
  const reader = compile(`syntax = "proto2"; import "google/protobuf/any.proto"; import "google/protobuf/timestamp.proto";
    message M { optional M m = 1; repeated string s = 2; map<string, google.protobuf.Timestamp> at = 3; optional google.protobuf.Any any = 4;
      required int32 n = 5; optional string changed = 6; }`)
  const value = { m: { s: ['YQ==', '/w=='] }, at: { a: {}, b: { seconds: 2 ** 42 } }, any: { url: 'x/Y' }, n: 7, changed: 1 }
  const json = reader.decode(writer.encode(JSON.stringify(value)).payload)
  for (const reason of [/not valid UTF-8/, /9999-12-31/, /type Y is not defined/, /expected the wire type/]) assert.match(json, reason)
  assert.deepEqual(
    JSON.parse(json, (name, it: unknown) => (name === '@problem' ? undefined : it)),
    {
      m: { s: ['a', { '@base64': '/w==' }], at: {} },
      s: [],
      at: { a: '1970-01-01T00:00:00Z', b: { '@base64': 'CICAgICAgAE=' } },
      any: { '@base64': 'CgN4L1k=' },
      n: 7,
      changed: { '@base64': 'AQ==' },
    },
  )
  assert.throws(() => reader.encode(json), /SchemaError/)
})

test('the looser syntax of protobufjs gives the same descriptor as the standard syntax', () => {
  for (const [loose, standard] of [
    ['message A { repeated int32 a = 1 { option packed = TRUE; } }', 'message A { repeated int32 a = 1 [packed = true]; }'],
    ['message A { optional bool a = 1 { option default = TRUE; }; }', 'message A { optional bool a = 1 [default = true]; }'],
    ['message A { map<string, A> a = max {} }', 'message A { map<string, A> a = 536870911; }'],
    ['message A { reserved 2 [(x) = 1]; reserved "b" { option (x) = 1; } }', 'message A { reserved 2; reserved "b"; }'],
    ['message A { extensions 9 to MAX { option (x) = 1; } }', 'message A { extensions 9 to max [(x) = 1]; }'],
    ['enum E { X = 0 { option deprecated = true; } }', 'enum E { X = 0 [deprecated = true]; }'],
    ['option java_package = "a" message A; service S;', 'option java_package = "a"; message A {} service S {}'],
  ] as const) {
    assert.doesNotThrow(() => protobuf.parse(loose), loose)
    assert.deepEqual(parseProtoText(loose), parseProtoText(standard), loose)
  }
})
