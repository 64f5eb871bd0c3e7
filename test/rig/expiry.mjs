// Shows that retention empties the disks of a cluster whose nodes run different programs.
import assert from 'node:assert/strict'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { buildBatch, ErrorCode } from './build.mjs'
import { until } from './cluster.mjs'
import { ask } from './wire.mjs'

/** Kafka runs its first retention check only after `log.initial.task.delay.ms`. */
export const expiryProperties = { 'log.retention.check.interval.ms': 200, 'log.initial.task.delay.ms': 200 }

let topicCount = 0

/**
 * Writes a record to a new partition on each set of replicas, and waits until no replica stores it.
 * @param {import('./records.mjs').Cluster} cluster @param {readonly (readonly number[])[]} replicaSets
 */
export async function assertRecordsExpire(cluster, replicaSets) {
  await Promise.all(replicaSets.map((it) => expireOn(cluster, it)))
}

async function expireOn(cluster, brokerIds) {
  topicCount += 1
  const name = `expiring-${topicCount}`
  const assignments = [{ partitionIndex: 0, brokerIds }]
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [{ name: 'retention.ms', value: '500' }] }]
  assert.equal((await cluster.ask('createTopics', 7, { topics, timeoutMs: 10_000 })).topics[0].errorCode, ErrorCode.NONE)
  await cluster.waitInSync(name)
  await until(`${name} takes a record`, async () => {
    const partitionData = [{ index: 0, records: buildBatch({ timestamp: Date.now() }, [{ value: Buffer.from('expires') }]) }]
    const body = { acks: -1, timeoutMs: 5_000, topicData: [{ name, partitionData }] }
    const { responses } = await ask((await cluster.leaderOf(name)).port, 'produce', 9, body, 10_000)
    return responses[0].partitionResponses[0].errorCode === ErrorCode.NONE
  })
  for (const id of brokerIds) await until(`broker ${id} has deleted the record of ${name}`, () => isEmptied(cluster.node(id), `${name}-0`))
}

/** The log has only empty segments, and they start after the record. */
function isEmptied(node, partition) {
  const directory = join(node.dataDir, `data-${node.id}`, partition)
  const segments = readdirSync(directory).filter((it) => it.endsWith('.log'))
  return segments.length > 0 && segments.every((it) => Number.parseInt(it, 10) > 0 && statSync(join(directory, it)).size === 0)
}
