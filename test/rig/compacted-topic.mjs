// Writes a compacted partition with the layouts that can stall a consumer: fully superseded segments, runs of empty batches from idempotent
// producers, and batches that lost their first or last records.
import assert from 'node:assert/strict'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { buildBatch } from './build.mjs'
import './kafkajs-guard.mjs'
import { until } from './processes.mjs'
import { ask } from './wire.mjs'

const requestTimeoutMs = 30_000
const dayMs = 86_400_000
/** In the year 2200: producer state expires by record timestamps, and must outlast every run of a test on stored data. */
export const firstTimestamp = 7_258_118_400_000

/** Topic settings under which records with these timestamps are accepted and never expire. */
export const keepForever = { 'retention.ms': '-1', 'message.timestamp.after.max.ms': '9223372036854775807' }

/** @typedef {{ key: string, value: string | null, timestamp?: number, headers?: Record<string, string> }} TextRecord */
/** @typedef {{ records: TextRecord[], codec?: string, producerId?: number, baseSequence?: number }} TextBatch */

/** @param {string} value @param {...string} keys @returns {TextRecord[]} */
const keyed = (value, ...keys) => keys.map((key) => ({ key, value }))
const large = 'x'.repeat(200_000)

/** @type {TextBatch[]} */
const batches = [
  { records: keyed('first', 'first') },
  ...Array.from({ length: 8 }, () => ({ records: keyed(large, 'a', 'b') })),
  { records: keyed('loses its last records', 'c', 'a', 'b', 'a'), codec: 'gzip' },
  ...[9001, 9002, 9003].map((producerId) => ({ records: keyed('superseded', 'a', 'gone'), producerId })),
  { records: keyed('loses its first records', 'a', 'b', 'd'), producerId: 9004 },
  { records: [{ key: 'gone', value: null }, ...keyed('beside a tombstone', 'e', 'a')] },
  { records: keyed('latest', 'a', 'b') },
  // Later than segment.ms, so it closes the segment before it.
  { records: [{ key: 'last', value: 'last', timestamp: firstTimestamp + 8 * dayMs }] },
]

/** The records of consecutive batches as a consumer sees them. @param {readonly TextBatch[]} written */
export function recordsIn(written) {
  return written
    .flatMap(({ records }) => records)
    .map(({ key, value, timestamp = firstTimestamp, headers = {} }, offset) => ({ offset, key, value, timestamp, headers }))
}

/** The records that survive compaction: the last one of each key. */
export const compactedRecords = recordsIn(batches).filter((record, _, all) => all.findLast(({ key }) => key === record.key) === record)
export const compactedEndOffset = recordsIn(batches).length

/** @param {TextBatch} batch */
export function encode({ records, codec = 'none', producerId, baseSequence = 0 }) {
  const producer = producerId === undefined ? {} : { producerId, producerEpoch: 0, baseSequence }
  return buildBatch(
    { codec, ...producer },
    records.map(({ key, value, timestamp = firstTimestamp, headers = {} }) => ({
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      timestamp,
      headers: Object.entries(headers).map(([name, text]) => ({ key: name, value: Buffer.from(text) })),
    })),
  )
}

/** The port of a partition's leader, once that broker serves it. @param {number} port of any broker @param {string} topic */
export function leaderPort(port, topic, partition = 0) {
  return until(`the leader of ${topic}-${partition} serves it`, async () => {
    const { brokers, topics } = await ask(port, 'metadata', 12, { topics: [{ name: topic }], allowAutoTopicCreation: false })
    const { leaderId } = topics[0].partitions.find(({ partitionIndex }) => partitionIndex === partition)
    const leader = brokers.find(({ nodeId }) => nodeId === leaderId)
    const body = { replicaId: -1, topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: -1 }] }] }
    return (await ask(leader.port, 'listOffsets', 7, body)).topics[0].partitions[0].errorCode === 0 && Number(leader.port)
  })
}

/** @param {number} port of the leader @param {string} topic @param {number} partition @param {TextBatch} batch */
export async function produce(port, topic, partition, batch) {
  const topicData = [{ name: topic, partitionData: [{ index: partition, records: encode(batch) }] }]
  const response = await ask(port, 'produce', 9, { acks: -1, timeoutMs: requestTimeoutMs, topicData }, requestTimeoutMs)
  const { errorCode, baseOffset } = response.responses[0].partitionResponses[0]
  return { errorCode, baseOffset }
}

/** @param {number} port @param {string} name @param {number} numPartitions @param {Record<string, string>} settings */
export async function createTopic(port, name, numPartitions, settings) {
  const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }))
  const body = { topics: [{ name, numPartitions, replicationFactor: -1, configs }], timeoutMs: requestTimeoutMs }
  assert.equal((await ask(port, 'createTopics', 7, body, requestTimeoutMs)).topics[0].errorCode, 0)
}

/**
 * Creates and fills the topic, then waits until every replica has compacted it.
 * @param {number} port of any broker @param {string} topic @param {readonly string[]} logDirs of all replicas
 */
export async function writeCompactedTopic(port, topic, logDirs) {
  const settings = { 'segment.bytes': '1048576', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': String(36_500 * dayMs) }
  await createTopic(port, topic, 1, { ...keepForever, ...settings })
  const leader = await leaderPort(port, topic)
  for (const batch of batches) assert.equal((await produce(leader, topic, 0, batch)).errorCode, 0)
  // Compaction is enabled only now, so that one cleaner pass sees all segments and does not merge them.
  const configs = [{ name: 'cleanup.policy', configOperation: 0, value: 'compact' }]
  const resources = [{ resourceType: kafkajs.ConfigResourceTypes.TOPIC, resourceName: topic, configs }]
  assert.equal((await ask(port, 'incrementalAlterConfigs', 1, { resources }, requestTimeoutMs)).responses[0].errorCode, 0)
  await waitCompacted(topic, compactedEndOffset - 1, logDirs)
}

/** @param {string} topic @param {number} cleanedOffset @param {readonly string[]} logDirs */
export function waitCompacted(topic, cleanedOffset, logDirs) {
  const isCompacted = (file) => existsSync(file) && readFileSync(file, 'utf8').includes(`\n${topic} 0 ${cleanedOffset}\n`)
  const checkpoints = logDirs.map((directory) => join(directory, 'cleaner-offset-checkpoint'))
  return until(`every replica has compacted ${topic}`, () => checkpoints.every(isCompacted), { timeoutMs: 60_000 })
}

/**
 * Consumes with kafkajs until `count` records have arrived, and returns them in order of partition and offset.
 * @param {import('kafkajs').Kafka} kafka
 * @param {{ topic: string, groupId: string, count: number, from?: number, maxBytesPerPartition?: number }} options
 *   `from` is the start offset in partition 0
 */
export async function consumeWithKafkajs(kafka, { topic, groupId, count, from, maxBytesPerPartition = 1_048_576 }) {
  const consumer = kafka.consumer({ groupId, maxBytesPerPartition, maxWaitTimeInMs: 50, retry: { retries: 15, maxRetryTime: 1000 } })
  const received = []
  await consumer.connect()
  try {
    await consumer.subscribe({ topic, fromBeginning: true })
    const running = consumer.run({
      autoCommit: false,
      eachMessage: async ({ partition, message: { offset, key, value, timestamp, headers = {} } }) => {
        const texts = Object.fromEntries(Object.entries(headers).map(([name, bytes]) => [name, String(bytes)]))
        const record = { offset: Number(offset), key: String(key), value: value?.toString() ?? null, timestamp: Number(timestamp) }
        received.push({ partition, record: { ...record, headers: texts } })
      },
    })
    if (from !== undefined) consumer.seek({ topic, partition: 0, offset: String(from) })
    await running
    await until(`kafkajs has read ${count} records of ${topic}`, () => received.length >= count, { timeoutMs: 60_000 })
  } finally {
    await consumer.disconnect()
  }
  return received.sort((a, b) => a.partition - b.partition).map(({ record }) => record)
}
