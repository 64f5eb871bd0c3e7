// @tier integration
// @seconds 35
// Stock clients use one secured node with every kind of credentials that they support, right and wrong. The node logs at debug level, and
// the last tests search its log and its responses for secrets. CLUSTER=kafka runs the same tests against Kafka.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, describe, test } from 'node:test'
import { underTest } from '../../rig/cluster.mjs'
import { IdentityProvider } from '../../rig/identity-provider.mjs'
import { Node } from '../../rig/node.mjs'
import { without } from '../../rig/peers.mjs'
import { passwordMechanisms, passwordOf, startSecuredNode } from './secured-node.mjs'
import { JavaClient, startFranzGo, startKafkajs, startKafkaPython, startLibrdkafka, startOldKafkaPython } from './stock-clients.mjs'

const loginFailed = /Authentication failed|SASL_AUTHENTICATION_FAILED|SaslAuthenticationFailed/i
/** kafkajs ignores the server's challenge, and fails on its next request. */
const invalidToken = /invalid_token|unexpected data in oauth response|not valid given the current SASL state/
const notAuthorized = /Topic.?Authorization.?Failed|Not authorized to access topics|Cluster.?Authorization.?Failed/i
const untrustedServer = /SSL handshake failed|certificate verify failed|unknown authority|unable to verify|self.signed|signature failure/i
const untrustedClient = /SslAuthenticationException|alert|certificate required|unknown.ca|unknown.certificate|bad.certificate/i
/** Node.js cannot send a TLS alert for a certificate that it rejects, so Odradek closes the connection and logs the cause. */
const untrustedCertificate =
  underTest === 'kafka'
    ? untrustedClient
    : /TimeoutException|brokers are down|disconnect|closed|EOF|reset|EPIPE|broken pipe|Unable to bootstrap|alert/i

describe('a node with the server.properties of a secured Kafka', { skip: without('java') }, () => {
  let java
  let provider
  let secured
  /** Tokens are secrets too. */
  const tokens = []

  const clients = {
    java: { start: () => ({ roundTrip: (command) => java.roundTrip(command), stop: async () => {} }), needs: [] },
    librdkafka: { start: startLibrdkafka, needs: ['python'] },
    'franz-go': { start: startFranzGo, needs: ['franz'] },
    kafkajs: { start: startKafkajs, needs: [] },
    'kafka-python': { start: startKafkaPython, needs: ['python'] },
  }

  before(async () => {
    java = new JavaClient()
    provider = await IdentityProvider.start()
    secured = await startSecuredNode(java, provider)
    const topics = [...Object.keys(clients), 'old'].flatMap((name) => [`alice-${name}`, `ANONYMOUS-${name}`])
    await secured.createTopics([...topics, 'alice-load'])
  })
  after(async () => {
    await java?.stop()
    await provider?.stop()
    await secured?.stop()
  })

  const over = (listener) => ({ ...secured.endpoint(listener), ...(listener === 'LEGACY' ? {} : secured.certificates.trust) })
  const login = (listener, mechanism, username, password = passwordOf(username)) => ({ ...over(listener), mechanism, username, password })
  function bearer(claims) {
    tokens.push(provider.token({ sub: 'alice', ...claims }))
    return { ...over('CLIENT'), mechanism: 'OAUTHBEARER', token: tokens.at(-1) }
  }

  /** Starts a client for the enclosing suite, and returns functions that declare its tests. */
  function useClient(name, start) {
    let client
    before(() => (client = start()))
    after(() => client?.stop())
    const run = (value, connection, retryForMs) => client.roundTrip({ topic: `alice-${name}`, value, retryForMs, ...connection() })
    return {
      works: (title, connection) => void test(title, async () => assert.equal(await run(title, connection, 30_000), title)),
      fails: (title, message, connection) =>
        void test(title, async () => {
          const failure = (retryForMs) => run(title, connection, retryForMs).then(() => assert.fail('the client was served'), String)
          // On a busy machine, the client may give up before its first attempt has failed.
          const quick = await failure(700)
          assert.match(message.test(quick) ? quick : await failure(10_000), message)
        }),
    }
  }

  describe('serves', { concurrency: 3 }, () => {
    for (const [name, { start, needs }] of Object.entries(clients)) {
      describe(name, { skip: without(...needs), concurrency: 1 }, () => {
        const { works, fails } = useClient(name, start)
        // With Kafka too, kafka-python drops a response that arrives together with the end of its connection.
        const refusal = (message) => (name === 'kafka-python' ? new RegExp(`${message.source}|socket disconnected`, 'i') : message)
        works('TLS, as ANONYMOUS', () => ({ ...over('TLS'), topic: `ANONYMOUS-${name}` }))
        fails('TLS, trusting another authority', untrustedServer, () => ({ ...over('TLS'), ...secured.certificates.otherTrust }))
        works('mutual TLS, as the mapped name', () => ({ ...over('MTLS'), ...secured.certificates.alice }))
        fails('mutual TLS without a certificate', refusal(untrustedClient), () => over('MTLS'))
        fails('mutual TLS with a certificate of another authority', untrustedCertificate, () => ({
          ...over('MTLS'),
          ...secured.certificates.stranger,
        }))
        for (const mechanism of passwordMechanisms) {
          works(mechanism, () => login('CLIENT', mechanism, 'alice'))
          fails(`${mechanism} with a wrong password`, refusal(loginFailed), () => login('CLIENT', mechanism, 'alice', 'canary-wrong'))
        }
        works('OAUTHBEARER', () => bearer({}))
        fails('OAUTHBEARER with a token for another audience', refusal(invalidToken), () => bearer({ aud: 'other' }))
        works('SCRAM-SHA-256 without TLS', () => login('LEGACY', 'SCRAM-SHA-256', 'alice'))
        fails('a mechanism that the listener does not enable', refusal(/mechanism/i), () => login('LEGACY', 'SCRAM-SHA-512', 'alice'))
        fails('a user without ACLs', notAuthorized, () => login('CLIENT', 'PLAIN', 'bob'))
      })
    }

    describe('kafka-python 2.0.2, which sends SaslHandshake v0 and unframed tokens', { skip: without('oldPython'), concurrency: 1 }, () => {
      const { works, fails } = useClient('old', startOldKafkaPython)
      for (const mechanism of passwordMechanisms) works(mechanism, () => login('CLIENT', mechanism, 'alice'))
      works('OAUTHBEARER', () => bearer({}))
      works('PLAIN without TLS', () => login('LEGACY', 'PLAIN', 'alice'))
      // This handshake has no error response: the broker closes the connection.
      fails('PLAIN with a wrong password', /Error receiving reply/, () => login('LEGACY', 'PLAIN', 'alice', 'canary-wrong'))
    })
  })

  test('Java clients re-authenticate under load, and no record is lost, repeated or reordered', async () => {
    const settings = java.settings(login('REAUTH', 'SCRAM-SHA-512', 'alice'))
    const { sent, received, inOrder, clients: both } = await java.run('reauthenticate', { settings, topic: 'alice-load', times: 3 })
    assert.deepEqual({ received, inOrder }, { received: sent, inOrder: sent })
    for (const { succeeded, failed } of both) assert.ok(succeeded >= 3 && failed === 0, JSON.stringify(both))
  })

  test(
    'SEC-8: a configuration request cannot name code to load, or the source of token keys',
    { skip: underTest === 'kafka' },
    async () => {
      const changes = {
        'authorizer.class.name': 'com.example.Authorizer',
        'super.users': 'User:bob',
        'listener.name.client.principal.builder.class': 'com.example.PrincipalBuilder',
        'listener.name.client.ssl.engine.factory.class': 'com.example.EngineFactory',
        'listener.name.client.plain.sasl.server.callback.handler.class': 'com.example.Handler',
        'listener.name.client.plain.sasl.jaas.config': 'com.sun.security.auth.module.JndiLoginModule required;',
        'sasl.oauthbearer.jwks.endpoint.url': `file:${secured.directory}/keys.json`,
      }
      const accepted = []
      for (const [name, value] of Object.entries(changes)) {
        const resources = [{ resourceType: 4, resourceName: '1', configs: [{ name, configOperation: 0, value }] }]
        const { responses } = await secured.askAsSuperUser('incrementalAlterConfigs', 1, { resources, validateOnly: false })
        if (responses[0].errorCode === 0) accepted.push(name)
      }
      // Keys that are not broker settings, or that have a listener's prefix, may be stored. They must have no effect.
      assert.deepEqual(
        accepted.filter((name) => !/^super\.users$|^listener\..*\.class$/.test(name)),
        [],
      )
      const roundTrip = (user) =>
        java.roundTrip({ topic: 'alice-java', value: user, retryForMs: 30_000, ...login('CLIENT', 'PLAIN', user) })
      assert.equal(await roundTrip('alice'), 'alice')
      await assert.rejects(roundTrip('bob'), { message: notAuthorized })
    },
  )

  describe('SEC-4: keeps its secrets out of', { skip: underTest === 'kafka' }, () => {
    /** @param {string} text */
    function assertNoSecret(text) {
      const keyLine = secured.certificates.superUser.key.split('\n')[3]
      const plainLogin = Buffer.from(`\0alice\0${passwordOf('alice')}`)
      const encoded = [plainLogin.toString('base64'), Buffer.from('canary').toString('hex'), '63 61 6e 61 72 79', '99,97,110,97,114,121']
      for (const secret of ['canary', keyLine, ...encoded, ...tokens.map((token) => token.split('.')[2])]) {
        assert.equal(
          text.split('\n').find((line) => line.includes(secret)),
          undefined,
        )
      }
    }
    const broker = (resourceName) => ({ resourceType: 4, resourceName })

    test('the responses to changes of secret settings, and DescribeConfigs', async () => {
      const changes = {
        'listener.name.client.ssl.keystore.password': 'canary-wrong',
        'listener.name.client.ssl.key.password': 'canary-wrong',
        'listener.name.client.ssl.keystore.key': 'canary-not-pem',
        'listener.name.client.plain.sasl.jaas.config': 'canary-module required user_x="canary-unterminated',
        'listener.name.legacy.plain.sasl.jaas.config': secured.properties['listener.name.legacy.plain.sasl.jaas.config'],
        'ssl.truststore.password': 'canary-wrong',
      }
      for (const [name, value] of Object.entries(changes)) {
        for (const resourceName of ['1', '']) {
          const resources = [{ ...broker(resourceName), configs: [{ name, configOperation: 0, value }] }]
          assertNoSecret(JSON.stringify(await secured.askAsSuperUser('incrementalAlterConfigs', 1, { resources, validateOnly: false })))
        }
      }
      const resources = ['1', ''].map((name) => ({ ...broker(name), configurationKeys: null }))
      const { results } = await secured.askAsSuperUser('describeConfigs', 4, { resources, includeSynonyms: true })
      assertNoSecret(JSON.stringify(results, null, 1))
      const { value, isSensitive } = results[0].configs.find(({ name }) => name === 'ssl.keystore.password')
      assert.deepEqual({ value, isSensitive }, { value: null, isSensitive: true })
    })

    test('its log', () => {
      const log = readFileSync(secured.node.logFile, 'utf8')
      assert.match(log, /DEBUG/i)
      assert.match(log, /Failed authentication .* not issued by a CA in the trust store/)
      assertNoSecret(log)
    })

    test('the errors of a start with wrong secrets', async () => {
      secured.node.kill('SIGTERM')
      await secured.node.waitDown()
      const mistakes = {
        'ssl.keystore.password': 'canary-wrong',
        'ssl.key.password': 'canary-wrong',
        'ssl.truststore.password': 'canary-wrong',
        'listener.name.client.plain.sasl.jaas.config': 'org.apache.kafka.common.security.plain.PlainLoginModule required user_x="canary',
        'listener.name.legacy.plain.sasl.jaas.config': 'org.apache.kafka.common.security.plain.PlainLoginModule required user_x "canary";',
      }
      for (const [index, [name, value]] of Object.entries(mistakes).entries()) {
        const { port, controllerPort, dataDir } = secured.node
        const properties = { ...secured.properties, [name]: value }
        const node = new Node({ kind: underTest, id: 2 + index, port, controllerPort, dataDir, properties })
        node.environment = secured.node.environment
        node.spawn()
        await node.waitDown().finally(() => node.kill())
        const log = readFileSync(node.logFile, 'utf8')
        assert.notEqual(node.ended.code, 0)
        assert.ok(log.includes(name), `the error does not name ${name}:\n${log}`)
        assertNoSecret(log)
      }
    })
  })
})
