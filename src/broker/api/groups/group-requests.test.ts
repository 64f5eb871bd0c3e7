import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { ApiCommand } from '../../../coordinators/groups/commands.ts'
import { newRecord } from '../../../metadata/new-record.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { contextOf, FakeBroker, fakeConfig, roundTrip } from '../../../sim/broker/fake-broker.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { AutoTopicCreator } from '../../channels/auto-topics.ts'
import { operationsOmitted } from '../metadata/topic-entries.ts'
import { alterShareGroupOffsetsHandler } from './alter-share-group-offsets.ts'
import { clientHostOf } from './group-command.ts'
import { groupHandlers } from './group-handlers.ts'

function setUp(groupVersion = 1) {
  const broker = new FakeBroker(new ManualClock())
  broker.image.apply(newRecord('featureLevel', 30, { name: 'group.version', featureLevel: groupVersion }))
  return { broker, groups: broker.groups, handlers: groupHandlers(broker, new AutoTopicCreator(broker)) }
}

type Handlers = ReturnType<typeof groupHandlers>
/** READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS and ALTER_CONFIGS. */
const groupOperations = 0b1101_0100_1000

const bytes = Buffer.alloc(0)

const join = {
  groupId: 'g',
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 30_000,
  memberId: 'm',
  groupInstanceId: null,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: bytes }],
  reason: null,
}
const sync = {
  groupId: 'g',
  generationId: 1,
  memberId: 'm',
  groupInstanceId: null,
  protocolType: null,
  protocolName: null,
  assignments: [],
}
const beat = { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: null }
const leave = { groupId: 'g', memberId: 'm', members: [] }
const consumerBeat = {
  groupId: 'g',
  memberId: 'm',
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: -1,
  subscribedTopicNames: null,
  subscribedTopicRegex: null,
  serverAssignor: null,
  topicPartitions: null,
}

async function joined(handlers: Handlers, version: number, changes: Partial<typeof join> = {}) {
  return roundTrip(apis.joinGroup, version, await handlers.joinGroup?.({ ...join, ...changes }, contextOf(version)))
}
async function left(handlers: Handlers, version: number, changes: Partial<typeof leave> = {}) {
  return roundTrip(apis.leaveGroup, version, await handlers.leaveGroup?.({ ...leave, ...changes }, contextOf(version)))
}

function lastCommand(broker: FakeBroker): ApiCommand {
  const last = broker.groups.received.at(-1)
  assert.ok(last !== undefined)
  return last.command
}

describe('checks common to group requests', () => {
  test('the coordinator gets the version, the client id and the client host in Java format', async () => {
    const { broker, handlers } = setUp()
    await joined(handlers, 4)
    assert.deepEqual(lastCommand(broker).context, { version: 4, clientId: 'client', clientHost: '/10.1.2.3' })
    assert.equal(clientHostOf('127.0.0.1'), '/127.0.0.1')
    assert.equal(clientHostOf('::1'), '/0:0:0:0:0:0:0:1')
    assert.equal(clientHostOf('fe80::1:2'), '/fe80:0:0:0:0:0:1:2')
  })

  test('an empty group id is rejected without calling the coordinator', async () => {
    const { groups, handlers } = setUp()
    const context = contextOf(0)
    assert.equal((await joined(handlers, 9, { groupId: '' })).errorCode, ErrorCode.INVALID_GROUP_ID)
    assert.equal((await joined(handlers, 9, { groupId: '' })).memberId, 'm')
    assert.equal((await left(handlers, 0, { groupId: '' })).errorCode, ErrorCode.INVALID_GROUP_ID)
    const responses = [
      await handlers.syncGroup?.({ ...sync, groupId: '' }, context),
      await handlers.heartbeat?.({ ...beat, groupId: '' }, context),
      await handlers.offsetDelete?.({ groupId: '', topics: [] }, context),
    ]
    for (const response of responses) assert.equal(Object(response).errorCode, ErrorCode.INVALID_GROUP_ID)
    assert.equal(groups.received.length, 0)
  })
})

describe('JoinGroup, SyncGroup, Heartbeat, LeaveGroup', () => {
  test('JoinGroup v0 uses the session timeout as the rebalance timeout', async () => {
    const { broker, handlers } = setUp()
    const timeout = async (version: number) => {
      await joined(handlers, version)
      const command = lastCommand(broker)
      return command.api === 'joinGroup' ? command.request.rebalanceTimeoutMs : null
    }
    assert.deepEqual([await timeout(0), await timeout(1)], [10_000, 30_000])
  })

  test('a missing protocol name is empty before version 7, and null from version 7', async () => {
    const { groups, handlers } = setUp()
    groups.stub = () => ({ errorCode: 0, generationId: 1, protocolName: null, leader: 'm', memberId: 'm', members: [] })
    assert.equal((await joined(handlers, 6)).protocolName, '')
    assert.equal((await joined(handlers, 7)).protocolName, null)
    assert.equal((await joined(handlers, 9, { groupId: '' })).protocolName, null)
  })

  test('SyncGroup requires the protocol type and name from version 5', async () => {
    const { groups, handlers } = setUp()
    const code = async (version: number, changes: object) =>
      roundTrip(apis.syncGroup, version, await handlers.syncGroup?.({ ...sync, ...changes }, contextOf(version))).errorCode
    assert.equal(await code(5, { protocolType: 'consumer' }), ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert.equal(groups.received.length, 0)
    assert.equal(await code(5, { protocolType: 'consumer', protocolName: 'range' }), ErrorCode.NOT_COORDINATOR)
    assert.equal(await code(4, {}), ErrorCode.NOT_COORDINATOR)
  })

  test('a heartbeat succeeds while the coordinator is loading', async () => {
    const { groups, handlers } = setUp()
    const code = async () => roundTrip(apis.heartbeat, 4, await handlers.heartbeat?.(beat, contextOf(4))).errorCode
    groups.stub = () => ({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS })
    assert.equal(await code(), ErrorCode.NONE)
    groups.stub = () => ({ errorCode: ErrorCode.UNKNOWN_MEMBER_ID })
    assert.equal(await code(), ErrorCode.UNKNOWN_MEMBER_ID)
  })

  test('before version 3, LeaveGroup has one member, whose error becomes the top-level error', async () => {
    const { broker, groups, handlers } = setUp()
    const members = [{ memberId: 'm', groupInstanceId: null, errorCode: ErrorCode.UNKNOWN_MEMBER_ID }]
    groups.stub = () => ({ errorCode: 0, members })
    assert.equal((await left(handlers, 2)).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
    const command = lastCommand(broker)
    assert.deepEqual(command.api === 'leaveGroup' && command.request.members, [{ memberId: 'm', groupInstanceId: null, reason: null }])
    const later = await left(handlers, 3)
    assert.deepEqual([later.errorCode, later.members], [0, members])
    groups.stub = () => ({ errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, members: [] })
    assert.equal((await left(handlers, 0)).errorCode, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
  })
})

describe('the consumer protocol', () => {
  const beaten = async (handlers: Handlers) =>
    roundTrip(apis.consumerGroupHeartbeat, 1, await handlers.consumerGroupHeartbeat?.(consumerBeat, contextOf(1))).errorCode
  const described = async (handlers: Handlers, groupIds: readonly string[], includeAuthorizedOperations = false) =>
    roundTrip(
      apis.consumerGroupDescribe,
      1,
      await handlers.consumerGroupDescribe?.({ groupIds, includeAuthorizedOperations }, contextOf(1)),
    ).groups

  test('is rejected unless both group.version and the configuration enable it', async () => {
    const old = setUp(0)
    assert.equal(await beaten(old.handlers), ErrorCode.UNSUPPORTED_VERSION)
    assert.deepEqual(
      (await described(old.handlers, ['a', 'b'])).map((it) => [it.groupId, it.errorCode]),
      [
        ['a', ErrorCode.UNSUPPORTED_VERSION],
        ['b', ErrorCode.UNSUPPORTED_VERSION],
      ],
    )
    const { broker, groups, handlers } = setUp(1)
    assert.equal(await beaten(handlers), ErrorCode.NOT_COORDINATOR)
    broker.config = fakeConfig({ 'group.coordinator.rebalance.protocols': 'classic' })
    assert.equal(await beaten(handlers), ErrorCode.UNSUPPORTED_VERSION)
    assert.equal(groups.received.length, 1)
  })

  test('groups are described in request order, including an invalid id', async () => {
    const { groups, handlers } = setUp()
    groups.stub = (command) => {
      assert.ok(command.api === 'consumerGroupDescribe')
      const known = { groupState: 'Stable', groupEpoch: 1, assignmentEpoch: 1, assignorName: 'range', members: [] }
      return { groups: command.request.groupIds.map((groupId) => ({ errorCode: 0, groupId, ...known })) }
    }
    const found = await described(handlers, ['aaaaa', '', 'bb', 'a', 'bb'], true)
    assert.deepEqual(
      found.map((it) => [it.groupId, it.errorCode, it.authorizedOperations]),
      [
        ['aaaaa', 0, groupOperations],
        ['', ErrorCode.INVALID_GROUP_ID, operationsOmitted],
        ['bb', 0, groupOperations],
        ['a', 0, groupOperations],
        ['bb', 0, groupOperations],
      ],
    )
    // The ids of length 1 and 5 map to the same partition.
    assert.deepEqual(
      groups.received.map((it) => it.command.api === 'consumerGroupDescribe' && it.command.request.groupIds),
      [['aaaaa', 'a'], ['bb']],
    )
  })
})

describe('DescribeGroups, DeleteGroups, ListGroups', () => {
  test('DescribeGroups works in every version, and includes authorized operations from version 3', async () => {
    const { groups, handlers } = setUp()
    groups.stub = (command) => {
      assert.ok(command.api === 'describeGroups')
      const known = { groupState: 'Dead', protocolType: '', protocolData: '', members: [] }
      return { groups: command.request.groups.map((groupId) => ({ errorCode: groupId === 'bad' ? 16 : 0, groupId, ...known })) }
    }
    for (let version = 0; version <= 6; version += 1) {
      const request = { groups: ['one', 'bad', 'four', 'one'], includeAuthorizedOperations: true }
      const response = roundTrip(apis.describeGroups, version, await handlers.describeGroups?.(request, contextOf(version)))
      assert.deepEqual(
        response.groups.map((it) => it.groupId),
        ['one', 'bad', 'four', 'one'],
      )
      const operations = response.groups.map((it) => it.authorizedOperations)
      const returned = version >= 3 ? groupOperations : operationsOmitted
      assert.deepEqual(operations, [returned, operationsOmitted, returned, returned])
    }
  })

  test('a group listed twice is deleted once', async () => {
    const { groups, handlers } = setUp()
    groups.stub = (command) => {
      assert.ok(command.api === 'deleteGroups')
      return { results: command.request.groupsNames.map((groupId) => ({ groupId, errorCode: 0 })) }
    }
    const request = { groupsNames: ['b', 'aa', 'b'] }
    const response = roundTrip(apis.deleteGroups, 2, await handlers.deleteGroups?.(request, contextOf(2)))
    assert.deepEqual(
      response.results.map((it) => it.groupId),
      ['b', 'aa'],
    )
  })

  test('ListGroups fails with a retriable error if any partition fails', async () => {
    const { groups, handlers } = setUp()
    const entry = (groupId: string) => ({ groupId, protocolType: 'consumer', groupState: 'Stable', groupType: 'classic' })
    const list = async (version: number) =>
      roundTrip(apis.listGroups, version, await handlers.listGroups?.({ statesFilter: [], typesFilter: [] }, contextOf(version)))
    groups.listed = [
      { errorCode: 0, groups: [entry('a')] },
      { errorCode: 0, groups: [entry('b')] },
    ]
    for (let version = 0; version <= 5; version += 1) {
      const { errorCode, groups: found } = await list(version)
      assert.deepEqual([errorCode, found.map((it) => it.groupId)], [0, ['a', 'b']])
    }
    const known = groups.listed
    for (const [refusal, returned] of [
      [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS],
      [ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_NOT_AVAILABLE],
    ] as const) {
      groups.listed = [...known, { errorCode: refusal, groups: [] }]
      const failed = await list(5)
      assert.deepEqual([failed.errorCode, failed.groups], [returned, []])
    }
  })
})

test('the APIs of share groups need share.version 1', async () => {
  for (const [featureLevel, expected] of [
    [0, ErrorCode.UNSUPPORTED_VERSION],
    [1, ErrorCode.NOT_COORDINATOR],
  ] as const) {
    const { broker, handlers } = setUp()
    broker.image.apply(newRecord('featureLevel', 30, { name: 'share.version', featureLevel }))
    const heartbeat = { groupId: 'g', memberId: 'm', memberEpoch: 1, rackId: null, subscribedTopicNames: null }
    const alterOffsets = alterShareGroupOffsetsHandler(broker, { read: async () => () => undefined })
    const results = [
      roundTrip(apis.shareGroupHeartbeat, 1, await handlers.shareGroupHeartbeat?.(heartbeat, contextOf(1))),
      roundTrip(
        apis.shareGroupDescribe,
        1,
        await handlers.shareGroupDescribe?.({ groupIds: ['g'], includeAuthorizedOperations: false }, contextOf(1)),
      ).groups[0],
      roundTrip(apis.alterShareGroupOffsets, 0, await alterOffsets({ groupId: 'g', topics: [] }, contextOf(0))),
      roundTrip(apis.deleteShareGroupOffsets, 0, await handlers.deleteShareGroupOffsets?.({ groupId: 'g', topics: [] }, contextOf(0))),
    ]
    for (const result of results) assert.equal(result?.errorCode, expected)
  }
})
