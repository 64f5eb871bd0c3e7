// @tier integration
// @seconds 20
// `odradek migrate check` against one real Kafka node with SASL_SSL and an authorizer.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { crc32 } from 'node:zlib'
import { cliFor } from '../rig/cli.mjs'
import { startCluster, until } from '../rig/cluster.mjs'
import { without } from '../rig/peers.mjs'

describe('migrate check', { skip: without('java') }, () => {
  /** @type {Awaited<ReturnType<typeof startCluster>>} */
  let cluster
  /** @type {ReturnType<typeof cliFor>} */
  let admin

  function cliWith(name, properties) {
    const file = join(cluster.dataDir, `${name}.properties`)
    const lines = Object.entries({ ...cluster.clientProperties, ...properties }).map(([key, value]) => `${key}=${value}\n`)
    writeFileSync(file, lines.join(''))
    return cliFor(cluster.bootstrap, '--command-config', file)
  }

  async function check(cli) {
    const { status, stdout, stderr } = await cli.spawn('migrate check -o json')
    assert.equal(stderr, '')
    const { findings, inspectedNodeIds } = JSON.parse(stdout)
    const lines = findings.map(({ level, code, subjects }) => [level, code, ...subjects].join(' '))
    return { status, inspectedNodeIds, lines, at: (level) => lines.filter((it) => it.startsWith(level)) }
  }

  /** Every segment of every log, including the metadata log, which records each change of topics, configurations, ACLs and features. */
  function segments() {
    const directory = join(cluster.dataDir, 'data-1')
    const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((it) => it.endsWith('.log'))
    return Object.fromEntries(names.map((name) => [name, crc32(readFileSync(join(directory, name)))]))
  }

  before(async () => {
    const properties = {
      'delegation.token.secret.key': 'token-secret',
      'num.io.threads': 4,
      // Without no-op records, the metadata log of an idle cluster does not grow.
      'metadata.max.idle.interval.ms': 0,
    }
    cluster = await startCluster({ kind: 'kafka', nodes: 1, security: 'sasl_ssl', properties })
    admin = cliWith('admin', {})
    await admin.ok('topic create orders --partitions 3 --config file.delete.delay.ms=5')
    await admin.ok('topic create legacy')
    await admin.ok('config set --cluster num.replica.fetchers=2 log.retention.ms=999999999')
    // A batch that exceeds the check's fetch size needs a request of its own.
    for (const partition of [1, 2]) await admin.ok(`produce orders --partition ${partition}`, { input: `${'x'.repeat(50_000)}\n` })
    await admin.ok('produce legacy', { input: 'record\n' })
    await admin.ok('user create guest', { input: 'guest-secret\n' })
    await admin.ok('acl create --allow-principal User:guest --operation describe --topic orders')
  })
  after(() => cluster?.stop())

  test('lists blockers, changes and hidden values, and changes nothing', async () => {
    // Kafka 4 cannot write format 1, so one message replaces the batch in place: offset, size, CRC, magic, attributes, time, key, value.
    const segment = join(cluster.dataDir, 'data-1', 'legacy-0', '00000000000000000000.log')
    const message = readFileSync(segment).fill(0, 12)
    message.writeInt8(1, 16)
    message.writeInt32BE(-1, 26)
    message.writeInt32BE(message.length - 34, 30)
    message.writeUInt32BE(crc32(message.subarray(16)), 12)
    writeFileSync(segment, message, { flag: 'r+' })
    // The broker reports the directories of new replicas to the controller with a delay.
    let earlier = {}
    const isIdle = async () => JSON.stringify(earlier) === JSON.stringify((earlier = segments()))
    await until('the logs are idle', isIdle, { everyMs: 1000 })

    const { status, inspectedNodeIds, lines, at } = await check(admin)
    assert.deepEqual(segments(), earlier)
    assert.deepEqual([status, inspectedNodeIds], [2, [1]])
    assert.deepEqual(at('blocker'), ['blocker delegation-tokens delegation.token.secret.key', 'blocker old-message-format legacy-0'])
    assert.deepEqual(at('warning'), ['warning small-quorum', 'warning single-replica legacy orders'])
    assert.match(at('unchecked').join('\n'), /^unchecked hidden-values .* super\.users\nunchecked node-files\nunchecked hidden-topics$/)
    for (const expected of [/^note no-effect .*num\.io\.threads/, /^note no-effect orders$/, /^note default-differs max\.connections$/])
      assert.ok(
        lines.some((it) => expected.test(it)),
        `${String(expected)} in\n${lines.join('\n')}`,
      )
  })

  test('reports what a user without rights cannot inspect', async () => {
    const login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="guest" password="guest-secret";'
    const { status, inspectedNodeIds, at } = await check(cliWith('guest', { 'sasl.jaas.config': login }))
    assert.deepEqual([status, inspectedNodeIds], [0, []])
    assert.deepEqual(at('unchecked'), [
      'unchecked node',
      'unchecked quorum',
      'unchecked resource-settings orders',
      'unchecked message-format orders-0 orders-1 orders-2',
      'unchecked groups',
      'unchecked hidden-topics',
    ])
  })

  test('prints each finding with its remedy', async () => {
    const { stdout } = await admin.spawn('migrate check')
    assert.match(stdout, /^blocker +Node 1: delegation\.token\.secret\.key enables .*\n +On Kafka, move the clients/)
    assert.match(stdout, /\nCluster \S+, 1 node inspected: \d blockers?, /)
  })
})
