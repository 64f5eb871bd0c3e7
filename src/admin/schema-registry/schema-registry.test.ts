// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { type HttpRequest, NetworkError } from '../../base/ports.ts'
import { registrySettings } from '../../config/schema-registry-settings.ts'
import type { ConsumedRecord } from '../../client/records/topic-record.ts'
import { SystemEntropy } from '../../node/system/entropy.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { BoundedCache } from '../../base/bounded-cache.ts'
import { CodecWorker, taskTimeoutMs } from './codec-worker.ts'
import { retryAfterMs } from '../../client/registry/registry-client.ts'
import { SchemaRegistry } from './schema-registry.ts'
import { urlTransport } from '../../client/registry/transports.ts'
import { framed, joinMessageIndexes, schemaIdHeaders, splitMessageIndexes } from '../../client/registry/wire-format.ts'

const hex = (text: string): Buffer => Buffer.from(text, 'hex')
const recordOf = (value: Buffer | null, rest: Partial<Pick<ConsumedRecord, 'key' | 'headers'>> = {}) => ({
  topic: 't',
  partition: 0,
  offset: 0,
  timestamp: 0,
  key: null,
  value,
  headers: [],
  ...rest,
})

/** `respond` gives the body for a path, or undefined for 404. No request leaves the process. */
function setUp(t: TestContext, respond: (path: string) => object | undefined, options: Record<string, string> = {}) {
  const [clock, closer, deadHosts] = [new ManualClock(), new AbortController(), new Set<string>()]
  t.after(() => closer.abort())
  const requests: HttpRequest[] = []
  /** For the next responses. */
  const statuses: number[] = []
  const fetch = (request: HttpRequest) => {
    requests.push(request)
    const { host, pathname } = new URL(request.url)
    if (deadHosts.has(host)) return Promise.reject(new NetworkError('ECONNREFUSED', 'refused'))
    const status = statuses.shift()
    if (status !== undefined) return Promise.resolve({ status, body: '', retryAfterMs: 2_000 })
    const body = respond(pathname)
    return Promise.resolve({ status: body ? 200 : 404, body: JSON.stringify(body ?? { error_code: 40403 }) })
  }
  const settings = registrySettings(new Map(Object.entries({ url: 'http://a.test', ...options })), (name) => assert.fail(name))
  assert.ok(settings)
  const transport = urlTransport({ clock, entropy: new SystemEntropy(), http: { fetch } }, settings, closer.signal)
  const registry = new SchemaRegistry(clock, transport, new CodecWorker(clock, closer.signal))
  /** Each value, or its problem. */
  const decode = async (...records: ConsumedRecord[]): Promise<string[]> => {
    const texts: string[] = []
    for await (const page of registry.decode(records))
      for (const { value, schemas } of page)
        texts.push(schemas?.value && 'problem' in schemas.value ? schemas.value.problem : String(value))
    return texts
  }
  return { clock, registry, requests, deadHosts, statuses, decode }
}

test('message indexes follow the wire format', () => {
  for (const [bytes, messageIndexes] of [
    ['00', [0]],
    ['040202', [1, 1]],
    ['028001', [64]],
  ] as const) {
    assert.deepEqual(joinMessageIndexes(messageIndexes, hex('ff')), hex(`${bytes}ff`))
    assert.deepEqual(splitMessageIndexes(hex(`${bytes}ff`)), { messageIndexes, payload: hex('ff') })
  }
  for (const bytes of ['', '01', '0402', 'feff7f', '02ffffffffff']) assert.throws(() => splitMessageIndexes(hex(bytes)), /malformed/)
})

test('the cache evicts the least recently used entry', () => {
  const cache = new BoundedCache<string, number>(4)
  for (const key of ['a', 'a', 'b']) cache.set(key, 1, 2)
  cache.get('a')
  cache.set('c', 1)
  assert.deepEqual(
    ['a', 'b', 'c'].map((it) => cache.get(it)),
    [1, undefined, 1],
  )
})

test('invalid settings are reported without their values', () => {
  const problems: string[] = []
  const options = { url: 'http://u:hidden@a.test', 'basic.auth.user.info': 'hidden', 'bearer.auth.token': 'hidden\n' }
  registrySettings(new Map(Object.entries(options)), (_, message) => void problems.push(message))
  assert.equal(problems.length, 4)
  assert.doesNotMatch(problems.join(), /hidden/)
})

test('records keep their order across pages, GUID headers, bad schemas and bad payloads', async (t) => {
  const schemas = new Map([
    ['/schemas/ids/1', '"bytes"'],
    ['/schemas/ids/2', '{'],
    ['/schemas/guids/abababab-abab-abab-abab-abababababab', '"int"'],
  ])
  const { decode, requests } = setUp(t, (path) => ({ schema: schemas.get(path) }))
  const payloads = Array.from({ length: 1_200 }, (_, at) => Buffer.alloc(2_000, String(at)))
  const decoded = await decode(...payloads.map((it) => recordOf(framed(1, it), { key: framed(1, it) })))
  assert.deepEqual(
    decoded,
    payloads.map((it) => `"${it.toString('base64')}"`),
  )
  const headers = [{ key: schemaIdHeaders.value, value: hex(`01${'ab'.repeat(16)}`) }]
  const [badSchema, badPayload, ...others] = await decode(
    recordOf(framed(2, hex('00'))),
    ...[hex('80'), hex('54'), null].map((it) => recordOf(it, { headers })),
    recordOf(hex('0000000000000041')),
  )
  assert.match(badSchema ?? '', /JSON/)
  assert.match(badPayload ?? '', /end|truncated/)
  assert.deepEqual(others, ['42', 'null', '\0\0\0\0\0\0\0A'])
  assert.deepEqual(
    requests.map((it) => it.url.replace('http://a.test/schemas/', '')),
    ['ids/1?subject=t-key', 'ids/1?subject=t-value', 'ids/2?subject=t-value', 'guids/abababab-abab-abab-abab-abababababab'],
  )
})

test('dead servers cost one request per interval, and known schemas stay usable', async (t) => {
  const { decode, requests, deadHosts, clock } = setUp(t, () => ({ schema: '"int"' }), { url: 'http://a.test,http://b.test/' })
  const read = (...ids: number[]) => decode(...ids.map((id) => recordOf(framed(id, hex('02')))))
  deadHosts.add('a.test')
  assert.deepEqual(await read(1), ['1'])
  deadHosts.add('b.test')
  await clock.advance(3_600_000)
  assert.match((await read(1, 2, 3)).join(), /^1,.*unavailable.*,.*unavailable/)
  assert.equal(requests.length, 4)
  deadHosts.clear()
  await clock.advance(retryAfterMs)
  assert.deepEqual(await read(2), ['1'])
})

test('binary keys neither flood the registry nor hide the values', async (t) => {
  const { decode, requests } = setUp(t, (path) => (path === '/schemas/ids/1' ? { schema: '"int"' } : undefined))
  const keyed = Array.from({ length: 200 }, (_, at) => recordOf(null, { key: framed(at + 2, hex('')) }))
  assert.equal((await decode(...keyed, recordOf(framed(1, hex('02'))))).at(-1), '1')
  assert.equal(requests.length, 21)
})

test('circular references end, and endless ones are refused', async (t) => {
  const referring = (name: string) => ({
    subject: 's',
    id: 1,
    version: 1,
    schema: '{}',
    references: [{ name, subject: 'a/b', version: 1 }],
  })
  const { registry, requests } = setUp(t, () => referring('same'))
  assert.deepEqual((await registry.client.schema(1, 't-value')).references, [{ name: 'same', schema: '{}' }])
  assert.equal(requests[1]?.url, 'http://a.test/subjects/a%2Fb/versions/1?deleted=true')
  let count = 0
  await assert.rejects(setUp(t, () => referring(String(count++))).registry.client.schema(1, 't-value'), /more than 2000 references/)
})

test('an OAuth token is requested once and sent with every request', async (t) => {
  const options = {
    'bearer.auth.issuer.endpoint.url': 'https://id.test/token',
    'bearer.auth.client.id': 'id',
    'bearer.auth.client.secret': 's',
    'bearer.auth.logical.cluster': 'sr',
  }
  const { registry, requests } = setUp(t, (path) => (path === '/token' ? { access_token: 'abc' } : { schema: '"int"' }), options)
  for (const id of [1, 2]) await registry.client.schema(id, 't-value')
  const headers = { authorization: 'Bearer abc', 'target-sr-cluster': 'sr' }
  assert.deepEqual(
    requests.map((it) => it.headers),
    [undefined, headers, headers],
  )
})

test('a pattern that does not finish fails its record, and the next record gets a new thread', async (t) => {
  const { registry, clock } = setUp(t, () => ({ id: 7, version: 1, schemaType: 'JSON', schema: '{"pattern":"^(a+)+$"}' }))
  const encodings = [{ ...(await registry.client.subject('s')), name: 'value', message: undefined } as const]
  const headers = [{ key: schemaIdHeaders.value, value: hex('0000000001') }]
  const encode = async (text: string) => (await registry.encode([recordOf(Buffer.from(`"${text}"`), { headers })], encodings).next()).value
  await encode('a')
  const refused = assert.rejects(encode(`${'a'.repeat(80)}!`), /took more than 5000 ms/)
  await setImmediate()
  await clock.advance(taskTimeoutMs)
  await refused
  assert.deepEqual(await encode('aa'), recordOf(framed(7, Buffer.from('"aa"'))))
})

test('Protobuf without message indexes is read as the first message', async (t) => {
  const { decode } = setUp(t, () => ({ schemaType: 'PROTOBUF', schema: 'message M { repeated int32 n = 1; }' }))
  // The second payload also parses as four indexes.
  const records = ['0801', '080208020802', '', '000801', '02020801'].map((it) => recordOf(framed(1, hex(it))))
  assert.deepEqual(await decode(...records), [
    '{"n":[1]}',
    '{"n":[2,2,2]}',
    '{"n":[]}',
    '{"n":[1]}',
    'the schema has no message at the indexes [1]',
  ])
})

test('transient failures are retried three times, after the delay that the server asks for', async (t) => {
  const { registry, requests, statuses, clock } = setUp(t, () => ({ schema: '"int"' }))
  const countAfter = async (...delays: number[]): Promise<number> => {
    for (const ms of [...delays, 0]) await setImmediate().then(() => clock.advance(ms))
    return requests.length
  }
  statuses.push(429, 500, 503)
  const found = registry.client.schema(1, 't-value')
  assert.equal(await countAfter(1_999), 1)
  assert.equal(await countAfter(1, 2_000, 2_000), 4)
  assert.equal((await found).schema, '"int"')
  statuses.push(408, 502, 504, 429)
  const failed = assert.rejects(registry.client.schema(1, 't-value'), /unavailable: HTTP status 429/)
  assert.equal(await countAfter(2_000, 2_000, 2_000, 2_000), 8)
  await failed
})

test('a route that the registry does not implement is not an outage', async (t) => {
  const { registry, statuses } = setUp(t, () => ({ schema: '"int"' }))
  statuses.push(501)
  await assert.rejects(registry.client.setting('mode', null), { kind: 'unusable' })
  assert.equal((await registry.client.schema(1, 't-value')).schema, '"int"')
})
