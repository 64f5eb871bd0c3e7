// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readTimeline } from '../admin/incidents/timeline.ts'
import { ClusterWorld } from '../sim/cluster-world.ts'
import { defaultLink } from '../sim/network-links.ts'

async function cluster(quorum: 'kraft' | 'zookeeper') {
  const properties = quorum === 'kraft' ? {} : { 'zookeeper.session.timeout.ms': '6000' }
  const world = new ClusterWorld(3, 1, properties, { quorum, ensemble: { tickMs: 2_000 } })
  await world.startAll()
  await world.clock.advance(1_000)
  const active = () => world.activeController() ?? assert.fail(world.describe())
  const count = (event: string) => world.lines.filter((it) => it.includes(` ${event}:`)).length
  return { world, active, count }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: slow links extend the timeouts visibly, and failover is quick again afterwards`, async () => {
    const { world, active, count } = await cluster(quorum)
    const leader = () => world.node(active()).incarnation ?? assert.fail('the controller is down')
    world.network.links.defaultState = { ...defaultLink, delayMs: 200 }
    await world.clock.advance(10_000)
    const first = active()
    world.kill(first)
    await world.clock.advance(16_000)
    const extended = leader().controller.status()?.extendedTimeoutsMs
    assert.ok(extended !== undefined && extended.fetch > 0 && extended.session > 0, world.describe())
    assert.equal(count('broker-fenced'), 1)
    const { incidents } = await world.run(readTimeline(leader().broker.recentChanges, world.clock))
    const types = incidents[0]?.events.map((it) => it.type) ?? []
    assert.equal(types.slice(types.lastIndexOf('controllerElected')).filter((it) => it === 'timeoutsExtended').length, 1, types.join())

    world.network.links.defaultState = defaultLink
    world.start(first)
    await world.clock.advance(35_000)
    assert.deepEqual(leader().controller.status()?.extendedTimeoutsMs, { fetch: 0, session: 0 })
    assert.ok(count('timeouts-extended') > 0 && count(`node ${active()} info timeouts-restored`) > 0)
    world.freeze(active())
    await world.until(() => count('broker-fenced') === 2, 2_000)
  })
}

test('with ZooKeeper writes of 5 s, a controller gets a longer session, and a standby gives its own up again', async () => {
  const { world, active, count } = await cluster('zookeeper')
  const ensemble = world.ensemble ?? assert.fail('no ensemble')
  const first = active()
  ensemble.syncMs = () => 5_000
  world.kill(first)
  await world.clock.advance(100_000)
  assert.equal(world.image().brokers.byId(first)?.fenced, true, world.describe())
  const [successor, elections] = [active(), count('controller-elected')]
  ensemble.syncMs = () => 0
  await world.clock.advance(100_000)
  assert.deepEqual([active(), count('controller-elected'), count('timeouts-restored')], [successor, elections, 1], world.describe())
})
