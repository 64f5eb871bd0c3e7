// @tier integration
// Release 0.8.0 creates a log directory whose name it reads as ISO-8859-1, as Kafka does. This build must not start beside that data.
import assert from 'node:assert/strict'
import { isUtf8 } from 'node:buffer'
import { spawnSync } from 'node:child_process'
import { readdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { programs } from '../rig/node.mjs'
import { produceAndConsume, runServer, stockClient } from '../rig/plain-server.mjs'
import { freePorts, removeDirectory, temporaryDirectory } from '../rig/processes.mjs'
import { releasedMain, releases, withoutHistory } from '../rig/released.mjs'

const commit = releases['0.8.0']
const cases = {
  'a file in GBK': { written: Buffer.from('c8d5d6be', 'hex'), onDisk: 'ÈÕÖ¾', meant: '日志' },
  "Kafka's reading of UTF-8": { written: Buffer.from('b\\u00c3\\u00bccher'), onDisk: 'bÃ¼cher', meant: 'bücher' },
}

for (const [name, { written, onDisk, meant }] of Object.entries(cases)) {
  test(
    `${name}: the node refuses until the directory is renamed, and 0.8.0 then opens it too`,
    { skip: withoutHistory(commit) },
    async (t) => {
      const cwd = temporaryDirectory('misread')
      const [port, controllerPort] = await freePorts(2)
      const lines = [
        'process.roles=broker,controller',
        'node.id=1',
        `controller.quorum.voters=1@127.0.0.1:${controllerPort}`,
        `listeners=PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${controllerPort}`,
        'controller.listener.names=CONTROLLER',
        'offsets.topic.replication.factor=1',
        'group.initial.rebalance.delay.ms=0',
        'log.dirs=',
      ]
      const save = (path) =>
        writeFileSync(join(cwd, 'server.properties'), Buffer.concat([Buffer.from(lines.join('\n')), Buffer.from(path)]))
      const released = [process.execPath, releasedMain(commit), 'server']
      const formatArguments = ['storage', 'format', '-t', 'q1Sh-9_ISia_zwGINzRvyQ', '-c', 'server.properties', '--ignore-formatted']
      const format = ([program, ...args]) => spawnSync(program, [...args.slice(0, -1), ...formatArguments], { cwd }).status
      const start = (command) => runServer(t, ['server.properties'], { cwd, command })
      const serve = async (value, command) => {
        const node = start(command)
        await node.started()
        const values = await produceAndConsume(stockClient([port]), 'orders', value)
        assert.equal(await node.stop(), 0, node.output())
        return values
      }
      const refusal = async () => {
        const node = start()
        assert.equal(await node.exited, 64, node.output())
        assert.equal(format(programs.odradek.server('').slice(0, -1)), 64)
        assert.deepEqual(readdirSync(cwd).sort(), [onDisk, 'server.properties'].sort())
        return node.output()
      }

      save(written)
      assert.equal(format(released), 0)
      assert.deepEqual(await serve('first', released), ['first'])
      if (!isUtf8(written)) assert.match(await refusal(), /server\.properties: line 8 is not UTF-8 text; save it as UTF-8/)
      save(meant)
      assert.match(await refusal(), new RegExp(`server\\.properties:8: log\\.dirs .* rename '.*${onDisk}' to '.*${meant}'`))

      renameSync(join(cwd, onDisk), join(cwd, meant))
      assert.deepEqual(await serve('second'), ['first', 'second'])
      assert.deepEqual(await serve('third', released), ['first', 'second', 'third'])
      removeDirectory(cwd)
    },
  )
}
