import assert from 'node:assert/strict'
import { test } from 'node:test'
import { World } from './quorum-world.test.ts'

const alive = {
  listeners: [{ name: 'PLAINTEXT', host: 'h', port: 9092, securityProtocol: 'PLAINTEXT' }],
  rack: null,
  features: [],
  timestamp: 5,
}
const path = '/brokers/ids/7'

test('a broker follows the leader, and needs no snapshot after a leader change', async () => {
  const world = new World(1)
  for (const id of [1, 2]) await world.start(id)
  const broker = await world.observe(7)
  await world.until('a leader', () => world.leaders().length === 1)
  world.leaders()[0]?.host.write(20)
  await world.until('all', () => world.isCaughtUp() && broker.host.committed === world.leaders()[0]?.host.committed)
  const first = world.leaders()[0]
  await first?.quorum.stop()
  world.kill(first?.id ?? 0)
  await world.until('another', () => world.leaders().length === 1)
  world.leaders()[0]?.host.write(20)
  await world.until('all', () => broker.host.committed === world.history.records.length && world.isCaughtUp())
  assert.ok(world.history.records.length > 20)
  assert.equal(broker.host.snapshots, 0)
  assert.equal(broker.observer.leader.epoch, 2)
})

test('a broker that is behind gets a snapshot from the next leader', async () => {
  const world = new World(2)
  for (const id of [1, 2]) await world.start(id)
  await world.until('a leader', () => world.leaders().length === 1)
  world.leaders()[0]?.host.write(20)
  await world.until('all', () => world.isCaughtUp())
  const first = world.leaders()[0]
  await first?.quorum.stop()
  world.kill(first?.id ?? 0)
  await world.until('another', () => world.leaders().length === 1)
  const broker = await world.observe(7)
  await world.until('the broker', () => broker.host.committed === world.history.records.length)
  assert.equal(broker.host.snapshots, 1)
})

test('a registered broker creates its znode in every session, and replaces the znode of its previous process', async () => {
  const world = new World(3)
  await world.start(1)
  await world.until('a leader', () => world.leaders().length === 1)
  const former = await world.observe(7)
  await world.run(100)
  assert.equal(world.ensemble.exists(path), null)
  assert.equal(former.observer.sessionUntil, -Infinity)
  former.observer.onRegistered(alive)
  await world.until('its znode', () => world.ensemble.exists(path) !== null)
  assert.match(world.ensemble.get(path).data.toString(), /"endpoints":\["PLAINTEXT:\/\/h:9092"\]/)
  assert.ok(former.observer.sessionUntil > world.clock.mono())
  former.client?.die()
  const next = await world.observe(7)
  next.observer.onRegistered(alive)
  await world.until('its own znode', () => world.ensemble.exists(path)?.ephemeralOwner === next.client?.sessionId)
  await world.run(5_000)
  assert.notEqual(world.ensemble.exists(path), null, 'the expiry of the previous session does not delete the new znode')
  next.client?.disconnect(4_000)
  await world.until('the znode to disappear', () => world.ensemble.exists(path) === null)
  await world.until('the znode to reappear', () => world.ensemble.exists(path) !== null)
})

test('the leader reports a broker whose session expired, and clears that when the broker reconnects', async () => {
  const world = new World(4)
  const { quorum } = await world.start(1)
  const lost: number[] = []
  quorum.brokerSessions.onLost((broker) => lost.push(broker))
  await world.until('a leader', () => world.leaders().length === 1)
  const broker = await world.observe(7)
  broker.observer.onRegistered(alive)
  await world.run(200)
  assert.deepEqual([lost, quorum.brokerSessions.isLost(7)], [[], false])
  broker.client?.disconnect(4_000)
  await world.until('the session to expire', () => quorum.brokerSessions.isLost(7))
  assert.deepEqual(lost, [7])
  await world.until('the broker to reconnect', () => !quorum.brokerSessions.isLost(7))
})

test('a broker that cannot reach ZooKeeper learns the next leader from the other controllers', async () => {
  const world = new World(5)
  for (const id of [1, 2, 3]) await world.start(id)
  await world.until('a leader', () => world.leaders().length === 1)
  const [first] = world.leaders()
  first?.host.write(20)
  const broker = await world.observe(7)
  await world.until('the broker', () => broker.host.committed === world.history.records.length)
  broker.client?.disconnect(60_000)
  first?.client?.disconnect(60_000)
  await world.until('another leader', () => world.leaders()[0]?.host.leading === 2)
  world.leaders()[0]?.host.write(20)
  await world.until('the broker to follow it', () => broker.observer.leader.epoch === 2 && world.isHostCaughtUp(broker.host), 10_000)
})

test('DescribeQuorum lists the leader once, although the broker on the same node also fetches', async () => {
  const world = new World(6)
  const { quorum } = await world.start(1)
  await world.until('a leader', () => world.leaders().length === 1)
  for (const id of [1, 7]) await world.observe(id)
  await world.run(1_000)
  const described = quorum.describeQuorum()
  assert.deepEqual([described?.voters.map((it) => it.id), described?.observers.map((it) => it.id)], [[1], [7]])
})
