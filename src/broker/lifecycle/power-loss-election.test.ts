// @tier integration
// @needs only-cpu
// @seconds 6
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../base/units.ts'
import { apis } from '../../protocol/apis.ts'
import { ask, createTopic, requestMs, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { withoutFsync } from '../../sim/without-fsync.ts'

const at = { topic: 't', partition: 0 }
const value = (text: string) => [{ value: Buffer.from(text) }]
const written = ['a', 'b', 'c', 'd', 'e']

/**
 * Starts seven nodes, so that the quorum survives three failures, and writes unflushed records to a partition with three replicas and
 * min.insync.replicas=2.
 */
async function setUp(seed: number, properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(7, seed, { ...withoutFsync, ...properties })
  await world.startAll()
  await createTopic(world, 't', 3, { 'min.insync.replicas': '2' })
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 5_000)
  const client = world.client()
  for (const text of written) await world.run(client.produce(at, value(text), { timeoutMs: requestMs }))
  client.close()
  return { world, replicas: world.partition('t', 0)?.replicas ?? [] }
}

const texts = (world: ClusterWorld, id: NodeId) => textsOf(world.recordsOf(id, 't', 0))
const elrOf = (world: ClusterWorld) => world.partition('t', 0)?.eligibleLeaderReplicas ?? []

test('a node that lost power is not elected leader, even if it was the last ISR member', async () => {
  let losses = 0
  for (let seed = 1; seed <= 6; seed += 1) {
    const { world, replicas } = await setUp(seed)
    const [powerless = -1, ...others] = replicas
    world.kill(powerless, true)
    for (const id of others) world.kill(id)
    await world.until(() => world.activeController() !== null && world.leaderOf('t', 0) === -1, 20_000)
    world.start(powerless)
    await world.until(() => world.node(powerless).incarnation?.started === true, 10_000)
    assert.equal(world.leaderOf('t', 0), -1, 'no replica with all records is up')
    if (texts(world, powerless).length < written.length) losses += 1
    assert.ok(!elrOf(world).includes(powerless) && elrOf(world).length > 0, `eligible: ${elrOf(world).join()}`)
    for (const id of others) world.start(id)
    await world.until(() => world.partition('t', 0)?.isr.length === 3, 20_000)
    for (const id of replicas) assert.deepEqual(texts(world, id), written, `node ${id}, seed ${seed}`)
  }
  assert.ok(losses > 0, 'at least one seed loses unflushed records')
})

test('nodes that were all killed lose no records and elect a leader automatically', async () => {
  const { world, replicas } = await setUp(11)
  for (const id of world.nodes.keys()) world.kill(id)
  await world.startAll(20_000)
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 20_000)
  for (const id of replicas) assert.deepEqual(texts(world, id), written)
})

test('after a power loss on all nodes, the longest log leads once all replicas are back, also under a new controller', async () => {
  const { world, replicas } = await setUp(13)
  const [late = -1] = replicas
  await world.run(Promise.all([...(world.node(late).incarnation?.broker.partitions ?? [])].map((it) => it.flush())))
  // This broker leaves the ISR first, so it does not join the ELR.
  world.kill(late, true)
  await world.until(() => world.partition('t', 0)?.isr.length === 2, 20_000)
  await world.clock.advance(100)
  for (const id of world.nodes.keys()) world.kill(id, true)
  assert.ok(replicas.some((id) => texts(world, id).length < written.length))
  for (const id of world.nodes.keys()) if (id !== late) world.start(id)
  await world.until(() => world.lines.at(-1)?.includes(`Cannot elect a leader for t-0: broker ${late} is down`) === true, 30_000)
  const controller = world.activeController() ?? -1
  world.kill(controller)
  for (const id of [controller, late]) world.start(id)
  await world.untilAllServe(20_000)
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 20_000)
  for (const id of replicas) assert.deepEqual(texts(world, id), written)
})

test('with unclean recovery disabled, only an unclean election restores a leader: the last known one', async () => {
  const { world, replicas } = await setUp(12, { 'odradek.unclean.recovery.enable': 'false' })
  for (const id of replicas) world.kill(id, true)
  await world.until(() => world.activeController() !== null && world.leaderOf('t', 0) === -1, 20_000)
  for (const id of replicas) world.start(id)
  await world.untilAllServe(20_000)
  await world.clock.advance(3_000)
  const [lastKnown = -1] = world.partition('t', 0)?.lastKnownElr ?? []
  assert.ok(world.leaderOf('t', 0) === -1 && replicas.includes(lastKnown))
  const topicPartitions = [{ topic: 't', partitions: [0] }]
  const body = { electionType: 1, topicPartitions, timeoutMs: requestMs }
  const response = await ask(world, 1, apis.electLeaders, body)
  assert.equal(response.replicaElectionResults[0]?.partitionResult[0]?.errorCode, 0)
  await world.until(() => world.partition('t', 0)?.isr.length === 3, 20_000)
  assert.ok(
    world.lines.some((line) => line.includes(`→ ${lastKnown}`)),
    world.describe(),
  )
})
