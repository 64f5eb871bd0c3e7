// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { reassign } from '../../admin/rebalance/reassignments.ts'
import { apis } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { batchOf, createTopic, produceRaw, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { neverFlush } from '../../sim/without-fsync.ts'

const at = { topic: 't', partition: 0 }
const limit = { timeoutMs: requestMs }

/** Cuts the power of all nodes at once and restarts them. */
async function cutAllPower(world: ClusterWorld): Promise<void> {
  for (const id of world.nodes.keys()) world.kill(id, true)
  for (const id of world.nodes.keys()) world.start(id)
  await world.untilAllServe(20_000)
}

/** Returns the leader's record values once the ISR is complete. */
async function textsIn(world: ClusterWorld): Promise<readonly string[]> {
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 10_000)
  await world.clock.advance(500)
  return textsOf(world.recordsOf(world.leaderOf('t', 0), 't', 0))
}

test('with flush.messages=1, records acknowledged with acks=all survive a power loss on all nodes at any moment', async () => {
  for (let seed = 1; seed <= 6; seed++) {
    const world = new ClusterWorld(3, seed)
    await world.startAll()
    await createTopic(world, 't', 3, { 'flush.messages': '1', 'segment.index.bytes': '64', 'index.interval.bytes': '0' })
    for (const { disk } of world.nodes.values()) disk.syncsLate = true
    const client = world.client()
    const acknowledged: string[] = []
    let running = true
    const work = (async () => {
      for (let i = 0; running; i++) {
        await client.produce(at, [{ value: Buffer.from(String(i)) }], limit)
        acknowledged.push(String(i))
      }
    })().catch(() => undefined)
    await world.clock.advance(200 + seed * 37)
    const acknowledgedBefore = acknowledged.slice()
    running = false
    await cutAllPower(world)
    client.close()
    assert.ok(acknowledgedBefore.length > 10, `seed ${seed}: ${acknowledgedBefore.length} were acknowledged`)
    const found = new Set(await textsIn(world))
    assert.deepEqual(
      acknowledgedBefore.filter((it) => !found.has(it)),
      [],
      `seed ${seed}`,
    )
    await world.run(work)
  }
})

test('with flush.messages=1, acks=1 and acks=all wait for the fsyncs of the leader and the followers', async () => {
  const world = new ClusterWorld(3, 20)
  await world.startAll()
  await createTopic(world, 't', 3, { 'flush.messages': '1' })
  const leader = world.leaderOf('t', 0)
  const slow = [...world.nodes.keys()].find((id) => id !== leader) ?? 0
  const timed = async (acks: 1 | -1) => {
    const before = world.clock.mono()
    assert.equal((await produceRaw(world, leader, at, batchOf('a'), { acks, timeoutMs: 5_000 })).errorCode, ErrorCode.NONE)
    return world.clock.mono() - before
  }
  await timed(-1)
  world.node(slow).diskDelayMs = () => 300
  assert.ok((await timed(1)) >= 300, 'acks=1 waits for a slow follower')
  assert.ok((await timed(-1)) >= 300, 'acks=all waits for a slow follower')
  await world.clock.advance(1_000)
  world.node(slow).diskDelayMs = () => 0
  world.node(leader).diskDelayMs = () => 300
  assert.ok((await timed(1)) >= 300, "acks=1 waits for the leader's fsync")
})

test("a follower's fsync of one partition does not delay other partitions from the same leader", async () => {
  const world = new ClusterWorld(2, 21)
  await world.startAll()
  await createTopic(world, 't', 2, { 'flush.messages': '1' }, 2)
  await createTopic(world, 'u', 2, { 'flush.messages': neverFlush }, 2)
  const leader = world.leaderOf('t', 0)
  const lax = [0, 1].find((partition) => world.leaderOf('u', partition) === leader) ?? 0
  const follower = leader === 1 ? 2 : 1
  await produceRaw(world, leader, { topic: 'u', partition: lax }, batchOf('a'))
  world.node(follower).diskDelayMs = () => 400
  const strict = world.peer(leader)
  const body = { acks: -1, timeoutMs: 5_000, topicData: [{ name: 't', partitionData: [{ index: 0, records: batchOf('a') }] }] }
  let done = false
  const waits = strict.request(apis.produce, 12, body, { timeoutMs: requestMs }).then(() => (done = true))
  await world.clock.advance(50)
  const before = world.clock.mono()
  assert.equal((await produceRaw(world, leader, { topic: 'u', partition: lax }, batchOf('b'))).errorCode, ErrorCode.NONE)
  assert.ok(world.clock.mono() - before < 50)
  assert.equal(done, false)
  await world.run(waits)
  strict.close()
})

test('enabling flush.messages=1 at run time makes both existing and later records durable', async () => {
  const world = new ClusterWorld(3, 22)
  await world.startAll()
  await createTopic(world, 't', 3)
  for (const { disk } of world.nodes.values()) disk.syncsLate = true
  const client = world.client()
  await world.run(client.produce(at, [{ value: Buffer.from('before') }], limit))
  const peer = world.peer(1)
  const alter = {
    resources: [{ resourceType: 2, resourceName: 't', configs: [{ name: 'flush.messages', configOperation: 0, value: '1' }] }],
    validateOnly: false,
  }
  await world.run(peer.request(apis.incrementalAlterConfigs, apis.incrementalAlterConfigs.versionMax, alter, { timeoutMs: requestMs }))
  peer.close()
  await world.clock.advance(200)
  await world.run(client.produce(at, [{ value: Buffer.from('after') }], limit))
  client.close()
  await cutAllPower(world)
  assert.deepEqual(await textsIn(world), ['before', 'after'])
})

const logOn = (world: ClusterWorld, id: number) => [...(world.node(id).incarnation?.broker.partitions ?? [])][0]?.log

/** Starts to move the only replica of `t`, which has two records, to a broker with a slow disk. */
async function startMove(quorum: 'kraft' | 'zookeeper') {
  const world = new ClusterWorld(3, 31, {}, { quorum })
  await world.startAll()
  await createTopic(world, 't', 1)
  const from = world.leaderOf('t', 0)
  const to = (from % 3) + 1
  await produceRaw(world, from, at, batchOf('a', 'b'))
  world.node(to).diskDelayMs = () => 20
  await world.run(reassign(world.admin(), [{ ...at, to: [to] }]))
  return { world, from, to, isMoved: () => world.partition('t', 0)?.replicas.join() === String(to) }
}

for (const quorum of ['kraft', 'zookeeper'] as const) {
  for (const crashes of [false, true]) {
    test(`${quorum}: a moved replica survives a power loss right after the move${crashes ? ', also if it crashed while copying' : ''}`, async () => {
      const { world, to, isMoved } = await startMove(quorum)
      if (crashes) {
        await world.until(() => logOn(world, to)?.logEndOffset === 2, 10_000)
        world.kill(to)
        world.start(to)
      }
      await world.until(isMoved, 20_000)
      assert.equal(logOn(world, to)?.flushedOffset, 2)
      await cutAllPower(world)
      await world.until(() => world.leaderOf('t', 0) === to, 20_000)
      assert.deepEqual(textsOf(world.recordsOf(to, 't', 0)), ['a', 'b'])
    })
  }
}

test('a move completes although records arrive faster than the new replica can flush', async () => {
  const { world, from, isMoved } = await startMove('kraft')
  for (let sent = 0; sent < 500 && !isMoved(); sent++) await produceRaw(world, from, at, batchOf('c'))
  assert.ok(isMoved())
})

test("new replicas also flush the records between a stalled high watermark and the leader's epoch", async () => {
  const world = new ClusterWorld(4, 32, { 'replica.fetch.max.bytes': '1024' }, { quorum: 'kraft', controllers: 1 })
  await world.startAll()
  await createTopic(world, 't', 2, { 'min.insync.replicas': '2' })
  const untilIsr = (ids: string) => world.until(() => world.partition('t', 0)?.isr.toSorted().join() === ids, 60_000)
  await world.run(reassign(world.admin(), [{ ...at, to: [2, 3] }]))
  await untilIsr('2,3')
  world.kill(3)
  await untilIsr('2')
  await world.clock.advance(200)
  for (let sent = 0; sent < 10; sent++) await produceRaw(world, 2, at, batchOf('x'.repeat(900)), { acks: 1 })
  await world.stop(2)
  world.start(2)
  await untilIsr('2')
  await world.run(reassign(world.admin(), [{ ...at, to: [1, 4] }]))
  await untilIsr('1,4')
  assert.deepEqual([logOn(world, 1)?.flushedOffset, logOn(world, 4)?.flushedOffset], [10, 10])
})
