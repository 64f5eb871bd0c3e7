import { cliFor } from './cli.mjs'
import { startSteadyCluster } from './steady-cluster.mjs'

/** Three nodes, and a topic `orders` whose six partitions of about 1 MB are all on brokers 1 and 2. */
export async function startSkewedCluster() {
  // Small fetches keep a throttled move from finishing with its first response.
  const properties = { 'replica.fetch.max.bytes': 65536, 'auto.leader.rebalance.enable': 'false' }
  const cluster = await startSteadyCluster({ kind: 'odradek', security: 'plaintext', http: true, properties })
  const cli = cliFor(cluster.bootstrap)
  const assignments = Array.from({ length: 6 }, (_, partitionIndex) => ({ partitionIndex, brokerIds: [1, 2] }))
  const topic = {
    name: 'orders',
    numPartitions: -1,
    replicationFactor: -1,
    assignments,
    configs: [{ name: 'min.insync.replicas', value: '1' }],
  }
  await cluster.ask('createTopics', 7, { topics: [topic], timeoutMs: 10_000 })
  await cluster.waitInSync('orders')
  const input = `${'x'.repeat(250_000)}\n`
  const fill = async (/** @type {number} */ partition) => {
    for (let batch = 0; batch < 4; batch++) await cli.ok(`produce orders --partition ${partition}`, { input })
  }
  await Promise.all(assignments.map((it) => fill(it.partitionIndex)))
  return { cluster, cli }
}
