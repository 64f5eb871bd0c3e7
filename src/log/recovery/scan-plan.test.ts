import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NONE_STORED } from '../options.ts'
import { assertPromise, classifyCleanEnd, planScan, type ScanFacts, seemsCleanlyClosed } from './scan-plan.ts'

/** Each segment has ten offsets. */
const baseOffsets = [10, 20, 30, 40]
const segments = [0, 1, 2, 3]

function* allFacts(): Generator<ScanFacts> {
  const flags = [0, 1, 2, 3, 4, 5, 6, 7].map((it) => ({ cleanShutdown: it % 2 === 1, verifyAll: it % 4 >= 2, lacksEpochs: it >= 4 }))
  for (const recoveryPoint of [NONE_STORED, 0, 10, 19, 20, 21, 30, 40, 45, 99])
    for (const firstWithInvalidIndex of [...segments, Infinity])
      for (const firstMarked of [...segments, Infinity])
        for (const it of flags) yield { baseOffsets, recoveryPoint, firstWithInvalidIndex, firstMarked, ...it }
}

/** The truth: whether a segment's files can be wrong. The active one can always have grown. */
function mayBeWrong(facts: ScanFacts, segment: number): boolean {
  if (facts.verifyAll || facts.lacksEpochs) return true
  if ([facts.firstWithInvalidIndex, facts.firstMarked, 3].includes(segment)) return true
  const flushedBelow = facts.cleanShutdown && facts.recoveryPoint === NONE_STORED ? Infinity : facts.recoveryPoint
  const lastOffset = 10 * segment + 19
  return lastOffset >= flushedBelow
}

test('a scan begins exactly at the first segment that can be wrong', () => {
  const situations = new Set<string>()
  for (const facts of allFacts()) {
    const plan = planScan(facts)
    situations.add(plan.situation)
    assert.equal(
      plan.firstSegment,
      segments.find((it) => mayBeWrong(facts, it)),
      JSON.stringify(facts),
    )
  }
  assert.equal(situations.size, 5)
})

test('a start after an interrupted scan rebuilds the same indexes, although they and the epochs may now look valid', () => {
  for (const facts of allFacts()) {
    const { firstSegment, recoveryPoint } = planScan(facts)
    const next = { ...facts, recoveryPoint, cleanShutdown: false, lacksEpochs: false, firstWithInvalidIndex: Infinity }
    assert.ok(planScan(next).firstSegment <= firstSegment, JSON.stringify(facts))
  }
})

test('the recovery point falls only for a flushed segment that lacks indexes or epochs, and only to its start', () => {
  const intact = { baseOffsets, recoveryPoint: 35, cleanShutdown: false, verifyAll: false, lacksEpochs: false }
  const plan = (changes: Partial<ScanFacts>) =>
    Object.values(planScan({ ...intact, firstWithInvalidIndex: Infinity, firstMarked: Infinity, ...changes }))
  assert.deepEqual(plan({}), ['unflushed', 2, 35])
  assert.deepEqual(plan({ firstWithInvalidIndex: 2 }), ['unflushed', 2, 35])
  assert.deepEqual(plan({ firstWithInvalidIndex: 1 }), ['invalid-index', 1, 20])
  assert.deepEqual(plan({ firstMarked: 1 }), ['marked-corrupt', 1, 35])
  assert.deepEqual(plan({ lacksEpochs: true }), ['lost-epochs', 0, 10])
  assert.deepEqual(plan({ lacksEpochs: true, verifyAll: true }), ['verify-all', 0, 35])
})

test('only a log without any known fault skips the scan, and only after a clean shutdown', () => {
  for (const facts of allFacts()) {
    const faults = [!facts.cleanShutdown, facts.verifyAll, facts.lacksEpochs, facts.firstWithInvalidIndex < 4, facts.firstMarked < 4]
    assert.equal(seemsCleanlyClosed(facts), !faults.includes(true))
  }
})

test('the end of a cleanly closed log must be valid, and agree with both checkpoints', () => {
  const end = { nextOffset: 45, leaderEpoch: 0, position: 100, problem: null }
  assert.equal(classifyCleanEnd(end, 45, 0), 'confirmed')
  assert.equal(classifyCleanEnd({ ...end, leaderEpoch: -1 }, 45, 3), 'confirmed', 'an empty segment has no epoch')
  assert.equal(classifyCleanEnd({ ...end, problem: 'incomplete batch' }, 45, 0), 'unexpected-end')
  for (const recoveryPoint of [NONE_STORED, 44, 46]) assert.equal(classifyCleanEnd(end, recoveryPoint, 0), 'unexpected-end')
  assert.equal(classifyCleanEnd(end, 45, 3), 'wrong-epoch')
})

test('the assertion rejects a plan that skips too much', () => {
  const flags = { cleanShutdown: false, verifyAll: false, lacksEpochs: false }
  const facts = { ...flags, baseOffsets, recoveryPoint: 35, firstWithInvalidIndex: Infinity, firstMarked: Infinity }
  const plan = planScan(facts)
  assert.throws(() => assertPromise(facts, { ...plan, firstSegment: 4 }), /at no segment/)
  assert.throws(() => assertPromise(facts, { ...plan, recoveryPoint: 36 }), /raises the recovery point/)
  assert.throws(() => assertPromise({ ...facts, firstMarked: 1 }, plan), /needs repair/)
  assert.throws(() => assertPromise(facts, { ...plan, firstSegment: 3 }), /unflushed batches/)
})
