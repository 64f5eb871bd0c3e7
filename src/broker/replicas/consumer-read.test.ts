import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { append, clean, compactedWorld, recordsOf, start } from '../../log/compaction/fixture.test.ts'
import type { PartitionLog } from '../../log/partition-log.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { decodeRecords } from '../../protocol/records/records.ts'
import { LogWorld, readAll, FixedClock } from '../../sim/log-world.ts'
import { type ConsumerFetch, readForConsumer } from './consumer-read.ts'

/** The last offset of each batch in the response, and the offsets of its records. */
async function fetch(log: PartitionLog, offset: number, changes: Partial<ConsumerFetch> = {}) {
  const request = { offset, maxBytes: 1 << 20, untilOffset: log.logEndOffset, minOneMessage: true, apiVersion: 11, ...changes }
  const read = await readForConsumer(log, { ...request, clock: new FixedClock() })
  assert.ok(read.kind === 'read')
  const bytes = Buffer.concat(read.records)
  const batches = [...batchHeaders(bytes)]
  assert.equal(read.sizeBytes, bytes.length)
  assert.ok(bytes.length <= request.maxBytes || (batches.length === 1 && request.minOneMessage), 'the response is within the fetch size')
  return batches.map(({ at, header }) => ({ last: header.lastOffset, offsets: decodeRecords(bytes, at).map((it) => it.offset) }))
}

test('every response from a compacted log starts with the next record, for any offset and fetch size', async () => {
  const batch = fc.record({
    keys: fc.array(fc.constantFrom('a', 'b', 'c', 'd', 'e'), { minLength: 1, maxLength: 4 }),
    idempotent: fc.boolean(),
    codec: fc.constantFrom('none', 'gzip'),
    roll: fc.boolean(),
  })
  const property = fc.property(fc.array(batch, { minLength: 1, maxLength: 12 }), async (batches) => {
    const world = compactedWorld({ segmentBytes: 300 })
    const log = await world.open()
    for (const [i, { keys, idempotent, codec, roll }] of batches.entries()) {
      const records = keys.map((key) => `${key}=${i}`)
      append(log, records, idempotent ? { codec, producerId: i } : { codec })
      if (roll || i === batches.length - 1) log.roll(start)
    }
    await clean(world, log)
    const stored = (await recordsOf(log)).map((record) => Number.parseInt(record))
    for (let offset = 0; offset < log.logEndOffset; offset++) {
      for (const maxBytes of [1, 150, 1 << 20]) {
        const response = await fetch(log, offset, { maxBytes })
        const received = response.flatMap(({ offsets }) => offsets).filter((it) => it >= offset)
        assert.ok(response.every(({ offsets }) => offsets.length > 0))
        assert.deepEqual(received, stored.filter((it) => it >= offset).slice(0, Math.max(1, received.length)))
      }
    }
  })
  await fc.assert(property, { seed: 562, numRuns: 30 })
})

test('a long run of empty batches is skipped in one fetch, also on a replica that has never cleaned the log', async () => {
  const world = compactedWorld()
  const log = await world.open()
  const producers = 2500
  for (let producerId = 0; producerId < producers; producerId++) append(log, ['a=1'], { producerId })
  append(log, [`a=${'x'.repeat(100_000)}`])
  log.roll(start)
  await clean(world, log, { ioBufferBytes: 1 << 20 })
  const replica = await new LogWorld({ segmentBytes: 1 << 20 }).open()
  const replicated = await readAll(log)
  assert.equal([...batchHeaders(replicated)].length, producers + 1, 'followers get the empty batches')
  assert.equal(replica.appendAsFollower(replicated, 0).kind, 'appended')
  for (const source of [log, replica]) {
    assert.deepEqual(await fetch(source, 0, { maxBytes: 1 }), [{ last: producers, offsets: [producers] }])
    assert.deepEqual(await fetch(source, 0, { maxBytes: 100, minOneMessage: false }), [])
  }
})

test('an empty batch at the high watermark is sent, except alone to a client of Fetch version 4', async () => {
  const world = compactedWorld()
  const log = await world.open()
  append(log, ['a=1'])
  append(log, ['=no key'], { producerId: 1 })
  append(log, ['=no key'])
  log.roll(start)
  await clean(world, log)
  const end = { last: 2, offsets: [] }
  assert.deepEqual(await fetch(log, 0, { apiVersion: 4 }), [{ last: 0, offsets: [0] }, end])
  assert.deepEqual(await fetch(log, 1, { maxBytes: 1 }), [end])
  assert.deepEqual(await fetch(log, 1, { apiVersion: 4 }), [])
  append(log, ['b=1'])
  assert.deepEqual(await fetch(log, 1, { untilOffset: 3 }), [end], 'uncommitted records are not sent')
  assert.deepEqual(await fetch(log, 1, { apiVersion: 4 }), [{ last: 3, offsets: [3] }])
})
