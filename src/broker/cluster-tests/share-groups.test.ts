import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'
import { ask, batchOf, createTopic, produceRaw } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'

const groupId = 'g'
const partitions = [0, 1, 2]
const join = { groupId, memberId: 'a', memberEpoch: 0, subscribedTopicNames: ['t'] }

async function cluster(): Promise<ClusterWorld> {
  const world = new ClusterWorld(3, 1, { 'offsets.topic.num.partitions': '1', 'share.coordinator.state.topic.num.partitions': '3' })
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
