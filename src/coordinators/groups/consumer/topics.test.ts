import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { GroupRecord } from '../records/group-record.ts'
import { assignmentOf, ConsumerHarness, owned, topic } from './fixture.test.ts'

describe('topic changes', () => {
  test('new partitions are assigned with the next heartbeat', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.setTopics(topic('orders', 5))
    const response = harness.heartbeat({ memberEpoch: 2 })
    assert.equal(response.memberEpoch, 3)
    assert.deepEqual(assignmentOf(response), { orders: [0, 1, 2, 3, 4] })
  })

  test('a change to an unsubscribed topic does not affect the group', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.heartbeat({ memberEpoch: 2 })
    harness.setTopics(topic('clicks', 9))
    assert.equal(harness.group().refresh.metadata, false)
    harness.heartbeat({ memberEpoch: 2 })
    assert.deepEqual(harness.written, [])
  })

  test('a deleted topic is revoked, and assigned again when it is recreated', () => {
    const harness = new ConsumerHarness()
    harness.join('a', { subscribedTopicNames: ['orders', 'clicks'] })
    harness.removeTopic('orders')
    const removed = harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ clicks: [0, 1] }) })
    assert.deepEqual(assignmentOf(removed), { clicks: [0, 1] })
    harness.setTopics(topic('orders', 1, 1))
    const again = harness.heartbeat({ memberEpoch: 3 })
    assert.equal(again.memberEpoch, 4)
    assert.deepEqual(assignmentOf(again), { clicks: [0, 1], orders: [0] })
    harness.check()
  })

  test('a rack change bumps the group epoch; a failover with unchanged topics does not', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.failOver()
    harness.heartbeat({ memberEpoch: 2 })
    assert.deepEqual(harness.written, [])
    harness.setTopics(topic('orders', 4, 0, ['east']))
    assert.equal(harness.heartbeat({ memberEpoch: 2 }).memberEpoch, 3)
  })
})

describe('regular expressions', () => {
  const orders = { subscribedTopicNames: null, subscribedTopicRegex: 'order.*' }

  test('are resolved in the first heartbeat', () => {
    const harness = new ConsumerHarness()
    const response = harness.join('a', orders)
    assert.deepEqual(assignmentOf(response), { orders: [0, 1, 2, 3] })
    assert.equal(harness.group().isSubscribedTo('orders'), true)
    assert.equal(harness.group().isSubscribedTo('clicks'), false)
    harness.check()
  })

  test('match whole names', () => {
    const harness = new ConsumerHarness()
    const response = harness.join('a', { subscribedTopicNames: null, subscribedTopicRegex: 'rder' })
    assert.deepEqual(assignmentOf(response), {})
    assert.equal(response.memberEpoch, 1)
  })

  test('match no topic if a stored one nests more than 250 groups, and the other members continue', () => {
    const nested = `${'('.repeat(251)}order.*${')'.repeat(251)}`
    const harness = new ConsumerHarness()
    assert.equal(harness.join('a', { ...orders, subscribedTopicRegex: nested }).errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION)
    harness.join('a', orders)
    // Kafka and Odradek 0.8.0 accept and store such a pattern.
    const stored = harness.log.splice(0).map((record): GroupRecord => {
      if (record.type === 'consumerGroupRegularExpression') return { ...record, key: { ...record.key, regularExpression: nested } }
      if (record.type !== 'consumerGroupMemberMetadata' || record.value === null) return record
      return { ...record, value: { ...record.value, subscribedTopicRegex: nested } }
    })
    harness.log.push(...stored)
    harness.failOver()
    harness.setTopics(topic('orders-2', 1))
    const response = harness.heartbeat({ memberEpoch: 2 })
    assert.equal(response.errorCode, ErrorCode.NONE)
    assert.deepEqual(assignmentOf(response), {})
    assert.deepEqual(assignmentOf(harness.join('b', { subscribedTopicNames: ['clicks'] })), { clicks: [0, 1] })
    harness.check()
  })

  test('are resolved again only when a matching topic is created or deleted', () => {
    const harness = new ConsumerHarness()
    harness.join('a', orders)
    harness.heartbeat({ memberEpoch: 2 })
    harness.setTopics(topic('clicks-2', 1))
    assert.equal(harness.group().refresh.regexes, false)
    harness.setTopics(topic('orders-2', 1))
    assert.equal(harness.group().refresh.regexes, true)
    const response = harness.heartbeat({ memberEpoch: 2 })
    assert.deepEqual(assignmentOf(response), { orders: [0, 1, 2, 3], 'orders-2': [0] })
    harness.removeTopic('orders-2')
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberEpoch: 3, topicPartitions: owned({ orders: [0, 1, 2, 3] }) })), {
      orders: [0, 1, 2, 3],
    })
    harness.check()
  })

  test('are resolved again after the refresh interval', () => {
    const harness = new ConsumerHarness({
      settings: { groupConsumerRegexRefreshIntervalMs: 60_000 },
      config: { sessionTimeoutMs: 120_000 },
    })
    harness.join('a', orders)
    harness.heartbeat({ memberEpoch: 2 })
    // Add the topic without notifying the coordinator
    harness.topics.set('orders-2', topic('orders-2', 1))
    harness.advance(59_999)
    assert.equal(harness.heartbeat({ memberEpoch: 2 }).assignment, null)
    harness.advance(1)
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberEpoch: 2 })), { orders: [0, 1, 2, 3], 'orders-2': [0] })
  })

  test('have one record per group, which is deleted with the last subscriber', () => {
    const harness = new ConsumerHarness()
    harness.join('a', orders)
    harness.join('b', orders)
    assert.equal(harness.writtenTypes().includes('RegularExpression'), false)
    harness.heartbeat({ memberEpoch: -1 })
    assert.equal(harness.writtenTypes().includes('-RegularExpression'), false)
    harness.heartbeat({ memberId: 'b', memberEpoch: 3, subscribedTopicRegex: 'click.*' })
    assert.deepEqual(harness.writtenTypes().slice(0, 4), ['MemberMetadata', '-RegularExpression', 'RegularExpression', 'Metadata'])
    harness.heartbeat({ memberId: 'b', memberEpoch: -1 })
    assert.deepEqual(harness.writtenTypes(), [
      '-CurrentMemberAssignment',
      '-TargetAssignmentMember',
      '-MemberMetadata',
      '-RegularExpression',
      'Metadata',
      'TargetAssignmentMetadata',
    ])
    harness.check()
  })

  test('can be combined with topic names', () => {
    const harness = new ConsumerHarness()
    const response = harness.join('a', { subscribedTopicNames: ['clicks'], subscribedTopicRegex: 'order.*' })
    assert.deepEqual(assignmentOf(response), { clicks: [0, 1], orders: [0, 1, 2, 3] })
    const less = harness.heartbeat({ memberEpoch: 2, subscribedTopicRegex: '' })
    assert.deepEqual(assignmentOf(less), { clicks: [0, 1] })
    assert.equal(less.memberEpoch, 2)
    harness.check()
  })

  test('revoke the old partitions when the new regex matches nothing', () => {
    const harness = new ConsumerHarness()
    harness.join('a', orders)
    const response = harness.heartbeat({ memberEpoch: 2, subscribedTopicRegex: 'none', topicPartitions: [] })
    assert.deepEqual(assignmentOf(response), {})
    assert.equal(response.memberEpoch, 3)
    harness.check()
  })
})

describe('a new coordinator', () => {
  test('gives every member a full session, and revoking members a full rebalance timeout', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    harness.advance(9_000)
    harness.failOver()
    harness.advance(9_999)
    assert.equal(harness.group().members.size, 2)
    harness.advance(1)
    assert.deepEqual([...harness.group().members.keys()], ['b'])
    harness.advance(35_000)
    assert.equal(harness.group().stateName, 'Empty')
  })

  test('continues with the existing epochs', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    harness.failOver()
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1, 2, 3] }) })), {
      orders: [0, 1],
    })
    assert.equal(harness.join('c').memberEpoch, 4)
    harness.check()
  })
})

describe('describing and deleting a group', () => {
  test('ConsumerGroupDescribe returns members, assignments and targets', () => {
    const harness = new ConsumerHarness()
    harness.join('a', { rackId: 'east' })
    harness.join('b')
    const group = harness.describe()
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
    assert.equal(harness.describe('readers', 0).members[0]?.memberType, -1)
  })

  test('ConsumerGroupDescribe rejects an unknown group and an empty group id', () => {
    const harness = new ConsumerHarness()
    const none = harness.describe('none')
    assert.equal(none.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    assert.equal(none.errorMessage, 'Group none not found.')
    assert.equal(harness.describe('').errorCode, ErrorCode.INVALID_GROUP_ID)
  })

  test('the tombstones of a group cover all its records', () => {
    const harness = new ConsumerHarness()
    harness.join('a', { subscribedTopicRegex: 'c.*' })
    harness.join('b')
    const keys = new Set(harness.log.map(({ type, key }) => JSON.stringify([type, key])))
    const tombstones = harness.group().tombstones()
    assert.deepEqual(new Set(tombstones.map(({ type, key }) => JSON.stringify([type, key]))), keys)
    harness.result((result) => result.write(...tombstones))
    assert.equal(harness.state.groups.size, 0)
  })

  test('only an empty group may be deleted', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    assert.equal(harness.group().deleteError(), ErrorCode.NON_EMPTY_GROUP)
    harness.heartbeat({ memberEpoch: -1 })
    assert.equal(harness.group().deleteError(), ErrorCode.NONE)
    assert.deepEqual(harness.group().expiryBasis, { kind: 'emptySince', at: harness.wall })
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
    const harness = new ConsumerHarness()
    harness.join('a')
    const group = harness.group()
    assert.equal(group.commitError(caller('a', 2), null), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2, 8), null), ErrorCode.UNSUPPORTED_VERSION)
    assert.equal(group.commitError(caller('a', 3), null), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.commitError(caller('b', 2), null), ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(group.commitError(caller('', -1), null), ErrorCode.UNKNOWN_MEMBER_ID)
    harness.heartbeat({ memberEpoch: -1 })
    assert.equal(group.commitError(caller('', -1), null), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2), null), ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('an older epoch is accepted for partitions that the member has owned since that epoch', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) })
    const b = harness.heartbeat({ memberId: 'b', memberEpoch: 3 })
    assert.deepEqual(assignmentOf(b), { orders: [2, 3] })
    const group = harness.group()
    assert.equal(group.commitError(caller('a', 2), null), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2), target(0)), ErrorCode.NONE)
    assert.equal(group.commitError(caller('a', 2), target(2)), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.commitError(caller('b', 2), target(2)), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.commitError(caller('a', 1), target(0)), ErrorCode.STALE_MEMBER_EPOCH)
  })

  test('partitions pending revocation can be committed', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    assert.equal(harness.group().commitError(caller('a', 2), target(3)), ErrorCode.NONE)
  })

  test('a fetch that names a member must carry its current epoch', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    const group = harness.group()
    assert.equal(group.fetchError(null, -1), ErrorCode.NONE)
    assert.equal(group.fetchError('a', 2), ErrorCode.NONE)
    assert.equal(group.fetchError('a', 1), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.fetchError('a', -1), ErrorCode.STALE_MEMBER_EPOCH)
    assert.equal(group.fetchError('b', 2), ErrorCode.UNKNOWN_MEMBER_ID)
  })
})
