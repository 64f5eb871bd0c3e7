import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_NODE } from '../../base/units.ts'
import { fetchRequest, Fixture, key, voteRequest } from './fixture.test.ts'
import type { FetchResponse, VoterChange, VoterChangeError } from './messages.ts'
import type { DynamicQuorumOptions, RaftOptions } from './roles.ts'
import { bootstrapOffset } from './voter-set-history.ts'
import { bootstrapServerId, type ReplicaKey, supportedKraftVersions, type Voter, VoterSet } from './voters.ts'

const replica = (id: number, disk = 'a'): ReplicaKey => ({ id, directoryId: `${disk}${id}` })
const endpoints = (id: number, port = 9093) => [{ name: 'CONTROLLER', host: `controller-${id}`, port }]
const voter = (id: number): Voter => ({ ...replica(id), endpoints: endpoints(id), kraftVersions: supportedKraftVersions })
const setOf = (...ids: number[]): VoterSet => new VoterSet(ids.map(voter))
const add = (id: number): VoterChange => ({
  kind: 'addVoter',
  voter: replica(id),
  endpoints: endpoints(id),
  timeoutMs: 400,
  ackWhenCommitted: true,
})
const remove = (id: number): VoterChange => ({ kind: 'removeVoter', voter: replica(id) })
const upgrade = (kraftVersion: number, validateOnly = false): VoterChange => ({ kind: 'upgrade', kraftVersion, validateOnly })

/** Controller 1, formatted with these initial voters or with none. */
class Controller extends Fixture {
  private lastChange = 0

  constructor(initial: readonly number[], dynamic: Partial<DynamicQuorumOptions> = {}, options: Partial<RaftOptions> = {}) {
    const records = initial.length === 0 ? [] : [{ offset: bootstrapOffset, voters: setOf(...initial) }]
    const defaults = { records, bootstrapServers: 0, endpoints: endpoints(1), autoJoin: false }
    super({ local: replica(1), voters: null, dynamic: { ...defaults, ...dynamic }, ...options })
  }

  get voterIds(): number[] | undefined {
    return this.raft.voters?.voters.map(({ id }) => id)
  }

  /** Returns the results that are available at once. */
  change(change: VoterChange): VoterChangeError[] {
    this.lastChange += 1
    this.step({ kind: 'changeVoters', ticket: this.lastChange, change })
    return this.results()
  }

  results(): VoterChangeError[] {
    return this.takeEffects('voterChangeResult').map(({ result }) => result.error)
  }

  respondToProbe(kraftVersions: Voter['kraftVersions'] | null = supportedKraftVersions): void {
    for (const { ticket } of this.takeEffects('probeVoter')) this.step({ kind: 'voterProbed', ticket, kraftVersions })
  }

  /** Each replica acknowledges the whole log. */
  acknowledge(...replicas: ReplicaKey[]): void {
    this.persist()
    const { epoch, logEndOffset } = this.raft
    for (const it of replicas)
      this.request(fetchRequest({ replica: it, epoch, fetchOffset: logEndOffset, lastFetchedEpoch: epoch, maxWaitMs: 0 }))
  }

  lead(): this {
    this.elect()
    this.acknowledge(replica(2))
    return this
  }

  /** Leader 2 responds to the next fetch. */
  receive(response: Partial<FetchResponse>): void {
    this.persist()
    this.respond(2, 'fetch', response)
  }

  receiveVoters(voters: VoterSet, isCommitted: boolean): void {
    const { epoch, logEndOffset: offset } = this.raft
    const batches = [{ epoch, baseOffset: offset, endOffset: offset + 1 }]
    this.receive({ batches, votersRecords: [{ offset, voters }], highWatermark: isCommitted ? offset + 1 : 0 })
  }

  discoverLeader(): this {
    this.pass(1)
    this.respond(bootstrapServerId(0), 'fetch', { error: 'FENCED_LEADER_EPOCH', epoch: 1, leaderId: 2 })
    return this
  }

  requestedChanges(): VoterChange[] {
    const sent = this.takeEffects('sendVoterChange')
    for (const { call } of sent) this.step({ kind: 'voterChangeResponse', call, accepted: true })
    return sent.map(({ change }) => change)
  }

  grants(recipient: ReplicaKey, candidate = replica(2)): boolean {
    this.request(voteRequest({ voter: recipient, candidate }))
    this.persist()
    const reply = this.replyTo(this.lastTicket)
    return reply?.kind === 'vote' && reply.granted
  }
}

test('the first leader copies the bootstrap voters into the batch that starts its epoch', () => {
  const leader = new Controller([1, 2, 3]).lead()
  assert.deepEqual(leader.takeEffects('appendLeaderChange')[0]?.bootstrapVoters, setOf(1, 2, 3))
  assert.equal(leader.raft.highWatermark, 3)
})

test('a voter is added once it has caught up, and the change commits with a majority of the new set', () => {
  const leader = new Controller([1, 2, 3]).lead()
  assert.deepEqual(leader.change(add(4)), [])
  leader.respondToProbe()
  assert.deepEqual(leader.voterIds, [1, 2, 3])
  leader.acknowledge(replica(4))
  assert.deepEqual(leader.voterIds, [1, 2, 3, 4])
  leader.acknowledge(replica(2))
  assert.deepEqual(leader.results(), [])
  assert.deepEqual(leader.change(remove(3)), ['REQUEST_TIMED_OUT'])
  leader.acknowledge(replica(4))
  assert.deepEqual(leader.results(), ['NONE'])
  assert.deepEqual(leader.raft.replicaStates(leader.now)?.observers, [])
  assert.deepEqual([leader.raft.votersAt(3), leader.raft.votersAt(4)], [setOf(1, 2, 3), setOf(1, 2, 3, 4)])
})

test('a controller that is unreachable, too old or lagging is not added', () => {
  const leader = new Controller([1, 2, 3]).lead()
  for (const kraftVersions of [null, { min: 0, max: 0 }, supportedKraftVersions]) {
    leader.change(add(4))
    leader.respondToProbe(kraftVersions)
    leader.acknowledge(replica(4, 'b'))
    if (kraftVersions === supportedKraftVersions) leader.pass(400)
    assert.deepEqual(leader.results(), [kraftVersions?.max === 0 ? 'INVALID_REQUEST' : 'REQUEST_TIMED_OUT'])
  }
  assert.deepEqual(leader.voterIds, [1, 2, 3])
})

test('invalid voter changes get the error codes of Kafka', () => {
  const node = new Controller([1, 2, 3])
  assert.deepEqual(node.change(add(4)), ['NOT_LEADER_OR_FOLLOWER'])
  node.elect()
  assert.deepEqual(node.change(add(4)), ['REQUEST_TIMED_OUT'])
  node.acknowledge(replica(2))
  const cases: [VoterChange, VoterChangeError][] = [
    [add(2), 'DUPLICATE_VOTER'],
    [remove(4), 'VOTER_NOT_FOUND'],
    [{ kind: 'removeVoter', voter: replica(2, 'b') }, 'VOTER_NOT_FOUND'],
    [{ kind: 'removeVoter', voter: key(2) }, 'INVALID_REQUEST'],
    [{ kind: 'updateVoter', epoch: 0, voter: voter(2) }, 'FENCED_LEADER_EPOCH'],
    [{ kind: 'updateVoter', epoch: 1, voter: voter(4) }, 'VOTER_NOT_FOUND'],
    [upgrade(0), 'INVALID_UPDATE_VERSION'],
    [upgrade(2), 'INVALID_UPDATE_VERSION'],
    [upgrade(1), 'NONE'],
  ]
  for (const [change, error] of cases) assert.deepEqual(node.change(change), [error], JSON.stringify(change))
  assert.deepEqual(node.takeEffects('appendVoters'), [])
})

test('the only voter cannot be removed', () => {
  const leader = new Controller([1])
  leader.persist()
  leader.persist()
  assert.deepEqual(leader.change(remove(1)), ['VOTER_NOT_FOUND'])
})

test('a leader that removes itself does not count itself, and resigns once the change is committed', () => {
  const leader = new Controller([1, 2, 3]).lead()
  leader.change(remove(1))
  leader.acknowledge(replica(2))
  assert.deepEqual([leader.raft.role, leader.results()], ['leader', []])
  leader.acknowledge(replica(3))
  assert.deepEqual([leader.raft.role, leader.results()], ['resigned', ['NONE']])
  leader.pass(10_000)
  assert.deepEqual([leader.raft.role, leader.raft.epoch], ['unattached', 1])
})

test('a leader that resigns before its removal is committed can be elected again', () => {
  const leader = new Controller([1, 2]).lead()
  leader.change(remove(1))
  leader.persist()
  leader.step({ kind: 'resign', epoch: 1 })
  assert.deepEqual(leader.results(), ['NOT_LEADER_OR_FOLLOWER'])
  for (let timers = 0; timers < 100 && leader.raft.role !== 'prospective'; timers += 1) leader.wake(Infinity)
  assert.equal(leader.raft.role, 'prospective')
  leader.elect()
})

test('the fetches of a reformatted voter are those of an observer', () => {
  const leader = new Controller([1, 2, 3])
  leader.elect()
  leader.acknowledge(replica(2, 'b'), key(3))
  assert.equal(leader.raft.highWatermark, 0)
  assert.deepEqual(
    leader.raft.replicaStates(leader.now)?.observers.map((it) => it.replica),
    [replica(2, 'b'), key(3)],
  )
})

test('a controller votes only for requests that name its directory, even if it knows no voters', () => {
  assert.equal(new Controller([]).grants(replica(1)), true)
  assert.equal(new Controller([1, 2, 3]).grants(replica(1), replica(4)), true)
  assert.equal(new Controller([]).grants(replica(1, 'b')), false)
  assert.equal(new Controller([]).grants(key(1)), false)
})

test('a voter of a dynamic quorum does not vote while its log lacks acknowledged records', () => {
  assert.equal(new Controller([1, 2], {}, { loss: { endOffset: 5, epoch: 1 } }).grants(replica(1)), false)
})

test('a controller finds the leader through a bootstrap server, and fetches without its id until it knows the voters', () => {
  const node = new Controller([], { bootstrapServers: 1 }).discoverLeader()
  node.receiveVoters(setOf(2), true)
  node.persist()
  const ids = node.takeEffects('send').map(({ request }) => (request.kind === 'fetch' ? request.replica.id : null))
  assert.deepEqual(ids, [NO_NODE, NO_NODE, 1])
})

test('a voter whose peers have all been replaced finds the leader through a bootstrap server', () => {
  const node = new Controller([1, 2, 3], { bootstrapServers: 1 })
  node.pass(60)
  for (const id of [2, 3]) node.respond(id, 'vote', { error: 'INVALID_VOTER_KEY' })
  assert.equal(node.raft.role, 'unattached')
  node.respond(bootstrapServerId(0), 'fetch', { error: 'FENCED_LEADER_EPOCH', epoch: 7, leaderId: 5 })
  assert.deepEqual([node.raft.role, node.raft.leaderId], ['follower', 5])
})

test('an uncommitted voter set takes effect, and truncation restores the previous one', () => {
  const node = new Controller([], { bootstrapServers: 1 }).discoverLeader()
  node.receiveVoters(setOf(2, 3), true)
  node.receiveVoters(setOf(2, 3, 1), false)
  assert.equal(node.raft.isVoter, true)
  node.receive({ diverging: { epoch: 1, offset: 1 } })
  assert.deepEqual([node.raft.isVoter, node.voterIds], [false, [2, 3]])
  node.persist()
  node.pass(5000)
  assert.ok(node.takeEffects('send').every(({ request }) => request.kind === 'fetch'))
})

test('auto-join removes the former directory, adds the new one, and does not undo a later removal', () => {
  const node = new Controller([], { bootstrapServers: 1, autoJoin: true }, { local: replica(1, 'b') }).discoverLeader()
  const requestsAfter = (voters: VoterSet): [string, unknown][] => {
    node.now += 250
    node.receiveVoters(voters, true)
    return node.requestedChanges().map((change) => [change.kind, 'voter' in change && change.voter])
  }
  assert.deepEqual(requestsAfter(setOf(1, 2, 3)), [['removeVoter', replica(1)]])
  assert.deepEqual(requestsAfter(setOf(2, 3)), [['addVoter', replica(1, 'b')]])
  assert.deepEqual(requestsAfter(new VoterSet([voter(2), voter(3), { ...voter(1), ...replica(1, 'b') }])), [])
  assert.deepEqual(requestsAfter(setOf(2, 3)), [])
})

test('a follower reports changed endpoints, and a leader records its own only on request', () => {
  const moved = { ...voter(1), endpoints: endpoints(1, 9094) }
  const follower = new Controller([], { bootstrapServers: 1, endpoints: moved.endpoints }).discoverLeader()
  follower.receiveVoters(setOf(1, 2), true)
  assert.deepEqual(follower.requestedChanges(), [{ kind: 'updateVoter', epoch: 1, voter: moved }])
  const leader = new Controller([1, 2], { endpoints: moved.endpoints }).lead()
  assert.deepEqual(leader.raft.voters, setOf(1, 2))
  leader.change({ kind: 'updateVoter', epoch: 1, voter: moved })
  assert.deepEqual(leader.raft.voters?.voters, [moved, voter(2)])
})

test('a static quorum is upgraded once every voter has reported its directory id', () => {
  const leader = new Controller([], {}, { voters: new VoterSet([1, 2, 3].map(key)) }).lead()
  assert.deepEqual(leader.change(add(4)), ['UNSUPPORTED_VERSION'])
  assert.deepEqual(leader.change({ kind: 'updateVoter', epoch: 1, voter: voter(2) }), ['NONE'])
  assert.deepEqual(leader.change(upgrade(1)), ['INVALID_UPDATE_VERSION'])
  leader.change({ kind: 'updateVoter', epoch: 1, voter: voter(3) })
  assert.deepEqual([leader.change(upgrade(1, true)), leader.raft.kraftVersion], [['NONE'], 0])
  assert.deepEqual([leader.change(upgrade(1)), leader.raft.committedKraftVersion], [[], 0])
  assert.deepEqual(
    leader.takeEffects('appendVoters').map(({ voters, withVersion }) => [voters, withVersion]),
    [[setOf(1, 2, 3), true]],
  )
  leader.acknowledge(replica(3))
  assert.deepEqual([leader.results(), leader.raft.committedKraftVersion], [['NONE'], 1])
})
