import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { assignmentOf, Bench, groupId, type Heartbeat, owned, topic, wallStart } from './fixture.test.ts'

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
      const bench = new Bench()
      const answer = bench.beat(request)
      assert.equal(answer.errorCode, ErrorCode.INVALID_REQUEST)
      assert.equal(answer.errorMessage, message)
      assert.equal(answer.memberId, null)
      assert.deepEqual(bench.written, [])
    })
  }

  test('in version 0 the coordinator assigns the member id', () => {
    const bench = new Bench()
    const { memberId, memberEpoch } = bench.beat({ ...join, memberId: '' }, 0)
    assert.equal(memberId?.length, 22)
    assert.equal(memberEpoch, 2)
    assert.equal(bench.beat({ memberId: '', memberEpoch: 2 }, 0).errorMessage, "MemberId can't be empty.")
  })

  test('an unknown assignor is rejected in any heartbeat, with the list of supported assignors', () => {
    const bench = new Bench()
    const answer = bench.join('a', { serverAssignor: 'sticky' })
    assert.equal(answer.errorCode, ErrorCode.UNSUPPORTED_ASSIGNOR)
    assert.equal(answer.errorMessage, 'ServerAssignor sticky is not supported. Supported assignors: uniform, range.')
    bench.join('a')
    assert.equal(bench.beat({ memberEpoch: 2, serverAssignor: '' }).errorCode, ErrorCode.UNSUPPORTED_ASSIGNOR)
  })

  test('an invalid regex is rejected, and nothing is written', () => {
    const bench = new Bench()
    const answer = bench.join('a', { subscribedTopicNames: null, subscribedTopicRegex: '[' })
    assert.equal(answer.errorCode, ErrorCode.INVALID_REGULAR_EXPRESSION)
    assert.equal(answer.errorMessage, 'SubscribedTopicRegex `[` is not a valid regular expression: missing closing ].')
    assert.deepEqual(bench.log, [])
  })

  test('every heartbeat gets UNSUPPORTED_VERSION when the consumer protocol is disabled', () => {
    const bench = new Bench({ settings: { consumerProtocolEnabled: false } })
    assert.equal(bench.join('a').errorCode, ErrorCode.UNSUPPORTED_VERSION)
    assert.equal(bench.describe().errorCode, ErrorCode.UNSUPPORTED_VERSION)
  })
})

describe('joining', () => {
  test('the first member gets all partitions at epoch 2', () => {
    const bench = new Bench()
    const answer = bench.join('a')
    assert.equal(answer.errorCode, ErrorCode.NONE)
    assert.equal(answer.memberId, 'a')
    assert.equal(answer.memberEpoch, 2)
    assert.equal(answer.heartbeatIntervalMs, 5_000)
    assert.deepEqual(assignmentOf(answer), all)
    assert.equal(bench.group().stateName, 'Stable')
    bench.check()
  })

  test("records are written in Kafka's order", () => {
    const bench = new Bench()
    bench.join('a', { subscribedTopicRegex: 'cl.*' })
    assert.deepEqual(bench.writtenTypes(), [
      'MemberMetadata',
      'RegularExpression',
      'Metadata',
      'TargetAssignmentMember',
      'TargetAssignmentMetadata',
      'CurrentMemberAssignment',
    ])
    const target = bench.written[4]
    assert.deepEqual(target?.value, { assignmentEpoch: 2, assignmentTimestamp: wallStart })
    const current = bench.written[5]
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
    const bench = new Bench()
    const answer = bench.join('a', { subscribedTopicNames: [] })
    assert.equal(answer.memberEpoch, 1)
    assert.deepEqual(assignmentOf(answer), {})
    assert.deepEqual(bench.writtenTypes(), ['MemberMetadata', 'CurrentMemberAssignment'])
    bench.check()
  })

  test('a subscribed topic is assigned once it is created', () => {
    const bench = new Bench()
    assert.deepEqual(assignmentOf(bench.join('a', { subscribedTopicNames: ['later'] })), {})
    bench.setTopics(topic('later', 2))
    const answer = bench.beat({ memberEpoch: 2 })
    assert.equal(answer.memberEpoch, 3)
    assert.deepEqual(assignmentOf(answer), { later: [0, 1] })
  })

  test('a member that rejoins with its id and epoch 0 keeps its target and gets its assignment', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    const answer = bench.join('a')
    assert.equal(answer.memberEpoch, 3)
    assert.deepEqual(assignmentOf(answer), { orders: [0, 1] })
    // The rejoin reported no owned partitions, so the others are free
    assert.deepEqual(assignmentOf(bench.beat({ memberId: 'b', memberEpoch: 3 })), { orders: [2, 3] })
    bench.check()
  })

  test('a full group accepts only existing members', () => {
    const bench = new Bench({ settings: { groupConsumerMaxSize: 1 } })
    bench.join('a')
    const answer = bench.join('b')
    assert.equal(answer.errorCode, ErrorCode.GROUP_MAX_SIZE_REACHED)
    assert.equal(answer.errorMessage, 'The consumer group has reached its maximum capacity of 1 members.')
    assert.equal(bench.join('a').errorCode, ErrorCode.NONE)
  })

  test('members that join within the assignment interval are assigned together', () => {
    const bench = new Bench({ config: { assignmentIntervalMs: 1_000 } })
    bench.join('a')
    assert.deepEqual(assignmentOf(bench.join('b')), {})
    assert.deepEqual(bench.writtenTypes(), ['MemberMetadata', 'Metadata', 'CurrentMemberAssignment'])
    bench.join('c')
    assert.equal(bench.group().stateName, 'Assigning')
    assert.equal(bench.beat({ memberId: 'b', memberEpoch: 2 }).memberEpoch, 2)
    bench.pass(1_000)
    const answer = bench.beat({ memberEpoch: 2, topicPartitions: owned(all) })
    assert.equal(bench.group().assignmentEpoch, 4)
    assert.equal(bench.group().target('c').size, 1)
    assert.equal(answer.memberEpoch, 2)
    bench.check()
  })

  test('the first member of an empty group does not wait for the assignment interval', () => {
    const bench = new Bench({ config: { assignmentIntervalMs: 1_000 } })
    bench.join('a')
    bench.beat({ memberEpoch: -1 })
    bench.pass(10)
    assert.deepEqual(assignmentOf(bench.join('b')), all)
    assert.deepEqual(assignmentOf(bench.join('c')), {}, 'the interval counts from the assignment for b')
    bench.check()
  })

  test("an assignment timestamp in the future, from another coordinator's clock, does not delay the next assignment", () => {
    const bench = new Bench({ config: { assignmentIntervalMs: 1_000 } })
    bench.join('a')
    bench.wall -= 3_600_000
    bench.join('b')
    assert.equal(bench.group().assignmentEpoch, 3)
  })

  test('the group uses the assignor that most members prefer', () => {
    const bench = new Bench()
    bench.join('a', { serverAssignor: 'range' })
    assert.equal(bench.describe().assignorName, 'range')
    bench.join('b', { serverAssignor: 'uniform' })
    assert.equal(bench.describe().assignorName, 'uniform')
    bench.join('c', { serverAssignor: 'range' })
    assert.equal(bench.describe().assignorName, 'range')
  })
})

describe('a heartbeat in a stable group', () => {
  test('writes nothing and returns no assignment', () => {
    const bench = new Bench()
    bench.join('a')
    for (const topicPartitions of [null, owned(all), owned({ orders: [0] }), owned({ nowhere: [7] })]) {
      const answer = bench.beat({ memberEpoch: 2, topicPartitions })
      assert.equal(answer.memberEpoch, 2)
      assert.equal(answer.assignment, null)
      assert.deepEqual(bench.written, [])
    }
  })

  test('returns the full assignment if it is a full request', () => {
    const bench = new Bench()
    bench.join('a')
    const full = { memberEpoch: 2, rebalanceTimeoutMs: 10_000, subscribedTopicNames: ['orders'], topicPartitions: owned(all) }
    assert.deepEqual(assignmentOf(bench.beat(full)), all)
    assert.deepEqual(bench.written, [])
  })

  test('persists a new rack id without changing the group epoch', () => {
    const bench = new Bench()
    bench.join('a')
    bench.beat({ memberEpoch: 2, rackId: 'east' })
    assert.deepEqual(bench.writtenTypes(), ['MemberMetadata'])
    assert.equal(bench.group().groupEpoch, 2)
    bench.check()
  })
})

describe('fencing', () => {
  test('an unknown member gets UNKNOWN_MEMBER_ID, and an unknown group GROUP_ID_NOT_FOUND', () => {
    const bench = new Bench()
    const none = bench.beat({ memberEpoch: 1 })
    assert.equal(none.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    assert.equal(none.errorMessage, `Consumer group ${groupId} not found.`)
    bench.join('a')
    const who = bench.beat({ memberId: 'who', memberEpoch: 2 })
    assert.equal(who.errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    assert.equal(who.errorMessage, `Member who is not a member of group ${groupId}.`)
  })

  test('a greater epoch is fenced', () => {
    const bench = new Bench()
    bench.join('a')
    const answer = bench.beat({ memberEpoch: 3 })
    assert.equal(answer.errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.equal(
      answer.errorMessage,
      'The consumer group member has a greater member epoch (3) than the one known by the group coordinator (2). ' +
        'The member must abandon all its partitions and rejoin.',
    )
  })

  test('the previous epoch is accepted if the member owns only assigned partitions, because a response may have been lost', () => {
    const bench = new Bench()
    bench.join('a')
    bench.beat({ memberEpoch: 2, subscribedTopicNames: ['orders', 'clicks'] })
    assert.equal(bench.beat({ memberEpoch: 2 }).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.equal(bench.beat({ memberEpoch: 2, topicPartitions: owned({ other: [0] }) }).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.equal(bench.beat({ memberEpoch: 2, topicPartitions: owned(all) }).memberEpoch, 3)
    assert.equal(bench.beat({ memberEpoch: 1, topicPartitions: [] }).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
  })

  test('a member in a state written by a later release must abandon all partitions', () => {
    const bench = new Bench()
    bench.join('a')
    const last = bench.log.at(-1)
    assert.ok(last?.type === 'consumerGroupCurrentMemberAssignment' && last.value !== null)
    const { key, value } = last
    bench.turn((turn) => turn.write({ type: 'consumerGroupCurrentMemberAssignment', key, value: { ...value, state: 9 } }))
    const answer = bench.beat({ memberEpoch: 2, topicPartitions: owned(all) })
    assert.equal(answer.errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
    assert.match(answer.errorMessage ?? '', /is in a unknown state/)
    assert.equal(bench.beat({ memberEpoch: 2, topicPartitions: [] }).errorCode, ErrorCode.NONE)
    assert.equal(bench.group().stateName, 'Stable')
  })
})

describe('partition revocation', () => {
  test('a partition moves only after its owner has revoked it', () => {
    const bench = new Bench()
    bench.join('a')
    assert.deepEqual(assignmentOf(bench.join('b')), {})
    assert.equal(bench.group().stateName, 'Reconciling')
    const revoke = bench.beat({ memberEpoch: 2, topicPartitions: owned(all) })
    assert.equal(revoke.memberEpoch, 2)
    assert.deepEqual(assignmentOf(revoke), { orders: [0, 1] })
    assert.equal(bench.beat({ memberId: 'b', memberEpoch: 3 }).assignment, null)
    assert.equal(bench.beat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1, 2] }) }).memberEpoch, 2)
    assert.equal(bench.beat({ memberId: 'b', memberEpoch: 3 }).assignment, null)
    assert.equal(bench.beat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) }).memberEpoch, 3)
    assert.deepEqual(assignmentOf(bench.beat({ memberId: 'b', memberEpoch: 3 })), { orders: [2, 3] })
    assert.equal(bench.group().stateName, 'Stable')
    bench.check()
  })

  test('a member that does not revoke within its rebalance timeout is removed', () => {
    const bench = new Bench()
    bench.join('a', { rebalanceTimeoutMs: 7_000 })
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    bench.pass(6_999)
    assert.equal(bench.beat({ memberEpoch: 2 }).errorCode, ErrorCode.NONE)
    bench.pass(1)
    assert.deepEqual(bench.writtenTypes(), ['-CurrentMemberAssignment', '-TargetAssignmentMember', '-MemberMetadata', 'Metadata'])
    assert.equal(bench.beat({ memberEpoch: 2 }).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    assert.deepEqual(assignmentOf(bench.beat({ memberId: 'b', memberEpoch: 3 })), all)
    bench.check()
  })

  test('a member that revokes in time is not removed', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    bench.beat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) })
    assert.equal(bench.pass(20_000), false)
  })

  test('a member gets revoked partitions back if they return to its target', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    bench.beat({ memberId: 'b', memberEpoch: -1 })
    const answer = bench.beat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) })
    assert.equal(answer.memberEpoch, 4)
    assert.deepEqual(assignmentOf(answer), all)
    bench.check()
  })

  test('a member revokes a topic as soon as it unsubscribes from it', () => {
    const bench = new Bench({ config: { assignmentIntervalMs: 1_000 } })
    bench.join('a', { subscribedTopicNames: ['orders', 'clicks'] })
    const using = owned({ ...all, clicks: [0, 1] })
    const answer = bench.beat({ memberEpoch: 2, subscribedTopicNames: ['clicks'], topicPartitions: using })
    assert.deepEqual(assignmentOf(answer), { clicks: [0, 1] })
    assert.equal(answer.memberEpoch, 2)
    assert.equal(bench.group().members.get('a')?.state, 'unrevoked')
    bench.check()
  })
})

describe('the batch size limit', () => {
  test('a change that does not fit is rejected, and the next heartbeat retries it', () => {
    const bench = new Bench()
    bench.join('a')
    bench.settings.recordBatchBytesMax = 300
    const answer = bench.join('b')
    assert.equal(answer.errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
    assert.match(answer.errorMessage ?? '', /larger than a batch of records may be/)
    assert.deepEqual(bench.written, [])
    bench.setTopics(topic('orders', 99))
    assert.equal(bench.beat({ memberEpoch: 2 }).errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
    bench.settings.recordBatchBytesMax = 3_000
    assert.equal(bench.beat({ memberEpoch: 2 }).memberEpoch, 3)
    bench.check()
  })
})

describe('leaving', () => {
  test('a member that leaves is removed, and its partitions are freed', () => {
    const bench = new Bench()
    bench.join('a')
    bench.join('b')
    const answer = bench.beat({ memberEpoch: -1 })
    assert.equal(answer.memberEpoch, -1)
    assert.equal(answer.memberId, 'a')
    assert.equal(answer.heartbeatIntervalMs, 0)
    assert.equal(bench.group().targets.has('a'), false)
    assert.deepEqual(assignmentOf(bench.beat({ memberId: 'b', memberEpoch: 3 })), all)
    assert.equal(bench.beat({ memberEpoch: -1 }).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    bench.check()
  })

  test('the group epoch outlives the members', () => {
    const bench = new Bench()
    bench.join('a')
    bench.beat({ memberEpoch: -1 })
    assert.equal(bench.group().stateName, 'Empty')
    assert.equal(bench.group().groupEpoch, 3)
    assert.equal(bench.join('a').memberEpoch, 4)
  })

  test('leaving an unknown group returns GROUP_ID_NOT_FOUND', () => {
    const answer = new Bench().beat({ memberEpoch: -1 })
    assert.equal(answer.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    assert.equal(answer.errorMessage, `Group ${groupId} not found.`)
  })

  test('each heartbeat renews the session, and a member is removed when its session expires', () => {
    const bench = new Bench()
    bench.join('a')
    bench.pass(40_000)
    bench.beat({ memberEpoch: 2 })
    assert.equal(bench.pass(44_999), false)
    assert.equal(bench.pass(1), true)
    assert.equal(bench.group().stateName, 'Empty')
    bench.check()
  })
})

describe('static members', () => {
  const one = { instanceId: 'one' }

  test('a new member cannot take the instance id of an active member', () => {
    const bench = new Bench()
    bench.join('a', one)
    const answer = bench.join('b', one)
    assert.equal(answer.errorCode, ErrorCode.UNRELEASED_INSTANCE_ID)
    assert.equal(
      answer.errorMessage,
      'Static member b with instance id one cannot join the group because the instance id is owned by a member.',
    )
  })

  test('a member that left temporarily is replaced by the next one with its instance id, and no partition moves', () => {
    const bench = new Bench()
    bench.join('a', one)
    bench.join('c', { subscribedTopicNames: ['clicks'] })
    bench.beat({ memberId: 'a', memberEpoch: 2, topicPartitions: owned(all) })
    const away = bench.beat({ memberEpoch: -2, ...one })
    assert.equal(away.memberEpoch, -2)
    assert.deepEqual(bench.writtenTypes(), ['CurrentMemberAssignment'])
    const back = bench.join('b', one)
    assert.equal(back.memberEpoch, 3)
    assert.deepEqual(assignmentOf(back), all)
    assert.equal(bench.group().groupEpoch, 3)
    assert.equal(bench.beat({ memberEpoch: 3, ...one }).errorCode, ErrorCode.FENCED_INSTANCE_ID)
    assert.equal(bench.beat({ memberId: 'b', memberEpoch: 3, ...one }).errorCode, ErrorCode.NONE)
    bench.check()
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
      const bench = new Bench()
      const first = bench.join('a', { ...one, ...before('orders') })
      bench.beat({ memberEpoch: first.memberEpoch, ...one })
      bench.beat({ memberEpoch: -2, ...one })
      let { memberEpoch } = bench.join('b', { ...one, ...after('clicks') })
      for (let beats = 0; beats < 3; beats += 1) ({ memberEpoch } = bench.beat({ memberId: 'b', memberEpoch, topicPartitions: [], ...one }))
      const target = bench.describe().members[0]?.targetAssignment.topicPartitions ?? []
      assert.deepEqual(
        target.map(({ topicName }) => topicName),
        ['clicks'],
        `${before.name}, then ${after.name}`,
      )
      bench.check()
    }
  })

  test('the session keeps running after a temporary leave', () => {
    const bench = new Bench()
    bench.join('a', one)
    bench.beat({ memberEpoch: -2, ...one })
    assert.equal(bench.pass(44_999), false)
    bench.pass(1)
    assert.equal(bench.group().stateName, 'Empty')
  })

  test('a replacing member can commit inherited partitions with any epoch it was given', () => {
    const bench = new Bench()
    bench.join('a', one)
    bench.beat({ memberEpoch: -2, ...one })
    assert.deepEqual(
      [...(bench.group().members.get('a')?.assigned.values().next().value ?? [])],
      [
        [0, 0],
        [1, 0],
        [2, 0],
        [3, 0],
      ],
    )
    bench.join('b', one)
    bench.beat({ memberId: 'b', memberEpoch: 2, subscribedTopicNames: ['orders', 'clicks'], ...one })
    const caller = { memberId: 'b', groupInstanceId: 'one', generationIdOrMemberEpoch: 2, version: 10 }
    const target = { topic: 'orders', topicId: owned({ orders: [] })[0]?.topicId ?? '', partition: 0 }
    assert.equal(bench.group().commitError(caller, target), ErrorCode.NONE)
  })

  test('only the session timeout applies after a temporary leave, also after a failover', () => {
    const bench = new Bench()
    bench.join('a', one)
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    bench.beat({ memberEpoch: -2, ...one })
    bench.failOver()
    bench.pass(44_999)
    assert.equal(bench.group().members.has('a'), true)
    bench.pass(1)
    assert.equal(bench.group().members.has('a'), false)
  })

  test('a member can return with its old member id', () => {
    const bench = new Bench()
    bench.join('a', one)
    bench.beat({ memberEpoch: -2, ...one })
    assert.deepEqual(assignmentOf(bench.join('a', one)), all)
    bench.check()
  })

  test('partitions pending revocation are freed by a temporary leave', () => {
    const bench = new Bench()
    bench.join('a', one)
    bench.join('b')
    bench.beat({ memberEpoch: 2 })
    bench.beat({ memberEpoch: -2, ...one })
    assert.deepEqual(assignmentOf(bench.beat({ memberId: 'b', memberEpoch: 3 })), { orders: [2, 3] })
    bench.check()
  })

  test('an unknown instance id is rejected, and one that another member owns is fenced', () => {
    const bench = new Bench()
    bench.join('a', one)
    assert.equal(bench.beat({ memberEpoch: 2, instanceId: 'two' }).errorMessage, 'Instance id two is unknown.')
    const fenced = bench.beat({ memberId: 'b', memberEpoch: -1, ...one })
    assert.equal(fenced.errorCode, ErrorCode.FENCED_INSTANCE_ID)
    assert.equal(fenced.errorMessage, 'Static member b with instance id one was fenced by member a.')
  })
})
