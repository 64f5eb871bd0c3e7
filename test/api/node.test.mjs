// @tier integration
// `startNode()`, with real processes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { connectAdmin, startNode } from '../../dist/api/index.js'
import { root } from '../rig/peers.mjs'
import { produceAndConsume, stockClient } from '../rig/plain-server.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from '../rig/processes.mjs'

const quiet = { onLog: () => {} }
const clientOf = (node) => stockClient([Number(node.bootstrapServers[0].split(':')[1])])
const newProperties = () => ({
  'log.dirs': temporaryDirectory('embedded'),
  listeners: 'PLAINTEXT://127.0.0.1:0',
  'offsets.topic.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
})

async function start(t, properties, options = quiet) {
  const node = await startNode(properties, options)
  t.after(() => node.stop().catch(() => {}))
  return node
}

test('a crash is reported, and the records survive it', async (t) => {
  const properties = { ...newProperties(), 'odradek.http.listener': '127.0.0.1:0' }
  const events = []
  const first = await start(t, properties, { onLog: (it) => events.push(it.event) })
  await produceAndConsume(clientOf(first), 'orders', 'one')
  assert.equal((await fetch(`http://127.0.0.1:${first.httpPort}/metrics`)).status, 200)
  const samePort = { ...newProperties(), listeners: `PLAINTEXT://${first.bootstrapServers[0]}` }
  await assert.rejects(start(t, samePort), { code: 'PORT_UNAVAILABLE', message: /is in use/ })

  process.kill(first.pid, 'SIGKILL')
  assert.match((await first.exited).message, /SIGKILL/)
  await assert.rejects(first.stop(), { code: 'NODE_FAILED' })
  assert.ok(events.includes('broker-ready'))
  assert.equal(events.at(-1), 'node-failed')

  await assert.rejects(start(t, properties, { clusterId: 'other' }), { code: 'DIRECTORY_UNAVAILABLE', message: /clusterId is other/ })
  const second = await start(t, properties)
  assert.deepEqual(await produceAndConsume(clientOf(second), 'orders', 'two'), ['one', 'two'])
  await Promise.all([second.stop(), second.stop()])
  assert.equal(await second.exited, null)
  assert.throws(() => process.kill(second.pid, 0), { code: 'ESRCH' })
})

test('a node serves while its application is blocked, and frees its directory when the application is killed', async (t) => {
  const properties = newProperties()
  const script = `require('odradek').startNode(${JSON.stringify(properties)}).then((node) => {
    require('node:fs').writeSync(1, node.bootstrapServers.join())
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
  })`
  const application = spawnBound([process.execPath, '--eval', script], { cwd: root, stdio: ['ignore', 'pipe', 'inherit'] })
  t.after(() => application.kill('SIGKILL'))
  const admin = await connectAdmin({ bootstrapServers: String(await once(application.stdout, 'data')) })
  await admin.createTopic('orders')
  await admin.close()

  const events = []
  const successor = start(t, properties, { onLog: (it) => events.push(it.event) })
  await until('the successor waits for the lock', () => events.includes('log-directory-locked'))
  application.kill('SIGKILL')
  const again = await connectAdmin({ bootstrapServers: (await successor).bootstrapServers })
  t.after(() => again.close())
  assert.equal((await again.describeTopic('orders')).name, 'orders')
})

test('a node of a larger cluster needs a cluster id, and its wait for the quorum can be cancelled', async (t) => {
  const [own, other] = await freePorts(2)
  const properties = {
    ...newProperties(),
    'process.roles': 'broker,controller',
    'node.id': 1,
    listeners: `PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:${own}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `1@127.0.0.1:${own},2@127.0.0.1:${other}`,
  }
  await assert.rejects(start(t, properties), { code: 'INVALID_CONFIG', message: /clusterId/ })
  const abort = new AbortController()
  const onLog = ({ event }) => event === 'log-directory-formatted' && abort.abort()
  await assert.rejects(start(t, properties, { clusterId: 'shop', signal: abort.signal, onLog }), { code: 'CANCELLED' })
})

test('invalid properties are refused by name', async (t) => {
  await assert.rejects(start(t, {}), { code: 'INVALID_CONFIG', message: /needs log\.dirs/ })
  await assert.rejects(start(t, { 'log.dirs': undefined }), { code: 'INVALID_ARGUMENT', message: /log\.dirs/ })
  const properties = { ...newProperties(), 'num.partitions': 'many' }
  await assert.rejects(start(t, properties), { code: 'INVALID_CONFIG', message: /startNode\(\): num\.partitions/ })
})

test('a secured node gets no implicit plaintext controller listener', async (t) => {
  const properties = {
    ...newProperties(),
    listeners: 'PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': 'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="b";',
  }
  await assert.rejects(start(t, properties), { code: 'INVALID_CONFIG', message: /adds a listener CONTROLLER/ })
})
