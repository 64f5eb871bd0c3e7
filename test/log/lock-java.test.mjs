// @tier integration
// A node and Java's FileChannel.tryLock, which Kafka uses, exclude each other from a log directory. Needs Java.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { test } from 'node:test'
import { root, without } from '../rig/peers.mjs'
import { spawnBound } from '../rig/processes.mjs'
import { assertRefused, singleNode } from './single-node.mjs'

/** @param {import('node:test').TestContext} t @param {string} path */
async function lockFromJava(t, path) {
  const argv = ['java', '-Xmx64m', '-XX:TieredStopAtLevel=1', join(root, 'test', 'log', 'HoldLock.java'), path]
  const child = spawnBound(argv, { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(() => child.kill('SIGKILL'))
  assert.ok(child.stdout !== null)
  const [line] = await once(child.stdout, 'data')
  return { child, outcome: String(line).trim() }
}

test(
  'a node and a JVM exclude each other, and the lock file of a killed JVM does not block a start',
  { skip: without('java') },
  async (t) => {
    const { node, lockPath } = await singleNode(t)
    await node.restart()
    assert.equal((await lockFromJava(t, lockPath)).outcome, 'refused')
    node.kill()
    await node.waitDown()

    const { child, outcome } = await lockFromJava(t, lockPath)
    assert.equal(outcome, 'locked')
    await assertRefused(node)
    child.kill('SIGKILL')
    await once(child, 'exit')
    await node.restart()
  },
)
