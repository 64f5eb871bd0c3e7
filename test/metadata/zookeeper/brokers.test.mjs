// @tier integration
// `odradek server --brokers N` in ZooKeeper mode, where every broker can become the controller.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { cliFor } from '../../rig/cli.mjs'
import { runBrokers } from '../../rig/plain-server.mjs'
import { consecutivePorts, temporaryDirectory } from '../../rig/processes.mjs'
import { startEnsemble, withoutZooKeeper } from './ensemble.mjs'

test('a further broker takes over as the controller and still knows the hosts', { skip: withoutZooKeeper() }, async (t) => {
  const ensemble = await startEnsemble({ size: 1 })
  t.after(() => ensemble.remove())
  const cwd = temporaryDirectory('zookeeper-brokers')
  const [port = 0] = await consecutivePorts(4)
  const env = {
    KAFKA_BROKER_ID: '1',
    KAFKA_LISTENERS: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${port + 1}`,
    KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    KAFKA_ZOOKEEPER_CONNECT: `${ensemble.connect}/brokers-test`,
    KAFKA_ZOOKEEPER_SESSION_TIMEOUT_MS: '3000',
    KAFKA_LOG_DIRS: cwd,
    KAFKA_ODRADEK_SERVER_PORT_STEP: '2',
  }
  const server = runBrokers(t, ['--brokers', '2'], { cwd, env })
  await server.logs('(brokers-started)')
  process.kill(server.pidOf(1), 'SIGTERM')
  await server.logs('[broker 1] Node 1 started', 2)
  assert.match(server.output(), /\[broker 1001\].*\(controller-elected\)/)
  const cli = cliFor(`127.0.0.1:${port + 2}`)
  assert.match((await cli.run('topic create t --replication-factor 2')).stderr, /on only 1 host/)
  await cli.ok('topic create t --partitions 2 --replication-factor 1')
  assert.equal(await server.stop(), 0, server.output())
})
