import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AdminError } from '../../../network/client/admin-error.ts'
import { consoleListenerOf } from '../../../config/console-configs.ts'
import { parseServerConfig } from '../../../config/parse-server-config.ts'
import type { ServerConfig } from '../../../config/server-config.ts'
import { userPrincipal } from '../../../network/security/principal.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { ConsoleAccess } from './console-access.ts'
import { retryHeader, type SessionView } from './session-view.ts'
import { Sessions, sessionsMax, sessionsPerUserMax } from './sessions.ts'

type Strings = Record<string, string>

const local = { remoteAddress: '127.0.0.1' }
const remote = { remoteAddress: '192.0.2.7' }
const authorizer = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS' }
const keystore = { 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': '/keystore.pem' }

/** A node with an open inter-broker listener, and a client listener with this protocol. */
function configOf(protocol: string, properties: Strings = {}): ServerConfig {
  const all = {
    'process.roles': 'broker,controller',
    'node.id': '1',
    'controller.quorum.voters': '1@127.0.0.1:9093',
    'controller.listener.names': 'CONTROLLER',
    listeners: 'INTERNAL://127.0.0.1:9091,CLIENT://kafka.example:9092,CONTROLLER://127.0.0.1:9093',
    'listener.security.protocol.map': `INTERNAL:PLAINTEXT,CLIENT:${protocol},CONTROLLER:PLAINTEXT`,
    'inter.broker.listener.name': 'INTERNAL',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'listener.name.client.scram-sha-256.sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
    ...properties,
  }
  const parsed = parseServerConfig(Object.entries(all).map(([name, value]) => ({ name, value, line: 0 })))
  assert.ok('config' in parsed, JSON.stringify(parsed))
  return parsed.config
}

function setUp(protocol = 'PLAINTEXT', properties: Strings = {}) {
  const lines: string[] = []
  const unused = (): never => assert.fail('the test opens no connection')
  const ports = {
    clock: new ManualClock(),
    entropy: { uint32: unused, uuid: unused },
    network: { dial: unused, listen: unused },
    log: { write: (_level: string, _event: string, message: string) => void lines.push(message) },
  }
  const access = new ConsoleAccess({ ports, config: configOf(protocol, properties), broker: () => null })
  const view = async (socket: object, headers: Strings = {}): Promise<string> =>
    (await access.session('describe', request(headers), socket)).text()
  return { access, lines, view }
}

function request(headers: Strings = {}, method = 'GET', path = '/api/v1/topics'): Request {
  return new Request(`http://localhost:9644${path}`, { method, headers: { host: 'localhost:9644', ...headers } })
}

test('serves IP addresses and its own names, and refuses a rebound name', () => {
  const { access } = setUp('PLAINTEXT', { 'odradek.console.allowed.hosts': 'Console.example' })
  for (const host of ['localhost', 'LOCALHOST.:1', '127.0.0.1:9644', '[::1]:9644', '192.0.2.1', 'kafka.example:9644', 'console.example'])
    access.screen(request({ host }), local)
  for (const host of ['other.example', 'localhost.other.example', '127.0.0.1.other.example', 'a@localhost', ''])
    assert.throws(() => access.screen(request({ host }), local), { status: 403 }, host)
})

test('refuses API calls from other origins, and allows links to pages', () => {
  const { access } = setUp()
  access.screen(request({ origin: 'http://localhost:9644', 'sec-fetch-site': 'same-origin' }), local)
  access.screen(request({ 'sec-fetch-site': 'cross-site' }, 'GET', '/topics'), local)
  for (const origin of ['http://localhost:9645', 'http://other.example', 'null'])
    assert.throws(() => access.screen(request({ origin }), local), { status: 403 }, origin)
  assert.throws(() => access.screen(request({ 'sec-fetch-site': 'same-site' }), local), { status: 403 })
  assert.throws(() => access.screen(request({ 'sec-fetch-site': 'same-site' }, 'GET', '/%61pi/v1/topics'), local), { status: 403 })
})

test('takes changes only as JSON', () => {
  const { access } = setUp()
  access.screen(request({ 'content-type': 'application/json; charset=utf-8' }, 'POST'), local)
  for (const type of ['', 'text/plain', 'text/plain; application/json', 'application/x-www-form-urlencoded'])
    assert.throws(() => access.screen(request({ 'content-type': type }, 'DELETE'), local), { status: 415 }, type)
})

test('without SASL, admits only loopback sockets that no proxy uses', async () => {
  const { access, view } = setUp()
  for (const remoteAddress of ['127.0.0.1', '::1', '::ffff:127.0.0.1']) assert.match(await view({ remoteAddress }), /"open"/)
  for (const socket of [remote, { remoteAddress: '::ffff:192.0.2.7' }, {}])
    await assert.rejects(access.admit(request(), socket), /allow.remote.anonymous/)
  for (const socket of [local, remote])
    await assert.rejects(access.admit(request({ 'x-forwarded-for': '127.0.0.1' }), socket), { status: 403 })
  assert.match(await setUp('PLAINTEXT', { 'odradek.console.allow.remote.anonymous': 'true' }).view(remote), /"open"/)
})

test('admits nobody if clients are restricted without a usable SASL listener', async () => {
  const cases: [string, Strings][] = [
    ['PLAINTEXT', authorizer],
    ['SSL', { ...keystore, 'ssl.client.auth': 'required' }],
    ['SASL_SSL', { ...keystore, 'listener.name.client.ssl.client.auth': 'required' }],
    ['SASL_PLAINTEXT', { 'odradek.console.listener.name': 'internal' }],
  ]
  for (const [protocol, properties] of cases) {
    const { access, view } = setUp(protocol, { ...properties, 'odradek.console.allow.remote.anonymous': 'true' })
    await assert.rejects(access.admit(request(), local), { status: 403 })
    assert.match(await view(local), /"refused".*listener/)
  }
})

test('with SASL, avoids the open inter-broker listener and asks local clients to log in too', async () => {
  const listener = consoleListenerOf(configOf('SASL_PLAINTEXT'))
  assert.equal('value' in listener && listener.value.name, 'CLIENT')
  await assert.rejects(setUp('SASL_PLAINTEXT').access.admit(request(), local), { status: 401 })
})

test('takes a remote login only over HTTPS, unless a setting allows plain HTTP', async () => {
  const { access, view } = setUp('SASL_PLAINTEXT')
  await assert.rejects(access.session('log-in', request({}, 'POST'), remote), /plain HTTP/)
  await assert.rejects(access.admit(request({ authorization: 'Basic YTpi', 'x-forwarded-proto': 'https' }), local), /plain HTTP/)
  assert.match(await view({ ...remote, encrypted: true }), /login-required/)
  assert.match(await setUp('SASL_PLAINTEXT', { 'odradek.console.allow.plaintext.login': 'true' }).view(remote), /login-required/)
})

test('the setting for remote anonymous clients opens nothing on a broker with SASL', async () => {
  const { access } = setUp('SASL_PLAINTEXT', { 'odradek.console.allow.remote.anonymous': 'true' })
  await assert.rejects(access.admit(request(), remote), { status: 403 })
  await assert.rejects(access.admit(request(), { ...remote, encrypted: true }), { status: 401 })
})

test("a login whose connection breaks is the client's error", async () => {
  const body = new ReadableStream({ pull: (stream) => stream.error(new Error('aborted')) })
  const login = new Request(request(), { method: 'POST', body, duplex: 'half' })
  await assert.rejects(setUp('SASL_PLAINTEXT').access.session('log-in', login, local), { status: 400 })
})

test('logs one line for each change, without the text of its error', async () => {
  const caller = { principal: userPrincipal('a\nb'), address: '192.0.2.7' }
  const { access, lines } = setUp()
  await access.changes.run(
    caller,
    () => 'DELETE /x\n',
    () => {},
  )
  await assert.rejects(
    access.changes.run(
      caller,
      () => 'PATCH /y',
      () => Promise.reject(new AdminError('INVALID_CONFIG', 'a secret')),
    ),
  )
  const readOnly = setUp('PLAINTEXT', { 'odradek.console.read.only': 'true' })
  await assert.rejects(
    readOnly.access.changes.run(
      caller,
      () => 'POST /z',
      () => assert.fail(),
    ),
    { code: 'READ_ONLY' },
  )
  const outcomes = ['DELETE /x\\u000A: OK', 'PATCH /y: INVALID_CONFIG', 'POST /z: READ_ONLY']
  assert.deepEqual(
    [...lines, ...readOnly.lines],
    outcomes.map((it) => `Console change by user "a\\nb" from 192.0.2.7: ${it}`),
  )
})

test('a session ends when it is idle, and at its maximum age', () => {
  let now = 0
  const sessions = new Sessions({ mono: () => now }, { sessionIdleMs: 10, sessionMaxMs: 25 })
  const idle = sessions.start('idle', { user: 'a' })
  sessions.start('busy', { user: 'a' })
  for (now of [9, 18, 24]) assert.ok(sessions.use('busy'))
  assert.ok(idle.ended.aborted)
  now = 25
  assert.equal(sessions.use('busy'), undefined)
})

test('sessions are bounded, and repeated logins evict only those of the same user', () => {
  const sessions = new Sessions({ mono: () => 0 }, { sessionIdleMs: 10, sessionMaxMs: 25 })
  const other = sessions.start('other', { user: 'b' })
  const own = Array.from({ length: 100 }, (_, index) => sessions.start(`a${index}`, { user: 'a' }))
  assert.equal(own.filter((it) => !it.ended.aborted).length, sessionsPerUserMax)
  assert.ok(!other.ended.aborted)
  const many = Array.from({ length: sessionsMax }, (_, index) => sessions.start(`u${index}`, { user: `u${index}` }))
  assert.equal([other, ...own, ...many].filter((it) => !it.ended.aborted).length, sessionsMax)
})

const storedCookie = `odradek_session_9644=s-${'a'.repeat(32)}-7-${'b'.repeat(64)}`
const cookieOfBroker = (id: number): string => `odradek_session_9644=b-${id}-${'b'.repeat(64)}`

test('a broker that cannot decide on a cookie sends only a retrying client elsewhere, and clears no cookie', async () => {
  const { access } = setUp('SASL_PLAINTEXT')
  const cases = [
    { cookie: storedCookie, status: 503, reason: /metadata is not up to date/ },
    { cookie: cookieOfBroker(2), status: 401, reason: /only on broker 2/ },
  ]
  for (const { cookie, status, reason } of cases) {
    // A proxy's own Authorization header changes nothing.
    const retried = request({ cookie, [retryHeader]: '1', 'sec-fetch-site': 'same-origin', authorization: 'Negotiate x' })
    const tryOther = { status: 409, code: 'TRY_OTHER_BROKER' }
    await assert.rejects(access.admit(retried, local), tryOther)
    for (const action of ['describe', 'log-out'] as const) await assert.rejects(access.session(action, retried, local), tryOther)

    await assert.rejects(access.admit(request({ cookie }), local), { status, message: reason })
    const described = await access.session('describe', request({ cookie }), local)
    assert.equal(described.headers.get('set-cookie'), null)
    assert.match(((await described.json()) as SessionView).reason ?? '', reason)
    const ended = await access.session('log-out', request({ cookie }, 'DELETE'), local)
    assert.match(ended.headers.get('set-cookie') ?? '', /Max-Age=0/)
    assert.equal(((await ended.json()) as SessionView).logout, 'pending')
  }
})

test('a malformed cookie, or that of a fallback that this broker has forgotten, is no login', async () => {
  const { access } = setUp('SASL_PLAINTEXT')
  const ofRelease070 = `odradek_session_9644=${'A'.repeat(43)}`
  for (const cookie of [ofRelease070, storedCookie.slice(0, -1), storedCookie.replace('-7-', `-${'9'.repeat(16)}-`), cookieOfBroker(1)])
    await assert.rejects(access.admit(request({ cookie, [retryHeader]: '1' }), local), { status: 401 }, cookie)
})
