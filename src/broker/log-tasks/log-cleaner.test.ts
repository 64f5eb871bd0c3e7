// @tier integration
// @needs only-cpu
// @seconds 7
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetricWriter } from '../../base/metrics/writer.ts'
import { NO_UUID } from '../../base/units.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { apis } from '../../protocol/apis.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { ask, createTopic, fetchRaw, produceRaw, textsOf } from '../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../sim/cluster-world.ts'
import { OFFSETS_TOPIC } from '../../protocol/internal-topics.ts'

const properties = {
  'log.retention.check.interval.ms': '500',
  'log.cleaner.backoff.ms': '500',
  'log.cleaner.min.cleanable.ratio': '0.01',
  'log.roll.ms': '1000',
  'offsets.topic.num.partitions': '1',
}

const written = 1_700_000_000_000
/** A timestamp late enough to roll a new segment. The active segment is never compacted. */
const later = written + 5_000

function keyed(...records: readonly string[]): Buffer {
  return keyedAt(written, records)
}

function keyedAt(timestamp: number, records: readonly string[]): Buffer {
  return buildBatch(
    { timestamp },
    records.map((text) => {
      const [key = '', value] = text.split('=')
      return { key: Buffer.from(key), value: value === undefined ? null : Buffer.from(value) }
    }),
  )
}

function checkpointOf(world: ClusterWorld, node: number): string {
  const path = `/data/${node}/cleaner-offset-checkpoint`
  const { disk } = world.node(node)
  return disk.exists(path) ? disk.readSmall(path).toString() : ''
}

test('every replica compacts its own log, and its cleaner checkpoint survives a restart', async () => {
  const world = new ClusterWorld(3, 1, properties)
  await world.startAll()
  const topicId = await createTopic(world, 't', 3, { 'cleanup.policy': 'compact' })
  const leader = world.leaderOf('t', 0)
  for (let i = 0; i < 20; i++) await produceRaw(world, leader, { topic: 't', partition: 0 }, keyed(`a=${i}`, `k${i % 3}=${i}`))
  await produceRaw(world, leader, { topic: 't', partition: 0 }, keyedAt(later, ['z=0']))
  await world.clock.advance(8_000)
  const { records } = await fetchRaw(world, leader, topicId, 0, 0)
  assert.deepEqual(
    records.map((it) => `${it.offset} ${it.key?.toString()}=${it.value?.toString()}`),
    ['35 k2=17', '37 k0=18', '38 a=19', '39 k1=19'],
  )
  for (const node of [1, 2, 3]) assert.match(checkpointOf(world, node), /^t 0 40$/m)
  await world.stop(1)
  world.start(1)
  await world.untilAllServe()
  await world.clock.advance(2_000)
  assert.match(checkpointOf(world, 1), /^t 0 40$/m)
  for (const node of [1, 2, 3]) {
    const sizes = world
      .node(node)
      .disk.list(`/data/${node}/t-0`)
      .filter((name) => name.endsWith('.log'))
    assert.ok(sizes.length <= 2, `node ${node} has ${sizes.join(', ')}`)
  }
})

test('a re-created topic does not inherit the cleaner checkpoint of the deleted one', async () => {
  const world = new ClusterWorld(1, 2, properties)
  await world.startAll()
  await createTopic(world, 't', 1, { 'cleanup.policy': 'compact' })
  const at = { topic: 't', partition: 0 }
  for (let i = 0; i < 5; i++) await produceRaw(world, 1, at, keyed('a=1', 'b=1'))
  await produceRaw(world, 1, at, keyedAt(later, ['z=0']))
  await world.clock.advance(5_000)
  assert.match(checkpointOf(world, 1), /^t 0 10$/m)
  await ask(world, 1, apis.deleteTopics, { topics: [{ name: 't', topicId: NO_UUID }], timeoutMs: 5_000 })
  await world.clock.advance(500)
  await createTopic(world, 't', 1, { 'cleanup.policy': 'compact' })
  assert.doesNotMatch(checkpointOf(world, 1), /^t 0/m)
})

test('committed offsets are compacted, and the next coordinator loads the same offsets', async () => {
  const world = new ClusterWorld(3, 3, properties)
  await world.startAll()
  await createTopic(world, 't', 3, {}, 4)
  const find = async (): Promise<number> => {
    for (;;) {
      const response = await ask(world, 1, apis.findCoordinator, { keyType: 0, coordinatorKeys: ['g'] })
      const found = response.coordinators[0]
      if (found?.errorCode === ErrorCode.NONE) return found.nodeId
      await world.clock.advance(50)
    }
  }
  const first = await find()
  await world.until(() => world.partition(OFFSETS_TOPIC, 0)?.isr.length === 3, 5_000)
  const commit = async (i: number): Promise<void> => {
    const partitions = [{ partitionIndex: i % 4, committedOffset: i, committedMetadata: `m${i}` }]
    const body = { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', topics: [{ name: 't', partitions }] }
    const response = await ask(world, first, apis.offsetCommit, body, 9)
    assert.equal(response.topics[0]?.partitions[0]?.errorCode, ErrorCode.NONE)
  }
  for (let i = 1; i <= 40; i++) await commit(i)
  await world.clock.advance(2_000)
  await commit(40)
  await world.clock.advance(6_000)
  for (const node of [1, 2, 3]) {
    const { disk } = world.node(node)
    const directoryPath = `/data/${node}/${OFFSETS_TOPIC}-0`
    let bytes = 0
    for (const name of disk.list(directoryPath)) if (name.endsWith('.log')) bytes += disk.readSmall(`${directoryPath}/${name}`).length
    assert.ok(bytes < 1_000, `${bytes} bytes on node ${node}`)
  }
  await world.stop(first)
  const read = async (): Promise<readonly number[] | null> => {
    const groups = [{ groupId: 'g', topics: [{ name: 't', partitionIndexes: [0, 1, 2, 3] }] }]
    for (const node of [1, 2, 3].filter((it) => it !== first)) {
      const response = await ask(world, node, apis.offsetFetch, { groups, requireStable: true }, 9)
      const group = response.groups[0]
      if (group?.errorCode === ErrorCode.NONE) return (group.topics[0]?.partitions ?? []).map((it) => it.committedOffset)
    }
    return null
  }
  let offsets = await read()
  for (let tries = 0; offsets === null && tries < 100; tries++) {
    await world.clock.advance(100)
    offsets = await read()
  }
  assert.deepEqual(offsets, [40, 37, 38, 39])
})

const quickChecks = { 'log.cleaner.backoff.ms': '500', 'log.retention.check.interval.ms': '500' }
const withLag = (ms: number) => ({ 'cleanup.policy': 'compact', 'max.compaction.lag.ms': String(ms) })
const valuesOn = (world: ClusterWorld, node: number, topic = 't') => textsOf(world.recordsOf(node, topic, 0))
const wallOf = (world: ClusterWorld) => Math.floor(world.clock.wall())

async function startWith(configs: Record<string, string>, brokerConfigs: Record<string, string> = {}, nodes = 1) {
  const world = new ClusterWorld(nodes, 1, { ...quickChecks, ...brokerConfigs })
  await world.startAll()
  await createTopic(world, 't', nodes, configs)
  const write = async (records: readonly string[], timestamp = wallOf(world), topic = 't'): Promise<void> => {
    const { errorCode } = await produceRaw(world, world.leaderOf(topic, 0), { topic, partition: 0 }, keyedAt(timestamp, records))
    assert.equal(errorCode, ErrorCode.NONE)
  }
  return { world, write }
}

/** The seconds of each cause that has any. */
async function overdueOf(world: ClusterWorld): Promise<Record<string, number>> {
  const writer = new MetricWriter()
  await world.run((world.node(1).incarnation ?? assert.fail('the node is down')).broker.collectMetrics(writer))
  const series = [...writer.finish().matchAll(/^odradek_log_compaction_overdue_seconds\{cause="(.*)"\} (.*)$/gm)]
  assert.ok(series.length > 0)
  return Object.fromEntries(series.flatMap(([, cause = '', value]) => (value === '0' ? [] : [[cause, Number(value)]])))
}

test('every replica of a quiet partition keeps max.compaction.lag.ms, also after a restart', async () => {
  const { world, write } = await startWith(withLag(20_000), {}, 3)
  const dueAt = world.clock.mono() + 20_000
  await write(['a=address', 'a'])
  await world.clock.advance(10_000)
  await world.stop(1)
  world.kill(2)
  for (const node of [1, 2]) world.start(node)
  await world.untilAllServe()
  await world.clock.advance(dueAt - 500 - world.clock.mono())
  for (const node of [1, 2, 3]) assert.deepEqual(valuesOn(world, node), ['address', 'null'])
  await world.clock.advance(1_500)
  for (const node of [1, 2, 3]) assert.deepEqual(valuesOn(world, node), ['null'])
  assert.deepEqual(await overdueOf(world), {})
})

test('the lag of records with a missing or future timestamp counts from their arrival', async () => {
  const { world, write } = await startWith({ ...withLag(6_000), 'min.cleanable.dirty.ratio': '1' })
  for (const timestamp of [-1, wallOf(world) + 600_000]) {
    await write(['a=address', 'a'], timestamp)
    await world.clock.advance(5_500)
    assert.ok(valuesOn(world, 1).includes('address'))
    await world.clock.advance(2_000)
    assert.deepEqual(valuesOn(world, 1), ['null'])
  }
})

test('old timestamps cause neither a roll at every check nor an overdue cleaning', async () => {
  const { world, write } = await startWith(withLag(100_000))
  for (let i = 0; i < 30; i++) {
    await write([`a=${i}`], 1)
    await world.clock.advance(500)
  }
  assert.equal(world.lines.filter((it) => it.includes('cleaned t-0')).length, 2)
  assert.deepEqual(await overdueOf(world), {})
})

for (const deletion of ['retention', 'DeleteRecords'])
  test(`a slow pass ends while ${deletion} deletes segments, and does not delay that`, async () => {
    const configs = {
      'cleanup.policy': 'compact,delete',
      'segment.ms': '500',
      'retention.ms': String(deletion === 'retention' ? 0 : -1),
    }
    const { world, write } = await startWith(configs, { 'log.cleaner.io.max.bytes.per.second': '20000' })
    // One record expires in each second.
    const first = wallOf(world)
    for (let i = 0; i < 50; i++) await write([`a=${'x'.repeat(1_000)}`], first + 1_000 * i)
    for (let offset = 1; offset <= 15; offset++) {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, offset }] }]
      if (deletion === 'DeleteRecords') await ask(world, 1, apis.deleteRecords, { topics, timeoutMs: 100 })
      await world.clock.advance(1_000)
      if (offset !== 3) continue
      assert.deepEqual(Object.keys(await overdueOf(world)), ['backlog'])
      assert.ok(!world.node(1).disk.exists(`/data/1/t-0/${'2'.padStart(20, '0')}.log`))
    }
    assert.deepEqual(
      world.recordsOf(1, 't', 0).map((it) => it.offset),
      [48, 49],
    )
  })

test('a log that is always dirtier does not keep the cleaner from an overdue one', async () => {
  const { world, write } = await startWith(withLag(1_000), { 'log.cleaner.io.max.bytes.per.second': '20000' })
  await createTopic(world, 'busy', 1, { 'cleanup.policy': 'compact', 'segment.ms': '1' })
  for (let i = 0; i < 100; i++) {
    await write([`a=${'x'.repeat(800)}`], wallOf(world), 'busy')
    if (i === 10) await write(['a=address', 'a'])
    await world.clock.advance(100)
  }
  assert.deepEqual(valuesOn(world, 1), ['null'])
})

test('an open transaction shows as the cause of an overdue cleaning, and adds no segments', async () => {
  const { world, write } = await startWith(withLag(1_000), { 'transaction.partition.verification.enable': 'false' })
  const [timestamp, producer] = [wallOf(world), { producerId: 7, producerEpoch: 0 }]
  const records = buildBatch({ timestamp, ...producer, baseSequence: 0, isTransactional: true }, [{ key: Buffer.from('a'), value: null }])
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }]
  await ask(world, 1, apis.produce, { transactionalId: 'tx', acks: -1, timeoutMs: 1_000, topicData }, 11)
  for (let i = 0; i < 3; i++) {
    await world.clock.advance(7_000)
    await write([`a=${i}`], timestamp)
  }
  const { 'open-transaction': seconds = 0, ...others } = await overdueOf(world)
  assert.ok(seconds > 19 && seconds < 21, String(seconds))
  assert.deepEqual(others, {})
  assert.equal(
    world
      .node(1)
      .disk.list('/data/1/t-0')
      .filter((it) => it.endsWith('.log')).length,
    2,
  )
  const marker = { ...producer, coordinatorEpoch: 0, transactionResult: false, topics: [{ name: 't', partitionIndexes: [0] }] }
  await ask(world, 1, apis.writeTxnMarkers, { markers: [marker] })
  await world.clock.advance(2_000)
  assert.deepEqual(await overdueOf(world), {})
})

test('a cleaner that is off reports a dirty log, and names it once', async () => {
  const slow = { 'log.cleaner.backoff.ms': '15000', 'log.retention.check.interval.ms': '300000' }
  const { world, write } = await startWith({ 'cleanup.policy': 'compact', 'segment.ms': '1' }, { ...slow, 'log.cleaner.enable': 'false' })
  for (const timestamp of [1, 100]) await write(['a=1'], timestamp)
  await world.clock.advance(31 * 60_000)
  assert.deepEqual(Object.keys(await overdueOf(world)), ['disabled'])
  assert.equal(world.lines.filter((it) => it.includes('t-0 has been due for 30 minutes. The cleaner is off')).length, 1)
})
