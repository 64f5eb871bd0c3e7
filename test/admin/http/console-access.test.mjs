// @tier integration
// @seconds 30
// Who may use the console's API on a secured cluster, and as which user. The tables cover every declared route.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { get } from 'node:https'
import { text } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { createAcls } from '../../../dist/admin/acls.js'
import { deleteCredential, setPassword } from '../../../dist/admin/users.js'
import { streamsPerUserMax } from '../../../dist/admin/http/api/route.js'
import { apiRoutes } from '../../../dist/admin/http/api/routes.js'
import { apiOf } from '../../rig/api.mjs'
import { startBrowser, withoutChromium } from '../../rig/browser.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { basic, createData, registerSchema, scramOf, superUserOf } from '../../rig/console-users.mjs'
import { IdentityProvider } from '../../rig/identity-provider.mjs'
import { clusterId } from '../../rig/node.mjs'

const json = { 'Content-Type': 'application/json' }
const guarded = apiRoutes.filter((it) => !['/session', '/logout'].includes(it.path) && !it.path.startsWith('/dev/'))
const topic = 'hidden-topic'
const group = 'hidden-group'
const value = 'hidden-value'
const pathOf = (route) =>
  route.path.replace(/\{(\w+)\}/g, (_, name) => ({ topic, groupId: group, offset: '0', subject: `${topic}-value` })[name] ?? '1')

let provider, cluster, admin
/** Node 1 takes changes, node 2 is read-only and has the schema registry, node 3 serves HTTPS without the console. */
const urlOf = (id) => cluster.node(id).httpUrl
const logOf = (id) => readFileSync(cluster.node(id).logFile, 'utf8')
const send = (method, path, headers = {}, body = null, id = 1) =>
  fetch(`${urlOf(id)}/api/v1${path}`, { method, headers: { ...json, ...headers }, body: body && JSON.stringify(body) })
const sessionOf = async (headers) => (await send('GET', '/session', headers)).json()

async function addUser(user) {
  await setPassword(admin, scramOf(user), `${user}-secret`)
  await until(`${user} can log in`, async () => (await sessionOf(basic(user))).user === user)
}

async function logIn(username) {
  const response = await send('POST', '/session', {}, { username, password: `${username}-secret` })
  assert.equal(response.status, 200)
  const cookie = response.headers.get('set-cookie')
  assert.match(cookie, /^odradek_session_\d+=s-[\w-]+; HttpOnly; SameSite=Strict$/)
  return { Cookie: cookie.split(';')[0] }
}

before(async () => {
  provider = await IdentityProvider.start()
  cluster = await startCluster({
    kind: 'odradek',
    security: 'sasl_ssl',
    http: true,
    properties: {
      ...provider.listenerProperties('SASL_SSL'),
      'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512,OAUTHBEARER',
      'offsets.topic.num.partitions': 1,
    },
    perNode: async () => [
      {},
      { 'odradek.console.read.only': 'true', 'odradek.schema.registry.listener': '127.0.0.1:0' },
      { 'odradek.http.ssl.enable': 'true', 'odradek.console.enable': 'false' },
    ],
  })
  admin = superUserOf(cluster)
  await createData(admin, { topic, group, value })
  for (const id of [1, 2]) await until('the API serves', async () => (await send('GET', '/openapi.json', basic('admin'), null, id)).ok)
  await registerSchema(admin, `${topic}-value`, '"string"')
  await addUser('nobody')
})

after(async () => {
  admin?.close()
  await cluster?.stop()
  await provider?.stop()
})

test('every route refuses an anonymous caller, while metrics and health checks stay open', async () => {
  for (const route of guarded) {
    const response = await send(route.method, pathOf(route))
    assert.equal(response.status, 401, route.id)
    assert.match(response.headers.get('content-security-policy'), /^default-src 'none'; script-src 'self';/)
  }
  assert.deepEqual(await sessionOf(), {
    access: 'login-required',
    user: null,
    methods: ['password', 'token'],
    readOnly: false,
    reason: null,
  })
  for (const path of ['/metrics', '/health/live']) assert.equal((await fetch(urlOf(1) + path)).status, 200)
})

test('the metrics name topics and groups only to a user who may describe the cluster', async () => {
  const scrape = async (path, headers) =>
    (await Promise.all([1, 2].map(async (id) => (await fetch(urlOf(id) + path, { headers })).text()))).join('')
  await addUser('monitor')
  const onCluster = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', patternType: 'LITERAL', host: '*', permission: 'ALLOW' }
  await createAcls(admin, [{ ...onCluster, principal: 'User:monitor', operation: 'DESCRIBE' }])
  for (const path of ['/metrics', '/metrics/detailed']) {
    for (const user of ['admin', 'monitor'])
      await until(`${user} sees the topic`, async () => (await scrape(path, basic(user))).includes(topic))
    for (const headers of [{}, basic('nobody')]) {
      const metrics = await scrape(path, headers)
      assert.doesNotMatch(metrics, /hidden-/)
      assert.match(metrics, /^kafka_server_replicamanager_underreplicatedpartitions \d+$/m)
      assert.match(metrics, /^odradek_metrics_withheld_series [1-9]/m)
    }
  }
  assert.equal((await fetch(`${urlOf(1)}/metrics`, { headers: basic('monitor', 'wrong') })).status, 401)
})

test('with a login, the metrics and the schema registry accept any host name', async () => {
  const [, registry] = /Serving the schema registry at https:\/\/([\d.:]+),/.exec(logOf(2))
  const statusOf = async (open, url, headers) => {
    const [response] = await once(open(url, { headers: { ...headers, Host: 'any.example' }, rejectUnauthorized: false }).end(), 'response')
    return response.resume().statusCode
  }
  for (const [headers, statuses] of [
    [basic('admin'), [200, 200]],
    [{}, [403, 401]],
  ])
    assert.deepEqual(
      [await statusOf(request, `${urlOf(2)}/metrics`, headers), await statusOf(get, `https://${registry}/subjects`, headers)],
      statuses,
    )
})

test('every route refuses another origin, even with credentials', async () => {
  for (const route of apiRoutes)
    assert.equal((await send(route.method, pathOf(route), { ...basic('admin'), Origin: urlOf(2) })).status, 403, route.id)
})

test('a read-only console refuses and logs every change', async () => {
  for (const route of guarded.filter((it) => it.impact !== undefined)) {
    const response = await send(route.method, pathOf(route), basic('admin'), {}, 2)
    assert.equal((await response.json()).code, 'READ_ONLY', route.id)
    const line = `Console change by user "admin" from 127.0.0.1: ${route.method} /api/v1${pathOf(route)}: READ_ONLY`
    await until(line, () => logOf(2).includes(line))
  }
  const others = guarded.filter((it) => it.impact === undefined)
  assert.deepEqual(
    others.filter((it) => it.method !== 'GET' && it.method !== 'POST'),
    [],
  )
})

const resource = { resourceType: 'TOPIC', resourceName: topic }
const binding = { principal: 'User:x', host: '*', permission: 'ALLOW', operation: 'READ', patternType: 'LITERAL', ...resource }
/** A valid body for each change that takes one. */
const bodies = {
  'POST /topics': { name: 'created' },
  'PATCH /topics/{topic}/configs': { set: [{ name: 'retention.ms', value: '12345678' }] },
  'POST /topics/{topic}/partitions': { count: 3 },
  'POST /topics/{topic}/records': { value: 'produced', partition: 1 },
  'POST /topics/{topic}/partitions/{partition}/records/{offset}/copy': { topic },
  'POST /topics/{topic}/schema-files': { files: [{ name: 'text.avsc', text: '"string"' }] },
  'POST /topics/{topic}/empty': {},
  'POST /deleted-topics/{topic}/restore': {},
  'POST /groups/{groupId}/reset': { to: 'start' },
  'POST /queues': { name: 'queued' },
  'POST /queues/{queue}/retry': {},
  'POST /queues/{queue}/discard': { all: true },
  'POST /reassignments': { clusterId, moves: [{ topic, partition: 0, from: [1, 2, 3], to: [1, 2] }] },
  'PUT /reassignments/throttle': { bytesPerSecond: 1_000_000 },
  'PATCH /broker-configs': { broker: null, set: [{ name: 'log.retention.ms', value: '1000' }] },
  'PUT /users/{user}': { password: 'new-secret' },
  'POST /acls': { principal: 'User:x', resources: [resource], operations: ['READ'] },
  'POST /acls/delete': binding,
}

test('a user without ACLs gets an empty list or a refusal from every route', async () => {
  const api = apiOf(urlOf(1), { ...json, ...basic('nobody') })
  const lists = ['/topics', '/deleted-topics', '/groups', '/queues', '/permissions', '/cluster/name', '/subjects']
  for (const route of guarded.filter((it) => !['/openapi.json', '/events'].includes(it.path))) {
    const name = `${route.method} ${route.path}`
    if (route.events !== undefined) {
      const first = await (await api.events(pathOf(route))).read()
      assert.deepEqual([first.name, first.data.code], ['failure', 'TOPIC_AUTHORIZATION_FAILED'], name)
      continue
    }
    assert.equal(name in bodies, route.body !== undefined, `${name} needs an entry in bodies`)
    for (const query of route.impact === undefined ? [''] : ['?dryRun=true', '']) {
      const { status, body } = await api.request(route.method, pathOf(route) + query, bodies[name])
      const response = `${name}${query}: ${JSON.stringify(body)}`
      // These routes consider only the topics that the user may describe, so they may succeed with nothing to report or remove.
      if (route.path.endsWith('/leftover-throttle') && status === 200) assert.deepEqual([body.partitions, body.brokers], [[], []], response)
      else assert.equal(status, route.method === 'GET' && lists.includes(route.path) ? 200 : 403, response)
      // An error may repeat a name that the request contained.
      for (const secret of [topic, group, value].filter((it) => !(pathOf(route) + JSON.stringify(bodies[name])).includes(it)))
        assert.ok(!response.includes(secret), response)
    }
  }
  const line = `Console change by user "nobody" from 127.0.0.1: DELETE /api/v1/topics/${topic}: TOPIC_AUTHORIZATION_FAILED`
  await until(line, () => logOf(1).includes(line))
  assert.doesNotMatch(logOf(1), /Console change by user "nobody".*((?<!leftover-throttle): OK|produced)/)
})

test("the audit trail names the console's user, on every broker", async () => {
  await apiOf(urlOf(1), { ...json, ...basic('admin') }).request('PUT', '/users/audited', { password: 'audited-secret' })
  const { entries } = await apiOf(urlOf(2), { ...json, ...basic('admin') }).get('/audit')
  const entry = entries.find((/** @type {{ object: string }} */ it) => it.object === 'user "audited"')
  assert.deepEqual([entry?.principal, entry?.clientId, entry?.result], ['User:admin', 'odradek-console', 'OK'])
  assert.equal(entry?.browserAddress, '127.0.0.1')
})

test('DESCRIBE on the cluster shows no topic, and READ on a topic shows its records but allows no change', async () => {
  await addUser('viewer')
  const api = apiOf(urlOf(1), { ...json, ...basic('viewer') })
  const acl = { principal: 'User:viewer', host: '*', permission: 'ALLOW', patternType: 'LITERAL' }
  await createAcls(admin, [{ ...acl, operation: 'DESCRIBE', resourceType: 'CLUSTER', resourceName: 'kafka-cluster' }])
  await until('the ACL applies', async () => (await api.request('GET', '/cluster')).status === 200)
  for (const path of ['/cluster', '/incidents', '/mirrors', '/topics', '/brokers'])
    assert.ok(!JSON.stringify(await api.get(path)).includes(topic), path)
  for (const [method, path] of [
    ['PUT', '/users/{user}'],
    ['DELETE', '/users/{user}'],
    ['POST', '/acls'],
  ]) {
    for (const query of ['?dryRun=true', ''])
      assert.equal((await api.request(method, path.replace('{user}', 'nobody') + query, bodies[`${method} ${path}`])).status, 403, path)
  }
  await createAcls(admin, [{ ...acl, operation: 'READ', resourceType: 'TOPIC', resourceName: topic }])
  const read = () => api.request('GET', `/topics/${topic}/partitions/1/records/0`)
  await until('the record is readable', async () => JSON.stringify((await read()).body).includes(value))
  assert.equal((await api.request('POST', `/topics/${topic}/records`, { value: 'produced' })).status, 403)
  assert.equal((await api.request('DELETE', `/topics/${topic}`)).status, 403)
  for (const query of ['?dryRun=true', '']) {
    assert.equal((await api.request('POST', `/topics/${topic}/partitions/1/records/0/copy${query}`, { topic })).status, 403)
    assert.equal((await api.request('POST', `/topics/${topic}/empty${query}`, {})).status, 403)
  }
})

test('users share neither the schemas that they have read nor their schema files', async () => {
  const [owner, viewer] = ['admin', 'viewer'].map((it) => apiOf(urlOf(1), basic(it)))
  await registerSchema(admin, 'private', '"int"')
  const namesOf = async (api) => (await api.get('/subjects')).subjects.map((it) => it.subject)
  assert.deepEqual([await namesOf(owner), await namesOf(viewer)], [[`${topic}-value`, 'private'], [`${topic}-value`]])
  const { id } = await owner.get('/subjects/private/versions/1')
  await owner.request('POST', `/topics/${topic}/records`, { value: String.fromCharCode(0, 0, 0, 0, id, 14), partition: 0 })
  const path = `/topics/${topic}/partitions/0/records/0`
  assert.equal((await owner.get(path)).value.data, '7')
  assert.ok('problem' in (await viewer.get(path)).value.schema)
  const file = await owner.request('POST', `/topics/${topic}/schema-files`, { files: [{ name: 'number.avsc', text: '"int"' }] })
  assert.deepEqual((await owner.get(`${path}?valueSchemaFile=${file.body.id}`)).value.schema, { id: 'file', type: 'AVRO' })
  assert.equal((await viewer.request('GET', `${path}?valueSchemaFile=${file.body.id}`)).body.code, 'SCHEMA_FILE_NOT_FOUND')
})

test('a broker setting applies to one broker or to all, and no secret is shown, changed or logged', async () => {
  const api = apiOf(urlOf(1), basic('admin'))
  const name = 'log.retention.ms'
  const set = async (broker, text, query = '') =>
    (await api.request('PATCH', `/broker-configs${query}`, { broker, set: [{ name, value: text }] })).body
  const valueOn = async (id) => (await api.get(`/broker-configs?broker=${id}`)).configs.find((it) => it.name === name).value
  await set(2, '900000000')
  // The present retention comes from log.retention.hours, and is shorter.
  assert.deepEqual((await set(null, '800000000', '?dryRun=true')).warnings, [`Broker 2 has its own ${name}, and keeps it.`])
  assert.equal(await valueOn(1), null)
  await set(null, '800000000')
  assert.deepEqual(await Promise.all([1, 2, 3].map(valueOn)), ['800000000', '900000000', '800000000'])
  assert.match((await set(9, '1')).message, /Broker 9 is not running/)
  assert.equal((await set(undefined, '1')).code, 'INVALID_REQUEST')

  assert.doesNotMatch(JSON.stringify(await api.get('/broker-configs')), /admin-secret/)
  const secret = { name: 'listener.name.sasl_ssl.ssl.key.password', value: 'key-secret' }
  assert.equal((await api.request('PATCH', '/broker-configs', { broker: 1, set: [secret] })).status, 400)
  await until('the change is logged', () => logOf(1).includes(`set ${secret.name}: INVALID_CONFIG`))
})

test('a request that would grant or delete more than it names is refused, as is a host that cannot match', async () => {
  const api = apiOf(urlOf(1), basic('admin'))
  for (const mistake of [{ operations: [] }, { hosts: '192.0.2.1' }, { resources: [] }, { host: 'app.example' }, { host: '192.0.2.01' }])
    assert.equal((await api.request('POST', '/acls', { ...bodies['POST /acls'], ...mistake })).status, 400, JSON.stringify(mistake))
  const pattern = { ...bodies['POST /acls'], resources: [{ resourceType: 'TOPIC', resourceName: 'pii.*' }] }
  for (const query of ['?dryRun=true', '']) {
    const { status, body } = await api.request('POST', `/acls${query}`, pattern)
    assert.equal(status, 400)
    assert.match(body.message, /matches nothing/)
  }
  for (const mistake of [{ patternType: 'MATCH' }, { host: undefined }])
    assert.equal((await api.request('POST', '/acls/delete', { ...binding, ...mistake })).status, 400)
  assert.equal((await api.request('POST', '/acls/delete', binding)).status, 404)
})

test('behind a load balancer, a login and a schema file hold, and a logout reaches every tab', { skip: withoutChromium }, async (t) => {
  let requests = 0
  let uploads = 0
  const brokerOf = (url) => {
    if (url.includes('SchemaFile=')) return 2
    return 1 + ((url.endsWith('/schema-files') ? uploads++ : requests++) % 2)
  }
  const balancer = createServer((incoming, outgoing) => {
    const { url, method, headers } = incoming
    const forwarded = request(urlOf(brokerOf(url)) + url, { method, headers }, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers)),
    )
    outgoing.on('close', () => forwarded.destroy())
    incoming.pipe(forwarded).on('error', () => outgoing.destroy())
  })
  await once(balancer.listen(0, '127.0.0.1').unref(), 'listening')
  const browser = await startBrowser()
  const page = await browser.open(t, `http://127.0.0.1:${balancer.address().port}/topics/${topic}/messages`)
  t.after(() => browser.stop().finally(() => balancer.close().closeAllConnections()))
  const press = (name) => page.getByRole('button', { name, exact: true }).click()
  await page.getByLabel('User name').fill('admin')
  await page.getByLabel('Password').fill('admin-secret')
  await press('Log in')
  await page.getByText(value).waitFor()
  await page.reload()

  await press('Schema file')
  const buffer = Buffer.from(
    JSON.stringify({
      type: 'record',
      name: 'R',
      fields: [{ name: 'decodedField', type: { type: 'fixed', name: 'F', size: value.length } }],
    }),
  )
  await page.getByLabel('Schema', { exact: true }).setInputFiles({ name: 'r.avsc', mimeType: 'text/plain', buffer })
  await press('Use the file')
  await page.getByText('decodedField').first().waitFor()

  const tab = await page.context().newPage()
  await tab.goto(page.url())
  await tab.getByText(value).waitFor()
  await press('Log out')
  for (const it of [page, tab]) await it.getByLabel('User name').waitFor()
  assert.deepEqual([await tab.evaluate('JSON.stringify(localStorage)'), await page.context().cookies()], ['{}', []])
})

test('one user cannot take all event streams', async () => {
  await addUser('watcher')
  const cookie = await logIn('watcher')
  const streams = await Promise.all(Array.from({ length: streamsPerUserMax }, () => send('GET', '/events', cookie)))
  assert.deepEqual(new Set(streams.map((it) => it.status)), new Set([200]))
  assert.equal((await send('GET', '/events', cookie)).status, 429)
  const other = await send('GET', '/events', basic('nobody'))
  assert.equal(other.status, 200)
  await Promise.all([...streams, other].map((it) => it.body.cancel()))
})

test('a bearer token logs in as its subject', async () => {
  for (const sub of ['carol', ' carol '])
    assert.equal((await sessionOf({ Authorization: `Bearer ${provider.token({ sub })}` })).user, 'carol')
  const unsigned = provider.token({ sub: 'admin' }, { key: { ...provider.createKey(), kid: provider.keys[0].kid } })
  assert.equal((await send('POST', '/session', {}, { token: unsigned })).status, 401)
  assert.ok(!logOf(1).includes(unsigned))
})

test('wrong passwords are refused, limited and logged without the password', async () => {
  const attempts = Array.from({ length: 12 }, (_, index) => send('GET', '/openapi.json', basic('admin', `guess-${index}`)))
  assert.deepEqual(new Set((await Promise.all(attempts)).map((it) => it.status)), new Set([401, 429]))
  assert.match(logOf(1), /Failed console login of user "admin" from 127.0.0.1/)
  assert.doesNotMatch(logOf(1), /guess-|-secret/)
  for (const body of [{}, { username: 'a', password: 1 }, { username: 'a\0b', password: 'c' }, { token: 'x'.repeat(40_000) }])
    assert.equal((await send('POST', '/session', {}, body)).status, 400)
})

test('changing or deleting a password ends its sessions and streams', async () => {
  await Promise.all([addUser('changed'), addUser('deleted')])
  const [changed, deleted] = await Promise.all([logIn('changed'), logIn('deleted')])
  const events = await apiOf(urlOf(1), deleted).events()
  await setPassword(admin, scramOf('changed'), 'another')
  await deleteCredential(admin, scramOf('deleted'))
  while ((await events.read()) !== null);
  for (const cookie of [changed, deleted])
    await until('the session ends', async () => (await sessionOf(cookie)).access === 'login-required')
})

test('HTTPS presents the certificate of the broker, and a node without the console still serves health checks', async () => {
  const ca = readFileSync(cluster.clientProperties['ssl.truststore.location'])
  const statusOf = async (path) => {
    const [response] = await once(
      get(urlOf(3).replace('http:', 'https:') + path, { ca, headers: basic('admin'), agent: false }),
      'response',
    )
    await text(response)
    return response.statusCode
  }
  assert.deepEqual(await Promise.all(['/health/live', '/', '/api/v1/session', '/api/v1/openapi.json'].map(statusOf)), [200, 404, 404, 404])
})

test("the image's health check follows HTTPS", async () => {
  const script = fileURLToPath(new URL('../../../deploy/image/kafka/health', import.meta.url))
  const env = { ...process.env, KAFKA_ODRADEK_HTTP_LISTENER: new URL(urlOf(3)).host, KAFKA_ODRADEK_HTTP_SSL_ENABLE: 'true' }
  const check = (name) => promisify(execFile)('bash', [script, name], { env })
  assert.match((await check('live')).stdout, /"ok"/)
  await assert.rejects(check('unknown'), { code: 1 })
})

test('an anonymous caller changes no user, ACL or broker setting if another broker has a SASL listener', async (t) => {
  const withSasl = ({ port, controllerPort }) => ({
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort},CLIENT://127.0.0.1:0`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENT:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-512',
    'listener.name.client.scram-sha-512.sasl.jaas.config': 'org.apache.kafka.common.security.scram.ScramLoginModule required;',
  })
  const perNode = async (addresses) => [{}, withSasl(addresses[1])]
  const mixed = await startCluster({ nodes: 2, kind: 'odradek', security: 'plaintext', quorum: 'kraft', http: true, perNode })
  t.after(() => mixed.stop())
  const api = apiOf(mixed.node(1).httpUrl, json)
  for (const name of ['PUT /users/{user}', 'DELETE /users/{user}', 'POST /acls', 'POST /acls/delete', 'PATCH /broker-configs']) {
    const [method, path] = name.replace('{user}', 'visitor').split(' ')
    for (const query of ['?dryRun=true', ''])
      assert.equal((await api.request(method, path + query, bodies[name])).body.code, 'ACCESS_DENIED', name + query)
  }
  assert.deepEqual((await api.get('/users')).users, [])
  assert.equal((await api.request('POST', '/topics', bodies['POST /topics'])).status, 200)
})
