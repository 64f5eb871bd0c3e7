// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { checkMaintenance, endMaintenance, startMaintenance } from '../../../admin/maintenance.ts'
import { unregisterBroker } from '../../../admin/nodes.ts'
import { brokersInMaintenance } from '../../../metadata/maintenance.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { apis } from '../../../protocol/apis.ts'
import { ask, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

async function setUp(quorum: 'kraft' | 'zookeeper') {
  const world = new ClusterWorld(3, 1, { 'leader.imbalance.check.interval.seconds': '1' }, { quorum })
  await world.startAll()
  const assignments = [{ partitionIndex: 0, brokerIds: [3, 1, 2] }]
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: requestMs })
  const admin = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: requestMs })
  const read = () => world.run(readHealthState(admin))
  const start = async () => world.run(startMaintenance(admin, await read(), 3))
  const end = async () => world.run(endMaintenance(admin, await read(), 3))
  const restart = async (ids: readonly number[]): Promise<void> => {
    for (const id of ids) world.kill(id)
    for (const id of ids) world.start(id)
    await world.clock.advance(10_000)
  }
  return { world, admin, read, start, end, restart }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`maintenance lasts through a restart of all nodes (${quorum})`, async () => {
    const { world, read, start, end, restart } = await setUp(quorum)
    assert.deepEqual(await start(), [])
    await restart([1, 2, 3])
    const { problems, warnings } = evaluateHealth(await read())
    assert.deepEqual(problems, [])
    assert.match(warnings[0]?.message ?? '', /^Broker 3 is in maintenance\. /)
    assert.notEqual(world.leaderOf('t', 0), 3)
    await end()
    assert.equal(world.leaderOf('t', 0), 3)
  })

  test(`maintenance starts and ends while the broker is down (${quorum})`, async () => {
    const { world, admin, start, end, restart } = await setUp(quorum)
    world.kill(3)
    await restart([1, 2])
    await start()
    await end()
    assert.deepEqual(brokersInMaintenance(world.image()), [])
    await start()
    assert.deepEqual(brokersInMaintenance(world.image()), [3])
    await world.run(unregisterBroker(admin, 3))
    await restart([1, 2])
    assert.deepEqual(brokersInMaintenance(world.image()), [])
  })
}

test('a controller that would ignore the maintenance causes a refusal and a warning', async () => {
  const { read, start } = await setUp('kraft')
  await start()
  const state = { ...(await read()), controllerReport: null }
  assert.throws(() => checkMaintenance(state, 2), /the active controller would ignore it/)
  assert.match(evaluateHealth(state).warnings[0]?.message ?? '', /the active controller ignores that/)
})
