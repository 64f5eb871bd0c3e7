// @tier integration
// @needs only-cpu
// @seconds 3
// @always lost records
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { startMaintenance } from '../../../admin/maintenance.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { batchOf, createTopic, produceOver, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const at = { topic: 't', partition: 0 }
const backlog = 200

/** Two replicas and a minimum of two. The follower needs one fetch for each record, and 4 s for the backlog. */
async function startPair() {
  const world = new ClusterWorld(
    3,
    1,
    { 'replica.fetch.max.bytes': '1' },
    { controllers: 1, hasSeparateRoles: true, network: { latencyMs: 10 } },
  )
  await world.startAll()
  await createTopic(world, 't', 2, { 'min.insync.replicas': '2' })
  const [leader = -1, follower = -1] = world.partition('t', 0)?.replicas ?? []
  return { world, leader, follower, recordsOf: (id: number) => world.recordsOf(id, 't', 0).length }
}

/** The follower is down, and lacks the backlog. */
async function followerBehind() {
  const { world, leader, follower, recordsOf } = await startPair()
  await world.stop(follower)
  for (let i = 0; i < backlog; i++) assert.equal((await produceRaw(world, leader, at, batchOf('x'), { acks: 1 })).errorCode, ErrorCode.NONE)
  return { world, leader, follower, recordsOf }
}

test('below the minimum ISR, a restarted follower is in sync only with the records that were acknowledged with acks=1', async () => {
  const { world, follower, recordsOf } = await followerBehind()
  world.start(follower)
  await world.until(() => world.partition('t', 0)?.isr.length === 2, 20_000)
  assert.equal(recordsOf(follower), backlog)
})

test('a controlled shutdown waits for an eligible leader replica that is catching up', async () => {
  const { world, leader, follower, recordsOf } = await followerBehind()
  world.start(follower)
  await world.until(() => recordsOf(follower) > 5, 10_000)
  assert.ok(recordsOf(follower) < backlog / 4)
  await world.stop(leader)
  assert.deepEqual([world.leaderOf('t', 0), recordsOf(follower)], [follower, backlog])
  assert.doesNotMatch(world.lines.join('\n'), /shutdown-unreplicated/)
})

test('a controlled shutdown also waits for the records that were acknowledged before a restart of the leader', async () => {
  const { world, leader, follower, recordsOf } = await followerBehind()
  await world.stop(leader)
  world.start(leader)
  await world.until(() => world.leaderOf('t', 0) === leader, 20_000)
  world.start(follower)
  await world.until(() => recordsOf(follower) > 5, 10_000)
  await world.stop(leader)
  assert.deepEqual([world.leaderOf('t', 0), recordsOf(follower)], [follower, backlog])
})

test('maintenance moves the leadership only when the follower has worked off its backlog', async () => {
  const { world, leader, follower, recordsOf } = await startPair()
  const peer = world.peer(leader)
  await world.run(Promise.all(Array.from({ length: backlog }, () => produceOver(peer, at, batchOf('x'), { acks: 1 }))))
  const admin = world.admin()
  await world.run(readHealthState(admin).then((state) => startMaintenance(admin, state, leader)))
  assert.ok(recordsOf(follower) < backlog / 2)
  await world.until(() => world.leaderOf('t', 0) === follower, 10_000)
  assert.equal(recordsOf(follower), backlog)
})

test('a controlled shutdown does not wait for a replica that is down, and names the records that only this broker has', async () => {
  const { world, leader } = await followerBehind()
  await world.stop(leader, 1_500)
  assert.match(world.lines.join('\n'), /shutdown-unreplicated.* lack up to 200 records .* t-0/)
})
