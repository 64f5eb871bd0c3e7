// @tier integration
// @seconds 15
// Two controllers and a broker with mutual TLS get stores that would cut them off.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../rig/build.mjs'
import { cliFor } from '../rig/cli.mjs'
import { startCluster, temporaryDirectory, until } from '../rig/cluster.mjs'

const { TestAuthority } = await import(pathToFileURL(join(dist, 'node', 'tls', 'test-authority.js')).href)
const host = '127.0.0.1'
const directory = temporaryDirectory('tls-renewal')
const [oldCa, newCa] = ['CN=old', 'CN=new'].map((name) => new TestAuthority(name))
const bothCas = oldCa.certificate + newCa.certificate
const patience = { timeoutMs: 90_000, everyMs: 500 }
const [controllers, broker] = [[1, 2], 3]
let cluster, cli

function write(name, content) {
  writeFileSync(join(directory, name), content)
  return join(directory, name)
}

function issue(id, authority, request = {}) {
  const { key, certificate } = authority.issue({ subject: `CN=node${id}`, hosts: [host], ...request })
  return write(`node-${id}.pem`, key + certificate)
}

const trust = (id, certificates) => write(`trust-${id}.pem`, certificates)
const metricsOf = async (id) => (await fetch(`${cluster.node(id).httpUrl}/metrics`)).text()

function healthShows(...patterns) {
  const matches = ({ stdout }) => patterns.every((it) => it.test(stdout))
  return until(`health shows ${patterns.join()}`, async () => matches(await cli.run('health')), patience)
}

before(async () => {
  cluster = await startCluster({
    kind: 'odradek',
    start: false,
    http: true,
    properties: {
      'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL',
      'inter.broker.listener.name': 'PLAINTEXT',
      'listener.name.controller.ssl.client.auth': 'required',
      'ssl.keystore.type': 'PEM',
      'ssl.truststore.type': 'PEM',
    },
    perNode: async (addresses) =>
      addresses.map(({ id, port, controllerPort }) => ({
        'ssl.keystore.location': issue(id, oldCa),
        'ssl.truststore.location': trust(id, bothCas),
        'controller.quorum.voters': controllers.map((it) => `${it}@${host}:${addresses[it - 1].controllerPort}`).join(),
        'process.roles': id === broker ? 'broker' : 'controller',
        listeners: id === broker ? `PLAINTEXT://${host}:${port}` : `CONTROLLER://${host}:${controllerPort}`,
      })),
  })
  for (const node of cluster.nodes) node.spawn()
  const settings = `security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=${trust('client', bothCas)}\n`
  cli = cliFor(`${host}:${cluster.node(broker).port}`, '--command-config', write('client.properties', settings))
  await healthShows(/is healthy/)
})
after(() => cluster?.stop())

test('health names the refusals of the broker, the active controller and the standby', async () => {
  const ids = [...controllers, broker]
  for (const id of ids) issue(id, oldCa, { usage: 'server' })
  const refusalOf = (id) => new RegExp(`Node ${id} .*refused a changed certificate.*node-${id}\\.pem.*clientAuth.*a restart would load`)
  await healthShows(/NOT healthy/, ...ids.map(refusalOf))
  for (const id of ids) assert.match(await metricsOf(id), /^odradek_tls_reload_refused\{owner="listener CONTROLLER"\} 1$/m)
})

test("controllers keep the CA of a broker's certificate until the broker has renewed it", async () => {
  for (const id of controllers) {
    issue(id, newCa)
    trust(id, newCa.certificate)
  }
  await healthShows(...controllers.map((id) => new RegExp(`trust-${id}\\.pem\\): node 3 .* presents a certificate`)))
  issue(broker, newCa)
  await healthShows(/is healthy/)
  assert.doesNotMatch(await metricsOf(broker), /^odradek_tls_reload_refused.* 1$/m)
})
