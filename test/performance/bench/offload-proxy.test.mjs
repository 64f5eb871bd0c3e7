// @tier integration
import assert from 'node:assert/strict'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { preparedBatch } from '../../../bench/generator/frames.mjs'
import { Replicator } from '../../../bench/baseline/replicator.mjs'
import { OffloadProxy } from '../../../bench/baseline/offload-proxy.mjs'
import { recordsOf } from '../../rig/build.mjs'
import { freePorts, until } from '../../rig/processes.mjs'
import { connect } from '../../rig/wire.mjs'

const topicId = '5JdJTgiiSaKXuLrcUmLP4A'
const brokerResponse = Buffer.from([0, 0, 0, 10, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0])

/** Counts the bytes written. */
class Files {
  written = 0

  /** @param {Buffer} bytes */
  write(bytes) {
    this.written += bytes.length
  }
}

/** Starts a proxy with two replicating peers. @param {import('node:test').TestContext} t @param {boolean} replays */
async function startProxy(t, replays) {
  const files = [new Files(), new Files(), new Files()]
  const [replicator, ...peers] = files.map((it) => new Replicator(it))
  assert.ok(replicator !== undefined)
  const replicationPort = await replicator.listen()
  await Promise.all(peers.map((it) => it.replicateFrom(replicationPort)))
  await until('both peers are connected', () => replicator.peers.length === peers.length)
  const [brokerPort = 0, port = 0] = await freePorts(2)
  const broker = createServer((socket) => socket.on('data', () => socket.write(brokerResponse)))
  await new Promise((resolve) => broker.listen(brokerPort, '127.0.0.1', () => resolve(undefined)))
  const server = await new OffloadProxy(brokerPort, replicator, replays).listen(port)
  const wire = await connect(port)
  t.after(() => {
    wire.close()
    broker.close()
    server.close()
  })
  return { wire, files }
}

test("the proxy acknowledges Produce, serves the latest topic's batch at any offset, and forwards other requests to the broker", async (t) => {
  const { wire } = await startProxy(t, true)
  const earlier = preparedBatch({ batchBytes: 5000, recordSize: 100, codec: 'none' })
  const otherTopicData = [{ name: 'another', partitionData: [{ index: 0, records: earlier }] }]
  await wire.call('produce', 9, { transactionalId: null, acks: -1, timeoutMs: 1000, topicData: otherTopicData })
  const batch = preparedBatch({ batchBytes: 5000, recordSize: 1000, codec: 'none' })
  const topicData = [{ topicId, partitionData: [{ index: 3, records: batch }] }]
  const produced = await wire.call('produce', 13, { transactionalId: null, acks: -1, timeoutMs: 1000, topicData })
  assert.deepEqual(
    produced.responses[0].partitionResponses.map((/** @type {any} */ it) => [it.index, it.errorCode]),
    [[3, 0]],
  )

  const partitions = [{ partition: 3, fetchOffset: 70, partitionMaxBytes: 2 * batch.length + 1 }]
  const topics = [{ topicId, partitions }]
  const fetched = await wire.call('fetch', 17, { maxWaitMs: 500, minBytes: 1, topics, forgottenTopicsData: [] })
  const offsets = recordsOf(fetched.responses[0].partitions[0].records).map(({ offset }) => Number(offset))
  assert.deepEqual(offsets, [70, 71, 72, 73, 74, 75, 76, 77])

  assert.equal((await wire.call('apiVersions', 0, {})).errorCode, 0)
})

test('the proxy acknowledges only after both peers have the produced bytes', async (t) => {
  const { wire, files } = await startProxy(t, true)
  const batch = preparedBatch({ batchBytes: 700_000, recordSize: 1000, codec: 'none' })
  const topicData = [{ topicId, partitionData: [{ index: 3, records: batch }] }]
  await wire.call('produce', 13, { transactionalId: null, acks: -1, timeoutMs: 1000, topicData })
  const [own = 0, ...peers] = files.map(({ written }) => written)
  assert.ok(own > batch.length)
  assert.deepEqual(peers, [own, own])
})

test('without replay, the proxy returns each batch exactly once', async (t) => {
  const { wire } = await startProxy(t, false)
  /** @param {number} fetchOffset */
  const offsetsFrom = async (fetchOffset) => {
    const topics = [{ topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 100_000 }] }]
    const fetched = await wire.call('fetch', 17, { maxWaitMs: 10, minBytes: 1, topics, forgottenTopicsData: [] })
    return recordsOf(fetched.responses[0].partitions[0].records).map(({ offset }) => Number(offset))
  }
  const records = preparedBatch({ batchBytes: 2500, recordSize: 1000, codec: 'none' })
  const topicData = [{ topicId, partitionData: [{ index: 0, records }] }]
  for (const first of [0, 2]) {
    await wire.call('produce', 13, { transactionalId: null, acks: -1, timeoutMs: 1000, topicData })
    assert.deepEqual(await offsetsFrom(first), [first, first + 1])
    assert.deepEqual(await offsetsFrom(first + 2), [])
  }
})
