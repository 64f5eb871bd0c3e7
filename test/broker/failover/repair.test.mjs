// @tier integration
// @always lost records
// @zookeeper full
// @seconds 25
// Automatic replica repair on real processes, under a stock Java producer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ascending, underTest, until } from '../../rig/cluster.mjs'
import { without } from '../../rig/peers.mjs'
import { LoadedCluster, nowMicros, violations } from './load.mjs'

const skip = underTest === 'kafka' ? 'Kafka does not repair replicas' : without('java')

test('five brokers lose two for good, and every partition ends with three replicas and all its records', { skip }, async (t) => {
  const load = await LoadedCluster.start({
    nodes: 5,
    partitions: 5,
    sendEveryMs: 50,
    properties: { 'odradek.replica.repair.delay.ms': 1000 },
  })
  t.after(() => load.stop())
  const { cluster, topic } = load

  // Neighbours share two partitions. Without repair, these would fall below min.insync.replicas.
  const controller = await cluster.activeController()
  for (const node of [controller, cluster.node((controller.id % 5) + 1)]) {
    node.kill('SIGKILL')
    await node.waitDown()
    const isReplaced = async () => (await cluster.partitions(topic)).every(({ replicas }) => !replicas.includes(node.id))
    await until(`the replicas of broker ${node.id} are replaced`, isReplaced, { timeoutMs: 60_000, everyMs: 100 })
    await cluster.waitInSync(topic)
    await load.waitAcks(nowMicros())
  }

  const survivors = cluster.responsive.map(({ id }) => id)
  for (const { replicas } of await cluster.partitions(topic)) assert.deepEqual(replicas.sort(ascending), survivors)
  // New replicas take the places of the lost preferred leaders, so this election makes the consumer read from copies.
  await load.electPreferredLeaders()
  const result = await load.verify()
  assert.deepEqual(violations(result), [])
  assert.equal(result.read, result.sent)
  t.diagnostic(`${result.acknowledged} records acknowledged`)
})
