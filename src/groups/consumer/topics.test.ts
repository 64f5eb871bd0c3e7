import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { assignmentOf, Bench, owned, topic } from './fixture.test.ts'

describe('topic changes', () => {
  test('new partitions are assigned with the next heartbeat', () => {
    const bench = new Bench()
    bench.join('a')
    bench.setTopics(topic('orders', 5))
    const answer = bench.beat({ memberEpoch: 2 })
    assert.equal(answer.memberEpoch, 3)
    assert.deepEqual(assignmentOf(answer), { orders: [0, 1, 2, 3, 4] })
  })

  test('a change to an unsubscribed topic does not affect the group', () => {
    const bench = new Bench()
    bench.join('a')
    bench.beat({ memberEpoch: 2 })
    bench.setTopics(topic('clicks', 9))
    assert.equal(bench.group().refresh.metadata, false)
    bench.beat({ memberEpoch: 2 })
    assert.deepEqual(bench.written, [])
  })

  test('a deleted topic is revoked, and assigned again when it is recreated', () => {
    const bench = new Bench()
    bench.join('a', { subscribedTopicNames: ['orders', 'clicks'] })
    bench.removeTopic('orders')
    const gone = bench.beat({ memberEpoch: 2, topicPartitions: owned({ clicks: [0, 1] }) })
    assert.deepEqual(assignmentOf(gone), { clicks: [0, 1] })
    bench.setTopics(topic('orders', 1, 1))
    const again = bench.beat({ memberEpoch: 3 })
    assert.equal(again.memberEpoch, 4)
    assert.deepEqual(assignmentOf(again), { clicks: [0, 1], orders: [0] })
    bench.check()
  })

  test('a rack change bumps the group epoch; a failover with unchanged topics does not', () => {
    const bench = new Bench()
    bench.join('a')
    bench.failOver()
    bench.beat({ memberEpoch: 2 })
    assert.deepEqual(bench.written, [])
    bench.setTopics(topic('orders', 4, 0, ['east']))
    assert.equal(bench.beat({ memberEpoch: 2 }).memberEpoch, 3)
  })
})

describe('regular expressions', () => {
  const orders = { subscribedTopicNames: null, subscribedTopicRegex: 'order.*' }

  test('are resolved in the first heartbeat', () => {
    const bench = new Bench()
    const answer = bench.join('a', orders)
    assert.deepEqual(assignmentOf(answer), { orders: [0, 1, 2, 3] })
    assert.equal(bench.group().isSubscribedTo('orders'), true)
    assert.equal(bench.group().isSubscribedTo('clicks'), false)
    bench.check()
  })

  test('match whole names', () => {
    const bench = new Bench()
    const answer = bench.join('a', { subscribedTopicNames: null, subscribedTopicRegex: 'rder' })
    assert.deepEqual(assignmentOf(answer), {})
    assert.equal(answer.memberEpoch, 1)
  })

  test('are resolved again only when a matching topic is created or deleted', () => {
    const bench = new Bench()
    bench.join('a', orders)
    bench.beat({ memberEpoch: 2 })
    bench.setTopics(topic('clicks-2', 1))
    assert.equal(bench.group().refresh.regexes, false)
    bench.setTopics(topic('orders-2', 1))
    assert.equal(bench.group().refresh.regexes, true)
    const answer = bench.beat({ memberEpoch: 2 })
    assert.deepEqual(assignmentOf(answer), { orders: [0, 1, 2, 3], 'orders-2': [0] })
    bench.removeTopic('orders-2')
    assert.deepEqual(assignmentOf(bench.beat({ memberEpoch: 3, topicPartitions: owned({ orders: [0, 1, 2, 3] }) })), {
      orders: [0, 1, 2, 3],
    })
    bench.check()
  })

  test('are resolved again after the refresh interval', () => {
    const bench = new Bench({ settings: { groupConsumerRegexRefreshIntervalMs: 60_000 }, config: { sessionTimeoutMs: 120_000 } })
    bench.join('a', orders)
    bench.beat({ memberEpoch: 2 })
    // Add the topic without notifying the coordinator
    bench.topics.set('orders-2', topic('orders-2', 1))
    bench.pass(59_999)
    assert.equal(bench.beat({ memberEpoch: 2 }).assignment, null)
    bench.pass(1)
    assert.deepEqual(assignmentOf(bench.beat({ memberEpoch: 2 })), { orders: [0, 1, 2, 3], 'orders-2': [0] })
  })

  test('have one record per group, which is deleted with the last subscriber', () => {
    const bench = new Bench()
    bench.join('a', orders)
    bench.join('b', orders)
    assert.equal(bench.writtenTypes().includes('RegularExpression'), false)
    bench.beat({ memberEpoch: -1 })
    assert.equal(bench.writtenTypes().includes('-RegularExpression'), false)
    bench.beat({ memberId: 'b', memberEpoch: 3, subscribedTopicRegex: 'click.*' })
    assert.deepEqual(bench.writtenTypes().slice(0, 4), ['MemberMetadata', '-RegularExpression', 'RegularExpression', 'Metadata'])
    bench.beat({ memberId: 'b', memberEpoch: -1 })
    assert.deepEqual(bench.writtenTypes(), [
      '-CurrentMemberAssignment',
      '-TargetAssignmentMember',
      '-MemberMetadata',
      '-RegularExpression',
      'Metadata',
      'TargetAssignmentMetadata',
    ])
    bench.check()
  })

  test('can be combined with topic names', () => {
    const bench = new Bench()
    const answer = bench.join('a', { subscribedTopicNames: ['clicks'], subscribedTopicRegex: 'order.*' })
    assert.deepEqual(assignmentOf(answer), { clicks: [0, 1], orders: [0, 1, 2, 3] })
    const less = bench.beat({ memberEpoch: 2, subscribedTopicRegex: '' })
    assert.deepEqual(assignmentOf(less), { clicks: [0, 1] })
    assert.equal(less.memberEpoch, 2)
    bench.check()
  })

  test('revoke the old partitions when the new regex matches nothing', () => {
    const bench = new Bench()
    bench.join('a', orders)
    const answer = bench.beat({ memberEpoch: 2, subscribedTopicRegex: 'none', topicPartitions: [] })
    assert.deepEqual(assignmentOf(answer), {})
    assert.equal(answer.memberEpoch, 3)
    bench.check()
  })
})

describe('a new coordinator', () => {
  test('gives every member a full session, and revoking members a full rebalance timeout', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    bench.pass(9_000)
    bench.failOver()
    bench.pass(9_999)
    assert.equal(bench.group().members.size, 2)
    bench.pass(1)
    assert.deepEqual([...bench.group().members.keys()], ['b'])
    bench.pass(35_000)
    assert.equal(bench.group().stateName, 'Empty')
  })

  test('continues with the existing epochs', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    bench.failOver()
    assert.deepEqual(assignmentOf(bench.beat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1, 2, 3] }) })), { orders: [0, 1] })
    assert.equal(bench.join('c').memberEpoch, 4)
    bench.check()
  })
})

describe('describing and deleting a group', () => {
  test('ConsumerGroupDescribe returns members, assignments and targets', () => {
    const bench = new Bench()
    bench.join('a', { rackId: 'east' })
    bench.join('b')
    const group = bench.describe()
    assert.equal(group.groupState, 'Reconciling')
    assert.equal(group.groupEpoch, 3)
    assert.equal(group.assignmentEpoch, 3)
    const [a, b] = group.members
    assert.equal(a?.memberType, 1)
    assert.equal(a?.rackId, 'east')
    assert.deepEqual(a?.assignment.topicPartitions, [
      { topicId: owned({ orders: [] })[0]?.topicId, topicName: 'orders', partitions: [0, 1, 2, 3] },
    ])
    assert.deepEqual(b?.assignment.topicPartitions, [])
    assert.deepEqual(b?.targetAssignment.topicPartitions[0]?.partitions, [2, 3])
    assert.equal(bench.describe('readers', 0).members[0]?.memberType, -1)
  })

  test('ConsumerGroupDescribe rejects an unknown group and an empty group id', () => {
    const bench = new Bench()
    const none = bench.describe('none')
    assert.equal(none.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    assert.equal(none.errorMessage, 'Group none not found.')
    assert.equal(bench.describe('').errorCode, ErrorCode.INVALID_GROUP_ID)
  })

  test('the tombstones of a group cover all its records', () => {
    const bench = new Bench()
    bench.join('a', { subscribedTopicRegex: 'c.*' })
    bench.join('b')
    const keys = new Set(bench.log.map(({ type, key }) => JSON.stringify([type, key])))
    const tombstones = bench.group().tombstones()
    assert.deepEqual(new Set(tombstones.map(({ type, key }) => JSON.stringify([type, key]))), keys)
    bench.turn((turn) => turn.write(...tombstones))
    assert.equal(bench.state.groups.size, 0)
  })

  test('only an empty group may be deleted', () => {
    const bench = new Bench()
    bench.join('a')
    assert.equal(bench.group().deleteError(), ErrorCode.NON_EMPTY_GROUP)
    bench.beat({ memberEpoch: -1 })
    assert.equal(bench.group().deleteError(), ErrorCode.NONE)
    assert.deepEqual(bench.group().expiryBasis, { kind: 'emptySince', at: bench.wall })
  })
})

describe('offset commit and fetch validation', () => {
  const target = (partition: number) => ({ topic: 'orders', topicId: owned({ orders: [] })[0]?.topicId ?? '', partition })
  const caller = (memberId: string, generationIdOrMemberEpoch: number, version = 10) => ({
    memberId,
    groupInstanceId: null,
    generationIdOrMemberEpoch,
    version,
  })

  test('members commit with their epoch and version 9 or later; other clients only while the group is empty', () => {
    const bench = new Bench()
    bench.join('a')
    const group = bench.group()
    assert.equal(group.commitError(caller('a', 2), null), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2, 8), null), ErrorCode.UNSUPPORTED_VERSION)
    assert.equal(group.commitError(caller('a', 3), null), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.commitError(caller('b', 2), null), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(group.commitError(caller('', -1), null), ErrorCode.UNKNOWN_MEMBER_ID)
    bench.beat({ memberEpoch: -1 })
    assert.equal(group.commitError(caller('', -1), null), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2), null), ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('an older epoch is accepted for partitions that the member has owned since that epoch', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    bench.beat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) })
    const b = bench.beat({ memberId: 'b', memberEpoch: 3 })
    assert.deepEqual(assignmentOf(b), { orders: [2, 3] })
    const group = bench.group()
    assert.equal(group.commitError(caller('a', 2), null), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2), target(0)), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2), target(2)), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.commitError(caller('b', 2), target(2)), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.commitError(caller('a', 1), target(0)), ErrorCode.STALE_MEMBER_EPOCH)
  })

  test('partitions pending revocation can be committed', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    assert.equal(bench.group().commitError(caller('a', 2), target(3)), ErrorCode.NONE)
  })

  test('a fetch that names a member must carry its current epoch', () => {
    const bench = new Bench()
    bench.join('a')
    const group = bench.group()
    assert.equal(group.fetchError(null, -1), ErrorCode.NONE)
    assert.equal(group.fetchError('a', 2), ErrorCode.NONE)
    assert.equal(group.fetchError('a', 1), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.fetchError('b', 2), ErrorCode.UNKNOWN_MEMBER_ID)
  })
})
