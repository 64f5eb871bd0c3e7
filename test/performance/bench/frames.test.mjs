// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FrameReader } from '../../../bench/generator/connection.mjs'
import {
  parseFetchResponse,
  fetchFrame,
  nextSequence,
  preparedBatch,
  PreparedPartition,
  produceErrorAtByte,
  recordsPerBatch,
} from '../../../bench/generator/frames.mjs'
import { apis, batchHeader, recordsOf } from '../../rig/build.mjs'
import { readRequest, response } from './frames.mjs'

const content = { batchBytes: 4000, recordSize: 100, codec: 'none' }

/** @param {Buffer} frame a request with its size */
const produced = (frame) => readRequest(apis.produce, frame)

test('a prepared batch holds as many records as fit in the requested size', () => {
  for (const [batchBytes, recordSize] of [
    [16_000, 1024],
    [900_000, 100],
    [128_000, 1024],
  ]) {
    const batch = preparedBatch({ batchBytes, recordSize, codec: 'none' })
    const records = recordsOf(batch)
    assert.equal(records.length, recordsPerBatch(batchBytes, recordSize))
    assert.ok(records.every(({ value }) => value?.length === recordSize))
    assert.ok(batch.length <= batchBytes && batch.length > batchBytes - 2 * recordSize - 12 * records.length, `${batch.length}`)
  }
})

test('compressed batches are smaller and have the same records', () => {
  const plain = preparedBatch(content)
  const packed = preparedBatch({ ...content, codec: 'lz4' })
  assert.ok(packed.length < plain.length)
  assert.deepEqual(
    recordsOf(packed).map(({ value }) => value),
    recordsOf(plain).map(({ value }) => value),
  )
})

test('JSON values compress by a factor between 2 and 8', () => {
  const sizeWith = (/** @type {string} */ codec) => preparedBatch({ batchBytes: 64_000, recordSize: 1024, codec, json: true }).length
  for (const codec of ['lz4', 'zstd']) {
    const factor = sizeWith('none') / sizeWith(codec)
    assert.ok(factor > 2 && factor < 8, `${codec}: ${factor}`)
  }
})

test('without a producer id the same frame is sent again', () => {
  const partition = new PreparedPartition('t', 3, content)
  assert.equal(partition.next(), partition.next())
  const { body } = produced(partition.next())
  assert.equal(body.acks, -1)
  assert.equal(body.topicData[0].name, 't')
  assert.equal(body.topicData[0].partitionData[0].index, 3)
})

test('an idempotent producer gives each batch its own sequence and a valid checksum, and reuses released frames', () => {
  const partition = new PreparedPartition('t', 0, content, { producerId: 17, producerEpoch: 2 })
  const frames = [partition.next(), partition.next()]
  partition.done(frames[0])
  frames.push(partition.next())
  assert.equal(frames[2], frames[0])
  const headers = [frames[1], frames[2]].map((frame) => {
    const batch = frame.subarray(frame.length - partition.batch.length)
    assert.ok(batchHeader.batchCrcIsValid(batch, 0, batch.length))
    return batchHeader.readBatchHeader(batch, 0)
  })
  assert.deepEqual(
    headers.map(({ baseSequence }) => baseSequence),
    [partition.recordCount, 2 * partition.recordCount],
  )
  assert.ok(headers.every(({ producerId, producerEpoch }) => producerId === 17 && producerEpoch === 2))
})

test('sequences wrap around to 0', () => {
  assert.equal(nextSequence(2 ** 31 - 1, 1), 0)
  assert.equal(nextSequence(2 ** 31 - 2, 1), 2 ** 31 - 1)
  assert.equal(nextSequence(2 ** 31 - 5, 10), 5)
})

test('produceErrorAtByte locates the error code in a Produce response', () => {
  const frame = response(apis.produce, 3, {
    responses: [{ name: 'a topic', partitionResponses: [{ index: 5, errorCode: 19, baseOffset: 7, logAppendTimeMs: -1 }] }],
    throttleTimeMs: 0,
  })
  assert.equal(frame.readInt16BE(produceErrorAtByte('a topic')), 19)
})

test("a fetch request's offsets are changed in place", () => {
  const { frame, offsetAtByte } = fetchFrame('t', [4, 9], { maxWaitMs: 5, maxBytes: 100, partitionMaxBytes: 50 })
  frame.writeBigInt64BE(123n, offsetAtByte(0))
  frame.writeBigInt64BE(456n, offsetAtByte(1))
  const { body } = readRequest(apis.fetch, frame)
  assert.deepEqual(
    body.topics[0].partitions.map(({ partition, fetchOffset }) => [partition, Number(fetchOffset)]),
    [
      [4, 123],
      [9, 456],
    ],
  )
})

test('complete fetched batches are counted, and a partial one at the end is ignored', () => {
  const batch = preparedBatch(content)
  const second = Buffer.from(batch)
  batchHeader.stampBatch(second, 0, 1000, 1)
  const records = Buffer.concat([batch, second, batch.subarray(0, 200)])
  const of = (/** @type {number} */ partitionIndex, /** @type {Buffer} */ bytes, errorCode = 0) => {
    const common = { partitionIndex, errorCode, highWatermark: 5, lastStableOffset: 5, abortedTransactions: null, records: bytes }
    return common
  }
  const frame = response(apis.fetch, 4, {
    throttleTimeMs: 0,
    responses: [{ topic: 't', partitions: [of(0, records), of(1, Buffer.alloc(0), 6)] }],
  })
  const count = recordsPerBatch(content.batchBytes, content.recordSize)
  assert.deepEqual(parseFetchResponse(frame), [
    { partition: 0, errorCode: 0, records: 2 * count, bytes: 2 * batch.length, nextOffset: 1000 + count },
    { partition: 1, errorCode: 6, records: 0, bytes: 0, nextOffset: -1 },
  ])
})

test('frames are reassembled for any chunk size', () => {
  const bodies = [4, 5, 300, 4, 5000].map((size, index) => Buffer.alloc(size, index + 1))
  const stream = Buffer.concat(
    bodies.flatMap((body) => {
      const size = Buffer.alloc(4)
      size.writeInt32BE(body.length)
      return [size, body]
    }),
  )
  for (const step of [1, 2, 3, 7, 64, 1000, stream.length]) {
    /** @type {Buffer[]} */
    const seen = []
    const reader = new FrameReader((frame) => seen.push(Buffer.from(frame)))
    for (let at = 0; at < stream.length; at += step) reader.take(stream.subarray(at, at + step))
    assert.deepEqual(seen, bodies, `chunks of ${step} bytes`)
  }
})

test('a frame size below the minimum is an error', () => {
  assert.throws(() => new FrameReader(() => {}).take(Buffer.from([0, 0, 0, 1, 9])), /invalid frame size 1/)
})
