// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Millis } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, produceRaw, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'

const underRepair = [0, 1]
const healthy = 2
const settings = { 'odradek.replica.repair.delay.ms': '1000', 'odradek.replica.repair.bytes.per.second': '200000' }

/** Broker 3 follows one partition of broker 1, and is about to copy two more. Broker 1 applies metadata `leaderLagMs` late. */
async function setUp(leaderLagMs: Millis) {
  const world = new ClusterWorld(4, 1, settings, { metadataDelayMs: (id) => (id === 1 ? leaderLagMs : 0) })
  await world.startAll()
  const assignments = [4, 4, 3].map((id, partitionIndex) => ({ partitionIndex, brokerIds: [1, 2, id] }))
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: requestMs })
  await world.clock.advance(100)
  const produce = async (partition: number, bytes = 1): Promise<Millis> => {
    const start = world.clock.mono()
    assert.equal((await produceRaw(world, 1, { topic: 't', partition }, batchOf('x'.repeat(bytes)))).errorCode, ErrorCode.NONE)
    return world.clock.mono() - start
  }
  for (const partition of underRepair) for (let count = 0; count < 6; count += 1) await produce(partition, 10_000)
  world.kill(4)
  await world.until(() => world.partition('t', 0)?.addingReplicas.length === 1, requestMs)
  const isRepaired = (): boolean => underRepair.every((it) => world.partition('t', it)?.replicas.join() === '1,2,3')
  /** The highest acks=all latency until just after the repair, less the latency afterwards. */
  const addedLatency = async (partition: number): Promise<Millis> => {
    const latencies: Millis[] = []
    while (!isRepaired()) assert.ok(latencies.push(await produce(partition)) < 500, 'the repair does not end')
    for (let count = 0; count < 5; count += 1) latencies.push(await produce(partition))
    for (const it of underRepair) assert.deepEqual(world.bytesOf(3, 't', it), world.bytesOf(1, 't', it))
    return Math.max(...latencies) - (await produce(partition))
  }
  return { world, addedLatency }
}

test('an in-sync partition does not wait for the large responses of a repair', async () => {
  const { world, addedLatency } = await setUp(0)
  // Each copied batch occupies its connection for 20 ms.
  world.network.change(placeOf(1), placeOf(3), { bytesPerMs: 500 })
  const ms = await addedLatency(healthy)
  assert.ok(ms <= 5, `${ms} ms`)
})

test('the end of a repair delays producers only until the leader learns the new epoch', async () => {
  const { addedLatency } = await setUp(6)
  const ms = await addedLatency(0)
  assert.ok(ms <= 15, `${ms} ms`)
})
