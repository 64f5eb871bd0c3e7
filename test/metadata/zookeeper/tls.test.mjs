// @tier integration
// Mutual TLS with a real ensemble, using generated certificates. Covers PEM and PKCS12 stores, and servers that must be rejected.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'
import { startCluster } from '../../rig/cluster.mjs'
import { onPath } from '../../rig/peers.mjs'
import { freePorts, removeDirectory, temporaryDirectory } from '../../rig/processes.mjs'
import { ports, startEnsemble, withoutZooKeeper, ZooKeeperClient } from './ensemble.mjs'

const { TlsDialer } = await import(pathToFileURL(join(dist, 'node', 'system', 'tls-dialer.js')).href)
const { zookeeperOf } = await import(pathToFileURL(join(dist, 'config', 'zookeeper-configs.js')).href)
const { ServerValues } = await import(pathToFileURL(join(dist, 'config', 'server-values.js')).href)
const { findLocalZooKeeper } = await import(pathToFileURL(join(dist, 'cli', 'ensemble', 'install.js')).href)
const sessionTimeoutMs = 3000
const password = 'not a secret'

/**
 * Creates a certificate authority and certificates signed by it. Each `name.pem` holds a certificate and its key.
 * @param {string} directory @param {string} authority @param {Record<string, string>} names the subjectAltName for each name
 */
function createCertificates(directory, authority, names) {
  const openssl = (/** @type {string[]} */ ...args) => execFileSync('openssl', args, { cwd: directory, stdio: 'pipe' })
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes']
  openssl('req', '-x509', ...key, '-keyout', `${authority}.key`, '-out', `${authority}.pem`, '-subj', `/CN=${authority}`, '-days', '2')
  for (const [name, alternative] of Object.entries(names)) {
    openssl('req', ...key, '-keyout', `${name}.key`, '-out', `${name}.csr`, '-subj', `/CN=${name}`)
    writeFileSync(join(directory, `${name}.ext`), `subjectAltName=${alternative}\n`)
    const by = ['-CA', `${authority}.pem`, '-CAkey', `${authority}.key`, '-CAcreateserial', '-days', '2', '-extfile', `${name}.ext`]
    openssl('x509', '-req', '-in', `${name}.csr`, ...by, '-out', `${name}.crt`)
    const text = ['crt', 'key'].map((ending) => readFileSync(join(directory, `${name}.${ending}`), 'utf8')).join('')
    writeFileSync(join(directory, `${name}.pem`), text)
    openssl('pkcs12', '-export', '-in', `${name}.pem`, '-out', `${name}.p12`, '-passout', `pass:${password}`)
  }
}

/** ZooKeeper's TLS needs Netty, but the manifest of Debian's package lists only some of Netty's jars. */
function installWithNetty() {
  const found = findLocalZooKeeper()
  const missing = ['codec', 'resolver', 'transport-native-unix-common'].map((name) => join(dirname(found.classPath), `netty-${name}.jar`))
  return { classPath: [found.classPath, ...missing.filter((path) => existsSync(path))].join(delimiter) }
}

const skip = withoutZooKeeper() || (onPath('openssl') === undefined && 'needs openssl')

describe('TLS to the ensemble', { skip }, () => {
  const directory = temporaryDirectory('certificates')
  const file = (/** @type {string} */ name) => join(directory, name)
  let securePort = 0
  /** @type {Awaited<ReturnType<typeof startEnsemble>>} */
  let ensemble

  before(async () => {
    createCertificates(directory, 'authority', { server: 'IP:127.0.0.1', node: 'DNS:node' })
    createCertificates(directory, 'stranger', { other: 'IP:127.0.0.1' })
    ;[securePort = 0] = await freePorts(1)
    ensemble = await startEnsemble({
      size: 1,
      install: installWithNetty(),
      settings: [
        'serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory',
        `secureClientPort=${securePort}`,
        'secureClientPortAddress=127.0.0.1',
        `ssl.keyStore.location=${file('server.pem')}`,
        `ssl.trustStore.location=${file('authority.pem')}`,
        'ssl.clientAuth=need',
      ],
    })
  })
  after(async () => {
    await ensemble?.remove()
    removeDirectory(directory)
  })

  /** @param {object} changes `zookeeper.ssl.*` properties, without that prefix */
  function settingsWith(changes) {
    const all = { 'client.enable': 'true', 'keystore.location': file('node.pem'), 'truststore.location': file('authority.pem'), ...changes }
    const layer = new Map(Object.entries(all).map(([name, value]) => [`zookeeper.ssl.${name}`, value]))
    return zookeeperOf(new ServerValues(layer.set('zookeeper.connect', '127.0.0.1'))).tls
  }

  /** Sends one request over TLS, and returns whether it succeeded and the client's log. @param {object} tls @param {string} [host] */
  async function tryWith(tls, host = '127.0.0.1') {
    /** @type {string[]} */
    const lines = []
    /** @type {(succeeded: boolean) => void} */
    let refuse = () => {}
    const refused = new Promise((resolve) => (refuse = resolve))
    const write = (/** @type {string} */ _level, /** @type {string} */ _event, /** @type {string} */ text) => {
      lines.push(text)
      refuse(false)
    }
    const network = new TlsDialer({ network: ports.network, log: { write } }, settingsWith(tls))
    const zk = new ZooKeeperClient({ ...ports, network }, { connect: `${host}:${securePort}`, sessionTimeoutMs })
    zk.start({ onSession: () => {}, onWatch: () => {} })
    const request = zk.exists('/zookeeper').then(
      (stat) => stat !== null,
      () => false,
    )
    const succeeded = await Promise.race([request, refused])
    await zk.close()
    return { succeeded, logged: lines.join('\n') }
  }

  test('PEM and PKCS12 keystores both work', async () => {
    assert.deepEqual(await tryWith({}), { succeeded: true, logged: '' })
    const keystore = { 'keystore.location': file('node.p12'), 'keystore.password': password }
    assert.deepEqual(await tryWith(keystore), { succeeded: true, logged: '' })
  })

  test('a server with an untrusted authority or a wrong host name is rejected, and the reason is logged', async () => {
    const stranger = await tryWith({ 'truststore.location': file('stranger.pem') })
    assert.equal(stranger.succeeded, false)
    assert.match(stranger.logged, /TLS handshake with ZooKeeper failed: .*zookeeper\.ssl/)
    const named = await tryWith({}, 'localhost')
    assert.equal(named.succeeded, false)
    assert.match(named.logged, /ERR_TLS_CERT_ALTNAME_INVALID/)
    assert.equal((await tryWith({ 'endpoint.identification.algorithm': '' }, 'localhost')).succeeded, true)
  })

  test('an unreadable store is reported before connecting', async () => {
    const load = (/** @type {object} */ changes) => ports.tlsStores.load(settingsWith(changes))
    await assert.rejects(load({ 'truststore.location': file('nowhere.pem') }), /zookeeper\.ssl\.truststore\.location: .* cannot be read/)
    await assert.rejects(load({ 'truststore.location': file('node.key'), 'truststore.type': 'PEM' }), /contains no certificate/)
    const wrong = { 'keystore.location': file('node.p12'), 'keystore.password': 'wrong' }
    await assert.rejects(load(wrong), /zookeeper\.ssl\.keystore\.password: is not the password/)
  })

  test('a node starts using only the secure port', async () => {
    const cluster = await startCluster({
      nodes: 1,
      properties: {
        'zookeeper.connect': `127.0.0.1:${securePort}/kafka`,
        'zookeeper.ssl.client.enable': 'true',
        'zookeeper.clientCnxnSocket': 'org.apache.zookeeper.ClientCnxnSocketNetty',
        'zookeeper.ssl.keystore.location': file('node.p12'),
        'zookeeper.ssl.keystore.password': password,
        'zookeeper.ssl.truststore.location': file('authority.pem'),
      },
    })
    const zk = new ZooKeeperClient(ports, { connect: `${ensemble.connect}/kafka`, sessionTimeoutMs })
    zk.start({ onSession: () => {}, onWatch: () => {} })
    try {
      assert.deepEqual(await zk.children('/brokers/ids'), ['1'])
    } finally {
      await zk.close()
      await cluster.stop()
    }
  })
})
