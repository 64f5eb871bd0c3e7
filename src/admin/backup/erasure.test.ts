import assert from 'node:assert/strict'
import { test } from 'node:test'
import { neverCompacted } from '../../log/compaction/compaction-state.ts'
import { erasureMsMax, needsRenewal } from './erasure.ts'

const dueAt: number = erasureMsMax
const last = { nextOffset: 100, leaderEpoch: 0, crc: 0, batchBytes: 70, compactionId: 0, origin: { at: 0, cleanedBelow: 10 } }
const copy = { last, baseOffset: 0, sizeBytes: 1e9, isCompacted: true }
const cleaned = { id: 5, removedBelow: 8, cleanedBelow: 10, cleanedEpoch: 0 }

test('a large compacted copy is renewed at the age limit, or if its age is unknown', () => {
  for (const state of [cleaned, null]) {
    assert.deepEqual(
      [dueAt - 1, dueAt, -dueAt].map((now) => needsRenewal(copy, state, now)),
      [false, true, true],
    )
    assert.equal(needsRenewal({ ...copy, last: { ...last, origin: undefined } }, state, 0), true)
  }
})

test('a copy stays if compaction cannot have changed its log', () => {
  assert.equal(needsRenewal(copy, neverCompacted, dueAt), false)
  const states = [null, cleaned, { ...cleaned, cleanedBelow: 11 }]
  assert.deepEqual(
    states.map((it) => needsRenewal({ ...copy, isCompacted: false }, it, dueAt)),
    [false, false, true],
  )
})
