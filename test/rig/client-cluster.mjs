// A three-broker cluster for tests that only connect clients. It comes from `odradek/testing`, which starts faster than real processes.
// CLUSTER=kafka and ODRADEK_QUORUM=zookeeper select the real processes of cluster.mjs instead.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { dist } from './build.mjs'
import { quorumMode, startCluster, underTest } from './cluster.mjs'

/**
 * @typedef {object} ClientCluster
 * @property {string[]} bootstrapList
 * @property {string} clusterId
 * @property {(topic: string, partition?: number) => Promise<{ id: number }>} leaderOf
 * @property {(topic: string) => Promise<void>} waitInSync
 * @property {() => Promise<void>} stop
 */

/** @returns {Promise<ClientCluster>} */
export async function startClientCluster() {
  if (underTest === 'kafka' || quorumMode === 'zookeeper') return startCluster()
  const testing = await import(pathToFileURL(join(dist, 'testing', 'index.js')).href)
  const cluster = await testing.startCluster({ brokers: 3, config: { 'min.insync.replicas': 2 } })
  return {
    bootstrapList: cluster.bootstrapServers,
    clusterId: cluster.clusterId,
    leaderOf: async (topic, partition = 0) => ({ id: await cluster.leaderOf(topic, partition) }),
    async waitInSync(topic) {
      const { partitions } = await cluster.describeTopic(topic)
      for (const { partition, replicas } of partitions) await cluster.waitForIsr(topic, partition, replicas.length)
    },
    stop: cluster.stop,
  }
}
