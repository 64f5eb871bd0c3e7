// @needs only-cpu
// @always lost records
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { endMaintenance, startMaintenance } from '../../../admin/maintenance.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { keepReplicationFactor, reassign } from '../../../admin/rebalance/reassignments.ts'
import { restoreTopic } from '../../../admin/restore/restore-topic.ts'
import { createPartitions, createTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { describeTopic } from '../../../admin/topics.ts'
import { joinWaitMs } from '../../../controller/state/cluster/node-joins.ts'
import { isReassigning } from '../../../metadata/partition-image.ts'
import { repairStateText } from '../../../metadata/repair-state.ts'
import { markedTopicIds } from '../../../metadata/replica-growth.ts'
import { alterConfigs, describeConfigs } from '../../../network/client/configs.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC } from '../../../protocol/internal-topics.ts'
import { timerTopicOf } from '../../../protocol/queues/job-timers.ts'
import { ask, batchOf, produceRaw, textsOf } from '../../../sim/cluster-requests.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'
import { start as startWithBackups } from '../backups/backup-restore-fixture.test.ts'

const defaults = ['t', OFFSETS_TOPIC, TRANSACTIONS_TOPIC, SHARE_STATE_TOPIC]
const small = {
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
}
const slowCopies = { 'odradek.replica.repair.bytes.per.second': '10000' }
const limitMs = 120_000

/** Three brokers, of which only the first has started. It has the topics `defaults`. */
async function firstHost(options: ClusterWorldOptions, properties: Readonly<Record<string, string>> = {}) {
  const controllers = options.hasSeparateRoles === true ? (options.controllers ?? 0) : 0
  const world = new ClusterWorld(controllers + 3, 1, { ...small, ...properties }, options)
  const first = controllers + 1
  for (let id = 1; id <= first; id += 1) world.start(id)
  await world.clock.advance(2 * joinWaitMs)
  await ask(world, first, apis.metadata, { topics: defaults.map((name) => ({ name })), allowAutoTopicCreation: true })
  await world.clock.advance(1_000)
  assert.deepEqual(factorsOf(world, defaults), [1, 1, 1, 1])
  return { world, first }
}

const oneVoter = { quorum: 'kraft', controllers: 1 } as const

function partitionsOf(world: ClusterWorld, topic: string) {
  return (
    world
      .image()
      .topics.byName(topic)
      ?.partitions.filter((it) => it !== undefined) ?? []
  )
}

/** The fewest complete replicas that a partition of each topic has. */
function factorsOf(world: ClusterWorld, topics: readonly string[]): number[] {
  return topics.map((topic) => Math.min(...partitionsOf(world, topic).map((it) => it.replicas.length - it.addingReplicas.length)))
}

function isCopying(world: ClusterWorld, topic: string): boolean {
  return partitionsOf(world, topic).some(isReassigning)
}

async function joinOthers(world: ClusterWorld): Promise<void> {
  for (const id of [2, 3]) world.start(id)
  await world.clock.advance(30_000)
}

/** Returns the values, which take several seconds to copy with `slowCopies`. */
async function fill(world: ClusterWorld, topic: string): Promise<string[]> {
  const values = Array.from({ length: 40 }, (_, at) => String(at).repeat(2_000))
  for (const value of values) await write(world, topic, value)
  return values
}

async function write(world: ClusterWorld, topic: string, value: string): Promise<void> {
  const { errorCode } = await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, batchOf(value))
  assert.equal(errorCode, ErrorCode.NONE)
}

function setGrowth(world: ClusterWorld, isEnabled: boolean): Promise<void> {
  const changes = [{ name: 'odradek.replica.growth.enable', value: String(isEnabled), operation: 'set' }] as const
  return world.run(alterConfigs(world.admin(), [{ type: 'broker', name: '', changes }]))
}

for (const [name, options] of [
  ['dedicated controllers', { quorum: 'kraft', controllers: 3, hasSeparateRoles: true }],
  ['ZooKeeper', { quorum: 'zookeeper' }],
] as const) {
  test(`topics grow under writes and through a change of the controller, and then survive their first disk (${name})`, async () => {
    const { world, first } = await firstHost(options, slowCopies)
    const configs = [{ name: 'min.insync.replicas', value: '2' }]
    await world.run(createTopic(world.admin(), { name: 'strict', configs }))
    const written = await fill(world, 't')
    await fill(world, 'strict')
    const partitions = [{ partitionIndex: 0, committedOffset: 7, committedMetadata: null }]
    await ask(world, first, apis.offsetCommit, { groupId: 'g', topics: [{ name: 't', partitions }] }, 9)
    const offsetRecords = world.recordsOf(first, OFFSETS_TOPIC, 0).length
    assert.ok(offsetRecords > 0)

    for (const id of [first + 1, first + 2]) world.start(id)
    await world.until(() => isCopying(world, 't'), limitMs)
    // With ZooKeeper, this also restarts the only replica.
    const controller = world.activeController() ?? first
    await world.stop(controller)
    world.start(controller)
    await world.untilAllServe(limitMs)
    await world.until(() => world.leaderOf('t', 0) === first, limitMs)
    await world.clock.advance(1_000)

    const topics = [...defaults, 'strict']
    let writesWhileCopying = 0
    for (let step = 0; factorsOf(world, topics).some((it) => it < 3); step += 1) {
      assert.ok(step < 500, 'the topics grow')
      if (isCopying(world, 't') && isCopying(world, 'strict')) writesWhileCopying += 1
      for (const topic of ['t', 'strict']) await write(world, topic, `late ${step}`)
      written.push(`late ${step}`)
      await world.clock.advance(250)
    }
    assert.ok(writesWhileCopying > 10, 'the copies are throttled')
    await world.clock.advance(2_000)
    assert.deepEqual([markedTopicIds(world.image()), repairStateText(world.image())], [[], ''])

    world.kill(first, true)
    const hasOtherLeader = (topic: string): boolean => world.activeController() !== null && world.leaderOf(topic, 0) > first
    await world.until(() => topics.every(hasOtherLeader), limitMs)
    await world.clock.advance(1_000)
    await write(world, 't', 'last')
    assert.deepEqual(textsOf(world.recordsOf(world.leaderOf('t', 0), 't', 0)), [...written, 'last'])
    assert.equal(world.recordsOf(world.leaderOf(OFFSETS_TOPIC, 0), OFFSETS_TOPIC, 0).length, offsetRecords)
  })
}

test('the topics of a single voter grow when plain brokers start a moment later', async () => {
  const events = new Set<string>()
  const world = new ClusterWorld(3, 1, small, { ...oneVoter, onLine: ({ event }) => void events.add(event) })
  const voter = world.start(1)
  await world.until(() => voter.started, limitMs)
  assert.equal((await world.run(createTopic(world.admin(), { name: 't', partitions: 50 }))).replicationFactor, 1)
  await world.clock.advance(800)
  await joinOthers(world)
  assert.deepEqual(factorsOf(world, ['t']), [3])
  assert.ok(events.has('replica-moves-started'))
})

test('a topic grows with each host, and clients see no mark', async () => {
  const { world } = await firstHost(oneVoter)
  assert.equal(world.image().configs.ofTopic('t').size, 0)
  const [cluster] = await world.run(describeConfigs(world.admin(), [{ type: 'broker', name: '' }]))
  assert.ok(cluster?.configs.every((it) => !it.name.includes('grow')))
  world.start(2)
  await world.clock.advance(30_000)
  assert.deepEqual(factorsOf(world, defaults), [2, 2, 2, 2])
  await world.run(createPartitions(world.admin(), 't', 3))
  // A rebalance chooses no replication factor.
  await world.run(reassign(world.admin(), [{ topic: 't', partition: 0, to: [2, 1] }], { keepFactor: true }))
  world.start(3)
  await world.clock.advance(30_000)
  assert.deepEqual(factorsOf(world, defaults), [3, 3, 3, 3])
})

test('replicas that a user has chosen stay', async () => {
  const { world } = await firstHost(oneVoter, { 'transaction.state.log.replication.factor': '1' })
  const admin = world.admin()
  await world.run(createTopic(admin, { name: 'counted', replicationFactor: 1 }))
  await world.run(createTopic(admin, { name: 'assigned', assignment: [[1]] }))
  await world.run(createTopic(admin, { name: 'copy', replicationFactor: 1, factorCopiedFrom: 'counted' }))
  await world.run(createTopic(admin, { name: 'altered' }))
  for (const topic of ['altered', SHARE_STATE_TOPIC])
    await world.run(keepReplicationFactor(admin, [{ topic, partition: 0, replicas: [1] }]))
  await joinOthers(world)
  assert.deepEqual(factorsOf(world, ['counted', 'assigned', 'copy', 'altered']), [1, 1, 1, 1])
  assert.deepEqual(factorsOf(world, defaults), [3, 3, 1, 1])

  for (const topic of ['t', OFFSETS_TOPIC]) await world.run(reassign(admin, [{ topic, partition: 0, to: [1, 2] }]))
  await world.stop(3)
  world.start(3)
  await world.clock.advance(30_000)
  assert.deepEqual(factorsOf(world, defaults), [2, 2, 1, 1])
})

test('default.replication.factor is a choice for ordinary topics only', async () => {
  const { world } = await firstHost(oneVoter, { 'default.replication.factor': '1' })
  await joinOthers(world)
  assert.deepEqual(factorsOf(world, defaults), [1, 3, 3, 3])
})

test("a queue's topics grow together, also if it adopts a topic", async () => {
  const { world } = await firstHost(oneVoter)
  const partsOf = async (name: string, replicationFactor?: number): Promise<string[]> => {
    const { deadLetterTopic } = await world.run(createQueue(world.admin(), { name, replicationFactor }))
    await ask(world, 1, apis.metadata, { topics: [{ name: timerTopicOf(name) }], allowAutoTopicCreation: true })
    return [name, deadLetterTopic, timerTopicOf(name)]
  }
  const parts = [await partsOf('new'), await partsOf('t'), await partsOf('chosen', 1)]
  await world.clock.advance(1_000)
  await joinOthers(world)
  assert.deepEqual(
    parts.map((it) => factorsOf(world, it).join()),
    ['3,3,3', '3,3,3', '1,1,1'],
  )
})

test('the switch cancels the copies, and growth continues when it is on again', async () => {
  const { world } = await firstHost(oneVoter, slowCopies)
  await fill(world, 't')
  for (const id of [2, 3]) world.start(id)
  await world.until(() => isCopying(world, 't'), limitMs)
  await setGrowth(world, false)
  await world.clock.advance(30_000)
  assert.deepEqual(world.partition('t', 0)?.replicas, [1])
  await setGrowth(world, true)
  await world.until(() => factorsOf(world, defaults).every((it) => it === 3), limitMs)
})

test('a copy to a broker that dies is given up, and a cancelled one does not start again at once', async () => {
  const { world } = await firstHost(oneVoter, slowCopies)
  await fill(world, 't')
  world.start(2)
  await world.until(() => isCopying(world, 't'), limitMs)
  world.kill(2)
  await world.until(() => !isCopying(world, 't'), limitMs)
  assert.deepEqual(world.partition('t', 0)?.replicas, [1])
  world.start(3)
  await world.until(() => isCopying(world, 't'), limitMs)
  await world.run(reassign(world.admin(), [{ topic: 't', partition: 0, to: null }]))
  await world.clock.advance(60_000)
  assert.deepEqual(world.partition('t', 0)?.replicas, [1])
})

test('a host that joins while another is down replaces it, and adds no third replica', async () => {
  const { world } = await firstHost(oneVoter, { 'odradek.replica.repair.delay.ms': '60000' })
  world.start(2)
  await world.clock.advance(30_000)
  assert.deepEqual(factorsOf(world, defaults), [2, 2, 2, 2])
  world.kill(2)
  await world.until(() => world.partition('t', 0)?.isr.length === 1, limitMs)
  world.start(3)
  await world.clock.advance(90_000)
  assert.deepEqual(world.partition('t', 0)?.replicas, [1, 3])
  // With three replicas, the minimum ISR would be 2.
  await world.stop(3)
  await write(world, 't', 'a')
})

test('a topic grows onto no broker in maintenance, and continues when that ends', async () => {
  const { world } = await firstHost(oneVoter)
  const admin = world.admin()
  await setGrowth(world, false)
  await joinOthers(world)
  await world.run(startMaintenance(admin, await world.run(readHealthState(admin)), 3))
  await setGrowth(world, true)
  const used = new Set<number>()
  await world.until(() => {
    for (const id of world.partition('t', 0)?.replicas ?? []) used.add(id)
    return factorsOf(world, defaults).every((it) => it === 2)
  }, limitMs)
  await world.clock.advance(10_000)
  assert.deepEqual(
    [[...used], factorsOf(world, defaults)],
    [
      [1, 2],
      [2, 2, 2, 2],
    ],
  )
  await world.run(endMaintenance(admin, await world.run(readHealthState(admin)), 3))
  await world.until(() => factorsOf(world, defaults).every((it) => it === 3), limitMs)
})

test('a deleted topic leaves no mark', async () => {
  const { world } = await firstHost(oneVoter)
  assert.equal(markedTopicIds(world.image()).length, 1)
  const admin = world.admin()
  await world.run(deleteTopic(admin, await world.run(describeTopic(admin, 't'))))
  await world.clock.advance(2_000)
  assert.deepEqual(markedTopicIds(world.image()), [])
})

test('a deleted topic that is restored on its only host grows', async () => {
  const { world } = await firstHost(oneVoter)
  const admin = world.admin()
  await write(world, 't', 'a')
  await world.run(deleteTopic(admin, await world.run(describeTopic(admin, 't'))))
  await world.clock.advance(2_000)
  await world.run(restoreTopic(admin, 't'))
  await joinOthers(world)
  assert.deepEqual(textsOf(world.recordsOf(3, 't', 0)), ['a'])
})

for (const [replicationFactor, expected] of [
  [undefined, 3],
  [1, 1],
] as const)
  test(`a restore to one broker with replication factor ${replicationFactor} ends with ${expected} replica(s)`, async () => {
    const { world, backUp, restore, data } = await startWithBackups(3, {}, oneVoter)
    await backUp([{ logs: [{ batches: [data(0, ['a'])] }] }])
    for (const id of [2, 3]) await world.stop(id)
    await restore({ replicationFactor })
    assert.deepEqual(factorsOf(world, ['t']), [1])
    await joinOthers(world)
    assert.deepEqual(factorsOf(world, ['t']), [expected])
  })
