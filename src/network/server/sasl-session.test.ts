import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { readResponse, writeRequest } from '../../protocol/frames.ts'
import type { Draft, Schema } from '../../protocol/schema.ts'
import type { ServerStep } from '../security/sasl/mechanism.ts'
import { plainServerExchange } from '../security/sasl/plain.ts'
import { deferred, listOffsets, produce, type TestClient, World } from '../../sim/wire/listener-world.ts'
import { unauthenticatedMax } from './admission.ts'
import type { Handlers } from './handlers.ts'
import { MemoryBudget } from './memory-budget.ts'
import { saslHandlers, type SaslListener } from './sasl-listener.ts'
import { loginMsMax } from './sasl-session.ts'
import type { ServeOptions } from './serve.ts'

const passwords = new Map(Object.entries({ alice: 'alice-secret', bob: 'bob-secret' }))
const token = (user: string, password = `${user}-secret`, authorizationId = ''): Buffer =>
  Buffer.from(`${authorizationId}\0${user}\0${password}`)
const handshake = (mechanism = 'PLAIN', version = 1, clientId = 'c'): Buffer[] =>
  writeRequest(apis.saslHandshake, version, 1, clientId, { mechanism })
const authenticate = (authBytes: Buffer): Buffer[] => writeRequest(apis.saslAuthenticate, 2, 2, 'c', { authBytes })
const versions = (clientId = 'c'): Buffer[] => writeRequest(apis.apiVersions, 0, 0, clientId, {})
const raw = (bytes: Buffer): Buffer[] => [Buffer.from([0, 0, 0, bytes.length]), bytes]

interface Options {
  readonly sessionMsMax?: number
  readonly loading?: SaslListener['loading']
  /** The step of the mechanism OTHER. */
  readonly other?: () => ServerStep | Promise<ServerStep>
  readonly handlers?: Handlers
  readonly serve?: Partial<ServeOptions>
}

async function listen({ sessionMsMax = 0, loading = () => null, other, handlers, serve }: Options = {}) {
  const world = new World()
  const principals: string[] = []
  const plain = plainServerExchange(passwords)
  const mechanisms = [
    { name: 'PLAIN', sessionMsMax, start: () => plain },
    { name: 'OTHER', sessionMsMax, start: () => (other === undefined ? plain : { step: other }) },
  ]
  const sasl: SaslListener = {
    protocol: 'SASL_PLAINTEXT',
    clock: world.clock,
    frameBytesMax: 1024,
    failureDelayMs: 100,
    loading,
    mechanisms: () => mechanisms,
  }
  await world.serve(
    {
      ...saslHandlers,
      listOffsets: (_, context) => (principals.push(context.principal.text), { topics: [] }),
      produce: () => ({ responses: [] }),
      ...handlers,
    },
    { listenerName: 'SASL', security: { sasl }, ...serve },
  )
  const send = async (client: TestClient, ...requests: Buffer[][]): Promise<TestClient> => {
    client.connection.write(requests.flat())
    await world.clock.advance(0)
    await world.clock.settle()
    return client
  }
  const connect = async (...requests: Buffer[][]): Promise<TestClient> => {
    const client = await world.client()
    return requests.length === 0 ? client : send(client, ...requests)
  }
  const logIn = (...later: Buffer[][]) => connect(handshake(), authenticate(token('alice')), ...later)
  return { world, clock: world.clock, principals, send, connect, logIn, log: () => world.lines.map((it) => it.message).join('\n') }
}

function last<S extends Schema>(client: TestClient, api: Api<Schema, S>, version: number) {
  return readResponse(api, version, client.frames.at(-1) ?? Buffer.alloc(0)).body
}
const loginResponse = (client: TestClient) => last(client, apis.saslAuthenticate, 2)
const isClosed = (client: TestClient): boolean => client.closed !== undefined

test('requests that are pipelined behind a login run as the user, with the usual frame limit', async () => {
  const { connect, principals } = await listen()
  const client = await connect(versions(), handshake(), authenticate(token('alice')), listOffsets(3), produce(4, 5000))
  assert.deepEqual(client.ids(), [0, 1, 2, 3, 4])
  assert.deepEqual(principals, ['User:alice'])
})

test('after handshake version 0, tokens have no headers and a failure only closes the connection', async () => {
  const { connect, clock, principals } = await listen()
  const client = await connect(handshake('PLAIN', 0), raw(token('bob')), listOffsets(3))
  assert.equal(client.frames[1]?.length, 0)
  const wrong = await connect(handshake('PLAIN', 0), raw(token('alice', 'guess')), listOffsets(3))
  await clock.advance(100)
  assert.deepEqual([wrong.ids(), isClosed(wrong), principals], [[1], true, ['User:bob']])
})

test('a failed login gets its response after the delay, and nothing behind it is handled', async () => {
  const { connect, clock, principals, log } = await listen()
  const client = await connect(handshake(), authenticate(token('alice', 'guess')), authenticate(token('alice')), listOffsets(3))
  await clock.advance(99)
  assert.deepEqual([client.ids(), isClosed(client)], [[1], false])
  await clock.advance(1)
  assert.deepEqual([client.ids(), isClosed(client), principals], [[1, 2], true, []])
  assert.equal(loginResponse(client).errorCode, ErrorCode.SASL_AUTHENTICATION_FAILED)
  assert.match(log(), /^Failed authentication with \S+:\d+ on SASL as user 'alice' using PLAIN: wrong password\.$/)
})

test("SEC-1: PLAIN rejects another user's authorization id and bad tokens with Kafka's messages, and logs no secret", async () => {
  const { connect, clock, log } = await listen()
  const cases = [
    [token('alice', 'alice-secret', 'bob'), 'Authentication failed: Client requested an authorization id that is different from username'],
    [token('eve\n\x1b[2J'), 'Authentication failed: Invalid username or password'],
    [token('alice', 'bob-secret'), 'Authentication failed: Invalid username or password'],
    [token('eve', ''), 'Authentication failed: password not specified'],
    [token(''), 'Authentication failed: username not specified'],
    [Buffer.from('alice\0alice-secret'), 'Invalid SASL/PLAIN response: expected 3 tokens, got 2'],
    [token('alice', 'alice-secret\0'), 'Invalid SASL/PLAIN response: expected 3 tokens, got 4'],
  ] as const
  for (const [bytes, message] of cases) {
    const client = await connect(handshake(), authenticate(bytes))
    await clock.advance(100)
    assert.equal(loginResponse(client).errorMessage, message)
  }
  assert.equal(log().split('\n').length, cases.length)
  assert.ok(!log().includes('secret') && !log().includes('\x1b'))
  assert.equal(loginResponse(await connect(handshake(), authenticate(token('alice', 'alice-secret', 'alice')))).errorCode, 0)
})

test('the cause of an error challenge is logged once, whatever the client sends next', async () => {
  const rejection = { kind: 'failure', user: null, cause: 'the token has expired' } as const
  for (const next of [[], listOffsets(3), authenticate(Buffer.of(1))]) {
    const steps: ServerStep[] = [{ kind: 'challenge', token: Buffer.from('error'), rejection }]
    const { connect, log } = await listen({ other: () => steps.pop() ?? rejection })
    await connect(handshake('OTHER'), authenticate(Buffer.alloc(1)), next)
    assert.match(log(), /^Failed authentication .* using OTHER: the token has expired\.$/)
  }
})

test('failed logins are logged at a bounded rate', async () => {
  const { connect, clock, world } = await listen()
  for (let i = 0; i < 100; i++) await connect(handshake(), authenticate(token('eve')))
  await clock.advance(2_000)
  assert.ok(world.lines.length < 30)
  assert.ok(world.events().includes('reports-suppressed'))
})

test('a mechanism that is not enabled gets the list of those that are', async () => {
  const { connect, clock } = await listen()
  const client = await connect(handshake('GSSAPI'), handshake())
  await clock.advance(100)
  const expected: Draft<typeof apis.saslHandshake.response> = {
    errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM,
    mechanisms: ['PLAIN', 'OTHER'],
  }
  assert.deepEqual([last(client, apis.saslHandshake, 1), client.frames.length, isClosed(client)], [expected, 1, true])
})

test('a request out of order closes the connection, and a client without SASL is named in the log', async () => {
  const { connect, clock, principals, log } = await listen()
  const skipped = await connect(versions(), listOffsets(3))
  assert.match(
    log(),
    /of type ListOffsets during SASL handshake, so the client does not use SASL\. Set .* to SASL_PLAINTEXT, .*PLAIN or OTHER/,
  )
  const repeated = await connect(handshake(), handshake())
  const others = [
    await connect(handshake(), listOffsets(3)),
    await connect(authenticate(token('alice'))),
    await connect(versions(), versions()),
  ]
  await clock.advance(100)
  assert.equal(last(repeated, apis.saslHandshake, 1).errorCode, ErrorCode.ILLEGAL_SASL_STATE)
  assert.deepEqual(
    [skipped, repeated, ...others].filter(isClosed).map((it) => it.ids()),
    [[0], [1, 1], [1], [], [0]],
  )
  assert.deepEqual(principals, [])
})

test('ApiVersions may be repeated after UNSUPPORTED_VERSION', async () => {
  const { connect } = await listen()
  const tooNew = Buffer.concat(writeRequest(apis.apiVersions, 3, 9, 'c', { clientSoftwareName: 'a', clientSoftwareVersion: '1' }))
  tooNew.writeInt16BE(99, 6)
  assert.deepEqual((await connect([tooNew], versions(), handshake())).ids(), [9, 0, 1])
})

test('a session without an end cannot log in again, and keeps its user', async () => {
  const { logIn, send, principals } = await listen()
  const client = await logIn()
  assert.equal(loginResponse(client).sessionLifetimeMs, 0)
  assert.equal(last(await send(client, handshake()), apis.saslHandshake, 1).errorCode, ErrorCode.ILLEGAL_SASL_STATE)
  assert.equal(loginResponse(await send(client, authenticate(token('bob')))).errorCode, ErrorCode.ILLEGAL_SASL_STATE)
  await send(client, listOffsets(3))
  assert.deepEqual(principals, ['User:alice'])
})

test('re-authentication renews an expired session, at most once a second', async () => {
  const { logIn, send, clock, principals } = await listen({ sessionMsMax: 5_000 })
  const client = await logIn()
  await clock.advance(60_000)
  assert.equal(loginResponse(await send(client, handshake(), authenticate(token('alice')))).sessionLifetimeMs, 5_000)
  assert.equal(last(await send(client, handshake()), apis.saslHandshake, 1).errorCode, ErrorCode.ILLEGAL_SASL_STATE)
  await clock.advance(4_999)
  await send(client, listOffsets(3))
  assert.deepEqual([principals.length, isClosed(client)], [1, false])
})

test('a request after the end of the session closes the connection, but earlier requests get their responses', async () => {
  const pending = deferred<{ topics: [] }>()
  const { logIn, send, clock, world } = await listen({ sessionMsMax: 5_000, handlers: { listOffsets: pending.next } })
  const [expired, renewed] = [await logIn(listOffsets(3)), await logIn(listOffsets(3))]
  await clock.advance(5_000)
  await send(expired, listOffsets(4))
  await send(renewed, handshake(), authenticate(token('alice')), produce(4, 1))
  assert.equal(pending.resolvers.length, 2)
  for (const resolve of pending.resolvers) resolve({ topics: [] })
  await clock.advance(1)
  assert.deepEqual([expired.ids(), isClosed(expired)], [[1, 2, 3], true])
  assert.deepEqual([renewed.ids(), isClosed(renewed)], [[1, 2, 3, 1, 2, 4], false])
  assert.deepEqual(world.events(), ['session-expired'])
})

test('re-authentication cannot change the user or the mechanism', async () => {
  const { logIn, clock, principals } = await listen({ sessionMsMax: 5_000 })
  const user = await logIn(handshake(), authenticate(token('bob')), listOffsets(3))
  const mechanism = await logIn(handshake('OTHER'), authenticate(token('alice')), listOffsets(3))
  await clock.advance(100)
  assert.equal(loginResponse(user).errorMessage, 'Cannot change principals during re-authentication from User.alice: User.bob')
  assert.match(loginResponse(mechanism).errorMessage ?? '', /'OTHER' .* not supported for re-authentication of mechanism 'PLAIN'/)
  assert.deepEqual([isClosed(user), isClosed(mechanism), principals], [true, true, []])
})

test('an asynchronous mechanism holds later requests, and its credential limits the session', async () => {
  for (const [sessionMsMax, leftMs, expected] of [
    [0, 7_000, 7_000],
    [5_000, 7_000, 5_000],
    [9_000, 7_000, 7_000],
    [0, -1, 1],
  ] as const) {
    const steps = deferred<ServerStep>()
    const { connect, clock, principals } = await listen({ sessionMsMax, other: steps.next })
    const client = await connect(handshake('OTHER'), authenticate(Buffer.alloc(1)), listOffsets(3))
    assert.deepEqual(principals, [])
    steps.resolvers[0]?.({ kind: 'success', user: 'carol', token: Buffer.alloc(0), expiresAt: clock.wall() + leftMs })
    await clock.settle()
    assert.deepEqual(principals, ['User:carol'])
    client.frames.pop()
    assert.equal(loginResponse(client).sessionLifetimeMs, expected)
  }
})

test('SEC-7: before the login, a large frame closes the connection and partial frames take no request memory', async () => {
  const memory = new MemoryBudget()
  const { connect, log } = await listen({ serve: { memory } })
  assert.ok(isClosed(await connect([Buffer.from([0, 0, 4, 1])])))
  assert.match(log(), /before its SASL login: invalid frame size 1025; the maximum is 1024 bytes/)
  assert.ok(!isClosed(await connect([Buffer.from([0, 0, 4, 0]), Buffer.alloc(1000)])))
  assert.equal(memory.requestBytes, 0)
})

test('a login has a deadline, which does not run while the node loads its credentials', async () => {
  const opening = deferred<void>()
  let loading: Promise<void> | null = opening.next()
  const { connect, logIn, clock, log } = await listen({ loading: () => loading })
  const [early, silent, stalled] = [await logIn(), await connect(), await connect(handshake())]
  await clock.advance(2 * loginMsMax)
  assert.deepEqual([early.ids(), isClosed(silent)], [[], false])
  loading = null
  opening.resolvers[0]?.()
  await clock.advance(loginMsMax + 2_000)
  assert.equal(loginResponse(early).errorCode, ErrorCode.NONE)
  assert.deepEqual([early, silent, stalled].map(isClosed), [false, true, true])
  assert.match(log(), /^Failed authentication .* using PLAIN: the login did not finish within 30000 ms\.$/)
})

test('unauthenticated connections are bounded, and displace only each other', async () => {
  const { connect, logIn, clock } = await listen()
  const established = await logIn()
  const silent: TestClient[] = []
  while (silent.length < unauthenticatedMax + 2) silent.push(await connect())
  const late = await logIn()
  await clock.settle()
  assert.equal(loginResponse(late).errorCode, ErrorCode.NONE)
  assert.deepEqual([established, ...silent].filter(isClosed), silent.slice(0, 3))
})

test("at max.connections, a node's client id counts only after a login, and a stalled login gives up its slot", async () => {
  const { connect, logIn, clock } = await listen({ serve: { isInterBroker: true, limits: { connectionsMax: 2 } } })
  const [established, stalled] = [await logIn(listOffsets(3)), await connect(versions('broker-1'))]
  const unproven = await connect(versions('broker-1'), handshake('PLAIN', 1, 'broker-1'))
  const node = await logIn(versions('broker-2'))
  assert.ok(isClosed(await logIn(listOffsets(3))))
  await clock.advance(5_000)
  const client = await logIn(listOffsets(3))
  assert.deepEqual([established, node, client, stalled, unproven].map(isClosed), [false, false, false, true, true])
})

test('random frames before the login never reach a handler or cause an unexpected error', async () => {
  const { connect, clock, principals, world } = await listen()
  const random = new Prng(1)
  for (let i = 0; i < 300; i++) {
    const bytes = Buffer.concat([versions(), handshake('PLAIN', i % 2), authenticate(token('alice', 'guess')), listOffsets(3)].flat())
    bytes[random.uint32() % bytes.length] = random.uint32() % 40
    await connect([bytes])
    await clock.advance(100)
  }
  assert.deepEqual(principals, [])
  assert.ok(!world.events().includes('request-failed'))
})
