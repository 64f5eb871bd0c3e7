// @tier integration
// @seconds 25
// `npm run demo` verifies its own result and leaves no process behind.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { dist } from '../rig/build.mjs'
import { root } from '../rig/peers.mjs'
import { until } from '../rig/processes.mjs'
import { DevProcess, processesOf } from './dev-process.mjs'

const argv = [process.execPath, join(root, 'scripts', 'demo.mjs')]
const env = { ODRADEK_DIST: dist }

test('the demo reports no lost or duplicated records, and exits with 0', async () => {
  const demo = new DevProcess(argv, { env })
  const { code } = await demo.ended
  assert.equal(code, 0, demo.output + demo.errors)
  assert.match(demo.output, /Killing node \d \(kill -9\), the leader of demo-/)
  assert.match(demo.output, /Consumed again +\d+ records: 0 lost, 0 duplicated, 0 out of order/)
  assert.match(demo.output, /PASSED: every acknowledged record/)
  assert.deepEqual(processesOf('odradek-demo-'), [])
})

test('an interrupted demo leaves no process behind', async () => {
  const demo = new DevProcess(argv, { env })
  await demo.waitForOutput(/Producing with kafkajs/)
  demo.child.kill('SIGINT')
  assert.equal((await demo.ended).code, 1)
  await until('its nodes are gone', () => processesOf('odradek-demo-').length === 0)
})
