import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { assignmentOf, ConsumerHarness, groupId, type Heartbeat, owned, topic, wallStart } from './fixture.test.ts'

const all = { orders: [0, 1, 2, 3] }

describe('request validation', () => {
  const join: Partial<Heartbeat> = { rebalanceTimeoutMs: 10_000, subscribedTopicNames: ['orders'], topicPartitions: [] }
  const wrong: readonly [Partial<Heartbeat>, string][] = [
    [{ ...join, memberId: '' }, "MemberId can't be empty."],
    [{ ...join, memberId: ' \t' }, "MemberId can't be empty."],
    [{ ...join, groupId: '' }, "GroupId can't be empty."],
    [{ ...join, groupId: '', memberId: '' }, "MemberId can't be empty."],
    [{ ...join, instanceId: '' }, "InstanceId can't be empty."],
    [{ ...join, rackId: '' }, "RackId can't be empty."],
    [{ ...join, rebalanceTimeoutMs: -1 }, 'RebalanceTimeoutMs must be provided in first request.'],
    [{ ...join, topicPartitions: null }, 'TopicPartitions must be empty when (re-)joining.'],
    [{ ...join, topicPartitions: owned({ orders: [0] }) }, 'TopicPartitions must be empty when (re-)joining.'],
    [{ ...join, subscribedTopicNames: null }, 'Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining.'],
    [{ memberEpoch: -2 }, "InstanceId can't be null."],
    [{ memberEpoch: -3 }, 'MemberEpoch is invalid.'],
  ]
  for (const [request, message] of wrong) {
    test(`INVALID_REQUEST for ${JSON.stringify(request)}: ${message}`, () => {
      const harness = new ConsumerHarness()
      const response = harness.heartbeat(request)
      assert.equal(response.errorCode, ErrorCode.INVALID_REQUEST)
      assert.equal(response.errorMessage, message)
      assert.equal(response.memberId, null)
      assert.deepEqual(harness.written, [])
    })
  }

  test('in version 0 the coordinator assigns the member id', () => {
    const harness = new ConsumerHarness()
    const { memberId, memberEpoch } = harness.heartbeat({ ...join, memberId: '' }, 0)
    assert.equal(memberId?.length, 22)
    assert.equal(memberEpoch, 2)
    assert.equal(harness.heartbeat({ memberId: '', memberEpoch: 2 }, 0).errorMessage, "MemberId can't be empty.")
  })

  test('an unknown assignor is rejected in any heartbeat, with the list of supported assignors', () => {
    const harness = new ConsumerHarness()
    const response = harness.join('a', { serverAssignor: 'sticky' })
    assert.equal(response.errorCode, ErrorCode.UNSUPPORTED_ASSIGNOR)
    assert.equal(response.errorMessage, 'ServerAssignor sticky is not supported. Supported assignors: uniform, range.')
    harness.join('a')
    assert.equal(harness.heartbeat({ memberEpoch: 2, serverAssignor: '' }).errorCode, ErrorCode.UNSUPPORTED_ASSIGNOR)
  })

  test('an invalid regex is rejected, and nothing is written', () => {
    const harness = new ConsumerHarness()
    const response = harness.join('a', { subscribedTopicNames: null, subscribedTopicRegex: '[' })
    assert.equal(response.errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION)
    assert.equal(response.errorMessage, 'SubscribedTopicRegex `[` is not a valid regular expression: missing closing ].')
    assert.deepEqual(harness.log, [])
  })

  test('every heartbeat gets UNSUPPORTED_VERSION when the consumer protocol is disabled', () => {
    const harness = new ConsumerHarness({ settings: { consumerProtocolEnabled: false } })
    assert.equal(harness.join('a').errorCode, ErrorCode.UNSUPPORTED_VERSION)
    assert.equal(harness.describe().errorCode, ErrorCode.UNSUPPORTED_VERSION)
  })
})

describe('joining', () => {
  test('the first member gets all partitions at epoch 2', () => {
    const harness = new ConsumerHarness()
    const response = harness.join('a')
    assert.equal(response.errorCode, ErrorCode.NONE)
    assert.equal(response.memberId, 'a')
    assert.equal(response.memberEpoch, 2)
    assert.equal(response.heartbeatIntervalMs, 5_000)
    assert.deepEqual(assignmentOf(response), all)
    assert.equal(harness.group().stateName, 'Stable')
    harness.check()
  })

  test("records are written in Kafka's order", () => {
    const harness = new ConsumerHarness()
    harness.join('a', { subscribedTopicRegex: 'cl.*' })
    assert.deepEqual(harness.writtenTypes(), [
      'MemberMetadata',
      'RegularExpression',
      'Metadata',
      'TargetAssignmentMember',
      'TargetAssignmentMetadata',
      'CurrentMemberAssignment',
    ])
    const target = harness.written[4]
    assert.deepEqual(target?.value, { assignmentEpoch: 2, assignmentTimestamp: wallStart })
    const current = harness.written[5]
    assert.ok(current?.type === 'consumerGroupCurrentMemberAssignment')
    assert.deepEqual(
      current.value?.assignedPartitions.map(({ assignmentEpochs }) => assignmentEpochs),
      [
        [2, 2],
        [2, 2, 2, 2],
      ],
    )
  })

  test("a member with an empty subscription joins at the group's initial epoch", () => {
    const harness = new ConsumerHarness()
    const response = harness.join('a', { subscribedTopicNames: [] })
    assert.equal(response.memberEpoch, 1)
    assert.deepEqual(assignmentOf(response), {})
    assert.deepEqual(harness.writtenTypes(), ['MemberMetadata', 'CurrentMemberAssignment'])
    harness.check()
  })

  test('a subscribed topic is assigned once it is created', () => {
    const harness = new ConsumerHarness()
    assert.deepEqual(assignmentOf(harness.join('a', { subscribedTopicNames: ['later'] })), {})
    harness.setTopics(topic('later', 2))
    const response = harness.heartbeat({ memberEpoch: 2 })
    assert.equal(response.memberEpoch, 3)
    assert.deepEqual(assignmentOf(response), { later: [0, 1] })
  })

  test('a member that rejoins with its id and epoch 0 keeps its target and gets its assignment', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    const response = harness.join('a')
    assert.equal(response.memberEpoch, 3)
    assert.deepEqual(assignmentOf(response), { orders: [0, 1] })
    // The rejoin reported no owned partitions, so the others are free
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberId: 'b', memberEpoch: 3 })), { orders: [2, 3] })
    harness.check()
  })

  test('a full group accepts only existing members', () => {
    const harness = new ConsumerHarness({ settings: { groupConsumerMaxSize: 1 } })
    harness.join('a')
    const response = harness.join('b')
    assert.equal(response.errorCode, ErrorCode.GROUP_MAX_SIZE_REACHED)
    assert.equal(response.errorMessage, 'The consumer group has reached its maximum capacity of 1 members.')
    assert.equal(harness.join('a').errorCode, ErrorCode.NONE)
  })

  test('a static member returns to a full group', () => {
    const harness = new ConsumerHarness({ settings: { groupConsumerMaxSize: 1 } })
    harness.join('a', { instanceId: 'i' })
    assert.equal(harness.join('b', { instanceId: 'i' }).errorCode, ErrorCode.UNRELEASED_INSTANCE_ID)
    harness.heartbeat({ memberId: 'a', instanceId: 'i', memberEpoch: -2 })
    assert.equal(harness.join('b', { instanceId: 'j' }).errorCode, ErrorCode.GROUP_MAX_SIZE_REACHED)
    assert.deepEqual(assignmentOf(harness.join('b', { instanceId: 'i' })), all)
  })

  test("a returning static member causes a new assignment if it changes the group's assignor", () => {
    const harness = new ConsumerHarness()
    const epochs = [null, 'uniform', 'range', 'range', null].map((serverAssignor, index) => {
      const { memberEpoch } = harness.join(`m${index}`, { instanceId: 'i', serverAssignor })
      harness.heartbeat({ memberId: `m${index}`, instanceId: 'i', memberEpoch: -2 })
      return memberEpoch
    })
    assert.deepEqual(epochs, [2, 2, 3, 3, 4])
  })

  test('members that join within the assignment interval are assigned together', () => {
    const harness = new ConsumerHarness({ config: { assignmentIntervalMs: 1_000 } })
    harness.join('a')
    assert.deepEqual(assignmentOf(harness.join('b')), {})
    assert.deepEqual(harness.writtenTypes(), ['MemberMetadata', 'Metadata', 'CurrentMemberAssignment'])
    harness.join('c')
    assert.equal(harness.group().stateName, 'Assigning')
    assert.equal(harness.heartbeat({ memberId: 'b', memberEpoch: 2 }).memberEpoch, 2)
    harness.advance(1_000)
    const response = harness.heartbeat({ memberEpoch: 2, topicPartitions: owned(all) })
    assert.equal(harness.group().assignmentEpoch, 4)
    assert.equal(harness.group().target('c').size, 1)
    assert.equal(response.memberEpoch, 2)
    harness.check()
  })

  test('the first member of an empty group does not wait for the assignment interval', () => {
    const harness = new ConsumerHarness({ config: { assignmentIntervalMs: 1_000 } })
    harness.join('a')
    harness.heartbeat({ memberEpoch: -1 })
    harness.advance(10)
    assert.deepEqual(assignmentOf(harness.join('b')), all)
    assert.deepEqual(assignmentOf(harness.join('c')), {}, 'the interval counts from the assignment for b')
    harness.check()
  })

  test("an assignment timestamp in the future, from another coordinator's clock, does not delay the next assignment", () => {
    const harness = new ConsumerHarness({ config: { assignmentIntervalMs: 1_000 } })
    harness.join('a')
    harness.wall -= 3_600_000
    harness.join('b')
    assert.equal(harness.group().assignmentEpoch, 3)
  })

  test('the group uses the assignor that most members prefer', () => {
    const harness = new ConsumerHarness()
    harness.join('a', { serverAssignor: 'range' })
    assert.equal(harness.describe().assignorName, 'range')
    harness.join('b', { serverAssignor: 'uniform' })
    assert.equal(harness.describe().assignorName, 'uniform')
    harness.join('c', { serverAssignor: 'range' })
    assert.equal(harness.describe().assignorName, 'range')
  })
})

describe('a heartbeat in a stable group', () => {
  test('writes nothing and returns no assignment', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    for (const topicPartitions of [null, owned(all), owned({ orders: [0] }), owned({ nowhere: [7] })]) {
      const response = harness.heartbeat({ memberEpoch: 2, topicPartitions })
      assert.equal(response.memberEpoch, 2)
      assert.equal(response.assignment, null)
      assert.deepEqual(harness.written, [])
    }
  })

  test('returns the full assignment if it is a full request', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    const full = { memberEpoch: 2, rebalanceTimeoutMs: 10_000, subscribedTopicNames: ['orders'], topicPartitions: owned(all) }
    assert.deepEqual(assignmentOf(harness.heartbeat(full)), all)
    assert.deepEqual(harness.written, [])
  })

  test('persists a new rack id without changing the group epoch', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.heartbeat({ memberEpoch: 2, rackId: 'east' })
    assert.deepEqual(harness.writtenTypes(), ['MemberMetadata'])
    assert.equal(harness.group().groupEpoch, 2)
    harness.check()
  })
})

describe('fencing', () => {
  test('an unknown member gets UNKNOWN_MEMBER_ID, and an unknown group GROUP_ID_NOT_FOUND', () => {
    const harness = new ConsumerHarness()
    const none = harness.heartbeat({ memberEpoch: 1 })
    assert.equal(none.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    assert.equal(none.errorMessage, `Consumer group ${groupId} not found.`)
    harness.join('a')
    const who = harness.heartbeat({ memberId: 'who', memberEpoch: 2 })
    assert.equal(who.errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(who.errorMessage, `Member who is not a member of group ${groupId}.`)
  })

  test('a greater epoch is fenced', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    const response = harness.heartbeat({ memberEpoch: 3 })
    assert.equal(response.errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.equal(
      response.errorMessage,
      'The consumer group member has a greater member epoch (3) than the one known by the group coordinator (2). ' +
        'The member must abandon all its partitions and rejoin.',
    )
  })

  test('the previous epoch is accepted if the member owns only assigned partitions, because a response may have been lost', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.heartbeat({ memberEpoch: 2, subscribedTopicNames: ['orders', 'clicks'] })
    assert.equal(harness.heartbeat({ memberEpoch: 2 }).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.equal(harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ other: [0] }) }).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.equal(harness.heartbeat({ memberEpoch: 2, topicPartitions: owned(all) }).memberEpoch, 3)
    assert.equal(harness.heartbeat({ memberEpoch: 1, topicPartitions: [] }).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
  })

  test('a member in a state written by a later release must abandon all partitions', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    const last = harness.log.at(-1)
    assert.ok(last?.type === 'consumerGroupCurrentMemberAssignment' && last.value !== null)
    const { key, value } = last
    harness.result((result) => result.write({ type: 'consumerGroupCurrentMemberAssignment', key, value: { ...value, state: 9 } }))
    const response = harness.heartbeat({ memberEpoch: 2, topicPartitions: owned(all) })
    assert.equal(response.errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.match(response.errorMessage ?? '', /is in a unknown state/)
    assert.equal(harness.heartbeat({ memberEpoch: 2, topicPartitions: [] }).errorCode, ErrorCode.NONE)
    assert.equal(harness.group().stateName, 'Stable')
  })
})

describe('partition revocation', () => {
  test('a partition moves only after its owner has revoked it', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    assert.deepEqual(assignmentOf(harness.join('b')), {})
    assert.equal(harness.group().stateName, 'Reconciling')
    const revoke = harness.heartbeat({ memberEpoch: 2, topicPartitions: owned(all) })
    assert.equal(revoke.memberEpoch, 2)
    assert.deepEqual(assignmentOf(revoke), { orders: [0, 1] })
    assert.equal(harness.heartbeat({ memberId: 'b', memberEpoch: 3 }).assignment, null)
    assert.equal(harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1, 2] }) }).memberEpoch, 2)
    assert.equal(harness.heartbeat({ memberId: 'b', memberEpoch: 3 }).assignment, null)
    assert.equal(harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) }).memberEpoch, 3)
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberId: 'b', memberEpoch: 3 })), { orders: [2, 3] })
    assert.equal(harness.group().stateName, 'Stable')
    harness.check()
  })

  test('a member that does not revoke within its rebalance timeout is removed', () => {
    const harness = new ConsumerHarness()
    harness.join('a', { rebalanceTimeoutMs: 7_000 })
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    harness.advance(6_999)
    assert.equal(harness.heartbeat({ memberEpoch: 2 }).errorCode, ErrorCode.NONE)
    harness.advance(1)
    assert.deepEqual(harness.writtenTypes(), ['-CurrentMemberAssignment', '-TargetAssignmentMember', '-MemberMetadata', 'Metadata'])
    assert.equal(harness.heartbeat({ memberEpoch: 2 }).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberId: 'b', memberEpoch: 3 })), all)
    harness.check()
  })

  test('a member that revokes in time is not removed', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) })
    assert.equal(harness.advance(20_000), false)
  })

  test('a member gets revoked partitions back if they return to its target', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    harness.heartbeat({ memberId: 'b', memberEpoch: -1 })
    const response = harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) })
    assert.equal(response.memberEpoch, 4)
    assert.deepEqual(assignmentOf(response), all)
    harness.check()
  })

  test('a member revokes a topic as soon as it unsubscribes from it', () => {
    const harness = new ConsumerHarness({ config: { assignmentIntervalMs: 1_000 } })
    harness.join('a', { subscribedTopicNames: ['orders', 'clicks'] })
    const using = owned({ ...all, clicks: [0, 1] })
    const response = harness.heartbeat({ memberEpoch: 2, subscribedTopicNames: ['clicks'], topicPartitions: using })
    assert.deepEqual(assignmentOf(response), { clicks: [0, 1] })
    assert.equal(response.memberEpoch, 2)
    assert.equal(harness.group().members.get('a')?.state, 'unrevoked')
    harness.check()
  })
})

describe('the batch size limit', () => {
  test('a change that does not fit is rejected, and the next heartbeat retries it', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.settings.recordBatchBytesMax = 300
    const response = harness.join('b')
    assert.equal(response.errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
    assert.match(response.errorMessage ?? '', /exceed max\.message\.bytes of the offsets topic/)
    assert.deepEqual(harness.written, [])
    harness.setTopics(topic('orders', 99))
    assert.equal(harness.heartbeat({ memberEpoch: 2 }).errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
    harness.settings.recordBatchBytesMax = 3_000
    assert.equal(harness.heartbeat({ memberEpoch: 2 }).memberEpoch, 3)
    harness.check()
  })
})

describe('leaving', () => {
  test('a member that leaves is removed, and its partitions are freed', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.join('b')
    const response = harness.heartbeat({ memberEpoch: -1 })
    assert.equal(response.memberEpoch, -1)
    assert.equal(response.memberId, 'a')
    assert.equal(response.heartbeatIntervalMs, 0)
    assert.equal(harness.group().targets.has('a'), false)
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberId: 'b', memberEpoch: 3 })), all)
    assert.equal(harness.heartbeat({ memberEpoch: -1 }).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    harness.check()
  })

  test('the group epoch outlives the members', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.heartbeat({ memberEpoch: -1 })
    assert.equal(harness.group().stateName, 'Empty')
    assert.equal(harness.group().groupEpoch, 3)
    assert.equal(harness.join('a').memberEpoch, 4)
  })

  test('leaving an unknown group returns GROUP_ID_NOT_FOUND', () => {
    const response = new ConsumerHarness().heartbeat({ memberEpoch: -1 })
    assert.equal(response.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    assert.equal(response.errorMessage, `Group ${groupId} not found.`)
  })

  test('each heartbeat renews the session, and a member is removed when its session expires', () => {
    const harness = new ConsumerHarness()
    harness.join('a')
    harness.advance(40_000)
    harness.heartbeat({ memberEpoch: 2 })
    assert.equal(harness.advance(44_999), false)
    assert.equal(harness.advance(1), true)
    assert.equal(harness.group().stateName, 'Empty')
    harness.check()
  })
})

describe('static members', () => {
  const one = { instanceId: 'one' }

  test('a new member cannot take the instance id of an active member', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    const response = harness.join('b', one)
    assert.equal(response.errorCode, ErrorCode.UNRELEASED_INSTANCE_ID)
    assert.equal(
      response.errorMessage,
      'Static member b with instance id one cannot join the group because the instance id is owned by a member.',
    )
  })

  test('a member that left temporarily is replaced by the next one with its instance id, and no partition moves', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    harness.join('c', { subscribedTopicNames: ['clicks'] })
    harness.heartbeat({ memberId: 'a', memberEpoch: 2, topicPartitions: owned(all) })
    const away = harness.heartbeat({ memberEpoch: -2, ...one })
    assert.equal(away.memberEpoch, -2)
    assert.deepEqual(harness.writtenTypes(), ['CurrentMemberAssignment'])
    const back = harness.join('b', one)
    assert.equal(back.memberEpoch, 3)
    assert.deepEqual(assignmentOf(back), all)
    assert.equal(harness.group().groupEpoch, 3)
    assert.equal(harness.heartbeat({ memberEpoch: 3, ...one }).errorCode, ErrorCode.FENCED_INSTANCE_ID)
    assert.equal(harness.heartbeat({ memberId: 'b', memberEpoch: 3, ...one }).errorCode, ErrorCode.NONE)
    harness.check()
  })

  test('a member that returns with another subscription gets a new target and inherits nothing from the old subscription', () => {
    const byName = (name: string) => ({ subscribedTopicNames: [name] })
    const byRegex = (name: string) => ({ subscribedTopicNames: null, subscribedTopicRegex: `${name}.*` })
    for (const [before, after] of [
      [byName, byName],
      [byName, byRegex],
      [byRegex, byName],
      [byRegex, byRegex],
    ] as const) {
      const harness = new ConsumerHarness()
      const first = harness.join('a', { ...one, ...before('orders') })
      harness.heartbeat({ memberEpoch: first.memberEpoch, ...one })
      harness.heartbeat({ memberEpoch: -2, ...one })
      let { memberEpoch } = harness.join('b', { ...one, ...after('clicks') })
      for (let beats = 0; beats < 3; beats += 1)
        ({ memberEpoch } = harness.heartbeat({ memberId: 'b', memberEpoch, topicPartitions: [], ...one }))
      const target = harness.describe().members[0]?.targetAssignment.topicPartitions ?? []
      assert.deepEqual(
        target.map(({ topicName }) => topicName),
        ['clicks'],
        `${before.name}, then ${after.name}`,
      )
      harness.check()
    }
  })

  test('the session keeps running after a temporary leave', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    harness.heartbeat({ memberEpoch: -2, ...one })
    assert.equal(harness.advance(44_999), false)
    harness.advance(1)
    assert.equal(harness.group().stateName, 'Empty')
  })

  test('a replacing member can commit inherited partitions with any epoch it was given', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    harness.heartbeat({ memberEpoch: -2, ...one })
    assert.deepEqual(
      [...(harness.group().members.get('a')?.assigned.values().next().value ?? [])],
      [
        [0, 0],
        [1, 0],
        [2, 0],
        [3, 0],
      ],
    )
    harness.join('b', one)
    harness.heartbeat({ memberId: 'b', memberEpoch: 2, subscribedTopicNames: ['orders', 'clicks'], ...one })
    const caller = { memberId: 'b', groupInstanceId: 'one', generationIdOrMemberEpoch: 2, version: 10 }
    const target = { topic: 'orders', topicId: owned({ orders: [] })[0]?.topicId ?? '', partition: 0 }
    assert.equal(harness.group().commitError(caller, target), ErrorCode.NONE)
  })

  test('only the session timeout applies after a temporary leave, also after a failover', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    harness.heartbeat({ memberEpoch: -2, ...one })
    harness.failOver()
    harness.advance(44_999)
    assert.equal(harness.group().members.has('a'), true)
    harness.advance(1)
    assert.equal(harness.group().members.has('a'), false)
  })

  test('a member can return with its old member id', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    harness.heartbeat({ memberEpoch: -2, ...one })
    assert.deepEqual(assignmentOf(harness.join('a', one)), all)
    harness.check()
  })

  test('partitions pending revocation are freed by a temporary leave', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    harness.join('b')
    harness.heartbeat({ memberEpoch: 2 })
    harness.heartbeat({ memberEpoch: -2, ...one })
    assert.deepEqual(assignmentOf(harness.heartbeat({ memberId: 'b', memberEpoch: 3 })), { orders: [2, 3] })
    harness.check()
  })

  test('an unknown instance id is rejected, and one that another member owns is fenced', () => {
    const harness = new ConsumerHarness()
    harness.join('a', one)
    assert.equal(harness.heartbeat({ memberEpoch: 2, instanceId: 'two' }).errorMessage, 'Instance id two is unknown.')
    const fenced = harness.heartbeat({ memberId: 'b', memberEpoch: -1, ...one })
    assert.equal(fenced.errorCode, ErrorCode.FENCED_INSTANCE_ID)
    assert.equal(fenced.errorMessage, 'Static member b with instance id one was fenced by member a.')
  })
})
