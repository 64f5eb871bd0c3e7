// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { transientFailureMsMax } from '../../../base/lasting-failure.ts'
import { createTopic, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type LogLine } from '../../../sim/cluster-world.ts'

const ids = [1, 2, 3]

function cluster(nodes: number, seed: number, quorum: 'kraft' | 'zookeeper') {
  const lines: LogLine[] = []
  const world = new ClusterWorld(nodes, seed, {}, { quorum, onLine: (line) => lines.push(line) })
  // Slow disks widen the window in which a controller listens but has not opened its log.
  for (const node of world.nodes.values()) node.diskDelayMs = () => world.prng.fraction() * 10 * node.id
  const warnings = () => lines.filter((it) => it.level === 'warn' || it.level === 'error').map((it) => `${it.event}: ${it.message}`)
  return { world, lines, warnings }
}

async function stopTogether(world: ClusterWorld): Promise<void> {
  const stops = [...world.nodes.values()].map(async ({ id, incarnation }) => {
    await incarnation?.broker.stop()
    await incarnation?.controller.stop()
    world.kill(id)
  })
  await world.run(Promise.all(stops))
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  describe(`healthy starts and stops log no warnings (${quorum})`, () => {
    for (const nodes of [1, 3]) {
      test(`${nodes} nodes start, stop together and restart on their data`, async () => {
        for (const seed of [1, 2, 3]) {
          const { world, warnings } = cluster(nodes, seed, quorum)
          await world.startAll()
          await createTopic(world, 't', nodes, {}, 3)
          await stopTogether(world)
          await world.startAll()
          await stopTogether(world)
          assert.deepEqual(warnings(), [], `seed ${seed}`)
        }
      })
    }

    test('a rolling restart that does not wait for the ISR between nodes', async () => {
      for (const seed of [1, 2, 3]) {
        const { world, warnings } = cluster(3, seed, quorum)
        await world.startAll()
        await createTopic(world, 't', 3, {}, 6)
        for (const id of [...ids, ...ids]) {
          await world.stop(id)
          world.start(id)
          await world.untilAllServe()
        }
        await world.clock.advance(1_000)
        assert.deepEqual(warnings(), [], `seed ${seed}`)
      }
    })
  })
}

test('a voter that stays unavailable is reported only after the grace period', async () => {
  const { world, warnings } = cluster(3, 1, 'kraft')
  // Node 2 opens its listener and then hangs on its disk; node 3 is down.
  const hung = world.node(2)
  await world.startAll()
  await stopTogether(world)
  hung.diskDelayMs = () => 600_000
  world.start(2)
  world.start(1)
  const refusals = () => warnings().filter((it) => it.startsWith('raft-peer-refuses'))
  await world.clock.advance(transientFailureMsMax - 100)
  assert.deepEqual(refusals(), [])
  await world.clock.advance(3 * transientFailureMsMax)
  assert.equal(refusals().length, 1)
  assert.match(refusals()[0] ?? '', /controller 2 failed: Vote was rejected with BROKER_NOT_AVAILABLE/)
})

test('the new leader logs the ISR expansion when a killed leader returns', async () => {
  const { world, lines } = cluster(3, 1, 'kraft')
  await world.startAll()
  await createTopic(world, 't', 3)
  for (let round = 0; round < 3; round += 1) {
    const leader = world.leaderOf('t', 0)
    world.kill(leader)
    await world.until(() => ![leader, -1].includes(world.leaderOf('t', 0)), requestMs)
    lines.length = 0
    world.start(leader)
    await world.until(() => lines.some((it) => it.event === 'isr-expanded'), requestMs)
    assert.equal(
      lines.find((it) => it.event === 'isr-expanded')?.message,
      `t-0: Expanding ISR from ${[1, 2, 3].filter((id) => id !== leader).join()} to 1,2,3`,
    )
  }
})
