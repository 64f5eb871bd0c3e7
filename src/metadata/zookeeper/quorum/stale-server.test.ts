// A ZooKeeper leader that has lost its followers responds to reads and syncs until it notices. These nodes are its clients.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'

/** Node 1 is the active controller. Only `staleNode` connects to ZooKeeper's leader, and it connects to no other server. */
async function cluster(staleNode: NodeId, count = 3) {
  const properties = { 'zookeeper.session.timeout.ms': '18000' }
  // ZooKeeper's usual tickTime, with a syncLimit of 5.
  const world = new ClusterWorld(count, 1, properties, { quorum: 'zookeeper', ensemble: { tickMs: 2_000, syncLimitMs: 10_000 } })
  const { ensemble } = world
  assert.ok(ensemble !== null)
  await world.until(() => ensemble.isHealthy, 10_000)
  for (const id of world.brokerIds) {
    const refusing = ensemble.members.filter(({ where }) => (where.at === ensemble.leader) !== (id === staleNode))
    for (const { where } of refusing) world.network.reject([placeOf(id)], where.port)
  }
  world.start(1)
  await world.until(() => world.activeController() === 1, 10_000)
  for (const id of world.brokerIds.slice(1)) world.start(id)
  await world.untilAllServe()
  await createTopic(world, 'orders', 3, {}, 3)
  await world.clock.advance(1_000)
  return { world, ensemble }
}

function isolate(world: ClusterWorld, id: NodeId): void {
  for (const other of world.brokerIds.filter((it) => it !== id)) {
    world.network.change(placeOf(id), placeOf(other), { blocked: true })
    world.network.change(placeOf(other), placeOf(id), { blocked: true })
  }
}

test('a replaced controller renews no lease through a ZooKeeper leader without a quorum', async () => {
  const { world, ensemble } = await cluster(1)
  ensemble.cutOffLeader()
  isolate(world, 1)
  const isFenced = () => world.node(2).incarnation?.broker.metadata.image.brokers.byId(1)?.fenced === true
  await world.until(isFenced, 8_000)
  await world.clock.advance(1_200)
  assert.equal(ensemble.members.filter((it) => it.role === 'leading').length, 2, 'the old ZooKeeper leader has not noticed yet')
  assert.equal(world.node(1).incarnation?.broker.status().hasSession, false)
})

test('a broker does not return to a replaced controller that a ZooKeeper leader without a quorum names', async () => {
  const { world, ensemble } = await cluster(3, 5)
  const isFencedInImage = () => world.node(3).incarnation?.broker.metadata.image.brokers.byId(1)?.fenced === true
  ensemble.cutOffLeader()
  world.kill(1)
  await world.until(isFencedInImage, 6_000)
  isolate(world, 3)
  await world.clock.advance(3_000)
  assert.equal(ensemble.members.filter((it) => it.role === 'leading').length, 2, 'the old ZooKeeper leader has not noticed yet')
  assert.ok(isFencedInImage(), 'the broker keeps the metadata of the new controller')
})

test('the lease costs writes to ZooKeeper only while the standbys do not fetch', async () => {
  const { world, ensemble } = await cluster(1)
  const writesIn = async (ms: number): Promise<number> => {
    const before = ensemble.order.length
    await world.clock.advance(ms)
    return ensemble.order.length - before
  }
  await world.clock.advance(10_000)
  assert.equal(await writesIn(10_000), 0)
  for (const id of [2, 3]) world.kill(id)
  await world.clock.advance(30_000)
  const writes = await writesIn(10_000)
  assert.ok(writes > 0 && writes <= 30, `${writes} writes`)
  assert.equal(world.node(1).incarnation?.broker.status().hasSession, true)
})
