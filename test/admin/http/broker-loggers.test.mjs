// @tier integration
// Log levels, changed with Kafka's own kafka-configs.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { startCluster, until } from '../../rig/cluster.mjs'
import { Java } from '../../rig/java.mjs'
import { without } from '../../rig/peers.mjs'

test('kafka-configs describes and changes the loggers through both listeners of a node', { skip: without('java') }, async (t) => {
  const java = new Java()
  t.after(() => java.stop())
  const cluster = await startCluster({ nodes: 1, kind: 'odradek', security: 'plaintext' })
  t.after(() => cluster.stop())
  const node = cluster.node(1)
  const broker = ['--bootstrap-server', cluster.bootstrap]
  const controller = ['--bootstrap-controller', `127.0.0.1:${node.controllerPort}`]
  const configs = (/** @type {string[]} */ ...args) =>
    java.tool('configs', '--entity-type', 'broker-loggers', '--entity-name', '1', ...args)
  const succeed = async (/** @type {string[]} */ ...args) => {
    const { status, out, err } = await configs(...args)
    assert.equal(status, 0, err)
    return out
  }
  const createTopic = (/** @type {string} */ name) =>
    cluster.ask('createTopics', 7, { topics: [{ name, numPartitions: 1, replicationFactor: 1 }], timeoutMs: 10_000 })
  const log = () => readFileSync(node.logFile, 'utf8')

  assert.match(await succeed(...broker, '--describe'), /^ +root=INFO /m)
  await succeed(...broker, '--alter', '--add-config', 'odradek.admin-changes=WARN')
  assert.match(await succeed(...controller, '--describe'), /^ +odradek.admin-changes.topic-created=WARN /m)
  await createTopic('silent')

  await succeed(...controller, '--alter', '--delete-config', 'odradek.admin-changes')
  await succeed(...controller, '--alter', '--add-config', 'root=DEBUG')
  await createTopic('logged')
  await until('both threads log the second topic', () => /Created topic logged/.test(log()) && /DEBUG .*logged-0/.test(log()))
  assert.doesNotMatch(log(), /Created topic silent/)

  const refused = await configs(...broker, '--alter', '--add-config', 'root=LOUD')
  assert.notEqual(refused.status, 0)
  assert.match(refused.out + refused.err, /Cannot set the log level of root to LOUD as it is not a supported log level/)
})
