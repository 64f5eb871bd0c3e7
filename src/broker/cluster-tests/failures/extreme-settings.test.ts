// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ResourceType } from '../../../config/alter.ts'
import { longMax } from '../../../config/config-key.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { batchAt } from '../../../sim/boundaries/requests.ts'
import { ask, createTopic, fetchRaw, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

/** One broker with a compacted topic that holds four values of one key, each in its own segment. */
async function setUp(properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(1, 1, { 'log.cleaner.backoff.ms': '1000', ...properties })
  await world.startAll()
  const topicId = await createTopic(world, 't', 1, { 'cleanup.policy': 'compact', 'segment.ms': '1' })
  for (let i = 0; i < 4; i++) await produceRaw(world, 1, { topic: 't', partition: 0 }, batchAt(BigInt(world.clock.wall()), 'key', `${i}`))
  const set = async (name: string, value: string) => {
    const resources = [{ resourceType: ResourceType.BROKER, resourceName: '', configs: [{ name, configOperation: 0, value }] }]
    return (await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })).responses[0]?.errorCode
  }
  const isCompacted = (): boolean => world.recordsOf(1, 't', 0).length === 2
  return { world, topicId, set, isCompacted }
}

for (const [name, extreme, ordinary] of [
  ['log.cleaner.io.max.bytes.per.second', '0', '1000000'],
  ['log.cleaner.io.max.bytes.per.second', '1', '1000000'],
  ['log.cleaner.backoff.ms', longMax, '1000'],
] as const) {
  test(`compaction resumes without a restart when ${name} goes from ${extreme} to ${ordinary}`, async () => {
    const { world, set, isCompacted } = await setUp({ [name]: extreme })
    await world.clock.advance(3_000)
    assert.ok(!isCompacted())
    assert.equal(await set(name, ordinary), ErrorCode.NONE)
    await world.clock.advance(16_000)
    assert.ok(isCompacted())
  })
}

test('compaction works with an unlimited dedupe buffer and any load factor', async () => {
  for (const loadFactor of ['-1', '0', '1E999']) {
    const { world, isCompacted } = await setUp({
      'log.cleaner.dedupe.buffer.size': longMax,
      'log.cleaner.io.buffer.load.factor': loadFactor,
    })
    await world.until(isCompacted, 3_000)
  }
})

test('a move between log directories speeds up as soon as its rate limit is raised', async () => {
  const { world, set } = await setUp({ 'log.dirs': '/data/%id/a,/data/%id/b', 'log.cleaner.enable': 'false' })
  const [partition = assert.fail('no partition')] = world.node(1).incarnation?.broker.partitions ?? []
  const path = partition.directory.path.endsWith('a') ? '/data/1/b' : '/data/1/a'
  assert.equal(await set('replica.alter.log.dirs.io.max.bytes.per.second', '1'), ErrorCode.NONE)
  await world.clock.advance(100)
  await ask(world, 1, apis.alterReplicaLogDirs, { dirs: [{ path, topics: [{ name: 't', partitions: [0] }] }] })
  await world.clock.advance(2_000)
  assert.notEqual(partition.directory.path, path)
  await set('replica.alter.log.dirs.io.max.bytes.per.second', longMax)
  await world.until(() => partition.directory.path === path, 2_000)
})

test('a checkpoint interval of zero or less is no busy loop', async () => {
  for (const intervalMs of ['0', '-1']) {
    const { world } = await setUp({ 'replica.high.watermark.checkpoint.interval.ms': intervalMs })
    await world.clock.advance(100)
    assert.match(world.node(1).disk.readSmall('/data/1/replication-offset-checkpoint').toString(), /^t 0 4$/m)
  }
})

test('a fetch from disk with a negative partition limit returns the first batch, as a limit of zero does', async () => {
  const { world, topicId } = await setUp({ 'log.cleaner.enable': 'false' })
  await world.stop(1)
  await world.startAll()
  await world.clock.advance(500)
  for (const partitionMaxBytes of [0, -1, -(2 ** 31)]) {
    const { records } = await fetchRaw(world, 1, topicId, 0, 0, { partitionMaxBytes })
    assert.deepEqual(
      records.map((it) => it.offset),
      [0],
    )
  }
})

test('dynamic roll settings that server.properties would reject are rejected', async () => {
  const { set } = await setUp()
  assert.equal(await set('log.roll.ms', '0'), ErrorCode.INVALID_REQUEST)
  assert.equal(await set('log.roll.jitter.ms', '-1'), ErrorCode.INVALID_REQUEST)
  assert.equal(await set('log.roll.ms', longMax), ErrorCode.NONE)
})

test('a new member can join a new group however often offsets are checked for expiry', async () => {
  const { world } = await setUp({
    'offsets.retention.check.interval.ms': '1',
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': '1',
  })
  await ask(world, 1, apis.findCoordinator, { coordinatorKeys: ['g'] })
  await world.clock.advance(500)
  const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
  const join = (memberId: string) =>
    ask(world, 1, apis.joinGroup, {
      groupId: 'g',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 10_000,
      memberId,
      protocolType: 'test',
      protocols,
    })
  const first = await join('')
  assert.equal(first.errorCode, ErrorCode.MEMBER_ID_REQUIRED)
  await world.clock.advance(20)
  assert.equal((await join(first.memberId)).errorCode, ErrorCode.NONE)
})
