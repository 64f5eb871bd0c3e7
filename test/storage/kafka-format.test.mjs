// Directories that one program formats and the other starts on. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { programs } from '../rig/node.mjs'
import { without } from '../rig/peers.mjs'
import { produceAndConsume, runServer, stockClient } from '../rig/plain-server.mjs'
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
  const files = () =>
    readdirSync(data, { recursive: true, encoding: 'utf8' })
      .toSorted()
      .map((name) => [name, statSync(join(data, name)).isFile() ? readFileSync(join(data, name)) : null])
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
    /** Asserts that Odradek exits without changing a file, and returns its output. */
    async refusal() {
      const before = files()
      const server = runServer(t, [file], { cwd })
      assert.equal(await server.exited, 70, server.output())
      assert.deepEqual(files(), before)
      return server.output()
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

test("the command in the refusal makes a directory with Kafka's default levels work with both programs", { skip }, async (t) => {
  const node = await standaloneNode(t, 'kafka')
  const output = await node.refusal()
  assert.match(output, /share.version=1, streams.version=1, which/)
  const [, command = ''] = /'odradek (storage downgrade [^']*)'/.exec(output) ?? []
  run([...programs.odradek.server('').slice(0, 2), ...command.split(' ')])
  await node.serve('odradek')
  await node.serve('kafka')
})

test('Odradek leaves a log with unsupported levels unchanged, and names the kafka-features command', { skip }, async (t) => {
  const node = await standaloneNode(t, 'kafka')
  await node.serve('kafka')
  assert.match(await node.refusal(), /kafka-features .* downgrade --feature share.version=0 --feature streams.version=0'/)
})

test('Kafka starts on a directory that Odradek formatted with --standalone, and Odradek continues', { skip }, async (t) => {
  const node = await standaloneNode(t, 'odradek')
  await node.serve('kafka')
  await node.serve('odradek')
})
