// @tier integration
// The schema registry applies the TLS settings, logins and ACLs of a Kafka listener.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startNode } from '../../../dist/api/index.js'
import { TestAuthority } from '../../../dist/node/tls/test-authority.js'
import { startCluster } from '../../../dist/testing/index.js'
import { cliFor } from '../../rig/cli.mjs'
import { IdentityProvider } from '../../rig/identity-provider.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { registryAt } from '../../rig/registry-client.mjs'

const authority = new TestAuthority()
const ca = authority.certificate

function certificateOf(user, issuer = authority) {
  const { key, certificate } = issuer.issue({ subject: `CN=${user}`, hosts: ['127.0.0.1'] })
  return { key, cert: certificate }
}

/** Its inter-broker listener is open to a super user, which must not open the registry. Alice may write to `orders`. */
async function start(t, protocol, properties) {
  const { key, cert } = certificateOf('node')
  const node = await startNode(
    {
      'log.dirs': temporaryDirectory('registry'),
      listeners: 'INTERNAL://127.0.0.1:0,CLIENT://127.0.0.1:0',
      'listener.security.protocol.map': `INTERNAL:PLAINTEXT,CLIENT:${protocol},CONTROLLER:PLAINTEXT`,
      'inter.broker.listener.name': 'INTERNAL',
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.key': key,
      'ssl.keystore.certificate.chain': cert,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.certificates': ca,
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
      'odradek.schema.registry.listener': '127.0.0.1:0',
      ...properties,
    },
    { onLog: () => {} },
  )
  t.after(() => node.stop())
  const cli = cliFor(node.bootstrapServers)
  await cli.ok('acl create --allow-principal User:alice --producer --topic orders')
  const statusOf = async (options, topic = 'orders') =>
    (await registryAt(node.schemaRegistryUrl, { ca, ...options }).register(topic)).status
  return { cli, statusOf }
}

test('SASL_SSL: passwords and tokens, with the client certificate that the listener requires', async (t) => {
  const provider = await IdentityProvider.start()
  t.after(() => provider.stop())
  const { cli, statusOf } = await start(t, 'SASL_SSL', {
    ...provider.listenerProperties('CLIENT'),
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
    'listener.name.client.scram-sha-256.sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
    'listener.name.client.scram-sha-512.sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
    'listener.name.client.ssl.client.auth': 'required',
  })
  await cli.ok('user create alice', { input: 'secret\n' })
  const tls = certificateOf('alice')
  const alice = { ...tls, auth: 'alice:secret' }
  const bearer = (...token) => ({ ...tls, headers: { authorization: `Bearer ${provider.token(...token)}` } })

  const burst = await Promise.all(Array.from({ length: 10 }, () => statusOf(alice)))
  assert.deepEqual(new Set(burst), new Set([200]))
  assert.equal(await statusOf(bearer({ sub: 'alice' })), 200)
  assert.equal(await statusOf(alice, 'payments'), 403)
  assert.equal(await statusOf(bearer({ sub: 'bob' })), 403)
  const refused = [tls, { auth: alice.auth }, { ...tls, auth: 'alice:wrong' }, bearer({ sub: 'alice', exp: 1 })]
  assert.deepEqual(await Promise.all(refused.map((it) => statusOf(it))), [401, 401, 401, 401])

  await cli.ok('user delete alice --yes')
  await until('the deleted user is refused', async () => (await statusOf(alice)) === 401, { everyMs: 200 })
})

test('SSL: the certificate names the user, also in a resumed session', async (t) => {
  const { statusOf } = await start(t, 'SSL', { 'ssl.client.auth': 'required', 'ssl.principal.mapping.rules': 'RULE:^CN=([a-z]+)$/$1/' })
  const clients = [certificateOf('alice'), certificateOf('bob'), certificateOf('123'), certificateOf('alice', new TestAuthority()), {}]
  for (const connection of ['keep-alive', 'close', 'close'])
    assert.deepEqual(await Promise.all(clients.map((it) => statusOf({ ...it, headers: { connection } }))), [200, 403, 401, 401, 401])
})

test('SSL: a certificate is needed as soon as a dynamic setting requires it', async (t) => {
  const { cli, statusOf } = await start(t, 'SSL', { 'node.id': 1, 'ssl.principal.mapping.rules': 'RULE:^CN=([a-z]+)$/$1/' })
  assert.equal(await statusOf({}), 200)
  await cli.ok('config set --broker 1 listener.name.client.ssl.client.auth=required')
  await until('a client without a certificate is refused', async () => (await statusOf({})) === 401)
  assert.equal(await statusOf(certificateOf('alice')), 200)
})

test('a secure test cluster serves HTTPS to its users', async (t) => {
  const cluster = await startCluster({ secure: true, schemaRegistry: true })
  t.after(cluster.stop)
  const register = (auth) => registryAt(cluster.schemaRegistryUrl, { ca: cluster.admin.ca, auth }).register('orders')
  assert.equal((await register(`admin:${cluster.admin.password}`)).status, 200)
  assert.equal((await register(`bob:${(await cluster.createUser('bob')).password}`)).status, 403)
  assert.equal((await register(undefined)).body.error_code, 401)
})
