// Writes exact batches to a cluster of one broker.
import assert from 'node:assert/strict'
import { buildBatch } from '../../dist/protocol/records/batch-builder.js'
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
