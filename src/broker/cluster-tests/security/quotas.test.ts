// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID, type Uuid } from '../../../base/units.ts'
import type { Peer } from '../../../network/client/peer.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { batchHeaders } from '../../../protocol/records/batch-header.ts'
import { ask, batchOf, createTopic, produceOver } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const limit = { timeoutMs: 120_000 }
const at = { topic: 't', partition: 0 }
const bytesPerSecond = 10_000
const { NONE, THROTTLING_QUOTA_EXCEEDED } = ErrorCode

/** The quotas are those of the default user, so they also cover the brokers themselves. */
async function setUp(brokers: number, quotas: Readonly<Record<string, number>>) {
  const world = new ClusterWorld(brokers, 1, { 'quota.window.num': '3' })
  await world.startAll()
  const topicId = await createTopic(world, 't', brokers)
  const ops = Object.entries(quotas).map(([key, value]) => ({ key, value, remove: false }))
  const entries = [{ entity: [{ entityType: 'user', entityName: null }], ops }]
  const altered = await ask(world, 1, apis.alterClientQuotas, { entries, validateOnly: false })
  assert.equal(altered.entries[0]?.errorCode, NONE)
  await world.clock.advance(100)
  return { world, topicId, peer: world.peer(world.leaderOf('t', 0)) }
}

function assertRate(bytes: number, tookMs: number): void {
  const rate = (bytes * 1000) / tookMs
  assert.ok(Math.abs(rate / bytesPerSecond - 1) < 0.1, `${Math.round(rate)} bytes per second`)
}

async function fill(world: ClusterWorld, peer: Peer, batches: number, bytes: number): Promise<void> {
  const batch = batchOf('x'.repeat(bytes))
  const results = await world.run(Promise.all(Array.from({ length: batches }, () => produceOver(peer, at, batch))))
  assert.ok(results.every((it) => it.errorCode === NONE))
}

/** Reads the partition through one fetch session, which names the partition only when its offset changes. */
async function consume(peer: Peer, topicId: Uuid, batches: number) {
  const seen = { bytes: 0, largest: 0, throttled: 0 }
  let [sessionId, sessionEpoch, offset, sentOffset] = [0, 0, 0, -1]
  while (offset < batches) {
    const topics =
      offset === sentOffset ? [] : [{ topicId, partitions: [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1 << 20 }] }]
    const response = await peer.request(apis.fetch, 17, { maxWaitMs: 500, minBytes: 1, sessionId, sessionEpoch, topics }, limit)
    assert.equal(response.errorCode, NONE)
    assert.ok(response.sessionId !== 0 && (sessionId === 0 || response.sessionId === sessionId))
    ;[sessionId, sessionEpoch, sentOffset] = [response.sessionId, sessionEpoch + 1, offset]
    const records = response.responses[0]?.partitions[0]?.records ?? Buffer.alloc(0)
    if (records.length === 0) {
      assert.ok(response.throttleTimeMs > 0 && response.responses.length === 0)
      seen.throttled += 1
    }
    offset += [...batchHeaders(records)].length
    seen.bytes += records.length
    seen.largest = Math.max(seen.largest, records.length)
  }
  return seen
}

for (const inFlight of [1, 5]) {
  test(`a producer with ${inFlight} in flight keeps within 10 % of its rate, and the followers are exempt`, async () => {
    const { world, peer } = await setUp(3, { producer_byte_rate: bytesPerSecond, consumer_byte_rate: 1 })
    const batch = batchOf('x'.repeat(2_000))
    const body = { acks: -1, timeoutMs: 1_000, topicData: [{ name: 't', partitionData: [{ index: 0, records: batch }] }] }
    const from = world.clock.mono()
    let [sent, throttled] = [0, 0]
    const send = async (): Promise<void> => {
      while (sent < 50) {
        sent += 1
        const response = await peer.request(apis.produce, 12, body, limit)
        assert.equal(response.responses[0]?.partitionResponses[0]?.errorCode, NONE)
        if (response.throttleTimeMs > 0) throttled += 1
      }
    }
    await world.run(Promise.all(Array.from({ length: inFlight }, send)))
    assertRate(sent * batch.length, world.clock.mono() - from)
    assert.ok(throttled > 30)
    assert.equal(world.partition('t', 0)?.isr.length, 3)
  })
}

test('a consumer keeps within 10 % of its rate, with capped responses and empty ones that keep its session', async () => {
  const { world, topicId, peer } = await setUp(1, { consumer_byte_rate: bytesPerSecond })
  await fill(world, peer, 100, 2_000)
  const from = world.clock.mono()
  const { bytes, largest, throttled } = await world.run(consume(peer, topicId, 100))
  assertRate(bytes, world.clock.mono() - from)
  assert.ok(throttled > 0 && largest <= 2 * bytesPerSecond)
})

test('a consumer that pipelines its fetches keeps within 10 % of its rate', async () => {
  const { world, topicId, peer } = await setUp(1, { consumer_byte_rate: bytesPerSecond })
  await fill(world, peer, 1, 3_000)
  const body = {
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }],
  }
  const from = world.clock.mono()
  const responses = await world.run(Promise.all(Array.from({ length: 120 }, () => peer.request(apis.fetch, 17, body, limit))))
  const bytes = responses.reduce((sum, it) => sum + (it.responses[0]?.partitions[0]?.records?.length ?? 0), 0)
  assertRate(bytes, world.clock.mono() - from)
})

test('a batch larger than the quota of a whole window is still delivered', async () => {
  const { world, topicId, peer } = await setUp(1, { consumer_byte_rate: bytesPerSecond })
  await fill(world, peer, 3, 50_000)
  const from = world.clock.mono()
  await world.run(consume(peer, topicId, 3))
  assert.ok(world.clock.mono() - from >= 10_000)
})

const creation = (numPartitions: number, ...names: string[]) => ({
  topics: names.map((name) => ({ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] })),
  timeoutMs: 5_000,
})

test('over controller_mutation_rate, new request versions are rejected and the broker mutes only that client', async () => {
  const { world, peer } = await setUp(1, { controller_mutation_rate: 1 })
  const from = world.clock.mono()
  const created = await world.run(peer.request(apis.createTopics, 7, creation(16, 'a', 'b'), limit))
  assert.deepEqual(
    created.topics.map((it) => it.errorCode),
    [NONE, THROTTLING_QUOTA_EXCEEDED],
  )
  assert.ok(created.throttleTimeMs > 4_900 && created.throttleTimeMs <= 5_000, `${created.throttleTimeMs} ms`)
  const grown = await ask(world, 1, apis.createPartitions, {
    topics: [{ name: 'a', count: 17, assignments: null }],
    timeoutMs: 5_000,
    validateOnly: false,
  })
  const deleted = await ask(world, 1, apis.deleteTopics, { topics: [{ name: 'a', topicId: NO_UUID }], timeoutMs: 5_000 })
  assert.deepEqual([grown.results[0]?.errorCode, deleted.responses[0]?.errorCode], [THROTTLING_QUOTA_EXCEEDED, THROTTLING_QUOTA_EXCEEDED])
  assert.ok(world.clock.mono() - from < 1_000)
  assert.deepEqual([world.image().topics.byName('a')?.partitions.length, world.image().topics.byName('b')], [16, undefined])
  const retried = await world.run(peer.request(apis.createTopics, 7, creation(1, 'b'), limit))
  assert.equal(retried.topics[0]?.errorCode, NONE)
  assert.ok(world.clock.mono() - from >= 5_000)
})

test('over controller_mutation_rate, old request versions succeed and are delayed', async () => {
  const { world } = await setUp(1, { controller_mutation_rate: 1 })
  const created = await ask(world, 1, apis.createTopics, creation(12, 'a', 'b'), 5)
  assert.deepEqual([...created.topics.map((it) => it.errorCode), Math.round(created.throttleTimeMs / 1000)], [NONE, NONE, 13])
  const deleted = await ask(world, 1, apis.deleteTopics, { topicNames: ['a'], timeoutMs: 5_000 }, 4)
  assert.deepEqual([deleted.responses[0]?.errorCode, Math.round(deleted.throttleTimeMs / 1000)], [NONE, 25])
})

test('a forwarded change is charged to the quota of the client id that sent it', async () => {
  const { world } = await setUp(1, { request_percentage: 100 })
  const entries = [
    { entity: [{ entityType: 'client-id', entityName: 'limited' }], ops: [{ key: 'controller_mutation_rate', value: 1, remove: false }] },
  ]
  await ask(world, 1, apis.alterClientQuotas, { entries, validateOnly: false })
  const errorsOf = async (peer: Peer, ...names: string[]) =>
    (await world.run(peer.request(apis.createTopics, 7, creation(12, ...names), limit))).topics.map((it) => it.errorCode)
  assert.deepEqual(await errorsOf(world.peer(1, 'limited'), 'a', 'b'), [NONE, THROTTLING_QUOTA_EXCEEDED])
  assert.deepEqual(await errorsOf(world.controllerPeer(1, 'limited'), 'b'), [THROTTLING_QUOTA_EXCEEDED])
  assert.deepEqual(await errorsOf(world.peer(1, 'other'), 'b', 'c'), [NONE, NONE])
})

test('a dynamic max.connection.creation.rate of a listener delays its new connections', async () => {
  const { world } = await setUp(1, { request_percentage: 100 })
  const configs = [{ name: 'listener.name.plaintext.max.connection.creation.rate', configOperation: 0, value: '1' }]
  const resources = [{ resourceType: 4, resourceName: '1', configs }]
  assert.equal((await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })).responses[0]?.errorCode, NONE)
  const from = world.clock.mono()
  for (let count = 0; count < 4; count += 1) await ask(world, 1, apis.metadata, { topics: [] })
  assert.ok(world.clock.mono() - from >= 2_000)
  assert.doesNotMatch(world.lines.join('\n'), /creation.rate.*no effect/)
})
