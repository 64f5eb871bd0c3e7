import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fromBinary, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { incompatibilities } from '../analysis.ts'
import { type SchemaSource, uncountedMapsComment } from '../codec.ts'
import { canonicalProto, serializedProto } from './canonical.ts'
import { protobufCodec } from './codec.ts'
import { parseProtoText } from './proto-text.ts'

const source = (schema: string, references: Record<string, string> = {}): SchemaSource => ({
  type: 'PROTOBUF',
  schema,
  references: Object.entries(references).map(([name, it]) => ({ name, schema: it })),
})
const proto3 = (body: string): string => `syntax = "proto3"; ${body}`
const descriptorOf = (text: string): string => Buffer.from(toBinary(FileDescriptorProtoSchema, parseProtoText(text))).toString('base64')
const served = (stored: string) => fromBinary(FileDescriptorProtoSchema, Buffer.from(serializedProto(source(stored)), 'base64'))
const nestedInDescriptor = (stored: string): string | undefined =>
  served(stored)
    .messageType[0]?.nestedType.map((it) => it.name)
    .join()
const nestedInText = (stored: string): string => Array.from(stored.matchAll(/ message (\w+)/g), (it) => it[1]).join()
const identityOf = (schema: string, normalize: boolean): string => canonicalProto(source(schema), normalize).identity

const ledger = proto3('message M { map<string, bool> a = 1; message Credit {} message Debit {} map<string, bool> z = 2; }')

test('the text, the descriptor and the encoder count messages as the serializer that registered the schema', () => {
  const withEntry = canonicalProto(source(descriptorOf(ledger)), false).text
  const cases: [SchemaSource, string, string][] = [
    [source(descriptorOf(ledger)), 'AEntry,Credit,Debit', 'AEntry,Credit,Debit,ZEntry'],
    [source(withEntry), 'AEntry,Credit,Debit', 'AEntry,Credit,Debit,ZEntry'],
    [source(ledger), 'Credit,Debit', 'Credit,Debit,AEntry,ZEntry'],
    [{ ...source(descriptorOf(ledger)), skipsMapEntries: true }, 'Credit,Debit', 'Credit,Debit,AEntry,ZEntry'],
  ]
  for (const [submitted, inText, inDescriptor] of cases) {
    const form = canonicalProto(submitted, false)
    assert.deepEqual([nestedInText(form.text), nestedInDescriptor(form.text)], [inText, inDescriptor])
    assert.deepEqual(protobufCodec(source(form.text)).encode('{}', 'Debit').messageIndexes, [0, inText.split(',').indexOf('Debit')])
    assert.deepEqual(canonicalProto(source(form.text), false), form)
  }
})

test('a descriptor and its text are one schema if they give equal indexes, or with normalization', () => {
  const mapLast = proto3('message M { message Credit {} message Debit {} map<string, bool> a = 1; map<string, bool> z = 2; }')
  assert.equal(identityOf(descriptorOf(mapLast), false), identityOf(mapLast, false))
  assert.notEqual(identityOf(descriptorOf(ledger), false), identityOf(ledger, false))
  assert.equal(new Set([ledger, descriptorOf(ledger), mapLast].map((it) => identityOf(it, true))).size, 1)
})

test("a text of release 0.4.0 keeps its identity and the order of its descriptor, unlike a text of Confluent's registry", () => {
  const stored = 'syntax = "proto3";\n\nmessage M {\n  map<string, bool> a = 1;\n  message N {}\n}\n'
  assert.deepEqual(canonicalProto(source(stored), false), { text: stored + uncountedMapsComment, identity: stored })
  assert.equal(nestedInDescriptor(stored), 'AEntry,N')
  assert.equal(nestedInDescriptor(stored.replace('  message N {}', '\n  message N {\n  }')), 'N,AEntry')
})

test('the encoder does not count a group, as Java does not', () => {
  const { text } = canonicalProto(source('message M { optional group G = 1 {} message N { optional bool b = 1; } }'), false)
  const codec = protobufCodec(source(text))
  assert.deepEqual(codec.encode('{}', 'N').messageIndexes, [0, 0])
  for (const index of [0, 1]) assert.equal(codec.decode(Buffer.of(8, 1), [0, index]), '{"b":true}')
})

test('normalization ignores the order of enum values and of reservations', () => {
  const [first, second] = [
    proto3('enum E { Z = 0; A = 1; N = -1; reserved 5, 7, 6; } message M { reserved 3, 1 to 2, 9; reserved "b", "a"; }'),
    proto3('enum E { Z = 0; N = -1; A = 1; reserved 5 to 7; } message M { reserved "a"; reserved 9, 1 to 3; reserved "b"; }'),
  ]
  assert.notEqual(identityOf(first, false), identityOf(second, false))
  for (const it of [second, second.replace('Z = 0; N = -1;', 'N = -1; Z = 0;')]) assert.equal(identityOf(it, true), identityOf(first, true))
  assert.notEqual(identityOf(first.replace('2, 9', '2, 4'), true), identityOf(first, true))
  assert.match(canonicalProto(source('enum E { B = 2; A = 1; }'), true).text, /B = 2.*A = 1/s)
})

test("a schema that only Confluent's registry would accept is identified, served, compared and decoded", () => {
  const cases: [string, RegExp, string[]][] = [
    ['import "gone.proto"; message M { bool a = 1; }', /imports gone.proto/, []],
    ['message M { bool a = 1; google.protobuf.Timestamp t = 2; }', /Import that file/, ['google/protobuf/timestamp.proto']],
    ['message M { bool a = 1; confluent.type.Decimal d = 2; }', /Import that file/, ['confluent/type/decimal.proto']],
    ['message M { bool a = 1; } enum E { A = 1; }', /first value must be 0/, []],
    ['message M { bool a = 1; bool b_c = 2; bool bC = 3; }', /JSON name/, []],
  ]
  for (const [body, refusal, imports] of cases) {
    const stored = source(proto3(body))
    assert.throws(() => canonicalProto(stored, false), refusal)
    assert.deepEqual(canonicalProto(source(descriptorOf(stored.schema)), false, false), canonicalProto(stored, false, false))
    assert.deepEqual(served(stored.schema).dependency, imports)
    assert.deepEqual(incompatibilities(source(proto3('message M { bool a = 1; }')), stored), [])
    assert.match(incompatibilities(source(proto3('message M { string a = 1; }')), stored).join(), /field 1 is string/)
    assert.match(protobufCodec(stored).decode(Buffer.of(8, 1)), /"a":true/)
    canonicalProto(source(proto3('import "old"; message N { M m = 1; }'), { old: stored.schema }), false)
  }
})

test("Confluent's variant type and validation rules are built in", () => {
  const text = proto3(`import "confluent/meta.proto"; import "confluent/type/variant.proto";
    message M { confluent.type.Variant v = 1 [(confluent.field_meta) = { rules: [{ name: "n", expr: "true" }] }]; }`)
  assert.match(canonicalProto(source(text), false).text, /Variant v = 1 .*expr: "true"/)
})

test('an imported message may move to another package if its name and fields stay', () => {
  const using = (name: string, type: string): SchemaSource => {
    const [packageName, message] = name.split('.')
    return source(proto3(`import "n"; message M { ${name} n = 1; map<bool, ${name}> all = 2; }`), {
      n: proto3(`package ${packageName}; message ${message} { ${type} a = 1; ${message} next = 2; }`),
    })
  }
  assert.deepEqual(incompatibilities(using('v2.N', 'int64'), using('v1.N', 'int32')), [])
  assert.match(incompatibilities(using('v2.N', 'string'), using('v1.N', 'int32')).join(), /^At v1.N.a: field 1 is string/)
  assert.match(incompatibilities(using('v2.O', 'int32'), using('v1.N', 'int32')).join(), /^At M.n: /)
})
