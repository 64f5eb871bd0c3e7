// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import avsc from 'avsc'
import * as fc from 'fast-check'
import { type SchemaCodec, SchemaError } from '../codec.ts'
import { compileSchema } from '../compile.ts'

function avro(schema: unknown, ...references: unknown[]): SchemaCodec {
  return compileSchema({
    type: 'AVRO',
    schema: JSON.stringify(schema),
    references: references.map((it) => ({ name: '', schema: JSON.stringify(it) })),
  })
}
const record = (name: string, fields: Record<string, unknown>): object => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})
const logical = (type: string, logicalType: string, rest = {}): object => ({ type, logicalType, ...rest })
const decode = (schema: unknown, hex: string): string => avro(schema).decode(Buffer.from(hex, 'hex'))
const roundTrip = (codec: SchemaCodec, json: string): string => codec.decode(codec.encode(json).payload)
const money = logical('bytes', 'decimal', { precision: 30, scale: 2 })

/** A schema, and one value as avsc represents it and as JSON. */
interface Sample {
  readonly schema: unknown
  readonly value: unknown
  readonly json: unknown
}

function samples(): fc.Arbitrary<Sample> {
  let names = 0
  const plain = (schema: string, values: fc.Arbitrary<unknown>): fc.Arbitrary<Sample> =>
    values.map((value) => ({ schema, value, json: value }))
  const bytes = fc.uint8Array({ minLength: 1 }).map((it) => ({ value: Buffer.from(it), json: Buffer.from(it).toString('base64') }))
  return fc.letrec<{ any: Sample; record: Sample }>((tie) => ({
    any: fc.oneof(
      { maxDepth: 4 },
      plain('int', fc.integer()),
      plain('boolean', fc.boolean()),
      plain('long', fc.integer({ min: -(2 ** 51), max: 2 ** 51 })),
      plain('double', fc.double({ noNaN: true, noDefaultInfinity: true })),
      plain('string', fc.string({ unit: fc.constantFrom('a', '"', '\n', '\0', '\ufeff', 'é', '😀') })),
      bytes.map((it) => ({ ...it, schema: 'bytes' })),
      bytes.map((it) => ({ ...it, schema: { type: 'fixed', name: `F${names++}`, size: it.value.length } })),
      fc
        .constantFrom('A', 'B')
        .map((value) => ({ schema: { type: 'enum', name: `E${names++}`, symbols: ['A', 'B'] }, value, json: value })),
      fc.tuple(tie('any'), fc.nat(3)).map(([it, count]) => ({
        schema: { type: 'array', items: it.schema },
        value: Array(count).fill(it.value),
        json: Array(count).fill(it.json),
      })),
      tie('any').map((it) => ({
        schema: { type: 'map', values: ['null', it.schema] },
        value: { map: it.value, b: null },
        json: { map: it.json, b: null },
      })),
      tie('record'),
    ),
    record: fc.tuple(tie('any'), tie('any')).map(([a, b]) => ({
      schema: record(`R${names++}`, { a: a.schema, b: [b.schema, 'null'] }),
      value: { a: a.value, b: b.value },
      json: { a: a.json, b: b.json },
    })),
  })).record
}

test('random schemas and values have the same bytes as in avsc, and truncated bytes are refused', async () => {
  const property = fc.property(samples(), fc.nat(), ({ schema, value, json }, length) => {
    const bytes = avsc.Type.forSchema(schema as avsc.Schema).toBuffer(value)
    const codec = avro(schema)
    assert.deepEqual(JSON.parse(codec.decode(bytes)), json)
    assert.deepEqual(codec.encode(codec.decode(bytes)).payload, bytes)
    assert.throws(() => codec.decode(bytes.subarray(0, length % bytes.length)), /field [ab].*: the payload ends before/)
  })
  await fc.assert(property, { seed: 1, numRuns: 150 })
})

test('numbers, logical types and unions have an exact JSON form', () => {
  const cases: [schema: unknown, hex: string, json: string][] = [
    ['long', 'feffffffffffffffff01', '"9223372036854775807"'],
    ['long', 'ffffffffffffffffff01', '"-9223372036854775808"'],
    ['float', 'cdcccc3d', '0.1'],
    ['float', '000080ff', '"-Infinity"'],
    ['bytes', '0102', '"AQI="'],
    [logical('bytes', 'big-decimal'), '080407c604', '"19.90"'],
    [logical('bytes', 'big-decimal'), '0602ff05', '"-1e3"'],
    [money, '0280', '"-1.28"'],
    [money, '040080', '"1.28"'],
    [logical('fixed', 'decimal', { name: 'D', size: 3, precision: 5, scale: 3 }), 'ffffff', '"-0.001"'],
    [logical('int', 'date'), '01', '"1969-12-31"'],
    [logical('int', 'time-millis'), '02', '"00:00:00.001"'],
    [logical('int', 'time-millis'), '01', '-1'],
    [logical('long', 'timestamp-nanos'), '01', '"1969-12-31T23:59:59.999999999Z"'],
    [logical('long', 'local-timestamp-micros'), '02', '"1970-01-01T00:00:00.000001"'],
    [logical('long', 'timestamp-millis'), 'feffffffffffffffff01', '"9223372036854775807"'],
    [logical('long', 'unknown'), '02', '1'],
    [logical('fixed', 'uuid', { name: 'U', size: 16 }), '00112233445566778899aabbccddeeff', '"00112233-4455-6677-8899-aabbccddeeff"'],
    [logical('fixed', 'duration', { name: 'D', size: 12 }), '010000000200000003000000', '{"months":1,"days":2,"milliseconds":3}'],
    [['long', 'string'], '020231', '"1"'],
    [['long', 'string'], '00feffffffffffffffff01', '{"long":"9223372036854775807"}'],
    [['int', 'long'], '0202', '{"long":1}'],
    [[record('a.A', {}), record('a.B', {})], '02', '{"a.B":{}}'],
    [['null', { type: 'map', values: 'null' }], '0202086e756c6c00', '{"null":null}'],
    [{ type: 'map', values: 'int' }, '02125f5f70726f746f5f5f0200', '{"__proto__":1}'],
  ]
  for (const [schema, hex, json] of cases) {
    assert.equal(decode(schema, hex), json)
    assert.equal(avro(schema).encode(json).payload.toString('hex'), hex)
  }
})

test('every long keeps its bytes as a time', async () => {
  const codecs = ['time-micros', 'timestamp-millis', 'timestamp-nanos', 'local-timestamp-micros'].map((it) => avro(logical('long', it)))
  const property = fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), fc.bigInt(0n, 40n), (value, shift) => {
    const { payload } = avro('long').encode(String(value >> shift))
    for (const codec of codecs) assert.deepEqual(codec.encode(codec.decode(payload)).payload, payload)
  })
  await fc.assert(property, { seed: 1, numRuns: 100 })
})

test('input may have unquoted large numbers, zone offsets, and bare or named branches', () => {
  assert.equal(roundTrip(avro(['double', 'long']), '9007199254740993'), '{"long":"9007199254740993"}')
  assert.equal(roundTrip(avro(['null', money]), '12345678901234567890.1'), '"12345678901234567890.10"')
  assert.equal(roundTrip(avro(logical('long', 'timestamp-millis')), '"2024-03-01T01:00:00+05:30"'), '"2024-02-29T19:30:00.000Z"')
  assert.equal(roundTrip(avro(['null', 'string']), '{"string":"a"}'), '"a"')
  assert.equal(roundTrip(avro([record('A', { x: 'int' }), record('B', { x: 'string' })]), '{"x":"a"}'), '{"B":{"x":"a"}}')
})

test('references, namespaces, defaults and sized blocks follow the specification', () => {
  const fields = [
    { name: 'constructor', type: ['null', 'Order'], default: null },
    { name: 'price', type: 'Price', default: { amount: '\u00ff' } },
  ]
  const codec = avro({ type: 'record', name: 'Order', namespace: 'shop', fields }, record('shop.Price', { amount: money }))
  assert.equal(roundTrip(codec, '{}'), '{"constructor":null,"price":{"amount":"-0.01"}}')
  assert.equal(decode({ type: 'array', items: 'int' }, '03040204020600'), '[1,2,3]')
})

test('invalid input is refused with the field and the reason', () => {
  const cases: [schema: unknown, json: string, problem: string][] = [
    ['int', '2147483648', 'a 32-bit integer'],
    ['long', '1.5', 'a 64-bit integer'],
    ['long', '1e999999999', 'a 64-bit integer'],
    ['float', '1e39', 'a number in the range of float'],
    ['string', '"\\ud800"', 'valid Unicode'],
    ['bytes', '"a b"', 'base64 with padding'],
    [['null', 'string'], 'true', 'null or string'],
    [money, '1.005', 'a decimal with at most 28 digits before the point and 2 after it'],
    [logical('int', 'date'), '"2023-02-30"', 'the form 1970-01-01 or a 32-bit integer'],
    [logical('int', 'date'), '"20230101"', 'the form 1970-01-01 or a 32-bit integer'],
    [logical('long', 'timestamp-millis'), '"2023-01-01T00:00:00"', 'the form 1970-01-01T00:00:00.000Z or a 64-bit integer'],
  ]
  for (const [schema, json, problem] of cases) {
    const codec = avro(record('Order', { items: ['null', { type: 'array', items: record('Item', { x: schema }) }] }))
    assert.throws(() => codec.encode(`{"items":[{"x":${json}}]}`), { message: `field items[0].x: expected ${problem}, got ${json}` })
  }
  const codec = avro(record('R', { total: 'int' }))
  assert.throws(() => codec.encode('{}'), /field total: it is missing/)
  assert.throws(() => codec.encode('{"totl":1}'), /did you mean total/)
  assert.throws(() => codec.encode('['.repeat(100_000)), SchemaError)
  assert.throws(() => avro(record('R', { a: 'Missing' })), /invalid Avro schema: field a: the type Missing is not defined/)
})

test('malformed payloads and payloads that expand without bound are refused', () => {
  assert.throws(() => decode('int', '0000'), /ends after 1 of 2 bytes/)
  assert.throws(() => decode('int', 'ffffffff7f'), /more than 32 bits/)
  assert.match(decode(logical('bytes', 'big-decimal'), '040401'), /invalid length 2 in a big-decimal/)
  assert.throws(() => decode('string', '01'), /invalid length -1/)
  assert.throws(() => decode(['null'], '02'), /invalid union index 1/)
  assert.throws(() => decode(record('R', { r: 'R' }), ''), /more than 100 levels/)
  assert.throws(() => decode({ type: 'array', items: 'null' }, 'feffffff0f00'), /more than 1000000 values/)
  assert.throws(() => decode({ type: 'array', items: record('R', { ['a'.repeat(9999)]: 'null' }) }, 'feff0f00'), /larger than 32 MiB/)
})

test('a field that cannot be shown leaves the others readable', () => {
  const schema = record('R', { s: 'string', e: { type: 'enum', name: 'E', symbols: ['A'] }, m: { type: 'map', values: 'int' } })
  assert.deepEqual(JSON.parse(avro(schema).decode(Buffer.from('02ff040202ff0e00', 'hex'))), {
    s: { '@problem': 'the text is not valid UTF-8', '@base64': '/w==' },
    e: { '@problem': 'invalid enum index 2', '@base64': 'BA==' },
    m: { '@base64:/w==': 7 },
  })
})
