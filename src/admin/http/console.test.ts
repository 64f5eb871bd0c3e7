import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import * as v from 'valibot'
import { brokerError } from '../../network/client/admin-error.ts'
import { parseServerConfig } from '../../config/parse-server-config.ts'
import { ClusterImage } from '../../metadata/image.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import type { ConsoleNode, RequestContext } from './api/context.ts'
import { servedRoutes } from './api/dev.ts'
import { eventsRoute } from './api/events.ts'
import { change, integerParam, route, type Route, streamRoute, streamsMax } from './api/route.ts'
import { apiRoutes } from './api/routes.ts'
import { createConsole } from './console.ts'
import { HttpListener, httpLimits } from './listener.ts'
import { loadConsole } from './load-console.ts'

/** A console over a broker that has only empty metadata. */
async function setUp(t: TestContext, routes: readonly Route[], { roles = 'broker,controller', connectionsMax = 64 } = {}) {
  const properties = {
    'process.roles': roles,
    'node.id': '1',
    'controller.quorum.voters': '1@127.0.0.1:2',
    'controller.listener.names': 'CONTROLLER',
    listeners: `${roles === 'controller' ? '' : 'PLAINTEXT://127.0.0.1:1,'}CONTROLLER://127.0.0.1:2`,
  }
  const parsed = parseServerConfig(Object.entries(properties).map(([name, value]) => ({ name, value, line: 0 })))
  assert.ok('config' in parsed, JSON.stringify(parsed))
  const clock = new ManualClock()
  const lines: string[] = []
  const log = { write: (_level: string, _event: string, message: string) => void lines.push(message) }
  const listeners = new Set<() => void>()
  const broker = {
    metadata: { image: new ClusterImage(), offset: 0 },
    security: { authorizer: null, sasl: parsed.config.sasl },
    hasSession: true,
    traffic: () => ({ broker: { bytesIn: 0, bytesOut: 0, recordsIn: 0, recordsOut: 0 } }),
    onMetadataChange(listener: () => void) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
  }
  const stopper = new AbortController()
  const node = { config: parsed.config, ports: { clock, log }, broker, supervisor: null, stopped: stopper.signal } as unknown as ConsoleNode

  const directory = mkdtempSync(join(tmpdir(), 'odradek-console-'))
  t.after(() => rmSync(directory, { recursive: true }))
  mkdirSync(join(directory, 'assets'))
  writeFileSync(join(directory, 'index.html'), '<p>page</p>')
  writeFileSync(join(directory, 'assets', 'main-1.js'), 'main()')
  writeFileSync(join(directory, 'assets', 'index-Ab_3-xYz.js'), 'index()')

  const app = createConsole(node, { routes, directory })
  const listener = new HttpListener({ log, connectionBudget: { add: () => {} } }, app.fetch, { ...httpLimits, connectionsMax })
  const port = await listener.listen({ host: '127.0.0.1', port: 0 })
  t.after(() => listener.close())
  const request = (path: string, init?: RequestInit) => fetch(`http://127.0.0.1:${port}${path}`, init)
  const call = async (method: string, path: string, body?: string): Promise<[number, Record<string, unknown>]> => {
    const response = await request(`/api/v1${path}`, { method, body: body ?? null, headers: { 'Content-Type': 'application/json' } })
    return [response.status, v.parse(v.record(v.string(), v.unknown()), await response.json())]
  }
  return { clock, lines, broker, listeners, stopper, port, request, call }
}

/** Returns a function that reads until the text has arrived. */
function readerOf({ body }: Response): (expected: string) => Promise<void> {
  assert.ok(body !== null)
  const reader = body.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  return async (expected) => {
    while (!text.includes(expected)) text += (await reader.read()).value ?? assert.fail('the stream ended')
  }
}

const resize = change({
  id: 'resize',
  method: 'PUT',
  path: '/things/{name}',
  summary: 'Resize a thing',
  params: v.object({ name: v.string() }),
  query: v.object({ step: v.optional(integerParam(1, 9)) }),
  body: v.object({ size: v.number() }),
  bodyBytesMax: 100,
  impact: v.object({ command: v.string() }),
  response: v.object({ name: v.string(), size: v.number() }),
  preview: (_context, { params }) => ({ command: params.name }),
  apply: (_context, { params, query, body }) => Promise.resolve({ name: params.name, size: body.size * (query.step ?? 1) }),
})

test('a change is previewed with dryRun, and otherwise applied and logged', async (t) => {
  const { call, lines } = await setUp(t, [resize])
  assert.deepEqual(await call('PUT', '/things/a%2Fb?dryRun=true', '{"size":2}'), [200, { command: 'a/b' }])
  assert.equal(lines.length, 0)
  assert.deepEqual(await call('PUT', '/things/a%2Fb?step=3', '{"size":2}'), [200, { name: 'a/b', size: 6 }])
  assert.match(lines.join(), /PUT \/api\/v1\/things\/a%2Fb/)
})

test('bad input is refused with a message that names the field', async (t) => {
  const { call } = await setUp(t, [resize])
  const valid = '{"size":1}'
  const cases = [
    ['PUT', '/things/a?dryrun=true', valid, 400, /Unknown query parameter 'dryrun'/],
    ['PUT', '/things/a?dryRun=1', valid, 400, /dryRun/],
    ['PUT', '/things/a?step=10', valid, 400, /'step' in the query/],
    ['PUT', '/things/a?step=1&step=2', valid, 400, /'step' in the query/],
    ['PUT', '/things/a', '{}', 400, /'size' in the body. A value is required/],
    ['PUT', '/things/a', '{', 400, /not valid JSON/],
    ['PUT', '/things/a', valid.padEnd(101), 413, /100 bytes/],
    ['POST', '/things/a', valid, 405, /Use PUT/],
    ['PUT', '/others', valid, 404, /openapi.json/],
  ] as const
  for (const [method, path, body, expected, pattern] of cases) {
    const [status, { message }] = await call(method, path, body)
    assert.equal(status, expected, `${path} ${body}`)
    assert.match(String(message), pattern)
  }
})

test("errors carry Kafka's name, and an unexpected one is only logged", async (t) => {
  const failing = (path: string, error: Error) =>
    route({ id: path, method: 'GET', path, summary: '', response: v.null(), handle: () => Promise.reject(error) })
  const denied = brokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'describe topic a')
  const { call, lines } = await setUp(t, [failing('/denied', denied), failing('/bug', new TypeError('detail'))])
  assert.deepEqual(await call('GET', '/denied'), [403, { code: 'TOPIC_AUTHORIZATION_FAILED', message: denied.message }])
  const [status, { message }] = await call('GET', '/bug')
  assert.equal(status, 500)
  assert.doesNotMatch(String(message), /detail/)
  assert.match(lines.join(), /TypeError: detail/)
})

test('status 401 has a challenge, also if a broker refuses the login', async (t) => {
  const handle = () => Promise.reject(brokerError(ErrorCode.SASL_AUTHENTICATION_FAILED, 'log in'))
  const { request } = await setUp(t, [route({ id: 'a', method: 'GET', path: '/a', summary: '', response: v.null(), handle })])
  const { status, headers } = await request('/api/v1/a')
  assert.deepEqual([status, headers.get('WWW-Authenticate')], [401, 'Bearer realm="odradek"'])
})

test('the OpenAPI document has one operation for each route, with its path parameters', async (t) => {
  const { call } = await setUp(t, apiRoutes)
  const operation = v.object({ operationId: v.string(), parameters: v.array(v.object({ name: v.string(), in: v.string() })) })
  const [, document] = await call('GET', '/openapi.json')
  const paths = v.parse(v.record(v.string(), v.record(v.string(), operation)), document['paths'])
  assert.equal(new Set(apiRoutes.map((it) => it.id)).size, apiRoutes.length)
  for (const { id, method, path, impact } of servedRoutes(apiRoutes, { supervisor: null })) {
    const { operationId, parameters = [] } = paths[path]?.[method.toLowerCase()] ?? {}
    assert.equal(operationId, id)
    const declared = parameters.filter((it) => it.in === 'path').map((it) => `{${it.name}}`)
    assert.deepEqual(declared.sort(), [...(path.match(/\{\w+\}/g) ?? [])].sort(), id)
    const hasDryRun = parameters.some((it) => it.name === 'dryRun')
    assert.equal(hasDryRun, impact !== undefined, id)
  }
})

test('every view gets the page, and assets are compressed and cached', async (t) => {
  const { request } = await setUp(t, [])
  for (const path of ['/', '/topics/a.js', '/groups/a%2Fb']) assert.equal(await (await request(path)).text(), '<p>page</p>')
  const { headers } = await request('/')
  assert.equal(headers.get('Cache-Control'), 'no-cache')
  assert.equal((await request('/', { headers: { 'If-None-Match': headers.get('ETag') ?? '' } })).status, 304)
  const script = await request('/assets/main-1.js')
  assert.deepEqual([await script.text(), script.headers.get('Content-Encoding')], ['main()', 'gzip'])
  assert.match(script.headers.get('Cache-Control') ?? '', /immutable/)
  const plain = await request('/assets/main-1.js', { headers: { 'Accept-Encoding': 'gzip;q=0' } })
  assert.equal(plain.headers.get('Content-Encoding'), null)
  for (const path of ['/assets/main-0.js', '/assets/..%2Findex.html', '/unknown']) assert.equal((await request(path)).status, 404)
})

test("the page of another release gets this release's script, which is not cached for good", async (t) => {
  const { request } = await setUp(t, [])
  const script = await request('/assets/index-12345678.js')
  assert.deepEqual([await script.text(), script.headers.get('Cache-Control')], ['index()', 'no-cache'])
})

test('loading the console yields to timers between its parts', async () => {
  let pauses = 0
  const after = (_delayMs: number, run: () => void) => {
    pauses += 1
    setImmediate(run)
  }
  await loadConsole({
    config: { processRoles: [] },
    ports: { clock: { mono: () => 0, after } },
    supervisor: null,
  } as unknown as ConsoleNode)
  assert.ok(pauses >= 10, `${pauses} pauses`)
})

test('a controller without a broker says where the console is', async (t) => {
  const { request, call } = await setUp(t, apiRoutes, { roles: 'controller' })
  assert.match(await (await request('/')).text(), /Open the console on a broker/)
  assert.equal((await call('GET', '/cluster'))[1]['code'], 'NOT_A_BROKER')
})

test('a change of the metadata is reported, and no timer or subscription outlasts the last stream', async (t) => {
  const { request, clock, broker, listeners } = await setUp(t, [eventsRoute])
  const left = new AbortController()
  const readUntil = readerOf(await request('/api/v1/events', { signal: left.signal }))
  await readUntil('{"offset":0}')
  await clock.advance(1000)
  await readUntil('event: throughput')
  broker.metadata.offset = 7
  for (const listener of listeners) listener()
  await readUntil('{"offset":7}')
  left.abort()
  while (listeners.size > 0) await new Promise((resolve) => setTimeout(resolve, 5))
  const { events } = clock
  await clock.advance(3_600_000)
  assert.equal(clock.events, events)
})

function streamOf(open: (context: RequestContext, send: (text: string) => Promise<void>) => Promise<unknown>): Route {
  return streamRoute({
    id: 'stream',
    path: '/stream',
    summary: '',
    events: { text: v.string() },
    open: async (context, _input, stream) => {
      await open(context, (text) => stream.send('text', text))
    },
  })
}

test('a client that reads nothing stops its sender, and its AdminClient closes when it leaves', async (t) => {
  let sentBytes = 0
  const contexts: RequestContext[] = []
  const text = 'x'.repeat(256 * 1024)
  const bytesMax = 128 * 1024 * 1024
  const flood = streamOf(async (context, send) => {
    contexts.push(context)
    for (; !context.signal.aborted && sentBytes < bytesMax; sentBytes += text.length) await send(text)
  })
  const { port } = await setUp(t, [flood])
  const socket = connect(port, '127.0.0.1').pause()
  socket.write('GET /api/v1/stream HTTP/1.1\r\nHost: localhost\r\n\r\n')
  for (let seen = 0; ; seen = sentBytes) {
    await new Promise((resolve) => setTimeout(resolve, 30))
    if (seen > 0 && seen === sentBytes) break
  }
  assert.ok(sentBytes < bytesMax, 'only the buffers of the socket fill')
  const [context] = contexts
  assert.ok(context !== undefined)
  socket.destroy()
  await once(context.signal, 'abort')
  await assert.rejects(context.admin.sleep(1), { code: 'CANCELLED' })
})

test('streams are limited, outlast idle connections, and end when the node stops', async (t) => {
  const waiting = streamOf((context, send) => Promise.all([send('open'), once(context.signal, 'abort')]))
  const { request, call, stopper, port } = await setUp(t, [waiting], { connectionsMax: streamsMax + 2 })
  const streams = await Promise.all(Array.from({ length: streamsMax }, () => request('/api/v1/stream')))
  assert.equal((await call('GET', '/stream'))[0], 429)
  const idle = Array.from({ length: 4 }, () => connect(port, '127.0.0.1').resume())
  await Promise.any(idle.map((it) => once(it, 'close')))
  stopper.abort()
  for (const stream of streams) assert.equal(await stream.text(), 'event: text\ndata: "open"\n\n')
})
