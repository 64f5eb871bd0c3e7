// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Millis, NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ask, createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { partitionOfKey } from '../../protocol/partition-of-key.ts'

const groupId = 'g'
const offsetsPartitions = 3
/** A simulated kill resets every connection, so a last survivor would count as isolated. */
const survivorServes = { 'odradek.isolation.detection.enable': 'false' }

async function cluster(seed: number, properties: Readonly<Record<string, string>> = {}): Promise<ClusterWorld> {
  const world = new ClusterWorld(3, seed, {
    'offsets.topic.num.partitions': String(offsetsPartitions),
    'group.initial.rebalance.delay.ms': '0',
    ...properties,
  })
  await world.startAll()
  await createTopic(world, 't', 3)
  await untilCoordinated(world)
  return world
}

/** Retries FindCoordinator until it succeeds, as clients do. */
async function coordinator(world: ClusterWorld, by: NodeId = 1): Promise<NodeId> {
  for (let tries = 0; tries < 100; tries += 1) {
    const response = await ask(world, by, apis.findCoordinator, { keyType: 0, coordinatorKeys: [groupId] })
    const found = response.coordinators[0]
    if (found?.errorCode === ErrorCode.NONE) return found.nodeId
    assert.equal(found?.errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
    await world.clock.advance(50)
  }
  return assert.fail(`no coordinator: ${world.describe()}`)
}

async function untilCoordinated(world: ClusterWorld): Promise<void> {
  await coordinator(world)
  await world.until(() => (world.partition(OFFSETS_TOPIC, partitionOfKey(groupId, offsetsPartitions))?.isr.length ?? 0) === 3, 5_000)
}

async function commit(world: ClusterWorld, node: NodeId, offset: number): Promise<number> {
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: offset, committedMetadata: `m${offset}` }] }]
  const response = await ask(world, node, apis.offsetCommit, { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics }, 9)
  return response.topics[0]?.partitions[0]?.errorCode ?? assert.fail('no partition in the response')
}

/** The committed offset, or the error code. */
async function committed(world: ClusterWorld, node: NodeId): Promise<number | { readonly error: number }> {
  const groups = [{ groupId, topics: [{ name: 't', partitionIndexes: [0] }] }]
  const response = await ask(world, node, apis.offsetFetch, { groups, requireStable: true }, 9)
  const group = response.groups[0] ?? assert.fail('no group in the response')
  if (group.errorCode !== ErrorCode.NONE) return { error: group.errorCode }
  const partition = group.topics[0]?.partitions[0] ?? assert.fail('no partition in the response')
  return partition.errorCode === ErrorCode.NONE ? partition.committedOffset : { error: partition.errorCode }
}

const join = (memberId: string) => ({
  groupId,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 10_000,
  memberId,
  protocolType: 'consumer',
  protocols: [{ name: 'range', metadata: Buffer.alloc(6) }],
})

/** Joins and syncs as the only member. Returns the fields of a heartbeat request. */
async function joinAlone(world: ClusterWorld, node: NodeId) {
  const first = await ask(world, node, apis.joinGroup, join(''))
  assert.equal(first.errorCode, ErrorCode.MEMBER_ID_REQUIRED)
  const joined = await ask(world, node, apis.joinGroup, join(first.memberId))
  assert.equal(joined.errorCode, ErrorCode.NONE)
  const { memberId, generationId } = joined
  const assignments = [{ memberId, assignment: Buffer.from('all of it') }]
  const synced = await ask(world, node, apis.syncGroup, {
    groupId,
    generationId,
    memberId,
    protocolType: 'consumer',
    protocolName: 'range',
    assignments,
  })
  assert.equal(synced.errorCode, ErrorCode.NONE)
  return { groupId, generationId, memberId }
}

const others = (world: ClusterWorld, node: NodeId): NodeId[] => [...world.nodes.keys()].filter((id) => id !== node)

test('the first FindCoordinator creates the offsets topic, and only the coordinator serves the group', async () => {
  const world = await cluster(1)
  const topic = world.image().topics.byName(OFFSETS_TOPIC)
  assert.equal(topic?.partitions.length, offsetsPartitions)
  assert.equal(world.image().configs.ofTopic(OFFSETS_TOPIC).get('cleanup.policy'), 'compact')
  const node = await coordinator(world)
  assert.equal(node, world.leaderOf(OFFSETS_TOPIC, partitionOfKey(groupId, offsetsPartitions)))
  assert.equal(await committed(world, node), -1)
  assert.equal(await commit(world, node, 7), ErrorCode.NONE)
  assert.equal(await committed(world, node), 7)
  for (const other of others(world, node)) {
    assert.equal(await commit(world, other, 8), ErrorCode.NOT_COORDINATOR)
    assert.deepEqual(await committed(world, other), { error: ErrorCode.NOT_COORDINATOR })
  }
})

for (const power of [false, true]) {
  test(`when the coordinator ${power ? 'loses power' : 'is killed'}, another takes over, and no broker ever reports missing offsets`, async () => {
    const world = await cluster(power ? 2 : 3)
    const before = await coordinator(world)
    const member = await joinAlone(world, before)
    for (let offset = 1; offset <= 20; offset += 1) assert.equal(await commitAsMember(world, before, member, offset), ErrorCode.NONE)
    const killedAt = world.clock.mono()
    world.kill(before, power)
    let unavailableMs: Millis = -1
    for (let tries = 0; tries < 200 && unavailableMs < 0; tries += 1) {
      for (const node of others(world, before)) {
        const seen = await committed(world, node)
        if (typeof seen === 'number') {
          assert.equal(seen, 20)
          unavailableMs = world.clock.mono() - killedAt
        }
      }
      await world.clock.advance(10)
    }
    assert.ok(unavailableMs >= 0 && unavailableMs < 1_500, `offsets were unavailable for ${unavailableMs} ms`)
    const [survivor = before] = others(world, before)
    const after = await coordinator(world, survivor)
    const beat = await ask(world, after, apis.heartbeat, member)
    assert.equal(beat.errorCode, ErrorCode.NONE, 'the member and its generation are known to the new coordinator')
    assert.equal(await commitAsMember(world, after, member, 21), ErrorCode.NONE)
    world.start(before)
    await world.until(() => world.partition(OFFSETS_TOPIC, partitionOfKey(groupId, offsetsPartitions))?.isr.length === 3, 10_000)
    assert.equal(await committed(world, await coordinator(world, survivor)), 21)
  })
}

test('a new coordinator loads nothing that it replayed as a follower, even after a restart with no later commit', async () => {
  const loads: string[] = []
  const properties = { 'offsets.topic.num.partitions': '1', 'odradek.coordinator.standby.min.bytes': '1' }
  const world = new ClusterWorld(3, 4, properties, {
    onLine: ({ event, message }) => {
      if (event === 'coordinator-loaded') loads.push(message)
    },
  })
  await world.startAll()
  await createTopic(world, 't', 1)
  const before = await coordinator(world)
  assert.equal(await commit(world, before, 7), ErrorCode.NONE)
  await world.clock.advance(1_000)
  for (const node of others(world, before)) {
    await world.stop(node)
    world.start(node)
    await world.untilAllServe()
    await world.until(() => world.partition(OFFSETS_TOPIC, 0)?.isr.length === 3, 10_000)
  }
  await world.clock.advance(1_000)
  loads.length = 0
  world.kill(before)
  await world.clock.advance(2_000)
  assert.equal(await committed(world, world.leaderOf(OFFSETS_TOPIC, 0)), 7)
  assert.match(loads.join(), /^[^,]*\(0 bytes\)$/)
})

async function commitAsMember(
  world: ClusterWorld,
  node: NodeId,
  member: { readonly memberId: string; readonly generationId: number },
  offset: number,
) {
  const { memberId, generationId } = member
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: offset, committedMetadata: null }] }]
  const response = await ask(world, node, apis.offsetCommit, { groupId, generationIdOrMemberEpoch: generationId, memberId, topics }, 9)
  return response.topics[0]?.partitions[0]?.errorCode
}

test('a stalled coordinator returns no stale offsets after it has been replaced', async () => {
  const world = await cluster(4)
  const before = await coordinator(world)
  assert.equal(await commit(world, before, 1), ErrorCode.NONE)
  const peer = world.peer(before)
  await world.run(peer.connect({ timeoutMs: 1_000 }))
  world.freeze(before)
  let seen: unknown = null
  const groups = [{ groupId, topics: [{ name: 't', partitionIndexes: [0] }] }]
  peer.request(apis.offsetFetch, 9, { groups, requireStable: true }, { timeoutMs: 60_000 }).then(
    (response) => (seen = response.groups[0]?.errorCode),
    () => (seen = 'closed'),
  )
  const partition = partitionOfKey(groupId, offsetsPartitions)
  await world.until(() => ![before, -1].includes(world.leaderOf(OFFSETS_TOPIC, partition)), 10_000)
  const [survivor = before] = others(world, before)
  await world.clock.advance(100)
  const after = await coordinator(world, survivor)
  assert.notEqual(after, before, 'the other brokers know the new coordinator')
  assert.equal(await commit(world, after, 2), ErrorCode.NONE)
  world.thaw(before)
  await world.until(() => seen !== null, 5_000)
  const acceptableOutcomes: readonly unknown[] = [ErrorCode.NOT_COORDINATOR, ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, 'closed']
  assert.ok(acceptableOutcomes.includes(seen), `the old coordinator responded with ${String(seen)}`)
})

test('a controlled shutdown of the coordinator fails pending joins and moves its groups immediately', async () => {
  const world = await cluster(5)
  const before = await coordinator(world)
  await joinAlone(world, before)
  assert.equal(await commit(world, before, 3), ErrorCode.UNKNOWN_MEMBER_ID, 'a non-empty group rejects commits from non-members')
  const second = await ask(world, before, apis.joinGroup, join(''))
  const peer = world.peer(before)
  let parked: number | null = null
  peer.request(apis.joinGroup, apis.joinGroup.versionMax, join(second.memberId), { timeoutMs: 60_000 }).then(
    (response) => (parked = response.errorCode),
    () => (parked = -1),
  )
  await world.clock.advance(50)
  assert.equal(parked, null, 'the first member has not joined again yet')
  const stoppedAt = world.clock.mono()
  const stopping = world.stop(before)
  await world.until(() => parked !== null, 5_000)
  assert.equal(parked, ErrorCode.NOT_COORDINATOR)
  await stopping
  const [survivor = before] = others(world, before)
  assert.notEqual(await coordinator(world, survivor), before)
  assert.ok(world.clock.mono() - stoppedAt < 2_000)
})

test('a commit is not acknowledged while all other nodes are down, and acknowledged commits survive', async () => {
  const world = await cluster(6, survivorServes)
  const node = await coordinator(world)
  assert.equal(await commit(world, node, 5), ErrorCode.NONE)
  for (const other of others(world, node)) world.kill(other)
  assert.equal(await commit(world, node, 6), ErrorCode.COORDINATOR_NOT_AVAILABLE)
  assert.deepEqual(await committed(world, node), { error: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }, 'all clients retry on this error')
  for (const other of others(world, node)) world.start(other)
  await world.untilAllServe()
  let seen = await committed(world, await coordinator(world))
  for (let tries = 0; typeof seen !== 'number' && tries < 100; tries += 1) {
    await world.clock.advance(50)
    seen = await committed(world, await coordinator(world))
  }
  assert.ok(seen === 5 || seen === 6, `${JSON.stringify(seen)} is committed`)
  assert.equal(await commit(world, await coordinator(world), 7), ErrorCode.NONE)
  assert.equal(await committed(world, await coordinator(world)), 7)
})

test('ListGroups fails for as long as no controller is reachable, instead of returning an empty list', async () => {
  const world = await cluster(7, survivorServes)
  const node = await coordinator(world)
  const list = async () => ask(world, node, apis.listGroups, {})
  assert.equal(await commit(world, node, 5), ErrorCode.NONE)
  assert.deepEqual(
    (await list()).groups.map((it) => it.groupId),
    [groupId],
  )
  for (const other of others(world, node)) world.kill(other)
  for (const waitMs of [5_000, 60_000]) {
    await world.clock.advance(waitMs)
    assert.equal((await list()).errorCode, ErrorCode.COORDINATOR_NOT_AVAILABLE)
  }
  for (const other of others(world, node)) world.start(other)
  await world.untilAllServe()
  await world.clock.advance(5_000)
  const lists = await Promise.all([...world.nodes.keys()].map((id) => ask(world, id, apis.listGroups, {})))
  assert.deepEqual(
    lists.map((it) => it.errorCode),
    [0, 0, 0],
    'a former coordinator lists no groups and returns no error',
  )
})

test('odradek.group.disconnect.timeout.ms removes dynamic members of every protocol, unless the broker closed the connection', async () => {
  const world = await cluster(20, {
    'odradek.group.disconnect.timeout.ms': '1000',
    'connections.max.idle.ms': '2000',
  })
  const node = await coordinator(world)
  const ids = Array.from({ length: 30 }, (_, at) => `g${at}`).filter(
    (it) => partitionOfKey(it, offsetsPartitions) === partitionOfKey(groupId, offsetsPartitions),
  )
  const member = { memberId: 'm', memberEpoch: 0, rebalanceTimeoutMs: 10_000, subscribedTopicNames: ['t'], topicPartitions: [] }
  const subtopology = { subtopologyId: '0', sourceTopics: ['t'], sourceTopicRegex: [], stateChangelogTopics: [], repartitionSinkTopics: [] }
  const topology = { epoch: 0, subtopologies: [{ ...subtopology, repartitionSourceTopics: [], copartitionGroups: [] }] }
  const streams = { ...member, topology, endpointInformationEpoch: 0, processId: 'p', activeTasks: [], standbyTasks: [], warmupTasks: [] }
  const kept: string[] = []
  const group = (isKept: boolean) => {
    const id = ids.pop() ?? assert.fail('no group id is left')
    if (isKept) kept.push(id)
    return { groupId: id }
  }
  const occupied = async (): Promise<string[]> => {
    const { groups } = await ask(world, node, apis.listGroups, { statesFilter: [], typesFilter: [] })
    return groups.flatMap((it) => (it.groupState === 'Empty' ? [] : it.groupId)).toSorted()
  }

  await joinAlone(world, node)
  await ask(world, node, apis.joinGroup, { ...join(''), ...group(true), groupInstanceId: 'i' })
  await ask(world, node, apis.shareGroupHeartbeat, { ...member, ...group(false) })
  for (const instanceId of [null, 'i']) {
    await ask(world, node, apis.consumerGroupHeartbeat, { ...member, ...group(instanceId !== null), instanceId })
    await ask(world, node, apis.streamsGroupHeartbeat, { ...streams, ...group(instanceId !== null), instanceId })
  }
  const idle = world.peer(node, 'idle')
  await world.run(idle.request(apis.consumerGroupHeartbeat, 1, { ...member, ...group(true) }, { timeoutMs: 1_000 }), 1_000)
  assert.equal((await occupied()).length, 8)
  for (const waitMs of [1_200, 6_000]) {
    await world.clock.advance(waitMs)
    assert.deepEqual(await occupied(), kept.toSorted())
  }
})
