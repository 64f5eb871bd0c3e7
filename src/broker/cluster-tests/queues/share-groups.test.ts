// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import type { RequestOf } from '../../../network/server/handlers.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'

const groupId = 'g'
const partitions = [0, 1, 2]
const join = { groupId, memberId: 'a', memberEpoch: 0, subscribedTopicNames: ['t'] }

async function cluster(options: ClusterWorldOptions = {}, properties: Record<string, string> = {}): Promise<ClusterWorld> {
  const world = new ClusterWorld(
    3,
    1,
    { 'offsets.topic.num.partitions': '1', 'share.coordinator.state.topic.num.partitions': '3', ...properties },
    options,
  )
  await world.startAll()
  await createTopic(world, 't', 3, {}, partitions.length)
  await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: [groupId] })
  await world.until(() => world.partition(OFFSETS_TOPIC, 0)?.isr.length === 3, 5_000)
  await world.clock.advance(500)
  return world
}

const coordinator = (world: ClusterWorld): NodeId => world.leaderOf(OFFSETS_TOPIC, 0)

async function untilAssigned(world: ClusterWorld): Promise<void> {
  for (let tries = 0; tries < 40; tries += 1) {
    const { assignment } = await ask(world, coordinator(world), apis.shareGroupHeartbeat, join)
    if (assignment?.topicPartitions[0]?.partitions.length === partitions.length) return
    await world.clock.advance(500)
  }
  assert.fail(`no assignment: ${world.describe()}`)
}

/** The error code, start offset and lag of each partition. */
async function offsets(world: ClusterWorld, named: readonly number[] | null) {
  const topics = named === null ? null : [{ topicName: 't', partitions: named }]
  const { groups } = await ask(world, coordinator(world), apis.describeShareGroupOffsets, { groups: [{ groupId, topics }] })
  assert.equal(groups[0]?.errorCode, ErrorCode.NONE)
  return groups[0].topics.flatMap((topic) => topic.partitions.map((it) => [it.errorCode, it.startOffset, it.lag]))
}

test('the offsets of a share group are altered, described with their lag, and deleted with the group', async () => {
  const world = await cluster()
  for (const partition of partitions)
    await produceRaw(world, world.leaderOf('t', partition), { topic: 't', partition }, batchOf('a', 'b', 'c'))
  // The admin request arrives while the first initialization still waits for the state topic
  await ask(world, coordinator(world), apis.shareGroupHeartbeat, join)
  await ask(world, coordinator(world), apis.shareGroupHeartbeat, { ...join, memberEpoch: -1 })
  const topics = [{ topicName: 't', partitions: partitions.map((it) => ({ partitionIndex: it, startOffset: it })) }]
  const altered = await ask(world, coordinator(world), apis.alterShareGroupOffsets, { groupId, topics })
  assert.deepEqual(
    altered.responses[0]?.partitions.map((it) => it.errorCode),
    [0, 0, 0],
  )
  await untilAssigned(world)
  assert.deepEqual(
    await offsets(world, null),
    partitions.map((it) => [0, it, 3 - it]),
  )
  assert.deepEqual(await offsets(world, [9]), [[ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, -1, -1]])

  await ask(world, coordinator(world), apis.shareGroupHeartbeat, { ...join, memberEpoch: -1 })
  const deleted = await ask(world, coordinator(world), apis.deleteGroups, { groupsNames: [groupId] })
  assert.deepEqual(deleted.results, [{ groupId, errorCode: 0, errorMessage: null }])
  assert.deepEqual(
    await offsets(world, partitions),
    partitions.map(() => [0, -1, -1]),
  )
  assert.deepEqual((await ask(world, coordinator(world), apis.listGroups, {})).groups, [])
})

test('the next coordinator finishes an initialization that a crash interrupted', async () => {
  const world = await cluster()
  const first = coordinator(world)
  assert.equal((await ask(world, first, apis.shareGroupHeartbeat, join)).errorCode, ErrorCode.NONE)
  world.kill(first)
  await world.until(() => ![first, -1].includes(world.partition(OFFSETS_TOPIC, 0)?.leader ?? -1), 30_000)
  world.start(first)
  await untilAssigned(world)
})

test('late requests of a reset and of a deleted group change nothing in a new group with the same id', async () => {
  const initializations: RequestOf<'initializeShareGroupState'>[] = []
  const deletions: RequestOf<'deleteShareGroupState'>[] = []
  const world = await cluster({
    wrapHandlers: (handlers) => {
      const { initializeShareGroupState = assert.fail(), deleteShareGroupState = assert.fail() } = handlers
      return {
        ...handlers,
        initializeShareGroupState: (request, context) => {
          initializations.push(request)
          return initializeShareGroupState(request, context)
        },
        deleteShareGroupState: (request, context) => {
          deletions.push(request)
          return deleteShareGroupState(request, context)
        },
      }
    },
  })
  const topicId = world.image().topics.byName('t')?.id ?? assert.fail()
  const reset = async (startOffset: number): Promise<void> => {
    const topics = [{ topicName: 't', partitions: partitions.map((partitionIndex) => ({ partitionIndex, startOffset })) }]
    assert.equal((await ask(world, coordinator(world), apis.alterShareGroupOffsets, { groupId, topics })).errorCode, ErrorCode.NONE)
  }
  for (const partition of partitions)
    await produceRaw(world, world.leaderOf('t', partition), { topic: 't', partition }, batchOf(...Array<string>(9).fill('a')))
  await reset(1)
  await reset(9)
  await ask(world, coordinator(world), apis.deleteGroups, { groupsNames: [groupId] })
  await reset(2)
  const progress = partitions.map((partition) => ({ partition, stateEpoch: -1, leaderEpoch: -1, startOffset: 3, stateBatches: [] }))
  const late = { initializations: [...initializations], deletions: [...deletions] }
  assert.ok(late.initializations.length >= 3 && late.deletions.length >= 1)
  for (const node of [1, 2, 3]) {
    await ask(world, node, apis.writeShareGroupState, { groupId, topics: [{ topicId, partitions: progress }] })
    for (const request of late.initializations) await ask(world, node, apis.initializeShareGroupState, request)
    for (const request of late.deletions) await ask(world, node, apis.deleteShareGroupState, request)
  }
  assert.deepEqual(
    (await offsets(world, partitions)).map(([, startOffset]) => startOffset),
    [3, 3, 3],
  )
})

test('a group that moves to an added partition of the offsets topic can replace its earlier state', async () => {
  const world = await cluster({}, { 'odradek.internal.topic.protection.enable': 'false' })
  const topics = [{ topicName: 't', partitions: partitions.map((partitionIndex) => ({ partitionIndex, startOffset: 0 })) }]
  const first = coordinator(world)
  await world.stop(first)
  world.start(first)
  await world.untilAllServe()
  await ask(world, coordinator(world), apis.alterShareGroupOffsets, { groupId, topics })
  await ask(world, 1, apis.createPartitions, {
    topics: [{ name: OFFSETS_TOPIC, count: 2, assignments: null }],
    timeoutMs: 5_000,
    validateOnly: false,
  })
  await world.clock.advance(500)
  const altered = await ask(world, world.leaderOf(OFFSETS_TOPIC, 1), apis.alterShareGroupOffsets, { groupId, topics })
  assert.deepEqual(
    altered.responses[0]?.partitions.map((it) => it.errorCode),
    [0, 0, 0],
  )
})
