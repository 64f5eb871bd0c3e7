import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as v from 'valibot'
import { avroValues } from '../../schemas/avro/values.ts'
import type { ValueCodec } from '../../schemas/codec.ts'
import { protobufValues } from '../../schemas/protobuf/values.ts'
import { startCluster } from '../fixture.test.ts'
import type { Codec, JsonCodecOptions, StandardSchema } from '../types.ts'
import { json, topic } from './index.ts'

const context = { topic: 't', part: 'value' as const, headers: [] }
const hash = 'secret'
const user = v.object({ name: v.string() })
const ada = { name: 'Ada', hash }
const mapped = <T>(schema: v.GenericSchema<unknown, T>, map: (value: T) => unknown) => v.pipe(schema, v.transform(map))

function encoder(schema: StandardSchema, undeclaredFields?: JsonCodecOptions['undeclaredFields']) {
  const codec = json(schema, { undeclaredFields })
  const encode = (value: unknown) => codec.encode(value, context)
  return { encode, stored: async (value: unknown) => Buffer.from(await encode(value)).toString() }
}

class Envelope {
  readonly kind = 'envelope'
  readonly #body: unknown
  constructor(body: unknown) {
    this.#body = body
  }
  get body(): unknown {
    return this.#body
  }
}

let nextId = 0
const inPlace: StandardSchema = { '~standard': { validate: (value) => (Reflect.deleteProperty(Object(value), 'hash'), { value }) } }
const renamed = (schema: v.GenericSchema<unknown, object>) =>
  mapped(schema, (it) => Object.fromEntries(Object.entries(it).map(([key, value]) => [key.toUpperCase(), value])))
const entries = <T>(count: number, valueAt: (at: number) => T) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`k${at}`, valueAt(at)]))
const caught = {
  state: v.fallback(v.picklist(['new', 'unknown']), 'unknown'),
  note: v.fallback(v.nullable(v.string()), null),
  tags: v.fallback(v.array(v.string()), []),
  isOn: mapped(v.fallback(v.boolean(), false), (it) => (it ? 'on' : 'off')),
}
const fallbacks = { state: 'unknown', note: null, tags: [], isOn: false }
const rows: Record<string, [schema: StandardSchema, input: unknown, paths: string | null]> = {
  'nested objects and arrays': [
    v.object({ all: v.array(user), one: user }),
    { all: [{ name: 'B' }, ada], one: ada },
    'all.*.hash, one.hash',
  ],
  'keys that are data': [v.record(v.string(), user), { 'ada@example.com': ada, u123456: ada }, '*.hash'],
  'a union': [v.union([v.object({ hash: v.string(), id: v.number() }), user]), ada, 'hash'],
  'a changed value': [v.object({ name: mapped(v.string(), (it) => it.length) }), ada, 'hash'],
  'a renamed parent': [mapped(v.object({ user }), (it) => ({ owner: it.user })), { user: ada }, 'user.hash'],
  'an output that is no object': [mapped(user, (it) => it.name), ada, 'hash'],
  'a default that differs each time': [v.object({ name: v.string(), id: v.optional(v.number(), () => nextId++) }), ada, 'hash'],
  'an asynchronous schema': [
    v.pipeAsync(
      user,
      v.transformAsync(async (it) => ({ title: it.name })),
    ),
    ada,
    'hash',
  ],
  'a schema that changes its input': [inPlace, ada, 'hash'],
  'a renamed field that has its default': [mapped(v.object({ a: v.optional(v.number(), 1) }), (it) => ({ b: it.a })), { a: 1 }, null],
  'a required field that a transform removes': [mapped(v.object({ a: v.unknown() }), () => ({})), { a: 1 }, null],
  'a renamed field of any type': [mapped(v.looseObject({}), (it) => ({ b: it['a'], id: nextId++ })), { a: 1 }, null],
  'an output that hides its data': [v.object({ a: mapped(v.unknown(), (it) => () => it) }), { a: { b: 1 } }, null],
  'a private field with a getter': [mapped(v.object({ body: v.unknown() }), (it) => new Envelope(it.body)), { body: { a: 1 } }, null],
  'a getter that throws': [mapped(v.unknown(), () => Object.defineProperty({}, 'a', { get: () => assert.fail() })), { a: { b: 1 } }, null],
  'a large Map': [
    mapped(v.record(v.string(), user), (it) => new Map(Object.entries(it))),
    Object.fromEntries(Array.from({ length: 300 }, (_, at) => [at, ada])),
    '*.hash',
  ],
  'renamed fields that hold their fallbacks': [renamed(v.object(caught)), fallbacks, null],
  'a field beside renamed fallbacks': [v.array(renamed(v.object(caught))), [{ ...fallbacks, hash }], '*.hash'],
  'a field with the value of a renamed one': [renamed(user), { name: hash, hash }, 'hash'],
  'a listed field with the value of a renamed one': [
    mapped(v.looseObject(user.entries), (it) => ({ title: it.name })),
    { name: hash, hash },
    'hash',
  ],
  'a renamed union': [renamed(v.union([v.object({ hash: v.string(), id: v.number() }), user])), ada, 'hash'],
  'a large record with renamed keys': [renamed(v.record(v.string(), v.number())), entries(1000, (at) => at), null],
  'a field in one entry of a large renamed record': [
    renamed(v.object({ id: v.number(), all: renamed(v.record(v.string(), renamed(user))) })),
    { id: 1, all: entries(300, (at) => (at === 250 ? ada : { name: 'B' })), hash },
    'hash, all.k250.hash',
  ],
  'a large object with renamed keys': [renamed(v.object(entries(300, () => v.number()))), { ...entries(300, (at) => at), hash }, 'hash'],
  'a default date': [v.object({ name: v.string(), at: v.optional(v.date(), () => new Date()) }), ada, 'hash'],
  'a schema that keeps other fields': [v.looseObject({}), ada, null],
}

for (const [name, [schema, input, paths]] of Object.entries(rows)) {
  test(`undeclared fields: ${name}`, async () => {
    const text = JSON.stringify(input)
    assert.equal(await encoder(schema, 'keep').stored(input), text)
    assert.equal(await encoder(schema, 'drop').stored(input), paths === null ? text : text.replaceAll(',"hash":"secret"', ''))
    const outcome = await encoder(schema)
      .stored(input)
      .catch((error: Error) => error.message.replace(/\. Declare.*/, ''))
    assert.equal(outcome, paths === null ? text : `the schema does not declare ${paths}`)
    assert.equal(JSON.stringify(input), text)
  })
}

test('the runs of the schema are bounded, and a value that cannot be checked is not stored as clean', async () => {
  const wide = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`k${at}`, at]))
  let runs = 0
  const needsAll = v.pipe(
    v.unknown(),
    v.check((it) => (runs++, Object.keys(Object(it)).length > 1)),
    v.looseObject({}),
  )
  const schema = mapped(needsAll, (it) => Object.values(it))
  await assert.rejects(encoder(schema).stored(wide), /too many fields/)
  assert.ok(runs <= 5, `${runs} runs`)
  await assert.rejects(encoder(schema, 'drop').stored(wide), /too many fields/)
  assert.equal(await encoder(v.object({}), 'drop').stored(wide), '{}')
  await assert.rejects(encoder(v.object({}), 'refuse').stored(wide), /k9 and 290 more\./)
})

test('the work for a large record grows with its size, not with its square', async () => {
  let checked = 0
  const schema = renamed(
    v.record(
      v.string(),
      mapped(v.unknown(), (it) => (checked++, it)),
    ),
  )
  await encoder(schema).stored(entries(2000, (at) => at))
  assert.ok(checked < 20 * 2000, `${checked} entries were checked`)
})

test('a value that is too deep to check is not stored as clean', async () => {
  const deep: unknown = JSON.parse(`${'['.repeat(600)}${']'.repeat(600)}`)
  await assert.rejects(encoder(v.unknown()).stored(deep), /below 500 levels/)
})

test('a field that a closure or a private field may hold is never dropped', async () => {
  const outputs = [(it: unknown) => new Envelope(it), (it: unknown) => ({ get: () => it }), (it: unknown) => ({ all: [new Envelope(it)] })]
  for (const outputOf of outputs) {
    for (const payload of [v.unknown(), v.optional(v.unknown())]) {
      const { stored } = encoder(
        mapped(v.object({ payload }), (it) => outputOf(it.payload)),
        'drop',
      )
      await assert.rejects(stored({ payload: { a: 1 } }), /cannot drop payload/)
    }
  }
})

test('the check keeps a synchronous codec synchronous', () => {
  const validate = (it: unknown) => (JSON.stringify(it) === '{"a":1}' ? { value: 1 } : Promise.reject(new Error('a transform threw')))
  assert.deepEqual(encoder({ '~standard': { validate } }, 'drop').encode({ a: 1 }), Buffer.from('{"a":1}'))
})

test('invalid options are refused', () => {
  assert.throws(() => json(user, { undeclaredFields: 'strip' as never }), /undeclaredFields/)
  assert.throws(() => json(undefined as never, { undeclaredFields: 'drop' }), /Standard Schema/)
})

test('Avro and Protobuf refuse an undeclared field', () => {
  const avro = JSON.stringify({ type: 'record', name: 'U', fields: [{ name: 'name', type: 'string' }] })
  const proto = 'syntax = "proto3"; message U { string name = 1; }'
  assert.throws(() => avroValues({ type: 'AVRO', schema: avro, references: [] }).encode(ada), /hash/)
  assert.throws(() => protobufValues({ type: 'PROTOBUF', schema: proto, references: [] }).encode(ada), /hash/)
})

test('by default, a send with an undeclared field fails, and the error omits its value', async () => {
  const { run, open } = await startCluster()
  const { client } = await open()
  const sent = run(client.send(topic('a', { value: json(user) }), { value: ada }))
  await assert.rejects(sent, { code: 'ENCODE_FAILED', stored: 'no', message: /^(?!.*secret).*does not declare hash\./ })
})

const id = 1234567890123456789n
const read = (codec: Codec<never, unknown>, text: string): unknown => codec.decode(Buffer.from(text), context)

test('an integer that a number cannot hold is not read', () => {
  for (const codec of [json(), json(v.unknown())]) {
    for (const text of [`${id}`, `[-${id}]`, `{"a":[1,\n${id}]}`, '9007199254740993', '1234567890123456800', '9'.repeat(400)])
      assert.throws(() => read(codec, text), /cannot hold exactly.*largeIntegers/, text)
    assert.throws(() => read(codec, `{"id":${id}}`), /field id is an integer/)
    for (const text of ['9007199254740991', '1000000000000000000', '1e21', '1234567890123456.5', `": ${id}"`, '0.30000000000000004']) {
      assert.equal(read(codec, text), JSON.parse(text))
      assert.deepEqual(codec.encode(JSON.parse(text), context), Buffer.from(JSON.stringify(JSON.parse(text))))
    }
  }
})

test('a number between 2^53 and 10^21 is written with an exponent, and read back', async () => {
  for (const codec of [json(), json(v.unknown()), json({ largeIntegers: 'bigint' })]) {
    for (const n of [2 ** 53, 2 ** 60, -6.02e20, 1e18, 1e21 - 2 ** 17, Number(id)])
      assert.deepEqual(read(codec, Buffer.from(await codec.encode({ n }, context)).toString()), { n })
    for (const text of ['1.2345678901234567e18', '1234567890123456789.0']) assert.equal(read(codec, text), Number(text))
  }
  assert.deepEqual(json().encode([Number(id), 1e18], context), Buffer.from('[1.2345678901234568e+18,1000000000000000000]'))
})

test('an id that a number holds, but would print with other digits, is not read', () => {
  // A Snowflake id with sequence number 0 is a multiple of 4096.
  const snowflake = String(id & ~4095n)
  assert.notEqual(String(Number(snowflake)), snowflake)
  assert.throws(() => read(json(), `{"id":${snowflake}}`), /field id is an integer/)
})

test('largeIntegers keeps every digit in a bigint, or rounds on request', () => {
  const text = `{"id":${id},"n":1}`
  const exact = json({ largeIntegers: 'bigint' })
  assert.deepEqual(read(exact, text), { id, n: 1 })
  const schema = v.object({ id: v.bigint(), n: v.number() })
  const dropping: Codec<unknown> = json(schema as StandardSchema, { largeIntegers: 'bigint', undeclaredFields: 'drop' })
  assert.deepEqual(dropping.encode({ id, n: 1, hash }, context), Buffer.from(text))
  assert.deepEqual(read(json({ largeIntegers: 'round' }), text), { id: Number(id), n: 1 })
})

test('Avro and Protobuf store no other integer than the given one', () => {
  const avro = (type: unknown) => {
    const schema = JSON.stringify({ type: 'record', name: 'R', fields: [{ name: 'n', type }] })
    return avroValues({ type: 'AVRO', schema, references: [] })
  }
  const proto = (type: string) => {
    const imports = 'import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";'
    return protobufValues({ type: 'PROTOBUF', schema: `syntax = "proto3"; ${imports} message R { ${type} n = 1; }`, references: [] })
  }
  const roundTrip = (codec: ValueCodec, n: unknown): unknown => codec.decode(codec.encode({ n }).payload, [0])
  for (const codec of [
    avro('long'),
    avro(['null', 'long']),
    avro(['string', 'long']),
    proto('int64'),
    proto('google.protobuf.Int64Value'),
  ]) {
    assert.deepEqual(roundTrip(codec, id), { n: id })
    assert.throws(() => roundTrip(codec, Number(id)), /use a bigint/)
  }
  for (const codec of [avro('double'), avro(['string', 'double']), proto('double'), proto('google.protobuf.Value')]) {
    assert.deepEqual(roundTrip(codec, Number(id)), { n: Number(id) })
    assert.throws(() => roundTrip(codec, id), /cannot hold this bigint/)
  }
  assert.deepEqual(roundTrip(avro(['null', 'long', 'float']), 1e30), { n: 1e30 })
  assert.throws(() => roundTrip(avro(['null', 'long', 'float']), Number(id)), /use a bigint/)
  for (const n of [id, Number(id)]) assert.deepEqual(roundTrip(avro(['long', 'double']), n), { n })
})
