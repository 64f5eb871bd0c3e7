// One node, Odradek or Kafka, with the server.properties of a typical secured Kafka: JKS stores, several listeners and an authorizer.
// Every secret contains `canary`, so that a test can search for all of them at once.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { pathToFileURL } from 'node:url'
import { dist } from '../../rig/build.mjs'
import { underTest } from '../../rig/cluster.mjs'
import { Node } from '../../rig/node.mjs'
import { freePorts, removeDirectory, temporaryDirectory, until } from '../../rig/processes.mjs'
import { Wire } from '../../rig/wire.mjs'
import { aclOf } from './scenarios.mjs'

const { TestAuthority } = await import(pathToFileURL(join(dist, 'node', 'tls', 'test-authority.js')).href)

export const storePassword = 'canary-store'
export const keyPassword = 'canary-key'
/** @param {string} user */
export const passwordOf = (user) => `canary-${user}`
export const passwordMechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']

const protocols = {
  INTERNAL: 'SSL',
  TLS: 'SSL',
  MTLS: 'SSL',
  CLIENT: 'SASL_SSL',
  LEGACY: 'SASL_PLAINTEXT',
  REAUTH: 'SASL_SSL',
  CONTROLLER: 'SSL',
}
const modules = 'org.apache.kafka.common.security'
const plainLogin = `${modules}.plain.PlainLoginModule required user_alice="${passwordOf('alice')}" user_bob="${passwordOf('bob')}";`
const scramLogin = `${modules}.scram.ScramLoginModule required;`

/** Writes certificates in PEM and JKS. `stranger` has alice's name, but another authority. @param {import('../../rig/java.mjs').Java} java */
async function writeCertificates(java, directory) {
  const write = (name, text) => {
    writeFileSync(join(directory, name), text)
    return join(directory, name)
  }
  const writeStore = async (name, entry) => {
    await java.run('writeKeyStore', { file: join(directory, name), password: storePassword, keyPassword, ...entry })
    return join(directory, name)
  }
  const trust = async (name, { certificate }) => ({
    authority: write(`${name}.crt`, certificate),
    trustStore: await writeStore(`${name}.jks`, { certificate }),
  })
  const identity = async (name, authority, subject) => {
    const pem = authority.issue({ subject, hosts: ['localhost', '127.0.0.1'], keyType: 'rsa' })
    const files = { certificate: write(`${name}.crt`, pem.certificate), key: write(`${name}.key`, pem.key) }
    return { pem, files: { ...files, keyStore: await writeStore(`${name}.jks`, pem) } }
  }
  const [authority, other] = [new TestAuthority(), new TestAuthority()]
  const broker = await identity('broker', authority, 'CN=broker,OU=Kafka,O=Example')
  return {
    trust: await trust('authority', authority),
    otherTrust: await trust('other-authority', other),
    broker: broker.files,
    alice: (await identity('alice', authority, 'CN=Alice,OU=Clients,O=Example')).files,
    stranger: (await identity('stranger', other, 'CN=Alice,OU=Clients,O=Example')).files,
    superUser: { ca: authority.certificate, cert: broker.pem.certificate, key: broker.pem.key },
  }
}

function serverProperties(directory, ports, certificates, provider) {
  const listeners = Object.keys(protocols).map((name) => `${name}://127.0.0.1:${ports[name]}`)
  return {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@127.0.0.1:${ports.CONTROLLER}`,
    'log.dirs': join(directory, 'data'),
    'offsets.topic.replication.factor': 1,
    'offsets.topic.num.partitions': 1,
    'group.initial.rebalance.delay.ms': 0,

    listeners: listeners.join(),
    'advertised.listeners': listeners.slice(0, -1).join(),
    'listener.security.protocol.map': Object.entries(protocols)
      .map((entry) => entry.join(':'))
      .join(),
    'inter.broker.listener.name': 'INTERNAL',
    'controller.listener.names': 'CONTROLLER',

    'ssl.keystore.location': certificates.broker.keyStore,
    'ssl.keystore.password': storePassword,
    'ssl.key.password': keyPassword,
    'ssl.truststore.location': certificates.trust.trustStore,
    'ssl.truststore.password': storePassword,
    'ssl.enabled.protocols': 'TLSv1.2,TLSv1.3',
    'ssl.endpoint.identification.algorithm': 'https',
    'ssl.client.auth': 'required',
    'listener.name.tls.ssl.client.auth': 'none',
    'ssl.principal.mapping.rules': 'RULE:^CN=(.*?),OU=.*$/$1/L,DEFAULT',

    'sasl.enabled.mechanisms': [...passwordMechanisms, 'OAUTHBEARER'].join(),
    'listener.name.client.plain.sasl.jaas.config': plainLogin,
    'listener.name.client.scram-sha-256.sasl.jaas.config': scramLogin,
    'listener.name.client.scram-sha-512.sasl.jaas.config': scramLogin,
    'listener.name.client.oauthbearer.sasl.jaas.config': `${modules}.oauthbearer.OAuthBearerLoginModule required;`,
    'listener.name.client.oauthbearer.sasl.server.callback.handler.class': `${modules}.oauthbearer.OAuthBearerValidatorCallbackHandler`,
    'sasl.oauthbearer.jwks.endpoint.url': provider.jwksUrl,
    'sasl.oauthbearer.expected.issuer': provider.issuer,
    'sasl.oauthbearer.expected.audience': provider.audience,
    'listener.name.legacy.sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256',
    'listener.name.legacy.plain.sasl.jaas.config': plainLogin,
    'listener.name.legacy.scram-sha-256.sasl.jaas.config': scramLogin,
    'listener.name.reauth.sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'listener.name.reauth.scram-sha-512.sasl.jaas.config': scramLogin,
    'listener.name.reauth.scram-sha-512.connections.max.reauth.ms': 1500,

    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'false',
    'super.users': 'User:broker',
  }
}

/**
 * Starts the node at debug level. Alice may use the topics and groups whose names start with `alice`, and ANONYMOUS those that start with
 * `ANONYMOUS`. Bob can log in, but has no ACL.
 * @param {import('../../rig/java.mjs').Java} java @param {{ jwksUrl: string, issuer: string, audience: string }} provider
 */
export async function startSecuredNode(java, provider) {
  const directory = temporaryDirectory('secured')
  const numbers = await freePorts(Object.keys(protocols).length)
  const ports = Object.fromEntries(Object.keys(protocols).map((name, index) => [name, numbers[index]]))
  const certificates = await writeCertificates(java, directory)
  const properties = serverProperties(directory, ports, certificates, provider)
  const node = new Node({ kind: underTest, id: 1, port: ports.LEGACY, controllerPort: ports.CONTROLLER, dataDir: directory, properties })
  node.environment = { ODRADEK_LOG_LEVEL: 'debug' }
  if (underTest === 'kafka') node.flags = [`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${provider.jwksUrl}`]
  const credentials = ['SCRAM-SHA-256', 'SCRAM-SHA-512'].flatMap((mechanism) =>
    ['alice', 'bob'].flatMap((user) => ['--add-scram', `${mechanism}=[name=${user},password=${passwordOf(user)}]`]),
  )
  await node.format(...credentials)
  await node.restart()

  /** Sends a request with the broker's certificate. */
  async function askAsSuperUser(api, version, body) {
    const wire = new Wire(connect({ host: '127.0.0.1', port: ports.INTERNAL, ...certificates.superUser }))
    try {
      await once(wire.socket, 'secureConnect')
      return await wire.call(api, version, body, 60_000)
    } finally {
      wire.close()
    }
  }

  const creations = ['alice', 'ANONYMOUS'].flatMap((user) => ['topic:Read', 'topic:Write', 'group:Read'].map((acl) => aclOf(acl, user)))
  await until('the ACLs are created', async () =>
    (await askAsSuperUser('createAcls', 3, { creations })).results.every(({ errorCode }) => errorCode === 0),
  )
  return {
    node,
    directory,
    ports,
    properties,
    certificates,
    askAsSuperUser,
    /** @param {keyof typeof protocols} listener */
    endpoint: (listener) => ({ bootstrap: `127.0.0.1:${ports[listener]}`, protocol: protocols[listener] }),
    /** Once the broker serves the topics, it has applied the ACLs too. @param {string[]} names */
    async createTopics(names) {
      const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1 }))
      await askAsSuperUser('createTopics', 7, { topics, timeoutMs: 60_000 })
      await until('the topics are served', async () => {
        const served = await askAsSuperUser('describeProducers', 0, { topics: names.map((name) => ({ name, partitionIndexes: [0] })) })
        return served.topics.every(({ partitions }) => partitions[0].errorCode === 0)
      })
    },
    async stop() {
      node.kill('SIGKILL')
      await node.waitDown()
      const contained = await node.containedErrors()
      removeDirectory(directory)
      assert.deepEqual(contained, [])
    },
  }
}
