import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ResultBuilder } from '../result-builder.ts'
import { ClassicClient, type ClientOptions, Coordinator, stableGroup } from './fixture.test.ts'
import { refreshSession } from './session.ts'

function pair(coordinator: Coordinator, options: ClientOptions = {}) {
  const [leader, follower] = stableGroup(coordinator, 2, options)
  assert.ok(leader !== undefined && follower !== undefined)
  return { leader, follower }
}

test('A member whose session expires is removed, and the others rejoin', () => {
  const coordinator = new Coordinator()
  const { leader, follower } = pair(coordinator)
  coordinator.advance(5_000)
  assert.equal(leader.heartbeat(), ErrorCode.NONE)
  coordinator.advance(5_000)
  assert.equal(leader.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
  assert.equal(follower.heartbeat(), ErrorCode.UNKNOWN_MEMBER_ID)
  assert.equal(leader.applyJoinResponse(leader.join()), ErrorCode.NONE)
  assert.equal(leader.generationId, 2)
})

test('Heartbeats renew the session in every group state, and their error code reflects the state', () => {
  const coordinator = new Coordinator()
  const { leader, follower } = pair(coordinator, { rebalanceTimeoutMs: 60_000 })
  const rejoin = leader.join()
  for (let beats = 0; beats < 5; beats += 1) {
    coordinator.advance(8_000)
    assert.equal(follower.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
  }
  follower.applyJoinResponse(follower.join())
  leader.applyJoinResponse(rejoin)
  for (let beats = 0; beats < 5; beats += 1) {
    coordinator.advance(8_000)
    assert.deepEqual([leader.heartbeat(), follower.heartbeat()], [ErrorCode.NONE, ErrorCode.NONE])
  }
})

test('Heartbeats with the wrong group, member or generation are refused', () => {
  const coordinator = new Coordinator()
  const { leader } = pair(coordinator)
  const request = { groupId: 'g', generationId: 1, memberId: leader.memberId, groupInstanceId: null }
  const errorOf = (change: Partial<typeof request>) => {
    const reply = coordinator.reply(coordinator.send('heartbeat', 4, { ...request, ...change }))
    assert.equal(reply.api, 'heartbeat')
    return reply.response.errorCode
  }
  assert.equal(errorOf({ groupId: '' }), ErrorCode.INVALID_GROUP_ID)
  assert.equal(errorOf({ groupId: 'absent' }), ErrorCode.UNKNOWN_MEMBER_ID)
  assert.equal(errorOf({ memberId: 'stranger' }), ErrorCode.UNKNOWN_MEMBER_ID)
  assert.equal(errorOf({ generationId: 2 }), ErrorCode.ILLEGAL_GENERATION)
  assert.equal(errorOf({}), ErrorCode.NONE)
})

test('A member with a pending join or sync needs no heartbeats', () => {
  const coordinator = new Coordinator()
  const { leader, follower } = pair(coordinator, { rebalanceTimeoutMs: 60_000 })
  const rejoin = leader.join()
  for (let beats = 0; beats < 5; beats += 1) {
    coordinator.advance(9_000)
    follower.heartbeat()
  }
  follower.applyJoinResponse(follower.join())
  assert.equal(leader.applyJoinResponse(rejoin), ErrorCode.NONE)
  const sync = follower.sync()
  for (let beats = 0; beats < 5; beats += 1) {
    coordinator.advance(9_000)
    assert.equal(leader.heartbeat(), ErrorCode.NONE)
  }
  leader.syncAll()
  assert.equal(coordinator.synced(sync).errorCode, ErrorCode.NONE)
  coordinator.advance(9_000)
  assert.deepEqual([leader.heartbeat(), follower.heartbeat()], [ErrorCode.NONE, ErrorCode.NONE])
})

test('A rebalance completes when the session of the last missing member expires', () => {
  const coordinator = new Coordinator()
  const { leader } = pair(coordinator, { rebalanceTimeoutMs: 60_000 })
  const rejoin = leader.join()
  coordinator.advance(10_000)
  assert.equal(leader.applyJoinResponse(rejoin), ErrorCode.NONE)
  assert.equal(leader.members.length, 1)
})

test('An offset commit renews the session', () => {
  const coordinator = new Coordinator()
  const { leader, follower } = pair(coordinator)
  for (let commits = 0; commits < 3; commits += 1) {
    coordinator.advance(9_000)
    leader.heartbeat()
    refreshSession(coordinator.state, new ResultBuilder(coordinator.now), coordinator.group(), follower.memberId)
  }
  refreshSession(coordinator.state, new ResultBuilder(coordinator.now), coordinator.group(), 'stranger')
  assert.equal(follower.heartbeat(), ErrorCode.NONE)
})

test('LeaveGroup starts a rebalance, in every version', () => {
  for (const version of [0, 1, 2, 3, 4, 5]) {
    const coordinator = new Coordinator()
    const { leader, follower } = pair(coordinator)
    assert.equal(follower.leave(version), ErrorCode.NONE)
    assert.equal(leader.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
    assert.equal(follower.leave(version), ErrorCode.UNKNOWN_MEMBER_ID)
  }
})

test('Leaving an unknown group returns an error for each member', () => {
  const coordinator = new Coordinator()
  const stranger = new ClassicClient(coordinator)
  stranger.memberId = 'stranger'
  assert.equal(stranger.leave(1), ErrorCode.UNKNOWN_MEMBER_ID)
  const reply = coordinator.reply(
    coordinator.send('leaveGroup', 3, {
      groupId: 'absent',
      memberId: '',
      members: [{ memberId: 'a', groupInstanceId: null, reason: null }],
    }),
  )
  assert.equal(reply.api, 'leaveGroup')
  assert.deepEqual(reply.response, {
    errorCode: ErrorCode.NONE,
    members: [{ memberId: 'a', groupInstanceId: null, errorCode: ErrorCode.UNKNOWN_MEMBER_ID }],
  })
})

test("Leaving fails the member's pending join or sync with UNKNOWN_MEMBER_ID", () => {
  const coordinator = new Coordinator()
  const { leader, follower } = pair(coordinator)
  const rejoin = leader.join()
  assert.equal(leader.leave(), ErrorCode.NONE)
  assert.deepEqual([coordinator.joined(rejoin).errorCode, coordinator.joined(rejoin).memberId], [ErrorCode.UNKNOWN_MEMBER_ID, ''])
  const newcomer = new ClassicClient(coordinator)
  const join = newcomer.join()
  follower.applyJoinResponse(follower.join())
  newcomer.applyJoinResponse(join)
  const sync = newcomer.sync()
  assert.equal(newcomer.leave(), ErrorCode.NONE)
  assert.equal(coordinator.synced(sync).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
})

test('LeaveGroup removes a pending member id', () => {
  const coordinator = new Coordinator()
  const { leader } = pair(coordinator)
  const late = new ClassicClient(coordinator)
  late.memberId = coordinator.joined(late.sendJoin()).memberId
  assert.equal(late.leave(), ErrorCode.NONE)
  assert.ok(!coordinator.group().members.pendingJoin.has(late.memberId))
  // As in Kafka, this starts a rebalance
  assert.equal(leader.heartbeat(), ErrorCode.REBALANCE_IN_PROGRESS)
})
