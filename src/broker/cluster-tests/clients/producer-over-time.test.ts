// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { alterQuotas } from '../../../admin/quotas.ts'
import { readRecords } from '../../../admin/records/read-records.ts'
import { createPartitions, deleteTopic } from '../../../admin/topic-changes.ts'
import { ClusterView } from '../../../network/client/cluster-view.ts'
import { PartitionQueue } from '../../../client/records/partition-queue.ts'
import { partitionForKey } from '../../../client/records/partitioner.ts'
import { Producer, type ProducerOptions } from '../../../client/records/producer.ts'
import { TopicWriter } from '../../../client/records/topic-writer.ts'
import { createTopic } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

function record(value: string | Buffer, key = 'k') {
  return { key: Buffer.from(key), value: Buffer.from(value), headers: [{ key: Buffer.from('h'), value: null }] }
}

const keyed = Array.from({ length: 20 }, (_, at) => record('first', `key ${at}`))

async function cluster(properties: Record<string, string> = {}, options: ProducerOptions = {}, nodes = 1) {
  const world = new ClusterWorld(nodes, 1, properties, { network: { latencyMs: 1 } })
  await world.startAll()
  const id = await createTopic(world, 't', 1, { 'max.message.bytes': '20000' }, 4)
  const view = new ClusterView(world.admin('app', 30_000))
  const producer = new Producer(view, options)
  await world.run(producer.sendAll('t', keyed))
  const remove = async (): Promise<void> => {
    await world.run(deleteTopic(world.admin(), { name: 't', id }))
    await world.clock.advance(100)
  }
  /** The number of Metadata responses in 5 s, after 20 s. */
  const countLateRefreshes = async (): Promise<number> => {
    let count = 0
    await world.clock.advance(20_000)
    view.subscribe(() => (count += 1))
    await world.clock.advance(5_000)
    return count
  }
  return { world, view, producer, remove, countLateRefreshes }
}

test('an idle producer uses added partitions at once, also after its producer id has expired', async () => {
  const { world, producer } = await cluster({ 'producer.id.expiration.ms': '5000', 'producer.id.expiration.check.interval.ms': '5000' })
  await world.run(createPartitions(world.admin(), 't', 7))
  await world.clock.advance(40_000)
  const results = await world.run(producer.sendAll('t', keyed), 2_000)
  assert.deepEqual(
    results.map((it) => it.partition),
    keyed.map((it) => partitionForKey(it.key, 7)),
  )
})

test('queued records get the partitions of a recreated topic, and keep their content, order and explicit partition', async () => {
  const { world, producer, remove } = await cluster()
  await remove()
  await createTopic(world, 't', 1, {}, 3)
  const pinned = [0, 1, 2].map((partition) => producer.send('t', { ...record('pinned'), partition }))
  const gone = assert.rejects(producer.send('t', { ...record('gone'), partition: 3 }), { code: 'UNKNOWN_TOPIC_OR_PARTITION', stored: 'no' })
  const rounds = Array.from({ length: 20 }, (_, at) => at)
  const sends = []
  for (const round of rounds) {
    sends.push(
      producer.sendAll(
        't',
        keyed.map((it) => ({ ...it, timestamp: round })),
      ),
    )
    await world.clock.advance(round)
  }
  await world.run(Promise.all([...sends, ...pinned, gone]), 2_000)
  assert.deepEqual(
    (await Promise.all(pinned)).map((it) => it.partition),
    [0, 1, 2],
  )
  const read = async () => {
    const all = []
    for await (const page of readRecords(world.admin(), { topic: 't', from: { type: 'start' }, toEnd: true })) all.push(...page.records)
    return all
  }
  const stored = await world.run(read())
  for (const { key, value, headers } of keyed) {
    assert.deepEqual(
      stored.filter((it) => it.key?.equals(key)).map((it) => [it.partition, it.timestamp, it.value, it.headers]),
      rounds.map((round) => [partitionForKey(key, 3), round, value, headers]),
    )
  }
})

test('a send to a deleted topic has the broker create it, or fails long before its timeout', async () => {
  for (const creates of [true, false]) {
    const { world, producer, remove } = await cluster({ 'auto.create.topics.enable': String(creates) })
    await remove()
    const sent = producer.sendAll('t', keyed)
    if (creates) assert.equal((await world.run(sent, 2_000)).length, keyed.length)
    else await world.run(assert.rejects(sent, { message: /auto.create.topics.enable is false/, stored: 'no' }), 5_000)
  }
})

test('the lookups of a missing topic slow down to one a second', async () => {
  const { world, producer, remove, countLateRefreshes } = await cluster({}, { createsTopics: false })
  await remove()
  const sent = producer.sendAll('t', keyed)
  assert.ok((await countLateRefreshes()) <= 6)
  await createTopic(world, 't', 1)
  await world.run(sent, 1_500)
})

test('the lookups of a missing leader slow down to one a second', async () => {
  const { world, producer, countLateRefreshes } = await cluster({}, {}, 3)
  world.freeze(world.leaderOf('t', 0))
  const cancelled = assert.rejects(producer.sendAll('t', keyed), { code: 'CANCELLED' })
  const count = await countLateRefreshes()
  assert.ok(count >= 4 && count <= 6, `${count} lookups`)
  producer.close()
  await cancelled
})

test('a record that fits only when compressed is stored after one that did not shrink', async () => {
  const { world, producer } = await cluster({}, { codec: 'gzip' })
  const noise = (outputLength: number) => record(createHash('shake128', { outputLength }).digest())
  for (const bytes of [1_800_000, 50_000]) {
    const { offset } = await world.run(producer.send('t', noise(2_000)))
    assert.equal((await world.run(producer.send('t', record('x'.repeat(bytes))))).offset, offset + 1)
  }
  await world.run(assert.rejects(producer.send('t', noise(25_000)), { code: 'MESSAGE_TOO_LARGE' }))
  await world.run(assert.rejects(producer.send('t', noise(24_000)), { code: 'MESSAGE_TOO_LARGE' }))
})

test('a send that times out under a quota names it, and a command waits for the throttle', async () => {
  const throttles: number[] = []
  const { world, producer } = await cluster(
    {},
    { codec: 'none', sendTimeoutMs: 2_000, bufferBytes: 1, onThrottled: (it) => throttles.push(it) },
  )
  await world.run(alterQuotas(world.admin(), { 'client-id': null }, new Map([['producer_byte_rate', 1_000]])))
  await world.clock.advance(500)
  const large = record('x'.repeat(15_000))
  await world.run(producer.send('t', large))
  const expected = { code: 'REQUEST_TIMED_OUT', stored: 'no', message: /quota \(producer_byte_rate/ }
  await world.run(Promise.all(['queued', 'waiting'].map((it) => assert.rejects(producer.send('t', record(it)), expected))))
  assert.deepEqual(throttles, [1])
  const writer = await world.run(TopicWriter.open(world.admin('command', 2_000), { topic: 't' }))
  for (const id of [1, 2]) {
    writer.append(large, id)
    await world.run(writer.flush(), 60_000)
  }
  assert.equal(writer.writtenCount, 2)
})

test('a writer that fails still learns the outcome of a later record that is in flight', async () => {
  const { world } = await cluster()
  const writer = await world.run(TopicWriter.open(world.admin('command', 2_000), { topic: 't' }))
  writer.append({ ...record('connects'), partition: 0 }, 1)
  await world.run(writer.flush())
  writer.append({ ...record(Buffer.alloc(30_000)), partition: 0 }, 2)
  await world.clock.advance(1)
  writer.append({ ...record('in flight'), partition: 1 }, 3)
  await world.run(assert.rejects(writer.flush(), { code: 'MESSAGE_TOO_LARGE' }))
  assert.deepEqual([writer.writtenCount, writer.inDoubtCount], [2, 0])
})

test('a broken invariant fails the pending sends and all later ones', async (t) => {
  const { world, producer } = await cluster()
  t.mock.method(PartitionQueue.prototype, 'dropFailed', function (this: PartitionQueue) {
    for (const batch of this.batches) batch.isInDoubt = true
  })
  const message = /stopped after an internal error \(.*sealed only once/
  await world.run(Promise.all([assert.rejects(producer.send('t', record('a')), { message, stored: 'unknown' }), producer.flush()]))
  await world.run(assert.rejects(producer.send('t', record('b')), { message, stored: 'no' }))
})
