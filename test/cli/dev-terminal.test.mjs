// @tier integration
// @alone expects no leader change but its own
// @seconds 15
// `odradek dev` in a terminal: its output and its keyboard commands.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { onPath } from '../rig/peers.mjs'
import { removeDirectory, temporaryDirectory, until } from '../rig/processes.mjs'
import { ask } from '../rig/wire.mjs'
import { DevProcess, freeDevPort, processesOf } from './dev-process.mjs'

const skip = onPath('script') === undefined && 'needs script(1) to create a terminal (Debian: bsdutils)'

test('keys kill, pause, stop and restart nodes, show the status and quit', { skip }, async () => {
  const directory = temporaryDirectory('keys')
  const port = await freeDevPort()
  const dev = DevProcess.odradek(['dev', '--data', directory, '--port', String(port)], { terminal: true })
  await dev.waitForOutput(/Ready in \d+\.\d+ s: 3 nodes at 127\.0\.0\.1:\d+,/)
  await dev.waitForOutput(/keys: k 1 kill/)

  dev.press('k 1')
  await dev.waitForOutput(/kill -9 node 1/)
  await dev.waitForOutput(/node 1 is down\. Restart it with r 1\./)
  await dev.waitForOutput(/Broker 1 is fenced/)
  dev.press('s')
  const status = await dev.waitForOutput(/node 1 {2}127\.0\.0\.1:\d+ {2}down/)
  await dev.waitForOutput(/active controller: node [23] \(epoch \d+\); brokers in service: 2, 3/)
  assert.match(status, /down/)
  dev.press('k1')
  await dev.waitForOutput(/node 1 is already down/)

  dev.press('r1')
  await dev.waitForOutput(/node 1 is starting/)
  await dev.waitForOutput(/Broker 1 is unfenced/)

  dev.press('p2')
  await dev.waitForOutput(/node 2 is paused \(SIGSTOP\)/)
  await dev.waitForOutput(/Broker 2 is fenced/)
  dev.press('p2')
  await dev.waitForOutput(/node 2 is resumed/)
  await dev.waitForOutput(/Broker 2 is unfenced/)

  dev.press('t3')
  await dev.waitForOutput(/node 3 is shutting down/)
  await dev.waitForOutput(/node 3 is down/)
  dev.press('r3r3')
  await dev.waitForOutput(/Broker 3 is unfenced/)
  await until('the metadata lists all three brokers', async () => (await ask(port, 'metadata', 12, { topics: [] })).brokers.length === 3)

  dev.press('k 1k 2')
  await until('both nodes are down', () => [1, 2].every((id) => dev.output.includes(`node ${id} is down. Restart`)))
  dev.press('s')
  await dev.waitForOutput(/quorum lost: 1 of 3 controllers running, 2 needed/)

  dev.press('x9 k')
  dev.press('q')
  await dev.waitForOutput(/stopping all nodes/)
  await dev.waitForOutput(/all nodes are down/)
  assert.equal((await dev.ended).code, 0)
  assert.deepEqual(processesOf(directory), [])
  removeDirectory(directory)
})

test('Ctrl-C quits, and a paused node does not delay the shutdown', { skip }, async () => {
  const directory = temporaryDirectory('paused')
  const dev = DevProcess.odradek(['dev', '--data', directory, '--port', String(await freeDevPort())], { terminal: true })
  await dev.waitForOutput(/keys: k 1 kill/)
  dev.press('p3')
  await dev.waitForOutput(/node 3 is paused/)
  dev.press('\u0003')
  await dev.waitForOutput(/all nodes are down/, 20_000)
  assert.equal((await dev.ended).code, 0)
  assert.deepEqual(processesOf(directory), [])
  removeDirectory(directory)
})
