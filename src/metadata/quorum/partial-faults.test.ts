// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../base/units.ts'
import { ClusterWorld, type ClusterWorldOptions, placeOf } from '../../sim/cluster-world.ts'
import type { FirewallRule } from '../../sim/memory-network.ts'

const zookeeper = { quorum: 'zookeeper', ensemble: { tickMs: 500 } } as const
const kraft = { quorum: 'kraft' } as const

async function cluster(count: number, options: ClusterWorldOptions) {
  const world = new ClusterWorld(count, 1, options.quorum === 'zookeeper' ? { 'zookeeper.session.timeout.ms': '6000' } : {}, options)
  await world.startAll()
  await world.clock.advance(1_000)
  world.lines.length = 0
  const leader = world.activeController() ?? assert.fail('no controller')
  const ids = [...world.nodes.keys()]
  const except = (id: NodeId) => ids.filter((it) => it !== id)
  return {
    world,
    leader,
    except,
    standby: (leader % 3) + 1,
    count: (event: string) => world.lines.filter((it) => it.includes(` ${event}:`)).length,
    fenced: () => ids.filter((id) => world.image().brokers.byId(id)?.fenced),
    block: (from: readonly NodeId[], to: readonly NodeId[], action: FirewallRule['action']) => {
      for (const source of from)
        for (const id of to) world.network.addRule({ from: placeOf(source), port: world.controllerEndpoint(id).port, action })
    },
  }
}

for (const action of ['drop', 'reject'] as const) {
  for (const options of [kraft, zookeeper]) {
    test(`${options.quorum}, ${action}: a controller whose port is unreachable is replaced once, and no broker is fenced`, async () => {
      const { world, leader, except, block, count } = await cluster(3, options)
      block(except(leader), [leader], action)
      await world.until(() => count('controller-elected') > 0, 2_000)
      await world.clock.advance(4_000)
      assert.notEqual(world.activeController(), leader)
      assert.deepEqual([count('controller-elected'), count('broker-fenced')], [1, 0], world.describe())
    })

    for (const scope of ['the leader', 'any controller']) {
      test(`${options.quorum}, ${action}: a standby that cannot reach ${scope} causes no election`, async () => {
        const { world, leader, standby, except, block, count, fenced } = await cluster(3, options)
        block([standby], scope === 'the leader' ? [leader] : except(standby), action)
        await world.clock.advance(3_000)
        assert.deepEqual([count('controller-elected'), fenced()], [0, [standby]], world.describe())
      })
    }
  }

  test(`kraft, ${action}: a controller that most brokers cannot reach resigns instead of fencing them`, async () => {
    const { world, leader, block, count } = await cluster(7, { ...kraft, controllers: 3 })
    block([4, 5, 6, 7], [leader], action)
    await world.clock.advance(5_000)
    assert.deepEqual([count('controller-elected'), count('broker-fenced')], [1, 0], world.describe())
    assert.equal(world.node(leader).incarnation?.controller.status()?.unreachableFailovers, 1)
  })
}

test('kraft: if most brokers hang, they are fenced and the resignations end', async () => {
  const { world, count, fenced } = await cluster(7, { ...kraft, controllers: 3 })
  for (const id of [4, 5, 6, 7]) world.freeze(id)
  await world.until(() => fenced().length === 4, 2_600)
  await world.clock.advance(4_000)
  assert.equal(count('controller-elected'), 2)
})

test('zookeeper: a hung controller is replaced and its broker fenced within 2 s, and it renews no lease when it resumes', async () => {
  const { world, leader, except, block, count } = await cluster(3, zookeeper)
  world.freeze(leader)
  await world.until(() => count('broker-fenced') > 0, 2_000)
  for (const server of world.ensemble?.places ?? []) world.network.change(server, placeOf(leader), { blocked: true })
  block([leader], except(leader), 'drop')
  world.thaw(leader)
  for (let step = 0; step < 30; step += 1) {
    await world.clock.advance(10)
    assert.equal(world.node(leader).incarnation?.broker.status().hasSession, false)
  }
})

test('zookeeper: short pauses of the controller, and a pause of all nodes, cause no election', async () => {
  const { world, leader, count } = await cluster(3, zookeeper)
  for (const paused of [[leader], [leader], [leader], [1, 2, 3]]) {
    for (const id of paused) world.freeze(id)
    await world.clock.advance(paused.length === 1 ? 600 : 1_500)
    for (const id of paused) world.thaw(id)
    await world.clock.advance(1_050)
  }
  assert.deepEqual([count('controller-elected'), count('broker-fenced')], [0, 0], world.describe())
})

test('zookeeper: the role moves to the larger side of a network partition and stays there', async () => {
  const { world, leader, standby, except, block, count, fenced } = await cluster(5, zookeeper)
  const majority = except(leader).filter((id) => id !== standby)
  block(majority, [leader, standby], 'drop')
  block([leader, standby], majority, 'drop')
  await world.clock.advance(5_000)
  assert.deepEqual([count('controller-elected'), new Set(fenced())], [1, new Set([leader, standby])], world.describe())
})

for (const role of ['leader', 'standby'] as const) {
  test(`zookeeper: a ${role} that loses only ZooKeeper is the only node that is fenced`, async () => {
    const { world, count, fenced, [role]: victim } = await cluster(3, zookeeper)
    for (const to of world.ensemble?.places ?? []) world.network.addRule({ from: placeOf(victim), to, action: 'drop' })
    await world.clock.advance(9_000)
    assert.deepEqual([count('controller-elected'), fenced()], [Number(role === 'leader'), [victim]], world.describe())
  })
}
