// @tier integration
// @needs only-cpu
// @seconds 10
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readClusterState } from '../../../admin/health/read-state.ts'
import { drainRoundsMax, nextDrainMoves } from '../../../admin/rebalance/drain-replicas.ts'
import { Mover } from '../../../admin/rebalance/mover.ts'
import { cancelMoves, planFor } from '../../../admin/rebalance/rebalance.ts'
import { readThrottles } from '../../../admin/rebalance/throttles.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { apis } from '../../../protocol/apis.ts'
import { ask, batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const drain = { exclude: [3], onlyExcluded: true }

/** Starts to move the only partition off broker 3. With `detach`, the topic `unplanned` is placed there after the plan. */
async function startDrain(bytesPerSecond = 8000, { detach = false } = {}) {
  const world = new ClusterWorld(3, 1, { 'min.insync.replicas': '1', 'replica.fetch.max.bytes': '6000' })
  await world.startAll()
  const create = async (name: string, brokerIds: readonly number[]) => {
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ partitionIndex: 0, brokerIds }], configs: [] }]
    await ask(world, 1, apis.createTopics, { topics, timeoutMs: 5000 })
    await world.clock.advance(100)
  }
  await create('t', [3])
  for (let batch = 0; batch < 8; batch += 1) await produceRaw(world, 3, { topic: 't', partition: 0 }, batchOf('x'.repeat(5000)))
  const admin = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: 5000 })
  const run = <T>(work: Promise<T>): Promise<T> => world.run(work, 120_000)
  const state = () => run(readClusterState(admin))
  const before = await state()
  const mover = new Mover({ fresh: planFor(before, drain).moves, bytesPerSecond, drain, detach })
  if (detach) await create('unplanned', [3, 1])
  await run(mover.start(admin, before))
  return {
    admin,
    run,
    state,
    create,
    follow: () => mover.follow(admin, () => {}),
    left: async () => (await state()).partitions.filter((it) => it.replicas.includes(3)).map((it) => it.topic),
  }
}

test('a drain also moves a topic that is created meanwhile, and removes its throttle', async () => {
  const { admin, run, state, create, follow, left } = await startDrain()
  await create('late', [3, 1])
  const { partitionsTotal, notMoved } = await run(follow())
  assert.deepEqual([partitionsTotal, notMoved, await left()], [2, [], []])
  assert.deepEqual((await run(readThrottles(admin, [1, 2, 3]))).rates, [])
  assert.ok((await state()).brokers.every((it) => it.inMaintenance !== true))
})

test('a broker that keeps getting replicas goes into maintenance, and stays empty', async () => {
  const { admin, run, state, follow, left } = await startDrain()
  let count = 0
  const createNext = () => {
    const topics = [{ name: `new-${count++}`, numPartitions: 3, replicationFactor: 2, assignments: [], configs: [] }]
    return admin.toController(apis.createTopics, { topics, timeoutMs: 5000 })
  }
  const over = new AbortController()
  const keepCreating = async () => {
    while (!over.signal.aborted) await createNext().then(() => admin.sleep(100))
  }
  await run(Promise.all([follow().finally(() => over.abort()), keepCreating()]))
  await run(createNext())
  assert.deepEqual(await left(), [])
  assert.equal((await state()).brokers.find((it) => it.id === 3)?.inMaintenance, true)
})

test('a detached drain leaves the broker empty, although topics are created before and during its moves', async () => {
  const { admin, run, left } = await startDrain(8000, { detach: true })
  assert.ok((await left()).includes('t'))
  const topics = [{ name: 'late', numPartitions: 3, replicationFactor: 2, assignments: [], configs: [] }]
  assert.equal((await run(admin.toController(apis.createTopics, { topics, timeoutMs: 5000 }))).topics[0]?.errorCode, 0)
  await run(admin.sleep(30_000))
  assert.deepEqual(await left(), [])
})

test('a drain fails with the partitions that cannot move', async () => {
  const { admin, run, create, follow } = await startDrain()
  await create('wide', [1, 2, 3])
  await assert.rejects(run(follow()), /Broker 3 still has replicas of 1 partition \(wide-0\).*replication factor is 3/)
  await assert.rejects(run(nextDrainMoves(admin, drain, drainRoundsMax, () => {})), /wide-0.*Stop creating topics/)
})

test('only a drain of all topics starts the maintenance, and a later failure names it', async () => {
  const { admin, run, state, create, follow } = await startDrain()
  await run(follow())
  await create('late', [3, 1])
  await run(nextDrainMoves(admin, { ...drain, topics: ['late'] }, 1, () => {}))
  assert.ok((await state()).brokers.every((it) => it.inMaintenance !== true))
  await run(nextDrainMoves(admin, drain, 1, () => {}))
  await create('wide', [1, 2, 3])
  await assert.rejects(run(nextDrainMoves(admin, drain, 2, () => {})), /stays in maintenance until you run "odradek node undrain 3"/)
})

test('a cancelled drain starts no further moves', async () => {
  const { admin, run, create, follow, left } = await startDrain(100)
  await create('late', [3, 1])
  const [{ notMoved }] = await run(Promise.all([follow(), cancelMoves(admin)]))
  assert.deepEqual([notMoved, (await left()).sort()], [['t-0'], ['late', 't']])
})
