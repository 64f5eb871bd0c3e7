// @tier integration, full
// @always stored data
// @seconds 50
// Kafka and Odradek alternate on the same data directories and server.properties, including the metadata log. Each must serve the other's
// data and continue writing to it. One idempotent producer keeps running throughout. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { startCluster } from '../rig/cluster.mjs'
import { Java } from '../rig/java.mjs'
import { shortBrokerSession } from '../rig/node.mjs'
import { without } from '../rig/peers.mjs'
import { runsAllVariants } from '../rig/variants.mjs'
import { assertSameSnapshot, SampleData, sampleProperties } from './sample-data.mjs'

/** @typedef {'kafka' | 'odradek'} Kind */

/**
 * @param {{ from: Kind, to: Kind, signal: 'SIGTERM' | 'SIGKILL', nodes: number }} options
 */
async function alternate({ from, to, signal, nodes }) {
  const cluster = await startCluster({ kind: from, nodes, properties: { ...sampleProperties, ...shortBrokerSession } })
  const java = new Java()
  const other = signal === 'SIGKILL' ? 'SIGTERM' : 'SIGKILL'
  const sample = new SampleData(cluster, java)
  try {
    await sample.createTopics()
    await sample.run('createTopic', { topic: 'load', partitions: 2, replicationFactor: nodes })
    // After a crash, also its own, Kafka recognizes only a producer's last batch. The client then stores the earlier ones in flight again.
    const props = { 'max.in.flight.requests.per.connection': '1' }
    await sample.run('loadStart', { topic: 'load', partitions: [0, 1], intervalMs: 100, props })
    await sample.write()
    for (const [kind, by] of [[to, signal], ...(runsAllVariants ? [[to, other]] : []), [from, signal]]) {
      const before = await sample.snapshot()
      const kafkaRecoversItself = kind === 'kafka' && cluster.nodes[0].kind === 'kafka' && by === 'SIGKILL'
      await cluster.restartAs(kind, by)
      const what = `the state served by ${kind} after ${by}`
      const after = await sample.snapshot()
      // Kafka's recovery drops the producer snapshots below the log start offset, and with them producers whose records are all deleted.
      if (kafkaRecoversItself) {
        const survivors = new Set(after.deleted.producers.map(String))
        assert.ok(survivors.size > 0, `${what}: the producer of the remaining records`)
        before.deleted.producers = before.deleted.producers.filter((it) => survivors.has(String(it)))
      }
      assertSameSnapshot(after, before, what)
      await sample.write()
    }
    const { errors } = await sample.run('loadStop', {})
    assert.deepEqual(errors, {})
    const { lost, doubled, disordered, misplaced } = await sample.run('loadVerify', {})
    assert.deepEqual({ lost, doubled, disordered, misplaced }, { lost: 0, doubled: 0, disordered: 0, misplaced: 0 })
  } catch (error) {
    throw new Error(`${error instanceof Error ? error.message : String(error)}\n${cluster.logTails()}`, { cause: error })
  } finally {
    await java.kill()
    await cluster.stop()
  }
}

const cases = /** @type {const} */ ([
  { from: 'odradek', to: 'kafka', signal: 'SIGKILL', nodes: 1 },
  { from: 'kafka', to: 'odradek', signal: 'SIGTERM', nodes: 1 },
])
/** Run with BOTH_WAYS=all; these take several more minutes. */
const moreCases = /** @type {const} */ ([
  { from: 'odradek', to: 'kafka', signal: 'SIGTERM', nodes: 1 },
  { from: 'kafka', to: 'odradek', signal: 'SIGKILL', nodes: 1 },
  { from: 'odradek', to: 'kafka', signal: 'SIGTERM', nodes: 3 },
  { from: 'kafka', to: 'odradek', signal: 'SIGTERM', nodes: 3 },
  { from: 'kafka', to: 'odradek', signal: 'SIGKILL', nodes: 3 },
])

describe('Kafka and Odradek share data directories', { skip: without('java') }, () => {
  for (const options of process.env.BOTH_WAYS === 'all' ? [...cases, ...moreCases] : cases.slice(0, runsAllVariants ? undefined : 1)) {
    const { from, to, signal, nodes } = options
    test(`${to} serves, extends and hands back data that ${from} wrote on ${nodes === 1 ? 'one node' : `${nodes} nodes`} before ${signal}`, () =>
      alternate(options))
  }
})
