// @tier integration, full
// @always lost records
// @alone keeps both cores busy
// @seconds 50
// The life of one tiered topic on a real S3 server, seen through stock clients and Kafka's tools. Each test continues from the one before.
import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { remoteStatusField } from '../../../dist/protocol/remote-status.js'
import { cliFor } from '../../rig/cli.mjs'
import { CommandProcess } from '../../rig/command-process.mjs'
import { Java } from '../../rig/java.mjs'
import { kafkajsDriver } from '../../rig/kafkajs-driver.mjs'
import { clusterId as lostClusterId } from '../../rig/node.mjs'
import { pythonProgram, without } from '../../rig/peers.mjs'
import { until } from '../../rig/processes.mjs'
import { readOffsets } from '../../rig/raw-groups.mjs'
import { startS3Server } from '../../rig/s3-server.mjs'
import { waitForMetadata } from '../../rig/steady-cluster.mjs'
import { firstOffsetOnDisk, logDirOf, offsetsAt, positions, startTieredCluster, waitOnlyRemote } from '../../rig/tiered-cluster.mjs'
import { quickTransactions } from '../../rig/transaction-scenario.mjs'
import { runsAllVariants } from '../../rig/variants.mjs'
import { ask } from '../../rig/wire.mjs'

const topic = 'events'
const partitions = [0, 1, 2]
/** The records of one transaction in one partition. They exceed a segment, so the marker is in a later segment than the first record. */
const recordsPerTransaction = 220
const recordBytes = 5000
const producerSettings = { 'batch.size': 100_000 }

for (const kind of runsAllVariants ? ['minio', 'seaweedfs'] : ['minio'])
  describe(`tiered storage on ${kind}`, { skip: without(kind, 'java', 'python') }, () => testTieredTopic(kind))

function testTieredTopic(kind) {
  /** @type {Awaited<ReturnType<typeof startS3Server>>} */
  let s3
  /** @type {Awaited<ReturnType<typeof startTieredCluster>>} */
  let cluster
  /** @type {Java} */
  let java
  /** The acknowledged values, which every partition has. @type {{ read_committed: string[], read_uncommitted: string[] }} */
  const written = { read_committed: [], read_uncommitted: [] }
  /** A time between the first two transactions. */
  let afterFirstTransaction = 0
  const secondTransactionOffsets = partitions.map(() => recordsPerTransaction + 1)

  const start = (options) => startTieredCluster({ ...options, properties: { ...quickTransactions, ...s3.properties } })
  const cli = () => cliFor(cluster.bootstrap, '--timeout', '60s')
  const driverOf = (client) => (step, options) => client.run('transaction', { step, bootstrap: cluster.bootstrap, ...options })
  const producer = (step, options) => driverOf(java)(step, { producer: 'writer', transactionalId: 'writer', producerSettings, ...options })
  const tryTool = (name, args) => java.tool(name, '--bootstrap-server', cluster.bootstrap, ...args.split(' '))
  const alterArgs = (configs) => `--alter --topic ${topic} --add-config ${configs}`
  const segmentObjects = async (clusterId) => (await s3.keys(`${clusterId}/`)).filter((key) => /\.(log|indexes|manifest)$/.test(key))

  async function tool(name, args) {
    const { status, out, err } = await tryTool(name, args)
    assert.equal(status, 0, out + err)
    return out
  }

  async function getOffsets(time) {
    const lines = (await tool('get-offsets', `--topic ${topic} --time ${time}`)).trim().split('\n')
    return lines.map((line) => Number(line.split(':')[2]))
  }

  /** @param {'commit' | 'abort'} outcome @param {() => Promise<void>} [fault] runs while the records are sent */
  async function transact(outcome, fault) {
    const first = written.read_uncommitted.length
    const values = Array.from({ length: recordsPerTransaction }, (_, at) => ''.padEnd(recordBytes, `${first + at} `))
    const records = values.flatMap((value) => partitions.map((partition) => [partition, value]))
    await producer('begin')
    await Promise.all([producer('send', { topic, records }), fault?.()])
    await producer(outcome)
    written.read_uncommitted.push(...values)
    if (outcome === 'commit') written.read_committed.push(...values)
  }

  async function killLeader(partition, { losesDisk = false } = {}) {
    const node = await cluster.leaderOf(topic, partition)
    node.kill('SIGKILL')
    await node.waitDown()
    await until('another replica is the leader', async () => (await cluster.leaderOf(topic, partition)) !== node)
    if (losesDisk) {
      rmSync(logDirOf(node), { recursive: true })
      await node.format()
    }
    await node.restart()
    await cluster.waitInSync(topic)
  }

  async function assertReads(name, driver, isolation) {
    const expected = written[isolation]
    const read = await driver('read', { topic, partitions: partitions.length, isolation, count: partitions.length * expected.length })
    for (const partition of partitions) {
      const values = read.filter((it) => it[0] === partition).map((it) => it[1])
      const found = { count: values.length, firstWrong: values.findIndex((value, at) => value !== expected[at]) }
      assert.deepEqual({ name, partition, ...found }, { name, partition, count: expected.length, firstWrong: -1 })
    }
  }

  async function assertAllClientsRead(isolation) {
    const python = new CommandProcess(pythonProgram('transactions.py', 'confluent-kafka', cluster.bootstrap))
    const drivers = { Java: driverOf(java), librdkafka: driverOf(python), kafkajs: kafkajsDriver(cluster.bootstrapList).driver }
    try {
      await Promise.all(Object.entries(drivers).map(([name, driver]) => assertReads(name, driver, isolation)))
    } finally {
      await python.stop()
    }
  }

  function waitForProblem(pattern) {
    const problemsOf = async ({ port }) => {
      const { results } = await ask(port, 'describeLogDirs', 4, { topics: [{ topic, partitions }] })
      return results[0].topics[0].partitions.map((it) => remoteStatusField.read(it).problem)
    }
    const isReported = async () => pattern.test((await Promise.all(cluster.nodes.map(problemsOf))).join())
    return until(`a replica reports ${pattern}`, isReported, { everyMs: 100 })
  }

  before(async () => {
    java = new Java()
    s3 = await startS3Server(kind)
    cluster = await start()
  })
  after(async () => {
    await java?.stop()
    await s3?.stop()
    await cluster?.stop()
  })

  test("Kafka's tools set the keys, and get Kafka's refusals", async () => {
    await tool('topics', `--create --topic ${topic} --partitions 3 --config remote.storage.enable=true --config segment.bytes=1048576`)
    await cluster.waitInSync(topic)
    await tool('configs', alterArgs('local.retention.ms=1000,retention.ms=86400000'))
    for (const [configs, reason] of [
      ['cleanup.policy=compact', /cleanup\.policy|compacted/],
      ['local.retention.ms=86400001', /retention\.ms/],
      ['remote.log.copy.disable=true', /local\.retention/],
      ['remote.storage.enable=false', /remote\.log\.delete\.on\.disable/],
    ]) {
      const { status, out, err } = await tryTool('configs', alterArgs(configs))
      assert.notEqual(status, 0, configs)
      assert.match(out + err, reason)
    }
  })

  test('writes continue while leaders are killed and the server is down, and records stay local until they are uploaded', async () => {
    await producer('init')
    await transact('commit')
    const uploadedEnds = await waitOnlyRemote(cluster, topic)
    afterFirstTransaction = Date.now()
    await s3.stop()
    await transact('abort')
    await transact('commit', () => killLeader(0))
    await waitForProblem(/(Upload|Listing) failed/)
    for (const node of cluster.nodes) for (const at of partitions) assert.equal(firstOffsetOnDisk(node, topic, at), uploadedEnds[at])

    await s3.start()
    await transact('commit', () => killLeader(1))
    await waitOnlyRemote(cluster, topic)
  })

  test('Java, librdkafka and kafkajs read every record from offset 0, through an outage of the server and a killed leader', async () => {
    await s3.stop()
    const faults = async () => {
      await waitForProblem(/remote read failed/)
      await Promise.all([killLeader(2), s3.start()])
    }
    // The faults come first, because a failure there also stalls the readers.
    for (const { reason } of await Promise.allSettled([faults(), assertAllClientsRead('read_uncommitted')])) assert.ifError(reason)
  })

  test('a broker that lost its disk joins the ISR without the history, and serves it as the leader', async () => {
    await killLeader(0, { losesDisk: true })
    await tool('leader-election', '--election-type preferred --all-topic-partitions')
    await waitForMetadata(cluster)
    assert.equal(new Set((await cluster.partitions(topic)).map((it) => it.leader)).size, cluster.nodes.length)
    await transact('commit')
    await assertAllClientsRead('read_committed')
  })

  test('kafka-get-offsets returns the special offsets, and finds times in the remote tier', async () => {
    const ends = await waitOnlyRemote(cluster, topic)
    const lastOffsets = ends.map((end) => end - 1)
    assert.deepEqual(await getOffsets('earliest'), [0, 0, 0])
    assert.deepEqual(await getOffsets('earliest-local'), ends)
    assert.deepEqual(await getOffsets('latest-tiered'), lastOffsets)
    assert.deepEqual(await getOffsets('earliest-pending-upload'), ends)
    assert.deepEqual(await getOffsets(afterFirstTransaction), secondTransactionOffsets)
  })

  test('after the loss of all data directories, a new cluster gets the records, settings and group offsets from the bucket', async () => {
    await tool('consumer-groups', `--reset-offsets --group billing --topic ${topic} --to-offset 500 --execute`)
    const ends = await offsetsAt(cluster, topic, positions.end)
    await until('the bucket has the group', async () => {
      const key = (await s3.keys(`${cluster.clusterId}/`)).find((it) => it.endsWith('topic.json'))
      return (await (await fetch(await s3.downloadUrl(key))).text()).includes('billing')
    })
    await producer('close')
    for (const node of cluster.nodes) node.kill('SIGKILL')
    // This deletes the data directories.
    await cluster.stop()

    cluster = await start({ clusterId: Buffer.alloc(16, 'new').toString('base64url') })
    const { status, stdout, stderr } = await cli().spawn([
      'tiering',
      'restore',
      '--from',
      s3.url,
      '--store-config',
      cluster.node(1).file,
      '--yes',
    ])
    assert.equal(status, 0, stdout + stderr)
    await waitForMetadata(cluster)
    // The restore ends each log with a marker that resets the producer state.
    const sealedEnds = ends.map((end) => end + 1)
    assert.deepEqual(await getOffsets('latest'), sealedEnds)
    assert.deepEqual(await getOffsets(afterFirstTransaction), secondTransactionOffsets)
    assert.deepEqual((await readOffsets(cluster, 'billing', topic, partitions)).offsets, { 0: 500, 1: 500, 2: 500 })
    assert.match(await tool('configs', `--describe --topic ${topic}`), / retention\.ms=86400000 /)

    await producer('init')
    await transact('commit')
    await waitOnlyRemote(cluster, topic)
    await assertAllClientsRead('read_committed')
  })

  test("kafka-delete-records and turning tiering off delete this cluster's objects, and not those of the lost cluster", async () => {
    const ofLostCluster = await segmentObjects(lostClusterId)
    assert.notDeepEqual(ofLostCluster, [])
    const file = join(cluster.dataDir, 'offsets.json')
    writeFileSync(file, JSON.stringify({ version: 1, partitions: partitions.map((partition) => ({ topic, partition, offset: 500 })) }))
    await tool('delete-records', `--offset-json-file ${file}`)
    assert.deepEqual(await getOffsets('earliest'), [500, 500, 500])
    const waitDeleted = (pattern) =>
      until(`no key matches ${pattern}`, async () => !(await segmentObjects(cluster.clusterId)).some((key) => pattern.test(key)))
    await waitDeleted(/\/0{20}\./)

    await tool('configs', alterArgs('remote.storage.enable=false,remote.log.delete.on.disable=true'))
    await waitDeleted(/./)
    await waitForMetadata(cluster)
    assert.deepEqual(await getOffsets('earliest'), await getOffsets('latest'))
    assert.deepEqual(await segmentObjects(lostClusterId), ofLostCluster)
  })

  test('Java and librdkafka report a lost object to the application, and do not skip its records', async (t) => {
    const lost = 'lost'
    await cli().ok(`topic create ${lost} -p 1 --replication-factor 3 -c remote.storage.enable=true -c local.retention.ms=1`)
    await cli().ok(`produce ${lost}`, { input: 'first\n' })
    await waitOnlyRemote(cluster, lost)
    const keys = (await segmentObjects(cluster.clusterId)).filter((key) => key.endsWith('.log'))
    assert.notDeepEqual(keys, [])
    for (const key of keys) assert.ok((await s3.request('DELETE', new URL(await s3.downloadUrl(key)).pathname)).ok)
    await cli().ok(`produce ${lost}`, { input: 'second\n' })
    const python = new CommandProcess(pythonProgram('transactions.py', 'confluent-kafka', cluster.bootstrap))
    t.after(() => python.stop())
    const read = (client) => driverOf(client)('read', { topic: lost, partitions: 1, isolation: 'read_uncommitted', count: 1 })
    await Promise.all([
      assert.rejects(read(java), /corrupt message when fetching offset 0/),
      assert.rejects(read(python), /Invalid message/),
    ])
  })
}
