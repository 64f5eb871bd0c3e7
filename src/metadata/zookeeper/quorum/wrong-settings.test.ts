// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { createTopic, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const values = ['a', 'b', 'c']

/** Starts a cluster in which every node has a replica of `orders` with records. */
async function served(nodes: number, seed: number): Promise<ClusterWorld> {
  const world = new ClusterWorld(nodes, seed, { 'metadata.log.dir': '/metadata/%id' }, { quorum: 'zookeeper', survivesCrashes: true })
  await world.startAll()
  await createTopic(world, 'orders', nodes)
  const client = world.client()
  for (const value of values)
    await world.run(client.produce({ topic: 'orders', partition: 0 }, [{ value: Buffer.from(value) }], { timeoutMs: requestMs }))
  client.close()
  return world
}

/** Points a stopped node at an empty chroot for its next start. */
function misdirect(world: ClusterWorld, id: NodeId): void {
  const { zookeeper } = world.node(id).config
  assert.ok(zookeeper !== null)
  const connect = zookeeper.connect.replace(/[^/]*$/, 'other')
  world.reconfigure(id, { zookeeper: { ...zookeeper, connect } })
}

const directoriesOf = (world: ClusterWorld, id: NodeId) => world.node(id).disk.list(`/data/${id}`)

test('a node with partition logs does not create a new cluster in an empty chroot, and logs why', async () => {
  const world = await served(3, 1)
  world.kill(1)
  misdirect(world, 1)
  const instance = world.start(1)
  await world.clock.advance(20_000)
  assert.deepEqual(textsOf(world.recordsOf(1, 'orders', 0)), values)
  assert.ok(!instance.controller.isActive && !instance.started)
  const logged = world.lines.filter((line) => /node 1 error .*log\.dirs.*zookeeper\.connect/.test(line))
  assert.equal(logged.length, 1, world.describe())
})

test('a broker joins a re-created cluster only without the check, and then keeps its old logs as stray directories', async () => {
  const world = await served(2, 2)
  for (const id of [1, 2]) world.kill(id)
  world.replaceLogDisks(2)
  for (const id of [1, 2]) misdirect(world, id)
  world.start(2)
  await world.until(() => world.node(2).incarnation?.started === true, 20_000)
  // Advance the log, so that the broker's new epoch is higher than its previous one.
  await createTopic(world, 'later', 1, {}, 100)
  const refused = world.start(1)
  await world.until(() => refused.broker.status().isBlocked, 20_000)
  assert.deepEqual(textsOf(world.recordsOf(1, 'orders', 0)), values)
  world.kill(1)
  world.reconfigure(1, { metadataLossCheckEnable: false })
  world.start(1)
  await world.untilAllServe()
  await world.clock.advance(20_000)
  assert.ok(
    directoriesOf(world, 1).some((name) => /^orders-0\..*-stray$/.test(name)),
    directoriesOf(world, 1).join(),
  )
})

test('a broker whose logs are newer than the metadata does not start', async () => {
  const world = await served(2, 3)
  await createTopic(world, 'later', 2, {}, 100)
  await world.stop(1)
  world.start(1)
  await world.untilAllServe()
  for (const id of [1, 2]) world.kill(id)
  world.replaceLogDisks(2)
  for (const id of [1, 2]) misdirect(world, id)
  world.start(2)
  await world.until(() => world.node(2).incarnation?.started === true, 20_000)
  const instance = world.start(1)
  await world.until(() => instance.broker.status().isBlocked, 20_000)
  assert.equal(instance.started, false)
  assert.deepEqual(textsOf(world.recordsOf(1, 'orders', 0)), values)
})

test('a node with the wrong ZooKeeper password logs the znode that it cannot write', async () => {
  const digest = { 'odradek.zookeeper.digest.username': 'odradek', 'odradek.zookeeper.digest.password': 'p%id' }
  const world = new ClusterWorld(3, 4, { 'zookeeper.set.acl': 'true', ...digest }, { quorum: 'zookeeper' })
  for (const id of [1, 2, 3]) world.start(id)
  await world.clock.advance(10_000)
  const logged = world.lines.filter((line) => / zookeeper-refuses: .*noAuth at \/brokers\/ids\/.*digest/.test(line))
  assert.equal(logged.length, 2, world.describe())
})
