// @tier integration
// `odradek doctor` against one node that has a listener for each security protocol, and two with wrong advertised addresses.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../rig/build.mjs'
import { cliFor } from '../rig/cli.mjs'
import { freePorts, startCluster } from '../rig/cluster.mjs'

const { TestAuthority } = await import(pathToFileURL(join(dist, 'node/tls/test-authority.js')).href)
const authority = new TestAuthority()
const names = ['SSL', 'SASL_PLAINTEXT', 'SASL_SSL', 'MISNAMED', 'CLOSED', 'FOREIGN', 'unused']
const ports = Object.fromEntries((await freePorts(names.length)).map((port, at) => [names[at], port]))
const login = (password) =>
  `org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="${password}" user_u="p";`
/** @type {Awaited<ReturnType<typeof startCluster>>[]} */
let [cluster, other] = []

function keystore(directory, host) {
  const { key, certificate } = authority.issue({ subject: 'CN=broker', hosts: [host] })
  writeFileSync(join(directory, `${host}.pem`), `${key}\n${certificate}`)
  return join(directory, `${host}.pem`)
}

before(async () => {
  other = await startCluster({ nodes: 1, security: 'plaintext', start: false })
  const identity = join(other.dataDir, 'data-1', 'meta.properties')
  writeFileSync(identity, readFileSync(identity, 'utf8').replace(other.clusterId, 'YW5vdGhlci1jbHVzdGVyIQ'))
  other.node(1).spawn()
  const perNode = async ([{ port, controllerPort }], directory) => {
    ports.PLAINTEXT = port
    const listeners = (over) =>
      ['PLAINTEXT', ...names.slice(0, -1)].map((name) => `${name}://127.0.0.1:${over[name] ?? ports[name]}`).join()
    writeFileSync(join(directory, 'ca.pem'), authority.certificate)
    const protocols = 'PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,MISNAMED:SSL'
    return [
      {
        listeners: `${listeners({})},CONTROLLER://127.0.0.1:${controllerPort}`,
        'advertised.listeners': listeners({ CLOSED: ports.unused, FOREIGN: other.node(1).port }),
        'listener.security.protocol.map': `${protocols},CLOSED:PLAINTEXT,FOREIGN:PLAINTEXT,CONTROLLER:PLAINTEXT`,
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.location': keystore(directory, '127.0.0.1'),
        'listener.name.misnamed.ssl.keystore.location': keystore(directory, 'broker.example'),
        'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.sasl_plaintext.plain.sasl.jaas.config': login('p'),
        'listener.name.sasl_ssl.plain.sasl.jaas.config': login('p'),
      },
    ]
  }
  cluster = await startCluster({ nodes: 1, security: 'plaintext', perNode })
  await other.waitReady()
})
after(() => Promise.all([cluster?.stop(), other?.stop()]))

async function doctor(port, protocol = 'PLAINTEXT', password = 'p') {
  const file = join(cluster.dataDir, 'client.properties')
  const trust = `ssl.truststore.type=PEM\nssl.truststore.location=${join(cluster.dataDir, 'ca.pem')}`
  writeFileSync(file, `security.protocol=${protocol}\n${trust}\nsasl.mechanism=PLAIN\nsasl.jaas.config=${login(password)}\n`)
  const { status, stdout, stderr } = await cliFor(`127.0.0.1:${port}`, '--command-config', file).run('doctor -o json')
  assert.equal(stderr, '')
  const problem = JSON.parse(stdout).findings.find(({ level }) => level === 'problem')
  assert.equal(status, problem === undefined ? 0 : 2)
  return problem
}

test('every mismatch of security protocols names the protocol of the listener', async () => {
  const protocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']
  for (const listener of protocols) {
    for (const client of protocols) {
      const problem = await doctor(ports[listener], client)
      assert.equal(problem?.code, client === listener ? undefined : 'protocol', `${client} to ${listener}: ${problem?.message}`)
      if (problem !== undefined) assert.match(problem.remedy, new RegExp(`(=| or )${listener}\\b`))
    }
  }
})

test('a wrong password and a certificate for another name are distinguished', async () => {
  assert.equal((await doctor(ports.SASL_SSL, 'SASL_SSL', 'wrong')).code, 'login')
  const { code, remedy } = await doctor(ports.MISNAMED, 'SSL')
  assert.equal(code, 'certificate-name')
  assert.match(remedy, /Add 127\.0\.0\.1 to the subject alternative names/)
})

test('a wrong advertised address gets the corrected line, with the other listeners unchanged', async () => {
  const { code, remedy } = await doctor(ports.CLOSED)
  assert.equal(code, 'refused')
  assert.match(remedy, new RegExp(`advertised.listeners=PLAINTEXT://.*,CLOSED://127.0.0.1:${ports.CLOSED},FOREIGN://`))
  assert.equal((await doctor(ports.FOREIGN)).code, 'wrong-cluster')
})

test('a closed port, a controller listener and another service are recognised', async (t) => {
  const server = createServer((socket) =>
    socket
      .on('error', () => {})
      .resume()
      .end('SSH-2.0-test\r\n'),
  ).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  assert.equal((await doctor(server.address().port)).code, 'not-kafka')
  assert.equal((await doctor(ports.unused)).code, 'refused')
  assert.equal((await doctor(cluster.node(1).controllerPort)).code, 'controller')
})
