// Compiled as an ES module and, from a copy, as CommonJS. Both results are then run.
import assert from 'node:assert/strict'
import { type Broker, type Cluster, type ClusterOptions, startCluster } from 'odradek/testing'

const options: ClusterOptions = { console: true, config: { 'log.retention.ms': 60_000 }, topics: { orders: { partitions: 2 } } }

/** Never called. Each line fails to compile if its type is missing. */
export async function mistakes(cluster: Cluster): Promise<void> {
  // @ts-expect-error the number of brokers is a number
  await startCluster({ brokers: '3' })
  // @ts-expect-error the leader must be awaited
  cluster.broker(cluster.leaderOf('orders', 0))
  // @ts-expect-error there is no such event type
  await cluster.events.next('leader-elcted')
}

async function useAndDispose(): Promise<Cluster> {
  await using cluster = await startCluster(options)
  const leader: Broker = cluster.broker(await cluster.leaderOf('orders', 1))
  const servers: string[] = cluster.bootstrapServers
  assert.deepEqual(servers, [leader.address])
  await cluster.produce('orders', [{ key: 'a', value: 'paid' }])
  assert.equal((await cluster.waitForRecords('orders', 1))[0]?.value?.toString(), 'paid')
  await cluster.clearTopic('orders')
  assert.deepEqual(await cluster.records('orders'), [])
  await assert.rejects(cluster.waitForAssignment('billing', { timeoutMs: 50 }), { code: 'TIMEOUT' })
  assert.match(await (await fetch(cluster.consoleUrl ?? '')).text(), /<script/)
  return cluster
}

void useAndDispose().then((cluster) => assert.rejects(cluster.leaderOf('orders', 0), /stopped/))
