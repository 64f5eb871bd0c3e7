import assert from 'node:assert/strict'
import { test } from 'node:test'
import { errorName } from '../../../protocol/errors.ts'
import { groupId, partitionsOf, running, StreamsHarness, topology } from './fixture.test.ts'
import type { HeartbeatResponse } from './responses.ts'
import { StatusCode } from './topology/topology.ts'

const all = [0, 1, 2, 3]
const typesSince = (h: StreamsHarness, from: number) => h.log.slice(from).map((it) => it.type.replace('streamsGroup', ''))

/** `a` has all tasks at epoch 2, and has been told to revoke half of them for `b`, which is at epoch 3. */
function revoking(h = new StreamsHarness()) {
  h.join('a')
  assert.deepEqual(h.join('b').active, [])
  const { active: kept, memberEpoch } = h.heartbeat('a', 2)
  assert.ok(kept?.length === 2 && memberEpoch === 2)
  return { h, kept, moved: all.filter((it) => !kept.includes(it)) }
}

test("the first member gets every task, with Kafka's records", () => {
  const h = new StreamsHarness()
  const { memberEpoch, active, statuses } = h.join('a')
  assert.deepEqual([memberEpoch, active, statuses], [2, all, []])
  const types = ['MemberMetadata', 'Topology', 'Metadata', 'TargetAssignmentMember', 'TargetAssignmentMetadata', 'CurrentMemberAssignment']
  assert.deepEqual(typesSince(h, 0), types)
  assert.equal(h.heartbeat('a', 2, running(all)).active, null)
  assert.equal(h.log.length, types.length)
  const described = h.describe()
  assert.equal(described.groupState, 'Stable')
  assert.equal(described.topology?.subtopologies?.[0]?.stateChangelogTopics[0]?.partitions, 4)
})

test('a task moves only after its owner has released it', () => {
  const { h, kept, moved } = revoking()
  assert.equal(h.heartbeat('a', 2, running(all)).memberEpoch, 2)
  assert.equal(h.heartbeat('b', 3).active, null)
  assert.equal(h.group.stateName, 'Reconciling')
  assert.equal(h.heartbeat('a', 2, running(kept)).memberEpoch, 3)
  assert.deepEqual(h.heartbeat('b', 3).active, moved)
  assert.equal(h.group.stateName, 'Stable')
})

test('a member that lost a response gets its tasks again', () => {
  const { h, kept, moved } = revoking()
  h.heartbeat('a', 2, running(kept))
  h.heartbeat('b', 3)
  assert.deepEqual(h.heartbeat('b', 3, running([])).active, moved)
})

test('the previous epoch is accepted only with tasks that the member still has', () => {
  const { h, kept } = revoking()
  h.heartbeat('a', 2, running(kept))
  const errors = [h.heartbeat('a', 4), h.heartbeat('a', 1), h.heartbeat('a', 2), h.heartbeat('a', 2, running(all))].map((it) => it.error)
  assert.deepEqual(new Set(errors), new Set(['FENCED_MEMBER_EPOCH']))
  assert.equal(h.heartbeat('a', 2, running(kept)).memberEpoch, 3)
})

test('a member that does not revoke in time is removed, also by a new coordinator', () => {
  const { h } = revoking()
  h.advance(9_000)
  h.failOver()
  h.advance(9_999)
  assert.ok(h.group.members.has('a'))
  h.advance(1)
  assert.equal(h.heartbeat('a', 2).error, 'UNKNOWN_MEMBER_ID')
  assert.deepEqual(h.heartbeat('b', 3).active, all)
  h.advance(45_000)
  assert.equal(h.group.stateName, 'Empty')
})

test('the initial delay collects members, and the assignment interval delays later ones', () => {
  const h = new StreamsHarness({ initialRebalanceDelayMs: 3_000, assignmentIntervalMs: 1_000 })
  for (const { memberEpoch, active, statuses } of [h.join('a'), h.join('b')])
    assert.deepEqual([memberEpoch, active, statuses], [1, [], [StatusCode.ASSIGNMENT_DELAYED]])
  assert.equal(h.group.stateName, 'Assigning')
  h.advance(3_000)
  assert.equal(h.group.assignmentEpoch, 3)
  assert.equal(h.heartbeat('a', 1).active?.length, 2)
  assert.match(h.join('c').status?.[0]?.statusDetail ?? '', /assignment interval/)
  h.advance(1_000)
  assert.equal(h.heartbeat('c', 3).memberEpoch, 4)
})

test('a group is not ready until its topics exist', () => {
  const h = new StreamsHarness()
  h.setTopic('orders', 0)
  h.setTopic('changelog', 0)
  assert.deepEqual(h.join('a').statuses, [StatusCode.MISSING_SOURCE_TOPICS])
  h.setTopic('orders', 4)
  const response: HeartbeatResponse = h.heartbeat('a', 2)
  assert.equal(response.status?.[0]?.statusCode, StatusCode.MISSING_INTERNAL_TOPICS)
  assert.deepEqual(
    response.topicsToCreate?.map((it) => [it.name, it.partitions]),
    [['changelog', 4]],
  )
  assert.equal(h.describe().groupState, 'NotReady')
  h.setTopic('changelog', 4)
  assert.deepEqual(h.heartbeat('a', 3).active, all)
  h.setTopic('orders', 5)
  const { active, statuses } = h.heartbeat('a', 4)
  assert.deepEqual([active, statuses], [[], [StatusCode.INCORRECTLY_PARTITIONED_TOPICS]])
})

test('a change of streams.num.standby.replicas assigns standby tasks', () => {
  const { h, kept, moved } = revoking()
  h.heartbeat('a', 2, running(kept))
  h.config.numStandbyReplicas = 1
  assert.deepEqual(h.heartbeat('a', 3).standby, moved)
  assert.deepEqual(partitionsOf(h.describe().members[1]?.targetAssignment.standbyTasks), kept)
})

test('a task changes its role on a member in one step, so the member keeps the state store', () => {
  const h = new StreamsHarness({ numStandbyReplicas: 1 })
  h.join('a')
  const kept = h.join('b').standby ?? []
  const moved = all.filter((it) => !kept.includes(it))
  const demoted = h.heartbeat('a', 2)
  assert.deepEqual([moved.length, demoted.active, demoted.standby], [2, kept, moved])
  assert.equal(h.heartbeat('b', 3).active, null)
  h.heartbeat('a', 2, running(kept, moved))
  h.heartbeat('b', -1)
  const promoted = h.heartbeat('a', 3)
  assert.deepEqual([promoted.active, promoted.standby, h.group.stateName], [all, [], 'Stable'])
})

test('a shutdown request reaches every member until the group is empty', () => {
  const { h } = revoking()
  h.heartbeat('a', -1, { shutdownApplication: true })
  assert.match(h.heartbeat('b', 3).status?.[0]?.statusDetail ?? '', /member a encountered a fatal error/)
  h.heartbeat('b', -1)
  assert.deepEqual(h.join('c').statuses, [])
})

test('endpoints are sent to a member whose endpoint epoch differs', () => {
  const h = new StreamsHarness()
  h.join('a', { userEndpoint: { host: 'a', port: 1 } })
  h.join('b', { userEndpoint: { host: 'b', port: 2 } })
  const { partitionsByUserEndpoint: endpoints, endpointInformationEpoch } = h.heartbeat('b', 3)
  assert.deepEqual(
    endpoints?.map((it) => [it.userEndpoint.host, it.activePartitions]),
    [
      ['a', [{ topic: 'orders', partitions: all }]],
      ['b', []],
    ],
  )
  assert.equal(h.heartbeat('b', 3, { endpointInformationEpoch }).partitionsByUserEndpoint, null)
})

test('the threads of one instance share one endpoint entry', () => {
  const h = new StreamsHarness({ initialRebalanceDelayMs: 1 })
  const userEndpoint = { host: 'a', port: 1 }
  for (const memberId of ['a', 'b']) h.join(memberId, { processId: 'p', userEndpoint })
  h.advance(1)
  assert.equal(h.heartbeat('a', 1).active?.length, 2)
  assert.deepEqual(h.heartbeat('b', 1).partitionsByUserEndpoint, [
    { userEndpoint, activePartitions: [{ topic: 'orders', partitions: all }], standbyPartitions: [] },
  ])
})

test('a member learns of an endpoint that leaves or moves, also from a new coordinator', () => {
  const move = (h: StreamsHarness) => h.heartbeat('b', 3, { userEndpoint: { host: 'c', port: 1 } })
  const changes: [(h: StreamsHarness) => unknown, string[]][] = [
    [(h) => h.heartbeat('b', -1), []],
    [(h) => h.join('b'), []],
    [move, ['c']],
    [(h) => [h.failOver(), move(h)], ['c']],
  ]
  for (const [change, hosts] of changes) {
    const h = new StreamsHarness()
    h.join('a')
    const { endpointInformationEpoch } = h.join('b', { userEndpoint: { host: 'b', port: 1 } })
    change(h)
    assert.deepEqual(
      h.heartbeat('a', 2, { endpointInformationEpoch }).partitionsByUserEndpoint?.map((it) => it.userEndpoint.host),
      hosts,
    )
  }
})

test('lowering streams.initial.rebalance.delay.ms shortens a running delay', () => {
  const h = new StreamsHarness({ initialRebalanceDelayMs: 3_600_000 })
  h.join('a')
  h.config.initialRebalanceDelayMs = 100
  assert.deepEqual(h.heartbeat('a', 1).statuses, [StatusCode.ASSIGNMENT_DELAYED])
  h.advance(100)
  assert.deepEqual(h.heartbeat('a', 1).active, all)
})

test('refused heartbeats write nothing', () => {
  const h = new StreamsHarness({ maxSize: 2 })
  assert.equal(h.heartbeat('a', 1).error, 'GROUP_ID_NOT_FOUND')
  h.join('a', { topology: { ...topology, epoch: 1 } })
  const written = h.log.length
  const refused = [
    [h.join(' '), /MemberId can't be empty/],
    [h.join('b', { instanceId: ' ' }), /InstanceId can't be empty/],
    [h.join('b', { topology: null }), /Topology must be non-null/],
    [h.join('b', { topology: { ...topology, epoch: 2 } }), /Topology updates/],
    [h.join('b', { topology: { ...topology, epoch: -1 } }), /non-negative/],
    [h.join('b', running([0])), /ActiveTasks must be empty/],
    [h.heartbeat('a', 2, { activeTasks: [] }), /all must be non-null/],
    [h.heartbeat('a', 2, running([4])), /Task 4 for subtopology 0 is invalid/],
    [h.heartbeat('a', -3), /MemberEpoch is -3/],
    [h.heartbeat('x'.repeat(32_767), -1), /^Member x+$/],
    [h.join('b', { clientTags: Array.from({ length: 40 }, (_, i) => ({ key: `${i}`, value: 'x'.repeat(30_000) })) }), /max.message.bytes/],
  ] as const
  for (const [{ errorMessage }, expected] of refused) assert.match(errorMessage ?? '', expected)
  assert.equal(h.log.length, written)
  assert.deepEqual(h.join('b').statuses, [StatusCode.STALE_TOPOLOGY])
  assert.equal(h.join('c').error, 'GROUP_MAX_SIZE_REACHED')
})

function commit(h: StreamsHarness, memberId: string, epoch: number, partitionIndex: number, api: 'offsetCommit' | 'txnOffsetCommit') {
  const topics = [{ name: 'orders', partitions: [{ partitionIndex, committedOffset: 7, committedMetadata: '' }] }]
  const request = { groupId, memberId, topics }
  const response =
    api === 'offsetCommit'
      ? h.ask(api, { ...request, generationIdOrMemberEpoch: epoch }, 9)
      : h.ask(api, { ...request, generationIdOrMemberEpoch: epoch, transactionalId: 't', producerId: 1, producerEpoch: 0 }, 5)
  return errorName(response.topics[0]?.partitions[0]?.errorCode ?? -1)
}

for (const [api, stale] of [
  ['offsetCommit', 'STALE_MEMBER_EPOCH'],
  ['txnOffsetCommit', 'ILLEGAL_GENERATION'],
] as const) {
  test(`${api} with an older epoch covers only tasks that the member has had since then`, () => {
    const { h, kept, moved } = revoking()
    const [own = -1, other = -1] = [kept[0], moved[0]]
    assert.equal(commit(h, 'a', 2, other, api), 'NONE')
    h.heartbeat('a', 2, running(kept))
    h.heartbeat('b', 3)
    h.failOver()
    const errors = [commit(h, 'a', 2, own, api), commit(h, 'a', 2, other, api), commit(h, 'b', 2, other, api), commit(h, 'a', 4, own, api)]
    assert.deepEqual(errors, ['NONE', stale, stale, stale])
    assert.equal(commit(h, 'c', 3, own, api), 'UNKNOWN_MEMBER_ID')
  })
}

test('a streams group takes over the offsets of an empty classic group, and expires counting from when it became empty', () => {
  const h = new StreamsHarness()
  const { offsetsRetentionMs } = h.cluster.settings
  const expire = () => h.submit({ api: 'expire', wallTime: h.wall })
  commit(h, '', -1, 0, 'offsetCommit')
  h.join('a')
  h.now += 2 * offsetsRetentionMs
  expire()
  h.heartbeat('a', -1)
  h.advance(offsetsRetentionMs - 1)
  expire()
  assert.equal(h.groupCount, 1)
  h.advance(1)
  const from = h.log.length
  expire()
  assert.deepEqual(typesSince(h, from), ['offsetCommit', 'TargetAssignmentMetadata', 'Metadata', 'Topology'])
  assert.equal(h.groupCount, 0)
})

test('only an empty group can be deleted, which allows a new topology', () => {
  const h = new StreamsHarness()
  const remove = () => errorName(h.ask('deleteGroups', { groupsNames: [groupId] }).results[0]?.errorCode ?? -1)
  h.join('a')
  assert.equal(remove(), 'NON_EMPTY_GROUP')
  h.heartbeat('a', -1)
  assert.equal(remove(), 'NONE')
  assert.equal(h.join('a', { topology: { ...topology, epoch: 1 } }).memberEpoch, 2)
})

test("ListGroups finds a group that is not ready by Kafka's name for that state", () => {
  const h = new StreamsHarness()
  h.setTopic('orders', 0)
  h.join('a')
  for (const state of ['NotReady', 'not_ready']) {
    const { groups } = h.ask('listGroups', { statesFilter: [state], typesFilter: ['Streams'] })
    assert.deepEqual(groups, [{ groupId, protocolType: 'streams', groupState: 'NotReady', groupType: 'streams' }])
  }
})

const one = { instanceId: 'one', processId: 'process' }

for (const isCompacted of [false, true]) {
  test(`a static member returns to a full group without a rebalance, across failovers (compacted: ${isCompacted})`, () => {
    const h = new StreamsHarness({ maxSize: 1 })
    h.join('old', one)
    h.failOver(isCompacted)
    assert.equal(h.join('new', one).error, 'UNRELEASED_INSTANCE_ID')
    h.heartbeat('old', -2, one)
    h.failOver(isCompacted)
    const userEndpoint = { host: 'another', port: 1 }
    const { active, memberEpoch, partitionsByUserEndpoint } = h.join('new', { ...one, userEndpoint })
    assert.deepEqual([active, memberEpoch, h.group.stateName], [all, 2, 'Stable'])
    assert.deepEqual(
      partitionsByUserEndpoint?.map((it) => it.userEndpoint),
      [userEndpoint],
    )
    h.failOver(isCompacted)
    assert.equal(h.heartbeat('old', 2, one).error, 'FENCED_INSTANCE_ID')
    assert.deepEqual([...h.group.targets.keys()], ['new'])
  })
}

test('a static member may repeat its join, but a late heartbeat does not undo its leave', () => {
  const h = new StreamsHarness()
  h.join('a', one)
  assert.deepEqual(h.join('a', one).active, all)
  assert.equal(h.heartbeat('a', 2, { rackId: 'rack' }).memberEpoch, 3)
  h.heartbeat('a', -2, one)
  for (const epoch of [2, 3]) assert.equal(h.heartbeat('a', epoch, { ...one, ...running(all) }).error, 'FENCED_MEMBER_EPOCH')
  assert.deepEqual(h.join('a', one).active, all)
})

test('a member of the group cannot replace a static member, which would leave its own tasks unassigned', () => {
  const h = new StreamsHarness()
  h.join('a', one)
  h.join('b')
  h.heartbeat('a', -2, one)
  const { error } = h.join('b', { ...one, processId: h.group.members.get('a')?.metadata.processId ?? null })
  const targetCount = [...h.group.targets.values()].reduce((count, tasks) => count + tasks.size, 0)
  assert.deepEqual([error, targetCount], ['INVALID_REQUEST', all.length])
})

test('a temporary leave frees revoked tasks at once, and the others when the session ends', () => {
  for (const failsOver of [false, true]) {
    const h = new StreamsHarness()
    h.join('a', one)
    h.join('b')
    h.heartbeat('a', 2, running(all))
    h.heartbeat('a', -2, one)
    if (failsOver) h.failOver()
    h.advance(h.config.sessionTimeoutMs - 1)
    assert.deepEqual(h.heartbeat('b', 3).active, [2, 3])
    h.advance(1)
    assert.deepEqual(h.heartbeat('b', 3).active, all)
    assert.equal(h.heartbeat('a', 2, one).error, 'UNKNOWN_MEMBER_ID')
  }
})

test('a shutdown request ends when all static members have stopped', () => {
  const h = new StreamsHarness()
  h.join('a', one)
  h.join('b', { instanceId: 'two' })
  h.heartbeat('a', -2, { ...one, shutdownApplication: true })
  assert.deepEqual(h.heartbeat('b', 3).statuses, [StatusCode.SHUTDOWN_APPLICATION])
  h.heartbeat('b', -2, { instanceId: 'two' })
  assert.deepEqual(h.join('c', one).statuses, [])
})

const offsetsAt = (offset: number, ...partitions: number[]) => partitions.map((partition) => ({ subtopologyId: '0', partition, offset }))

test('tasks go to the members that report the most recent local state', () => {
  const h = new StreamsHarness({ initialRebalanceDelayMs: 1_000 })
  h.join('a')
  h.heartbeat('a', 1, { taskOffsets: offsetsAt(5, ...all) })
  h.join('b', { taskOffsets: offsetsAt(9, 0, 3) })
  h.advance(1_000)
  assert.deepEqual(
    [h.heartbeat('a', 1).active, h.heartbeat('b', 1).active],
    [
      [1, 2],
      [0, 3],
    ],
  )
})

test('task offsets write no records, are limited to known tasks, and are dropped with their member', () => {
  const h = new StreamsHarness()
  h.join('a')
  const written = h.log.length
  h.heartbeat('a', 2, { taskOffsets: offsetsAt(5, -1, 1, 1, 4) })
  assert.deepEqual([h.describe().members[0]?.taskOffsets, h.log.length], [offsetsAt(5, 1), written])
  h.heartbeat('a', -1)
  assert.equal(h.group.transient.offsetsByMember.size, 0)
})

test("a new group epoch keeps the epochs of Kafka's topology description plug-in", () => {
  const h = new StreamsHarness()
  h.join('a')
  const value = { ...h.group.metadata, storedDescriptionTopologyEpoch: 4, failedDescriptionTopologyEpoch: 5 }
  h.append([{ type: 'streamsGroupMetadata', key: { groupId }, value }])
  h.join('b')
  assert.deepEqual(h.group.metadata, { ...value, epoch: 3 })
})
