import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchOf, createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { AdminClient } from '../../network/client/admin-client.ts'
import { checkMigration } from './check.ts'

async function checked(world: ClusterWorld) {
  const client = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: 5_000 })
  const { inspectedNodeIds, findings } = await world.run(checkMigration(client)).finally(client.close)
  assert.equal(findings.at(-1)?.code, 'mirroring')
  const serious = findings.filter(({ level }) => level === 'blocker' || level === 'unchecked')
  return { inspectedNodeIds, serious: serious.map(({ level, code, nodeIds }) => [level, code, ...nodeIds].join(' ')) }
}

test('a healthy cluster passes, and a dead node is reported with its consequences', async () => {
  const world = new ClusterWorld(3, 1, { 'min.insync.replicas': '2' }, { quorum: 'kraft' })
  await world.startAll()
  await createTopic(world, 'orders', 3)
  await produceRaw(world, world.leaderOf('orders', 0), { topic: 'orders', partition: 0 }, batchOf('x'.repeat(100_000)))
  assert.deepEqual(await checked(world), { inspectedNodeIds: [1, 2, 3], serious: [] })

  world.kill(3)
  await world.run(new Promise<void>((resolve) => world.clock.after(15_000, resolve)))
  assert.deepEqual(await checked(world), {
    inspectedNodeIds: [1, 2],
    serious: ['blocker quorum-degraded', 'blocker out-of-sync', 'unchecked node 3'],
  })
})

test('ZooKeeper mode is a blocker', async () => {
  const world = new ClusterWorld(1, 1, {}, { quorum: 'zookeeper' })
  await world.startAll()
  assert.deepEqual((await checked(world)).serious, ['blocker zookeeper-mode'])
})
