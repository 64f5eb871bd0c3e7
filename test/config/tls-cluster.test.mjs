// @tier integration
// @seconds 20
// A controller and two brokers that use mutual TLS everywhere: start-up errors, wrong protocols, and a change of CA without a restart.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect as connectTcp } from 'node:net'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { connect } from 'node:tls'
import { pathToFileURL } from 'node:url'
import { dist } from '../rig/build.mjs'
import { freePorts, startCluster, temporaryDirectory, until } from '../rig/cluster.mjs'
import { ask } from '../rig/wire.mjs'

const { TestAuthority } = await import(pathToFileURL(join(dist, 'node', 'tls', 'test-authority.js')).href)
const host = '127.0.0.1'
const directory = temporaryDirectory('tls')
const [oldCa, newCa] = ['CN=old', 'CN=new'].map((name) => new TestAuthority(name))
const invalidRequest = 42
const topicAlreadyExists = 36

/** @param {string} name @param {string} content */
function write(name, content) {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}

/** @param {string} name @param {any} authority */
function writeKeystore(name, authority, subject = 'CN=node') {
  const { key, certificate } = authority.issue({ subject, hosts: [host] })
  return write(name, key + certificate)
}

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster
/** The SSL ports, by node id. @type {number[]} */
let securePorts

const logOf = (/** @type {number} */ id) => cluster.node(id).logTail(1_000_000)
const logged = (/** @type {number} */ id, /** @type {RegExp} */ pattern) =>
  until(`node ${id} logs ${pattern}`, () => pattern.test(logOf(id)), { timeoutMs: 60_000 })

before(async () => {
  securePorts = await freePorts(4)
  cluster = await startCluster({
    kind: 'odradek',
    start: false,
    properties: {
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,INTERNAL:SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'INTERNAL',
      'ssl.keystore.type': 'PEM',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': write('trust.pem', oldCa.certificate),
      'ssl.client.auth': 'required',
      'ssl.principal.mapping.rules': 'RULE:^CN=(node)$/$1/',
    },
    perNode: async (addresses) =>
      addresses.map(({ id, port, controllerPort }) => ({
        'ssl.keystore.location': writeKeystore(`node-${id}.pem`, oldCa),
        'controller.quorum.voters': `1@${host}:${addresses[0]?.controllerPort}`,
        'process.roles': id === 1 ? 'controller' : 'broker',
        listeners:
          id === 1 ? `CONTROLLER://${host}:${controllerPort}` : `PLAINTEXT://${host}:${port},INTERNAL://${host}:${securePorts[id]}`,
      })),
  })
  for (const node of cluster.nodes) node.spawn()
  for (const id of [1, 2, 3]) await logged(id, /node-started/)
})
after(() => cluster?.stop())

/** The issuer of the certificate that a port presents. @param {number} port */
async function issuerAt(port, subject = 'CN=node') {
  const { key, certificate } = oldCa.issue({ subject })
  const socket = connect({ host, port, ca: [oldCa.certificate, newCa.certificate], key, cert: certificate })
  await once(socket, 'secureConnect')
  const { issuer } = socket.getPeerCertificate()
  socket
    .on('error', () => {})
    .end()
    .resume()
  return issuer.CN
}

/** @param {number} id @param {string} name @param {string} value */
async function alter(id, name, value) {
  const resources = [{ resourceType: 4, resourceName: String(id), configs: [{ name, configOperation: 0, value }] }]
  return (await ask(cluster.node(id).port, 'incrementalAlterConfigs', 1, { resources })).responses[0]
}

void test('each wrong protocol gets its own log line, and a probe gets none', async () => {
  const { port } = cluster.node(2)
  const securePort = securePorts[2] ?? 0
  const send = (/** @type {number} */ to, /** @type {string} */ text) =>
    new Promise((resolve) =>
      connectTcp(to, host)
        .on('error', () => {})
        .on('close', resolve)
        .resume()
        .end(text),
    )
  await send(securePort, '')
  await assert.rejects(issuerAt(port))
  await logged(2, /on PLAINTEXT: the client started a TLS handshake/)
  assert.doesNotMatch(logOf(2), /tls-handshake-failed/)
  await send(port, 'GET / HTTP/1.1\r\n\r\n')
  await logged(2, /on PLAINTEXT: the client sent an HTTP request/)
  await send(securePort, 'GET / HTTP/1.1\r\n\r\n')
  await logged(2, /on INTERNAL .*the client sent an HTTP request/)
  await assert.rejects(ask(securePort, 'apiVersions', 0, {}))
  await logged(2, /on INTERNAL .*the client sent plaintext/)
  await ask(port, 'saslHandshake', 1, { mechanism: 'PLAIN' })
  await logged(2, /on PLAINTEXT.*does not use SASL/)
  await issuerAt(securePort, 'CN=unmapped')
  await logged(2, /no rule of ssl\.principal\.mapping\.rules matches/)
})

void test('a dynamic change is validated before it is stored', async () => {
  const name = 'listener.name.internal.ssl.keystore.location'
  const refusals = /** @type {const} */ ([
    [join(directory, 'missing.pem'), /cannot be read/],
    [writeKeystore('renamed.pem', oldCa, 'CN=renamed'), /ssl\.allow\.dn\.changes/],
    [writeKeystore('early.pem', newCa), /is not trusted by ssl\.truststore\.location/],
  ])
  for (const [path, message] of refusals) {
    const { errorCode, errorMessage } = await alter(2, name, path)
    assert.equal(errorCode, invalidRequest)
    assert.match(errorMessage, message)
  }
})

void test('the CA is replaced without a restart, by files and by dynamic settings', async () => {
  const reloads = (/** @type {number} */ id) => logOf(id).split('tls-reloaded').length - 1
  /** The controller has one TLS listener. A broker has one, and connects to the controller's. @param {number[]} ids @param {Function} change */
  const reloading = async (ids, change) => {
    const expected = ids.map((id) => reloads(id) + (id === 1 ? 1 : 2))
    await change()
    await until(`nodes ${ids.join()} have reloaded`, () => ids.every((id, at) => reloads(id) === expected[at]))
  }
  await reloading([1, 2, 3], () => write('trust.pem', oldCa.certificate + newCa.certificate))
  await reloading([1, 2, 3], async () => {
    for (const id of [1, 3]) writeKeystore(`node-${id}.pem`, newCa)
    for (const listener of ['internal', 'controller']) {
      const result = await alter(2, `listener.name.${listener}.ssl.keystore.location`, writeKeystore(`${listener}.pem`, newCa))
      assert.equal(result.errorCode, 0, result.errorMessage)
    }
  })
  for (const port of [cluster.node(1).controllerPort, ...securePorts.slice(2)]) assert.equal(await issuerAt(port), 'new')
  await reloading([1, 2, 3], () => write('trust.pem', newCa.certificate))
  // The brokers must connect again, which only their new certificates allow.
  cluster.node(1).kill()
  await cluster.node(1).waitDown()
  cluster.node(1).spawn()
  for (const id of [2, 3]) {
    const topics = [{ name: `through-${id}`, numPartitions: 1, replicationFactor: 1 }]
    await until(`broker ${id} reaches the controller`, async () => {
      const response = await ask(cluster.node(id).port, 'createTopics', 7, { topics, timeoutMs: 5_000 })
      return [0, topicAlreadyExists].includes(response.topics[0].errorCode)
    })
  }
})

void test('a node with an unusable store exits with the name of the setting', async () => {
  const node = cluster.node(3)
  node.kill()
  await node.waitDown()
  write('node-3.pem', newCa.issue({ subject: 'CN=a' }).key + newCa.issue({ subject: 'CN=a' }).certificate)
  node.spawn()
  await node.waitDown()
  assert.match(node.logTail(), /ssl\.keystore\.location: the private key in \S+ does not match the certificate/)
})
