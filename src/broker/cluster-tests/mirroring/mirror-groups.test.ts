// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyReset, planReset } from '../../../admin/groups/reset-offsets.ts'
import { running, topology } from '../../../coordinators/groups/streams/fixture.test.ts'
import { writeAssignment, writeSubscription } from '../../../protocol/consumer-protocol.ts'
import { mirrorOf, type MirrorOperation } from '../../../metadata/mirrors.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode, errorName } from '../../../protocol/errors.ts'
import type { alterMirrorRequest } from '../../../protocol/messages/mirrors.ts'
import { mirroredOffsetsField, truncatedTopicsField } from '../../../protocol/mirrored-offsets.ts'
import type { Draft, Tagged } from '../../../protocol/schema.ts'
import { ask, batchOf, createTopic, produceRaw, requestMs } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'

/** Several rounds of every job, and less than a session. */
const syncMs = 7_000
const properties = {
  'offsets.retention.check.interval.ms': '10000',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
}
/** Each type has one group, which is named after it. */
const types = ['classic', 'consumer', 'share', 'streams'] as const
type GroupType = (typeof types)[number]

async function alter(world: ClusterWorld, operation: MirrorOperation, fields: Partial<Draft<typeof alterMirrorRequest>> = {}) {
  const response = await ask(world, 1, apis.alterMirror, { operation, link: 'link', topics: [], ...fields })
  for (const it of [response, ...response.topics]) assert.equal(it.errorCode, ErrorCode.NONE, it.errorMessage ?? '')
  await world.clock.advance(500)
}

function link(world: ClusterWorld, source: ClusterWorld, groups = ['.*']) {
  const address = { bootstrapServers: bootstrapServersOf(source), credentials: '', sourceClusterId: source.clusterId }
  const selection = { topics: ['t'], excludedTopics: [], groups, syncsAcls: false, keepsDeletedRecords: false }
  return alter(world, 'create', { settings: { name: 'link', ...address, ...selection, bytesPerSecond: 0, state: 'active' } })
}

async function write(world: ClusterWorld, ...values: string[]) {
  assert.equal((await produceRaw(world, 1, { topic: 't', partition: 0 }, batchOf(...values))).errorCode, ErrorCode.NONE)
}

/** West mirrors topic t. */
async function mirrored(values = ['a', 'b', 'c']) {
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  for (const world of [east, west]) await ask(world, 1, apis.findCoordinator, { coordinatorKeys: ['any'] })
  await createTopic(east, 't', 1)
  if (values.length > 0) await write(east, ...values)
  await link(west, east)
  await west.clock.advance(syncMs)
  return { east, west }
}

async function commit(world: ClusterWorld, groupId: string, committedOffset: number, committedLeaderEpoch = -1, memberEpoch = -1) {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedLeaderEpoch, committedMetadata: '' }] }]
  const request = { groupId, memberId: memberEpoch < 0 ? '' : 'm', generationIdOrMemberEpoch: memberEpoch, topics }
  return errorName((await ask(world, 1, apis.offsetCommit, request, 9)).topics[0]?.partitions[0]?.errorCode ?? -1)
}

async function setShareOffset(world: ClusterWorld, startOffset: number, tags: Tagged = {}) {
  const topics = [{ topicName: 't', partitions: [{ partitionIndex: 0, startOffset }] }]
  return errorName((await ask(world, 1, apis.alterShareGroupOffsets, { groupId: 'share', topics, ...tags })).errorCode)
}

async function setOffsets(world: ClusterWorld, offset: number) {
  for (const type of types) assert.equal(await (type === 'share' ? setShareOffset(world, offset) : commit(world, type, offset)), 'NONE')
}

async function offsetOf(world: ClusterWorld, groupId: string) {
  const request = { groups: [{ groupId, topics: null }] }
  if (groupId !== 'share') return (await ask(world, 1, apis.offsetFetch, request, 9)).groups[0]?.topics[0]?.partitions[0]?.committedOffset
  const { groups } = await ask(world, 1, apis.describeShareGroupOffsets, request)
  return groups[0]?.topics.find((it) => it.topicName === 't')?.partitions[0]?.startOffset
}

async function assertOffsets(world: ClusterWorld, offset: number) {
  for (const type of types) assert.equal(await offsetOf(world, type), offset, type)
}

/** As a static member, where the protocol has them. */
async function join(world: ClusterWorld, type: GroupType, topic: string, memberId: string) {
  const member = { groupId: type, memberId, memberEpoch: 0, instanceId: 'i', rebalanceTimeoutMs: 60_000, subscribedTopicNames: [topic] }
  if (type === 'consumer') return ask(world, 1, apis.consumerGroupHeartbeat, { ...member, topicPartitions: [] })
  if (type === 'share') return ask(world, 1, apis.shareGroupHeartbeat, member)
  if (type === 'streams') {
    const subtopologies = topology.subtopologies.map((it) => ({ ...it, sourceTopics: [topic], stateChangelogTopics: [] }))
    const own = { instanceId: null, endpointInformationEpoch: 0, ...running([]), topology: { epoch: 0, subtopologies } }
    return ask(world, 1, apis.streamsGroupHeartbeat, { ...member, ...own })
  }
  const classic = { ...member, groupInstanceId: memberId, protocolType: 'consumer', sessionTimeoutMs: 45_000 }
  const protocols = [{ name: 'range', metadata: writeSubscription(0, { topics: [topic] }) }]
  const joined = await ask(world, 1, apis.joinGroup, { ...classic, memberId: '', protocols })
  const assignment = writeAssignment(0, { assignedPartitions: [{ topic, partitions: [0] }] })
  return ask(world, 1, apis.syncGroup, { ...classic, ...joined, assignments: [{ memberId: joined.memberId, assignment }] })
}

async function joinAll(world: ClusterWorld, topic = 't', memberId = 'm') {
  for (const type of types) assert.equal(errorName((await join(world, type, topic, memberId)).errorCode), 'NONE', type)
}

async function problemsAfterSync(world: ClusterWorld) {
  await world.clock.advance(syncMs)
  const { links } = await ask(world, 1, apis.describeMirrors, { topics: null })
  return links[0]?.coordinator?.problems.map((it) => `${it.group} ${it.problem}`).sort()
}

function unverifiedGroups(world: ClusterWorld) {
  return world.lines.flatMap((it) => /mirror-group-unverified: Group "(.*?)"/.exec(it)?.[1] ?? []).sort()
}

/** One connection of a consumer that sends no leader epochs. Fetch version 11 is that of kafkajs. */
function consumerOf(world: ClusterWorld, version: number, clientId?: string) {
  const peer = world.peer(1, clientId)
  const options = { timeoutMs: requestMs }
  return {
    async fetch(fetchOffset: number) {
      const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000 }] }]
      const { responses } = await world.run(peer.request(apis.fetch, version, { maxWaitMs: 0, minBytes: 0, topics }, options))
      return responses.length === 0 ? 'empty' : errorName(responses[0]?.partitions[0]?.errorCode ?? -1)
    },
    async latest() {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
      return (await world.run(peer.request(apis.listOffsets, 2, { replicaId: -1, topics }, options))).topics[0]?.partitions[0]?.offset
    },
  }
}

test('every type of group is copied until the switch, also beside members that read other topics', async () => {
  const { east, west } = await mirrored()
  await createTopic(west, 'local', 1)
  await joinAll(west, 'local')
  await setOffsets(east, 50)
  assert.deepEqual(await problemsAfterSync(west), [])
  await assertOffsets(west, 3)
  const late = mirroredOffsetsField.write({ versions: [mirrorOf(west.image(), 't')?.version ?? -1] })
  await setOffsets(east, 1)
  await alter(west, 'promote')
  await west.until(() => mirrorOf(west.image(), 't')?.state === 'stopped', syncMs)
  await assertOffsets(west, 1)
  assert.equal(await setShareOffset(west, 2, late), 'INVALID_UPDATE_VERSION')
})

test('a group whose local members read the mirror keeps its offsets, and is a problem of the link', async () => {
  const { east, west } = await mirrored()
  await setOffsets(west, 1)
  await joinAll(west)
  await setOffsets(east, 3)
  assert.deepEqual(
    await problemsAfterSync(west),
    types.map((it) => `${it} group-skipped`),
  )
  await assertOffsets(west, 1)
  const removal = { groupId: 'consumer', members: [], ...truncatedTopicsField.write({ topics: ['t'] }) }
  assert.equal((await ask(west, 1, apis.leaveGroup, removal)).errorCode, ErrorCode.INVALID_UPDATE_VERSION)
})

test('a group whose id has another type on the destination is a problem of the link', async () => {
  const { east, west } = await mirrored()
  await commit(west, 'share', 1)
  await setShareOffset(east, 2)
  assert.deepEqual(await problemsAfterSync(west), ['share group-skipped'])
})

test('a partition that members read without a commit starts at its first record', async () => {
  const { east, west } = await mirrored()
  await joinAll(east)
  assert.deepEqual(await problemsAfterSync(west), [])
  await assertOffsets(west, 0)
})

test('a later local offset does not stand for a member that has not committed', async () => {
  const { east, west } = await mirrored()
  await setOffsets(west, 2)
  await joinAll(east)
  assert.deepEqual(await problemsAfterSync(west), [])
  await assertOffsets(west, 0)
})

for (const [name, operation, hasMoved, expected] of [
  ['a group that is newer than the last copy starts at the first record', 'failover', true, 0],
  ['a group that is created after a failover has no offsets, and is logged', 'failover', false, -1],
  ['an unknown group has no offsets after a promotion', 'promote', true, -1],
] as const) {
  test(name, async () => {
    const { west } = await mirrored()
    await alter(west, operation)
    await west.until(() => mirrorOf(west.image(), 't')?.state === 'stopped', syncMs)
    if (hasMoved) {
      const member = { memberId: 'm', memberEpoch: 5, generationId: 5, endpointInformationEpoch: 0 }
      await ask(west, 1, apis.heartbeat, { ...member, groupId: 'classic' })
      await ask(west, 1, apis.consumerGroupHeartbeat, { ...member, groupId: 'consumer' })
      await ask(west, 1, apis.shareGroupHeartbeat, { ...member, groupId: 'share' })
      await ask(west, 1, apis.streamsGroupHeartbeat, { ...member, groupId: 'streams' })
    }
    await joinAll(west)
    await west.clock.advance(syncMs)
    const groups = ['classic', 'consumer', 'streams'].map((groupId) => ({ groupId, topics: [{ name: 't', partitionIndexes: [0] }] }))
    for (const it of (await ask(west, 1, apis.offsetFetch, { groups }, 9)).groups)
      assert.equal(it.topics[0]?.partitions[0]?.committedOffset, expected, it.groupId)
    assert.equal(await offsetOf(west, 'share'), expected)
    assert.deepEqual(unverifiedGroups(west), hasMoved ? [] : types)
  })
}

const movedMember = { groupId: 'classic', memberId: 'old', generationId: 5, protocolType: 'consumer', protocolName: 'range' }
const arrive = (world: ClusterWorld) => ask(world, 1, apis.heartbeat, movedMember)

/** The offset in topic t that group `classic` gets if it subscribes to `topic` after a failover and `prepare`. */
async function offsetAfter(prepare: (west: ClusterWorld) => Promise<unknown>, topic = 't') {
  const { west } = await mirrored()
  await alter(west, 'failover')
  await prepare(west)
  await join(west, 'classic', topic, 'm')
  const groups = [{ groupId: 'classic', topics: [{ name: 't', partitionIndexes: [0] }] }]
  return (await ask(west, 1, apis.offsetFetch, { groups }, 9)).groups[0]?.topics[0]?.partitions[0]?.committedOffset
}

test('a member that moves during a rebalance starts at the first record', async () => {
  assert.equal(await offsetAfter((west) => ask(west, 1, apis.syncGroup, { ...movedMember, assignments: [] })), 0)
})

test('a moved group has no offsets in a topic that it does not read', async () => {
  assert.equal(await offsetAfter(arrive, 'other'), -1)
})

test('a deleted group does not count as moved, even if a former member returns', async () => {
  const offset = await offsetAfter(async (west) => {
    await arrive(west)
    await commit(west, 'classic', 1)
    await ask(west, 1, apis.deleteGroups, { groupsNames: ['classic'] })
    await arrive(west)
  })
  assert.equal(offset, -1)
})

test('a local member that outlives its expired group does not count as moved', async () => {
  const offset = await offsetAfter(async (west) => {
    await join(west, 'classic', 't', 'old')
    await west.clock.advance(60_000)
    await arrive(west)
  })
  assert.equal(offset, -1)
})

test('a member from another site is asked to rejoin, but only by a cluster that has had a link', async () => {
  const { east, west } = await mirrored()
  const member = { groupId: 'g', memberId: 'm', memberEpoch: 5, endpointInformationEpoch: 0 }
  const assertErrors = async (world: ClusterWorld, error: string) => {
    assert.equal(errorName((await ask(world, 1, apis.consumerGroupHeartbeat, member)).errorCode), error)
    assert.equal(errorName((await ask(world, 1, apis.shareGroupHeartbeat, member)).errorCode), error)
    assert.equal(errorName((await ask(world, 1, apis.streamsGroupHeartbeat, member)).errorCode), error)
    assert.equal(await commit(world, 'g', 1, -1, 5), error)
  }
  await assertErrors(east, 'GROUP_ID_NOT_FOUND')
  await assertErrors(west, 'UNKNOWN_MEMBER_ID')
  await commit(east, 'g', 1)
  await west.clock.advance(syncMs)
  await alter(west, 'failover')
  await alter(west, 'delete')
  await assertErrors(west, 'UNKNOWN_MEMBER_ID')
})

test('the initial rebalance delay is shortened once for a group that has moved', async () => {
  const { east, west } = await mirrored()
  await commit(east, 'classic', 1)
  await west.clock.advance(syncMs)
  await alter(west, 'failover')
  for (const expectedSeconds of [0, 3]) {
    const startedAt = west.clock.mono()
    await join(west, 'classic', 't', 'm')
    assert.equal(Math.floor((west.clock.mono() - startedAt) / 1_000), expectedSeconds)
    await ask(west, 1, apis.leaveGroup, { groupId: 'classic', members: [{ memberId: '', groupInstanceId: 'm' }] })
  }
})

test('a failback rewinds groups that it does not copy, and their stale members do not delay a return', async () => {
  const { east, west } = await mirrored()
  await alter(west, 'failover')
  await write(east, 'd', 'e')
  await setOffsets(east, 5)
  await joinAll(east)
  await link(east, west, [])
  await alter(east, 'fence', { link: '', fencedBy: 'failback', topics: [{ name: 't' }] })
  const source = { topicId: west.image().topics.byName('t')?.id ?? '', truncateTo: [3] }
  await alter(east, 'truncate', { topics: [{ name: 't', version: mirrorOf(east.image(), 't')?.version ?? -1, source }] })
  await east.until(() => mirrorOf(east.image(), 't')?.state === 'mirroring', syncMs)
  await assertOffsets(east, 3)
  assert.deepEqual(
    (await ask(east, 1, apis.listGroups, {})).groups.map((it) => it.groupState),
    types.map(() => 'Empty'),
  )
  await joinAll(east, 't', 'returned')
})

test('a group whose copied offset the source has purged resets to the first remaining record', async () => {
  const { east, west } = await mirrored()
  await commit(east, 'g', 1)
  await ask(east, 1, apis.deleteRecords, { topics: [{ name: 't', partitions: [{ partitionIndex: 0, offset: 2 }] }], timeoutMs: 1_000 })
  await west.clock.advance(syncMs)
  await alter(west, 'failover')
  assert.equal(await offsetOf(west, 'g'), 1)
  const consumer = consumerOf(west, 10)
  assert.deepEqual([await consumer.fetch(1), await consumer.latest()], ['OFFSET_OUT_OF_RANGE', 2])
})

test('a group that always commits epoch 0 advances after an hour, and a restart does not rewind it', async (t) => {
  const { west } = await mirrored()
  await alter(west, 'failover')
  await write(west, 'x', 'y', 'z')
  const stored = (offset: number) => commit(west, 'g', offset, 0).then(() => offsetOf(west, 'g'))
  assert.equal(await stored(5), 3)
  const wall = west.clock.wall.bind(west.clock)
  const later = t.mock.method(west.clock, 'wall', () => wall() + 3_600_000)
  assert.equal(await stored(5), 5)
  later.mock.restore()
  west.kill(1)
  await west.startAll()
  await west.clock.advance(syncMs)
  assert.equal(await stored(6), 6)
})

test('a commit that may have skipped records is logged, and a reset to the switch never raises an offset', async () => {
  const { west } = await mirrored()
  const reset = async (group: string, ...names: string[]) => {
    const topics = names.map((topic) => ({ topic }))
    const plan = await west.run(planReset(west.admin(), group, { type: 'switch' }, topics))
    await west.run(applyReset(west.admin(), plan))
    assert.equal(await offsetOf(west, group), plan.changes[0]?.newOffset)
    return plan.changes.map((it) => it.newOffset)
  }
  await assert.rejects(reset('early', 't'), /None of the partitions was switched/)
  await alter(west, 'failover')
  await write(west, 'x', 'y', 'z')
  await createTopic(west, 'local', 1)
  await ask(west, 1, apis.createPartitions, { topics: [{ name: 't', count: 2, assignments: null }], timeoutMs: 1_000, validateOnly: false })
  await west.until(() => west.partition('t', 1) !== undefined, syncMs)
  await commit(west, 'ahead', 5)
  await commit(west, 'behind', 1)
  await setShareOffset(west, 6)
  assert.deepEqual([await reset('ahead'), await reset('behind'), await reset('share')], [[3], [1], [3]])
  assert.deepEqual(await reset('new', 't', 'local'), [0, 0])
  await commit(west, 'ahead', 6)
  await alter(west, 'delete')
  await commit(west, 'later', 6)
  assert.deepEqual(unverifiedGroups(west), ['ahead'])
  assert.deepEqual(await reset('later'), [3])
})

for (const copied of [['a', 'b', 'c'], []]) {
  test(`a position beyond ${copied.length} copied records returns to the switch offset`, async (t) => {
    const { west } = await mirrored(copied)
    await alter(west, 'failover')
    await write(west, 'v', 'w', 'x', 'y', 'z')
    const switchOffset = copied.length
    const stored = async (group: string, offset: number, epoch: number) => {
      assert.equal(await commit(west, group, offset, epoch), 'NONE')
      return offsetOf(west, group)
    }
    assert.equal(await stored('old epoch', 5, 0), switchOffset)
    assert.equal(await stored('old epoch', 0, 0), 0)
    assert.equal(await stored('new epoch', 5, mirrorOf(west.image(), 't')?.promotionEpoch ?? -1), 5)
    assert.equal(await stored('no epoch', 50, -1), switchOffset)
    assert.equal(await stored('no epoch', 5, -1), 5)
    assert.equal(await stored('no epoch', 50, -1), 50)

    const consumer = consumerOf(west, 10)
    const end = await consumer.latest()
    assert.equal(await consumer.fetch(50), 'OFFSET_OUT_OF_RANGE')
    assert.equal(await consumerOf(west, 10).latest(), end)
    assert.deepEqual([await consumer.latest(), await consumer.latest()], [switchOffset, end])

    const [ahead, behind] = [consumerOf(west, 11), consumerOf(west, 11)]
    assert.deepEqual([await ahead.fetch(5), await ahead.fetch(5)], ['NOT_LEADER_OR_FOLLOWER', 'NONE'])
    assert.deepEqual([await behind.fetch(switchOffset), await behind.fetch(5)], ['NONE', 'NONE'])

    const nextDay = west.clock.wall() + 86_400_000
    t.mock.method(west.clock, 'wall', () => nextDay)
    const late = consumerOf(west, 11)
    assert.deepEqual([await late.fetch(50), await late.latest()], ['OFFSET_OUT_OF_RANGE', end])
  })
}

/** Makes a consumer with the default client id the only member of group `classic`, with partition t-0. Returns its commit function. */
async function joinAsOwner(world: ClusterWorld) {
  await join(world, 'classic', 't', 'm')
  const memberId = (await ask(world, 1, apis.describeGroups, { groups: ['classic'] })).groups[0]?.members[0]?.memberId ?? ''
  return (committedOffset: number, committedLeaderEpoch: number) => {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedLeaderEpoch, committedMetadata: '' }] }]
    return ask(world, 1, apis.offsetCommit, { groupId: 'classic', memberId, generationIdOrMemberEpoch: 1, topics }, 9)
  }
}

test('after a promotion, no consumer keeps a position of the old site above the switch offset', async () => {
  const { west } = await mirrored()
  await alter(west, 'promote')
  await west.until(() => mirrorOf(west.image(), 't')?.state === 'stopped', syncMs)
  await write(west, 'x', 'y', 'z')
  assert.equal(await commit(west, 'old epoch', 5, 0), 'NONE')
  assert.equal(await offsetOf(west, 'old epoch'), 3)
  assert.equal(await consumerOf(west, 11).fetch(5), 'NOT_LEADER_OR_FOLLOWER')
  const commitAsMember = await joinAsOwner(west)
  await commitAsMember(5, 0)
  assert.equal(await offsetOf(west, 'classic'), 3)
  await commitAsMember(5, -1)
  assert.equal(await offsetOf(west, 'classic'), 5)
})

test('after a failover, a kafkajs member of the new site rejoins only if it is ambiguous and has committed', async () => {
  const { west } = await mirrored()
  await alter(west, 'failover')
  await write(west, 'x', 'y', 'z')
  const commitAsMember = await joinAsOwner(west)
  const member = consumerOf(west, 11)
  assert.deepEqual([await member.fetch(5), await member.fetch(5)], ['empty', 'NONE'])
  assert.equal(await consumerOf(west, 11, 'another client').fetch(5), 'NOT_LEADER_OR_FOLLOWER')
  assert.equal(await consumerOf(west, 11).fetch(5), 'empty')
  await commitAsMember(5, -1)
  assert.equal(await consumerOf(west, 11).fetch(5), 'NOT_LEADER_OR_FOLLOWER')
})
