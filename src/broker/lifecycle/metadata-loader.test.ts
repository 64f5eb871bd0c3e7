import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Offset } from '../../base/units.ts'
import { encodeRecord } from '../../metadata/record-frame.ts'
import { newRecord } from '../../metadata/new-record.ts'
import type { CommittedBatch } from '../../metadata/quorum/metadata-quorum.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MetadataLoader } from './metadata-loader.ts'

const noOp = encodeRecord(newRecord('noOp', 30, {}))

function batch(baseOffset: Offset, count: number): CommittedBatch {
  return { baseOffset, lastOffset: baseOffset + count - 1, epoch: 1, appendTime: 0, values: Array.from({ length: count }, () => noOp) }
}

function setUp(recordsPerSlice: number) {
  const clock = new ManualClock()
  const applied: (readonly [Offset, number])[] = []
  const options = { metadataPerSlice: recordsPerSlice }
  const loader = new MetadataLoader(clock, ({ baseOffset }, records) => applied.push([baseOffset, records.length]), options)
  return { clock, applied, loader }
}

test('small batches are applied synchronously', () => {
  const { applied, loader } = setUp(10)
  for (const at of [0, 3, 6]) loader.enqueue(batch(at, 3))
  assert.deepEqual(applied, [
    [0, 3],
    [3, 3],
    [6, 3],
  ])
})

test('a large batch is decoded over several time slices and applied whole, before later batches', async () => {
  const { clock, applied, loader } = setUp(10)
  loader.enqueue(batch(0, 35))
  loader.enqueue(batch(35, 1))
  assert.deepEqual(applied, [])
  await clock.settle()
  assert.deepEqual(applied, [
    [0, 35],
    [35, 1],
  ])
  assert.equal(clock.events, 3)
  loader.enqueue(batch(36, 1))
  assert.deepEqual(applied.at(-1), [36, 1])
})

test('clearing for a snapshot discards the queued batches', async () => {
  const { clock, applied, loader } = setUp(10)
  loader.enqueue(batch(0, 35))
  loader.clear()
  loader.enqueue(batch(50, 1))
  await clock.settle()
  assert.deepEqual(applied, [[50, 1]])
})

test('a large snapshot replaces the queue, and is loaded in time slices before later batches', async () => {
  const { clock, applied, loader } = setUp(10)
  const values = Array.from({ length: 35 }, () => noOp)
  loader.enqueue(batch(0, 35))
  loader.loadSnapshot({ endOffset: 50, epoch: 1, lastContainedTimestamp: 0, batches: () => [values.splice(0)] }, (loaded) =>
    applied.push([-1, [...loaded.batches()].flat().length]),
  )
  loader.enqueue(batch(50, 1))
  assert.equal(applied.length, 0)
  await clock.settle()
  assert.equal(applied.join(' '), '-1,35 50,1')
})
