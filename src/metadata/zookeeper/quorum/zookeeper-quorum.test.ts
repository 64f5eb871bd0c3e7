// @tier integration
// @needs only-cpu
// @seconds 10
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Member, World } from './quorum-world.test.ts'

async function cluster(seed: number, count = 3): Promise<World> {
  const world = new World(seed)
  for (let id = 1; id <= count; id += 1) await world.start(id)
  await world.until('a leader', () => world.leaders().length === 1)
  return world
}

function leaderOf(world: World): Member {
  const [leader] = world.leaders()
  assert.ok(leader !== undefined)
  return leader
}

test('one of three nodes is elected, its records reach all nodes, and the znodes equal the replayed log', async () => {
  const world = await cluster(1)
  const leader = leaderOf(world)
  assert.equal(leader.host.leading, 1)
  for (let at = 0; at < 40; at += 1) {
    leader.host.write(5)
    await world.run(5)
  }
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  assert.ok(world.history.records.length > 60)
  world.checkZnodes()
  assert.equal([...world.members.values()].filter((it) => it.host.snapshots > 0).length, 1, 'only the leader started from a snapshot')
})

test('a leader that stops is replaced immediately, and caught-up followers need no snapshot', async () => {
  const world = await cluster(2)
  const leader = leaderOf(world)
  leader.host.write(20)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  const stopped = world.clock.mono()
  await leader.quorum.stop()
  world.kill(leader.id)
  await world.until('another leader', () => world.leaders().length === 1)
  assert.ok(world.clock.mono() - stopped < 200)
  assert.equal(leaderOf(world).host.leading, 2)
  leaderOf(world).host.write(20)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  for (const member of world.members.values()) assert.equal(member.host.snapshots, member.host.leading >= 0 ? 1 : 0)
  world.checkZnodes()
})

test('a leader whose host stops responding is replaced when its session expires, and not earlier', async () => {
  const world = await cluster(3)
  await world.run(50)
  const died = world.clock.mono()
  const { id } = leaderOf(world)
  for (const other of world.members.keys()) world.network.change(`node ${other}`, `node ${id}`, { blocked: true })
  world.kill(id)
  await world.until('another leader', () => world.leaders().length === 1)
  const gap = world.clock.mono() - died
  assert.ok(gap > 1_900 && gap < 3_300, `after ${gap} ms`)
})

test('a leader whose ZooKeeper connection stalls steps down before another can be elected', async () => {
  const world = await cluster(4)
  const leader = leaderOf(world)
  leader.host.write(5)
  await world.run(50)
  const silentAt = world.clock.mono()
  leader.client?.stall(4_000)
  leader.host.write(5)
  while (leader.quorum.leads(1)) {
    await world.run(10)
    assert.ok(world.leaders().length <= 1)
  }
  assert.ok(world.clock.mono() - silentAt <= 3_000)
  await world.until('a leader', () => world.leaders().length === 1)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  world.checkZnodes()
})

test('a connection loss with batches in flight loses neither a batch nor the leadership', async () => {
  for (let seed = 10; seed < 30; seed += 1) {
    const world = await cluster(seed, 1)
    const leader = leaderOf(world)
    leader.host.write(10)
    for (let at = 0; at < 10; at += 1) {
      leader.host.write(7)
      await world.run(world.prng.below(6))
      leader.client?.disconnect(world.prng.below(30))
      leader.host.write(3)
    }
    await world.until('all batches to commit', () => world.isCaughtUp())
    assert.equal(leader.host.leading, 1, world.lines.join('\n'))
    world.checkZnodes()
  }
})

test('there is no leader while the ensemble is down, and the quorum recovers automatically afterwards', async () => {
  const world = await cluster(5)
  leaderOf(world).host.write(10)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  world.ensemble.up = false
  for (const client of world.ensemble.clients) client.stall()
  await world.run(20_000)
  assert.equal(world.leaders().length, 0)
  world.ensemble.up = true
  await world.until('a leader', () => world.leaders().length === 1)
  leaderOf(world).host.write(10)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  world.checkZnodes()
})

test('deleting /controller forces a new election, as in Kafka', async () => {
  const world = await cluster(6)
  world.ensemble.execute(0n, [{ op: 'delete', path: '/controller', version: -1 }])
  await world.until('the next epoch', () => world.leaders()[0]?.host.leading === 2)
})

test('a batch of several multis is atomic across a controller crash', async () => {
  let journals = 0
  for (let seed = 40; seed < 44; seed += 1) {
    const world = await cluster(seed, 2)
    const leader = leaderOf(world)
    leader.host.write(3)
    await world.until('all nodes to catch up', () => world.isCaughtUp())
    leader.host.writeTopic(1000)
    await world.run(world.prng.below(60))
    world.kill(leader.id)
    await world.until('another leader', () => world.leaders().length === 1)
    leaderOf(world).host.write(5)
    await world.until('all nodes to catch up', () => world.isCaughtUp())
    await world.run(200)
    world.checkZnodes()
    const left = [...world.ensemble.texts()].filter(([path]) => path.startsWith('/odradek/journal/'))
    assert.deepEqual(left, [])
    journals += world.journals
  }
  assert.ok(journals > 1, `${journals} multis with a journal`)
})

test('an Apache Kafka cluster in the ensemble is left untouched', async () => {
  const world = new World(7)
  world.ensemble.execute(0n, [{ op: 'create', path: '/controller_epoch', data: Buffer.from('7'), mode: 'persistent' }])
  const refused: string[] = []
  const member = await world.start(1, (error) => refused.push(error.message))
  await world.run(1_000)
  assert.match(refused[0] ?? '', /holds an Apache Kafka cluster.*chroot/)
  assert.equal(member.host.leading, -1)
  assert.equal([...world.ensemble.texts()].length, 1)
})

test('an unreachable ensemble is logged once a minute until it accepts a session', async () => {
  const world = await cluster(8, 1)
  const loggedCount = (): number => world.lines.filter((line) => line.includes(' error zookeeper-out-of-reach: ')).length
  world.ensemble.up = false
  for (const client of world.ensemble.clients) client.stall()
  await world.run(20_000)
  assert.equal(loggedCount(), 0)
  await world.run(100_000)
  assert.equal(loggedCount(), 2)
  world.ensemble.up = true
  await world.until('a leader', () => world.leaders().length === 1)
  await world.run(100_000)
  assert.equal(loggedCount(), 2)
})

test('a listener that cannot roll back resigns after a rejected batch, and neither that batch nor a later one is committed', async () => {
  const world = await cluster(9, 1)
  const leader = leaderOf(world)
  leader.host.write(10)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  const before = world.history.records.length
  leader.host.writeTopic(60_000)
  leader.host.write(3)
  await world.until('the next epoch', () => world.leaders()[0]?.host.leading === 2)
  assert.equal(world.history.records.length, before)
  leader.host.write(10)
  await world.until('all nodes to catch up', () => world.isCaughtUp())
  world.checkZnodes()
})
