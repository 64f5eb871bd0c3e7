// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import {
  ask,
  batchOf,
  createTopic,
  fetchOver,
  fetchRaw,
  produceRaw,
  type RawFetch,
  requestMs,
  textsOf,
} from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const at = { topic: 't', partition: 0 }
const rackAware = { 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' }
const rackOf = (id: NodeId) => `rack-${id}`

/** Three nodes in three racks, and a partition with the committed record `a`. */
async function cluster(seed: number, properties: Readonly<Record<string, string>> = rackAware) {
  const world = new ClusterWorld(3, seed, { 'broker.rack': 'rack-%id', ...properties })
  await world.startAll()
  const topicId = await createTopic(world, 't', 3)
  const leader = world.leaderOf('t', 0)
  const [follower, other] = [1, 2, 3].filter((id) => id !== leader)
  assert.ok(follower !== undefined && other !== undefined)
  await produceRaw(world, leader, at, batchOf('a'))
  await world.clock.advance(20)
  const fetch = (node: NodeId, offset: number, options: RawFetch = {}) =>
    fetchRaw(world, node, topicId, 0, offset, { rackId: rackOf(follower), ...options })
  const longPoll = (node: NodeId, offset: number, options: RawFetch = {}) =>
    fetchOver(world.peer(node), topicId, 0, offset, { rackId: rackOf(follower), maxWaitMs: 8_000, ...options })
  return { world, topicId, leader, follower, other, fetch, longPoll }
}

function pauseFetching(world: ClusterWorld, id: NodeId, isPaused: boolean): void {
  for (const partition of world.node(id).incarnation?.broker.partitions ?? []) partition.setDiskFull(isPaused)
}

test('the leader redirects a consumer to the follower in its rack without waiting, and serves every other consumer', async () => {
  const { world, leader, follower, fetch } = await cluster(1)
  const from = world.clock.mono()
  const { partition, records } = await fetch(leader, 0, { maxWaitMs: 5_000 })
  assert.deepEqual([partition?.errorCode, partition?.preferredReadReplica, partition?.highWatermark, records], [0, follower, 1, []])
  assert.ok(world.clock.mono() - from < 100)
  assert.deepEqual(textsOf((await fetch(follower, 0)).records), ['a'])
  for (const rackId of ['', 'elsewhere', rackOf(leader)]) {
    const served = await fetch(leader, 0, { rackId })
    assert.deepEqual([served.partition?.preferredReadReplica, textsOf(served.records)], [-1, ['a']], rackId)
  }
})

test('LeaderSelector and a missing selector never redirect', async () => {
  for (const properties of [{}, { 'replica.selector.class': 'org.apache.kafka.common.replica.LeaderSelector' }]) {
    const { leader, fetch } = await cluster(2, properties)
    const { partition, records } = await fetch(leader, 0)
    assert.deepEqual([partition?.preferredReadReplica, textsOf(records)], [-1, ['a']])
  }
})

test('a follower without a selector serves only consumers that have a rack', async () => {
  const { world, follower, fetch } = await cluster(3, {})
  await world.clock.advance(1_500)
  assert.deepEqual(textsOf((await fetch(follower, 0)).records), ['a'])
  assert.equal((await fetch(follower, 0, { rackId: '' })).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
})

test('a follower serves nothing beyond its high watermark', async () => {
  const { world, leader, follower, other, fetch } = await cluster(4)
  pauseFetching(world, other, true)
  await world.clock.advance(600)
  await produceRaw(world, leader, at, batchOf('b'), { timeoutMs: 1 })
  await world.until(() => world.recordsOf(follower, 't', 0).length === 2, 1_000)
  assert.deepEqual(textsOf((await fetch(follower, 0)).records), ['a'])
  for (const offset of [1, 2]) {
    const { errorCode, records, partition } = await fetch(follower, offset)
    assert.deepEqual([errorCode, records, partition?.highWatermark], [ErrorCode.NONE, [], 1])
  }
  const beyond = await fetch(follower, 3)
  assert.deepEqual([beyond.errorCode, beyond.partition?.highWatermark], [ErrorCode.OFFSET_OUT_OF_RANGE, 1])
  pauseFetching(world, other, false)
  assert.deepEqual(textsOf((await fetch(follower, 1, { maxWaitMs: 5_000 })).records), ['b'])
})

test('a follower validates the leader epoch, and refuses Fetch before version 11', async () => {
  const { world, follower, fetch } = await cluster(5)
  const epoch = world.partition('t', 0)?.leaderEpoch ?? -1
  assert.equal((await fetch(follower, 0, { currentLeaderEpoch: epoch })).errorCode, ErrorCode.NONE)
  assert.equal((await fetch(follower, 0, { currentLeaderEpoch: epoch + 1 })).errorCode, ErrorCode.UNKNOWN_LEADER_EPOCH)
  const topics = [{ topic: 't', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }]
  const errorAt = async (version: number) =>
    (await ask(world, follower, apis.fetch, { maxWaitMs: 0, minBytes: 0, topics }, version)).responses[0]?.partitions[0]?.errorCode
  assert.deepEqual([await errorAt(10), await errorAt(11)], [ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.NONE])
})

for (const slots of ['1000', '0']) {
  test(`with ${slots} fetch session slots, followers learn a new high watermark at once, and idle followers wait`, async () => {
    const { world, leader, follower, other, longPoll } = await cluster(6, {
      ...rackAware,
      'max.incremental.fetch.session.cache.slots': slots,
    })
    for (const offset of [1, 2, 3]) {
      const polls = Promise.all([longPoll(follower, offset), longPoll(other, offset)])
      await world.clock.advance(70)
      await produceRaw(world, leader, at, batchOf('b'))
      for (const { records } of await world.run(polls, 20)) assert.deepEqual(textsOf(records), ['b'])
    }
    const before = world.clock.events
    await world.clock.advance(1_000)
    assert.ok(world.clock.events - before < 1_000, `${world.clock.events - before} events in an idle second`)
  })
}

test('a follower that leaves the ISR sends its waiting consumers back to the leader, until it has rejoined', async () => {
  const { world, topicId, leader, follower, fetch } = await cluster(7, { ...rackAware, 'replica.lag.time.max.ms': '1000' })
  const peer = world.peer(follower)
  const poll = (body: { maxWaitMs: number; sessionId: number; sessionEpoch: number }, fetchOffsets: readonly number[]) => {
    const topics = fetchOffsets.map((fetchOffset) => ({ topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000 }] }))
    return peer.request(apis.fetch, apis.fetch.versionMax, { ...body, minBytes: 1, topics }, { timeoutMs: requestMs })
  }
  const { sessionId } = await world.run(poll({ maxWaitMs: 0, sessionId: 0, sessionEpoch: 0 }, [1]))
  pauseFetching(world, follower, true)
  await world.clock.advance(600)
  const waiting = poll({ maxWaitMs: 8_000, sessionId, sessionEpoch: 1 }, [])
  await produceRaw(world, leader, at, batchOf('b'), { timeoutMs: 1 })
  const refused = (await world.run(waiting, 3_000)).responses[0]?.partitions[0]
  assert.deepEqual([refused?.errorCode, refused?.currentLeader.leaderId], [ErrorCode.NOT_LEADER_OR_FOLLOWER, leader])
  assert.deepEqual(textsOf((await fetch(leader, 1, { maxWaitMs: 1_000 })).records), ['b'])
  pauseFetching(world, follower, false)
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 3_000)
  await world.clock.advance(100)
  assert.equal((await fetch(leader, 1)).partition?.preferredReadReplica, follower)
  assert.deepEqual(textsOf((await fetch(follower, 1)).records), ['b'])
})

test('a leader change completes the fetches that wait at the followers', async () => {
  const { world, leader, follower, other, longPoll } = await cluster(8)
  const currentLeaderEpoch = world.partition('t', 0)?.leaderEpoch ?? -1
  const polls = Promise.all([follower, other].map((id) => longPoll(id, 1, { currentLeaderEpoch })))
  await world.clock.advance(20)
  world.kill(leader)
  for (const { errorCode } of await world.run(polls, 4_000)) assert.equal(errorCode, ErrorCode.FENCED_LEADER_EPOCH)
})

test('deleting the topic completes a fetch that waits at a follower', async () => {
  const { world, leader, follower, longPoll } = await cluster(9)
  const poll = longPoll(follower, 1)
  await ask(world, leader, apis.deleteTopics, { topicNames: ['t'], timeoutMs: 1_000 }, 5)
  assert.notEqual((await world.run(poll, 1_000)).errorCode, ErrorCode.NONE)
})
