// The boundaries of each rule. continuation-model.test.ts checks the promise.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { buildEmptyBatch } from '../../protocol/records/batch-builder.ts'
import { type BatchAt, type BatchHeader, readBatchHeader } from '../../protocol/records/batch-header.ts'
import { assertContinues, classifyResponse, type ContinuationFacts, type CopyState, type Response } from './continuation.ts'
import type { Continuation } from './manifest.ts'

const minute = 60_000
const leader = { id: 1, epoch: 1 }
const blank = readBatchHeader(buildEmptyBatch({ leaderEpoch: 1 }, 1), 0)

function batch(baseOffset: number, lastOffset = baseOffset, fields: Partial<BatchHeader> = {}): BatchAt {
  const lastOffsetDelta = lastOffset - baseOffset
  return { at: 0, header: { ...blank, baseOffset, lastOffset, lastOffsetDelta, recordCount: lastOffsetDelta + 1, crc: 7, ...fields } }
}

const cleaned = (cleanedBelow: number, id = 1, removedBelow = 0) => ({ id, removedBelow, cleanedBelow, cleanedEpoch: 1 })
/** Offsets 8 and 9. */
const last: Continuation = { nextOffset: 10, leaderEpoch: 1, crc: 7, batchBytes: 100, compactionId: 1, origin: { at: 3, cleanedBelow: 4 } }
const cut = { endOffset: 20, leaderEpoch: 1, isCut: true }
const pass = { ...cut, isCut: false }

function factsOf(response: Partial<Response>, copy: Partial<CopyState> = {}, target = pass): ContinuationFacts {
  return {
    copy: { last, position: 10, needsVerification: false, intact: null, refills: 0, isDoubtful: false, ...copy },
    target,
    response: { batches: [], isExhausted: false, highWatermark: 20, compaction: null, leader, sentAt: 0, receivedAt: 0, ...response },
  }
}

/** The proof if the copy goes on, and otherwise the situation. */
function verdictOf(...args: Parameters<typeof factsOf>): string {
  const situation = classifyResponse(factsOf(...args))
  return 'proof' in situation ? situation.proof.kind : situation.kind
}

function lastAfter(...args: Parameters<typeof factsOf>): Continuation {
  const situation = classifyResponse(factsOf(...args))
  return situation.kind === 'new-batches' ? situation.last : assert.fail(situation.kind)
}

const unverified = { needsVerification: true }
const empty = { last: null }

test('the last batch is recognized by its end, its leader epoch and its CRC', () => {
  const verdict = (...batches: BatchAt[]): string => verdictOf({ batches }, unverified)
  assert.equal(verdict(batch(7), batch(8, 9)), 'verified')
  assert.equal(verdict(batch(8, 9, { crc: 8 })), 'diverged')
  assert.equal(verdict(batch(8, 9, { leaderEpoch: 2 })), 'diverged')
  assert.equal(verdict(batch(9, 10)), 'diverged')
})

test('a last batch may differ only as the cleaner changes it, and only where the cleaner has been', () => {
  const [thinned, stamped] = [batch(8, 9, { crc: 8, recordCount: 1 }), batch(8, 9, { crc: 8, hasDeleteHorizon: true })]
  for (const batches of [[thinned], [stamped], [batch(10)], []]) {
    const verdict = (cleanedBelow: number) => verdictOf({ batches, isExhausted: true, compaction: cleaned(cleanedBelow) }, unverified)
    assert.deepEqual([10, 9].map(verdict), ['verified', 'diverged'])
  }
  assert.equal(verdictOf({ batches: [batch(9, 10, { recordCount: 1 })] }, unverified), 'diverged')
})

test('a high watermark below the last batch shows a loss only if the target is below it too', () => {
  const verdict = (highWatermark: number, endOffset: number) => verdictOf({ highWatermark }, unverified, { ...pass, endOffset })
  assert.deepEqual([verdict(9, 9), verdict(9, 10), verdict(10, 9)], ['diverged', 'target-out-of-reach', 'no-batch'])
})

test('a copy that awaits replacements needs the same leader epoch, and a log that still reaches them', () => {
  const copy = { ...unverified, last: { ...last, replacements: { endOffset: 15, leaderEpoch: 1 } } }
  const verdict = (response: Partial<Response>): string => verdictOf({ batches: [batch(8, 9)], ...response }, copy)
  assert.deepEqual([verdict({ highWatermark: 15 }), verdict({ compaction: cleaned(15) })], ['verified', 'verified'])
  for (const response of [{ highWatermark: 14 }, { compaction: cleaned(14) }, { leader: { id: 1, epoch: 2 } }])
    assert.equal(verdict(response), 'replacements-at-risk')
})

test('only an empty copy may begin inside a batch, and batches below the position are skipped', () => {
  assert.equal(verdictOf({ batches: [batch(9, 10)] }, { ...empty, ...unverified }), 'no-gap')
  assert.equal(verdictOf({ batches: [batch(12)] }, empty), 'empty-copy')
  assert.equal(verdictOf({ batches: [batch(9, 10)] }), 'diverged')
  assert.equal(verdictOf({ batches: [batch(8, 9), batch(10), batch(11)] }), 'no-gap')
  assert.equal(verdictOf({ batches: [batch(8, 9)] }), 'target-out-of-reach')
})

test('batches whose offsets do not rise are refused', () => {
  assert.deepEqual(classifyResponse(factsOf({ batches: [batch(10, 12), batch(12, 13)] })), { kind: 'out-of-order', offset: 12 })
})

test('an empty response is a gap only if the log is exhausted below a higher high watermark', () => {
  assert.equal(verdictOf({}), 'no-batch')
  assert.equal(verdictOf({ isExhausted: true, highWatermark: 10 }), 'target-out-of-reach')
  assert.equal(verdictOf({ isExhausted: true }), 'tombstone-at-risk')
  assert.equal(classifyResponse(factsOf({ isExhausted: true }, empty)).kind, 'empty-tail')
  assert.equal(verdictOf({ isExhausted: true }, empty, cut), 'target-out-of-reach')
})

test('a cut takes no batch that crosses it, that a later leader wrote, or that follows a cleaned gap', () => {
  const verdict = (response: Partial<Response>): string => verdictOf({ compaction: cleaned(10), ...response }, {}, cut)
  const later = { id: 1, epoch: 2 }
  assert.equal(verdict({ batches: [batch(10, 19), batch(20)] }), 'no-gap')
  assert.equal(verdict({ batches: [batch(10, 20)] }), 'target-out-of-reach')
  assert.equal(verdict({ batches: [batch(10, 10, { leaderEpoch: 2 })] }), 'no-gap')
  assert.equal(verdict({ batches: [batch(10)], leader: later }), 'no-gap')
  assert.equal(verdict({ batches: [batch(10, 10, { leaderEpoch: 2 })], leader: later }), 'target-out-of-reach')
  assert.equal(verdict({ batches: [batch(11)] }), 'no-removal')
  assert.equal(verdict({ batches: [batch(11)], compaction: cleaned(11) }), 'target-out-of-reach')
  assert.equal(verdict({ batches: [batch(10)], compaction: cleaned(11) }), 'no-gap')
})

const gap = { batches: [batch(12)] }
const removal = { ...gap, compaction: cleaned(15, 2, 15) }
const since = (retentionMs: number, fillingFrom: typeof leader | null) => ({ intact: { at: 1_000, retentionMs, fillingFrom } })

test('the time proves a gap safe from the moment at which the copy was intact, for less than half of the retention', () => {
  const verdict = (receivedAt: number): string => verdictOf({ ...gap, receivedAt }, since(200, null))
  assert.deepEqual([999, 1_000, 1_099, 1_100].map(verdict), ['tombstone-at-risk', 'retention', 'retention', 'tombstone-at-risk'])
})

test('a first copy overrules a reported removal with a retention of at least a minute, and then relies on that', () => {
  const proofOf = (retentionMs: number, elapsedMs: number) => {
    const situation = classifyResponse(factsOf({ ...removal, receivedAt: 1_000 + elapsedMs }, since(retentionMs, leader)))
    return 'proof' in situation ? situation.proof : situation.kind
  }
  assert.equal(proofOf(minute - 1, 1), 'first-copy-overtaken')
  assert.deepEqual(proofOf(minute, 1), { kind: 'retention', retentionMs: minute })
  assert.deepEqual(proofOf(10 * minute, minute), { kind: 'retention', retentionMs: 2 * minute })
})

test('a first copy starts again four times, or once if the source is Kafka, and a complete copy always', () => {
  const verdict = (response: Partial<Response>, refills: number) => verdictOf(response, { ...since(0, leader), refills })
  assert.deepEqual([verdict(removal, 3), verdict(removal, 4)], ['first-copy-overtaken', 'first-copy-too-slow'])
  assert.deepEqual([verdict(gap, 0), verdict(gap, 1)], ['first-copy-overtaken', 'doubtful'])
  assert.equal(verdictOf(gap, { ...since(0, null), refills: 9 }), 'tombstone-at-risk')
  assert.equal(verdictOf(gap, { isDoubtful: true }), 'doubtful')
})

test('a copy remembers its origin, its compaction state, and the end of its replacements', () => {
  const first = lastAfter({ ...gap, compaction: cleaned(14, 5), sentAt: 2.5 }, empty)
  assert.deepEqual(first.origin, { at: 2, cleanedBelow: 14 })
  assert.deepEqual([first.compactionId, first.replacements], [5, { endOffset: 14, leaderEpoch: 1 }])
  const fromKafka = lastAfter(gap, empty)
  assert.deepEqual([fromKafka.compactionId, fromKafka.replacements?.endOffset, fromKafka.origin?.cleanedBelow], [-1, 20, 0])
  assert.equal(lastAfter({ ...gap, compaction: cleaned(13) }).replacements, undefined)
  assert.deepEqual(lastAfter({ batches: [batch(10)], compaction: cleaned(0) }), {
    ...last,
    nextOffset: 11,
    batchBytes: 61,
    replacements: undefined,
  })
  assert.equal(lastAfter({ batches: [batch(10)], compaction: cleaned(0, 2) }).compactionId, -1)
})

test('the assertion refuses an overlap, a batch beyond the cut, and a gap without a proof', () => {
  const check = (...batches: BatchAt[]) =>
    assertContinues(factsOf({}, {}, cut), { kind: 'new-batches', batches, last, proof: { kind: 'no-gap' } })
  check(batch(10, 19))
  assert.throws(() => check(batch(9, 10)), /each offset once/)
  assert.throws(() => check(batch(10), batch(10)), /each offset once/)
  assert.throws(() => check(batch(10, 20)), /ends at its cut/)
  assert.throws(() => check(batch(11)), /only with a proof/)
})
