import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { MemoryZooKeeper } from '../../../sim/zookeeper/memory/client.ts'
import { MemoryEnsemble } from '../../../sim/zookeeper/memory/ensemble.ts'
import { paths } from '../znodes/paths.ts'
import { activeControllerIn, activeControllerText } from '../znodes/registration.ts'
import { ZooKeeperError, type ZooKeeperOperation, type ZooKeeperResult } from '../client/zookeeper.ts'
import { prepareEnsemble, stepDown, tryElection } from './election.ts'
import { type Member, World } from './quorum-world.test.ts'

const ids = [1, 2, 3]

async function cluster(seed: number): Promise<{ world: World; leader: Member; standbys: number[] }> {
  const world = new World(seed)
  for (const id of ids) await world.start(id)
  await world.until('a leader', () => world.leaders().length === 1)
  const [leader] = world.leaders()
  assert.ok(leader !== undefined)
  leader.host.write(10)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  return { world, leader, standbys: ids.filter((id) => id !== leader.id) }
}

function untilEpoch(world: World, epoch: number, limitMs: number): Promise<void> {
  return world.until(`epoch ${epoch}`, () => world.leaders().some((it) => it.host.leading === epoch), limitMs)
}

test('one standby takes over from a killed leader, and the expiry of the old session changes nothing', async () => {
  const { world, leader } = await cluster(1)
  world.kill(leader.id)
  await untilEpoch(world, 2, 200)
  await world.start(leader.id)
  await world.run(10_000)
  assert.ok(world.isCaughtUp())
  assert.equal(world.owners.size, 2)
})

test('a running leader that refuses one standby is replaced once, and follows its successor', async () => {
  const { world, leader, standbys } = await cluster(2)
  world.reject(leader.id, standbys.slice(0, 1))
  await untilEpoch(world, 2, 200)
  world.leaders().at(-1)?.host.write(5)
  await world.run(120_000)
  assert.equal(leader.quorum.role, 'follower')
  assert.ok(world.isCaughtUp())
  assert.equal(world.owners.size, 2)
})

test('nodes that all refuse each other stop after one takeover', async () => {
  const { world } = await cluster(3)
  for (const id of ids) world.reject(id, ids)
  await world.run(120_000)
  assert.equal(world.owners.size, 2)
  assert.equal(world.leaders().length, 1)
})

test('ports that keep opening and closing cause one takeover per node in 30 s', async () => {
  const { world } = await cluster(4)
  for (let round = 0; round < 20; round += 1) {
    const rules = ids.map((id) => world.reject(id, ids))
    await world.run(400)
    for (const end of rules) end()
    await world.run(1_000)
  }
  assert.equal(world.owners.size, 1 + ids.length)
})

test("a replaced leader does not mistake its successor's writes for its own lost ones", async () => {
  const { world, leader, standbys } = await cluster(5)
  const { client, host } = leader
  assert.ok(client !== null)
  const lost: ((error: Error) => void)[] = []
  client.onChanged = () => {}
  client.multi = () => new Promise((_, reject) => lost.push(reject))
  const { committed } = host
  host.writeTopic(1)
  world.reject(leader.id, standbys)
  await untilEpoch(world, 2, 200)
  const successor = world.leaders().find((it) => it !== leader)
  successor?.host.writeTopic(2)
  await world.run(100)
  assert.equal(lost.length, 1)
  // Otherwise it would go on to follow the successor.
  client.exists = () => new Promise(() => {})
  for (const reject of lost) reject(new ZooKeeperError('connectionLoss', ''))
  await world.run(100)
  assert.equal(host.leading, -1)
  assert.equal(host.committed, committed)
})

test('a node that is replaced while it loads the metadata does not lead', async () => {
  const { world, leader, standbys } = await cluster(7)
  // The first node to load stalls after it has read the log end offset.
  const stalled: { member: Member; resume: () => void }[] = []
  for (const member of world.members.values()) {
    const { client } = member
    assert.ok(client !== null)
    const children = client.children.bind(client)
    client.children = async (path) => {
      if (stalled.length === 0) await new Promise<void>((resume) => stalled.push({ member, resume }))
      return children(path)
    }
  }
  world.kill(leader.id)
  await world.run(300)
  const [loading] = stalled
  assert.ok(loading !== undefined)
  world.reject(loading.member.id, standbys)
  await untilEpoch(world, 3, 200)
  world.leaders()[0]?.host.writeTopic(3)
  await world.run(100)
  loading.resume()
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  assert.equal(loading.member.host.snapshots, 0)
})

test('a leader of a release without takeovers is replaced only when its session expires', async () => {
  const { world, leader } = await cluster(6)
  const active = activeControllerIn(world.ensemble.get(paths.activeController).data.toString())
  const data = Buffer.from(activeControllerText({ ...active, sessionTimeoutMs: null }))
  world.ensemble.execute(0n, [{ op: 'set', path: paths.activeController, data, version: -1 }])
  world.kill(leader.id)
  await world.run(1_500)
  assert.equal(world.owners.size, 1)
  await untilEpoch(world, 2, 3_000)
})

test("neither a late takeover nor a late step-down deletes a successor's znodes", async () => {
  const clock = new ManualClock()
  const ensemble = new MemoryEnsemble(clock, new Prng(1), { sessionTimeoutMs: 3_000, latencyMs: 1 })
  const endpoint = { host: 'h', port: 1 }
  const successor = new MemoryZooKeeper(ensemble)
  class Overtaken extends MemoryZooKeeper {
    override async multi(operations: readonly ZooKeeperOperation[]): Promise<readonly ZooKeeperResult[]> {
      if (operations.some((it) => it.op === 'delete')) await tryElection(successor, 2, endpoint, 0, { replacedEpoch: 1 })
      return super.multi(operations)
    }
  }
  const first = new Overtaken(ensemble)
  for (const zk of [first, successor]) zk.start({ onSession: () => {}, onWatch: () => {} })
  const run = async () => {
    await prepareEnsemble(first, 'c', () => true)
    await tryElection(first, 1, endpoint, 0)
    await stepDown(first)
    return tryElection(first, 1, endpoint, 0, { replacedEpoch: 1 })
  }
  const [late] = await Promise.all([run(), clock.advance(1_000)])
  assert.equal(late, null)
  for (const path of [paths.controller, paths.activeController]) assert.equal(ensemble.exists(path)?.ephemeralOwner, successor.sessionId)
})

async function brokers(seed: number, properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(
    3,
    seed,
    { 'zookeeper.session.timeout.ms': '6000', ...properties },
    { quorum: 'zookeeper', ensemble: { tickMs: 500 } },
  )
  await world.startAll()
  await createTopic(world, 'orders', 3, {}, 3)
  await world.clock.advance(500)
  const controller = world.activeController() ?? 0
  const standby = (controller % 3) + 1
  const isFenced = (id: number) => world.node(standby).incarnation?.broker.metadata.image.brokers.byId(id)?.fenced
  return { world, controller, standby, isFenced }
}

test("a killed controller's broker is fenced at once, and after a quick restart it outlives its old session", async () => {
  const { world, controller, isFenced } = await brokers(1)
  world.kill(controller)
  await world.until(() => isFenced(controller) === true, 400)
  world.start(controller)
  await world.until(() => isFenced(controller) === false, 2_000)
  for (let waited = 0; waited < 8_000; waited += 20) {
    await world.clock.advance(20)
    assert.equal(isFenced(controller), false)
  }
  assert.ok(world.ensemble?.nodes.get(`/kafka/brokers/ids/${controller}`) !== undefined)
})

test('a broker is not fenced while a replaced controller can renew its lease', async () => {
  const { world, controller, standby, isFenced } = await brokers(2, { 'odradek.controller.reachability.check.enable': 'false' })
  const others = ids.filter((id) => id !== controller)
  // The node learns of the takeover neither from ZooKeeper nor from the other controllers.
  for (const server of world.ensemble?.places ?? []) world.network.change(server, placeOf(controller), { blocked: true })
  for (const id of others) world.network.reject([placeOf(controller)], world.controllerEndpoint(id).port)
  world.network.reject([placeOf(standby)], world.controllerEndpoint(controller).port)
  await world.until(() => world.node(standby).incarnation?.controller.isActive === true, 400)
  assert.equal(world.node(controller).incarnation?.controller.isActive, true)
  await world.until(() => isFenced(controller) === true, 10_000)
  assert.equal(world.node(controller).incarnation?.broker.status().hasSession, false)
})
