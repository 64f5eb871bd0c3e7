// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Millis, NodeId } from '../../base/units.ts'
import { isMetadata, slowDisk } from '../../sim/campaign/slow/fault.ts'
import { createTopic } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { withoutFsync } from '../../sim/without-fsync.ts'

/** After a leader change between slow disks, a produce can take as long as five slow fsyncs. */
const limit = { timeoutMs: 25_000 }
const at = { topic: 't', partition: 0 }
const slowSyncMs = 2_500

async function cluster(seed: number, configs: Readonly<Record<string, string>>, properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(3, seed, { 'odradek.broker.demotion.enable': 'false', ...properties })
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

/** The fsyncs that start in the next `ms` end together. */
function stall(world: ClusterWorld, id: NodeId, ms: Millis): void {
  const endsAt = world.clock.mono() + ms
  slowDisk(world, id, (path) => (isMetadata(path) ? 0 : Math.max(0, endsAt - world.clock.mono())))
}

for (const role of ['leader', 'follower']) {
  test(`a ${role} whose disk has stalled leaves the ISR, and stays out until the disk recovers`, async () => {
    const { world, produce } = await cluster(1, { 'flush.messages': '1' })
    await produce()
    const leader = world.leaderOf('t', 0)
    const stalled = role === 'leader' ? leader : (leader % 3) + 1
    stall(world, stalled, 30_000)
    assert.ok((await produce()) < 5_000)
    for (let i = 0; i < 30; i++) {
      assert.ok((await produce()) < 100)
      await world.clock.advance(500)
    }
    assert.equal(isrOf(world).includes(stalled), false)
    assert.match(world.lines.join('\n'), /log-directory-stalled/)
    await world.until(() => isrOf(world).length === 3, 15_000)
  })
}

test('a leader with a slow disk gives up leadership, and as a follower does not leave at every fsync', async () => {
  const { world, produce } = await cluster(1, { 'flush.messages': '1' })
  await produce()
  const leader = world.leaderOf('t', 0)
  world.node(leader).diskDelayMs = () => 2 * slowSyncMs
  const tookMs = await untilLeaderChanges(world, leader, produce)
  assert.ok(tookMs <= 5_000, `leadership moved after ${tookMs} ms`)
  // The first slow probe ends meanwhile.
  await world.clock.advance(20_000)
  assert.equal(isrOf(world).length, 3)
  const epoch = world.partition('t', 0)?.partitionEpoch
  for (let i = 0; i < 5; i++) await produce()
  assert.equal(world.partition('t', 0)?.partitionEpoch, epoch)
})

for (const [reason, configs, properties] of [
  ['the ISR needs it', { 'min.insync.replicas': '3' }, {}],
  ['odradek.log.dir.slow.sync.ms is 0', {}, { 'odradek.log.dir.slow.sync.ms': '0' }],
] as const) {
  test(`a leader whose disk has stalled stays if ${reason}`, async () => {
    const { world, produce } = await cluster(2, { 'flush.messages': '1', ...configs }, properties)
    await produce()
    const before = world.partition('t', 0)
    stall(world, world.leaderOf('t', 0), 8_000)
    assert.ok((await produce()) >= 8_000)
    assert.equal(world.partition('t', 0), before)
  })
}

test('a follower whose disk has stalled stays if the ISR needs it', async () => {
  const { world, produce } = await cluster(2, { 'flush.messages': '1', 'min.insync.replicas': '3' })
  await produce()
  const before = world.partition('t', 0)
  stall(world, (world.leaderOf('t', 0) % 3) + 1, 8_000)
  assert.ok((await produce()) >= 8_000)
  assert.equal(world.partition('t', 0), before)
})

test('without fsyncs, no write waits for a stalled fsync', async () => {
  const { world, produce } = await cluster(2, {}, withoutFsync)
  await produce()
  stall(world, world.leaderOf('t', 0), 30_000)
  for (let i = 0; i < 30; i++) {
    assert.ok((await produce()) < 100)
    await world.clock.advance(500)
  }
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
