// @tier integration
// @always stored data
// @seconds 20
// Odradek fences transactional ids after a loss in __transaction_state, and Kafka takes over in the middle of that recovery.
// Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { shortBrokerSession } from '../../rig/node.mjs'
import { without } from '../../rig/peers.mjs'
import { ask } from '../../rig/wire.mjs'
import { coordinatorProperties, waitForCoordinators } from './coordinators.mjs'
import { RawProducer, stateTopic } from './raw-producer.mjs'

const topic = 'orders'
/** The batch length follows the base offset, and excludes both fields. */
const lengthAt = 8
const lengthEnd = 12

/** @param {string} file */
function dropLastBatch(file) {
  const bytes = readFileSync(file)
  let last = 0
  for (let at = 0; at < bytes.length; at += lengthEnd + bytes.readInt32BE(at + lengthAt)) last = at
  truncateSync(file, last)
}

test('Kafka honors and completes the fences of a recovery', { skip: without('java') }, async (t) => {
  let directory = ''
  const perNode = async (_, root) => {
    directory = join(root, 'logs')
    mkdirSync(directory)
    return [{ 'log.dirs': directory }]
  }
  const cluster = await startCluster({ nodes: 1, perNode, properties: { ...coordinatorProperties(1), ...shortBrokerSession } })
  t.after(() => cluster.stop())
  const [node] = cluster.nodes
  const { port } = node
  const file = join(directory, `${stateTopic}-0`, `${'0'.repeat(20)}.log`)
  /** @param {'odradek' | 'kafka'} kind @param {() => void} damage */
  const restart = async (kind, damage) => {
    node.kill('SIGKILL')
    await node.waitDown(60_000)
    damage()
    await cluster.restartAs(kind, 'SIGKILL')
    await waitForCoordinators(port)
  }
  await ask(port, 'createTopics', 7, { topics: [{ name: topic, numPartitions: 1, replicationFactor: 1 }], timeoutMs: 30_000 })
  await waitForCoordinators(port)
  const idle = new RawProducer({ port, name: 'idle', protocol: 'classic', topic })
  const open = new RawProducer({ port, name: 'open', protocol: 'KIP-890', topic })
  t.after(() => [idle, open].forEach((it) => it.close()))
  for (const producer of [idle, open]) assert.match(await producer.init(), /^NONE/)
  assert.match(await open.send(), /^NONE/)
  const survivingBytes = statSync(file).size
  assert.match(await idle.init(), /^NONE/)

  await restart('odradek', () => {
    truncateSync(file, survivingBytes)
    // Without this file, the broker cannot show that it has kept its page cache.
    rmSync(join(directory, '.odradek_running'))
  })
  await open.waitForState((state) => state === 'CompleteAbort')
  await restart('kafka', () => dropLastBatch(file))
  await open.waitForState((state) => state === 'CompleteAbort')

  for (const producer of [idle, open]) {
    const { pid, epoch } = producer
    assert.doesNotMatch(await producer.end('abort'), /^NONE/)
    const zombie = { transactionalId: producer.name, transactionTimeoutMs: 60_000, producerId: pid, producerEpoch: epoch }
    assert.notEqual((await ask(port, 'initProducerId', 5, zombie)).errorCode, 0)
    assert.match(await producer.init(), /^NONE/)
    assert.notEqual(producer.pid, pid)
    assert.match(await producer.send(), /^NONE/)
    assert.match(await producer.end('commit'), /^NONE/)
  }
})
