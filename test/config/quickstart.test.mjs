// @tier integration
// @seconds 15
// Kafka 4's quickstart: the settings of its config/server.properties, and its commands with `odradek` in place of the scripts.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { dist } from '../rig/build.mjs'
import { produceAndConsume, runServer, stockClient } from '../rig/plain-server.mjs'
import { freePorts, temporaryDirectory } from '../rig/processes.mjs'

async function quickstart() {
  const cwd = temporaryDirectory('quickstart')
  const [port, controllerPort] = await freePorts(2)
  const properties = {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.bootstrap.servers': `localhost:${controllerPort}`,
    listeners: `PLAINTEXT://:${port},CONTROLLER://:${controllerPort}`,
    'inter.broker.listener.name': 'PLAINTEXT',
    'advertised.listeners': `PLAINTEXT://localhost:${port},CONTROLLER://localhost:${controllerPort}`,
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL',
    'num.network.threads': 3,
    'num.io.threads': 8,
    'socket.send.buffer.bytes': 102400,
    'socket.receive.buffer.bytes': 102400,
    'socket.request.max.bytes': 104857600,
    'log.dirs': 'kraft-combined-logs',
    'num.partitions': 1,
    'num.recovery.threads.per.data.dir': 2,
    'offsets.topic.replication.factor': 1,
    'share.coordinator.state.topic.replication.factor': 1,
    'share.coordinator.state.topic.min.isr': 1,
    'transaction.state.log.replication.factor': 1,
    'transaction.state.log.min.isr': 1,
    'log.retention.hours': 168,
    'log.segment.bytes': 1073741824,
    'log.retention.check.interval.ms': 300000,
  }
  const lines = Object.entries(properties).map(([name, value]) => `${name}=${value}\n`)
  writeFileSync(join(cwd, 'server.properties'), lines.join(''))
  const storage = (...args) => spawnSync(process.execPath, [join(dist, 'app', 'main.js'), 'storage', ...args], { cwd, encoding: 'utf8' })
  return { cwd, port, storage }
}

test("Kafka 4's quickstart serves a stock client, also after a clean shutdown and a crash", async (t) => {
  const { cwd, port, storage } = await quickstart()
  const clusterId = storage('random-uuid').stdout.trim()
  const formatted = storage('format', '--standalone', '-t', clusterId, '-c', 'server.properties')
  assert.equal(formatted.status, 0, formatted.stderr)
  const values = []
  for (const signal of /** @type {const} */ (['SIGTERM', 'SIGKILL', 'SIGTERM'])) {
    const server = runServer(t, ['server.properties'], { cwd })
    await server.started()
    values.push(`event-${values.length}`)
    assert.deepEqual(await produceAndConsume(stockClient([port]), 'quickstart-events', values.at(-1)), values)
    assert.equal(await server.stop(signal), signal === 'SIGTERM' ? 0 : null, server.output())
  }
})

test('format rejects missing, conflicting and unsupported flags with status 64, and writes nothing', async () => {
  const { cwd, storage } = await quickstart()
  for (const [flags, message] of /** @type {const} */ ([
    [[], /must specify one of the following/],
    [['-s', '-N'], /--standalone cannot be used with --no-initial-controllers/],
    [['-N', '-I', '1@localhost:9093:JEXY6aqzQY-32P5TStzaFg'], /--no-initial-controllers cannot be used with --initial-controllers/],
    [['-s', '-S', 'SCRAM-SHA-256=[password=secret]'], /--add-scram argument 1: you must supply 'name'/],
    [['-s', '-f', 'share.version=3', '-f', 'group.version=1'], /share.version has no level 3/],
  ])) {
    const { status, stderr } = storage('format', '-t', 'one', '-c', 'server.properties', ...flags)
    assert.match(stderr, message)
    assert.equal(status, 64)
    assert.equal(existsSync(join(cwd, 'kraft-combined-logs')), false)
  }
})
