// @tier integration
// The topic, config, acl and user commands against a cluster of processes. It also runs with CLUSTER=kafka.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { cliFor, spawnCli } from '../rig/cli.mjs'
import { startCluster, until } from '../rig/cluster.mjs'
import { shells } from './shell-completion.mjs'

let cluster, cli, bootstrap
before(async () => {
  const properties = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  cluster = await startCluster({ nodes: 1, properties, security: 'plaintext' })
  bootstrap = `127.0.0.1:${cluster.nodes[0].port}`
  cli = cliFor(bootstrap)
})
after(() => cluster?.stop())

async function fails(words, status, message, options) {
  const result = await cli.run(words, options)
  assert.match(result.stderr, message)
  assert.deepEqual([result.status, result.stdout, result.stderr.trimEnd().split('\n').length], [status, '', 1])
}

const valuesOf = async (resource) =>
  Object.fromEntries((await cli.json(`config describe ${resource}`)).map(({ name, value }) => [name, value]))
const topicNames = async () => (await cli.ok('topic list -o name')).split('\n')

test('a topic is created, described, altered and deleted', async () => {
  assert.equal(
    await cli.ok('topic create orders -p 2 -r 1 -c cleanup.policy=compact,delete'),
    'Created topic orders with 2 partitions and replication factor 1.\n',
  )
  assert.match(await cli.ok('topic list'), /^orders +2 +1 +0 +0$/m)
  assert.deepEqual(await cli.json('topic list --unhealthy'), [])
  const described = await cli.ok('topic describe orders')
  assert.match(described, /^Config: +cleanup.policy=compact,delete$/m)
  assert.match(described, /^1 +1 +1 +1 +0 +0 +0 B$/m)

  await cli.ok('topic alter orders --config retention.ms=5000 --delete-config cleanup.policy --partitions 3')
  const { partitions, configs } = await cli.json('topic describe orders')
  assert.deepEqual([partitions.length, configs.map((it) => `${it.name}=${it.value}`)], [3, ['retention.ms=5000']])

  assert.equal(await cli.ok('topic delete orders'), 'Deleted topic orders.\n')
  assert.ok(!(await topicNames()).includes('orders'))
})

test('a deleted topic is listed and restored, unless it was purged', { skip: process.env.CLUSTER === 'kafka' }, async () => {
  await cli.ok('topic create undone -p 1 -c retention.ms=7654321')
  await cli.ok('produce undone', { input: 'a\nb\n' })
  await cli.ok('topic delete undone --yes')
  assert.match(await cli.ok('topic restore'), /^undone +\S{22} +1 /m)
  assert.match(await cli.ok('topic restore undone'), /^Restored topic undone with 1 partition/)
  const { partitions, configs } = await cli.json('topic describe undone')
  assert.deepEqual([partitions[0].endOffset, configs.map((it) => it.value)], [2, ['7654321']])
  await cli.ok('topic delete undone --yes')
  await cli.ok('topic create undone')
  await cli.ok('topic delete undone --purge --yes')
  assert.equal((await cli.json('topic restore')).filter((it) => it.name === 'undone').length, 1)
  await cli.ok('topic delete undone --purge --yes')
  await fails('topic restore undone', 1, /no broker keeps/)
})

test('a dry run, and a change with one bad part, change nothing', async () => {
  assert.match(await cli.ok('topic create dry --dry-run'), /^Would create topic dry/)
  assert.ok(!(await topicNames()).includes('dry'))
  await cli.ok('topic create dry --replica-assignment 1,1')
  await cli.ok('topic alter dry -p 5 -c retention.ms=1 --dry-run')
  await cli.ok('topic delete dry --dry-run')
  await fails('topic alter dry -p 5 -c retention.ms=soon', 1, /retention\.ms.*INVALID_CONFIG/)
  await fails('topic alter dry -p 1 -c retention.ms=1', 1, /partitions cannot be removed/)
  await fails('topic alter dry -r 2 -c retention.ms=1', 1, /available brokers is 1/)
  await fails('topic delete dry missing', 1, /Topic missing does not exist/)
  const { partitions, configs } = await cli.json('topic describe dry')
  assert.deepEqual([partitions.length, configs], [2, []])
})

test('each mistake with a topic gives one message', async () => {
  await cli.ok('topic create twice')
  await fails('topic create twice', 1, /TOPIC_ALREADY_EXISTS/)
  await fails('topic create wide -r 3', 1, /INVALID_REPLICATION_FACTOR/)
  await fails('topic create a/b', 1, /INVALID_TOPIC_EXCEPTION/)
  await fails('topic create c -c retention.ms', 64, /Write name=value/)
  const wrongUnit = await cli.run('topic create c -c retention.ms=1M')
  assert.equal(wrongUnit.status, 1)
  assert.match(wrongUnit.stderr, /as in 7d\.\n.*INVALID_CONFIG/)
  await cli.ok('topic create c -c retention.ms=7d -c retention.bytes=10GiB --dry-run')
  await fails('topic describe missing', 1, /missing.*does not exist/)
  await fails('topic alter twice', 64, /Nothing to alter/)
  assert.equal((await cli.json('topic create twice --if-not-exists')).created, false)
  await cli.ok('topic alter missing -p 2 --if-exists')
  await cli.ok('topic delete missing --if-exists')
})

test('in a terminal, a deletion needs a yes', async () => {
  await cli.ok('topic create precious')
  const declined = await cli.run('topic delete precious', { isTTY: true, input: '\n' })
  assert.deepEqual([declined.status, (await topicNames()).includes('precious')], [1, true])
  await cli.ok('topic delete precious', { isTTY: true, input: 'y\n' })
  assert.ok(!(await topicNames()).includes('precious'))
})

for (const [resource, name, value] of [
  ['--topic settings', 'retention.ms', '60000'],
  ['--broker 1', 'log.retention.ms', '70000'],
  ['--cluster', 'log.segment.bytes', '2000000'],
  ['--group billing', 'consumer.session.timeout.ms', '50000'],
]) {
  test(`config sets, describes and deletes a property with ${resource}`, async () => {
    await cli.ok('topic create settings --if-not-exists')
    await cli.ok(`config set ${resource} ${name}=${value}`)
    await until(`${name} is set`, async () => (await valuesOf(resource))[name] === value)
    await cli.ok(`config delete ${resource} ${name}`)
    await until(`${name} is deleted`, async () => !(name in (await valuesOf(resource))))
  })
}

test('config describe names the dynamic synonym that overrides a property', async () => {
  const notes = async () => (await cli.run('config describe --broker 1 log.retention.hours log.retention.ms log.roll.hours')).stderr
  await cli.ok('config set --cluster log.retention.ms=2592000000')
  assert.equal(
    await until('the note appears', notes),
    'log.retention.hours has no effect, because log.retention.ms=2592000000 overrides it.\n',
  )
  await cli.ok('config delete --cluster log.retention.ms')
  await until('the note is gone', async () => (await notes()) === '')
})

test("config changes a broker's log level", async () => {
  await cli.ok('config set --broker-logger 1 root=WARN')
  assert.deepEqual(await valuesOf('--broker-logger 1 root'), { root: 'WARN' })
})

test('config names a misspelt property, a missing resource and an unknown broker', async () => {
  await fails('config delete --topic settings retention.sm', 1, /Did you mean retention\.ms\?/)
  await fails('config describe', 64, /exactly one of/)
  await fails('config describe --broker 7', 1, /Broker 7 is offline or does not exist/)
  assert.ok(Object.keys(await valuesOf('--topic settings --all')).length > 20)
})

test('the producer and consumer shortcuts create and delete the ACLs of kafka-acls.sh', async () => {
  const listed = async (filter) =>
    (await cli.json(`acl list ${filter}`)).map((it) => `${it.resourceType} ${it.resourceName} ${it.operation}`)
  await cli.ok('acl create --allow-principal User:app --producer --consumer --topic pay --group g --transactional-id tx')
  await cli.ok('acl create --deny-principal User:eve --deny-host 192.0.2.1 --operation Read --topic pa --resource-pattern-type prefixed')
  const onTopic = ['CREATE', 'DESCRIBE', 'READ', 'WRITE'].map((it) => `TOPIC pay ${it}`)
  assert.deepEqual(await listed('--principal User:app'), [
    'GROUP g READ',
    ...onTopic,
    'TRANSACTIONAL_ID tx DESCRIBE',
    'TRANSACTIONAL_ID tx WRITE',
  ])
  assert.deepEqual(await listed('--topic pay'), ['TOPIC pa READ', ...onTopic])

  assert.equal((await cli.json('acl delete --topic pay --dry-run')).length, 4)
  await cli.ok('acl delete --allow-principal User:app --producer --topic pay')
  assert.deepEqual(await listed('--topic pay'), ['TOPIC pa READ', 'TOPIC pay READ'])
  await cli.ok('acl delete --principal User:app --principal User:eve')
  assert.deepEqual(await cli.json('acl list'), [])
})

test('an ACL that could never apply is refused', async () => {
  await fails('acl create --allow-principal app --topic t', 64, /User:app/)
  await fails('acl create --allow-principal User:app', 64, /needs a resource/)
  await fails('acl create --topic t', 64, /needs a principal/)
  await fails('acl create --allow-principal User:app --consumer --topic t', 64, /need a group/)
  await fails('acl create --allow-principal User:app --operation write --group g', 64, /WRITE does not apply/)
  await fails('acl create --allow-principal User:app --allow-host app.example --topic t', 64, /IP address/)
  await fails('acl create --allow-principal User:app --allow-host 192.0.2.0/33 --topic t', 64, /Invalid CIDR/)
  await fails('acl delete', 64, /Name a principal or a resource/)
})

test('names from the cluster cannot control the terminal', async () => {
  const principal = 'User:\u001b[2J\u009b\u202ex'
  await cli.ok(['acl', 'create', '--allow-principal', principal, '--cluster'])
  for (const format of ['table', 'json']) assert.match(await cli.ok(`acl list -o ${format}`), /^[\n -~]+$/)
  assert.equal((await cli.json('acl delete --cluster'))[0].principal, principal)
})

test('a user is created, listed and deleted', async () => {
  await fails('user create carol', 64, /only line of standard input/)
  await cli.ok('user create carol --iterations 5000', { input: 'secret\n' })
  await cli.ok('user delete carol --mechanism SCRAM-SHA-256')
  assert.deepEqual(await cli.json('user list'), [{ user: 'carol', mechanism: 'SCRAM-SHA-512', iterations: 5000 }])
  await cli.ok('user delete carol')
  await fails('user delete carol', 1, /User carol does not exist/)
})

test('connections are listed, and so is the release of each node', async () => {
  const { entries, failures } = await cli.json('cluster connection list --client-id odradek-admin --address 127.0.0.1')
  assert.deepEqual([entries[0].user, entries[0].softwareName, failures], ['ANONYMOUS', 'odradek', []])
  assert.match(await cli.ok('cluster connection list --each'), /^ANONYMOUS +- +odradek-admin +odradek\/\S+ +127\.0\.0\.1:\d+ /m)
  await fails('cluster connection list --address example', 64, /not an IP address/)
  for (const { release } of await cli.json('node list')) assert.equal(release, entries[0].softwareVersion)
})

test('completion offers commands, and the topics of the cluster on the command line', async () => {
  const complete = async (...words) => (await spawnCli(['complete', '--', ...words])).stdout.split('\n').map((it) => it.split('\t')[0])
  const results = await Promise.all([
    complete('topic', 'de'),
    complete('-b', bootstrap, 'topic', 'describe', 'tw'),
    complete('config', 'set', '-b', bootstrap, '--topic', 'se'),
    complete('topic', 'list', '--command-config', ''),
  ])
  assert.deepEqual(results, [
    ['describe', 'delete', 'delete-records', ':4', ''],
    ['twice', ':4', ''],
    ['settings', ':4', ''],
    [':0', ''],
  ])
})

for (const [name, { installed, candidates }] of Object.entries(shells)) {
  test(`${name} completes topics and groups, except names that it would interpret`, { skip: !installed && 'not installed' }, async () => {
    await cli.ok('topic create invoices -p 1 --if-not-exists')
    for (const group of ['billing', 'bi$(echo x)', 'bi x', 'bi;x', 'bi\nbix', 'bi\u001b[2J'])
      await cli.ok(['group', 'reset', group, '--topic', 'invoices', '--to', 'start', '--yes'])
    const lines = ['group describe -b $BROKERS bi', `config set -b '${bootstrap}' --topic=inv`]
    assert.deepEqual(await Promise.all(lines.map((it) => candidates(it, { BROKERS: bootstrap }))), [['billing'], ['invoices']])
  })
}
