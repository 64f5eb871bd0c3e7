// @tier integration
// @needs little-cpu
// Version 2 of @platformatic/kafka needs a newer Node, so its test runs in a child process.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { nodeClientProgram, without } from '../../rig/peers.mjs'

test('a stream of version 2 continues through a reassignment and a kill', { skip: without('nodeClients') }, () => {
  const [node, ...args] = nodeClientProgram(join(import.meta.dirname, 'platformatic-failover.test.mjs'))
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const { status, stdout, stderr } = spawnSync(node, args, { env, encoding: 'utf8', timeout: 180_000 })
  assert.equal(status, 0, stdout + stderr)
})
