// @tier integration
// @needs little-cpu
// A token's groups in Kafka's protocol, the HTTP API and the schema registry. The broker forwards changes to its controller.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { startNode } from '../../../dist/api/index.js'
import { loginModules } from '../../../dist/config/jaas-lookup.js'
import { cliFor } from '../../rig/cli.mjs'
import { IdentityProvider, segment } from '../../rig/identity-provider.mjs'
import '../../rig/kafkajs-guard.mjs'
import { freePorts, temporaryDirectory, until } from '../../rig/processes.mjs'
import { registryAt } from '../../rig/registry-client.mjs'
import { connect } from '../../rig/wire.mjs'
import { errorName } from './summary.mjs'

const member = { sub: 'u1', preferred_username: 'alice\nsmith', groups: ['ops', 'other'] }
const formerMember = { ...member, groups: ['other'] }
const denied = 'TOPIC_AUTHORIZATION_FAILED'
const logged = []
let provider, node, cli, clientPort, httpUrl

const bearer = (token) => ({ authorization: `Bearer ${token}` })
async function get(path, headers) {
  const response = await fetch(`${httpUrl}/api/v1${path}`, { headers })
  return { status: response.status, ...(await response.json()) }
}

async function logIn(wire, claims) {
  await wire.call('saslHandshake', 1, { mechanism: 'OAUTHBEARER' })
  const authBytes = Buffer.from(`n,a=${claims.sub},\x01auth=Bearer ${provider.token(claims)}\x01\x01`)
  assert.ok((await wire.call('saslAuthenticate', 1, { authBytes })).sessionLifetimeMs > 0)
}

async function connectAs(t, claims) {
  const wire = await connect(clientPort)
  t.after(() => wire.close())
  await logIn(wire, claims)
  return wire
}

async function create(wire, name) {
  const topics = [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
  return errorName((await wire.call('createTopics', 5, { topics, timeoutMs: 10_000, validateOnly: false })).topics[0].errorCode)
}

before(async () => {
  provider = await IdentityProvider.start()
  provider.issuer = provider.url
  clientPort = (await freePorts(1))[0]
  node = await startNode(
    {
      'log.dirs': temporaryDirectory('token-groups'),
      listeners: `INTERNAL://127.0.0.1:0,CLIENT://127.0.0.1:${clientPort}`,
      'listener.security.protocol.map': 'INTERNAL:PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      'inter.broker.listener.name': 'INTERNAL',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS;User:admin',
      'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
      'listener.name.client.plain.sasl.jaas.config': `${loginModules.plain} required user_admin="secret" user_bob="secret";`,
      'listener.name.client.oauthbearer.sasl.jaas.config': `${loginModules.oauthBearer} required;`,
      'sasl.oauthbearer.expected.issuer': provider.issuer,
      'sasl.oauthbearer.expected.audience': provider.audience,
      'odradek.sasl.oauthbearer.discovery.url': provider.discoveryUrl,
      'listener.name.client.odradek.sasl.oauthbearer.groups.claim': '/groups',
      'odradek.sasl.oauthbearer.principal.prefix': 'oidc:',
      'odradek.console.oidc.client.id': 'console',
      'odradek.console.oidc.client.secret': 'hunter2',
      'group.initial.rebalance.delay.ms': '0',
      'offsets.topic.num.partitions': '1',
      'share.coordinator.state.topic.num.partitions': '1',
      'odradek.http.listener': '127.0.0.1:0',
      'odradek.schema.registry.listener': '127.0.0.1:0',
    },
    { onLog: (entry) => logged.push(entry) },
  )
  httpUrl = `http://127.0.0.1:${node.httpPort}`
  cli = cliFor(node.bootstrapServers)
  await cli.ok('topic create ops_orders')
  await cli.ok('acl create --allow-principal Group:ops --operation all --topic ops_ --group ops_ --resource-pattern-type prefixed')
})

after(async () => {
  await node?.stop()
  await provider?.stop()
})

test('a user who has left a group loses its rights with the next token, in a fetch session and in forwarded requests', async (t) => {
  const wire = await connectAs(t, member)
  const fetchFrom = (session, topics) => wire.call('fetch', 12, { replicaId: -1, maxWaitMs: 0, minBytes: 0, ...session, topics })
  const errorsOf = ({ responses }) => responses.map((it) => errorName(it.partitions[0].errorCode))
  const orders = [{ topic: 'ops_orders', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }]
  let sessionId
  await until('the member can fetch', async () => {
    const response = await fetchFrom({ sessionId: 0, sessionEpoch: 0 }, orders)
    sessionId = response.sessionId
    return errorsOf(response)[0] === 'NONE'
  })
  assert.deepEqual(errorsOf(await fetchFrom({ sessionId, sessionEpoch: 1 }, [])), [])
  assert.deepEqual([await create(wire, 'ops_a'), await create(wire, 'b')], ['NONE', denied])

  await logIn(wire, formerMember)
  assert.deepEqual(errorsOf(await fetchFrom({ sessionId, sessionEpoch: 2 }, [])), [denied])
  assert.equal(await create(wire, 'ops_c'), denied)
  const actor = /^CreateTopics by "User:oidc:u1" .* and name "alice.+smith": OK/
  await until('the audit trail names the user', () => logged.some((it) => actor.test(it.message)))
})

test('a share session loses the rights of a former group', async (t) => {
  const wire = await connectAs(t, member)
  await cli.ok('acl create --allow-principal Group:other --operation read --group jobs')
  const [{ topicId }] = (await wire.call('metadata', 12, { topics: [{ name: 'ops_orders' }], allowAutoTopicCreation: false })).topics
  const errorOf = async (shareSessionEpoch, topics) => {
    const limits = { maxWaitMs: 0, minBytes: 0, maxRecords: 1, batchSize: 1 }
    const { responses } = await wire.call('shareFetch', 1, { groupId: 'jobs', memberId: 'a', shareSessionEpoch, topics, ...limits })
    return errorName(responses[0].partitions[0].errorCode)
  }
  const orders = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }]
  await until('the member can fetch', async () => {
    await wire.call('findCoordinator', 3, { key: 'jobs', keyType: 0 })
    await wire.call('shareGroupHeartbeat', 1, { groupId: 'jobs', memberId: 'a', memberEpoch: 0, subscribedTopicNames: ['ops_orders'] })
    assert.equal(await errorOf(0, orders), 'NONE')
    return true
  })
  await logIn(wire, formerMember)
  assert.equal(await errorOf(1, []), denied)
})

test("kafkajs produces and consumes with a group's ACLs", async (t) => {
  const sasl = { mechanism: /** @type {const} */ ('oauthbearer'), oauthBearerProvider: async () => ({ value: provider.token(member) }) }
  const kafka = new Kafka({ brokers: [`127.0.0.1:${clientPort}`], sasl, logLevel: logLevel.NOTHING })
  const [producer, consumer] = [kafka.producer({ idempotent: true }), kafka.consumer({ groupId: 'ops_readers', maxWaitTimeInMs: 50 })]
  t.after(() => Promise.all([producer.disconnect(), consumer.disconnect()]))
  await Promise.all([producer.connect(), consumer.connect()])
  await producer.send({ topic: 'ops_orders', messages: [{ value: 'a' }] })
  await consumer.subscribe({ topic: 'ops_orders', fromBeginning: true })
  const values = []
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
  await until('the record arrives', () => values.includes('a'))
  await assert.rejects(producer.send({ topic: 'other', messages: [{ value: 'a' }] }), /Not authorized/)
})

test('a token with the name of a super user has no rights', async (t) => {
  for (const sub of ['admin', 'ANONYMOUS']) assert.equal(await create(await connectAs(t, { sub }), 'ops_d'), denied)
})

test('the HTTP API and the registry apply the groups of each token', async () => {
  const { user, displayName, groups } = await get('/session', bearer(provider.token(member)))
  assert.deepEqual([user, displayName, groups], ['oidc:u1', 'alice\nsmith', ['Group:ops', 'Group:other']])
  assert.match((await get('/session', bearer(provider.token({ sub: 'u1' })))).groupsProblem, /no claim \/groups/)
  for (const [claims, status] of [
    [member, 200],
    [formerMember, 403],
  ]) {
    const { authorization } = bearer(provider.token(claims))
    assert.equal((await get('/topics/ops_orders', { authorization })).status, status)
    assert.equal((await registryAt(node.schemaRegistryUrl, { headers: { authorization } }).register('ops_orders')).status, status)
  }
})

test('many users behind one proxy sign in at once, beside refused tokens and a password', async () => {
  const tokens = Array.from({ length: 40 }, (_, at) => provider.token({ sub: `user${at}`, ...(at % 2 === 0 && { aud: 'x' }) }))
  const all = [...tokens.map(bearer), { authorization: `Basic ${btoa('bob:secret')}` }]
  const sessions = await Promise.all(all.map((it) => get('/session', it)))
  assert.deepEqual(
    sessions.map((it) => it.status),
    [...tokens.map((_, at) => (at % 2 === 0 ? 401 : 200)), 200],
  )
})

test('a refusal names its cause, and no token reaches the log', async () => {
  const token = (claims, options) => provider.token({ ...member, ...claims }, options)
  const cases = [
    ['an-opaque-secret', /opaque/],
    [token({ typ: 'ID' }), /is an ID token/],
    [token({ aud: 'account' }), /audience \(kafka\)/],
    [token({ iss: 'https://sts.windows.net/tenant/' }), /issuer must be http.*requestedAccessTokenVersion/],
    [token({ exp: 1 }), /expired/],
    [token({ exp: Math.floor(Date.now() / 1000) - 1 }), /expired/],
    [token({}, { key: provider.createKey() }), /another provider/],
    [`${segment({ alg: 'none' })}.${token().split('.')[1]}.`, /unsigned/],
  ]
  for (const [bad, cause] of cases) {
    const { status, message } = await get('/session', bearer(bad))
    assert.equal(status, 401)
    assert.match(message, cause)
  }
  await until('the last refusal is logged', () => logged.some((it) => it.message.includes('unsigned')))
  assert.doesNotMatch(JSON.stringify(logged), /eyJ[\w-]{25}|an-opaque-secret/)
})

test('the page may connect to the provider, and gets its endpoints', async () => {
  const page = await fetch(`${httpUrl}/topics/a.b`)
  assert.ok(page.headers.get('content-security-policy').includes(`connect-src 'self' ${provider.url};`))
  assert.equal((await get('/session')).signOn.provider.token_endpoint, provider.tokenUrl)
})

test('no view, description or log line has the client secret', async () => {
  const asAdmin = { authorization: `Basic ${btoa('admin:secret')}` }
  const configs = await get('/broker-configs', asAdmin)
  const described = [configs, await cli.ok(`config describe --broker ${configs.broker} --all`)]
  for (const it of described) assert.match(JSON.stringify(it), /oidc\.client\.secret/)
  assert.doesNotMatch(JSON.stringify([described, await get('/session'), await get('/session', asAdmin), logged]), /hunter2/)
})

test('acl create refuses a DENY for a group, and doctor names an ACL that can match nobody', async () => {
  const { status, stderr } = await cli.run('acl create --deny-principal Group:ops --operation read --topic a')
  assert.notEqual(status, 0)
  assert.match(stderr, /groups only allow/)
  await cli.ok('acl create --allow-principal group:ops --operation read --topic a')
  assert.match(await cli.ok('doctor'), /match nobody: ALLOW "group:ops" on TOPIC "a"\./)
})
