// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { evaluateHealth } from '../../../admin/health/evaluate.ts'
import { readHealthState } from '../../../admin/health/read-state.ts'
import { MetricWriter } from '../../../base/metrics/writer.ts'
import type { Timestamp } from '../../../base/units.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { maxTimestampAtByte, stampCrc } from '../../../protocol/records/batch-header.ts'
import { createTopic, produceOver } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { buildTestBatch } from '../../../sim/log-world.ts'

const hourMs = 3_600_000
const inSeconds = 1_700_000_000
const key = Buffer.from('k')

function batchAt(...timestamps: readonly Timestamp[]): Buffer {
  const records = timestamps.map((timestamp) => ({ key, value: key, timestamp }))
  return buildBatch({ timestamp: timestamps[0] ?? 0 }, records)
}

async function oneBroker() {
  const world = new ClusterWorld(1, 1, { 'log.retention.ms': String(hourMs), 'log.retention.check.interval.ms': '1000' })
  await world.startAll()
  const broker = world.node(1).incarnation?.broker ?? assert.fail('the node is down')
  const peer = world.peer(1, 'billing')
  return {
    world,
    send: async (topic: string, batch: Buffer) =>
      assert.equal((await world.run(produceOver(peer, { topic, partition: 0 }, batch))).errorCode, 0),
    lines: () => world.lines.filter((it) => it.includes('are already past')),
    health: async () => evaluateHealth(await world.run(readHealthState(world.admin()))),
    isDeleted: (topic: string) => [...broker.partitions].some((it) => it.topic === topic && it.log.logStartOffset > 0),
    async count(topic: string): Promise<number> {
      const writer = new MetricWriter()
      await world.run(broker.collectMetrics(writer))
      return parseFloat(writer.finish().split(`\nodradek_topic_records_past_retention_total{topic="${topic}"} `)[1] ?? '')
    },
  }
}

test('timestamps in seconds are counted, logged once for each topic, and are a warning of health', async () => {
  const { world, send, lines, health, count } = await oneBroker()
  for (const topic of ['a', 'b']) {
    await createTopic(world, topic, 1)
    for (let sent = 0; sent < 3; sent += 1) await send(topic, batchAt(inSeconds, inSeconds + 1))
  }
  assert.equal(await count('a'), 6)
  assert.equal(lines().length, 2)
  assert.match(lines()[0] ?? '', /client 'billing' at .* in a-0 are already past retention.ms=3600000.*\(1970-01-20T.*Send milliseconds/)
  const { problems, warnings } = await health()
  assert.deepEqual([problems, warnings.map((it) => [it.kind, ...it.partitions])], [[], [['records-past-retention', 'a-0', 'b-0']]])
})

test('the warning about a backfill names its remedy, and ends an hour later', async () => {
  const { world, send, lines, health } = await oneBroker()
  await createTopic(world, 't', 1)
  await send('t', batchAt(world.clock.wall() - 2 * hourMs))
  assert.match(lines()[0] ?? '', /raise the topic's retention.ms/)
  await world.clock.advance(hourMs - 10_000)
  assert.equal((await health()).warnings.length, 1)
  await world.clock.advance(10_000)
  assert.deepEqual((await health()).warnings, [])
})

test('a batch is reported exactly if retention then deletes it', async () => {
  const { world, send, count, isDeleted } = await oneBroker()
  const now = world.clock.wall()
  const withoutMaximum = batchAt(inSeconds)
  withoutMaximum.writeBigInt64BE(-1n, maxTimestampAtByte)
  stampCrc(withoutMaximum, 0, withoutMaximum.length)
  const cases: Record<string, readonly [configs: Record<string, string>, batch: Buffer]> = {
    seconds: [{}, batchAt(inSeconds)],
    zero: [{}, batchAt(0)],
    'header-without-maximum': [{}, withoutMaximum],
    'compact-and-delete': [{ 'cleanup.policy': 'compact,delete' }, batchAt(inSeconds)],
    'within-retention': [{}, batchAt(now - hourMs / 2)],
    'one-recent-record': [{}, batchAt(inSeconds, now)],
    'no-timestamp': [{}, batchAt(-1)],
    compact: [{ 'cleanup.policy': 'compact' }, batchAt(inSeconds)],
    unlimited: [{ 'retention.ms': '-1' }, batchAt(inSeconds)],
    'append-time': [{ 'message.timestamp.type': 'LogAppendTime' }, batchAt(inSeconds)],
  }
  const reported: string[] = []
  for (const [topic, [configs, batch]] of Object.entries(cases)) {
    await createTopic(world, topic, 1, configs)
    await send(topic, batch)
    if ((await count(topic)) > 0) reported.push(topic)
  }
  await world.clock.advance(60_000)
  assert.deepEqual(reported, ['seconds', 'zero', 'header-without-maximum', 'compact-and-delete'])
  assert.deepEqual(Object.keys(cases).filter(isDeleted), reported)
})

test('the retry of a stored batch is not counted again', async () => {
  const { world, send, count } = await oneBroker()
  await createTopic(world, 't', 1)
  for (let sent = 0; sent < 2; sent += 1) await send('t', buildTestBatch({ producerId: 1, timestamp: inSeconds }))
  assert.equal(await count('t'), 1)
})
