// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Incident } from '../admin/incidents/incident.ts'
import { readTimeline } from '../admin/incidents/timeline.ts'
import type { NodeId } from '../base/units.ts'
import { createTopic } from './cluster-requests.ts'
import { ClusterWorld } from './cluster-world.ts'

const ids = [1, 2, 3]

async function cluster(quorum: 'kraft' | 'zookeeper', settings = {}) {
  const world = new ClusterWorld(3, 7, settings, { quorum })
  await world.startAll()
  await createTopic(world, 't', 3, {}, 6)
  const pass = (ms: number) => world.run(new Promise<void>((resolve) => world.clientPorts().clock.after(ms, resolve)), 2 * ms)
  await pass(1_000)
  const incidents = async (id: NodeId): Promise<readonly Incident[]> => {
    const { incarnation, clock } = world.node(id)
    assert.ok(incarnation !== null)
    await world.run(incarnation.broker.askPeersForChanges())
    return (await world.run(readTimeline(incarnation.broker.recentChanges, clock))).incidents
  }
  const only = async (id: NodeId): Promise<Incident> => {
    const [incident, ...others] = await incidents(id)
    assert.ok(incident !== undefined)
    assert.deepEqual(others, [])
    return incident
  }
  /** The true time from now until the witness sees the broker fenced. */
  const untilFenced = (id: NodeId, witness: NodeId) =>
    world.until(() => world.node(witness).incarnation?.broker.metadata.image.brokers.byId(id)?.fenced === true, 30_000)
  const restart = async (id: NodeId): Promise<void> => {
    world.start(id)
    await world.untilAllServe()
    await pass(2_000)
  }
  const controller = world.activeController()
  const [other, witness] = ids.filter((id) => id !== controller)
  assert.ok(controller !== null && other !== undefined && witness !== undefined)
  return { world, pass, incidents, only, untilFenced, restart, controller, other, witness }
}

function assertNear(actual: number | null, expected: number): void {
  assert.ok(actual !== null && Math.abs(actual - expected) <= 15, `${actual} ms is not near ${expected} ms`)
}

const figures = (it: Incident) => [it.title, it.detection.state, it.withoutLeader.state, it.fullSync.state]
const logged = (incident: Incident) => incident.events.filter((it) => it.metadataOffset !== null).map((it) => [it.metadataOffset, it.type])

for (const quorum of ['kraft', 'zookeeper'] as const) {
  describe(`the timeline of a simulated cluster (${quorum})`, () => {
    test('a killed broker is measured from the kill, and its restart ends the incident on every node', async () => {
      const { world, incidents, only, untilFenced, restart, other, witness } = await cluster(quorum)
      assert.deepEqual(await incidents(witness), [])
      world.kill(other)
      const trueMs = await untilFenced(other, witness)
      const open = await only(witness)
      assert.deepEqual([open.title, open.endedAt, open.detection.state], [`Broker ${other} lost`, null, 'measured'])
      assertNear(open.detection.ms, trueMs)
      assertNear(open.withoutLeader.ms, trueMs)

      await restart(other)
      const ended = await only(witness)
      assert.equal(ended.fullSync.state, 'measured')
      const replayed = await only(other)
      assert.deepEqual([replayed.id, replayed.endedAt, logged(replayed)], [ended.id, ended.endedAt, logged(ended)])
      assert.deepEqual(figures(replayed), figures(ended))
      assertNear(replayed.detection.ms, trueMs)
      assert.notEqual(replayed.events[0]?.observer ?? other, other)

      // The restarted broker leads nothing, so only its fetch connection shows the second kill.
      world.kill(other)
      const secondMs = await untilFenced(other, witness)
      const [second] = await incidents(witness)
      assertNear(second?.detection.ms ?? null, secondMs)
      assert.equal(second?.withoutLeader.state, 'none')
    })

    test('the loss of the active controller and of its broker is one incident', async () => {
      const { world, only, untilFenced, restart, controller, witness } = await cluster(quorum)
      world.kill(controller)
      const trueMs = await untilFenced(controller, witness)
      await restart(controller)
      const incident = await only(witness)
      assertNear(incident.detection.ms, trueMs)
      assert.match(
        incident.summary,
        new RegExp(`Node ${world.activeController()} became the active controller in place of node ${controller}`),
      )
      assert.notEqual(incident.endedAt, null)
      assert.deepEqual(figures(await only(controller)), figures(incident))
    })

    test('a silent peer does not hold back the figures of another one', async () => {
      const { world, incidents, untilFenced, restart, other, witness } = await cluster(quorum)
      world.kill(other)
      const trueMs = await untilFenced(other, witness)
      await restart(other)
      world.freeze(witness)
      assertNear((await incidents(other)).at(-1)?.detection.ms ?? null, trueMs)
    })

    test('a paused broker gets an upper bound', async () => {
      const { world, only, untilFenced, other, witness } = await cluster(quorum)
      world.freeze(other)
      const trueMs = await untilFenced(other, witness)
      const { detection } = await only(witness)
      assert.equal(detection.state, 'atMost')
      assert.ok(detection.ms !== null && detection.ms >= trueMs - 15 && detection.ms <= trueMs + 2_100, `${detection.ms} for ${trueMs}`)
    })

    test('a controlled restart leaves no partition without a leader', async () => {
      const { world, only, restart, other, witness } = await cluster(quorum)
      await world.stop(other)
      await restart(other)
      const { title, detection, withoutLeader, fullSync } = await only(witness)
      assert.deepEqual(
        [title, detection.state, withoutLeader.state, fullSync.state],
        [`Controlled restart of broker ${other}`, 'none', 'none', 'measured'],
      )
    })
  })
}

test('a broker that restarts from a snapshot shows the failover before that snapshot', async () => {
  const { world, pass, only, untilFenced, restart, other, witness } = await cluster('kraft', {
    'metadata.log.max.record.bytes.between.snapshots': '1',
  })
  world.kill(other)
  await untilFenced(other, witness)
  await pass(5_000)
  await restart(other)
  const own = world.node(other).incarnation?.broker.recentChanges.entries() ?? []
  assert.ok(!own.some((entry) => !entry.isFromSnapshot && entry.brokers.some((it) => it.type === 'fenced')))
  const [restarted, observed] = [await only(other), await only(witness)]
  assert.deepEqual([figures(restarted), logged(restarted)], [figures(observed), logged(observed)])
})

for (const [survivor, returnGapMs] of [
  ['controller', 0],
  ['controller', 1_000],
  ['witness', 0],
  ['witness', 1_000],
] as const)
  test(`the loss of two nodes is a lost quorum if the ${survivor} survives, and they return ${returnGapMs} ms apart`, async () => {
    const { world, pass, incidents, ...roles } = await cluster('kraft')
    const victims = ids.filter((id) => id !== roles[survivor])
    for (const id of victims) world.kill(id)
    await pass(8_000)
    for (const id of victims) {
      world.start(id)
      await pass(returnGapMs + 1)
    }
    await world.untilAllServe()
    await pass(2_000)
    for (const id of ids) {
      const [incident, ...others] = await incidents(id)
      assert.deepEqual(
        others.map((it) => it.summary),
        [],
      )
      assert.ok(incident !== undefined && incident.endedAt !== null)
      const [withoutQuorum, withoutLeader] = [incident.withoutQuorum?.ms ?? 0, incident.withoutLeader.ms ?? 0]
      assert.ok(8_000 <= withoutQuorum && withoutQuorum <= withoutLeader && withoutLeader < 11_000, `${withoutQuorum}, ${withoutLeader}`)
    }
  })
