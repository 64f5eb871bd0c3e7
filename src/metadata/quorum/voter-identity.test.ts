// Nodes that have a voter's id, but not its log.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../base/units.ts'
import { directory, limitMs, Quorum } from '../../sim/dynamic-quorum.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { QuorumWorld } from '../../sim/quorum-world.ts'

async function committedQuorum(...ids: NodeId[]): Promise<Quorum> {
  const quorum = new Quorum()
  await quorum.create(...ids)
  await quorum.commit('a', ...ids)
  return quorum
}

const untilStops = ({ world }: Quorum, evidence: RegExp) =>
  assert.rejects(
    world.until(() => false, limitMs),
    evidence,
  )
const untilLeads = ({ world }: Quorum, id: NodeId) => world.until(() => world.member(id).listener.leading >= 0, limitMs)
const onlyItself = ({ world }: Quorum) => ({ bootstrapServers: [world.addressOf(1)] })

test('a new standalone controller leads after half a second, and at once after a restart', async () => {
  const quorum = new Quorum()
  await quorum.create(1)
  await quorum.start(2)
  assert.ok((await untilLeads(quorum, 1)) < 550)
  await quorum.world.stop(1)
  await quorum.start(1)
  assert.ok((await untilLeads(quorum, 1)) < 10)
})

test('a standalone controller can be stopped before its first election', async () => {
  const quorum = new Quorum()
  await quorum.create(1)
  await quorum.world.stop(1)
  await quorum.world.clock.advance(1_000)
  assert.equal(quorum.world.member(1).node.epoch, 0)
  await quorum.start(1)
  await quorum.commit('a', 1)
})

for (const voters of [
  [1, 2, 3],
  [1, 2],
]) {
  test(`a founder on an empty disk stops before it leads, if its quorum had ${voters.length} voters`, async () => {
    for (const downMs of [50, 3_000, 3_100, 3_250]) {
      const quorum = await committedQuorum(...voters)
      quorum.world.kill(1)
      await quorum.world.clock.advance(downMs)
      await quorum.foundAgain(1, onlyItself(quorum))
      await untilStops(quorum, /belongs to a quorum in which voter 1 has the directory id.*--no-initial-controllers/)
      assert.equal(quorum.world.member(1).node.epoch, 0)
    }
  })
}

test('the leader names the founder, which stays down until the operator gives up the other quorum', async () => {
  const quorum = await committedQuorum(1, 2, 3)
  const { world } = quorum
  world.kill(1)
  await quorum.commit('b', 2, 3)
  await quorum.foundAgain(1, onlyItself(quorum))
  await untilStops(quorum, /second cluster/)
  await quorum.commit('c', 2, 3)
  assert.deepEqual(world.leader()?.node.describeQuorum()?.replacedVoters, [1])
  for (const id of [1, 2, 3]) world.kill(id)
  await assert.rejects(quorum.start(1), /second cluster.*check\.enable=false/)
  for (const checksForLoss of [false, true]) {
    world.kill(1)
    await quorum.start(1, { checksForLoss })
    await untilLeads(quorum, 1)
  }
})

test('a founder that the quorum has removed learns of it from a bootstrap server', async () => {
  const quorum = await committedQuorum(1, 2, 3)
  quorum.world.kill(1)
  await quorum.commit('b', 2, 3)
  assert.equal(await quorum.remove(quorum.keyOf(1)), 'NONE')
  await quorum.foundAgain(1)
  await untilStops(quorum, /the controller at \S+ belongs to a quorum in epoch \d+ with leader [23]/)
  assert.equal(quorum.world.member(1).node.epoch, 0)
})

test('a founder that started first stops when the quorum returns, although its epoch is higher', async () => {
  const quorum = await committedQuorum(1, 2, 3)
  const { world } = quorum
  for (const id of [1, 2, 3]) world.kill(id)
  await quorum.foundAgain(1)
  for (const value of ['x', 'y', 'z']) {
    await quorum.commit(value, 1)
    await quorum.snapshot(world.member(1))
    await world.stop(1)
    await quorum.start(1)
  }
  for (const id of [2, 3]) await quorum.start(id)
  await untilStops(quorum, /second cluster/)
  world.kill(1)
  await quorum.commit('b', 2, 3)
  assert.deepEqual(world.member(2).listener.values, ['a', 'b'])
})

test('a removed voter that asks a replaced disk for its vote does not stop the only voter', async () => {
  const quorum = await committedQuorum(1, 2, 3)
  const { world } = quorum
  world.kill(3)
  await quorum.commit('b', 1, 2)
  assert.equal(await quorum.remove(quorum.keyOf(3)), 'NONE')
  assert.equal(await quorum.remove(quorum.keyOf(1)), 'NONE')
  await untilLeads(quorum, 2)
  world.kill(1)
  await quorum.replaceDisk(1, { autoJoin: true })
  await world.until(() => quorum.hasVoters(1, 2), limitMs)
  await quorum.commit('c', 1, 2)
  assert.equal(await quorum.remove(quorum.keyOf(2)), 'NONE')
  await untilLeads(quorum, 1)
  await quorum.start(3)
  await quorum.commit('d', 1, 3)
})

test('a voter of a dynamic quorum that has lost only its log does not elect a stale voter', async () => {
  const quorum = await committedQuorum(1, 2, 3)
  const { world } = quorum
  await world.stop(2)
  await quorum.start(2, { rebootWaitMs: 1 })
  world.kill(1)
  await quorum.commit('b', 2, 3)
  for (const id of [2, 3]) world.kill(id)
  world.member(2).disk.removeTree(directory)
  for (const id of [1, 2]) await quorum.start(id)
  await world.clock.advance(2_000)
  world.kill(2, true)
  await quorum.start(2)
  await world.clock.advance(2_000)
  assert.equal(world.leader(), null)
  await quorum.start(3)
  await quorum.commit('c', 1, 2, 3)
  await world.clock.advance(500)
  world.kill(3)
  await quorum.commit('d', 1, 2)
  assert.deepEqual(world.member(2).listener.values, ['a', 'b', 'c', 'd'])
})

test("a broker with a static voter's id acknowledges nothing for that voter", async () => {
  const world = new QuorumWorld(2, 1)
  for (const id of [1, 2]) await world.start(id)
  await world.until(() => world.leader() !== null, limitMs)
  const { id, node, listener } = world.leader() ?? assert.fail()
  const other = 3 - id
  const broker = await world.start(9, { nodeId: other, voters: [], bootstrapServers: [world.addressOf(id)] }, new MemoryDisk())
  node.append(listener.leading, [Buffer.from('a')])
  await world.until(() => broker.listener.values.includes('a'), limitMs)
  world.kill(other)
  node.append(listener.leading, [Buffer.from('b')])
  await world.clock.advance(1_000)
  assert.deepEqual(listener.values, ['a'])
})
