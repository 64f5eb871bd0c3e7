// @tier integration
// @seconds 10
// The cluster commands with TLS, SASL and ACLs, and their messages when a connection or a broker fails.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, before, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { startCluster } from 'odradek/testing'
import { cliFor, runCli } from '../rig/cli.mjs'
import { freePorts, temporaryDirectory, until } from '../rig/processes.mjs'

const directory = temporaryDirectory('cli')
let cluster, admin
let fileCount = 0
before(async () => {
  cluster = await startCluster({ brokers: 3, secure: true })
  admin = cliAs(cluster.admin)
})
after(() => cluster?.stop())

function fileWith(text) {
  const path = join(directory, `file-${fileCount++}`)
  writeFileSync(path, text)
  return path
}

function cliAs({ username, password }, ...overrides) {
  const lines = [
    'security.protocol=SASL_SSL',
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${fileWith(cluster.admin.ca).replaceAll('\\', '/')}`,
    'sasl.mechanism=SCRAM-SHA-256',
    `sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${username}" password="${password}";`,
  ]
  return cliFor(cluster.bootstrapServers, '--command-config', fileWith([...lines, ...overrides].join('\n')))
}

async function fails(cli, words, status, message, options) {
  const result = await cli.run(words, options)
  assert.match(result.stderr, message)
  assert.deepEqual([result.status, result.stdout, result.stderr.trimEnd().split('\n').length], [status, '', 1])
}

test('a new user logs in, and can do what its ACLs allow', async () => {
  await admin.ok('topic create shared -p 3 -r 3')
  await admin.ok(['user', 'create', 'alice', '--password-file', fileWith('\ufeffpass word\r\n  \r\n')])
  const alice = cliAs({ username: 'alice', password: 'pass word' })
  await fails(alice, 'topic describe shared', 1, /lacks the required ACL on the topic \(TOPIC_AUTHORIZATION_FAILED\)/)
  await fails(alice, 'user list', 1, /lacks the required ACL on the cluster/)

  await admin.ok('acl create --allow-principal User:alice --consumer --topic shared --group g')
  const { configs, partitions } = await alice.json('topic describe shared')
  assert.deepEqual([configs, partitions[0].endOffset, partitions[0].sizeBytes], [null, 0, null])
  await fails(alice, 'topic delete shared', 1, /TOPIC_AUTHORIZATION_FAILED/)

  await admin.ok('user delete alice')
  await fails(alice, 'topic list', 1, /^Authentication with .* failed/)
})

test('a restore needs ALTER on the cluster, DELETE on a topic that it replaces, and READ on one that it renames', async () => {
  await admin.ok('config set --cluster odradek.deleted.topic.retention.ms=600000')
  for (const action of ['create', 'delete', 'create']) await admin.ok(`topic ${action} kept`)
  await admin.ok(['user', 'create', 'carol', '--password-file', fileWith('secret')])
  assert.match((await admin.run(['user', 'create', 'dave', '--password-file', fileWith('secret \r\n')])).stderr, /ends with a space/)
  await admin.ok('user delete dave')
  const carol = cliAs({ username: 'carol', password: 'secret' })
  const allow = (rights) => admin.ok(`acl create --allow-principal User:carol ${rights}`)
  assert.doesNotMatch(await carol.ok('topic restore'), /^kept /m)
  await allow('--topic kept --operation Create --operation Describe')
  assert.match(await carol.ok('topic restore'), /^kept /m)
  await fails(carol, 'topic restore kept --replace', 1, /CLUSTER_AUTHORIZATION_FAILED/)
  await allow('--cluster --operation Describe')
  await fails(carol, 'topic restore kept --replace', 1, /CLUSTER_AUTHORIZATION_FAILED/)
  await allow('--cluster --operation Alter')
  await fails(carol, 'topic restore kept --replace', 1, /TOPIC_AUTHORIZATION_FAILED/)
  await allow('--topic kept --operation Delete')
  await carol.ok('topic restore kept --replace')
  assert.match(await carol.ok('topic restore kept --replace'), /^Topic kept is already restored/)
  await fails(carol, 'topic restore kept --as copy', 1, /under another name.*TOPIC_AUTHORIZATION_FAILED/)
  await carol.ok('topic delete kept --purge')
})

test('files from PowerShell work, and an advised command repeats the scope and the connection', async () => {
  const utf16 = (text) => Buffer.from(`\ufeff${text}\n`.replaceAll('\n', '\r\n'), 'utf16le')
  const { username, password, ca } = cluster.admin
  const settings = [
    `bootstrap.servers=${String(cluster.bootstrapServers)}`,
    'security.protocol=sasl_ssl',
    `ssl.ca.location=${fileWith(utf16(ca))}`,
    'sasl.mechanisms=SCRAM-SHA-256',
    `sasl.username=${username}`,
    `sasl.password=${password}`,
  ]
  await admin.ok('topic create windows --replica-assignment 1:2')
  const produced = await runCli(['produce', 'windows', '-K:', '--command-config', fileWith(utf16(settings.join('\n')))], {
    input: 'k:é\r\n \r\n',
  })
  assert.equal(produced.status, 0, produced.stderr)
  assert.match((await admin.run('produce windows -K:', { input: '\ufeffk:v' })).stderr, /Line 1 .* written unchanged/)
  assert.equal(await cliAs(cluster.admin, 'bootstrap.servers="overridden"').ok('consume windows -e -K: --raw'), 'k:é\n\ufeffk:v\n')
  await fails(admin, `group reset g --topic windows --to ${Date.now()} -y`, 64, /If you mean milliseconds since 1970/)

  const { stderr } = await admin.run('rebalance plan --topic windows --exclude 2')
  assert.match(stderr, /"odradek rebalance apply --topic windows --exclude 2 -b \S+ --command-config .+"/)
  const plan = fileWith(utf16('{"partitions":[{"topic":"windows","partition":0,"replicas":[1,2]}]}'))
  assert.match(await admin.ok(['rebalance', 'apply', plan]), /Nothing to move/)
  await admin.ok('topic delete windows --yes')
})

test('the password prompt asks twice and shows nothing', async () => {
  const type = (...replies) => {
    const input = new PassThrough()
    const onOutput = (text) => /password.*: $/i.test(text) && setImmediate(() => input.write(`${replies.shift()}\r`))
    return admin.run('user create bob', { isTTY: true, input, onOutput })
  }
  assert.match((await type('one', 'two')).stderr, /The passwords differ/)
  const { status, stderr } = await type('hidden', 'hidden')
  assert.deepEqual([status, stderr], [0, 'Password for bob: \nRepeat the password: \n'])
  await cliAs({ username: 'bob', password: 'hidden' }).ok('topic list')
})

test('wrong security settings give one message each', async () => {
  await fails(cliFor(cluster.bootstrapServers), 'topic list', 1, /security\.protocol=PLAINTEXT.*--command-config/)
  await fails(cliAs(cluster.admin, 'security.protocol=SSL'), 'topic list', 1, /security\.protocol=SSL.*Check the settings in/)
  await fails(cliAs({ username: 'admin', password: 'wrong' }), 'topic list', 1, /^Authentication with .* failed: (?!.*wrong)/)
  await fails(cliAs(cluster.admin, 'ssl.truststore.location='), 'topic list', 1, /certificate/)
  await fails(cliAs(cluster.admin, 'security.protocol=TLS'), 'topic list', 64, /:6: security\.protocol must be one of/)
  await fails(cliFor(cluster.bootstrapServers, '--command-config', join(directory, 'missing')), 'topic list', 64, /Cannot read.*missing/)
})

test('a disabled SASL mechanism is reported with the enabled ones', async () => {
  // The secure cluster enables SCRAM and PLAIN, which leaves OAUTHBEARER.
  const claims = { sub: 'admin', exp: Math.floor(Date.now() / 1000) + 3600 }
  const token = [{ alg: 'RS256' }, claims, 'signature'].map((it) => Buffer.from(JSON.stringify(it)).toString('base64url')).join('.')
  const url = pathToFileURL(fileWith(token)).href
  const jaas = 'sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;'
  const cli = cliAs(cluster.admin, 'sasl.mechanism=OAUTHBEARER', jaas, `sasl.oauthbearer.token.endpoint.url=${url}`)
  const env = { KAFKA_OPTS: `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${url}` }
  await fails(cli, 'topic list', 1, /^Authentication with .*not enabled.*enabled mechanisms are \[.*SCRAM-SHA-256/, { env })
})

test('an unreachable cluster fails without waiting for the timeout', async () => {
  const [port] = await freePorts(1)
  const { status, stderr } = await cliFor(`127.0.0.1:${port}`, '--timeout', '1h').spawn('topic list')
  const message = `Cannot reach the cluster at 127.0.0.1:${port} (connection refused). Check --bootstrap-server, and that a broker is running.\n`
  assert.deepEqual([status, stderr], [1, message])
})

test('a server that never responds ends in a timeout, or in an interrupt', async (t) => {
  const server = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  const cli = cliFor(`127.0.0.1:${server.address().port}`)
  await fails(cli, 'topic list --timeout 100ms', 1, /no response in time/)
  const interrupt = new AbortController()
  server.once('connection', () => interrupt.abort())
  const { status, stderr } = await cli.run('topic list', { signal: interrupt.signal })
  assert.deepEqual([status, stderr], [130, ''])
})

test('the replication factor is raised and lowered', async () => {
  await admin.ok('topic create growing -p 2 -r 1')
  const isrSizes = async () => (await cluster.describeTopic('growing')).partitions.map((it) => it.isr.length)
  await admin.ok('topic alter growing -r 3 -p 3')
  assert.deepEqual(await isrSizes(), [3, 3, 3])
  await admin.ok('topic alter growing -r 2')
  assert.deepEqual(await isrSizes(), [2, 2, 2])
})

test('with a broker down, the commands still work and show the affected topics', async () => {
  const [down, up] = cluster.brokerIds
  await admin.ok(`topic create single --replica-assignment ${down},${up}`)
  await admin.ok(`topic create unaffected --replica-assignment ${up}`)
  await cluster.broker(down).kill()
  const unhealthy = async () => new Map((await admin.json('topic list --unhealthy')).map((it) => [it.name, it]))
  await until('the broker is fenced', async () => (await unhealthy()).has('single'))
  const topics = await unhealthy()
  assert.deepEqual([topics.get('single')?.offlinePartitions, topics.get('shared')?.underReplicatedPartitions], [1, 3])
  assert.ok(!topics.has('unaffected'))
  assert.match(await admin.ok('topic describe single'), /^0 +none .* - +- +-$/m)
})
