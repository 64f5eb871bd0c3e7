// @needs own-process
// Nodes here are listeners with real sockets and files. Their clocks are stopped, so a test decides when each one reads its files.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { createServer as createTlsServer } from 'node:tls'
import { evaluateHealth } from '../../admin/health/evaluate.ts'
import type { TlsPeer, TlsUse } from '../../base/tls-settings.ts'
import { tlsFindings } from '../../network/server/tls-findings.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { SendBuffers } from '../system/send-buffers.ts'
import { SocketReader } from '../system/socket-reader.ts'
import { hasSameKeys, hasSameTrust, loadCredentials } from './credentials.ts'
import { handshakeFailure } from './handshake-failures.ts'
import { ReloadingCredentials } from './reloading-credentials.ts'
import { settingsOf } from './settings-fixture.test.ts'
import { type CertificateRequest, TestAuthority } from './test-authority.ts'
import { storeChecks } from './store-checks.ts'
import { TlsAcceptor } from './tls-acceptor.ts'

const host = '127.0.0.1'
const [oldCa, newCa] = [new TestAuthority('CN=old'), new TestAuthority('CN=new')]
const bothCas = oldCa.certificate + newCa.certificate
const dayMs = 24 * 60 * 60 * 1000

function keystore(authority = oldCa, request: Partial<CertificateRequest> = {}): string {
  const { key, certificate } = authority.issue({ subject: 'CN=node', hosts: [host], ...request })
  return key + certificate
}

const withoutIssuers = (pem: string): string => pem.slice(0, pem.lastIndexOf('-----BEGIN'))

async function listening(t: TestContext, server: Server): Promise<TlsPeer> {
  await once(server.listen(0, host), 'listening')
  t.after(() => server.close())
  const address = server.address()
  assert(typeof address === 'object' && address !== null)
  return { name: 'the peer', host, port: address.port, isControllerClient: false }
}

interface NodeOptions {
  readonly keys?: string
  readonly trust?: string
  readonly clientAuth?: string
  readonly use?: Partial<TlsUse>
}

async function startNode(t: TestContext, { keys = keystore(), trust = oldCa.certificate, clientAuth = 'required', use }: NodeOptions = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-tls-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const [keysPath, trustPath] = [join(directory, 'node.pem'), join(directory, 'ca.pem')]
  writeFileSync(keysPath, keys)
  writeFileSync(trustPath, trust)
  const settings = settingsOf({
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keysPath,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': trustPath,
    'ssl.client.auth': clientAuth,
  })
  const peers: TlsPeer[] = []
  const defaults = { accepts: true, connectsTo: 'nodes', isControllerListener: false, needsSuperUser: false, hosts: [host] } as const
  const fullUse: TlsUse = { ...defaults, principalOf: null, peers: () => peers, ...use }
  const clock = new ManualClock(0, Date.now())
  const events: string[] = []
  const ports = { clock, log: { write: (_level: string, event: string) => void events.push(event) } }
  const credentials = new ReloadingCredentials(ports, settings, { use: () => fullUse, checks: storeChecks, betweenNodes: () => [] })
  const shared = { reader: new SocketReader(), buffers: new SendBuffers() }
  const acceptor = new TlsAcceptor({ clock, credentials, controllerCredentials: () => credentials.current, shared })
  const ignored = { onData: () => {}, onClose: () => {}, onDrain: () => {} }
  const handlers = { ...ignored, onHandshake: () => events.push('secure'), onHandshakeFailed: () => events.push('handshake-failed') }
  const server = createServer({ pauseOnConnect: true }, (socket) => acceptor.accept(socket, { host, port: 0 }).start(handlers))
  const files = { keys, trust }
  /** Writes the files, and resolves with the reason for a refusal. Without an argument, it is a retry. */
  const change = async (next: Partial<typeof files> = {}): Promise<string> => {
    Object.assign(files, next)
    // The comment changes the file's size, even within one tick of the file system's clock.
    writeFileSync(keysPath, (files.keys += '#\n'))
    writeFileSync(trustPath, files.trust)
    await credentials.update()
    return credentials.problems().find((it) => it.isRefusal)?.message ?? 'adopted'
  }
  return { address: await listening(t, server), peers, credentials, change, clock, events, ports, settings, fullUse }
}

async function startPair(t: TestContext, first: NodeOptions = {}, second = first) {
  const [a, b] = [await startNode(t, first), await startNode(t, second)]
  a.peers.push(b.address)
  b.peers.push(a.address)
  return [a, b] as const
}

const principalOf: TlsUse['principalOf'] = (subject) => {
  const rights = { 'CN=node': 'super-user', 'CN=admin': 'super-user', 'CN=acl': 'acls', 'CN=acl2': 'acls' } as const
  return { name: subject === 'CN=unmapped' ? null : subject, rights: new Map(Object.entries(rights)).get(subject) ?? 'none' }
}

test('a node keeps its stores through each mistake, and a start finds the same one', async (t) => {
  const use = { principalOf }
  const node = await startNode(t, { use })
  const working = node.credentials.current
  const intermediate = (request = {}) => new TestAuthority('CN=intermediate', oldCa, request)
  const cases = [
    [{ keys: keystore(oldCa, { usage: 'server' }) }, /node\.pem.*does not allow clientAuth/],
    [{ keys: keystore(oldCa, { usage: 'client' }) }, /does not allow serverAuth/],
    [{ keys: keystore(oldCa, { forbidsSigning: true }) }, /key usage without digitalSignature/],
    [{ keys: keystore(intermediate({ usage: 'server' })) }, /does not allow clientAuth/],
    [{ keys: keystore(intermediate({ days: -1 })) }, /has expired/],
    [{ keys: keystore(newCa) }, /not trusted by .*ca\.pem.*"CN=new"/],
    [{ keys: keystore(new TestAuthority('CN=old')) }, /not trusted by/],
    [{ keys: withoutIssuers(keystore(intermediate())) }, /"CN=intermediate".*missing intermediate/],
    [{ keys: keystore(oldCa, { hosts: ['other'] }) }, /does not name 127\.0\.0\.1/],
    [{ keys: keystore(oldCa, { subject: 'CN=acl' }) }, /CN=acl, which is not in super\.users/],
    [{ keys: keystore(oldCa, { subject: 'CN=unmapped' }) }, /matches no rule/],
    [{ trust: newCa.certificate }, /not trusted by .*"CN=old"/],
  ] as const
  for (const [files, cause] of cases) {
    assert.match(await node.change({ keys: keystore(), trust: oldCa.certificate }), /adopted/)
    const before = node.credentials.current
    const kept = 'keys' in files ? hasSameKeys : hasSameTrust
    assert.match(await node.change(files), cause)
    assert.ok(kept(node.credentials.current, before))
    const started = await startNode(t, { ...files, use })
    assert.match((await started.credentials.mistakes()).map((it) => it.message).join(), cause)
  }
  assert.equal(await node.change({ keys: keystore(intermediate(), { subject: 'CN=admin' }), trust: oldCa.certificate }), 'adopted')
  assert.ok(!hasSameKeys(node.credentials.current, working))
})

test('a weak key is refused', async (t) => {
  const node = await startNode(t)
  // At its default security level, OpenSSL itself rejects the key.
  assert.match(await node.change({ keys: keystore(oldCa, { keyType: 'rsa', rsaBits: 1024 }) }), /has a key of 1024 bits|key too small/)
})

test('health warns of a mistake in the stores with which a node started, until they are replaced', async (t) => {
  const node = await startNode(t, { keys: keystore(oldCa, { usage: 'server' }) })
  const kindsAfterPoll = async (): Promise<string[][]> => {
    await node.clock.advance(1_000)
    // The review that the poll has started takes the same steps, and so ends first.
    await node.credentials.mistakes()
    const controllerReport = { brokersInMaintenance: [], certificates: [], findings: tlsFindings(1, node.credentials.problems()) }
    const quorum = { kind: 'zookeeper', leader: 1 } as const
    const health = evaluateHealth({ clusterId: '', brokers: [], partitions: [], minIsr: new Map(), quorum, controllerReport })
    return [health.problems, health.warnings].map((list) => list.map((it) => it.kind))
  }
  assert.deepEqual(await kindsAfterPoll(), [[], ['certificate-unusable']])
  assert.equal(await node.change({ keys: keystore() }), 'adopted')
  assert.deepEqual(await kindsAfterPoll(), [[], []])
  assert.deepEqual(node.events, ['tls-certificate-unusable', 'tls-reloaded'])
})

test('a node that depends on ACLs changes only to a principal that has them', async (t) => {
  const node = await startNode(t, { keys: keystore(oldCa, { subject: 'CN=acl' }), use: { principalOf } })
  assert.match(await node.change({ keys: keystore(oldCa, { subject: 'CN=other' }) }), /lacks CLUSTER_ACTION/)
  assert.equal(await node.change({ keys: keystore(oldCa, { subject: 'CN=acl2' }) }), 'adopted')
})

for (const clientAuth of ['required', 'none']) {
  test(`a change of CA advances only as the peer allows (ssl.client.auth=${clientAuth})`, async (t) => {
    const [a, b] = await startPair(t, { clientAuth })
    assert.match(await a.change({ keys: keystore(newCa), trust: newCa.certificate }), /the peer .* presents a certificate/)
    assert.match(await a.change({ trust: bothCas }), /the peer .* rejects the new certificate/)
    // The first node has adopted its trust store alone, so the two do not wait for each other.
    assert.equal(await b.change({ keys: keystore(newCa), trust: bothCas }), 'adopted')
    assert.match(await b.change({ trust: newCa.certificate }), /ca\.pem\): the peer .* presents a certificate/)
    assert.equal(await a.change(), 'adopted')
    assert.deepEqual([await b.change(), await a.change({ trust: newCa.certificate })], ['adopted', 'adopted'])
    assert.deepEqual(
      [...a.events, ...b.events].filter((it) => !it.startsWith('tls-reload')),
      [],
      'a trial is no connection',
    )
  })
}

test('without client authentication, a certificate needs only serverAuth', async (t) => {
  const [a, b] = await startPair(t, { clientAuth: 'none' })
  assert.equal(await a.change({ keys: keystore(oldCa, { usage: 'server' }) }), 'adopted')
  assert.match(await a.change({ keys: keystore(newCa, { usage: 'server' }), trust: bothCas }), /rejects the new certificate/)
  assert.equal(await b.change({ trust: bothCas }), 'adopted')
  assert.equal(await a.change(), 'adopted')
})

test('a controller asks the brokers that connect to it', async (t) => {
  const [controller, broker] = [await startNode(t, { trust: bothCas }), await startNode(t)]
  controller.peers.push({ ...broker.address, isControllerClient: true })
  assert.match(await controller.change({ keys: keystore(newCa) }), /rejects the new certificate/)
  await broker.change({ trust: bothCas })
  assert.equal(await controller.change(), 'adopted')
  assert.match(await controller.change({ trust: newCa.certificate }), /presents a certificate/)
  await broker.change({ keys: keystore(newCa) })
  assert.equal(await controller.change(), 'adopted')
})

test("nodes that trust only each other's certificates can renew them", async (t) => {
  const [first, second, renewed] = [keystore(), keystore(), keystore()]
  const certificateOf = (pem: string): string => pem.slice(pem.indexOf('-----BEGIN CERTIFICATE'))
  const [a, b] = await startPair(t, { keys: first, trust: certificateOf(second) }, { keys: second, trust: certificateOf(first) })
  assert.deepEqual(
    (await a.credentials.mistakes()).map((it) => it.isCertain),
    [false],
  )
  assert.match(await a.change({ keys: renewed }), /rejects the new certificate/)
  assert.equal(await b.change({ trust: certificateOf(first) + certificateOf(renewed) }), 'adopted')
  assert.equal(await a.change(), 'adopted')
})

test('a server without trials, such as ZooKeeper, refuses by closing the connection', async (t) => {
  const { key, certificate: cert } = oldCa.issue({ subject: 'CN=server', hosts: [host] })
  const server = createTlsServer({ key, cert, ca: oldCa.certificate, requestCert: true }, (socket) => socket.on('error', () => {}).resume())
  const node = await startNode(t, { use: { connectsTo: 'zookeeper', accepts: false, hosts: [] } })
  node.peers.push(await listening(t, server))
  assert.match(await node.change({ trust: newCa.certificate }), /presents a certificate/)
  assert.match(await node.change({ keys: keystore(newCa), trust: oldCa.certificate }), /succeeds only with the previous stores/)
  assert.equal(await node.change({ keys: keystore() }), 'adopted')
})

test('stopped peers allow a renewal, but a new CA at once only if the certificate has expired', async (t) => {
  const node = await startNode(t, { keys: keystore(oldCa, { days: 1 }) })
  const stopped = createServer()
  node.peers.push(await listening(t, stopped))
  await once(stopped.close(), 'close')
  assert.equal(await node.change({ keys: keystore(oldCa, { days: 1 }) }), 'adopted')
  assert.match(await node.change({ keys: keystore(newCa), trust: newCa.certificate }), /do not work with the previous ones/)
  t.mock.method(node.clock, 'wall', () => Date.now() + 2 * dayMs)
  assert.equal(await node.change(), 'adopted')
})

test('a refused change is retried without a change of its files', async (t) => {
  const [a, b] = await startPair(t, { trust: bothCas }, {})
  assert.match(await a.change({ keys: keystore(newCa) }), /rejects/)
  const working = a.credentials.current
  assert.ok(hasSameKeys(loadCredentials(a.credentials.inlineSettings(), Date.now()), working), 'other threads get the working keys')
  await b.change({ trust: bothCas })
  await a.clock.advance(3_000)
  await a.credentials.update()
  assert.deepEqual([a.credentials.problems(), a.events], [[], ['tls-reload-failed', 'tls-reloaded']])
})

test('a client listener needs no trust in its own certificate, but keeps its name, purpose and chain', async (t) => {
  const intermediate = new TestAuthority('CN=intermediate', newCa)
  const node = await startNode(t, { use: { connectsTo: 'nobody' } })
  assert.equal(await node.change({ keys: keystore(intermediate, { usage: 'server' }) }), 'adopted')
  assert.match(await node.change({ keys: withoutIssuers(keystore(intermediate)) }), /lacks its intermediate CA/)
  assert.match(await node.change({ keys: keystore(newCa, { usage: 'client' }) }), /does not allow serverAuth/)
  assert.match(await node.change({ keys: keystore(newCa, { hosts: ['other'] }) }), /does not name/)
})

test('a client listener does not adopt a key store that the nodes refuse', async (t) => {
  const node = await startNode(t)
  const context = {
    use: (): TlsUse => ({ ...node.fullUse, connectsTo: 'nobody' }),
    checks: storeChecks,
    betweenNodes: () => [node.credentials],
  }
  const forClients = new ReloadingCredentials(node.ports, node.settings, context)
  await node.change({ keys: keystore(newCa) })
  await forClients.update()
  assert.match(forClients.problems()[0]?.message ?? '', /not trusted by/)
  await node.change({ trust: bothCas })
  await forClients.update()
  assert.ok(hasSameKeys(forClients.current, node.credentials.current))
})

test('an abandoned handshake does not blame a certificate', () => {
  for (const code of ['ECONNRESET', 'EPIPE'])
    assert.doesNotMatch(handshakeFailure(Object.assign(new Error('socket hang up'), { code })), /trust|certificate/)
})
