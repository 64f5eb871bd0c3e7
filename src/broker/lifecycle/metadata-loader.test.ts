import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID, type Offset } from '../../base/units.ts'
import { encodeRecord } from '../../metadata/record-frame.ts'
import { newRecord } from '../../metadata/new-record.ts'
import type { CommittedBatch } from '../../metadata/quorum/metadata-quorum.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MetadataLoader } from './metadata-loader.ts'

const noOp = encodeRecord(newRecord('noOp', 30, {}))

const newPartition = encodeRecord(
  newRecord('partition', 30, {
    partitionId: 0,
    topicId: NO_UUID,
    replicas: [],
    isr: [],
    removingReplicas: [],
    addingReplicas: [],
    directories: [],
  }),
)

function batch(baseOffset: Offset, count: number, value = noOp): CommittedBatch {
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

test('a burst lasts from a large batch of new partitions until the queue is drained or cleared', async () => {
  const { clock, bursts, loader } = setUp(10)
  loader.enqueue(batch(0, 3, newPartition))
  loader.enqueue(batch(3, 300, newPartition))
  loader.enqueue(batch(303, 300))
  await clock.settle()
  loader.enqueue(batch(603, 300))
  await clock.settle()
  loader.enqueue(batch(903, 300, newPartition))
  loader.clear()
  assert.deepEqual(bursts, ['begins after 1', 'ends after 3', 'begins after 4', 'ends after 4'])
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
