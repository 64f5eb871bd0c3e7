import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { dist } from '../rig/build.mjs'
import { runCli, spawnCli } from '../rig/cli.mjs'
import { escapePath, removeDirectory, temporaryDirectory } from '../rig/processes.mjs'

const directory = temporaryDirectory('config-check')
const [file, data] = [join(directory, 'server.properties'), join(directory, 'data')]
const valid = [
  'process.roles=broker,controller',
  'node.id=1',
  'controller.quorum.voters=1@127.0.0.1:24001',
  'listeners=PLAINTEXT://127.0.0.1:24000,CONTROLLER://127.0.0.1:24001',
  'controller.listener.names=CONTROLLER',
  `log.dirs=${escapePath(data)}`,
]
after(() => removeDirectory(directory))

function check(lines, flags = [], env = {}) {
  writeFileSync(file, [...valid, ...lines].join('\n'))
  return runCli(['config', 'check', file, ...flags], { env })
}

test('a valid file passes, and its directories are not created', async () => {
  const { status, stdout } = await check(['num.network.threads=3'], ['--strict'])
  assert.equal(status, 0)
  assert.match(stdout, /^note .+:7: num\.network\.threads .*\nok +0 errors, 0 warnings\n$/)
  assert.equal(existsSync(data), false)
})

test('a warning fails only with --strict', async () => {
  const { status, stdout } = await check(['num.partitons=3'])
  assert.deepEqual([status, /did you mean num\.partitions\?/.test(stdout)], [0, true])
  assert.equal((await check(['num.partitons=3'], ['--strict'])).status, 1)
})

test('the errors are those of a start', async () => {
  const { status, stdout } = await check(['num.partitions=many', 'log.retention.ms=soon'], ['-o', 'json'])
  const { ok, findings } = JSON.parse(stdout)
  assert.deepEqual([status, ok, findings.map(({ key }) => key)], [1, false, ['num.partitions', 'log.retention.ms']])
  const started = await spawnCli(['server', file])
  for (const { place, message } of findings) assert.ok(started.stdout.includes(`${place}: ${message}`), started.stdout)
})

test('variables apply only with --from-env, and an error names its variable', async () => {
  const env = { KAFKA_NUM_PARTITIONS: 'many' }
  assert.match((await check([], [], env)).stdout, /^warning .*ignored: KAFKA_NUM_PARTITIONS/)
  assert.match((await check([], ['--from-env'], env)).stdout, /^error +KAFKA_NUM_PARTITIONS: num\.partitions/)
})

test('a key store that cannot be read is an error', async () => {
  const tls = [`ssl.keystore.location=${escapePath(join(directory, 'missing.p12'))}`, 'ssl.keystore.password=S3CRET']
  const { status, stdout } = await check(['listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:SSL', ...tls])
  assert.equal(status, 1)
  assert.match(stdout, /^error .*ssl\.keystore\.location.*\nfailed +1 error/m)
})

test('a secret is not printed, even if a typing mistake moves it into another value or a name', async () => {
  const mistakes = [
    ['ssl.keystore.pasword=S3CRET'],
    ['ssl.keystore.password="S3CRET"'],
    ['num.partitions=1\\', 'ssl.keystore.password=S3CRET'],
    ['num.partitions=1 ssl.key.password=S3CRET'],
    ['ssl.keystore.key=-----BEGIN PRIVATE KEY-----', 'MIIS3CRET+abc/', 'S3CRET==', '-----END PRIVATE KEY-----'],
  ]
  for (const lines of mistakes) {
    const { status, stdout, stderr } = await check(lines, ['--strict'])
    assert.equal(status, 1, lines.join())
    assert.doesNotMatch(stdout + stderr, /S3CRET/i)
  }
})

test('a missing file or argument gives one message', async () => {
  for (const args of [[], [join(directory, 'missing')]]) {
    const { status, stderr } = await runCli(['config', 'check', ...args])
    assert.deepEqual([status, stderr.split('\n').length], [64, 2])
  }
})

test('a certificate that other nodes would refuse is an error', async () => {
  const { TestAuthority } = await import(pathToFileURL(join(dist, 'node', 'tls', 'test-authority.js')).href)
  const { key, certificate } = new TestAuthority('CN=other').issue({ subject: 'CN=node', hosts: ['elsewhere'], usage: 'server' })
  const stores = Object.entries({ keystore: key + certificate, truststore: new TestAuthority().certificate }).flatMap(([name, pem]) => {
    writeFileSync(join(directory, name), pem)
    return [`ssl.${name}.type=PEM`, `ssl.${name}.location=${escapePath(join(directory, name))}`]
  })
  const protocols = 'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL'
  const { status, stdout } = await check([protocols, 'ssl.client.auth=required', ...stores])
  assert.equal(status, 1)
  assert.match(
    stdout,
    /^error .*lacks its issuer "CN=other".*\nerror .*clientAuth.*\nerror .*does not name 127\.0\.0\.1.*\nfailed +3 errors/,
  )
})
