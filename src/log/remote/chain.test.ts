import assert from 'node:assert/strict'
import { test } from 'node:test'
import { chainOf, coveredUntil, type History, linkAt, needsEpochs } from './chain.ts'
import { completeSegments, logStartKey, manifestKey, parseObjectKey, type RemoteSegment, segmentKeys } from './object-names.ts'

function segment(id: string, startOffset: number, endOffset: number, lastEpoch = 0): RemoteSegment {
  const sizes = { sizeBytes: (endOffset - startOffset) * 10, indexesBytes: 7 }
  return { folder: 'c/a.b-x/0/', id, startOffset, endOffset, lastEpoch, uploaderEpoch: 9, maxTimestamp: -1, ...sizes }
}

const epochsOf = (starts: Record<number, number>) =>
  Object.entries(starts).map(([epoch, startOffset]) => ({ epoch: Number(epoch), startOffset }))
const history: History = { epochs: epochsOf({ 0: 0, 2: 50 }), logStartOffset: 0, logEndOffset: 100 }
const shown = (segments: RemoteSegment[], of = history) =>
  chainOf(segments, of)
    .map((it) => `${it.segment.id}:${it.startOffset}-${it.endOffset}`)
    .join(' ')

test('a chain has each offset once, whatever the order of the listing', () => {
  const segments = [segment('a', 0, 20), segment('b', 20, 40), segment('c', 10, 45), segment('d', 45, 60, 2), segment('e', 0, 20)]
  for (const order of [segments, segments.toReversed()]) assert.equal(shown(order), 'a:0-20 c:20-45 d:45-60')
  assert.deepEqual(
    chainOf(segments, history).map((it) => it.sizeBytes),
    [200, 250, 150],
  )
  assert.equal(shown(segments, { ...history, logStartOffset: 25, logEndOffset: 55 }), 'c:25-45 d:45-55')
})

test('a chain continues after a hole, and coverage stops at it', () => {
  const chain = chainOf([segment('a', 0, 10), segment('b', 10, 20), segment('c', 30, 40)], history)
  assert.deepEqual(
    [0, 20, 25, 30].map((it) => coveredUntil(chain, it)),
    [20, 20, 25, 40],
  )
  assert.deepEqual(
    [9, 10, 20, 39, 40].map((it) => linkAt(chain, it)?.segment.id),
    ['a', 'b', undefined, 'c', undefined],
  )
})

test('a segment of another history counts only up to the divergence', () => {
  assert.equal(shown([segment('a', 40, 70), segment('b', 70, 90)]), 'a:40-50')
  const other = segment('c', 40, 70, 1)
  assert.equal(needsEpochs(other, history), true)
  assert.equal(shown([other]), '')
  assert.equal(shown([{ ...other, epochs: epochsOf({ 0: 0, 1: 45 }) }]), 'c:40-45')
})

test('object names keep their stored format, and foreign names are ignored', () => {
  const it = { ...segment('-_id', 5, 8, -1), maxTimestamp: 2n ** 63n - 1n }
  assert.equal(manifestKey(it), 'c/a.b-x/0/00000000000000000005.9.-_id.8.-1.30.7.9223372036854775807.manifest')
  assert.deepEqual(parseObjectKey(logStartKey('f/', 3, 12)), { kind: 'log-start', leaderEpoch: 3, offset: 12 })
  for (const key of ['f/', 'f/notes.log', `${manifestKey(it)}.bak`, manifestKey(segment('a', 5, 5))])
    assert.equal(parseObjectKey(key), null)
  const { manifest, indexes, data } = segmentKeys(it)
  const listing = (sizeBytes: number) => [
    { key: manifest, sizeBytes: 1 },
    { key: indexes, sizeBytes: 7 },
    { key: data, sizeBytes },
  ]
  assert.deepEqual(completeSegments(listing(30)), [it])
  assert.deepEqual(completeSegments(listing(29)), [])
})
