import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../../protocol/errors.ts'
import { topicId } from '../consumer/fixture.test.ts'
import { withOutcome } from './admin.ts'
import { groupId, ShareHarness } from './fixture.test.ts'

const orders = topicId('orders')
const unavailable = ErrorCode.COORDINATOR_NOT_AVAILABLE
const failures = new Map([[orders, new Map([[0, unavailable]])]])

function emptyGroup(): ShareHarness {
  const h = new ShareHarness()
  h.join('a', ['orders', 'clicks'])
  h.complete()
  h.heartbeat('a', -1)
  return h
}

function alter(h: ShareHarness, ...offsets: readonly (readonly [number, number])[]) {
  const partitions = offsets.map(([partitionIndex, startOffset]) => ({ partitionIndex, startOffset }))
  return h.call('alterShareGroupOffsets', { groupId, topics: [{ topicName: 'orders', partitions }] })
}

const deleteOffsets = (h: ShareHarness, ...names: string[]) =>
  h.call('deleteShareGroupOffsets', { groupId, topics: names.map((topicName) => ({ topicName })) })
const deleteGroup = (h: ShareHarness) => h.call('deleteGroups', { groupsNames: [groupId] })

test('AlterShareGroupOffsets creates the group, and a member does not initialize its partitions again', () => {
  const h = new ShareHarness()
  const { responses } = alter(h, [0, 7], [4, 0], [-1, 0], [1, -2]).response
  const unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  assert.deepEqual(
    responses[0]?.partitions.map((it) => it.errorCode),
    [0, unknown, unknown, ErrorCode.INVALID_REQUEST],
  )
  const [change] = h.changes
  assert.ok(change?.kind === 'initialize')
  assert.deepEqual(change.startOffsets.get(orders), new Map([[0, 7]]))
  h.complete()
  h.join('a')
  assert.deepEqual(h.changes[0]?.topics.get(orders)?.partitions, new Set([1, 2, 3]))
})

test('a failed AlterShareGroupOffsets reports the error, and does not cause a reset of the partition', () => {
  const h = emptyGroup()
  const reply = alter(h, [0, 7], [1, 7])
  const completed = withOutcome(reply, { groupId, failures, errorCode: h.complete(failures) })
  assert.ok(completed.api === 'alterShareGroupOffsets')
  assert.deepEqual(
    completed.response.responses[0]?.partitions.map((it) => it.errorCode),
    [unavailable, 0],
  )
  h.join('a')
  assert.deepEqual(h.changes, [])
})

test('offsets and groups change only while the group is empty and no other change is running', () => {
  const h = emptyGroup()
  const errors = () => [
    alter(h, [0, 0]).response.errorCode,
    deleteOffsets(h, 'orders').response.errorCode,
    deleteGroup(h).response.results[0]?.errorCode,
  ]
  alter(h, [0, 0])
  assert.deepEqual(new Set(errors()), new Set([ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]))
  h.join('a')
  assert.deepEqual(new Set(errors()), new Set([ErrorCode.NON_EMPTY_GROUP]))
})

test('DeleteShareGroupOffsets can be repeated after a failure', () => {
  const h = emptyGroup()
  const reply = deleteOffsets(h, 'orders', 'clicks', 'missing')
  const completed = withOutcome(reply, { groupId, failures, errorCode: h.complete(failures) })
  assert.ok(completed.api === 'deleteShareGroupOffsets')
  assert.deepEqual(
    completed.response.responses.map((it) => it.errorCode),
    [unavailable, 0, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION],
  )
  assert.deepEqual(h.call('describeShareGroupOffsets', { groups: [{ groupId, topics: null }] }).response.groups[0]?.topics, [])
  assert.equal(deleteOffsets(h, 'orders', 'clicks').response.responses[1]?.errorMessage, 'There is no offset information to delete.')
  h.complete()
  assert.equal(h.group?.statePartitions.deleting.size, 0)
})

test('DeleteGroups removes the group only after all of its state', () => {
  const h = emptyGroup()
  const reply = deleteGroup(h)
  assert.deepEqual(withOutcome(reply, { groupId, failures, errorCode: h.complete(failures) }).response, {
    results: [{ groupId, errorCode: unavailable }],
  })
  h.failOver()
  assert.deepEqual([...(deleteGroup(h).stateChanges?.[0]?.topics.keys() ?? [])], [orders])
  assert.equal(h.complete(), ErrorCode.NONE)
  h.compact()
  assert.deepEqual([h.group, h.log.filter((it) => it.value !== null)], [undefined, []])
})

test('a member that joins during DeleteGroups keeps the group, and its state is initialized after the deletion', () => {
  const h = emptyGroup()
  deleteGroup(h)
  h.join('b')
  assert.equal(h.complete(), ErrorCode.NON_EMPTY_GROUP)
  assert.equal(h.changes.length, 0)
  h.heartbeat('b')
  assert.equal(h.changes[0]?.kind, 'initialize')
})
