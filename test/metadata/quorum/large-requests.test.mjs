// @tier integration
// @alone forbids elections and fencing
// @seconds 12
// The largest allowed CreateTopics request, on three combined nodes. The work must not stall the quorum or the broker heartbeats.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startCluster } from '../../rig/cluster.mjs'
import { ask } from '../../rig/wire.mjs'

/** The limit per request in Kafka's QuorumController. */
const partitionsMax = 10_000
const timeoutMs = 60_000

/** The leader epoch of the metadata quorum. @param {Awaited<ReturnType<typeof startCluster>>} cluster */
async function epochOf(cluster) {
  const partitions = [{ partitionIndex: 0 }]
  const response = await cluster.ask('describeQuorum', 1, { topics: [{ topicName: '__cluster_metadata', partitions }] })
  return response.topics[0]?.partitions[0]?.leaderEpoch
}

test(`one request creates a topic of ${partitionsMax} partitions without causing an election or fencing`, async () => {
  const cluster = await startCluster()
  try {
    const controller = await cluster.activeController()
    const epoch = await epochOf(cluster)
    // Use a broker that must forward the request over its existing connections to the controller.
    const other = cluster.nodes.find((node) => node !== controller) ?? controller
    const topic = { name: 'large', numPartitions: partitionsMax, replicationFactor: 3, assignments: [], configs: [] }
    const response = await ask(other.port, 'createTopics', 7, { topics: [topic], timeoutMs, validateOnly: false }, timeoutMs)
    assert.deepEqual([response.topics[0].errorCode, response.topics[0].numPartitions], [0, partitionsMax], response.topics[0].errorMessage)
    await cluster.waitInSync('large')
    assert.equal(await epochOf(cluster), epoch, 'no election')
    assert.doesNotMatch(cluster.nodes.map((node) => node.logTail(1e7)).join('\n'), /\(broker-fenced\)/)
  } finally {
    await cluster.stop()
  }
})
