// @tier integration
// @always stored data
// @seconds 35
// Runs Kafka's dump-log on every file of a node that was killed after a busy workload: all codecs, offset commits, compaction, retention
// and DeleteRecords. That test needs Java and Kafka's jars. A second test runs a node with more segments than file descriptors.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { until } from '../rig/cluster.mjs'
import { buildBatch, recordsOf } from '../rig/build.mjs'
import { Java } from '../rig/java.mjs'
import { onPath, without } from '../rig/peers.mjs'
import { startSteadyCluster } from '../rig/steady-cluster.mjs'
import { connect } from '../rig/wire.mjs'
import { SampleData, sampleProperties } from './sample-data.mjs'

const errorPattern = /exception|corrupt|mismatch|out of order|isvalid: false|Found timestamp|not found|failed|Could not/gi

/** @param {Java} java @param {...string} args */
async function dumpLog(java, ...args) {
  const { status, out: stdout, err: stderr } = await java.tool('dump-log', ...args)
  assert.equal(status, 0, stderr)
  // Record payloads may contain any words, so they are not searched for errors.
  const text = stdout.replace(/ payload: .*$/gm, '')
  assert.deepEqual(
    text.match(errorPattern),
    null,
    text.split('\n').find((line) => line.match(errorPattern) !== null),
  )
  return stdout
}

/** The files with this suffix in all matching partition directories. @param {string} data @param {RegExp} directories @param {string} suffix */
function filesOf(data, directories, suffix) {
  return readdirSync(data, { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && directories.test(entry.name))
    .flatMap((entry) => readdirSync(join(data, entry.name)).map((name) => join(data, entry.name, name)))
    .filter((path) => path.endsWith(suffix))
}

test("Kafka's dump-log finds no errors in any file of a busy cluster", { skip: without('java') }, async () => {
  const properties = { ...sampleProperties, 'log.retention.check.interval.ms': 200 }
  const cluster = await startSteadyCluster({ kind: 'odradek', nodes: 1, properties })
  const java = new Java()
  try {
    const sample = new SampleData(cluster, java)
    await sample.createTopics()
    await sample.write()
    await sample.run('alterConfigs', { type: 'TOPIC', name: 'segments', set: { 'retention.bytes': 1 << 20 } })
    await until('retention has deleted a segment', async () => (await sample.run('offsets', { topic: 'segments' })).beginning['0'] > 0)
    await sample.write()
    const [node] = cluster.nodes
    node?.kill('SIGKILL')
    await node?.waitDown()
    const data = join(cluster.dataDir, 'data-1')
    const everything = /^(?!__cluster_metadata).*-\d+$/
    const logs = filesOf(data, everything, '.log')
    assert.ok(logs.length > 20, `${logs.length} segments`)
    const dumped = await dumpLog(java, '--deep-iteration', '--print-data-log', '--files', logs.join(','))
    for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) assert.ok(dumped.includes(`compresscodec: ${codec}`), codec)
    const indexes = [...filesOf(data, everything, '.index'), ...filesOf(data, everything, '.timeindex')]
    for (const flag of ['--index-sanity-check', '--verify-index-only']) await dumpLog(java, flag, '--files', indexes.join(','))
    const snapshots = filesOf(data, everything, '.snapshot')
    assert.match(await dumpLog(java, '--files', snapshots.join(',')), /producerId: /)
    const offsets = await dumpLog(java, '--offsets-decoder', '--files', filesOf(data, /^__consumer_offsets-/, '0.log').join(','))
    assert.match(offsets, /"group":"readers"/)
    const metadata = await dumpLog(java, '--cluster-metadata-decoder', '--files', filesOf(data, /^__cluster_metadata-0$/, '.log').join(','))
    assert.match(metadata, /"type":"TOPIC_RECORD".*"name":"compacted"/)
  } finally {
    await java.kill()
    await cluster.stop()
  }
})

test(
  'a node with more segments than file descriptors restarts and serves all of them',
  { skip: onPath('prlimit') === undefined && 'needs prlimit' },
  async () => {
    const partitions = 300
    const cluster = await startSteadyCluster({ kind: 'odradek', nodes: 1, start: false })
    const [node] = cluster.nodes
    assert.ok(node !== undefined)
    const limited = async () => {
      node.spawn()
      const { status } = spawnSync('prlimit', ['--pid', String(node.pid), '--nofile=700:700'])
      assert.equal(status, 0)
      await node.waitListening()
      await cluster.waitReady()
    }
    try {
      await limited()
      const configs = [{ name: 'segment.ms', value: '1' }]
      const topic = { name: 'many', numPartitions: partitions, replicationFactor: 1, assignments: [], configs }
      await cluster.ask('createTopics', 6, { topics: [topic], timeoutMs: 10_000 })
      await cluster.waitInSync('many')
      // The timestamps of a partition's two batches differ by more than segment.ms.
      const start = Date.now()
      const wire = await connect(node.port)
      for (let i = 0; i < partitions * 2; i += 1) {
        const records = buildBatch({ timestamp: start + i }, [{ value: Buffer.from(String(i)) }])
        const topicData = [{ name: 'many', partitionData: [{ index: i % partitions, records }] }]
        const { responses } = await wire.call('produce', 11, { acks: -1, timeoutMs: 5000, topicData })
        assert.equal(responses[0].partitionResponses[0].errorCode, 0)
      }
      wire.close()
      for (const signal of /** @type {const} */ (['SIGKILL', 'SIGTERM'])) {
        const open = readdirSync(`/proc/${node.pid}/fd`).length
        assert.ok(open < 700, `${open} files are open`)
        node.kill(signal)
        await node.waitDown()
        assert.doesNotMatch(readFileSync(node.logFile, 'utf8'), /EMFILE/)
        await limited()
        await cluster.waitInSync('many')
        await readEverything(node.port, partitions)
      }
      assert.equal(filesOf(join(cluster.dataDir, 'data-1'), /^many-/, '.log').length, partitions * 2)
    } finally {
      await cluster.stop()
    }
  },
)

/** @param {number} port @param {number} partitions each has two records */
async function readEverything(port, partitions) {
  const wire = await connect(port)
  for (let partition = 0; partition < partitions; partition += 1) {
    for (const fetchOffset of [0, 1]) {
      const topics = [{ topic: 'many', partitions: [{ partition, fetchOffset, partitionMaxBytes: 1 }] }]
      // After a kill, the high watermark passes the recovered records only when they are flushed again. A fetch waits for that.
      const { responses } = await wire.call('fetch', 12, { maxWaitMs: 20_000, minBytes: 1, maxBytes: 1 << 20, topics })
      assert.equal(responses[0].partitions[0].errorCode, 0, `many-${partition} at ${fetchOffset}`)
      const values = recordsOf(responses[0].partitions[0].records).map(({ value }) => String(value))
      assert.deepEqual(values, [String(fetchOffset * partitions + partition)], `many-${partition} at ${fetchOffset}`)
    }
  }
  wire.close()
}
