// Fills a cluster with every kind of stored data through the Java clients, and takes snapshots of the state that clients can observe.
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { until } from '../rig/cluster.mjs'

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const hour = 3_600_000
/** Timestamps must be recent, because producer state expires after a day. */
const start = Date.now() - 10 * hour

/** The configuration of each topic. */
const topics = {
  ...Object.fromEntries(codecs.map((codec) => [`codec-${codec}`, {}])),
  recompressed: { 'compression.type': 'lz4' },
  segments: { 'segment.bytes': 1 << 20, 'index.interval.bytes': 1000, 'retention.ms': -1 },
  compacted: { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0.01, 'segment.ms': 400, 'delete.retention.ms': hour },
  deleted: { 'segment.bytes': 1 << 20, 'retention.ms': -1 },
  stamped: { 'message.timestamp.type': 'LogAppendTime' },
  odd: { 'retention.ms': -1 },
  empty: { 'max.message.bytes': 4711 },
}
export const sampleTopics = Object.keys(topics)

/** The interval of log start offset checkpoints. In both Kafka and Odradek, a crash before the next checkpoint undoes DeleteRecords. */
const checkpointMs = 400

/** Broker properties: short cleaner intervals, and the internal topic settings that Kafka needs in a small cluster. */
export const sampleProperties = {
  'log.cleaner.backoff.ms': 200,
  'log.flush.start.offset.checkpoint.interval.ms': checkpointMs,
  // Odradek writes all checkpoint files at this interval.
  'replica.high.watermark.checkpoint.interval.ms': checkpointMs,
  'log.initial.task.delay.ms': 500,
  'group.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.replication.factor': 1,
  'transaction.state.log.min.isr': 1,
}

/** The sample data of one cluster, whether Kafka or Odradek currently runs it. */
export class SampleData {
  /** @param {Awaited<ReturnType<typeof import('../rig/cluster.mjs').startCluster>>} cluster @param {import('../rig/java.mjs').Java} java */
  constructor(cluster, java) {
    this.cluster = cluster
    this.java = java
    this.round = 0
  }

  /** @param {string} what @param {object} options @returns {Promise<any>} */
  run(what, options) {
    return this.java.run(what, { bootstrap: this.cluster.bootstrap, ...options })
  }

  async createTopics() {
    const replicationFactor = this.cluster.nodes.length
    for (const [topic, configs] of Object.entries(topics))
      await this.run('createTopic', { topic, partitions: 2, replicationFactor, configs })
    await this.cluster.waitInSync(...sampleTopics)
  }

  /** Writes records of every kind. Each call adds new ones. */
  async write() {
    this.round += 1
    for (const codec of codecs) await this.produceMany(`codec-${codec}`, 300, { 'compression.type': codec, 'linger.ms': '5' })
    await this.produceMany('recompressed', 300, { 'compression.type': 'gzip', 'linger.ms': '5' })
    await this.run('produceMany', { topic: 'segments', partition: 0, count: 3000, size: 1000 })
    await this.run('produceMany', { topic: 'deleted', partition: 0, count: 2500, size: 1000 })
    const { lowWatermark } = await this.run('deleteRecords', { topic: 'deleted', partition: 0, before: this.round * 2000 + 7 })
    assert.equal(lowWatermark, this.round * 2000 + 7)
    await this.produceMany('stamped', 50, {})
    await this.run('produce', { topic: 'odd', records: oddRecords(this.round) })
    await this.compact()
    const at = { offset: 10 * this.round, leaderEpoch: 0, metadata: `round ${this.round}` }
    const offsets = { 'codec-none-0': at, 'segments-0': 10 * this.round + 1 }
    for (const group of [`readers-${this.round}`, 'readers']) {
      assert.deepEqual(await this.run('alterGroupOffsets', { group, offsets }), { 'codec-none-0': 'ok', 'segments-0': 'ok' })
    }
    await this.run('alterConfigs', { type: 'TOPIC', name: 'empty', set: { 'max.message.bytes': 4711 + this.round } })
    await sleep(3 * checkpointMs)
  }

  /** @param {string} topic @param {number} count @param {Record<string, string>} props */
  produceMany(topic, count, props) {
    return this.run('produceMany', { topic, count, size: 40, props })
  }

  /** Writes to the compacted topic and waits until the cleaner has processed those records. */
  async compact() {
    const records = Array.from({ length: 400 }, (_, i) => ({
      partition: 0,
      key: `k${i % 20}`,
      value: i % 20 === 3 && i >= 300 ? null : `${this.round}-${i}`,
    }))
    await this.run('produce', { topic: 'compacted', records })
    await sleep(500)
    await until(
      'the log is cleaned',
      async () => {
        await this.run('produce', { topic: 'compacted', records: [{ partition: 0, key: 'roll', value: 'the segment is old enough' }] })
        return (await this.run('read', { topic: 'compacted', partition: 0 })).length < 60
      },
      { timeoutMs: 30_000, everyMs: 500 },
    )
  }

  /** All state that clients can observe, except for replica placement. */
  async snapshot() {
    // Kafka's timestamp lookup also searches segments below the log start offset until they are deleted, and then returns nothing.
    const queries = sampleTopics.map((topic) => (topic === 'deleted' ? { topic } : { topic, timestamp: start }))
    const snapshot = await this.run('tellTopics', { topics: queries })
    for (const topic of sampleTopics) snapshot[topic].records.sort((a, b) => a.partition - b.partition || a.offset - b.offset)
    // The cleaner may run again at any time, so only the last record of each key is compared.
    const { compacted } = snapshot
    compacted.records = Object.fromEntries(compacted.records.map((record) => [record.key, record]))
    snapshot.clusterId = (await this.run('describeCluster', {})).clusterId
    const groups = ['readers', ...Array.from({ length: this.round }, (_, i) => `readers-${i + 1}`)]
    snapshot.groups = await this.run('groupOffsets', { groups })
    assert.equal(Object.keys(snapshot.groups.readers).length, 2)
    return snapshot
  }
}

/** Records with null keys and values, duplicate and empty headers, non-ASCII text and decreasing timestamps. @param {number} round */
function oddRecords(round) {
  const headers = [
    ['a', 'b'],
    ['a', null],
    ['ü', 'ß€'],
    ['', ''],
  ]
  return Array.from({ length: 60 }, (_, i) => ({
    partition: i % 2,
    key: i % 3 === 0 ? null : `schlüssel-${round}-${i}`,
    value: i % 5 === 0 ? null : 'wert '.repeat(i * 7),
    timestamp: start + round * hour - i * 1000,
    ...(i % 4 === 0 ? { headers: headers.slice(0, (i / 4) % 5) } : {}),
  }))
}

/** Deep equality that reports only the first differing record. @param {any} found @param {any} expected @param {string} what */
export function assertSameSnapshot(found, expected, what) {
  for (const [name, part] of Object.entries(expected)) {
    if (!Array.isArray(part?.records)) {
      assert.deepEqual(found[name], part, `${what}: ${name}`)
      continue
    }
    const { records: a, ...restOfA } = found[name]
    const { records: b, ...restOfB } = part
    assert.deepEqual(restOfA, restOfB, `${what}: ${name}`)
    const at = b.findIndex((record, i) => JSON.stringify(record) !== JSON.stringify(a[i]))
    if (at >= 0) assert.deepEqual(a[at], b[at], `${what}: ${name}: record ${at} of ${b.length}`)
    assert.equal(a.length, b.length, `${what}: ${name}: record count`)
  }
}
