// `odradek apply -f` and `odradek export`.
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { after, before, test } from 'node:test'
import { parse } from 'yaml'
import { startCluster } from '../../dist/testing/index.js'
import { cliFor, spawnCli } from '../rig/cli.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'

const directory = temporaryDirectory('resources')
const file = join(directory, 'resources.yaml')
let cluster, cli

before(async () => {
  cluster = await startCluster()
  cli = cliFor(cluster.bootstrapServers)
})
after(() => cluster?.stop())

function apply(text, flags = '', options = {}) {
  writeFileSync(file, text)
  return cli.run(['apply', '-f', file, ...flags.split(' ').filter(Boolean)], options)
}

async function ends(running, expected, pattern) {
  const { status, stdout, stderr } = await running
  assert.match(stdout + stderr, pattern)
  assert.equal(status, expected, stderr)
}

test('shows the plan, asks and converges', async () => {
  const text = 'topics: { orders: { partitions: 2 } }'
  await ends(apply(text, '--dry-run'), 0, /^\+ create topic orders\n {4}partitions: 2\nPlan: 1 to create\.\nCluster \S+ at /)
  await ends(apply(text), 64, /pass --yes/)
  await ends(apply(text, '', { isTTY: true, input: 'n\n' }), 1, /Not confirmed/)
  await ends(apply(text, '--dry-run --exit-code'), 2, /differs from the file/)
  await ends(apply(text, '', { isTTY: true, input: 'y\n' }), 0, /Applied 1 change/)
  await ends(apply(text), 0, /Nothing to change/)
  await ends(apply('{}', '--dry-run --exit-code'), 0, /left alone: orders/)
})

test('--yes does not accept lost records', async () => {
  await cli.ok('topic create old')
  await cli.ok('produce old', { input: 'a\nb\n' })
  const text = 'topics: { old: { absent: true }, new: {} }'
  await ends(apply(text, '--yes'), 1, /2 records[^]*1 to create, 1 to delete[^]*--allow-loss=old .*Nothing was changed/)
  for (const flag of ['--allow-loss=new', '--allow-loss=']) await ends(apply(text, `--yes ${flag}`), 1, /--allow-loss=old /)
  await ends(apply(text, '--dry-run --allow-loss'), 64, /'--allow-loss <name,…>' argument missing|Expected names/)
  const { changes } = await cli.json('apply -f - --yes --allow-loss=old', { input: text })
  assert.deepEqual(
    changes.map((it) => [it.action, it.name, it.loss?.records]),
    [
      ['create', 'new', undefined],
      ['delete', 'old', 2],
    ],
  )
  await ends(apply(text), 0, /Nothing to change/)
})

test('refuses bad input and the options for hosts', async () => {
  await ends(apply('topics:\n  a: { partitons: 1 }\n  b: { partitions: x }', '--yes'), 64, /yaml:2: .*partitions.*\n.*yaml:3: /)
  await ends(apply('{}', '-f other.yaml'), 64, /other\.yaml: Cannot read/)
  await ends(cli.run('apply -f - -f - --yes'), 64, /only once/)
  await ends(apply('{}', '--check --dry-run'), 64, /cannot be used with/)
  await ends(apply('{}', '--restart'), 64, /unknown option '--restart'/)
  await ends(apply('{}', '--exit-code'), 64, /needs --dry-run/)
  await ends(cli.run('apply --yes'), 64, /required option '-f, --file/)
  await ends(cli.run('apply -f -'), 64, /pass --yes or --dry-run/)
  await ends(cli.run('apply -f - --yes'), 64, /is empty/)
})

test('an interrupt ends the wait for standard input', async () => {
  const abort = new AbortController()
  const input = new PassThrough({ read: () => abort.abort() })
  await ends(cli.run('apply -f - --yes', { input, signal: abort.signal }), 130, /Interrupted/)
})

test('apply takes the connection variables', async () => {
  const env = { ODRADEK_BOOTSTRAP_SERVER: String(cluster.bootstrapServers) }
  await ends(spawnCli(['apply', '-f', '-', '--yes'], { env, input: '{}' }), 0, /Nothing to change/)
})

test('an export has the declared values, and plans no change', async () => {
  const counts = { partitions: 1, replicationFactor: 1 }
  const declared = {
    topics: {
      no: { ...counts, config: { 'retention.ms': '7d', 'flush.ms': '9223372036854775807' } },
      '1e3': counts,
      ['__proto__']: counts,
    },
    queues: {
      emails: {
        ...counts,
        attempts: 5,
        backoff: '10s',
        keepFinished: '2h',
        rateLimit: { max: 10, per: '1m' },
        config: { 'max.message.bytes': '2MiB' },
        deadLetterConfig: { 'retention.ms': '30d' },
      },
    },
    quotas: [{ user: null, clientId: 'a\u202eb', producer_byte_rate: 1048576 }],
    cluster: { config: { 'log.retention.ms': '30d' } },
  }
  await ends(apply(JSON.stringify(declared), '--yes'), 0, /Applied/)
  await cli.ok(['quota', 'set', '--client-id', '${app}', 'producer_byte_rate=1024'])
  const { stdout, stderr } = await cli.run('export')
  assert.match(stderr, /^Warning: Omitted .*\$\{app\}/)
  const exported = parse(stdout, { version: '1.1' })
  for (const [name, topic] of Object.entries(declared.topics)) assert.deepEqual(exported.topics[name], topic)
  assert.deepEqual([exported.queues, exported.quotas], [declared.queues, declared.quotas])
  assert.equal(exported.cluster.config['log.retention.ms'], '30d')
  assert.deepEqual(await cli.json('export'), exported)
  await ends(apply(stdout), 0, /^Quotas not in the file.*\n {4}client-id \$\{app\}\nCluster .*\nNothing to change/)
})

test('a directory is one plan, in the words and units of its files', async () => {
  const teams = join(directory, 'teams')
  mkdirSync(teams)
  const plan = async (files) => {
    for (const [name, text] of Object.entries(files)) writeFileSync(join(teams, name), text)
    const { status, stdout, stderr } = await cli.run(['apply', '-f', teams, '--yes'])
    assert.equal(status, 0, stderr)
    return { lines: stdout.split('\n').map((it) => it.trim()), stderr }
  }
  const includes = ({ lines }, ...expected) =>
    assert.deepEqual(
      expected.filter((it) => !lines.includes(it)),
      [],
      lines.join('\n'),
    )
  const topics = (retention) =>
    `topics: { audit: { config: { retention.ms: ${retention}, retention.bytes: 10Gi } }, brief: { config: { retention.ms: 6m } } }`
  const created = await plan({
    'a.yaml': topics('30d'),
    'b.yaml': 'queues: { sms: { backoff: 5000, delay: 1m, rateLimit: { max: 3, per: 1s }, deadLetterConfig: { retention.ms: 2w } } }',
  })
  includes(created, 'retention.ms: 30d', 'retention.bytes: 10Gi', 'backoff: 5s', 'delay: 1m', 'keepFinished: 1d')
  includes(created, 'rateLimit: { max: 3, per: 1s }', 'deadLetterConfig: { retention.ms: 2w }', 'Plan: 3 to create.')
  assert.match(created.stderr, /a\.yaml:1: topic brief: retention\.ms: 6m is in minutes/)

  writeFileSync(join(teams, 'a.yaml'), topics('72h'))
  const { changes } = await cli.json(['apply', '-f', teams, '--dry-run'])
  assert.deepEqual(changes[0].details, ['retention.ms: 2592000000 -> 259200000'])
  const updated = await plan({ 'b.yaml': 'queues: { sms: { backoff: 30 } }' })
  includes(updated, 'retention.ms: 30d -> 72h', 'backoff: 5s -> 30ms', 'delay: 1m -> (default)')
  assert.deepEqual(updated.stderr.match(/\S+: \w+ is in \w+/g), ['backoff: 30 is in milliseconds'])
})

test('a file cannot create the topic of the schema registry', async () => {
  await ends(apply('topics: { _schemas: { partitions: 3 } }', '--yes'), 64, /yaml:1: Topic _schemas is internal/)
  assert.doesNotMatch((await cli.run('topic list')).stdout, /_schemas/)
})

test('--check needs no cluster, client configuration or password', async () => {
  const other = join(directory, 'other.yaml')
  writeFileSync(other, 'users: { ann: { password: { file: missing.txt }, acls: [{ operations: read, topics: a }] } }')
  const check = (text, ...flags) => {
    writeFileSync(file, text)
    return cli.run(['apply', '--check', '-f', file, other, '--command-config', join(directory, 'missing.properties'), ...flags])
  }
  const acls = (topic) => `users: { ann: { acls: [{ operations: read, topics: ${topic} }] } }`
  await ends(check(acls('b')), 0, /^Checked 2 files: 1 user\.\nWarning: The ACLs of user ann come from .*\nNot checked: passwords/)
  await ends(check(acls('pii.*')), 64, /"pii\.\*" matches nothing/)
  await ends(check('users: { ann: { absent: true } }'), 64, /other\.yaml:1: users\.ann: Already declared .*resources\.yaml:1/)
  assert.deepEqual(JSON.parse((await check('{}', '-o', 'json')).stdout), { files: [file, other], warnings: [] })
})

test('checks the cluster of a directory, and refuses to overwrite a setting that both declare', async () => {
  const [copy, login] = [join(directory, 'cluster'), join(directory, 'client.properties')]
  cpSync(new URL('cluster-0.6.0', import.meta.url), copy, { recursive: true })
  for (const it of [login, join(copy, 'admin/client.properties')]) writeFileSync(it, 'security.protocol=PLAINTEXT')
  const run = (retention = '40d') =>
    cli.run(['apply', '-f', '-', '--dry-run', '--cluster', copy, '--command-config', login], {
      input: `cluster: { config: { log.retention.ms: ${retention} } }`,
    })
  const { status, stderr } = await run()
  assert.equal(status, 1, stderr)
  const [, clusterId] = /belong to cluster (\S+)\./.exec(stderr)
  const path = join(copy, 'admin/cluster.json')
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), clusterId, settings: { 'log.retention.hours': '24' } }))
  const conflict = /declares log\.retention\.ms, and the directory .* sets log\.retention\.hours/
  await ends(run(), 64, conflict)
  await ends(run('1d'), 0, conflict)
  await ends(run('30d'), 0, conflict)
  const { stdout, stderr: omissions } = await cli.run(['export', '--command-config', join(copy, 'admin/client.properties')])
  assert.doesNotMatch(stdout, /log\.retention\.ms|min\.insync\.replicas/)
  assert.match(omissions, /log\.retention\.ms=2592000000, because the directory .* sets log\.retention\.hours/)
})

test('drift is not "Nothing to change", and fails only the check', async () => {
  const text = 'cluster: { config: { log.roll.ms: 2d } }'
  await cli.ok('config set --broker 1 log.roll.ms=3600000')
  await ends(apply(text, '--yes'), 0, /\? The dynamic setting log.roll.ms=3600000 of broker 1[^]*Applied 1 change. The cluster may differ/)
  await ends(apply(text, '--yes'), 0, /may differ from the file.* Nothing was changed/)
  await ends(apply(text, '--dry-run --exit-code'), 2, /config delete --broker 1 log.roll.ms/)
  await cli.ok('config delete --broker 1 log.roll.ms')
  await ends(apply(text, '--dry-run --exit-code'), 0, /Nothing to change/)
})

test('the single commands refuse an ACL or quota that matches nothing', async () => {
  await ends(cli.run('acl create --deny-principal User:ann --topic pii.*'), 64, /Write "pii\." with/)
  await ends(cli.run('quota set --user * producer_byte_rate=1024'), 64, /--default-user/)
})
