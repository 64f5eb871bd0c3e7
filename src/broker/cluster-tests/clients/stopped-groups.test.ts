// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { OFFSETS_TOPIC } from '../../../protocol/internal-topics.ts'
import { ask, batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const dayMs = 86_400_000

/** Broker 1 coordinates all groups, and broker 2 has the only replica of a topic that keeps its one record for 30 days. */
async function start(properties: Readonly<Record<string, string>> = {}) {
  const intervals = { 'offsets.retention.check.interval.ms': '1000', 'log.retention.check.interval.ms': '1000' }
  const world = new ClusterWorld(3, 1, { ...intervals, ...properties })
  await world.startAll()
  const topicOf = (name: string, brokerIds: readonly number[], configs: readonly { name: string; value: string }[]) => ({
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds }],
    configs,
  })
  const topics = [
    topicOf(OFFSETS_TOPIC, [1, 2, 3], [{ name: 'cleanup.policy', value: 'compact' }]),
    topicOf('t', [2], [{ name: 'retention.ms', value: String(30 * dayMs) }]),
  ]
  await ask(world, 1, apis.createTopics, { topics, timeoutMs: 1_000 })
  await world.clock.advance(500)
  assert.equal((await produceRaw(world, 2, { topic: 't', partition: 0 }, batchOf('a'))).errorCode, ErrorCode.NONE)
  await world.clock.advance(2_000)
  return {
    world,
    async commit(groupId: string, committedOffset: number): Promise<number | undefined> {
      const offsets = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
      return (await ask(world, 1, apis.offsetCommit, { groupId, memberId: '', topics: offsets }, 9)).topics[0]?.partitions[0]?.errorCode
    },
    async groupsOnDay(day: number): Promise<string[]> {
      for (const { clock } of world.nodes.values()) clock.skip(day * dayMs - clock.skippedMs())
      await world.clock.advance(4_000)
      return (await ask(world, 1, apis.listGroups, { statesFilter: [], typesFilter: [] })).groups.map((it) => it.groupId).sort()
    },
  }
}

test('an offset stays while its record does, and one at the end of the log stays for the next record', async () => {
  const { commit, groupsOnDay } = await start()
  await commit('behind', 0)
  await commit('caught-up', 1)
  assert.deepEqual(await groupsOnDay(29), ['behind', 'caught-up'])
  assert.deepEqual(await groupsOnDay(31), ['caught-up'])
})

test('an offset below the log start stays for a week, and while the leader is unknown', async () => {
  const { world, commit, groupsOnDay } = await start()
  await groupsOnDay(31)
  await commit('g', 0)
  assert.deepEqual(await groupsOnDay(37), ['g'])
  await world.stop(2)
  assert.deepEqual(await groupsOnDay(39), ['g'])
  world.start(2)
  assert.deepEqual(await groupsOnDay(39), [])
})

test("offsets.retention.minutes means what it means in Kafka, even with Kafka's default", async () => {
  const { commit, groupsOnDay } = await start({ 'offsets.retention.minutes': '10080' })
  await commit('g', 0)
  assert.deepEqual([await groupsOnDay(6), await groupsOnDay(8)], [['g'], []])
})

test('the replicas outvote a coordinator that alone sets offsets.retention.minutes', async () => {
  const { world, commit, groupsOnDay } = await start()
  await world.stop(1)
  world.reconfigure(1, { staticConfig: new Map([...world.node(1).config.staticConfig, ['offsets.retention.minutes', '1']]) })
  world.start(1)
  await world.until(() => world.partition(OFFSETS_TOPIC, 0)?.isr.length === 3, 10_000)
  await ask(world, 1, apis.electLeaders, { electionType: 0, topicPartitions: null, timeoutMs: 1_000 })
  await world.clock.advance(3_000)
  assert.equal(world.leaderOf(OFFSETS_TOPIC, 0), 1)
  assert.equal(await commit('g', 0), ErrorCode.NONE)
  assert.deepEqual(await groupsOnDay(8), ['g'])
})

test('abandoned groups make way for new ones, longest abandoned first', async () => {
  // A group takes about 3 kB.
  const { world, commit, groupsOnDay } = await start({ 'odradek.group.state.max.bytes': '40000' })
  const names = (stem: string, count: number) => Array.from({ length: count }, (_, at) => `${stem}${at}`)
  for (const group of names('old', 8)) await commit(group, 0)
  assert.deepEqual(await groupsOnDay(8), names('old', 8))
  for (const group of names('new', 7)) {
    assert.equal(await commit(group, 0), ErrorCode.NONE)
    await world.clock.advance(1_000)
  }
  assert.deepEqual(await groupsOnDay(8), [...names('new', 7), 'old6', 'old7'])
  assert.equal(world.lines.filter((it) => it.includes('warn group-evicted')).length, 6)
  for (const group of names('newer', 4)) await commit(group, 0)
  assert.deepEqual(await groupsOnDay(8), [...names('new', 7), ...names('newer', 4)], 'recent groups are never evicted')
})
