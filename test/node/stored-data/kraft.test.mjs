// @seconds 15
// This build starts on the data directory that a release has written, serves all of its content, and continues to write to it.
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import kafkajs from 'kafkajs'
import { batchHeader, dist, ErrorCode } from '../../rig/build.mjs'
import { compactedEndOffset, compactedRecords, consumeWithKafkajs, firstTimestamp } from '../../rig/compacted-topic.mjs'
import { leaderPort, produce, recordsIn, waitCompacted } from '../../rig/compacted-topic.mjs'
import { temporaryDirectory, until } from '../../rig/processes.mjs'
import { ShareMember } from '../../rig/raw-share-groups.mjs'
import { StreamsMember } from '../../rig/raw-streams-groups.mjs'
import { ask } from '../../rig/wire.mjs'
import { readArchive } from './archive.mjs'
import { committedOffsets, groupId, idempotentBatch, ordersStartOffset, topicsOf } from './content.mjs'
import { startDev } from './dev-cluster.mjs'

// kafkajs supports only gzip by itself.
const { decompress } = await import(pathToFileURL(join(dist, 'protocol/compression/compression.js')).href)
const { CompressionCodecs, CompressionTypes, ConfigResourceTypes } = kafkajs
for (const [type, codec] of [
  [CompressionTypes.Snappy, 'snappy'],
  [CompressionTypes.LZ4, 'lz4'],
  [CompressionTypes.ZSTD, 'zstd'],
]) {
  CompressionCodecs[type] = () => ({ decompress: async (bytes) => Buffer.from(decompress(codec, bytes, 1_048_576)) })
}

const groupResource = 32

describe('a data directory of format version 1', () => {
  const { clusterId, producerId, files } = readArchive(1, 'kraft')
  const topics = topicsOf(producerId)
  const data = temporaryDirectory('stored-data')
  /** @type {Awaited<ReturnType<typeof startDev>>} */
  let cluster
  /** @type {import('kafkajs').Admin} */
  let admin

  before(async () => {
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(data, path)), { recursive: true })
      writeFileSync(join(data, path), content, 'base64')
    }
    cluster = await startDev(dist, data)
    admin = cluster.kafka.admin()
    await admin.connect()
    await until('every partition has all its replicas in the ISR', async () => {
      const responses = await Promise.all([0, 1, 2].map((i) => ask(cluster.port + i, 'metadata', 12, { topics: null })))
      const partitions = responses.flatMap((response) => response.topics).flatMap((topic) => topic.partitions)
      return partitions.length > 0 && partitions.every(({ isrNodes }) => isrNodes.length === 3)
    })
  })
  after(async () => {
    await admin?.disconnect()
    await cluster?.stop()
  })

  test('has its cluster id, topics and topic settings', async () => {
    assert.equal((await admin.describeCluster()).clusterId, clusterId)
    for (const i of [0, 1, 2]) {
      const names = (await ask(cluster.port + i, 'metadata', 12, { topics: null })).topics.map(({ name }) => String(name))
      assert.deepEqual(new Set(names), new Set(['__consumer_offsets', 'compacted', 'compressed', 'idempotent', 'orders']))
    }
    for (const [name, { settings, partitions }] of Object.entries(topics)) {
      const { resources } = await admin.describeConfigs({
        resources: [{ type: ConfigResourceTypes.TOPIC, name }],
        includeSynonyms: false,
      })
      const own = resources[0].configEntries.filter(({ configSource }) => configSource === kafkajs.ConfigSource.TOPIC_CONFIG)
      assert.deepEqual(Object.fromEntries(own.map((it) => [it.configName, it.configValue])), settings)
      assert.equal((await admin.fetchTopicMetadata({ topics: [name] })).topics[0].partitions.length, partitions.length)
    }
  })

  for (const [topic, { partitions }] of Object.entries(topics)) {
    test(`has every record of ${topic}`, async () => {
      const expected = partitions.flatMap(recordsIn).slice(topic === 'orders' ? ordersStartOffset : 0)
      assert.deepEqual(await consumeWithKafkajs(cluster.kafka, { topic, groupId: topic, count: expected.length }), expected)
    })
  }

  test('finds offsets by timestamp', async () => {
    assert.deepEqual(await admin.fetchTopicOffsetsByTimestamp('compressed', firstTimestamp + 9), [{ partition: 0, offset: '9' }])
  })

  test('has the committed offsets of its group', async () => {
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: ['orders'] })
    assert.deepEqual(
      partitions.sort((a, b) => a.partition - b.partition),
      committedOffsets,
    )
  })

  test('recognizes a retry of its idempotent producer, and does not allocate that producer id again', async () => {
    const leader = await leaderPort(cluster.port, 'idempotent')
    const send = (sequence) => produce(leader, 'idempotent', 0, idempotentBatch(producerId, sequence))
    assert.deepEqual(await send(3), { errorCode: ErrorCode.NONE, baseOffset: 3 })
    assert.equal((await send(12)).errorCode, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
    assert.deepEqual(await send(9), { errorCode: ErrorCode.NONE, baseOffset: 9 })
    const next = await until('a producer id is allocated', async () => {
      const response = await ask(cluster.port, 'initProducerId', 4, { transactionalId: null, transactionTimeoutMs: 0 })
      return response.errorCode === ErrorCode.NONE && response
    })
    assert.ok(next.producerId > producerId)
  })

  test('has a compacted topic with empty batches, which kafkajs reads to its end', async () => {
    const segments = Object.keys(files).filter((path) => /^node-1\/log\/compacted-0\/\d+\.log$/.test(path))
    const headers = segments.flatMap((path) => [...batchHeader.batchHeaders(Buffer.from(files[path], 'base64'))].map((it) => it.header))
    const empty = headers.filter(({ recordCount }) => recordCount === 0)
    assert.ok(empty.some((it) => it.producerId < 0) && empty.some((it) => it.producerId >= 0), 'with and without a producer id')
    for (const maxBytesPerPartition of [1, 1_048_576]) {
      const options = { topic: 'compacted', groupId: `fetch-${maxBytesPerPartition}`, count: compactedRecords.length }
      assert.deepEqual(await consumeWithKafkajs(cluster.kafka, { ...options, maxBytesPerPartition }), compactedRecords)
    }
  })

  test('compacts that topic further', async () => {
    const leader = await leaderPort(cluster.port, 'compacted')
    // Each timestamp is later than segment.ms after the one before, so each record starts a segment.
    const added = ['first', 'new'].map((key, i) => ({ key, value: 'added', timestamp: firstTimestamp + (i + 1) * 10 ** 10, headers: {} }))
    for (const record of added) assert.equal((await produce(leader, 'compacted', 0, { records: [record] })).errorCode, ErrorCode.NONE)
    await waitCompacted('compacted', compactedEndOffset + 1, cluster.logDirs)
    const expected = [...compactedRecords.slice(1), ...added.map((record, i) => ({ ...record, offset: compactedEndOffset + i }))]
    assert.deepEqual(await consumeWithKafkajs(cluster.kafka, { topic: 'compacted', groupId: 'again', count: expected.length }), expected)
  })

  test('has working transactions at transaction.version 0, and after an upgrade to level 2', async () => {
    const level = async () => {
      const { finalizedFeatures } = await ask(cluster.port, 'apiVersions', 3, { clientSoftwareName: 'test', clientSoftwareVersion: '1' })
      return finalizedFeatures.find(({ name }) => name === 'transaction.version')?.maxVersionLevel ?? 0
    }
    const topic = 'transactional'
    await admin.createTopics({ topics: [{ topic, numPartitions: 1 }] })
    const producer = cluster.kafka.producer({ transactionalId: 'stored', idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    /** @param {string} value @param {number} offset */
    const begin = async (value, offset) => {
      const transaction = await producer.transaction()
      await transaction.send({ topic, messages: [{ key: 'key', value }] })
      await transaction.sendOffsets({
        consumerGroupId: groupId,
        topics: [{ topic, partitions: [{ partition: 0, offset: String(offset) }] }],
      })
      return transaction
    }
    try {
      assert.equal(await level(), 0)
      await (await begin('aborted at level 0', 1)).abort()
      await (await begin('level 0', 2)).commit()
      const open = await begin('open during the upgrade', 3)
      const featureUpdates = [{ feature: 'transaction.version', maxVersionLevel: 2, upgradeType: 1 }]
      assert.equal((await ask(cluster.port, 'updateFeatures', 2, { featureUpdates })).errorCode, ErrorCode.NONE)
      assert.equal(await level(), 2)
      await open.commit()
      await (await begin('aborted at level 2', 4)).abort()
      await (await begin('level 2', 5)).commit()
    } finally {
      await producer.disconnect()
    }
    const records = await consumeWithKafkajs(cluster.kafka, { topic, groupId: topic, count: 3 })
    assert.deepEqual(
      records.map(({ value }) => value),
      ['level 0', 'open during the upgrade', 'level 2'],
    )
    await until(
      'the last offset is committed',
      async () => (await admin.fetchOffsets({ groupId, topics: [topic] }))[0].partitions[0].offset === '5',
    )
  })

  test('has share groups and streams groups after an upgrade of their features', async () => {
    const nodes = { ask: (...request) => ask(cluster.port, ...request), node: (id) => ({ port: cluster.port + id - 1 }) }
    const worker = new ShareMember(nodes, 'workers', { memberId: 'AQEBAQEBAQEBAQEBAQEBAQ', topic: 'compressed' })
    const application = new StreamsMember(nodes, 'application', { memberId: 'member', topic: 'compressed' })
    try {
      for (const member of [worker, application]) assert.equal(await member.beat(), ErrorCode.UNSUPPORTED_VERSION)
      const featureUpdates = ['share.version', 'streams.version'].map((feature) => ({ feature, maxVersionLevel: 1, upgradeType: 1 }))
      assert.equal((await nodes.ask('updateFeatures', 2, { featureUpdates })).errorCode, ErrorCode.NONE)
      const configs = [{ name: 'share.auto.offset.reset', configOperation: 0, value: 'earliest' }]
      const leader = await leaderPort(cluster.port, 'compressed')
      await ask(leader, 'incrementalAlterConfigs', 1, { resources: [{ resourceType: groupResource, resourceName: 'workers', configs }] })
      await Promise.all([worker.join(), application.join()])
      assert.deepEqual(await worker.acquire(leader, 1), [[0, 1]])
      await worker.acknowledge({ 0: 'accept' })
      assert.equal(await application.commit('compressed', { 0: 1 }), ErrorCode.NONE)
    } finally {
      worker.close()
      application.close()
    }
  })

  test('no node has logged an error', () => {
    for (const directory of cluster.logDirs) assert.doesNotMatch(readFileSync(join(directory, '..', 'server.log'), 'utf8'), /\bERROR\b/)
  })
})
