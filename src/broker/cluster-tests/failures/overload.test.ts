// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readTimeline } from '../../../admin/incidents/timeline.ts'
import type { Millis, NodeId } from '../../../base/units.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ClusterWorld, type ClusterWorldOptions } from '../../../sim/cluster-world.ts'

const fixedTimeouts = { 'odradek.adaptive.timeout.max.ms': '0' }

async function cluster(size: number, options: ClusterWorldOptions, properties: Readonly<Record<string, string>> = {}) {
  const zookeeper = options.quorum === 'zookeeper' ? { 'zookeeper.session.timeout.ms': '6000' } : {}
  const world = new ClusterWorld(size, 1, { ...zookeeper, ...properties }, { ensemble: { tickMs: 500 }, ...options })
  await world.startAll()
  await world.clock.advance(1_000)
  world.lines.length = 0
  const count = (event: string): number => world.lines.filter((it) => it.includes(` ${event}:`)).length
  const running = (id: NodeId) => world.node(id).incarnation ?? assert.fail(`node ${id} is down`)
  const timeout = { timeoutMs: 30_000 }
  return {
    world,
    count,
    running,
    disruptions: () => ({ elections: count('controller-elected'), fencings: count('broker-fenced') }),
    /** One after the other, so that the brokers are never all silent. */
    stall: async (ids: readonly NodeId[], ms: Millis): Promise<void> => {
      for (const id of ids) {
        running(id).process.block(ms)
        await world.clock.advance(ms + 300)
      }
    },
    failoverMs: (id: NodeId): Promise<Millis> => {
      world.freeze(id)
      return world.until(() => world.image().brokers.byId(id)?.fenced === true, 10_000)
    },
    create: async (numPartitions: number, replicationFactor: number): Promise<void> => {
      const request = { topics: [{ name: 't', numPartitions, replicationFactor, assignments: [], configs: [] }], ...timeout }
      await world.run(world.peer(size).request(apis.createTopics, 7, request, timeout))
    },
  }
}

const undisturbed = { elections: 0, fencings: 0 }
const separateRoles = { quorum: 'kraft', controllers: 3, hasSeparateRoles: true } as const
const brokers = [4, 5, 6]

test('stalls that most brokers share fence nobody, and failover is quick again afterwards', async () => {
  const { world, stall, disruptions, count, failoverMs, running } = await cluster(6, separateRoles)
  for (const ms of [700, 700, 2_000, 2_500, 4_000]) await stall(brokers, ms)
  for (const id of [4, 5]) running(id).process.block(3_000)
  await world.clock.advance(4_000)
  assert.deepEqual(disruptions(), undisturbed, world.describe())
  assert.equal(running(world.activeController() ?? 1).controller.status()?.extendedTimeoutsMs?.session, 9_000)
  await world.clock.advance(36_000)
  assert.deepEqual([count('sessions-extended'), count('sessions-restored')], [1, 1])
  assert.ok((await failoverMs(4)) < 1_400)
})

test('with fixed timeouts, such stalls fence every broker', async () => {
  const { stall, count } = await cluster(6, separateRoles, fixedTimeouts)
  for (const ms of [700, 700, 2_000]) await stall(brokers, ms)
  assert.equal(count('broker-fenced'), 3)
})

test('long stalls that begin without warning stop causing fencings', async () => {
  const { world, stall, disruptions } = await cluster(6, separateRoles)
  await stall([...brokers, ...brokers], 2_000)
  world.lines.length = 0
  await stall([...brokers, ...brokers], 2_000)
  assert.deepEqual(disruptions(), undisturbed, world.describe())
})

test('neither the stalls of one broker nor one pause of all extend a session', async () => {
  const { stall, count, failoverMs } = await cluster(6, separateRoles)
  await stall([4, 4, 4, 4, 5, 6], 900)
  assert.ok((await failoverMs(4)) < 1_400)
  assert.equal(count('sessions-extended'), 0)
})

test('a broker that hangs in an overloaded cluster is fenced within 9 s, and its lease is not extended', async () => {
  const { world, stall, failoverMs, running } = await cluster(6, separateRoles)
  for (const ms of [900, 900, 3_000, 3_000]) await stall(brokers, ms)
  const { broker } = running(4)
  assert.equal(broker.hasSession, true)
  world.freeze(4)
  await world.clock.advance(1_300)
  assert.equal(broker.hasSession, false)
  assert.ok((await failoverMs(4)) <= 7_700)
  await world.clock.advance(100)
  const { incidents } = await world.run(readTimeline(running(5).broker.recentChanges, world.clock))
  assert.match(incidents[0]?.events.find((it) => it.type === 'timeoutsExtended')?.text ?? '', /sessions were 7700 ms longer/)
})

for (const quorum of ['kraft', 'zookeeper'] as const) {
  test(`${quorum}: a controller that stalls on a large request is not replaced, though it has written nothing`, async () => {
    const { world, create, stall, disruptions } = await cluster(3, { quorum })
    await create(10_000, 4)
    assert.equal(world.image().topics.partitionCount, 0)
    await stall([world.activeController() ?? 1], 1_800)
    await world.clock.advance(1_000)
    assert.deepEqual(disruptions(), undisturbed, world.describe())
  })

  test(`${quorum}: the first stall of each node after a large change causes no election and no fencing`, async () => {
    const { world, stall, disruptions, count } = await cluster(3, { quorum })
    const leader = world.activeController() ?? 1
    // These 5,000 records are much cheaper to simulate than as many partitions.
    const keys = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage', 'controller_mutation_rate']
    const ops = keys.map((key) => ({ key, value: 50, remove: false }))
    const entries = Array.from({ length: 1_250 }, (_, at) => ({ entity: [{ entityType: 'client-id', entityName: `c${at}` }], ops }))
    await world.run(world.peer(1).request(apis.alterClientQuotas, 1, { entries, validateOnly: false }, { timeoutMs: 30_000 }))
    await stall([leader, (leader % 3) + 1], 1_400)
    assert.deepEqual(disruptions(), undisturbed, world.describe())
    await world.until(() => count('sessions-restored') === 1 && count('timeouts-restored') > 0, 6_000)
  })
}

test('one request that creates the files of many partitions on slow disks keeps every session, even with fixed timeouts', async () => {
  const { world, create, disruptions, running } = await cluster(6, separateRoles, fixedTimeouts)
  await create(450, 3)
  await world.clock.advance(1_000)
  for (const id of brokers) world.node(id).disk.onChange = (_action, path) => running(id).process.block(path.endsWith('.log') ? 15 : 0)
  const partitionData = Array.from({ length: 450 }, (_, index) => ({
    index,
    records: buildBatch({ timestamp: world.clock.wall() }, [{ key: null, value: Buffer.from('x') }]),
  })).filter(({ index }) => world.leaderOf('t', index) === 4)
  const request = { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData: [{ name: 't', partitionData }] }
  const { responses } = await world.run(world.peer(4).request(apis.produce, 9, request, { timeoutMs: 30_000 }))
  assert.deepEqual(
    responses[0]?.partitionResponses.map((it) => [it.index, it.errorCode, it.baseOffset]),
    partitionData.map(({ index }) => [index, ErrorCode.NONE, 0]),
  )
  for (const { index } of partitionData) for (const id of brokers) assert.equal(world.recordsOf(id, 't', index).length, 1)
  assert.deepEqual(disruptions(), undisturbed, world.describe())
})
