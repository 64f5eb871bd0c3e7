// @tier integration
// A node that is configured by environment variables and config providers, as in a container.
import assert from 'node:assert/strict'
import { chmodSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { produceAndConsume, runServer, stockClient } from '../rig/plain-server.mjs'
import { freePorts, removeDirectory, temporaryDirectory } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'

const brokerResource = { resourceType: 4, resourceName: '1' }

async function container(t) {
  const cwd = temporaryDirectory('environment')
  t.after(() => removeDirectory(cwd))
  const [port, controllerPort] = await freePorts(2)
  const env = {
    KAFKA_NODE_ID: '1',
    KAFKA_PROCESS_ROLES: 'broker,controller',
    KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_CONTROLLER_QUORUM_VOTERS: `1@127.0.0.1:${controllerPort}`,
    KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
    KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
    KAFKA_LOG_DIRS: 'data',
    KAFKA_HEAP_OPTS: '-Xmx1g',
  }
  return { cwd, port, env }
}

test('an environment-only node formats itself, serves a stock client, and keeps its cluster id', async (t) => {
  const { cwd, port, env } = await container(t)
  const first = runServer(t, [], { cwd, env: { ...env, CLUSTER_ID: '4L6g3nShT-eMCtK--X86sw' } })
  await first.started()
  assert.deepEqual(await produceAndConsume(stockClient([port]), 'orders', 'first'), ['first'])
  assert.equal(await first.stop(), 0)

  const foreign = runServer(t, [], { cwd, env: { ...env, CLUSTER_ID: 'other' } })
  assert.equal(await foreign.exited, 70)
  assert.match(foreign.output(), /belongs to cluster 4L6g3nShT-eMCtK--X86sw, but CLUSTER_ID is other/)

  const second = runServer(t, ['--from-env'], { cwd, env })
  await second.started()
  assert.deepEqual(await produceAndConsume(stockClient([port]), 'orders', 'second'), ['first', 'second'])
  assert.equal(await second.stop(), 0)
})

test("without log.dirs, a node stores in the user's data directory, and closes it to other accounts at each start", async (t) => {
  const { cwd, port, env } = await container(t)
  const directory = join(cwd, 'odradek/logs')
  for (const expected of [['first'], ['first', 'second']]) {
    const node = runServer(t, [], { cwd, env: { ...env, KAFKA_LOG_DIRS: '', XDG_DATA_HOME: cwd } })
    await node.started()
    assert.equal(statSync(directory).mode & 0o007, 0)
    assert.deepEqual(await produceAndConsume(stockClient([port]), 'orders', expected.at(-1)), expected)
    assert.equal(await node.stop(), 0)
    chmodSync(directory, 0o755)
  }
})

test('a new node waits for an unreachable ZooKeeper, then exits with the cause and formats nothing', async (t) => {
  const { cwd, port } = await container(t)
  const [unused] = await freePorts(1)
  const env = {
    KAFKA_BROKER_ID: '1',
    KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${port}`,
    KAFKA_LOG_DIRS: 'data',
    KAFKA_ZOOKEEPER_CONNECT: `127.0.0.1:${unused}`,
    KAFKA_ZOOKEEPER_CONNECTION_TIMEOUT_MS: '500',
  }
  const node = runServer(t, [], { cwd, env })
  assert.equal(await node.exited, 1)
  assert.match(node.output(), /No ZooKeeper session was established within 500 ms/)
  assert.equal(existsSync(join(cwd, 'data')), false)
})

test('providers resolve the static configuration only, and no secret leaves the node', async (t) => {
  const { cwd, port, env } = await container(t)
  const lines = [
    'config.providers=env',
    'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    'log.dirs=${env:DATA_DIR}',
    'ssl.key.password=${env:SECRET}',
    'vendor.token=${env:SECRET}',
  ]
  writeFileSync(join(cwd, 'server.properties'), lines.join('\n'))
  const { KAFKA_LOG_DIRS: _, ...others } = env
  const variables = { ...others, DATA_DIR: 'resolved', SECRET: 'hunter2', ODRADEK_LOG_LEVEL: 'debug' }
  const node = runServer(t, ['--from-env', 'server.properties'], { cwd, env: variables })
  await node.started()
  assert.match(readFileSync(join(cwd, 'resolved', 'meta.properties'), 'utf8'), /^cluster\.id=5L6g3nShT-eMCtK--X86sw$/m)

  const configs = [{ name: 'ssl.cipher.suites', configOperation: 0, value: '${env:SECRET}' }]
  const altered = await ask(
    port,
    'incrementalAlterConfigs',
    1,
    { resources: [{ ...brokerResource, configs }], validateOnly: false },
    30_000,
  )
  assert.equal(altered.responses[0].errorCode, 0)
  const request = { resources: [{ ...brokerResource, configurationKeys: null }], includeSynonyms: true, includeDocumentation: false }
  const described = (await ask(port, 'describeConfigs', 4, request, 30_000)).results[0].configs
  const valueOf = (name) => described.find((it) => it.name === name).value
  assert.deepEqual(['log.dirs', 'ssl.key.password', 'ssl.cipher.suites'].map(valueOf), ['resolved', null, '${env:SECRET}'])
  assert.equal(await node.stop(), 0)
  assert.doesNotMatch(JSON.stringify(described) + node.output(), /hunter2/)
})
