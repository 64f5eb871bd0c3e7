// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../base/time-slices.ts'
import { apis } from '../../../protocol/apis.ts'
import { errorName } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, batchOf, fetchRaw } from '../../../sim/cluster-requests.ts'
import { contentOf, follower, leader, send, timestamp, transactional, transactionCluster } from '../../transactions/fixture.test.ts'

const limit = { timeoutMs: 10_000 }
const timed = (text: string, ageMs: number) => buildBatch({ timestamp: timestamp - ageMs }, [{ value: Buffer.from(text) }])

/** Both partitions have `a` and `b` only in the bucket. */
async function tieredCluster() {
  const cluster = await transactionCluster({
    properties: {
      'remote.log.storage.system.enable': 'true',
      'odradek.remote.storage.url': 'file:///bucket',
      'remote.log.manager.task.interval.ms': '500',
      'log.retention.check.interval.ms': '500',
    },
    topicConfigs: { 'remote.storage.enable': 'true', 'local.retention.ms': '1' },
  })
  const { world, peer, hosted, topicId } = cluster
  const untilRemote = () =>
    world.until(() => [0, 1].map((it) => hosted(leader, it).log).every((it) => it.localLogStartOffset === it.logEndOffset), 60_000)
  for (const batch of [timed('a', 30), timed('b', 10)]) await world.run(send(peer, [batch, batch]))
  await untilRemote()
  const fetch = async (offsets: readonly number[], fields: object = {}) => {
    const partitions = offsets.map((fetchOffset, partition) => ({
      partition,
      fetchOffset,
      currentLeaderEpoch: 0,
      partitionMaxBytes: 1 << 20,
    }))
    const startedAt = world.clock.mono()
    const { responses } = await ask(world, leader, apis.fetch, { maxWaitMs: 0, minBytes: 1, topics: [{ topicId, partitions }], ...fields })
    const results = responses.flatMap((it) => it.partitions).toSorted((a, b) => a.partitionIndex - b.partitionIndex)
    const content = results.map((it) => (it.errorCode === 0 ? contentOf(it.records).join() : errorName(it.errorCode)))
    return { content, results, elapsedMs: world.clock.mono() - startedAt }
  }
  const offsetAt = async (time: number) => {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, timestamp: time }] }]
    const response = await ask(world, leader, apis.listOffsets, { replicaId: -1, isolationLevel: 0, timeoutMs: 2_000, topics })
    const { errorCode, offset } = response.topics[0]?.partitions[0] ?? assert.fail()
    return errorCode === 0 ? offset : errorName(errorCode)
  }
  return { ...cluster, untilRemote, fetch, offsetAt }
}

test('reads of a tiered topic', async (t) => {
  const { world, topicId, hosted, fetch, offsetAt, produce, mark, untilRemote } = await tieredCluster()

  await t.test('TS-5: a failing store gives empty responses after remote.fetch.max.wait.ms, and delays no local partition', async () => {
    world.bucket.fault = () => ({ problem: 'unavailable', delayMs: 300 })
    await produce(timed('c', 20))
    const mixed = await fetch([2, 0], { maxWaitMs: 5_000 })
    assert.deepEqual([mixed.content, mixed.elapsedMs < 100], [['c', ''], true])
    const remote = await fetch([0, 0])
    assert.deepEqual([remote.content, Math.floor(remote.elapsedMs / 100)], [['', ''], 5])
    assert.equal(await offsetAt(0), 'REQUEST_TIMED_OUT')
  })

  await t.test('a waiting fetch completes when the store recovers', async () => {
    world.clock.after(1_000, () => (world.bucket.fault = ({ operation }) => (operation === 'put' ? { problem: 'unavailable' } : null)))
    const { content, elapsedMs } = await fetch([0], { maxWaitMs: 9_000 })
    assert.deepEqual([content, elapsedMs < 2_500], [['a,b'], true])
  })

  await t.test('ListOffsets covers both tiers', async () => {
    const offsets = []
    for (const time of [-1, -2, -3, -4, -5, -6, 0, timestamp - 20, timestamp]) offsets.push(await offsetAt(time))
    assert.deepEqual(offsets, [3, 0, 1, 2, 1, 2, 0, 1, -1])
  })

  await t.test('KAFKA-14915: one fetch returns several remote partitions', async () => {
    await fetchRaw(world, leader, topicId, 1, 0)
    assert.deepEqual((await fetch([0, 1])).content, ['a,b', 'b'])
  })

  await t.test('KAFKA-19462: local and remote records together keep to fetch.max.bytes', async () => {
    const batchBytes = batchOf('a').length
    assert.deepEqual((await fetch([0, 0], { maxBytes: 1 })).content, ['a', ''])
    assert.deepEqual((await fetch([0, 0], { maxBytes: 3 * batchBytes })).content, ['a,b', 'a'])
    assert.deepEqual((await fetch([2, 0], { maxBytes: 2 * batchBytes - 1 })).content, ['c', ''])
  })

  await t.test('a follower is referred to the remote tier', async () => {
    const { content, results } = await fetch([1], { replicaState: { replicaId: follower, replicaEpoch: -1 } })
    assert.deepEqual([content, results[0]?.logStartOffset], [['OFFSET_MOVED_TO_TIERED_STORAGE'], 0])
  })

  await t.test('TS-7: a remote read reports a transaction that was aborted in a later segment', async () => {
    world.bucket.fault = () => null
    await produce(transactional('aborted'))
    hosted(leader).log.roll(world.clock.wall())
    await mark()
    await untilRemote()
    const { content, results } = await fetch([3], { isolationLevel: 1 })
    assert.deepEqual([content, results[0]?.abortedTransactions?.map((it) => [it.producerId, it.firstOffset])], [['aborted'], [[7, 3]]])
  })
})

for (const damage of ['corrupt', 'missing'] as const) {
  test(`a ${damage} object fails its partition with CORRUPT_MESSAGE until it is put back, and other partitions continue`, async () => {
    const { world, peer, topicId, hosted, fetch, offsetAt } = await tieredCluster()
    // A follower with a local copy would repair the object.
    await world.until(() => hosted(follower).log.localLogStartOffset === 2, 60_000)
    const { objects } = world.bucket
    const saved = [...objects].filter(([key]) => /\/0\/.*\.log$/.test(key))
    assert.notEqual(saved.length, 0)
    for (const [key, object] of saved) {
      if (damage === 'missing') objects.delete(key)
      else objects.set(key, { ...object, bytes: Buffer.alloc(object.bytes.length) })
    }
    const first = await fetch([0], { maxWaitMs: 20_000 })
    assert.deepEqual([first.content, first.elapsedMs < 6_000], [['CORRUPT_MESSAGE'], true])
    assert.equal(await offsetAt(0), 'CORRUPT_MESSAGE')

    const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1 << 20 }))
    const errors = []
    for (let count = 0; count < 6; count++) {
      const request = { maxWaitMs: 500, minBytes: 1, topics: [{ topicId, partitions }] }
      const { responses } = await world.run(peer.request(apis.fetch, 16, request, limit))
      const [lost, healthy] = responses.flatMap((it) => it.partitions).toSorted((a, b) => a.partitionIndex - b.partitionIndex)
      assert.deepEqual(contentOf(healthy?.records ?? null), ['a', 'b'])
      errors.push(errorName(lost?.errorCode ?? -1))
      await world.run(sleep(world.clock, 600))
    }
    assert.deepEqual(errors, ['NONE', 'NONE', 'CORRUPT_MESSAGE', 'NONE', 'NONE', 'CORRUPT_MESSAGE'])

    for (const [key, object] of saved) objects.set(key, object)
    await world.run(sleep(world.clock, 6_000))
    assert.deepEqual((await fetch([0])).content, ['a,b'])
  })
}

test('a closed connection ends the downloads of its fetches', async () => {
  const { world, peer, topicId, hosted } = await tieredCluster()
  // A follower downloads each segment before it deletes its local copy.
  await world.until(() => [0, 1].every((it) => hosted(follower, it).log.localLogStartOffset === 2), 60_000)
  const downloads: string[] = []
  world.bucket.fault = ({ operation, key }) => {
    if (operation !== 'get' || !key.endsWith('.log')) return null
    downloads.push(key)
    return downloads.length === 1 ? { delayMs: 60_000 } : null
  }
  const request = {
    maxWaitMs: 500,
    minBytes: 1,
    topics: [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }],
  }
  await world.run(peer.request(apis.fetch, 16, request, limit))
  peer.close()
  await world.run(sleep(world.clock, 100))
  const { responses } = await ask(world, leader, apis.fetch, request)
  assert.deepEqual([contentOf(responses[0]?.partitions[0]?.records ?? null), downloads.length], [['a', 'b'], 2])
})
