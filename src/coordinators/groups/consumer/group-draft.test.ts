import { describe, test } from 'node:test'
import { ResultBuilder } from '../result-builder.ts'
import { type ConsumerMember, newMember } from './consumer-member.ts'
import { ConsumerHarness, groupId, owned, persistedState, topicId } from './fixture.test.ts'
import { GroupDraft } from './group-draft.ts'
import { replaceMember } from './membership.ts'

import assert from 'node:assert/strict'

const orders = topicId('orders')

function twoMembers(): ConsumerHarness {
  const harness = new ConsumerHarness()
  harness.join('a', { instanceId: 'one', serverAssignor: 'range' })
  harness.join('b', { subscribedTopicRegex: 'c.*' })
  harness.heartbeat({ memberEpoch: 2, topicPartitions: owned({ orders: [0, 1] }) })
  return harness
}

function draftOf(base: ConsumerHarness): GroupDraft {
  return new GroupDraft(base.state, new ResultBuilder(base.now), base.group())
}

function having(member: ConsumerMember, partitions: readonly number[]): ConsumerMember {
  return { ...member, assigned: new Map([[orders, new Map(partitions.map((partition) => [partition, 3]))]]) }
}

describe('GroupDraft', () => {
  test('mirrors the group and writes nothing until it is changed', () => {
    const base = twoMembers()
    const draft = draftOf(base)
    const group = base.group()
    assert.equal(draft.member('a'), group.members.get('a'))
    assert.equal(draft.staticMember('one')?.memberId, 'a')
    assert.equal(draft.subscribersByName(), group.subscribersByName)
    assert.equal(draft.owner(orders, 0), 'a')
    assert.equal(draft.memberCount, 2)
    assert.deepEqual(draft.result.records, [])
  })

  test('frees the partitions of a removed member and drops its metadata', () => {
    const draft = draftOf(twoMembers())
    draft.removeMember('a')
    assert.equal(draft.owner(orders, 0), null)
    assert.equal(draft.member('a'), undefined)
    assert.equal(draft.staticMember('one'), undefined)
    assert.equal(draft.target('a').size, 0)
    assert.equal(draft.hasTarget('a'), false)
    assert.deepEqual([...draft.subscribersByName()], [['orders', 1]])
    assert.deepEqual([...draft.membersByAssignor()], [])
    assert.deepEqual(
      [...draft.members()].map(({ memberId }) => memberId),
      ['b'],
    )
  })

  test("tracks partition ownership when a member's assignment changes", () => {
    const base = twoMembers()
    const draft = draftOf(base)
    const a = draft.member('a')
    assert.ok(a !== undefined)
    draft.putCurrentAssignment(having(a, [1]))
    assert.equal(draft.owner(orders, 0), null)
    assert.equal(draft.owner(orders, 1), 'a')
    draft.putCurrentAssignment(having(a, [0]))
    assert.equal(draft.owner(orders, 0), 'a')
    assert.equal(draft.owner(orders, 1), null)
  })

  test('moves an instance id to the replacing member', () => {
    const draft = draftOf(twoMembers())
    const a = draft.member('a')
    assert.ok(a !== undefined)
    const c = replaceMember(draft, a, 'c')
    assert.equal(draft.staticMember('one'), c)
    assert.equal(draft.owner(orders, 0), 'c')
    assert.equal(draft.memberCount, 2)
    assert.equal(draft.target('c').get(orders)?.length, 2)
  })

  test('counts members of the classic protocol', () => {
    const draft = draftOf(twoMembers())
    const classicMemberMetadata = { sessionTimeoutMs: 1, supportedProtocols: [{ name: 'range', metadata: Buffer.alloc(0) }] }
    draft.putMember({ ...newMember('c'), classicMemberMetadata })
    assert.equal(draft.classicMemberCount, 1)
    assert.deepEqual([...draft.classicMembersByProtocol()], [['range', 1]])
    draft.putMember(newMember('c'))
    assert.equal(draft.classicMemberCount, 0)
    assert.equal(draft.memberCount, 3)
  })

  test('equals the group after its records are replayed', () => {
    const base = twoMembers()
    const draft = draftOf(base)
    const a = draft.member('a')
    assert.ok(a !== undefined)
    replaceMember(draft, a, 'c')
    draft.removeMember('b')
    draft.removeRegex('c.*')
    draft.putMember({ ...newMember('d'), subscribedTopicNames: ['clicks'] })
    draft.setEpoch(9, 77)
    draft.putTarget('d', new Map([[topicId('clicks'), [0]]]))
    draft.setAssignmentEpoch(9, 5)
    base.result((result) => result.write(...draft.result.records))
    const group = base.state.groups.get(groupId)
    assert.ok(group?.type === 'consumer')
    assert.deepEqual([...group.members.values()], [...draft.members()])
    assert.deepEqual([group.groupEpoch, group.metadataHash, group.assignmentEpoch, group.assignmentTimestamp], [9, 77, 9, 5])
    assert.deepEqual(new Map(group.subscribersByName), new Map(draft.subscribersByName()))
    assert.equal(group.regexes.size, 0)
    assert.deepEqual(persistedState(base.replayed()), persistedState(base.state))
  })
})
