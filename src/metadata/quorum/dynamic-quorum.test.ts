import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID, type NodeId } from '../../base/units.ts'
import { VoterSet } from '../raft/voters.ts'
import { bootstrapCheckpoint, directory, limitMs, Quorum } from '../../sim/dynamic-quorum.ts'
import { readQuorumState } from './quorum-state.ts'
import { voterAddressProblem } from './voter-address-check.ts'

test('a standalone controller keeps its voter set in snapshots, and writes quorum-state version 1', async () => {
  const quorum = new Quorum()
  await quorum.create(1)
  for (const value of ['a', 'b', 'c']) {
    await quorum.commit(value, 1)
    await quorum.snapshot(quorum.world.member(1))
    await quorum.world.stop(1)
    await quorum.start(1)
  }
  const { node, listener, disk } = await quorum.leader()
  assert.deepEqual([node.kraftVersion, listener.values, disk.exists(bootstrapCheckpoint)], [1, ['a', 'b', 'c'], false])
  const state = JSON.parse(disk.readSmall(`${directory}/quorum-state`).toString()) as Record<string, unknown>
  assert.deepEqual([state['data_version'], readQuorumState(disk, directory).state.voted], [1, quorum.keyOf(1)])
  assert.equal(state['currentVoters'], undefined, 'Kafka does not start with this field in version 1')
})

test('a broker follows the quorum to controllers that are not among its bootstrap servers', async () => {
  const quorum = new Quorum()
  await quorum.create(1)
  const broker = await quorum.start(9, { directory: null, endpoints: [] })
  for (const value of ['a', 'b']) {
    await quorum.commit(value, 1, 9)
    await quorum.snapshot(quorum.world.member(1))
  }
  assert.deepEqual(
    (await quorum.leader()).node.describeQuorum()?.observers.map((it) => it.directoryId),
    [quorum.keyOf(9).directoryId],
  )
  for (const id of [5, 6]) {
    const { listener } = await quorum.start(id)
    await quorum.commit(`for ${id}`, id)
    assert.equal(listener.snapshots, 1)
    assert.equal(await quorum.add(id), 'NONE')
  }
  assert.equal(await quorum.remove(quorum.keyOf(1)), 'NONE')
  await quorum.world.stop(1)
  await quorum.commit('after', 5, 6, 9)
  assert.ok(quorum.hasVoters(5, 6))
  assert.deepEqual(broker.node.leader.endpoint, quorum.world.addressOf((await quorum.leader()).id))
  assert.equal(broker.node.kraftVersion, 1)
})

test('a reformatted controller does not vote, and auto-join replaces its old directory', async () => {
  const quorum = new Quorum()
  const { world } = quorum
  await quorum.create(1, 2, 3)
  await quorum.commit('a', 1, 2, 3)
  world.kill(2)
  world.kill(3)
  await quorum.replaceDisk(3, { autoJoin: true })
  await world.clock.advance(3_000)
  assert.equal(world.leader(), null)
  await quorum.start(2)
  await world.until(() => quorum.hasVoters(1, 2, 3), limitMs)
  await quorum.commit('b', 1, 2, 3)
  world.kill(2)
  await world.clock.advance(2_000)
  await quorum.commit('c', 1, 3)
})

test('a voter that restarts at another address updates the voter set', async () => {
  const quorum = new Quorum()
  await quorum.create(1, 2, 3)
  await quorum.commit('a', 1, 2, 3)
  await quorum.world.stop(3)
  await quorum.start(3, { endpoints: quorum.endpointsOf(7) })
  const { port } = quorum.world.addressOf(7)
  await quorum.world.until(() => [1, 2].every((id) => quorum.world.member(id).node.endpointOf(3)?.port === port), limitMs)
})

test('unreachable advertised addresses are not stored, and the quorum serves a new broker at the old ones', async () => {
  const quorum = new Quorum()
  await quorum.create(1, 2, 3)
  await quorum.commit('a', 1, 2, 3)
  for (const id of [1, 2, 3]) quorum.world.kill(id)
  for (const id of [1, 2, 3]) await quorum.start(id, quorum.wronglyAdvertised(id))
  await quorum.start(9, { directory: null, endpoints: [] })
  await quorum.commit('b', 1, 2, 3, 9)
  await quorum.world.clock.advance(3_000)
  assert.equal(quorum.storedPorts(), '1,2,3')
  assert.equal(quorum.world.lines.filter((line) => line.includes('voter-address-rejected')).length, 3)
})

test('voters that have all moved find each other through controller.quorum.voters, and store their addresses', async () => {
  const quorum = new Quorum()
  await quorum.create(1, 2, 3)
  await quorum.commit('a', 1, 2, 3)
  for (const id of [1, 2, 3]) quorum.world.kill(id)
  const voters = [1, 2, 3].map((id) => ({ id, ...quorum.world.addressOf(id + 4) }))
  for (const id of [1, 2, 3]) await quorum.start(id, { voters, endpoints: quorum.endpointsOf(id + 4) })
  await quorum.commit('b', 1, 2, 3)
  await quorum.world.until(() => quorum.storedPorts() === '5,6,7', limitMs)
})

test('the upgrade is refused while the leader or a follower advertises an unreachable address', async () => {
  for (const wrong of [1, 2, 3]) {
    const quorum = new Quorum(3)
    const upgrade = async () => {
      await quorum.world.clock.advance(3_000)
      return quorum.finish((await quorum.leader()).node.changeVoters({ kind: 'upgrade', kraftVersion: 1, validateOnly: false }))
    }
    for (const id of [1, 2, 3]) await quorum.start(id, id === wrong ? quorum.wronglyAdvertised(id) : {})
    assert.match((await upgrade()).message ?? '', new RegExp(`Voter ${wrong} advertises .* cannot reach`))
    await quorum.world.stop(wrong)
    await quorum.start(wrong)
    assert.equal((await upgrade()).error, 'NONE')
  }
})

test('an address at which another controller would respond is rejected', async () => {
  const current = new Map([1, 2, 3].map((id) => [id, { host: `h${id}`, port: 9093 }]))
  const problemOf = async (host: string) => (await voterAddressProblem(1, { host, port: 9093 }, current, () => Promise.resolve(true))) ?? ''
  assert.match(await problemOf('localhost'), /other machines cannot reach/)
  assert.match(await problemOf('h2'), /address of voter 2/)
  assert.equal(await problemOf('h4'), '')
})

test('invalid voter requests get the errors of Kafka', async () => {
  const quorum = new Quorum()
  await quorum.create(1)
  assert.equal(await quorum.add(2, { clusterId: 'another' }), 'INCONSISTENT_CLUSTER_ID')
  assert.equal(await quorum.add(2, { voterDirectoryId: NO_UUID }), 'INVALID_REQUEST')
  assert.equal(await quorum.add(2, { voterId: -2 }), 'INVALID_REQUEST')
  assert.equal(await quorum.add(2, { listeners: [{ name: 'OTHER', host: '127.0.0.1', port: 1 }] }), 'INVALID_REQUEST')
  assert.equal(await quorum.add(2, { listeners: [{ name: 'CONTROLLER', host: '', port: 1 }] }), 'INVALID_REQUEST')
  assert.equal(await quorum.add(1), 'DUPLICATE_VOTER')
  assert.equal(await quorum.add(2), 'REQUEST_TIMED_OUT')
  assert.equal(await quorum.remove(quorum.keyOf(2)), 'VOTER_NOT_FOUND')
  assert.notEqual(await quorum.remove(quorum.keyOf(1)), 'NONE')
  assert.ok(quorum.hasVoters(1))
})

test('a static quorum accepts voter changes after its upgrade, and restarts without controller.quorum.voters', async () => {
  const quorum = new Quorum(3)
  for (const id of [1, 2, 3, 4]) await quorum.start(id)
  await quorum.commit('a', 1, 2, 3, 4)
  assert.equal(await quorum.add(4), 'UNSUPPORTED_VERSION')
  await quorum.world.clock.advance(2_000)
  const upgraded = await quorum.finish((await quorum.leader()).node.changeVoters({ kind: 'upgrade', kraftVersion: 1, validateOnly: false }))
  assert.equal(upgraded.error, 'NONE')
  await quorum.commit('b', 1, 2, 3, 4)
  assert.equal(await quorum.add(4), 'NONE')
  await quorum.commit('c', 1, 2, 3, 4)
  for (const id of [1, 2, 3, 4]) quorum.world.kill(id)
  for (const id of [1, 2, 3, 4]) await quorum.start(id, { voters: [] })
  await quorum.commit('d', 1, 2, 3, 4)
  assert.ok(quorum.hasVoters(1, 2, 3, 4))
})

/** Kills a controller and flips a byte in its first batch, which is below the durable point. */
function corrupt(quorum: Quorum, id: NodeId): void {
  quorum.world.kill(id)
  const file = quorum.world.member(id).disk.open(`${directory}/00000000000000000000.log`, { create: false })
  file.write(70, [Buffer.from([0xff, 0xff])])
  file.close()
}

test('a corrupt log is fetched again only if the latest voter set has another voter', async () => {
  const quorum = new Quorum()
  await quorum.create(1)
  for (const id of [2, 3]) {
    await quorum.start(id)
    await quorum.commit(`for ${id}`, id)
    assert.equal(await quorum.add(id), 'NONE')
  }
  await quorum.commit('a', 1, 2, 3)
  corrupt(quorum, 1)
  await quorum.start(1)
  await quorum.commit('b', 1, 2, 3)
  assert.ok(quorum.world.lines.some((line) => line.includes('metadata-log-rotten')))
  const leader = await quorum.leader()
  for (const id of [1, 2, 3]) if (id !== leader.id) assert.equal(await quorum.remove(quorum.keyOf(id)), 'NONE')
  await quorum.commit('c', leader.id)
  corrupt(quorum, leader.id)
  await assert.rejects(quorum.start(leader.id), /This is the only voter/)
})

test('a voter that is fetching its log again keeps the other voters in quorum-state', async () => {
  const quorum = new Quorum()
  await quorum.create(1, 2, 3)
  await quorum.commit('a', 1, 2, 3)
  corrupt(quorum, 1)
  for (const id of [2, 3]) quorum.world.kill(id)
  const { disk, node } = await quorum.start(1)
  // The log of a cluster that grew from one controller begins with this voter set.
  node['storage'].onDynamicVoters(new VoterSet([quorum.keyOf(1)]))
  await quorum.world.clock.advance(100)
  assert.deepEqual(readQuorumState(disk, directory).dynamicVoters, [1, 2, 3])
})
