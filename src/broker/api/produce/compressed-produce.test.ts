// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { apis } from '../../../protocol/apis.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, batchOf, createTopic, produceOver, produceRaw, requestMs } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'

const mebibyte = 1_048_576
const timestamp = 1_700_000_000_000
const at = { topic: 't', partition: 0 }

function zstdBatch(valueBytes: number): Buffer {
  return buildBatch({ codec: 'zstd', timestamp }, [{ value: Buffer.alloc(valueBytes) }])
}

async function start(partitions = 1): Promise<ClusterWorld> {
  const world = new ClusterWorld(1, 41)
  await world.startAll()
  await createTopic(world, 't', 1, {}, partitions)
  return world
}

function valueLengths(world: ClusterWorld, partition: number): (number | undefined)[] {
  return world.recordsOf(1, 't', partition).map(({ value }) => value?.length)
}

test('a small request that decompresses to a lot yields, and appends each of its batches once and in order', async () => {
  const world = await start(3)
  const peer = world.peer(1)
  const partitionData = [batchOf('a'), zstdBatch(20 * mebibyte), batchOf('abc')].map((records, index) => ({ index, records }))
  const request = { acks: -1, timeoutMs: 1_000, topicData: [{ name: 't', partitionData }] }
  const eventsBefore = world.clock.events
  const large = peer.request(apis.produce, 12, request, { timeoutMs: requestMs })
  const next = produceOver(peer, { topic: 't', partition: 2 }, batchOf('next'))
  const [{ responses }] = await world.run(Promise.all([large, next]))
  assert.ok(world.clock.events - eventsBefore >= 35, 'the event loop runs between slices')
  assert.deepEqual(
    responses.map(({ partitionResponses }) => partitionResponses.map(({ index, errorCode, baseOffset }) => [index, errorCode, baseOffset])),
    [[0, 1, 2].map((index) => [index, 0, 0])],
  )
  assert.deepEqual(
    [0, 1, 2].map((partition) => valueLengths(world, partition)),
    [[1], [20 * mebibyte], [3, 4]],
  )
})

test('pipelined requests that each fit the budget do not add up to an unbounded stall', async () => {
  const eventsFor = async (batch: Buffer): Promise<number> => {
    const world = await start()
    const peer = world.peer(1)
    await world.run(peer.connect({ timeoutMs: 1_000 }))
    const eventsBefore = world.clock.events
    const responses = await world.run(Promise.all(Array.from({ length: 25 }, () => produceOver(peer, at, batch))))
    assert.deepEqual(
      responses.map(({ baseOffset }) => baseOffset),
      responses.map((_, i) => i),
    )
    return world.clock.events - eventsBefore
  }
  // 100 MiB use up the budget of 16 MiB at least five times, and each time a request continues in at least seven slices.
  assert.ok((await eventsFor(zstdBatch(4 * mebibyte))) >= (await eventsFor(zstdBatch(100))) + 35)
})

test('ListOffsets by timestamp searches a batch of 70 MiB in slices', async () => {
  const world = await start()
  const records = [
    { value: Buffer.alloc(70 * mebibyte), timestamp },
    { value: Buffer.from('wanted'), timestamp: timestamp + 5 },
  ]
  assert.equal((await produceRaw(world, 1, at, buildBatch({ codec: 'zstd' }, records))).errorCode, 0)
  const eventsBefore = world.clock.events
  const partitions = [{ partitionIndex: 0, timestamp: timestamp + 1 }]
  const { topics } = await ask(world, 1, apis.listOffsets, { replicaId: -1, timeoutMs: 5_000, topics: [{ name: 't', partitions }] })
  assert.equal(topics[0]?.partitions[0]?.offset, 1)
  assert.ok(world.clock.events - eventsBefore >= 120, 'the event loop runs between slices')
})

for (const [codec, fast, thorough] of [
  ['gzip', '1', '9'],
  ['zstd', '-50', '12'],
] as const) {
  test(`the leader recompresses at the current compression.${codec}.level`, async () => {
    const world = new ClusterWorld(1, 43)
    await world.startAll()
    const name = `compression.${codec}.level`
    await createTopic(world, 't', 1, { 'compression.type': codec, [name]: fast })
    const batch = batchOf(...Array.from({ length: 500 }, (_, i) => `order ${i % 37} of customer ${(i * i) % 101}`))
    await produceRaw(world, 1, at, batch)
    const fastBytes = world.bytesOf(1, 't', 0).length
    const resources = [{ resourceType: 2, resourceName: 't', configs: [{ name, configOperation: 0, value: thorough }] }]
    await ask(world, 1, apis.incrementalAlterConfigs, { resources, validateOnly: false })
    await world.clock.advance(100)
    await produceRaw(world, 1, at, batch)
    assert.equal(world.recordsOf(1, 't', 0).length, 1_000)
    assert.ok(world.bytesOf(1, 't', 0).length - fastBytes < fastBytes)
  })
}
