// @tier integration
// @always stored data
// @seconds 25
// Odradek and Apache Kafka take turns on a directory that was formatted with `--standalone`. Needs Java and Kafka's jars.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { produceAndConsume, stockClient } from '../../rig/plain-server.mjs'
import { ask } from '../../rig/wire.mjs'

const options = { skip: without('java'), timeout: 600_000 }
const requestTimeoutMs = 30_000
const properties = { 'offsets.topic.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0 }

/**
 * Runs each program in turn. Each must find a dynamic quorum with the topics and records of its predecessors, and adds one of each.
 * @param {Awaited<ReturnType<typeof startCluster>>} cluster @param {readonly ('odradek' | 'kafka')[]} kinds
 */
async function takeTurns(cluster, kinds) {
  const node = cluster.node(1)
  const values = []
  for (const [turn, kind] of kinds.entries()) {
    node.become(kind)
    await node.restart()
    await cluster.waitReady()
    const { finalizedFeatures } = await ask(
      node.port,
      'apiVersions',
      4,
      { clientSoftwareName: 'test', clientSoftwareVersion: '1' },
      requestTimeoutMs,
    )
    assert.equal(finalizedFeatures.find(({ name }) => name === 'kraft.version')?.maxVersionLevel, 1, kind)
    const topics = [{ name: `turn-${turn}`, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
    const created = await ask(node.port, 'createTopics', 7, { topics, timeoutMs: requestTimeoutMs }, requestTimeoutMs)
    assert.equal(created.topics[0].errorCode, 0)
    for (let earlier = 0; earlier <= turn; earlier += 1) await cluster.leaderOf(`turn-${earlier}`)
    values.push(`${kind}-${turn}`)
    assert.deepEqual(await produceAndConsume(stockClient([node.port]), 'events', values.at(-1)), values)
    node.kill('SIGTERM')
    await node.waitDown(60_000)
  }
}

test('a directory that Kafka formatted with its default feature levels runs with Odradek, then Kafka, then Odradek', options, async (t) => {
  const cluster = await startCluster({ nodes: 1, dynamicQuorum: true, kind: 'kafka', properties, start: false })
  t.after(() => cluster.stop())
  await takeTurns(cluster, ['odradek', 'kafka', 'odradek'])
})

test('a directory that Odradek formatted runs with Kafka, then Odradek', options, async (t) => {
  const cluster = await startCluster({ nodes: 1, dynamicQuorum: true, kind: 'odradek', properties, start: false })
  t.after(() => cluster.stop())
  await takeTurns(cluster, ['kafka', 'odradek'])
})
