// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../base/units.ts'
import { createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { DiskLatencyState } from './disk-latency-state.ts'

/** After a leader change between slow disks, a produce can take as long as five slow fsyncs. */
const limit = { timeoutMs: 25_000 }
const at = { topic: 't', partition: 0 }
const slowSyncMs = 2_500

test('three consecutive slow probes mark a disk slow, and three much faster ones mark it fast', () => {
  const latency = new DiskLatencyState(2000)
  const after = (...probes: readonly number[]) => probes.map((ms) => (latency.onProbed(ms), latency.isSlow))
  assert.deepEqual(after(5, 3000, 2000, 1999, 2000, 9000), [false, false, false, false, false, false])
  assert.deepEqual(after(2000, 600, 600, 600), [true, true, true, true])
  assert.deepEqual(after(10, 20, 600, 10, 20, 30), [true, true, true, true, true, false])
})

async function cluster(seed: number, configs: Readonly<Record<string, string>>) {
  const world = new ClusterWorld(3, seed, { 'odradek.broker.demotion.enable': 'false' })
  await world.startAll()
  await createTopic(world, 't', 3, { 'min.insync.replicas': '2', ...configs })
  const client = world.client()
  const produce = async () => {
    const before = world.clock.mono()
    await world.run(client.produce(at, [{ value: Buffer.from('x') }], limit))
    return world.clock.mono() - before
  }
  return { world, produce }
}

const isrOf = (world: ClusterWorld) => world.partition('t', 0)?.isr ?? []

async function untilLeaderChanges(world: ClusterWorld, leader: NodeId, produce: () => Promise<number>): Promise<number> {
  const began = world.clock.mono()
  while (world.leaderOf('t', 0) === leader && world.clock.mono() - began < 60_000) {
    await produce()
    await world.clock.advance(100)
  }
  return world.clock.mono() - began
}

test('a leader with a slow disk gives up leadership and stays out of the ISR until the disk recovers', async () => {
  const { world, produce } = await cluster(1, { 'flush.messages': '1' })
  await produce()
  const leader = world.leaderOf('t', 0)
  world.node(leader).diskDelayMs = () => slowSyncMs
  assert.ok((await produce()) >= slowSyncMs, 'the produce waits for the slow fsync')
  const tookMs = await untilLeaderChanges(world, leader, produce)
  assert.ok(tookMs <= 15_000, `leadership moved after ${tookMs} ms`)
  await world.clock.advance(5_000)
  for (let i = 0; i < 30; i++) {
    assert.ok((await produce()) < 100)
    await world.clock.advance(500)
  }
  assert.equal(isrOf(world).includes(leader), false)
  world.node(leader).diskDelayMs = () => 1
  await world.until(() => isrOf(world).length === 3, 30_000)
})

test('without flush.messages, a leader with a slow disk gives up leadership but rejoins the ISR', async () => {
  const { world, produce } = await cluster(2, {})
  await produce()
  const leader = world.leaderOf('t', 0)
  world.node(leader).diskDelayMs = () => slowSyncMs
  assert.ok((await untilLeaderChanges(world, leader, produce)) <= 15_000)
  await world.until(() => isrOf(world).length === 3, 10_000)
})

test('when all disks are slow, leadership does not keep moving and produces succeed', async () => {
  const { world, produce } = await cluster(3, { 'flush.messages': '1' })
  await produce()
  for (const node of world.nodes.values()) node.diskDelayMs = () => slowSyncMs
  const leaders: NodeId[] = []
  for (let i = 0; i < 40; i++) {
    await produce()
    const leader = world.leaderOf('t', 0)
    if (leader !== leaders.at(-1)) leaders.push(leader)
  }
  assert.ok(leaders.length <= 4, leaders.join())
  assert.ok(isrOf(world).length >= 2)
})
