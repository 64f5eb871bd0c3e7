// @tier integration
// @seconds 20
// Directories that one program formats and the other starts on. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { programs } from '../rig/node.mjs'
import { without } from '../rig/peers.mjs'
import { produceAndConsume, stockClient } from '../rig/plain-server.mjs'
import { freePorts, spawnBound, temporaryDirectory, until } from '../rig/processes.mjs'

const skip = without('java')

/** @param {string[]} argv */
function run([command = '', ...args]) {
  const { status, stdout, stderr } = spawnSync(command, args, { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
}

/** One node, formatted with --standalone. @param {import('node:test').TestContext} t @param {'kafka' | 'odradek'} formatter */
async function standaloneNode(t, formatter) {
  const cwd = temporaryDirectory('kafka-format')
  const [port, controllerPort] = await freePorts(2)
  const file = join(cwd, 'server.properties')
  const data = join(cwd, 'data')
  const lines = [
    'process.roles=broker,controller',
    'node.id=1',
    `controller.quorum.bootstrap.servers=127.0.0.1:${controllerPort}`,
    `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
    'controller.listener.names=CONTROLLER',
    'offsets.topic.replication.factor=1',
    'offsets.topic.num.partitions=1',
    'group.initial.rebalance.delay.ms=0',
    `log.dirs=${data}`,
  ]
  writeFileSync(file, lines.join('\n'))
  run([...programs[formatter].format(file), '--standalone'])
  const values = []
  return {
    /** Starts the program, adds a record, reads all records and shuts down. @param {'kafka' | 'odradek'} kind */
    async serve(kind) {
      const child = spawnBound(programs[kind].server(file), { stdio: ['ignore', 'pipe', 'pipe'] })
      let output = ''
      for (const stream of [child.stdout, child.stderr]) stream?.on('data', (bytes) => (output += bytes))
      const exited = once(child, 'close')
      t.after(() => child.kill('SIGKILL'))
      await until(`${kind} listens`, () => child.exitCode !== null || isListening(port), { timeoutMs: 120_000, everyMs: 100 })
      assert.equal(child.exitCode, null, output)
      values.push(`${kind}-${values.length}`)
      assert.deepEqual(await produceAndConsume(stockClient([port]), 'events', values.at(-1)), values)
      child.kill('SIGTERM')
      await exited
    },
  }
}

/** @param {number} port @returns {Promise<boolean>} */
function isListening(port) {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => resolve(socket.destroy().destroyed))
    socket.once('error', () => resolve(false))
  })
}

test('Odradek starts on a directory that Kafka formatted with its default feature levels, and Kafka continues', { skip }, async (t) => {
  const node = await standaloneNode(t, 'kafka')
  await node.serve('odradek')
  await node.serve('kafka')
})

test('Kafka starts on a directory that Odradek formatted with --standalone, and Odradek continues', { skip }, async (t) => {
  const node = await standaloneNode(t, 'odradek')
  await node.serve('kafka')
  await node.serve('odradek')
})
