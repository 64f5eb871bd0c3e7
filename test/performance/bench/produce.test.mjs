// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FetchConnection, Fetches } from '../../../bench/generator/fetch.mjs'
import { preparedBatch, recordsPerBatch } from '../../../bench/generator/frames.mjs'
import { ProduceConnection, ProduceStats } from '../../../bench/generator/produce.mjs'
import { apis, batchHeader } from '../../rig/build.mjs'
import { readRequest, response } from './frames.mjs'

/** A connection whose clock and responses the test controls. @param {{ everyMs?: number, window?: number }} options */
function connection({ everyMs = 0, window = 5 }) {
  const clock = { ms: 0 }
  const stats = new ProduceStats(everyMs > 0)
  stats.fromMs = 0
  /** @type {Buffer[]} */
  const sent = []
  const partitions = ['a', 'b'].map((name) => ({ next: () => Buffer.from(name), done: () => {}, recordCount: 10 }))
  const loop = new ProduceConnection({
    topic: 't',
    partitions,
    window,
    schedule: { firstDueAt: 0, everyMs },
    stats,
    now: () => clock.ms,
  })
  loop.socket = { write: (frame) => sent.push(frame) }
  const respond = (errorCode = 0) =>
    loop.onFrame(
      response(apis.produce, 3, {
        responses: [{ name: 't', partitionResponses: [{ index: 0, errorCode, baseOffset: 0, logAppendTimeMs: -1 }] }],
        throttleTimeMs: 0,
      }),
    )
  return { clock, stats, sent, loop, respond }
}

test('a closed loop keeps its window full and cycles through the partitions', () => {
  const { sent, loop, respond, clock, stats } = connection({ window: 3 })
  loop.pump()
  assert.equal(sent.join(''), 'aba')
  clock.ms = 7
  respond()
  assert.equal(sent.join(''), 'abab')
  assert.equal(loop.inFlight.length, 3)
  assert.equal(stats.latency.max, 7000)
  assert.equal(stats.records, 10)
})

test('responses outside the measurement window are ignored, but errors always count', () => {
  const { loop, respond, clock, stats } = connection({})
  stats.fromMs = 10
  stats.untilMs = 20
  loop.pump()
  respond(7)
  clock.ms = 10
  respond()
  clock.ms = 20
  respond()
  assert.equal(stats.requests, 1)
  assert.deepEqual(stats.errors, { 7: 1 })
})

test('an open loop sends only requests that are due', () => {
  const { sent, loop, clock } = connection({ everyMs: 10 })
  loop.pump()
  assert.equal(sent.length, 1)
  clock.ms = 9
  loop.pump()
  assert.equal(sent.length, 1)
  clock.ms = 25
  loop.pump()
  assert.equal(sent.length, 3)
})

test('a stall shows in the latency of every request that was due during it', () => {
  const { loop, respond, clock, stats } = connection({ everyMs: 10, window: 1 })
  stats.untilMs = 100
  loop.pump()
  clock.ms = 1000
  loop.pump()
  for (let count = 0; count < 10; count += 1) respond()
  assert.equal(stats.latency.count, 10)
  assert.equal(stats.latency.max, 1_000_000)
  assert.equal(stats.latency.min, 910_000)
  assert.ok(loop.isDone)
})

test('lateness is recorded only when an in-flight slot was free', () => {
  const { loop, respond, clock, stats } = connection({ everyMs: 10, window: 1 })
  stats.untilMs = 40
  clock.ms = 3
  loop.pump()
  assert.equal(stats.lateness.max, 3000)
  clock.ms = 30
  respond()
  assert.equal(stats.lateness.count, 1)
})

test('a request that was never sent or got no response counts with the time it waited', () => {
  const { loop, clock, stats } = connection({ everyMs: 10, window: 2 })
  stats.untilMs = 50
  loop.pump()
  clock.ms = 100
  loop.pump()
  loop.giveUp()
  assert.equal(stats.latency.count, 5)
  assert.equal(stats.latency.max, 100_000)
  assert.equal(stats.requests, 0)
  assert.ok(loop.stopped)
})

test('a consumer continues after the last batch and stops at its end offset', () => {
  const content = { batchBytes: 2000, recordSize: 100, codec: 'none' }
  const count = recordsPerBatch(content.batchBytes, content.recordSize)
  const batch = preparedBatch(content)
  const fetches = new Fetches()
  const positions = [
    { partition: 0, offset: 0, endOffset: count * 2 },
    { partition: 1, offset: 0, endOffset: 0 },
  ]
  const limits = { maxWaitMs: 1, maxBytes: 1000, partitionMaxBytes: 1000 }
  const loop = new FetchConnection({ topic: 't', positions, limits, fetches })
  /** @type {number[][]} */
  const fetchOffsets = []
  loop.socket = {
    write: (frame) => fetchOffsets.push(readRequest(apis.fetch, frame).body.topics[0].partitions.map((it) => Number(it.fetchOffset))),
  }
  const respond = (/** @type {number} */ baseOffset) => {
    batchHeader.stampBatch(batch, 0, baseOffset, 0)
    const partition = { partitionIndex: 0, errorCode: 0, highWatermark: 9, lastStableOffset: 9, abortedTransactions: null, records: batch }
    loop.onFrame(response(apis.fetch, 4, { throttleTimeMs: 0, responses: [{ topic: 't', partitions: [partition] }] }))
  }
  loop.sendFetch()
  respond(0)
  respond(count)
  assert.deepEqual(fetchOffsets, [
    [0, 0],
    [count, 0],
  ])
  assert.ok(loop.isDone)
  const { requests, records, bytes, errors } = fetches
  assert.deepEqual({ requests, records, bytes, errors }, { requests: 2, records: 2 * count, bytes: 2 * batch.length, errors: {} })
})
