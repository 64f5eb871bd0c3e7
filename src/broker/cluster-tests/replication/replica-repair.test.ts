// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { diagnose } from '../../../admin/doctor/doctor.ts'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { IncidentFold } from '../../../admin/incidents/fold.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { alterConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { ask, batchOf, createTopic, produceRaw, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const rate = 100_000

/** Broker 4 is lost, and broker 3 has just begun to copy four seconds' worth of records. */
async function repairing(quorum: 'kraft' | 'zookeeper') {
  const settings = { 'odradek.replica.repair.delay.ms': '1000', 'odradek.replica.repair.bytes.per.second': String(rate) }
  const world = new ClusterWorld(4, 1, settings, { quorum })
  await world.startAll()
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 4] }]
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: requestMs })
  await world.clock.advance(100)
  const produce = async (): Promise<void> =>
    assert.equal((await produceRaw(world, 1, { topic: 't', partition: 0 }, batchOf('x'.repeat(rate / 5)))).errorCode, ErrorCode.NONE)
  for (let count = 0; count < 20; count += 1) await produce()
  world.kill(4)
  await world.until(() => world.partition('t', 0)?.addingReplicas.length === 1, requestMs)
  return { world, produce, isRepaired: () => world.partition('t', 0)?.replicas.join() === '1,2,3' }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`a repair copies at its rate, and appears in the timeline (${quorum})`, async () => {
    const { world, isRepaired } = await repairing(quorum)
    const ms = await world.until(isRepaired, requestMs)
    assert.ok(ms > 3_500 && ms < 4_500, `${ms} ms`)
    assert.deepEqual(world.bytesOf(3, 't', 0), world.bytesOf(1, 't', 0))
    const fold = new IncidentFold()
    for (const entry of world.node(1).incarnation?.broker.recentChanges.entries() ?? []) fold.apply(entry)
    const event = fold.incidents(0)[0]?.events.find((it) => it.type === 'replicasMoving')
    assert.equal(event?.text, 'The controller began to copy 1 partition to broker 3 to replace lost replicas')
  })
}

test('a repair ends although producers write faster than its rate, and does not delay them', async () => {
  const { world, produce, isRepaired } = await repairing('kraft')
  for (let count = 0; !isRepaired(); count += 1) {
    assert.ok(count < 250)
    const start = world.clock.mono()
    await produce()
    assert.ok(world.clock.mono() - start < 100)
    await world.clock.advance(120)
  }
})

test('doctor recommends repair until it is on, and health names a repair that cannot proceed', async () => {
  const world = new ClusterWorld(3, 1)
  await world.startAll()
  const admin = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: requestMs })
  const isRecommended = async () => (await world.run(diagnose(admin))).some((it) => it.code === 'replica-repair-off')
  assert.equal(await isRecommended(), true)
  const changes = [{ name: 'odradek.replica.repair.delay.ms', operation: 'set', value: '0' }] as const
  await world.run(alterConfigs(admin, [{ type: 'broker', name: '', changes }]))
  assert.equal(await isRecommended(), false)
  await createTopic(world, 't', 3)
  world.kill(3)
  await world.until(() => world.lines.some((it) => it.includes('Cannot repair')), requestMs)
  const problem = evaluateHealth(await world.run(readHealthState(admin))).problems.find((it) => it.kind === 'repair-blocked')
  assert.match(problem?.message ?? '', /1 partition\(s\) of missing broker\(s\) 3: no other broker/)
})
