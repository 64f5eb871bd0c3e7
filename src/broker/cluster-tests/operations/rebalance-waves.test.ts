// @tier integration
// @needs only-cpu
// @seconds 5
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readClusterState, readHealthState } from '../../../admin/health/read-state.ts'
import { Mover, type MoverOptions } from '../../../admin/rebalance/mover.ts'
import { listReassignments, reassign } from '../../../admin/rebalance/reassignments.ts'
import { cancelMoves, isPartialRebalance, movesUnderMinIsr, ongoingMoves } from '../../../admin/rebalance/rebalance.ts'
import { ownEntries, ownRate, removalSteps } from '../../../admin/rebalance/throttle-changes.ts'
import { applySteps, readThrottles, releaseThrottles } from '../../../admin/rebalance/throttles.ts'
import { defaultWaveLimits } from '../../../controller/state/balancer/wave.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'

const partitions = [0, 1, 2, 3, 4, 5]
const brokers = [1, 2, 3]
const slow = 100
const fast = 1e9
const moveOf = (partition: number, target = 2) => ({ topic: 't', partition, from: [1], to: [target], bytes: 20_000 })

/** Starts to move six partitions from broker 1 to broker 2, two at a time. */
async function startPlan(options: Partial<MoverOptions>, minIsr = '1') {
  const world = new ClusterWorld(3, 1, { 'min.insync.replicas': minIsr, 'replica.fetch.max.bytes': '6000' })
  await world.startAll()
  const assignments = partitions.map((partitionIndex) => ({ partitionIndex, brokerIds: [1] }))
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: 5000 })
  await world.clock.advance(100)
  for (const partition of partitions)
    for (let batch = 0; batch < 4; batch += 1) await produceRaw(world, 1, { topic: 't', partition }, batchOf('x'.repeat(5000)))
  const admin = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: 5000 })
  const run = <T>(work: Promise<T>): Promise<T> => world.run(work, 30_000)
  const mover = new Mover({ fresh: partitions.map((it) => moveOf(it)), limits: { ...defaultWaveLimits, movesMax: 2 }, ...options })
  await run(mover.start(admin, await run(readClusterState(admin))))
  await world.clock.advance(50)
  const throttles = () => run(readThrottles(admin, brokers))
  return {
    world,
    admin,
    run,
    mover,
    throttles,
    follow: () => mover.follow(admin, () => {}),
    replicas: () => partitions.map((it) => world.partition('t', it)?.replicas.join()),
    assertNoThrottle: async (): Promise<void> => {
      await world.clock.advance(100)
      const { lists, rates } = await throttles()
      assert.deepEqual([ownEntries(lists), rates], [[], []])
    },
  }
}

test('moves run in throttled waves while another command removes leftover throttles', async () => {
  const { world, admin, run, follow, replicas, assertNoThrottle } = await startPlan({ bytesPerSecond: 8000 })
  const start = world.clock.mono()
  const finished = follow()
  while (replicas().some((it) => it !== '2')) {
    assert.ok((await run(listReassignments(admin))).length <= 2 && world.clock.mono() - start < 60_000)
    await run(releaseThrottles(admin))
    await world.clock.advance(200)
  }
  assert.ok(world.clock.mono() - start > 5000, 'the later waves were throttled')
  const { partitionsDone, notMoved } = await run(finished)
  assert.deepEqual([partitionsDone, notMoved], [6, []])
  await assertNoThrottle()
})

test('a throttle that another command took for a leftover is restored, and a new rate reaches later waves', async () => {
  const { world, admin, run, follow, throttles, assertNoThrottle } = await startPlan({ bytesPerSecond: slow })
  const blocked = world.network.addRule({ from: placeOf(2), port: world.endpoint(1).port, action: 'drop' })
  const finished = follow()
  const before = await throttles()
  await run(applySteps(admin, removalSteps(before.lists, ownEntries(before.lists), [], brokers)))
  await world.clock.advance(400)
  assert.deepEqual([await throttles(), ownRate(before)], [before, slow])
  blocked()

  const state = await run(readClusterState(admin))
  assert.ok(isPartialRebalance(state))
  const second = new Mover({ fresh: [], ongoing: ongoingMoves(state), bytesPerSecond: fast })
  await run(second.start(admin, state))
  await run(second.follow(admin, () => {}))
  assert.deepEqual((await run(finished)).notMoved, [])
  await assertNoThrottle()
})

test('a cancel that begins between two waves stops the plan', async () => {
  const { world, admin, run, mover, follow, replicas, assertNoThrottle } = await startPlan({})
  await world.until(() => replicas().join() === '2,2,1,1,1,1', 5000)
  await run(mover.setRate(admin, await run(readClusterState(admin)), slow, []))
  const cancelling = cancelMoves(admin)
  await world.clock.advance(200)
  const [{ cancelled }, { notMoved }] = await run(Promise.all([cancelling, follow()]))
  assert.deepEqual([cancelled.join(), notMoved.join(), replicas().join()], ['t-2,t-3', 't-2,t-3,t-4,t-5', '2,2,1,1,1,1'])
  await assertNoThrottle()
})

test('a pending move is skipped if its partition has changed or its target is down', async () => {
  const { world, admin, run, mover, follow } = await startPlan({ fresh: partitions.map((it) => moveOf(it, it === 3 ? 9 : 2)) })
  await run(reassign(admin, [moveOf(4, 3)]))
  await world.clock.advance(100)
  assert.deepEqual((await run(follow())).notMoved, ['t-3', 't-4'])
  assert.match([...mover.skipped].join(), /^t-3,broker 9 is not running,t-4,the replicas have changed/)
})

test('a detached plan starts all its moves', async () => {
  const { admin, run, mover } = await startPlan({ bytesPerSecond: slow, detach: true })
  await run(mover.startRest(admin, () => {}))
  assert.equal((await run(listReassignments(admin))).length, 6)
  assert.equal(isPartialRebalance(await run(readClusterState(admin))), false)
})

test('a move with fewer replicas than min ISR accepts acks=all, and health finds no problem', async () => {
  const { world, admin, run, follow, mover } = await startPlan({ fresh: [moveOf(0)], bytesPerSecond: 4000 }, '2')
  const produce = async (leader: number) => (await produceRaw(world, leader, { topic: 't', partition: 0 }, batchOf('x'))).errorCode
  assert.deepEqual(await run(movesUnderMinIsr(admin, mover.moves)), mover.moves)
  assert.equal(await produce(1), ErrorCode.NONE)
  const { problems } = evaluateHealth(await run(readHealthState(admin)))
  assert.deepEqual([world.partition('t', 0)?.isr, problems], [[1], []])
  await run(follow())
  assert.equal(await produce(2), ErrorCode.NONE)
})
