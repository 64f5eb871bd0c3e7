// @tier integration
// @seconds 15
// A controller and two brokers with TLS, whose certificates near their expiry while they run.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { apiOf } from '../../rig/api.mjs'
import { dist } from '../../rig/build.mjs'
import { cliFor } from '../../rig/cli.mjs'
import { startCluster, temporaryDirectory, until } from '../../rig/cluster.mjs'

const { TestAuthority } = await import(pathToFileURL(join(dist, 'node', 'tls', 'test-authority.js')).href)
const host = '127.0.0.1'
const directory = temporaryDirectory('certificates')
const authority = new TestAuthority()
const patience = { timeoutMs: 60_000, everyMs: 500 }
let cluster, cli

function write(name, content) {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}

function issue(id, seconds) {
  const { key, certificate } = authority.issue({ subject: `CN=node${id}`, hosts: [host], days: seconds / 86_400 })
  return write(`${id}.pem`, key + certificate)
}

async function health() {
  const { stdout, stderr } = await cli.run('health')
  return stdout + stderr
}

async function overview() {
  return (await apiOf(cluster.node(2).httpUrl).request('GET', '/cluster')).body
}

before(async () => {
  const trust = write('trust.pem', authority.certificate)
  cluster = await startCluster({
    kind: 'odradek',
    start: false,
    http: true,
    properties: {
      'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'PLAINTEXT',
      'ssl.keystore.type': 'PEM',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': trust,
    },
    perNode: async (addresses) =>
      addresses.map(({ id, port, controllerPort }) => ({
        'ssl.keystore.location': issue(id, 3600),
        'controller.quorum.voters': `1@${host}:${addresses[0].controllerPort}`,
        'process.roles': id === 1 ? 'controller' : 'broker',
        listeners: id === 1 ? `CONTROLLER://${host}:${controllerPort}` : `PLAINTEXT://${host}:${port}`,
      })),
  })
  for (const node of cluster.nodes) node.spawn()
  const config = write('client.properties', `security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=${trust}\n`)
  cli = cliFor(`${host}:${cluster.node(2).port}`, '--command-config', config)
  await until('the cluster is healthy', async () => /is healthy.* 2 up/s.test(await health()), patience)
})
after(() => cluster?.stop())

test('health and metrics name the expiring certificates of brokers and of the controller', async () => {
  const report = await cli.ok('health')
  for (const { id, httpUrl } of cluster.nodes) {
    assert.match(report, new RegExp(`Warning: On node ${id} .*"CN=node${id}" expires on`))
    const metrics = await (await fetch(`${httpUrl}/metrics`)).text()
    assert.match(metrics, /^odradek_tls_certificate_expiring\{owner="listener CONTROLLER",store="key",subject="CN=node\d"\} 1$/m)
    assert.match(metrics, /^odradek_tls_certificate_expiring\{.*store="trust".*\} 0$/m)
    assert.match(metrics, /^odradek_tls_certificate_expiry_timestamp_seconds\{.*\} \d{10}$/m)
  }
})

test('the console includes the report of the active controller', () =>
  until('it warns of node 1', async () => (await overview()).warnings?.some((it) => it.message.includes('CN=node1')), patience))

test('an expired certificate makes the cluster unhealthy until it is replaced', async () => {
  // A node refuses a certificate that expires before it is loaded, so a slow node gets a longer one.
  for (let seconds = 5, outcome; outcome !== 'tls-reloaded'; seconds *= 2) {
    const log = () => cluster.node(3).logTail(1_000_000)
    const start = log().length
    issue(3, seconds)
    outcome = await until('node 3 reads the file', () => /PLAINTEXT.*(tls-reload(ed|-failed))/.exec(log().slice(start))?.[1], patience)
  }
  await until('health names the cause', async () => /NOT healthy.*Broker 3 .*certificate has expired/s.test(await health()), patience)
  await until('the console names the broker', async () => (await overview()).brokers?.[1].state === 'unreachable', patience)
  // Metadata names a random broker as the controller.
  await Promise.all([1, 2, 3, 4].map((it) => cli.ok(`topic create t${it} --replication-factor 1 --dry-run`)))
  issue(3, 1e8)
  await until('the warning is gone', async () => /is healthy(?!.*On node 3)/s.test(await health()), patience)
})
