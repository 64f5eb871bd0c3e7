import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { owned, topic, topicId } from '../consumer/fixture.test.ts'
import { groupId, ShareHarness } from './fixture.test.ts'

const all = { topicPartitions: owned({ orders: [0, 1, 2, 3] }) }

function withMember(): ShareHarness {
  const h = new ShareHarness()
  h.join('a')
  h.complete()
  h.heartbeat('a')
  return h
}

test('a member gets partitions only after their state is initialized', () => {
  const h = new ShareHarness()
  assert.deepEqual(h.join('a'), {
    errorCode: 0,
    memberId: 'a',
    memberEpoch: 2,
    heartbeatIntervalMs: 50,
    assignment: { topicPartitions: [] },
  })
  assert.deepEqual(
    h.log.map((it) => it.type.replace('shareGroup', '')),
    [
      'MemberMetadata',
      'Metadata',
      'TargetAssignmentMember',
      'TargetAssignmentMetadata',
      'StatePartitionMetadata',
      'CurrentMemberAssignment',
    ],
  )
  assert.deepEqual([h.heartbeat('a').assignment, h.changes.length], [null, 1])
  h.complete()
  const { memberEpoch, assignment } = h.heartbeat('a')
  assert.deepEqual([memberEpoch, assignment], [3, all])
  const written = h.log.length
  assert.deepEqual([h.heartbeat('a').assignment, h.log.length], [null, written])
})

test('a member that awaits its first partitions gets a short heartbeat interval, and no assignment interval', () => {
  const h = new ShareHarness()
  h.config.assignmentIntervalMs = 60_000
  h.join('a')
  const intervals = [100, 1_900, 27_000].map((ms) => (h.advance(ms), h.heartbeat('a').heartbeatIntervalMs))
  assert.deepEqual(intervals, [50, 500, 5_000])
  h.complete()
  const { assignment, heartbeatIntervalMs } = h.heartbeat('a')
  assert.deepEqual([assignment, heartbeatIntervalMs], [all, 5_000])
  assert.equal(h.join('b').heartbeatIntervalMs, 50)
})

test('a member that lost a response gets its assignment again, and other epochs are fenced', () => {
  const h = withMember()
  assert.deepEqual(h.heartbeat('a', 2).assignment, all)
  for (const epoch of [1, 4]) assert.equal(h.heartbeat('a', epoch).errorCode, ErrorCode.FENCED_MEMBER_EPOCH)
  assert.equal(h.heartbeat('b', 3).errorCode, ErrorCode.UNKNOWN_MEMBER_ID)
  assert.deepEqual(h.join('a').assignment, all)
})

test('invalid requests, a full group and oversized records change nothing', () => {
  const h = new ShareHarness()
  const valid = { groupId, memberId: 'a', memberEpoch: 0, subscribedTopicNames: ['orders'] }
  for (const change of [
    { memberId: '' },
    { memberId: 'x'.repeat(37) },
    { groupId: ' ' },
    { rackId: '' },
    { memberEpoch: -2 },
    { subscribedTopicNames: [] },
  ]) {
    assert.equal(h.call('shareGroupHeartbeat', { ...valid, ...change }).response.errorCode, ErrorCode.INVALID_REQUEST)
  }
  for (const epoch of [1, -1]) assert.equal(h.heartbeat('a', epoch).errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  h.settings.recordBatchBytesMax = 200
  assert.equal(h.join('a').errorCode, ErrorCode.UNKNOWN_SERVER_ERROR)
  assert.deepEqual([h.log, h.changes, h.machine.views()], [[], [], []])
  h.settings.recordBatchBytesMax = 10_000
  h.config.maxSize = 1
  assert.deepEqual([h.join('a').errorCode, h.join('b').errorCode, h.join('a').errorCode], [0, ErrorCode.GROUP_MAX_SIZE_REACHED, 0])
})

test('a failed initialization is repeated for the failed partitions, with a higher state epoch', () => {
  const h = new ShareHarness()
  h.join('a')
  h.complete(new Map([[topicId('orders'), new Map([[1, ErrorCode.COORDINATOR_NOT_AVAILABLE]])]]))
  assert.deepEqual(h.heartbeat('a').assignment, { topicPartitions: owned({ orders: [0, 2, 3] }) })
  const [retry] = h.changes
  assert.ok(retry?.kind === 'initialize')
  assert.deepEqual([retry.stateEpoch, retry.topics.get(topicId('orders'))?.partitions], [3, new Set([1])])
})

test('a new coordinator, or the retry interval, repeats an initialization and ignores the result of the first', () => {
  for (const lose of [(h: ShareHarness) => h.failOver(), (h: ShareHarness) => h.advance(h.config.initializeRetryIntervalMs)]) {
    const h = new ShareHarness()
    h.join('a')
    lose(h)
    h.heartbeat('a')
    assert.equal(h.complete(), ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    assert.equal(h.group?.statePartitions.initialized.size, 0)
    assert.equal(h.complete(), ErrorCode.NONE)
    assert.deepEqual(h.heartbeat('a').assignment, all)
  }
})

test('the assignment interval delays a new target, but an unsubscribed topic goes at once', () => {
  const h = withMember()
  h.config.assignmentIntervalMs = 1_000
  assert.deepEqual(h.join('b').assignment, { topicPartitions: [] })
  assert.deepEqual(h.join('a', ['missing']).assignment, { topicPartitions: [] })
  h.advance(1_000)
  assert.deepEqual(h.heartbeat('b').assignment, all)
})

test('an empty group has a current assignment, and its next member does not wait for the assignment interval', () => {
  const h = withMember()
  h.config.assignmentIntervalMs = 1_000
  h.heartbeat('a', -1)
  assert.deepEqual([h.group?.groupEpoch, h.group?.assignmentEpoch], [4, 4])
  assert.deepEqual(h.join('b').assignment, all)
})

test('a session expires, also on a new coordinator, and the empty group never does', () => {
  const h = withMember()
  h.advance(44_000)
  h.failOver()
  h.advance(44_999)
  assert.equal(h.group?.stateName, 'Stable')
  h.advance(1)
  h.submit({ api: 'expire', wallTime: Number.MAX_SAFE_INTEGER })
  assert.deepEqual(h.call('listGroups', { typesFilter: ['Share'] }).response.groups, [
    { groupId, protocolType: 'share', groupState: 'Empty', groupType: 'share' },
  ])
})

test('new partitions are initialized, and deleted topics are forgotten even if no coordinator saw the deletion', () => {
  const h = withMember()
  h.setTopic('orders', topic('orders', 5))
  h.heartbeat('a')
  assert.deepEqual(h.changes[0]?.topics.get(topicId('orders'))?.partitions, new Set([4]))
  h.complete()
  assert.deepEqual(h.heartbeat('a').assignment, { topicPartitions: owned({ orders: [0, 1, 2, 3, 4] }) })
  h.topics.delete('orders')
  h.failOver()
  h.advance(0)
  assert.deepEqual([h.group?.statePartitions.initialized.size, h.heartbeat('a').assignment], [0, { topicPartitions: [] }])
})

/** The start offsets by partition of `orders` in the latest initialization. */
function startOffsets(h: ShareHarness) {
  const change = h.changes.at(-1)
  assert.ok(change?.kind === 'initialize')
  return Object.fromEntries(change.startOffsets.get(topicId('orders')) ?? [])
}

test('only added partitions start at offset 0, also when another coordinator repeats the initialization', () => {
  const h = new ShareHarness()
  h.join('a')
  assert.deepEqual(startOffsets(h), {})
  h.complete(new Map([[topicId('orders'), new Map([[3, ErrorCode.COORDINATOR_NOT_AVAILABLE]])]]))
  h.setTopic('orders', topic('orders', 6))
  for (const attempts of [1, 2]) {
    h.heartbeat('a')
    assert.deepEqual([h.changes.length, startOffsets(h)], [attempts, { 4: 0, 5: 0 }])
    h.failOver()
  }
})

test('the partitions that an offset reset leaves out do not count as added', () => {
  const h = new ShareHarness()
  h.call('alterShareGroupOffsets', { groupId, topics: [{ topicName: 'orders', partitions: [{ partitionIndex: 0, startOffset: 7 }] }] })
  h.complete()
  h.setTopic('orders', topic('orders', 5))
  h.join('a')
  assert.deepEqual(startOffsets(h), { 4: 0 })
})

const consumerJoin = {
  groupId,
  memberId: 'c',
  memberEpoch: 0,
  rebalanceTimeoutMs: 1,
  subscribedTopicNames: ['orders'],
  topicPartitions: [],
}
const commit = {
  groupId,
  generationIdOrMemberEpoch: -1,
  topics: [{ name: 'orders', topicId: topicId('orders'), partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata: '' }] }],
}

test('no other type takes the id of a share group, even an empty one', () => {
  const h = withMember()
  h.heartbeat('a', -1)
  const written = h.log.length
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const joined = h.call('joinGroup', { groupId, memberId: '', sessionTimeoutMs: 10_000, protocolType: 'consumer', protocols })
  assert.equal(joined.response.errorCode, ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  assert.equal(h.call('consumerGroupHeartbeat', consumerJoin).response.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  assert.equal(h.call('offsetCommit', commit).response.topics[0]?.partitions[0]?.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  assert.equal(h.call('offsetDelete', { groupId, topics: [] }).response.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
  assert.equal(h.log.length, written)
})

test('a share group takes no id of another type, and a log with both types loads as the later one', () => {
  for (const create of [
    (h: ShareHarness) => h.call('consumerGroupHeartbeat', consumerJoin),
    (h: ShareHarness) => h.call('offsetCommit', commit),
  ]) {
    const other = new ShareHarness()
    create(other)
    assert.equal(other.join('a').errorMessage, `Group ${groupId} is not a share group.`)
    assert.equal(other.call('alterShareGroupOffsets', { groupId, topics: [] }).response.errorCode, ErrorCode.GROUP_ID_NOT_FOUND)
    const both = withMember()
    both.log.push(...other.log)
    both.failOver()
    assert.deepEqual(both.call('listGroups', {}).response, other.call('listGroups', {}).response)
  }
})
