// @tier integration
// @seconds 15
// Runs every row of the tables of "Move from kafkajs" with both clients. A row's first cell names its scenario, which has these members:
//
//   kafkajs, odradek   the old code and its replacement; both must return `expected`
//   others             further functions, named for what they assert about the row
//   partitions         the size of the topic that each function gets; default: 1
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { startCluster } from 'odradek/testing'
import { root } from '../../rig/peers.mjs'
import { createProject } from '../../system/examples/sample-project.mjs'
import { calls } from './calls.mjs'
import { connections, login, startSecuredPair } from './connections.mjs'
import { differences } from './differences.mjs'
import { Service } from './service.mjs'

const page = 'docs/build/move-from-kafkajs.md'
const scenarios = { ...differences, ...calls, ...connections }
let cluster, pair

before(async () => {
  const config = { 'group.min.session.timeout.ms': 2000 }
  await Promise.all([startCluster({ brokers: 2, config }).then((it) => (cluster = it)), startSecuredPair().then((it) => (pair = it))])
})
after(() => Promise.all([cluster?.stop(), pair?.stop()]))

test('each row has a scenario, and each scenario a row', () => {
  const tables = readFileSync(join(root, page), 'utf8').match(/(?:^\|.*\n)+/gm) ?? []
  const rows = tables.flatMap((it) => it.trimEnd().split('\n').slice(2))
  const names = rows.map((it) => it.split('|')[1].replaceAll(/[`*]/g, '').trim())
  assert.deepEqual(names.toSorted(), Object.keys(scenarios).toSorted())
})

describe('the rows', { concurrency: 4 }, () => {
  for (const [row, { kafkajs, odradek, expected, others = {}, partitions = 1 }] of Object.entries(scenarios)) {
    const add = (name, check) =>
      void test(`${row}: ${name}`, { timeout: 60_000 }, async (t) => {
        const service = new Service(t, cluster, pair)
        await cluster.createTopic(service.topic, { partitions })
        await check(service)
      })
    assert.notEqual(expected, undefined, row)
    for (const [name, run] of Object.entries({ kafkajs, odradek })) add(name, async (it) => assert.deepEqual(await run(it), expected))
    for (const [name, check] of Object.entries(others)) add(name, check)
  }
})

const securedProgram = `import { readFileSync } from 'node:fs'
import { connect } from 'odradek/client'

const client = await connect({
  bootstrapServers: process.env.KAFKA_BROKERS,
  config: {
    'security.protocol': 'SASL_SSL',
    'ssl.ca.pem': readFileSync('ca.pem', 'utf8'), // omit it for a public CA
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.username': process.env.KAFKA_USER,
    'sasl.password': process.env.KAFKA_PASSWORD,
  },
})
`

test('a program with the keys for TLS and SASL connects without a warning', async () => {
  const cwd = createProject({})
  writeFileSync(join(cwd, 'ca.pem'), pair.ca)
  writeFileSync(join(cwd, 'main.mjs'), securedProgram)
  const env = { ...process.env, KAFKA_BROKERS: pair.sasl, KAFKA_USER: login.username, KAFKA_PASSWORD: login.password }
  const { stderr } = await promisify(execFile)(process.execPath, ['main.mjs'], { cwd, env })
  assert.equal(stderr, '')
})
