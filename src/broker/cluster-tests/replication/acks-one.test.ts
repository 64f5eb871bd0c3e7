// @tier integration
// @needs only-cpu
// @seconds 3
// @always lost records
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { electLeaders } from '../../../admin/elections.ts'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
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

test('a replica that lacks records with acks=1 does not replace a stopped leader', async () => {
  const { world, leader, follower, recordsOf } = await followerBehind()
  world.start(follower)
  await world.until(() => recordsOf(follower) > 5, 10_000)
  await world.stop(leader)
  await world.clock.advance(10_000)
  assert.ok(recordsOf(follower) < backlog)
  assert.equal(world.partition('t', 0)?.leader, -1)
  world.start(leader)
  await world.until(() => world.partition('t', 0)?.isr.length === 2, 30_000)
  assert.equal(recordsOf(follower), backlog)
})

test('if that leader is lost, the partition waits, and health names the command that accepts the loss', async () => {
  const { world, leader, follower } = await followerBehind()
  world.kill(leader, true)
  world.start(follower)
  await world.clock.advance(400_000)
  const admin = world.admin()
  const { problems } = evaluateHealth(await world.run(readHealthState(admin)))
  const advice = problems.filter((it) => it.message.includes('"odradek cluster leader elect --unclean --topic t --partition 0"'))
  assert.deepEqual(
    advice.map((it) => it.partitions),
    [['t-0']],
  )
  await world.run(electLeaders(admin, 'unclean', [at]))
  await world.until(() => world.leaderOf('t', 0) === follower, 5_000)
})

test('records with acks=0, and refused ones with acks=all, leave the follower eligible', async () => {
  const { world, leader, follower, recordsOf } = await startPair()
  await world.stop(follower)
  void produceOver(world.peer(leader), at, batchOf('x'), { acks: 0 }).catch(() => {})
  await world.until(() => recordsOf(leader) === 1, 1_000)
  assert.equal((await produceRaw(world, leader, at, batchOf('x'))).errorCode, ErrorCode.NOT_ENOUGH_REPLICAS)
  world.kill(leader)
  world.start(follower)
  await world.until(() => world.leaderOf('t', 0) === follower, 20_000)
})

test('a record that only a killed leader has was not acknowledged with acks=1', async () => {
  const { world, leader, follower, recordsOf } = await startPair()
  let acknowledged = 0
  const peer = world.peer(leader)
  const count = ({ errorCode }: { readonly errorCode: number }): void => void (acknowledged += Number(errorCode === ErrorCode.NONE))
  for (let i = 0; i < backlog; i++) produceOver(peer, at, batchOf('x'), { acks: 1 }).then(count, () => {})
  await world.until(() => acknowledged > 5, 5_000)
  world.kill(leader)
  await world.until(() => world.leaderOf('t', 0) === follower, 20_000)
  assert.ok(acknowledged <= recordsOf(follower) && recordsOf(follower) < backlog)
})

test('acks=1 does not fail because of a timeout that Kafka ignores', async () => {
  const { world, leader } = await startPair()
  assert.equal((await produceRaw(world, leader, at, batchOf('x'), { acks: 1, timeoutMs: 0 })).errorCode, ErrorCode.NONE)
})

test('acks=all does not fail because its timeout is zero or negative', async () => {
  const { world, leader } = await startPair()
  for (const timeoutMs of [0, -1])
    assert.equal((await produceRaw(world, leader, at, batchOf('x'), { acks: -1, timeoutMs })).errorCode, ErrorCode.NONE)
})
