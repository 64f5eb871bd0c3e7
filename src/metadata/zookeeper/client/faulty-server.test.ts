import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copyBytes } from '../../../base/borrowed.ts'
import type { Connection } from '../../../base/ports.ts'
import { FrameAssembler } from '../../../protocol/frame-assembler.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { MemoryNetwork } from '../../../sim/memory-network.ts'
import { ZooKeeperClient, type ZooKeeperOptions } from './client.ts'
import { respondToChallenge } from './digest-md5.ts'
import { writeResponse, writeEvent } from './wire/responses.ts'
import { writeConnectResponse } from './wire/handshake.ts'
import { readRequest, type Request } from './wire/requests.ts'

/** A scripted server that accepts any session. */
class Server {
  readonly clock = new ManualClock()
  readonly network = new MemoryNetwork(this.clock)
  readonly states: string[] = []
  readonly events: string[] = []
  readonly requests: Request[] = []
  connections = 0
  handshake = writeConnectResponse({ timeoutMs: 3_000, sessionId: 5n, password: Buffer.alloc(16), readOnly: false })
  respond: (xid: number, request: Request) => Buffer | 'close' | null = () => null
  private readonly prng = { uint32: () => 1, uuid: () => '' }

  async client(options: Partial<ZooKeeperOptions> = {}): Promise<ZooKeeperClient> {
    await this.network.listen('zk', 2181, (connection) => this.take(connection))
    const ports = { clock: this.clock, network: this.network, entropy: this.prng }
    const client = new ZooKeeperClient(ports, { connect: 'zk:2181', sessionTimeoutMs: 3_000, ...options })
    client.start({ onSession: (it) => void this.states.push(it), onWatch: ({ path }) => void this.events.push(path) })
    return client
  }

  private take(connection: Connection): void {
    this.connections += 1
    const assembler = new FrameAssembler(1 << 20)
    let isNew = true
    connection.start({
      onData: (bytes) => {
        assembler.push(bytes)
        for (let frame = assembler.next(); frame !== null; frame = assembler.next()) {
          if (isNew) connection.write([this.handshake])
          else this.onRequest(connection, copyBytes(frame))
          isNew = false
        }
        assembler.copyUnread()
      },
      onDrain: () => {},
      onClose: () => {},
    })
  }

  private onRequest(connection: Connection, frame: Buffer): void {
    const { xid, request } = readRequest(frame)
    this.requests.push(request)
    const respond = this.respond(xid, request)
    if (respond === 'close') connection.destroy()
    else if (respond !== null) connection.write([respond])
  }

  /** The state of the promise after 200 ms, before the first ping is due. */
  async outcome(promise: Promise<unknown>): Promise<unknown> {
    let outcome: unknown = 'pending'
    promise.then(
      () => (outcome = 'done'),
      (error: unknown) => (outcome = error instanceof Error && 'code' in error ? error.code : error),
    )
    await this.clock.advance(200)
    return outcome
  }
}

const ok = (xid: number): Buffer => writeResponse({ xid, zxid: 1n, error: 0 }, null)

test("a malformed response fails a read, leaves a write's outcome unknown, and closes the connection", async () => {
  const server = new Server()
  server.respond = ok
  const client = await server.client()
  assert.equal(await server.outcome(client.get('/a')), 'marshallingError')
  assert.equal(await server.outcome(client.set('/a', Buffer.alloc(0), -1)), 'connectionLoss')
  assert.equal(server.connections, 3)
  assert.equal(server.states.filter((it) => it === 'disconnected').length, 2)
})

test('a response with the wrong xid closes the connection', async () => {
  const server = new Server()
  server.respond = (xid) => ok(xid + 1)
  const client = await server.client()
  assert.equal(await server.outcome(client.delete('/a', -1)), 'connectionLoss')
})

test('an oversized frame closes the connection before its body is received', async () => {
  const server = new Server()
  server.respond = () => Buffer.from([0x7f, 0xff, 0xff, 0xff])
  const client = await server.client()
  assert.equal(await server.outcome(client.delete('/a', -1)), 'connectionLoss')
})

test('a multi response with too few results is rejected', async () => {
  const server = new Server()
  server.respond = (xid) => writeResponse({ xid, zxid: 1n, error: 0 }, { op: 'multi', results: [] })
  const client = await server.client()
  assert.equal(await server.outcome(client.multi([{ op: 'check', path: '/a', version: 0 }])), 'marshallingError')
})

test('watch events of an unknown type are ignored', async () => {
  const server = new Server()
  const strange = Buffer.from(writeEvent({ type: 'created', path: '/x' }))
  strange.writeInt32BE(-1, 20)
  server.respond = (xid) => Buffer.concat([strange, writeEvent({ type: 'created', path: '/y' }), ok(xid)])
  const client = await server.client()
  assert.equal(await server.outcome(client.delete('/a', -1)), 'done')
  assert.deepEqual(server.events, ['/y'])
})

test('an authentication failure ends the session', async () => {
  const server = new Server()
  server.respond = (_, request) => (request.op === 'auth' ? writeResponse({ xid: -4, zxid: 0n, error: -115 }, null) : null)
  const client = await server.client({ digest: 'u:p' })
  assert.equal(await server.outcome(client.exists('/a')), 'connectionLoss')
  assert.equal(await server.outcome(client.exists('/a')), 'authFailed')
  assert.equal(server.states.at(-1), 'authFailed')
  assert.equal(server.connections, 1)
})

test('a handshake without a response times out, and the client reconnects', async () => {
  const server = new Server()
  server.handshake = Buffer.alloc(0)
  await server.client()
  await server.clock.advance(10_000)
  assert.ok(server.connections >= 3 && server.connections < 30, `${server.connections} connections`)
  assert.deepEqual(server.states, [])
})

test('requests beyond the pending limit are rejected, and a closed client rejects all requests', async () => {
  const server = new Server()
  const client = await server.client({ requestsWaitingMax: 2 })
  const waiting = Promise.allSettled([client.exists('/a'), client.exists('/b')])
  assert.equal(await server.outcome(client.exists('/c')), 'systemError')
  const closing = client.close()
  await server.clock.advance(1_500)
  assert.equal(await server.outcome(closing), 'done')
  assert.equal(server.requests.at(-1)?.op, 'closeSession')
  for (const it of await waiting) assert.match(it.status === 'rejected' ? String(it.reason) : '', /connectionLoss/)
  assert.equal(await server.outcome(client.exists('/a')), 'sessionExpired')
})

test('an unimplemented request is reported as such when its response overtakes earlier ones', async () => {
  const server = new Server()
  server.respond = (xid, request) => (request.op === 'addWatch' ? writeResponse({ xid, zxid: 0n, error: -6 }, null) : null)
  const client = await server.client()
  const read = client.get('/a').catch((error: unknown) => String(error))
  assert.equal(await server.outcome(client.watch('/a')), 'unimplemented')
  assert.match(JSON.stringify(await read), /connectionLoss/)
})

test('the chroot is created from the top down before any queued request is sent', async () => {
  const server = new Server()
  server.respond = (xid, request) =>
    writeResponse({ xid, zxid: 1n, error: request.op === 'exists' ? -101 : request.op === 'create' ? -110 : -6 }, null)
  const client = await server.client({ connect: 'zk:2181/x/y' })
  assert.equal(await server.outcome(client.delete('/a', 3)), 'unimplemented')
  assert.deepEqual(
    server.requests.map((it) => `${it.op} ${'path' in it ? it.path : ''}`),
    ['exists /x/y', 'create /x', 'create /x/y', 'delete /x/y/a'],
  )
})

const challenge = 'realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",qop="auth",algorithm=md5-sess,charset=utf-8'

test('DIGEST-MD5 matches the example of RFC 2831, and refuses unusable challenges', () => {
  const client = { username: 'chris', password: 'secret', uri: 'imap/elwood.innosoft.com', nonce: 'OA6MHXh6VqTrRk' }
  const response = respondToChallenge(Buffer.from(challenge), client)
  assert.ok(response !== null)
  assert.match(response.token.toString(), /response=d388dad90d4bbd760a152321f2143af7/)
  assert.ok(response.verify(Buffer.from('rspauth=ea40f60335c427b5527b84dbabcdfffd')))
  for (const text of ['', 'nonce="', challenge.replace('"auth"', '"auth-conf"'), challenge.padEnd(3_000)])
    assert.equal(respondToChallenge(Buffer.from(text), client), null)
})

const saslToken = (xid: number, text: string): Buffer =>
  writeResponse({ xid, zxid: 0n, error: 0 }, { op: 'sasl', token: Buffer.from(text) })
const failure = (xid: number, error: number): Buffer => writeResponse({ xid, zxid: 0n, error }, null)

for (const [name, offer, verdict, problem, mayContinue] of [
  ['a server without SASL', '', ok, /does not offer/, true],
  ['an error response', challenge, (xid: number) => failure(xid, -115), /rejected the SASL login/, true],
  ['an empty final token', challenge, (xid: number) => saslToken(xid, ''), /rejected the SASL login/, true],
  ['closed connections', challenge, () => 'close' as const, /repeatedly closed/, true],
  ['a wrong server proof', challenge, (xid: number) => saslToken(xid, `rspauth=${'0'.repeat(32)}`), /failed to prove/, false],
] as const) {
  for (const isRequired of [true, false]) {
    const continues = mayContinue && !isRequired
    test(`${isRequired ? 'a required' : 'an optional'} SASL login ${continues ? 'is skipped' : 'ends the session'} after ${name}`, async () => {
      const server = new Server()
      server.respond = (xid, request) => {
        if (request.op === 'sasl') return request.token.length === 0 ? saslToken(xid, offer) : verdict(xid)
        return request.op === 'exists' ? failure(xid, -102) : ok(xid)
      }
      const client = await server.client({ sasl: { username: 'u', password: 'p', isRequired } })
      assert.equal(await server.outcome(client.delete('/a', -1)), continues ? 'done' : 'authFailed')
      assert.deepEqual(server.states, [continues ? 'connected' : 'authFailed'])
      assert.match(client.saslProblem ?? '', problem)
      assert.equal(
        server.requests.some((it) => it.op !== 'sasl'),
        continues,
      )
    })
  }
}
