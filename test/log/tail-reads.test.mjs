// @tier integration
// Followers, and consumers at the end of a log, are served from memory. A fetch names no group, so each group here is one connection.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { tlsListener } from '../../bench/tls.mjs'
import { buildBatch, recordsOf } from '../rig/build.mjs'
import { startCluster, until } from '../rig/cluster.mjs'
import { temporaryDirectory } from '../rig/processes.mjs'
import { connect, Wire } from '../rig/wire.mjs'

const readsFile = join(temporaryDirectory('tail-reads'), 'reads')
/** Together more than the 8 MiB that one log caches, in about ten segments. */
const valueSizes = Array.from({ length: 10 }, () => [100, 5_000, 16_000, 128_000, 900_000]).flat()
const timeoutMs = 30_000

let cluster
let listener

before(async () => {
  writeFileSync(readsFile, '')
  listener = await tlsListener()
  const preload = new URL(`record-file-reads.mjs?to=${encodeURIComponent(readsFile)}`, import.meta.url)
  cluster = await startCluster({
    kind: 'modules',
    properties: {
      ...listener.properties,
      // Without sendfile, every miss is a counted read.
      'odradek.fetch.verification.window.ms': '0',
      'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
    },
    perNode: listener.perNode,
    prepare: (node) => (node.flags = ['--import', preload.href]),
  })
})
after(() => cluster?.stop())

const dialers = {
  plaintext: (index) => connect(cluster.nodes[index].port),
  tls: async (index) => {
    const [host, port] = listener.client.bootstrap.split(',')[index].split(':')
    const socket = connectTls({ host, port: Number(port), ca: readFileSync(listener.properties['ssl.truststore.location']) })
    await once(socket, 'secureConnect')
    return new Wire(socket)
  },
}

const fileReadsOf = (topic) => readFileSync(readsFile, 'utf8').split(`${topic}-0`).length - 1

async function fetch({ wire, isolationLevel }, topic, fetchOffset, maxWaitMs = timeoutMs) {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
  const response = await wire.call('fetch', 11, { maxWaitMs, minBytes: 1, isolationLevel, topics }, 2 * timeoutMs)
  return response.responses[0].partitions[0]
}

for (const [name, dial] of Object.entries(dialers)) {
  test(`${name}: one producer, two followers and three groups cause no file reads`, async (t) => {
    const producer = await dial(0)
    const groups = [
      { wire: await dial(0), isolationLevel: 0 },
      { wire: await dial(0), isolationLevel: 1 },
      // This group fetches from a follower.
      { wire: await dial(1), isolationLevel: 0 },
    ]
    t.after(() => [producer, ...groups.map((it) => it.wire)].forEach((wire) => wire.close()))
    const assignments = [{ partitionIndex: 0, brokerIds: cluster.nodes.map((it) => it.id) }]
    const configs = [{ name: 'segment.bytes', value: String(1 << 20) }]
    await producer.call('createTopics', 7, {
      topics: [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }],
      timeoutMs,
    })
    for (const group of groups) await until('the topic is served', async () => (await fetch(group, name, 0, 0)).errorCode === 0)

    const deliver = async (offset, bytes) => {
      const value = randomBytes(bytes)
      const fetches = Promise.all(groups.map((group) => fetch(group, name, offset)))
      const partitionData = [{ index: 0, records: buildBatch({ timestamp: Date.now() }, [{ key: null, value }]) }]
      await producer.call('produce', 9, { transactionalId: null, acks: -1, timeoutMs, topicData: [{ name, partitionData }] }, timeoutMs)
      for (const { errorCode, records } of await fetches)
        assert.deepEqual([errorCode, ...recordsOf(records).map((it) => it.value.equals(value))], [0, true], `offset ${offset}`)
    }
    await deliver(0, 100)
    assert.equal(fileReadsOf(name), 1, 'a follower starts to cache with its first read')
    for (const [at, bytes] of valueSizes.entries()) await deliver(at + 1, bytes)
    assert.equal(fileReadsOf(name), 1)

    await fetch(groups[0], name, 0)
    assert.equal(fileReadsOf(name), 2, 'evicted records come from the file')
  })
}
