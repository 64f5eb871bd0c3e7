import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { activateClassicGroups } from './activation.ts'
import { ClassicClient, Coordinator, persistedState, protocols, stabilize, stableGroup } from './fixture.test.ts'
import { groupMetadataRecord } from './group-metadata.ts'

test('A new coordinator continues a stable group from the log', () => {
  const coordinator = new Coordinator()
  const [leader, follower] = stableGroup(coordinator, 2)
  assert.ok(leader !== undefined && follower !== undefined)
  const next = coordinator.successor()
  assert.deepEqual(persistedState(next.group()), persistedState(coordinator.group()))
  for (const client of [leader, follower]) {
    client.coordinator = next
    assert.equal(client.heartbeat(), ErrorCode.NONE)
    assert.equal(next.synced(client.sync()).assignment.toString(), `${client.memberId} in 1`)
  }
})

test('A new coordinator restarts all sessions and expires silent members', () => {
  const coordinator = new Coordinator()
  const [leader, follower] = stableGroup(coordinator, 2)
  assert.ok(leader !== undefined && follower !== undefined)
  coordinator.advance(9_000)
  const next = coordinator.successor()
  leader.coordinator = next
  follower.coordinator = next
  next.advance(9_000)
  assert.equal(leader.heartbeat(), ErrorCode.NONE)
  next.advance(1_000)
  assert.equal(follower.heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
})

test('A new coordinator rebalances a generation without assignments, with the same members', () => {
  const coordinator = new Coordinator()
  const clients = [0, 1, 2].map(() => new ClassicClient(coordinator))
  const joins = clients.map((client) => client.join())
  coordinator.advance(6_000)
  for (const [at, client] of clients.entries()) client.applyJoinResponse(joins[at] ?? -1)
  const next = coordinator.successor()
  assert.equal(next.group().state, 'PreparingRebalance')
  for (const client of clients) client.coordinator = next
  for (const client of clients) assert.equal(next.synced(client.sync()).errorCode, ErrorCode.REBALANCE_IN_PROGRESS)
  const again = clients.map((client) => client.sendJoin())
  assert.deepEqual(
    again.map((ticket) => next.joined(ticket).generationId),
    [2, 2, 2],
  )
})

test('Members that missed the response for a started generation join the next one', () => {
  const coordinator = new Coordinator({ groupInitialRebalanceDelayMs: 0 })
  const clients = [0, 1].map(() => new ClassicClient(coordinator, { rebalanceTimeoutMs: 5_000 }))
  const [unaware, leader] = clients
  assert.ok(unaware !== undefined && leader !== undefined)
  const joins = clients.map((client) => client.join())
  coordinator.advance(0)
  leader.applyJoinResponse(joins[1] ?? -1)
  const next = coordinator.successor()
  for (const client of clients) client.coordinator = next
  const again = [unaware.sendJoin()]
  assert.equal(leader.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
  again.push(leader.sendJoin())
  assert.deepEqual(
    again.map((ticket) => next.joined(ticket).generationId),
    [2, 2],
  )
})

test('The leader of a started generation stays the leader after a failover, even if it did not join first', () => {
  const coordinator = new Coordinator({ groupInitialRebalanceDelayMs: 0 })
  const [first, second] = stableGroup(coordinator, 2, { rebalanceTimeoutMs: 60_000 })
  assert.ok(first !== undefined && second !== undefined)
  const third = new ClassicClient(coordinator)
  const joins = [third.join(), second.join()]
  coordinator.advance(10_000)
  second.applyJoinResponse(joins[1] ?? -1)
  assert.ok(second.isLeader)
  const next = coordinator.successor()
  assert.equal(next.group().leaderId, second.memberId)
  for (const client of [second, third]) client.coordinator = next
  const again = [third.join(), second.sendJoin()]
  third.applyJoinResponse(again[0] ?? -1)
  second.applyJoinResponse(again[1] ?? -1)
  assert.ok(second.isLeader)
  assert.equal(next.synced(second.syncAll()).errorCode, ErrorCode.NONE)
})

test('A new coordinator rebalances a group above group.max.size', () => {
  const coordinator = new Coordinator()
  stableGroup(coordinator, 3)
  assert.equal(coordinator.successor({ groupMaxSize: 3 }).group().state, 'Stable')
  assert.equal(coordinator.successor({ groupMaxSize: 2 }).group().state, 'PreparingRebalance')
})

test('A tombstone deletes the group and cancels its deadlines', () => {
  const coordinator = new Coordinator()
  const [only] = stableGroup(coordinator, 1)
  assert.equal(only?.leave(), ErrorCode.NONE)
  const group = coordinator.group()
  coordinator.decide((result) => result.write(...group.tombstones()))
  assert.equal(coordinator.state.groups.size, 0)
  assert.equal(coordinator.state.deadlines.size, 0)
  assert.equal(group.state, 'Dead')
  coordinator.decide((result) => result.write(groupMetadataRecord('never there', null)))
})

test('Records from old Kafka versions load without a rebalance timeout or a timestamp', () => {
  const member = {
    memberId: 'm',
    groupInstanceId: null,
    clientId: 'c',
    clientHost: '/h',
    rebalanceTimeout: -1,
    sessionTimeout: 30_000,
    subscription: Buffer.from('s'),
    assignment: Buffer.from('a'),
  }
  const value = { protocolType: 'consumer', generation: 5, protocol: 'range', leader: 'm', currentStateTimestamp: -1, members: [member] }
  const coordinator = new Coordinator({}, [groupMetadataRecord('g', value)])
  assert.equal(coordinator.group().members.rebalanceTimeoutMs(), 30_000)
  const client = new ClassicClient(coordinator)
  Object.assign(client, { memberId: 'm', generationId: 5 })
  assert.equal(client.heartbeat(), ErrorCode.NONE)
  assert.equal(client.leave(), ErrorCode.NONE)
  assert.equal(coordinator.group().generationId, 6)
})

test('If writing a new group fails, members can still join and are persisted with their generation', () => {
  const coordinator = new Coordinator()
  coordinator.failing = true
  const client = new ClassicClient(coordinator)
  assert.equal(coordinator.joined(client.sendJoin()).errorCode, ErrorCode.NOT_COORDINATOR)
  coordinator.failing = false
  stabilize([client], () => coordinator.advance(10_000))
  assert.equal(client.generationId, 1)
  assert.deepEqual(persistedState(coordinator.successor().group()), persistedState(coordinator.group()))
})

test('If writing a generation fails, it does not start until the members rejoin', () => {
  const coordinator = new Coordinator()
  const clients = stableGroup(coordinator, 2)
  const before = persistedState(coordinator.group())
  const joins = clients.slice(0, 1).map((client) => client.join())
  coordinator.failing = true
  joins.push(clients[1]?.join() ?? -1)
  assert.deepEqual(
    joins.map((ticket) => coordinator.joined(ticket).errorCode),
    [ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_COORDINATOR],
  )
  assert.deepEqual({ ...persistedState(coordinator.group()), state: 'Stable' }, before)
  coordinator.failing = false
  stabilize(clients)
  assert.deepEqual(
    clients.map(({ generationId }) => generationId),
    [2, 2],
  )
})

test('If writing a generation fails and no member rejoins, the group becomes Empty', () => {
  const coordinator = new Coordinator()
  const clients = stableGroup(coordinator, 2)
  clients[0]?.join()
  coordinator.failing = true
  clients[1]?.join()
  coordinator.advance(5_000)
  coordinator.failing = false
  coordinator.advance(60_000)
  assert.equal(coordinator.group().state, 'Empty')
})

test('If writing the assignments fails, no member gets them and all members sync again', () => {
  const coordinator = new Coordinator()
  const clients = [0, 1].map(() => new ClassicClient(coordinator))
  const [leader, follower] = clients
  assert.ok(leader !== undefined && follower !== undefined)
  const joins = clients.map((client) => client.join())
  coordinator.advance(6_000)
  for (const [at, client] of clients.entries()) client.applyJoinResponse(joins[at] ?? -1)
  const waiting = follower.sync()
  coordinator.failing = true
  assert.equal(coordinator.synced(leader.syncAll()).errorCode, ErrorCode.NOT_COORDINATOR)
  assert.equal(coordinator.synced(waiting).errorCode, ErrorCode.NOT_COORDINATOR)
  assert.equal(coordinator.group().state, 'CompletingRebalance')
  coordinator.failing = false
  const again = follower.sync()
  assert.equal(coordinator.synced(leader.syncAll()).errorCode, ErrorCode.NONE)
  assert.equal(coordinator.synced(again).assignment.toString(), `${follower.memberId} in 1`)
})

test("If writing a static member's new id fails, the member gets another id", () => {
  const coordinator = new Coordinator()
  const before = new ClassicClient(coordinator, { groupInstanceId: 'one' })
  stabilize([before], () => coordinator.advance(6_000))
  const again = new ClassicClient(coordinator, { groupInstanceId: 'one' })
  coordinator.failing = true
  assert.equal(coordinator.joined(again.join()).errorCode, ErrorCode.NOT_COORDINATOR)
  coordinator.failing = false
  assert.equal(again.applyJoinResponse(again.join()), ErrorCode.NONE)
  assert.equal(again.generationId, 1)
  assert.equal(again.heartbeat(), ErrorCode.NONE)
  assert.equal(before.heartbeat(), ErrorCode.FENCED_INSTANCE_ID)
})

test('A failed write of the Empty state is retried', () => {
  const coordinator = new Coordinator()
  const [only] = stableGroup(coordinator, 1)
  coordinator.failing = true
  only?.leave()
  assert.deepEqual([coordinator.group().state, coordinator.group().generationId], ['PreparingRebalance', 1])
  coordinator.failing = false
  coordinator.advance(1_000)
  assert.deepEqual([coordinator.group().state, coordinator.group().generationId], ['Empty', 2])
})

test('A reactivated coordinator resets the group to its persisted state', () => {
  const coordinator = new Coordinator()
  const clients = stableGroup(coordinator, 2)
  const before = persistedState(coordinator.group())
  clients[0]?.join()
  new ClassicClient(coordinator).sendJoin()
  coordinator.decide((result) => activateClassicGroups(coordinator.state, result))
  assert.deepEqual(persistedState(coordinator.group()), before)
  assert.equal(coordinator.group().members.pendingJoin.size, 0)
  assert.equal(clients[1]?.heartbeat(), ErrorCode.NONE)
  coordinator.advance(10_000)
  stabilize(
    clients.map((client) => Object.assign(client, { memberId: '' })),
    () => coordinator.advance(6_000),
  )
})

/** Runs random client actions against a group, with coordinator failovers and failed writes. */
function runRandomActions(seed: number): void {
  const random = new Prng(seed)
  let coordinator = new Coordinator({ groupMaxSize: 5 })
  const clients = Array.from({ length: 7 }, (_, at) => {
    const client = new ClassicClient(coordinator, {
      groupInstanceId: at < 2 ? `i${at}` : null,
      joinVersion: at < 2 ? 9 : random.below(10),
      rebalanceTimeoutMs: 2_000 + random.below(20_000),
      sessionTimeoutMs: 6_000 + random.below(20_000),
    })
    client.protocols = random.below(2) === 0 ? protocols('range', 'sticky') : protocols('sticky', 'range')
    return client
  })
  const waiting = new Map<ClassicClient, number>()
  const sizeByGeneration = new Map<number, string>()
  let highest = 0
  const collectResponses = (): void => {
    for (const [client, ticket] of waiting) {
      if (coordinator.isPending(ticket)) continue
      waiting.delete(client)
      const error = client.applyJoinResponse(ticket)
      if (error === ErrorCode.NONE && client.isLeader) {
        const members = client.members.map(({ memberId }) => memberId).toSorted()
        if (!sizeByGeneration.has(client.generationId))
          assert.ok(client.generationId > highest || highest === 0, `generation ${client.generationId} after ${highest}`)
        highest = Math.max(highest, client.generationId)
        // Compare sizes only, because static members change their ids within a generation
        const size = String(members.length)
        assert.equal(sizeByGeneration.get(client.generationId) ?? size, size)
        sizeByGeneration.set(client.generationId, size)
      }
      if (error === ErrorCode.UNKNOWN_MEMBER_ID || error === ErrorCode.FENCED_INSTANCE_ID) client.memberId = ''
    }
  }
  for (let step = 0; step < 400; step += 1) {
    const client = clients[random.below(clients.length)] ?? assert.fail()
    const what = random.below(20)
    coordinator.failing = random.below(10) === 0
    if (what < 6) waiting.set(client, client.join())
    else if (what < 10 && client.isLeader) client.syncAll()
    else if (what < 10) client.sync()
    else if (what < 14) client.heartbeat()
    else if (what < 15) client.leave()
    else if (what < 16) client.memberId = ''
    else if (what < 19) coordinator.advance(random.below(4_000))
    else {
      collectResponses()
      coordinator = coordinator.successor()
      waiting.clear()
      for (const each of clients) each.coordinator = coordinator
    }
    coordinator.failing = false
    collectResponses()
    const group = coordinator.state.groups.get('g')
    if (group?.type !== 'classic' || group.state === 'PreparingRebalance' || !group.hasRecord) continue
    const replayed = coordinator.successor({ groupMaxSize: 100 }).state.groups.get('g')
    assert.equal(replayed?.type, 'classic')
    assert.deepEqual([replayed.generationId, replayed.protocolName], [group.generationId, group.protocolName])
    // A new coordinator rebalances a generation that has no assignments
    assert.equal(replayed.state, group.state === 'CompletingRebalance' ? 'PreparingRebalance' : group.state)
  }
  // The group must stabilize once the faults stop
  coordinator.advance(120_000)
  for (const client of clients) client.memberId = ''
  stabilize(clients.slice(0, 4), () => coordinator.advance(7_000))
}

test('Under random faults, no generation is issued twice and replaying the log reproduces the group', () => {
  for (let seed = 1; seed <= 40; seed += 1) runRandomActions(seed)
})
