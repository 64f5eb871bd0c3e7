import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DecompressedTooLargeError } from '../../protocol/compression/outcomes.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { readBatchHeader } from '../../protocol/records/batch-header.ts'
import { batchRecords } from '../../client/records/batch-records.ts'
import { murmur2 } from '../../client/records/partitioner.ts'
import { hasField, parseFieldCondition } from './json-field.ts'
import { containsText } from './record-filter.ts'
import { parseJsonRecord, recordToJson } from './record-json.ts'

const stepsOf = (bytes: Buffer, bytesMax = 2 ** 30) => [
  ...batchRecords({ topic: 't', partition: 0 }, bytes, { at: 0, header: readBatchHeader(bytes, 0) }, bytesMax),
]

test("murmur2 returns the values of Kafka's Utils.murmur2", () => {
  const hashes = ['21', 'foobar', 'a-little-bit-long-string', 'abc'].map((it) => murmur2(Buffer.from(it)))
  assert.deepEqual(hashes, [-973932308, -790332482, -985981536, 479470107])
})

test('any record survives a batch and JSON', async () => {
  const bytes = fc.oneof(fc.uint8Array(), fc.string({ unit: 'binary' }), fc.constantFrom('\ufeffa', '\ufffd')).map((it) => Buffer.from(it))
  const headers = fc.array(fc.tuple(bytes, fc.option(bytes)).map(([key, value]) => ({ key, value })))
  const record = fc
    .tuple(fc.option(bytes), fc.option(bytes), headers, fc.integer({ min: -1, max: Number.MAX_SAFE_INTEGER - 1 }))
    .map(([key, value, list, timestamp]) => ({ partition: 0, timestamp, key, value, headers: list }))
  const property = fc.property(fc.array(record, { minLength: 1, maxLength: 4 }), (records) => {
    const decoded = stepsOf(buildBatch({}, records)).filter((it) => typeof it === 'object')
    assert.deepEqual(
      decoded.map((it) => parseJsonRecord(Buffer.from(JSON.stringify(recordToJson(it))))),
      records,
    )
  })
  await fc.assert(property, { seed: 1, numRuns: 200 })
})

test('a JSON value is written as its text, with every digit and in its order', async () => {
  const valueOf = (json: string) => String(parseJsonRecord(Buffer.from(`{ "value" : ${json} }`)).value)
  assert.equal(valueOf('{"b": 9007199254740993, "1": [1.10, 1e400, "\\\\", " ,"]}'), '{"b":9007199254740993,"1":[1.10,1e400,"\\\\"," ,"]}')
  const property = fc.property(fc.array(fc.jsonValue()), (it) => valueOf(JSON.stringify(it, null, 2)) === JSON.stringify(it))
  await fc.assert(property, { seed: 1 })
})

test('the records of kcat and kafkajs are understood', () => {
  const parse = (text: string) => parseJsonRecord(Buffer.from(text, 'latin1'))
  const expected = parse('{"timestamp":5,"key":"7","value":{"base64":"/wA="},"headers":[{"key":"h","value":"1"},{"key":"h"}]}')
  assert.deepEqual(
    parse('{"offset":1,"tstype":"create","ts":5,"broker":1,"headers":["h","1","h",null],"key":"7","payload":"\xff\\u0000"}'),
    expected,
  )
  assert.deepEqual(parse('{"timestamp":"5","key":7,"value":{"base64":"/wA="},"headers":{"h":["1",null]}}'), expected)
})

test('JSON input that would lose data is refused', () => {
  const reasons = {
    '[]': /JSON object/,
    '{}': /"value" is missing/,
    '{"value":"a","payload":1}': /unknown field "payload"/,
    '{"value":"a",}': /in JSON at position 13/,
    '{"payload":null,"payload_error":"Avro"}': /unknown field "payload_error"/,
    '{"value":{"base64":"a*b"}}': /base64/,
    '{"value":"\\ud800"}': /surrogate/,
    '{"value":"\xff"}': /UTF-8/,
    '{"value":null,"timestamp":1.5}': /"timestamp"/,
    '{"value":null,"headers":["a"]}': /must be a list/,
    '{"value":null,"headers":[{"value":"b"}]}': /headers\[0\]\.key/,
  }
  for (const [text, reason] of Object.entries(reasons)) assert.throws(() => parseJsonRecord(Buffer.from(text, 'latin1')), reason)
})

test('decoding pauses within a large batch, and refuses an oversized or corrupt one', () => {
  const batch = buildBatch({}, [{ value: Buffer.alloc(2_000_000) }])
  assert.ok(stepsOf(batch).findIndex((it) => typeof it === 'object') >= 7)
  assert.throws(() => stepsOf(buildBatch({ codec: 'gzip' }, [{ value: Buffer.alloc(2_000) }]), 1_000), DecompressedTooLargeError)
  batch.writeUInt8(1, 1_999_000)
  assert.throws(() => stepsOf(batch), /checksum/)
})

function searchField(json: string, condition: string): { isMatch: boolean; pauses: number } {
  const search = hasField(Buffer.from(json), parseFieldCondition(condition))
  for (let pauses = 0; ; pauses += 1) {
    const step = search.next()
    if (step.done === true) return { isMatch: step.value, pauses }
  }
}

test('a field filter compares numbers exactly, and only at its path', () => {
  const json = '\ufeff {"id":9007199254740993,"c":{"n":"Zo\\u00eb","id":"7"},"p":1.50,"l":[{"s":"a=b"},{"s":null}],"a.b":"","$ref":-0}'
  const matching = (conditions: string[]) => conditions.filter((it) => searchField(json, it).isMatch)
  const hits = ['id=9007199254740993', '$.c.n == Zoë', '.c.id=7', 'p=15e-1', 'l[0].s=a=b', 'l[*].s=null', '["a.b"]=""', '$ref=0']
  assert.deepEqual(matching(hits), hits)
  assert.deepEqual(matching(['id=9007199254740992', 'id=7', 'c.n=zoë', 'p="1.50"', 'p=15', 'l[1].s=a=b', 'x=null', 'c[*]=7', 'c=n']), [])
  for (const other of ['', 'log {"id":1}', '"id":1,', '{"id":1', '{} {"id":1}']) assert.equal(searchField(other, 'id=1').isMatch, false)
  for (const bad of ['', 'id', '=1', 'id=', 'a..b=1', 'a[x]=1', 'a["\\x"]=1', 'id != 1', 'id>=1'])
    assert.throws(() => parseFieldCondition(bad), /PATH=VALUE/, bad)
})

test('a field filter agrees with JSON.parse', async () => {
  const conditionsOf = (value: unknown, path = ''): string[] =>
    typeof value === 'object' && value !== null
      ? Object.entries(value).flatMap(([name, it]) => conditionsOf(it, `${path}[${Array.isArray(value) ? name : JSON.stringify(name)}]`))
      : [`${path}=${JSON.stringify(value)}`]
  const document = fc.array(fc.jsonValue({ maxDepth: 3 }), { maxLength: 3 })
  const property = fc.property(document, document, fc.nat(1), (one, other, indent) => {
    const [json, own] = [JSON.stringify(one, null, indent), conditionsOf(one)]
    for (const it of [...own, ...conditionsOf(other)]) assert.equal(searchField(json, it).isMatch, own.includes(it), it)
  })
  await fc.assert(property, { seed: 1 })
})

test('a field filter pauses within long strings, long numbers and deep nesting', () => {
  for (const large of [`"${'\\"x'.repeat(70_000)}"`, `1.${'0'.repeat(200_000)}1`, '['.repeat(100_000) + ']'.repeat(100_000)]) {
    assert.deepEqual(searchField(`{"a":${large},"b":1}`, 'b=1'), { isMatch: true, pauses: 12 })
    assert.equal(searchField(`{"a":${large}}`, 'a=1').isMatch, false)
  }
})

function contains(field: string, text: string, ignoresCase = false): boolean {
  const search = containsText([null, Buffer.from(field)], text, { ignoresCase })
  for (let step = search.next(); ; step = search.next()) if (step.done === true) return step.value
}

test('a text search resolves the JSON escapes of Python, PHP and Go', () => {
  const json = String.raw`["Jos\u00e9","\u5317\u4EAC","shop\/cart","R\u0026D","\ud83d\ude00","a \"b\"","C:\\new","\x \u12"]`
  for (const text of ['José', '北京', 'shop/cart', 'R&D', '😀', 'a "b"', 'C:\\new', 'Jos\\u00e9', '\\x \\u12'])
    assert.ok(contains(json, text), text)
  assert.deepEqual([contains(json, 'JOSÉ'), contains(json, 'JOSÉ', true), contains(json, '\new')], [false, true, false])
})

test('a text search reads escapes across the boundary of a chunk', () => {
  for (let length = 65_520; length < 65_540; length += 1) {
    const padding = 'x'.repeat(length)
    assert.ok(contains(padding + String.raw`\\\u5317\u4eac`, '北京'))
    assert.ok(!contains(padding + String.raw`\\\\u5317`, '北'))
  }
})
