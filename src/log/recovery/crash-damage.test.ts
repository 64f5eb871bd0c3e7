// The limits of each rule. recovery.test.ts checks the promise on whole logs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { relativeOffsetMax } from '../segments/segment.ts'
import { assertNoOffsetReused, assertUnflushed, classifyGap, endOfCorruptTail, type GapFacts } from './crash-damage.ts'

const gap: GapFacts = {
  logEndOffset: 15,
  nextBaseOffset: 20,
  recoveryPoint: 12,
  hasAllWrites: false,
  followsCorruption: false,
  isContiguous: true,
  cleanedOffset: null,
}

test('a gap ends the log only if it can be unflushed batches of one segment', () => {
  for (const changes of [{}, { recoveryPoint: 19 }, { cleanedOffset: 19 }, { nextBaseOffset: 15 + relativeOffsetMax }])
    assert.equal(classifyGap({ ...gap, ...changes }), 'unflushed')
  for (const changes of [{ recoveryPoint: 20 }, { cleanedOffset: 20 }, { nextBaseOffset: 16 + relativeOffsetMax }])
    assert.equal(classifyGap({ ...gap, ...changes }), 'not-from-crash')
})

test('a gap after a corrupt segment never ends the log', () => {
  assert.equal(classifyGap({ ...gap, followsCorruption: true }), 'corrupt')
  assert.equal(classifyGap({ ...gap, followsCorruption: true, isContiguous: false }), 'not-from-crash')
})

test('without a reboot, only a gap above the recovery point of a log that is not compacted is corruption', () => {
  const afterKill = { ...gap, hasAllWrites: true }
  assert.equal(classifyGap(afterKill), 'corrupt')
  assert.equal(classifyGap({ ...afterKill, recoveryPoint: 20 }), 'not-from-crash')
  assert.equal(classifyGap({ ...afterKill, isContiguous: false }), 'unflushed')
})

test('a corrupt tail takes as few offsets as are known to cover its records', () => {
  const header = { sizeBytes: 100, recordCount: 3, lastOffsetDelta: 2 }
  const tail = { logEndOffset: 10, recoveryPoint: 10, cleanShutdown: false, bytes: 100, header }
  assert.equal(endOfCorruptTail(tail), 13)
  assert.equal(endOfCorruptTail({ ...tail, cleanShutdown: true }), 13, 'the log has grown since it was closed')
  assert.equal(endOfCorruptTail({ ...tail, recoveryPoint: 14 }), 14)
  for (const wrong of [null, { ...header, sizeBytes: 70 }, { ...header, recordCount: 1 }])
    assert.equal(endOfCorruptTail({ ...tail, header: wrong }), 110)
})

test('the assertions stop a recovery that gives up flushed offsets', () => {
  assert.throws(() => assertUnflushed(9, 10), /removes records/)
  assert.throws(() => assertNoOffsetReused(9, 10), /assign offsets/)
})
