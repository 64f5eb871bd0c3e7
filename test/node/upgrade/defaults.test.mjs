// @tier integration
// @always upgrades
// @needs npm-registry
// @seconds 25
// A cluster of 0.8.0 without settings takes writes in every step of a rolling upgrade, and then has the safe defaults.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { baseline } from '../../../dist/admin/old-releases.js'
import { buildBatch, ErrorCode, recordsOf } from '../../rig/build.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { withoutHistory } from '../../rig/released.mjs'
import { ask } from '../../rig/wire.mjs'

const replicasOf = { two: [1, 2], three: [1, 2, 3] }
const topics = Object.keys(replicasOf)

function removeReplicationSettings(node) {
  writeFileSync(node.file, readFileSync(node.file, 'utf8').replaceAll(/^.*(replication\.factor|min\.insync\.replicas|min\.isr)=.*\n/gm, ''))
}

function toLeader(cluster, topic, api, version, body, resultOf) {
  return until(`${api} of ${topic}`, async () => {
    const result = resultOf((await ask((await cluster.leaderOf(topic, 0)).port, api, version, body, 10_000)).responses[0])
    return result.errorCode === ErrorCode.NONE && result
  })
}

async function write(cluster, topic, acks, value) {
  const partitionData = [{ index: 0, records: buildBatch({ timestamp: Date.now() }, [{ value: Buffer.from(value) }]) }]
  const body = { acks, timeoutMs: 5_000, topicData: [{ name: topic, partitionData }] }
  const { baseOffset } = await toLeader(cluster, topic, 'produce', 9, body, (it) => it.partitionResponses[0])
  return { topic, fetchOffset: baseOffset, value }
}

async function read(cluster, { topic, fetchOffset }) {
  const body = {
    replicaId: -1,
    maxWaitMs: 5_000,
    minBytes: 1,
    topics: [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }],
  }
  const { records } = await toLeader(cluster, topic, 'fetch', 12, body, (it) => it.partitions[0])
  return String(recordsOf(records)[0]?.value)
}

async function settingsOf(cluster) {
  const configurationKeys = ['flush.messages', 'min.insync.replicas']
  const resources = topics.map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys }))
  const { results } = await cluster.ask('describeConfigs', 4, { resources })
  return results.map(({ configs }) => configurationKeys.map((key) => configs.find((it) => it.name === key).value).join()).join(' ')
}

for (const quorum of ['kraft', 'zookeeper']) {
  const skip = withoutHistory(baseline.commit) || (quorum === 'zookeeper' && without('zookeeper'))
  test(`a default cluster with ${quorum} takes writes while it rolls from ${baseline.version}`, { skip }, async (t) => {
    const cluster = await startCluster({ kind: baseline.version, quorum, security: 'plaintext', prepare: removeReplicationSettings })
    t.after(() => cluster.stop())
    const creatable = Object.entries(replicasOf).map(([name, brokerIds]) => {
      return { name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }], configs: [] }
    })
    await cluster.ask('createTopics', 7, { topics: creatable, timeoutMs: 10_000 })
    for (const topic of topics) await cluster.waitInSync(topic)
    assert.equal(await settingsOf(cluster), '9223372036854775807,1 9223372036854775807,1')

    const written = []
    // The second round restarts a cluster that has the new minimum.
    for (const node of [...cluster.nodes, ...cluster.nodes]) {
      cluster.signal(node, 'SIGTERM')
      await node.waitDown(60_000)
      for (const topic of topics) for (const acks of [-1, 1]) written.push(await write(cluster, topic, acks, String(written.length)))
      node.become('odradek')
      await node.restart()
      await cluster.waitReady()
      for (const topic of topics) await cluster.waitInSync(topic)
    }
    assert.equal(await settingsOf(cluster), '1,1 1,2')
    for (const record of written) assert.equal(await read(cluster, record), record.value)
  })
}
