import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { type NodeId, NO_UUID, type Uuid } from '../../base/units.ts'
import { Peer } from '../../network/client/peer.ts'
import { type Api, apis } from '../../protocol/apis.ts'
import { errorName } from '../../protocol/errors.ts'
import type { Draft, Message, Schema } from '../../protocol/schema.ts'
import { VoterSet } from '../raft/voters.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { type QuorumMember, QuorumWorld } from '../../sim/quorum-world.ts'
import { bootstrapSnapshotName, encodeBootstrapSnapshot } from './bootstrap-snapshot.ts'
import { readQuorumState } from './quorum-state.ts'
import type { RaftNodeOptions } from './raft-node-options.ts'
import { voterAddressProblem } from './voter-address-check.ts'

const directory = '/data/__cluster_metadata-0'
const bootstrapCheckpoint = `${directory}/${bootstrapSnapshotName}`
const limitMs = 10_000

/** Controllers 1 to 4 are bootstrap servers. `staticVoters` of them are also in `controller.quorum.voters`. */
class Quorum {
  readonly world: QuorumWorld
  private readonly random = new Prng(7)
  private readonly directoryIds = new Map<NodeId, Uuid>()

  constructor(staticVoters = 0) {
    this.world = new QuorumWorld(staticVoters, 1)
  }

  keyOf(id: NodeId) {
    const directoryId = this.directoryIds.get(id) ?? this.random.uuid()
    this.directoryIds.set(id, directoryId)
    return { id, directoryId }
  }

  endpointsOf(id: NodeId) {
    return [{ name: 'CONTROLLER', ...this.world.addressOf(id) }]
  }

  /** The controller listens at its first endpoint, and nothing listens at the advertised one. */
  wronglyAdvertised(id: NodeId): Partial<RaftNodeOptions> {
    return { endpoints: [{ name: 'BOUND', ...this.world.addressOf(id) }, ...this.endpointsOf(id + 20)] }
  }

  storedPorts(): string {
    const listeners = this.world.leader()?.node.describeQuorum()?.listeners?.values() ?? []
    return [...listeners].flatMap((all) => all.map(({ port }) => port - this.world.addressOf(0).port)).join()
  }

  start(id: NodeId, options: Partial<RaftNodeOptions> = {}, disk?: MemoryDisk): Promise<QuorumMember> {
    const bootstrapServers = [1, 2, 3, 4].map((it) => this.world.addressOf(it))
    const own = { directory: '/data', directoryId: this.keyOf(id).directoryId, endpoints: this.endpointsOf(id) }
    return this.world.start(id, { ...own, bootstrapServers, ...options }, disk)
  }

  /** Formats the controllers as `--initial-controllers` does, and starts them. */
  async create(...ids: NodeId[]): Promise<void> {
    const voters = ids.map((id) => ({ ...this.keyOf(id), endpoint: { name: 'CONTROLLER', ...this.world.addressOf(id) } }))
    for (const id of ids) {
      const disk = new MemoryDisk()
      disk.makeDirectory(directory)
      disk.replaceSmallSync(bootstrapCheckpoint, encodeBootstrapSnapshot(voters, 0))
      await this.start(id, {}, disk)
    }
  }

  /** Starts a stopped controller with a new disk. */
  replaceDisk(id: NodeId, options: Partial<RaftNodeOptions> = {}): Promise<QuorumMember> {
    this.directoryIds.delete(id)
    return this.start(id, options, new MemoryDisk())
  }

  async leader(): Promise<QuorumMember> {
    await this.world.until(() => this.world.leader() !== null, limitMs)
    return this.world.leader() ?? assert.fail('no leader')
  }

  /** Commits a value, and waits until these nodes have it. */
  async commit(value: string, ...ids: NodeId[]): Promise<void> {
    const { node, listener } = await this.leader()
    node.append(listener.leading, [Buffer.from(value)])
    await this.world.until(() => ids.every((id) => this.world.member(id).listener.values.includes(value)), limitMs)
  }

  async snapshot({ node, listener }: QuorumMember): Promise<void> {
    await this.finish(node.writeSnapshot(listener.endOffset, [listener.values.map((it) => Buffer.from(it))]))
  }

  async finish<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    const done = work.finally(() => (isDone = true))
    await this.world.until(() => isDone, limitMs)
    return done
  }

  async send<Q extends Schema, A extends Schema>(api: Api<Q, A>, body: Draft<Q>): Promise<Message<A>> {
    const peer = new Peer(this.world.ports(new MemoryDisk()), { ...this.world.addressOf((await this.leader()).id), clientId: 'admin' })
    return this.finish(peer.request(api, api.versionMax, body, { timeoutMs: limitMs })).finally(() => peer.close())
  }

  async add(id: NodeId, changes: Partial<Draft<typeof apis.addRaftVoter.request>> = {}): Promise<string> {
    const voter = { voterId: id, voterDirectoryId: this.keyOf(id).directoryId, listeners: this.endpointsOf(id) }
    return errorName((await this.send(apis.addRaftVoter, { clusterId: null, timeoutMs: 3_000, ...voter, ...changes })).errorCode)
  }

  async remove({ id, directoryId }: { id: NodeId; directoryId: Uuid }): Promise<string> {
    return errorName((await this.send(apis.removeRaftVoter, { clusterId: null, voterId: id, voterDirectoryId: directoryId })).errorCode)
  }

  hasVoters(...ids: NodeId[]): boolean {
    const voters = this.world.leader()?.node.describeQuorum()?.voters ?? []
    return (
      voters.length === ids.length && voters.every(({ id, directoryId }) => ids.includes(id) && this.keyOf(id).directoryId === directoryId)
    )
  }
}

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
