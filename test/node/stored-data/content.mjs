// The content of the fixtures: generate.mjs writes it, and the tests expect it. It must not change while a fixture with it exists.
import { firstTimestamp, keepForever } from '../../rig/compacted-topic.mjs'

/** @typedef {import('../../rig/compacted-topic.mjs').TextBatch} TextBatch */

/** @param {string} prefix @param {number} count */
const records = (prefix, count) =>
  Array.from({ length: count }, (_, i) => ({
    key: `${prefix}-${i}`,
    value: `value ${i} of ${prefix} `.repeat(5),
    timestamp: firstTimestamp + i,
    headers: { n: String(i) },
  }))

/** @param {number} producerId @param {number} baseSequence @returns {TextBatch} */
export const idempotentBatch = (producerId, baseSequence) => ({ records: records(`from-${baseSequence}`, 3), producerId, baseSequence })

/**
 * The settings of each topic, and the batches of each of its partitions.
 * @param {number} producerId
 * @returns {Record<string, { settings: Record<string, string>, partitions: TextBatch[][] }>}
 */
export const topicsOf = (producerId) => ({
  orders: {
    settings: { ...keepForever, 'max.message.bytes': '500000', 'index.interval.bytes': '256' },
    partitions: [0, 1, 2].map((partition) => [0, 1, 2, 3].map((batch) => ({ records: records(`order-${partition}-${batch}`, 5) }))),
  },
  compressed: {
    settings: keepForever,
    partitions: [['gzip', 'snappy', 'lz4', 'zstd'].map((codec) => ({ records: records(codec, 10), codec }))],
  },
  idempotent: { settings: keepForever, partitions: [[0, 3, 6].map((sequence) => idempotentBatch(producerId, sequence))] },
})

/** DeleteRecords has moved the start of partition 0 of `orders` here. */
export const ordersStartOffset = 7
export const groupId = 'billing'
export const committedOffsets = [
  { partition: 0, offset: '12', metadata: 'checkpoint' },
  { partition: 1, offset: '20', metadata: null },
  { partition: 2, offset: '3', metadata: null },
]

/** Committed offsets must not expire, however old the fixture is. */
export const brokerSettings = {
  'offsets.retention.minutes': '2147483647',
  'offsets.topic.num.partitions': '3',
  'group.initial.rebalance.delay.ms': '0',
  'log.cleaner.backoff.ms': '100',
  'odradek.metadata.ballast.bytes': '4096',
}

/** The topics of the ZooKeeper fixture. Partition 0 of each has one record: the topic's name. */
export const zookeeperTopics = {
  orders: { partitions: 3, settings: { 'retention.ms': '-1', 'max.message.bytes': '500000' } },
  'state.v1': { partitions: 1, settings: { 'retention.ms': '-1', 'min.insync.replicas': '3' } },
}
/** A cluster-wide dynamic broker setting in the ZooKeeper fixture. */
export const clusterSetting = { name: 'log.cleaner.threads', value: '2' }
