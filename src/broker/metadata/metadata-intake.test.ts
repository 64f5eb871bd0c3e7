import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Offset } from '../../base/units.ts'
import { encodeRecord } from '../../metadata/record-frame.ts'
import { newRecord } from '../../metadata/new-record.ts'
import type { CommittedBatch } from '../../quorum/metadata-quorum.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { MetadataIntake } from './metadata-intake.ts'

const value = encodeRecord(newRecord('noOp', 30, {}))

function batch(baseOffset: Offset, count: number): CommittedBatch {
  return { baseOffset, lastOffset: baseOffset + count - 1, epoch: 1, appendTime: 0, values: Array.from({ length: count }, () => value) }
}

function intakeOf(recordsPerTurn: number) {
  const clock = new ManualClock()
  const applied: (readonly [Offset, number])[] = []
  const bursts: string[] = []
  const onBurst = () => {
    bursts.push(`begins after ${applied.length}`)
    return () => void bursts.push(`ends after ${applied.length}`)
  }
  const options = { metadataPerTurn: recordsPerTurn, onBurst }
  const intake = new MetadataIntake(clock, ({ baseOffset }, records) => applied.push([baseOffset, records.length]), options)
  return { clock, applied, bursts, intake }
}

test('short batches are taken in at once', () => {
  const { applied, intake } = intakeOf(10)
  for (const at of [0, 3, 6]) intake.take(batch(at, 3))
  assert.deepEqual(applied, [
    [0, 3],
    [3, 3],
    [6, 3],
  ])
})

test('a long one comes whole and after some turns, and what follows waits for it', async () => {
  const { clock, applied, intake } = intakeOf(10)
  intake.take(batch(0, 35))
  intake.take(batch(35, 1))
  assert.deepEqual(applied, [])
  await clock.settle()
  assert.deepEqual(applied, [
    [0, 35],
    [35, 1],
  ])
  assert.equal(clock.events, 3)
  intake.take(batch(36, 1))
  assert.deepEqual(applied.at(-1), [36, 1])
})

test('a burst lasts from when a long batch comes until all that waits is applied, or given up', async () => {
  const { clock, bursts, intake } = intakeOf(10)
  intake.take(batch(0, 3))
  intake.take(batch(3, 35))
  intake.take(batch(38, 35))
  await clock.settle()
  intake.take(batch(73, 35))
  intake.clear()
  assert.deepEqual(bursts, ['begins after 1', 'ends after 3', 'begins after 3', 'ends after 3'])
})

test('what waits when a snapshot comes is in it', async () => {
  const { clock, applied, intake } = intakeOf(10)
  intake.take(batch(0, 35))
  intake.clear()
  intake.take(batch(50, 1))
  await clock.settle()
  assert.deepEqual(applied, [[50, 1]])
})
