import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dueUploads, type Extent, haveSameEpochs, impliedLogStart, retainedFrom } from './tiering-rules.ts'

/** Each offset has one byte, and its own number as its timestamp. */
function extents(...bounds: number[]): Extent[] {
  return bounds.slice(1).map((endOffset, at) => {
    const baseOffset = bounds[at] ?? 0
    return { baseOffset, endOffset, sizeBytes: endOffset - baseOffset, retentionTimestamp: endOffset - 1 }
  })
}

const epochsOf = (starts: Record<number, number>) =>
  Object.entries(starts).map(([epoch, startOffset]) => ({ epoch: Number(epoch), startOffset }))
const offsets = { logStartOffset: 0, highWatermark: 40 }

test('size retention counts the offsets that two leaders or both tiers have once (KAFKA-20732)', () => {
  const startFor = (all: Extent[], retentionBytes: number) => retainedFrom(all, offsets, { retentionBytes, retentionMs: -1 }, 0)
  const twice = [...extents(0, 10, 20, 30), ...extents(10, 20, 30, 40)]
  assert.deepEqual(
    [41, 31, 30, 11, 10].map((bytes) => startFor(twice, bytes)),
    [0, 0, 10, 20, 30],
  )
  const shifted = [...extents(0, 5, 10, 20, 30), ...extents(15, 25, 40)]
  for (let bytes = 0; bytes <= 40; bytes++) assert.ok(40 - startFor(shifted, bytes) >= bytes, `retention.bytes=${bytes}`)
  assert.equal(startFor(shifted, 25), 15)
})

test('retention stops at the first retained segment, and at the high watermark', () => {
  const all = extents(0, 10, 20, 30, 40)
  const byTime = { retentionBytes: -1, retentionMs: 100 }
  assert.deepEqual(
    [109, 110, 135].map((now) => retainedFrom(all, offsets, byTime, now)),
    [0, 10, 30],
  )
  const withRecent = all.map((it) => (it.baseOffset === 10 ? { ...it, retentionTimestamp: 950 } : it))
  assert.equal(retainedFrom(withRecent, offsets, byTime, 1_000), 10)
  for (const config of [byTime, { retentionBytes: 0, retentionMs: -1 }])
    assert.equal(retainedFrom(all, { ...offsets, highWatermark: 25 }, config, 1_000), 20)
})

test('either copy lag releases a segment, and the upload delay overrides both', () => {
  const local = {
    closed: extents(0, 10, 20, 30).map((it) => ({ ...it, recordTimestamp: it.retentionTimestamp, retentionTimestamp: 100 })),
    sizeBytes: 35,
    logStartOffset: 0,
  }
  const due = (remoteCopyLagMs: number, remoteCopyLagBytes: number, remoteUploadMaxDelayMs = -1) =>
    dueUploads(local, [], { remoteCopyLagMs, remoteCopyLagBytes, remoteUploadMaxDelayMs }, 100).length
  assert.deepEqual([due(0, -1), due(90, -1), due(90, 15), due(500, 500), due(500, 500, 60_000), due(-1, -1)], [3, 1, 2, 0, 3, 3])
})

test('TS-3: the log start of an earlier leader spares the records that follow an unclean election', () => {
  const history = { epochs: epochsOf({ 0: 0, 2: 50 }), logStartOffset: 0, logEndOffset: 200 }
  const startFor = (leaderEpoch: number, offset: number) => impliedLogStart([{ leaderEpoch, offset }], history)
  assert.deepEqual([startFor(0, 30), startFor(0, 100), startFor(1, 100), startFor(2, 100)], [30, 50, 50, 100])
})

test('epochs are compared only where both histories know them', () => {
  const ours = epochsOf({ 1: 20, 3: 50 })
  assert.ok(haveSameEpochs(ours, epochsOf({ 0: 0, 1: 10, 3: 50 }), 100))
  assert.ok(haveSameEpochs(ours, epochsOf({ 1: 30, 2: 50 }), 50))
  assert.ok(!haveSameEpochs(ours, epochsOf({ 1: 20, 3: 40 }), 100))
})
