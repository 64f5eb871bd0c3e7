// The limits of each rule. recovery.test.ts checks the promise on whole logs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { relativeOffsetMax } from '../segments/segment.ts'
import { classifyLastBatch, findDisorder, type LastBatchFacts, mayFollowCorruption } from './batch-order.ts'

const end = { logEndOffset: 15, latestEpoch: 3 }
const closed = { baseOffset: 10, nextBaseOffset: 20 }
const active = { baseOffset: 10, nextBaseOffset: Infinity }
const batchAt = (offset: number, leaderEpoch = 3) => ({ baseOffset: offset, lastOffset: offset, leaderEpoch })

test('a batch is in order from the log end to the last offset that its segment can hold', () => {
  for (const offset of [15, 19]) assert.equal(findDisorder(batchAt(offset), closed, end), null)
  assert.equal(findDisorder(batchAt(10 + relativeOffsetMax), active, end), null)
  assert.deepEqual(
    [
      findDisorder(batchAt(14), closed, end),
      findDisorder(batchAt(20), closed, end),
      findDisorder(batchAt(11 + relativeOffsetMax), active, end),
      findDisorder(batchAt(15, 2), closed, end),
    ],
    [
      { kind: 'wrong-offset', problem: 'offset 14 is out of order after 14' },
      { kind: 'wrong-offset', problem: 'offset 20 belongs to the next segment, which starts at 20' },
      { kind: 'wrong-offset', problem: "offset 2147483658 is too far from the segment's base offset 10" },
      { kind: 'lower-epoch', problem: 'leader epoch 2 is out of order after 3' },
    ],
  )
})

test('after corrupt bytes, a scan continues only at a batch that is in order and leaves them an offset', () => {
  const offsets = [14, 15, 16, 19, 20]
  assert.deepEqual(
    offsets.filter((it) => mayFollowCorruption(batchAt(it), closed, end)),
    [16, 19],
  )
  assert.equal(mayFollowCorruption(batchAt(16, 2), closed, end), false)
  assert.equal(mayFollowCorruption(batchAt(11 + relativeOffsetMax), active, end), false)
})

const unremarkable: LastBatchFacts = {
  followedBy: 'invalid-bytes',
  beganUnknownEpoch: false,
  followsOnlyGap: false,
  gap: 0,
  baseOffset: 20,
  endOffset: 23,
  knownEnds: [],
  compactedBelow: 0,
  isContiguous: true,
  keepsCorruption: true,
}

test('a batch after the only gap is misplaced, unless the next segment confirms it or the log is compacted', () => {
  const afterGap = { ...unremarkable, followsOnlyGap: true }
  assert.equal(classifyLastBatch(afterGap), 'misplaced')
  assert.equal(classifyLastBatch({ ...afterGap, followedBy: 'next-segment' }), 'in-place')
  assert.equal(classifyLastBatch({ ...afterGap, isContiguous: false }), 'in-place')
})

test('a batch whose offset has a flipped high bit is misplaced in a compacted log too', () => {
  const compacted = { ...unremarkable, isContiguous: false }
  const verdicts = [2 ** 15, 2 ** 16, 2 ** 16 + 1, 2 ** 26].map((gap) => classifyLastBatch({ ...compacted, gap }))
  assert.deepEqual(verdicts, ['in-place', 'misplaced', 'in-place', 'misplaced'])
  assert.equal(classifyLastBatch({ ...compacted, gap: 2 ** 26, followedBy: 'next-segment' }), 'in-place')
})

test('a batch above the compacted offsets is misplaced if it fits a known end only without its gap', () => {
  const raised = { ...unremarkable, isContiguous: false, gap: 4, knownEnds: [19], compactedBelow: 19 }
  assert.equal(classifyLastBatch(raised), 'misplaced')
  for (const doubt of [
    { compactedBelow: 20 },
    { knownEnds: [] },
    { knownEnds: [18, 20] },
    { knownEnds: [19, 23] },
    { gap: 0, knownEnds: [23] },
  ])
    assert.equal(classifyLastBatch({ ...raised, ...doubt }), 'in-place')
})

test('an epoch that the checkpoint lacks is raised only if a lower one follows, in a log that keeps corruption', () => {
  const raised = { ...unremarkable, beganUnknownEpoch: true, followedBy: 'lower-epoch' } as const
  assert.equal(classifyLastBatch(raised), 'raised-epoch')
  assert.equal(classifyLastBatch({ ...raised, followedBy: 'invalid-bytes' }), 'in-place')
  assert.equal(classifyLastBatch({ ...raised, keepsCorruption: false }), 'in-place')
})
