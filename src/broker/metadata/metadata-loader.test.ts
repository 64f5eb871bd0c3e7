import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Offset } from '../../base/units.ts'
import { encodeRecord } from '../../metadata/record-frame.ts'
import { newRecord } from '../../metadata/new-record.ts'
import type { CommittedBatch } from '../../quorum/metadata-quorum.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MetadataLoader } from './metadata-loader.ts'

const value = encodeRecord(newRecord('noOp', 30, {}))

function batch(baseOffset: Offset, count: number): CommittedBatch {
  return { baseOffset, lastOffset: baseOffset + count - 1, epoch: 1, appendTime: 0, values: Array.from({ length: count }, () => value) }
}

function setUp(recordsPerSlice: number) {
  const clock = new ManualClock()
  const applied: (readonly [Offset, number])[] = []
  const bursts: string[] = []
  const onBurst = () => {
    bursts.push(`begins after ${applied.length}`)
    return () => void bursts.push(`ends after ${applied.length}`)
  }
  const options = { metadataPerSlice: recordsPerSlice, onBurst }
  const loader = new MetadataLoader(clock, ({ baseOffset }, records) => applied.push([baseOffset, records.length]), options)
  return { clock, applied, bursts, loader }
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

test('a burst lasts from the arrival of a large batch until the queue is drained or cleared', async () => {
  const { clock, bursts, loader } = setUp(10)
  loader.enqueue(batch(0, 3))
  loader.enqueue(batch(3, 35))
  loader.enqueue(batch(38, 35))
  await clock.settle()
  loader.enqueue(batch(73, 35))
  loader.clear()
  assert.deepEqual(bursts, ['begins after 1', 'ends after 3', 'begins after 3', 'ends after 3'])
})

test('clearing for a snapshot discards the queued batches', async () => {
  const { clock, applied, loader } = setUp(10)
  loader.enqueue(batch(0, 35))
  loader.clear()
  loader.enqueue(batch(50, 1))
  await clock.settle()
  assert.deepEqual(applied, [[50, 1]])
})
