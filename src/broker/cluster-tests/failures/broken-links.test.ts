// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { IncidentFold } from '../../../admin/incidents/fold.ts'
import type { NodeId } from '../../../base/units.ts'
import { createTopic, requestMs, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, placeOf } from '../../../sim/cluster-world.ts'
import type { FirewallRule } from '../../../sim/memory-network.ts'

async function cluster(properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(3, 1, properties)
  await world.startAll()
  await createTopic(world, 't', 3, { 'min.insync.replicas': '2' })
  const [leader = 0, second = 0, third = 0] = world.partition('t', 0)?.replicas ?? []
  const client = world.client()
  const produce = (text: string) =>
    world.run(client.produce({ topic: 't', partition: 0 }, [{ value: Buffer.from(text) }], { timeoutMs: requestMs }), 4_000)
  const block = (from: NodeId, to: NodeId, action: FirewallRule['action'] = 'drop') =>
    world.network.addRule({ from: placeOf(from), port: world.endpoint(to).port, action })
  const logged = (event: string): number => world.lines.filter((line) => line.includes(event)).length
  await produce('a')
  return { world, leader, second, third, produce, block, logged }
}

async function problemsOf(world: ClusterWorld): Promise<string> {
  const admin = new AdminClient(world.clientPorts(), { bootstrap: [world.endpoint(1)], timeoutMs: requestMs })
  const { problems } = evaluateHealth(await world.run(readHealthState(admin)))
  return problems.map((it) => it.message).join('\n')
}

for (const action of ['drop', 'reject'] as const) {
  test(`a leader that its followers cannot reach (${action}) becomes a follower, and health names the link until it works`, async () => {
    const { world, leader, second, third, produce, block, logged } = await cluster()
    const removals = [second, third].map((id) => block(id, leader, action))
    await produce('b')
    await world.clock.advance(2_000)
    assert.deepEqual([world.partition('t', 0)?.leaderEpoch, world.partition('t', 0)?.isr.length], [1, 3])
    assert.deepEqual(textsOf(world.recordsOf(leader, 't', 0)), ['a', 'b'])
    assert.match(await problemsOf(world), new RegExp(`^Brokers . and . cannot reach broker ${leader} at 127.0.0.1:900${leader}.*$`))
    const fold = new IncidentFold()
    for (const entry of world.node(second).incarnation?.broker.recentChanges.entries() ?? []) fold.apply(entry)
    assert.equal(fold.incidents(0)[0]?.events[0]?.text, `Broker ${second} could not reach broker ${leader}`)
    for (const remove of removals) remove()
    await world.until(() => logged('link-restored') === 2, 2_000)
    assert.equal(await problemsOf(world), '')
  })
}

test('a follower that is cut off from all brokers leaves the ISR, and rejoins when its links work', async () => {
  const { world, leader, second, third, produce, block } = await cluster()
  const removals = [leader, third].flatMap((id) => [block(second, id), block(id, second)])
  await produce('b')
  assert.deepEqual(world.partition('t', 0)?.isr, [leader, third])
  assert.match(await problemsOf(world), new RegExp(`under-replicated: broker ${second} cannot reach broker`))
  for (const remove of removals) remove()
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 3_000)
})

test('an idle partition moves to the replica that both ends of a broken link reach', async () => {
  const { world, leader, second, third, block } = await cluster()
  await world.clock.advance(2_000)
  block(second, leader)
  block(leader, second)
  await world.until(() => world.leaderOf('t', 0) === third, 4_000)
})

test('stalled brokers and a short loss of packets are not broken links', async () => {
  const { world, leader, second, produce, block, logged } = await cluster({ 'broker.session.timeout.ms': '9000' })
  for (const id of [leader, second]) {
    world.freeze(id)
    await world.clock.advance(4_000)
    world.thaw(id)
    await produce('b')
  }
  world.clock.after(1_000, block(second, leader))
  await produce('c')
  await world.clock.advance(2_000)
  assert.deepEqual([logged('link-broken'), world.partition('t', 0)?.partitionEpoch], [0, 0])
})

for (const starved of ['prober', 'probed'] as const) {
  test(`responses that a starved ${starved} broker delays beyond the probe timeout are not a broken link`, async () => {
    const { world, leader, second, logged } = await cluster({ 'broker.session.timeout.ms': '9000' })
    for (let round = 0; round < 12; round += 1) {
      world.node(starved === 'prober' ? second : leader).incarnation?.process.deschedule(4_500)
      await world.clock.advance(4_501)
    }
    assert.equal(logged('link-broken'), 0)
  })
}

test('odradek.link.check.enable=false leaves an unreachable leader in place', async () => {
  const { world, leader, second, block } = await cluster({ 'odradek.link.check.enable': 'false' })
  block(second, leader, 'reject')
  await world.clock.advance(3_000)
  assert.equal(world.leaderOf('t', 0), leader)
})
