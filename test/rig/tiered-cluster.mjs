// Clusters with tiered storage, and the offsets at which their tiers begin and end.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { until } from './processes.mjs'
import { startSteadyCluster } from './steady-cluster.mjs'
import { ask } from './wire.mjs'

/** @typedef {Awaited<ReturnType<typeof startSteadyCluster>>} Cluster */

/** The special timestamps of ListOffsets. */
export const positions = { end: -1, localStart: -4, lastTiered: -5 }

/** @param {Parameters<typeof startSteadyCluster>[0]} options its properties name the store */
export function startTieredCluster({ properties, ...options }) {
  const tiering = {
    'remote.log.storage.system.enable': 'true',
    'remote.log.manager.task.interval.ms': 300,
    'remote.log.manager.task.retry.backoff.max.ms': 1000,
  }
  return startSteadyCluster({ ...options, properties: { ...tiering, ...properties } })
}

/** The result of ListOffsets for each partition. @param {Cluster} cluster @param {string} name @param {number} timestamp */
export function offsetsAt(cluster, name, timestamp) {
  const offsetOf = async ({ partition, leader }) => {
    const topics = [{ name, partitions: [{ partitionIndex: partition, timestamp }] }]
    const response = await ask(cluster.node(leader).port, 'listOffsets', 9, { replicaId: -1, topics }, 30_000)
    const { errorCode, offset } = response.topics[0].partitions[0]
    assert.equal(errorCode, 0)
    return Number(offset)
  }
  return until(`the leaders of ${name} return offsets`, async () => Promise.all((await cluster.partitions(name)).map(offsetOf)))
}

/** @param {Cluster['nodes'][number]} node */
export const logDirOf = (node) => join(node.dataDir, `data-${node.id}`)

/** The base offset of a replica's first segment file. @param {Cluster['nodes'][number]} node @param {string} topic */
export function firstOffsetOnDisk(node, topic, partition = 0) {
  const segments = readdirSync(join(logDirOf(node), `${topic}-${partition}`)).filter((name) => name.endsWith('.log'))
  return Math.min(...segments.map((name) => Number.parseInt(name, 10)))
}

/** Waits until no running node has a record of the topic on its disk. Returns the end offsets. @param {Cluster} cluster */
export function waitOnlyRemote(cluster, topic) {
  const probe = async () => {
    const ends = await offsetsAt(cluster, topic, positions.end)
    const startsOf = (node) => ends.map((_, partition) => firstOffsetOnDisk(node, topic, partition))
    for (const node of cluster.responsive) assert.deepEqual(startsOf(node), ends)
    return ends
  }
  return until(`the local segments of ${topic} are deleted`, probe, { everyMs: 100 })
}
