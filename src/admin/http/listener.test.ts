import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import test, { type TestContext } from 'node:test'
import { parseServerConfig } from '../../config/parse-server-config.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MetricsAccess } from './access/metrics-access.ts'
import { type HttpLimits, httpLimits, HttpListener } from './listener.ts'
import { routes, type ServedNode } from './routes.ts'

const node: ServedNode = {
  scrape: ({ families = [], withholdsNames }) => {
    if (withholdsNames === true) return Promise.resolve('totals 1\n')
    if (families.includes('slow')) return new Promise(() => {})
    if (families.includes('bug')) return Promise.reject(new TypeError('secret detail'))
    return families.length > 0 ? Promise.reject(new RangeError('Unknown family.')) : Promise.resolve('up 1\n')
  },
  check: (check) => Promise.resolve(check === 'live' ? [] : [{ code: 'starting', message: 'Starting.' }]),
}

type Strings = Record<string, string>

function configOf(properties: Strings) {
  const all = {
    'process.roles': 'broker,controller',
    'node.id': '1',
    'controller.quorum.voters': '1@voter.example:9093',
    'controller.listener.names': 'CONTROLLER',
    listeners: 'PLAINTEXT://kafka.example:9092,CONTROLLER://:9093',
    'odradek.console.allowed.hosts': 'X',
    ...properties,
  }
  return parseServerConfig(Object.entries(all).map(([name, value]) => ({ name, value, line: 0 })))
}

async function setUp(t: TestContext, limits: Partial<HttpLimits> = {}, properties: Strings = {}) {
  const events: string[] = []
  const log = { write: (_: string, event: string) => void events.push(event) }
  const parsed = configOf({ 'odradek.http.public.hosts': 'Console.example', ...properties })
  assert.ok('config' in parsed, JSON.stringify(parsed))
  const { config } = parsed
  const unused = (): never => assert.fail('the test opens no Kafka connection')
  const ports = { clock: new ManualClock(), entropy: { uint32: unused, uuid: unused }, network: { dial: unused, listen: unused }, log }
  const app = routes(node, log, config.console.publicHosts, new MetricsAccess({ ports, config, broker: () => null }))
  const listener = new HttpListener({ log, connectionBudget: { add: () => {} } }, app.fetch, { ...httpLimits, ...limits })
  const port = await listener.listen({ host: '127.0.0.1', port: 0 })
  t.after(() => listener.close())
  const open = async (text: string): Promise<{ socket: Socket; received: Promise<string> }> => {
    const socket = connect(port, '127.0.0.1').on('error', () => {})
    let received = ''
    socket.on('data', (chunk) => (received += String(chunk)))
    await once(socket, 'connect')
    socket.write(text)
    return { socket, received: new Promise((resolve) => socket.once('close', () => resolve(received))) }
  }
  const send = async (line: string, headers = '', host = 'x'): Promise<string> =>
    (await open(`${line} HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n${headers}\r\n`)).received
  return { open, send, events }
}

test('each route responds with its status and type', async (t) => {
  const { send, events } = await setUp(t)
  assert.match(await send('GET /health/live'), /^HTTP\/1.1 200.*application\/json.*{"status":"ok","reasons":\[]}$/s)
  assert.match(await send('GET /health/in-sync'), /^HTTP\/1.1 503.*"reasons":\[{"code":"starting"/s)
  assert.match(await send('HEAD /health/ready'), /^HTTP\/1.1 503.*\r\n\r\n$/s)
  assert.match(await send('GET /metrics'), /^HTTP\/1.1 200.*text\/plain; version=0.0.4.*up 1\n$/s)
  assert.match(await send('GET /metrics/detailed?family=x'), /^HTTP\/1.1 400.*Unknown family/s)
  assert.match(await send('POST /metrics'), /^HTTP\/1.1 405.*GET, HEAD/s)
  assert.match(await send('GET /'), /^HTTP\/1.1 404.*\/health\/quorum/s)
  assert.deepEqual(events, [])
  assert.match(await send('GET /metrics/detailed?family=bug'), /^HTTP\/1.1 500(?!.*secret)/s)
  assert.deepEqual(events, ['request-failed'])
})

test('a public host name gets no metrics, and health checks without reasons', async (t) => {
  const { send } = await setUp(t)
  for (const [headers, host] of [
    ['', 'console.example'],
    ['', 'CONSOLE.example.:443'],
    ['X-Forwarded-Host: other, console.example:8443\r\n', '10.0.0.1:9644'],
    // As nginx forwards `GET http://console.example/metrics` with another Host.
    ['X-Forwarded-Host: other\r\n', 'other'],
  ]) {
    for (const path of ['/metrics', '/metrics/detailed', '/%6detrics'])
      assert.match(await send(`GET ${path}`, headers, host), /^HTTP\/1.1 404.*public host name/s)
    assert.match(await send('GET /health/ready', headers, host), /^HTTP\/1.1 503.*{"status":"failing","reasons":\[]}$/s)
    assert.match(await send('GET /health/live', headers, host), /^HTTP\/1.1 200/)
  }
  const ofMesh = 'X-Forwarded-For: 10.0.0.2\r\nX-Forwarded-Proto: http\r\n'
  assert.match(await send('GET /metrics', ofMesh, '[::1]:9644'), /^HTTP\/1.1 200.*up 1\n$/s)
})

test('without public host names, a proxy gets the metrics', async (t) => {
  const { send } = await setUp(t, {}, { 'odradek.http.public.hosts': '' })
  assert.match(await send('GET /metrics', 'X-Forwarded-Host: console.example\r\n'), /up 1\n$/)
})

test('a foreign host name gets no metrics, and health checks without reasons', async (t) => {
  const { send, events } = await setUp(t)
  for (const host of ['localhost:9644', '192.0.2.7', '[::1]:9644', 'KAFKA.example.', 'voter.example', 'x'])
    assert.match(await send('GET /metrics', '', host), /^HTTP\/1.1 200.*up 1\n$/s, host)
  for (const path of ['/metrics', '/metrics/detailed'])
    for (const headers of ['', basic('made-up')])
      assert.match(await send(`GET ${path}`, headers, 'page.example'), /^HTTP\/1.1 403.*odradek.console.allowed.hosts/s)
  assert.deepEqual(events, ['http-host-refused'])
  assert.match(await send('GET /health/live', '', 'page.example'), /^HTTP\/1.1 200/)
  assert.match(await send('GET /health/ready', '', 'page.example'), /^HTTP\/1.1 503.*{"status":"failing","reasons":\[]}$/s)
})

const basic = (password: string): string => `Authorization: Basic ${btoa(`prometheus:${password}`)}\r\n`
const authorizer = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS' }
const passwords = { 'odradek.metrics.password.sha256': `${hash('sha256', 'old')},${hash('sha256', 'new').toUpperCase()}` }

test('a secured node withholds names without the metrics password, which needs neither a broker nor SASL', async (t) => {
  assert.match(await (await setUp(t, {}, authorizer)).send('GET /metrics'), /^HTTP\/1.1 200.*totals 1\n$/s)
  const { send } = await setUp(t, {}, { ...authorizer, ...passwords })
  for (const path of ['/metrics', '/metrics/detailed']) {
    assert.match(await send(`GET ${path}`), /^HTTP\/1.1 200.*totals 1\n$/s)
    for (const password of ['old', 'new']) assert.match(await send(`GET ${path}`, basic(password), 'any.example'), /up 1\n$/)
    for (const headers of [basic('wrong'), basic(hash('sha256', 'old')), basic(''), 'Authorization: Digest a\r\n'])
      assert.match(await send(`GET ${path}`, headers), /^HTTP\/1.1 401/)
  }
  assert.match(await send('GET /metrics', basic('new'), 'console.example'), /^HTTP\/1.1 404/)
})

test('a Kafka user that the node cannot check counts as no login', async (t) => {
  const starting = {
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    listeners: 'PLAINTEXT://kafka.example:9092,CLIENT://kafka.example:9094,CONTROLLER://:9093',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'listener.name.client.scram-sha-256.sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  }
  const controller = { ...authorizer, 'process.roles': 'controller', listeners: 'CONTROLLER://:9093' }
  for (const properties of [starting, controller]) {
    const { send } = await setUp(t, {}, properties)
    assert.match(await send('GET /metrics', basic('secret'), 'voter.example'), /^HTTP\/1.1 200.*totals 1\n$/s)
    assert.match(await send('GET /metrics', basic('secret'), 'page.example'), /^HTTP\/1.1 403/)
  }
})

test('a password in place of its digest is refused, and not repeated', () => {
  const result = JSON.stringify(configOf({ 'odradek.metrics.password.sha256': 'hunter2' }))
  assert.match(result, /must list SHA-256 digests/)
  assert.doesNotMatch(result, /hunter2/)
})

test('malformed and oversized requests are rejected', async (t) => {
  const { send, open } = await setUp(t, { headerBytesMax: 1_024 })
  assert.match(await send('GET /health/live', `X: ${'x'.repeat(2_000)}\r\n`), /^HTTP\/1.1 431/)
  assert.match(await (await open('\0\0\0\u0012\0\u0012')).received, /^HTTP\/1.1 400/)
  assert.match(await send('GET /health/live'), /^HTTP\/1.1 200/)
})

test('a request that never ends is closed', async (t) => {
  const { open } = await setUp(t, { requestTimeoutMs: 40 })
  assert.match(await (await open('GET /health/live HTTP/1.1\r\n')).received, /^HTTP\/1.1 408/)
})

test('at the connection limit, a probe replaces the oldest connection', async (t) => {
  const { open, send } = await setUp(t, { connectionsMax: 2 })
  const [oldest, other] = [await open('GET /'), await open('GET /')]
  assert.match(await send('GET /health/live'), /^HTTP\/1.1 200/)
  assert.equal(await oldest.received, '')
  assert.equal(other.socket.destroyed, false)
})

test('a connection with too many pipelined requests is closed', async (t) => {
  const { open } = await setUp(t)
  const request = 'GET /metrics/detailed?family=slow HTTP/1.1\r\nHost: x\r\n\r\n'
  assert.equal(await (await open(request.repeat(httpLimits.pendingRequestsMax + 1))).received, '')
})
