// @tier integration
// @always lost records
// @alone keeps both cores busy
// The broker reuses the buffers of fetch responses. Consumers that pipeline fetches, stall during a response or disconnect during one must
// not cause any consumer to receive bytes of another response.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { batchHeader, buildBatch, recordsOf } from '../../rig/build.mjs'
import { startCluster, until } from '../../rig/cluster.mjs'
import { connect } from '../../rig/wire.mjs'

const name = 'reused'
const partitions = [0, 1, 2]
/** More than the 8 MiB that the log tail caches. */
const batches = 200
const batchBytes = 100_000
/** Fetches start below this offset, where batches are only on disk. */
const onDiskBelow = 100
const readers = 9
const rounds = 25

/** @type {Awaited<ReturnType<typeof startCluster>>} */
let cluster
const port = () => cluster.nodes[0]?.port ?? 0
const valueOf = (partition, offset) => Buffer.alloc(batchBytes, `${partition}:${offset};`)

before(async () => {
  cluster = await startCluster({ nodes: 1 })
  const wire = await connect(port())
  const topics = [{ name, numPartitions: partitions.length, replicationFactor: 1, assignments: [], configs: [] }]
  await wire.call('createTopics', 7, { topics, timeoutMs: 10_000, validateOnly: false })
  await until('the topic is served', async () => {
    const requested = partitions.map((partitionIndex) => ({ partitionIndex, timestamp: -1 }))
    const response = await wire.call('listOffsets', 2, { replicaId: -1, isolationLevel: 0, topics: [{ name, partitions: requested }] })
    return response.topics[0].partitions.every((it) => it.errorCode === 0)
  })
  for (let offset = 0; offset < batches; offset += 1) {
    const partitionData = partitions.map((index) => ({
      index,
      records: buildBatch({ timestamp: Date.now() }, [{ key: null, value: valueOf(index, offset) }]),
    }))
    const response = await wire.call('produce', 9, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 5000,
      topicData: [{ name, partitionData }],
    })
    for (const it of response.responses[0].partitionResponses) assert.deepEqual([it.errorCode, it.baseOffset], [0, offset])
  }
  wire.close()
})
after(() => cluster?.stop())

const offsetAt = (reader, round, partition) => (reader * 31 + round * 17 + partition * 7) % onDiskBelow
const request = (reader, round) => ({
  maxWaitMs: 0,
  minBytes: 0,
  maxBytes: 3_000_000,
  topics: [
    {
      topic: name,
      partitions: partitions.map((partition) => ({
        partition,
        fetchOffset: offsetAt(reader, round, partition),
        partitionMaxBytes: 150_000 + ((reader * 7 + round * 13) % 9) * 100_000,
      })),
    },
  ],
})

/** @returns the number of verified records */
function check(response, reader, round) {
  let verified = 0
  for (const { partitionIndex, errorCode, records } of response.responses[0].partitions) {
    assert.equal(errorCode, 0)
    for (const { at, header } of batchHeader.batchHeaders(records)) assert.ok(batchHeader.batchCrcIsValid(records, at, header.sizeBytes))
    for (const [at, record] of recordsOf(records).entries()) {
      const offset = offsetAt(reader, round, partitionIndex) + at
      assert.equal(record.offset, offset)
      assert.ok(record.value.equals(valueOf(partitionIndex, offset)), `partition ${partitionIndex}, offset ${offset}`)
      verified += 1
    }
  }
  return verified
}

/** Pipelines three fetches at a time. Some readers stall or disconnect while responses are in flight. */
async function read(reader) {
  let wire = await connect(port())
  let verified = 0
  for (let round = 0; round < rounds; round += 3) {
    const requested = [round, round + 1, round + 2]
    const responses = requested.map((at) => wire.call('fetch', 11, request(reader, at), 60_000))
    if (reader % 3 === 1) {
      wire.socket.pause()
      await sleep(60)
      wire.socket.resume()
    } else if (reader % 3 === 2 && round % 2 === 1) {
      await sleep(4)
      wire.close()
      await Promise.allSettled(responses)
      wire = await connect(port())
      continue
    }
    for (const [at, response] of responses.entries()) verified += check(await response, reader, round + at)
  }
  wire.close()
  return verified
}

test('consumers that stall or disconnect during a response corrupt no fetched records', async () => {
  const verified = await Promise.all(Array.from({ length: readers }, (_unused, reader) => read(reader)))
  assert.ok(Math.min(...verified) > 3 * rounds, `verified records per reader: ${verified.join(', ')}`)
})
