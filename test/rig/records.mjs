// Writes exact batches to a cluster of one broker.
import assert from 'node:assert/strict'
import { buildBatch } from '../../dist/protocol/records/batch-builder.js'
import { until } from './cluster.mjs'
import { ask } from './wire.mjs'

/** @typedef {Awaited<ReturnType<typeof import('./cluster.mjs').startCluster>>} Cluster */

const timeoutMs = 30_000

/** @param {Cluster} cluster @param {string} name @param {Record<string, string>} [settings] */
export async function createTopic(cluster, name, numPartitions = 1, settings = {}) {
  const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }))
  const body = { topics: [{ name, numPartitions, replicationFactor: 1, configs }], timeoutMs }
  assert.equal((await ask(cluster.node(1).port, 'createTopics', 5, body, timeoutMs)).topics[0]?.errorCode, 0)
  await cluster.waitInSync(name)
}

/**
 * @param {Cluster} cluster @param {string} name @param {number} index @param {Parameters<typeof buildBatch>[1]} records
 * @param {Parameters<typeof buildBatch>[0]} [options] @param {string | null} [transactionalId]
 */
export async function append(cluster, name, index, records, options = {}, transactionalId = null) {
  const partitionData = [{ index, records: buildBatch({ timestamp: Date.now(), ...options }, records) }]
  const body = { transactionalId, acks: -1, timeoutMs, topicData: [{ name, partitionData }] }
  const { responses } = await ask(cluster.node(1).port, 'produce', 9, body, timeoutMs)
  assert.equal(responses[0]?.partitionResponses[0]?.errorCode, 0)
}

/** Writes transactions to partition 0, on a cluster of one broker. @param {any} cluster @param {string} topic @param {string} transactionalId */
export async function transactionalWriter(cluster, topic, transactionalId) {
  /** @param {string} name @param {object} body */
  const accepted = (name, body) =>
    until(name, async () => {
      const response = await cluster.ask(name, 1, { transactionalId, ...body })
      return (response.resultsByTopicV3AndBelow?.[0]?.resultsByPartition[0].partitionErrorCode ?? response.errorCode) === 0 && response
    })
  await accepted('findCoordinator', { key: transactionalId, keyType: 1 })
  const { producerId, producerEpoch } = await accepted('initProducerId', { transactionTimeoutMs: 600_000 })
  let sequence = 0
  return {
    /** @param {string} value @param {string} [key] */
    async write(value, key) {
      await accepted('addPartitionsToTxn', {
        v3AndBelowTransactionalId: transactionalId,
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [{ name: topic, partitions: [0] }],
      })
      const options = { producerId, producerEpoch, baseSequence: sequence++, isTransactional: true }
      await append(
        cluster,
        topic,
        0,
        [{ key: key === undefined ? null : Buffer.from(key), value: Buffer.from(value) }],
        options,
        transactionalId,
      )
    },
    /** @param {boolean} committed */
    end: (committed) => accepted('endTxn', { producerId, producerEpoch, committed }),
  }
}
