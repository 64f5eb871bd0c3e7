// @needs own-process
import assert from 'node:assert/strict'
import { createHash, randomBytes, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import { test, type TestContext } from 'node:test'
import { connect, type ConnectionOptions } from 'node:tls'
import { copyBytes } from '../../base/borrowed.ts'
import { type Connection, type ConnectionEvents, tlsFailedCode } from '../../base/ports.ts'
import type { TlsSettings } from '../../base/tls-settings.ts'
import { SystemNetwork } from '../system/network.ts'
import { inlineSettings } from './settings-fixture.test.ts'
import { TestAuthority } from './test-authority.ts'

const host = '127.0.0.1'
const authority = new TestAuthority()
const stranger = new TestAuthority('CN=stranger')
const broker = authority.issue({ subject: 'CN=broker', hosts: [host] })
const alice = authority.issue({ subject: 'CN=alice,OU=payments' })
const ignored: ConnectionEvents = { onData: () => {}, onDrain: () => {}, onClose: () => {} }

/** An echo server. `next` resolves with the events of the next connection to close. */
async function echoServer(t: TestContext, changes: Record<string, string> = {}, identity = broker) {
  const network = new SystemNetwork({ write: () => {} })
  const tls = inlineSettings(identity, authority.certificate, changes)
  const closed: string[] = []
  let onClosed = (): void => {}
  const accept = (connection: Connection): void => {
    const seen: string[] = []
    t.after(() => connection.destroy())
    connection.start({
      onHandshake: (subject) => seen.push(`subject ${subject}`),
      onHandshakeFailed: (cause) => seen.push(cause),
      onData: (bytes) => {
        if (!connection.write([Buffer.alloc(0), copyBytes(bytes)])) connection.pause()
      },
      onDrain: () => connection.resume(),
      onClose: () => {
        closed.push(seen.join('; '))
        onClosed()
      },
    })
  }
  const listener = await network.listen(host, 0, accept, { tls })
  t.after(() => listener.close().then(() => network.tlsStores.close()))
  const next = async (): Promise<string> => {
    if (closed.length === 0) await new Promise<void>((resolve) => (onClosed = resolve))
    return closed.shift() ?? ''
  }
  const { port } = listener
  const dial = (settings: TlsSettings): Promise<Connection> => network.dial(host, port, { timeoutMs: 30_000, tls: settings })
  /** Exchanges one byte and closes. */
  const visit = (options: ConnectionOptions = {}): Promise<string> => {
    const socket = connect({ host, port, ca: authority.certificate, ...options }).on('error', () => {})
    socket.on('data', () => socket.end()).write('x')
    return next()
  }
  return { network, tls, port, next, dial, visit }
}

test('large and small writes arrive intact in both directions, under backpressure', async (t) => {
  const server = await echoServer(t)
  const connection = await server.dial(inlineSettings(null, authority.certificate))
  const sent = [1, 5_000_000, 7, 1_000_000, 16_384, 300_000, 900_000].map((bytes) => randomBytes(bytes))
  const expected = Buffer.concat(sent)
  const received = createHash('sha1')
  const memories = new Set<ArrayBufferLike>()
  let bytesLeft = expected.length
  let drains = 0
  await new Promise<void>((resolve) => {
    connection.start({
      onData: (bytes) => {
        received.update(copyBytes(bytes))
        memories.add(Reflect.get(bytes, 'buffer'))
        bytesLeft -= bytes.length
        if (bytesLeft === 0) return connection.end()
        connection.pause()
        setImmediate(() => connection.resume())
      },
      onDrain: () => void (drains += 1),
      onClose: () => resolve(),
    })
    assert.equal(connection.write(sent), false)
  })
  assert.equal(received.digest('hex'), createHash('sha1').update(expected).digest('hex'))
  assert.equal(drains, 1)
  assert.equal(memories.size, 1, 'every record is decrypted into the shared buffer')
  assert.equal(await server.next(), 'subject null')
})

test('a dial through another address checks the certificate against the dialled name', async (t) => {
  const { network, port } = await echoServer(t, {}, authority.issue({ subject: 'CN=broker', hosts: ['localhost'] }))
  const other = await echoServer(t, {}, stranger.issue({ subject: 'CN=other', hosts: ['localhost'] }))
  const options = { timeoutMs: 30_000, tls: inlineSettings(null, authority.certificate), via: { host, port } }
  const connection = await network.dial('localhost', other.port, options)
  connection.destroy()
  await assert.rejects(network.dial(host, other.port, options), { cause: 'ERR_TLS_CERT_ALTNAME_INVALID' })
})

test('a connection that is paused when it is accepted starts its handshake only when it is resumed', async (t) => {
  const network = new SystemNetwork({ write: () => {} })
  const accepted: Connection[] = []
  const accept = (connection: Connection): void => {
    t.after(() => connection.destroy())
    connection.start(ignored)
    if (accepted.push(connection) === 1) connection.pause()
  }
  const listener = await network.listen(host, 0, accept, { tls: inlineSettings(broker, authority.certificate) })
  t.after(() => listener.close().then(() => network.tlsStores.close()))
  const dial = () => connect({ host, port: listener.port, ca: authority.certificate }).on('error', () => {})
  const paused = dial()
  await once(paused, 'connect')
  // Two later handshakes leave enough time for the first one.
  for (let count = 0; count < 2; count += 1) await once(dial(), 'secureConnect')
  assert.equal(paused.authorized, false)
  accepted[0]?.resume()
  await once(paused, 'secureConnect')
})

test('ssl.client.auth decides which clients pass, and reports their subjects', async (t) => {
  const as = ({ key, certificate }: typeof alice): ConnectionOptions => ({ key, cert: certificate })
  const untrusted = as(stranger.issue({ subject: 'CN=alice' }))
  const none = await echoServer(t)
  assert.equal(await none.visit(as(alice)), 'subject null')
  for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
    const requested = await echoServer(t, { 'ssl.client.auth': 'requested' })
    const required = await echoServer(t, { 'ssl.client.auth': 'required' })
    assert.equal(await requested.visit({ maxVersion }), 'subject null')
    assert.match(await required.visit({ maxVersion }), /^the client sent no certificate/)
    for (const server of [requested, required]) {
      assert.equal(await server.visit({ maxVersion, ...as(alice) }), 'subject CN=alice,OU=payments')
      assert.match(await server.visit({ maxVersion, ...untrusted }), /^the client's certificate is not issued by a CA in the trust store/)
      const expired = as(authority.issue({ subject: 'CN=old', days: -1 }))
      assert.match(await server.visit({ maxVersion, ...expired }), /^the client's certificate has expired/)
    }
  }
})

test('a dial verifies the issuer and the host name of the server', async (t) => {
  const intermediate = new TestAuthority('CN=intermediate', authority)
  const server = await echoServer(t, {}, intermediate.issue({ subject: 'CN=broker', hosts: ['other.example'] }))
  const unchecked = { 'ssl.endpoint.identification.algorithm': '' }
  await assert.rejects(server.dial(inlineSettings(null, authority.certificate)), {
    code: tlsFailedCode,
    reason: 'certificate-name',
    message: /ALTNAME_INVALID/,
  })
  await assert.rejects(server.dial(inlineSettings(null, stranger.certificate, unchecked)), {
    code: tlsFailedCode,
    reason: 'untrusted-certificate',
    message: /trust store/,
  })
  for (const anchor of [authority, intermediate]) {
    const connection = await server.dial(inlineSettings(null, anchor.certificate, unchecked))
    connection.start(ignored)
    connection.destroy()
  }
})

test('any certificate of a chain is a trust anchor, for clients and for servers', async (t) => {
  const issue = (issuer: TestAuthority, more = {}) => issuer.issue({ subject: 'CN=peer', hosts: [host], ...more })
  const leafOf = ({ certificate }: typeof alice): string => new X509Certificate(certificate).toString()
  const issuing = new TestAuthority('CN=issuing', authority)
  const expiredCa = new TestAuthority('CN=expired', undefined, { days: -1 })
  const serverCa = new TestAuthority('CN=servers', authority, { usage: 'server' })
  const [peer, expired] = [issue(issuing), issue(issuing, { days: -1 })]
  const cases = [
    ['the intermediate', issuing.certificate, peer, true],
    ['the leaf', leafOf(peer), peer, true],
    ['the leaf, sent without its chain', leafOf(peer), { ...peer, certificate: leafOf(peer) }, true],
    ['an expired CA', expiredCa.certificate, issue(expiredCa), true],
    ['a CA for servers', serverCa.certificate, issue(serverCa), true],
    ['another leaf with the same name and issuer', leafOf(peer), issue(issuing), false],
    ['another intermediate with the same name and issuer', issuing.certificate, issue(new TestAuthority('CN=issuing', authority)), false],
    ['an expired leaf', leafOf(expired), expired, false],
  ] as const
  for (const [name, trusted, identity, isAccepted] of cases) {
    const verifier = await echoServer(t, { 'ssl.client.auth': 'required', 'ssl.truststore.certificates': trusted })
    const outcome = await verifier.visit({ key: identity.key, cert: identity.certificate })
    assert.match(outcome, isAccepted ? /^subject CN=peer$/ : /^the client's certificate/, name)
    // A listener does not start with an expired certificate.
    if (identity === expired) continue
    const dialed = (await echoServer(t, {}, identity)).dial(inlineSettings(null, trusted)).then((connection) => {
      connection.start(ignored)
      connection.destroy()
    })
    await (isAccepted ? assert.doesNotReject(dialed, name) : assert.rejects(dialed, { code: tlsFailedCode }, name))
  }
})

test('protocol versions and cipher suites are restricted as configured', async (t) => {
  const modern = await echoServer(t, { 'ssl.enabled.protocols': 'TLSv1.3' })
  assert.match(await modern.visit({ maxVersion: 'TLSv1.2' }), /ssl\.enabled\.protocols/)
  const narrow = await echoServer(t, { 'ssl.cipher.suites': 'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256' })
  assert.equal(await narrow.visit(), 'subject null')
  assert.match(await narrow.visit({ ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' }), /ssl\.cipher\.suites/)
  assert.match(await narrow.visit({ minVersion: 'TLSv1.3' }), /ssl\.enabled\.protocols/)
  const onlyTls13 = await echoServer(t, { 'ssl.cipher.suites': 'TLS_AES_128_GCM_SHA256' })
  assert.equal(await onlyTls13.visit(), 'subject null')
  assert.match(await onlyTls13.visit({ ciphers: 'TLS_AES_256_GCM_SHA384' }), /ssl\.cipher\.suites/)
})

test('renegotiation is refused', async (t) => {
  const { port } = await echoServer(t)
  const socket = connect({ host, port, ca: authority.certificate, maxVersion: 'TLSv1.2' }).resume()
  await once(socket, 'secureConnect')
  const outcome = await new Promise((resolve) => socket.on('error', resolve).renegotiate({}, resolve))
  socket.destroy()
  assert.match(String(outcome), /no renegotiation/)
})

test('other protocols are named, and a connection without bytes is not a failure', async (t) => {
  const server = await echoServer(t)
  const send = (text: string): Promise<string> => {
    connectTcp(server.port, host)
      .on('error', () => {})
      .resume()
      .end(text, 'latin1')
    return server.next()
  }
  assert.equal(await send(''), '')
  assert.match(await send('GET / HTTP/1.1\r\n\r\n'), /HTTP request/)
  assert.match(await send('\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff'), /sent plaintext.*security\.protocol/)
  assert.match(await send('\x16\x03\x01'), /closed the connection/)
})

test('new connections use updated settings, and open ones stay open', async (t) => {
  const server = await echoServer(t)
  const open = connect({ host, port: server.port, ca: authority.certificate })
  await once(open, 'secureConnect')
  server.network.tlsStores.update(server.tls, inlineSettings(stranger.issue({ subject: 'CN=broker', hosts: [host] }), stranger.certificate))
  assert.equal(await server.visit({ ca: stranger.certificate }), 'subject null')
  open.write('still here')
  assert.equal(String(await once(open, 'data')), 'still here')
  open.destroy()
})

test('a reset reaches the peer', async (t) => {
  const server = await echoServer(t)
  const connection = await server.dial(inlineSettings(null, authority.certificate))
  await new Promise<void>((resolve) => {
    connection.start({
      ...ignored,
      onData: () => Reflect.apply(Reflect.get(connection, 'reset'), connection, []),
      onClose: () => resolve(),
    })
    connection.write([Buffer.from('x')])
  })
  assert.equal(await server.next(), 'subject null')
})
