// @tier integration
// @needs only-cpu
// @seconds 1
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { createTopic, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

test('health warns about a nearly full disk, and fails while a disk is full', async (t) => {
  const world = new ClusterWorld(3, 1, { 'odradek.log.dir.low.space.bytes': '5000000' })
  await world.startAll()
  await createTopic(world, 't', 3, {})
  const admin = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: requestMs })
  const space = { free: 0, total: 100e6 }
  t.mock.method(world.node(2).disk, 'space', () => space)
  const healthWith = async (free: number): Promise<string> => {
    space.free = free
    await world.clock.advance(6000)
    const { healthy, problems, warnings } = evaluateHealth(await world.run(readHealthState(admin)))
    return [healthy, ...[...problems, ...warnings].map((it) => it.message)].join(' ')
  }
  assert.match(await healthWith(10e6), /^true Log directory \/\S+ of broker 2 is nearly full: 10% of its disk is free/)
  assert.match(await healthWith(1e6), /^false Log directory \/\S+ of broker 2 is full, and rejects writes/)
  assert.equal(await healthWith(50e6), 'true')
})
