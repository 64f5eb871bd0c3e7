import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { ClusterImage } from './image.ts'
import { METADATA_VERSION_LATEST } from './metadata-version.ts'
import { newRecord } from './new-record.ts'
import { positionOf, termsMax, type Timeline, timelineOf, timelineRecord, verify, withAccepted, withTerm } from './timeline.ts'

const prng = new Prng(1)
const empty = timelineOf(new ClusterImage())

function imageWith(timeline: Timeline, value = timelineRecord(timeline).value): ClusterImage {
  const image = new ClusterImage()
  image.apply(newRecord('config', METADATA_VERSION_LATEST, { ...timelineRecord(timeline), value }))
  return image
}

const elected = (timeline: Timeline, ...starts: readonly number[]) =>
  starts.reduce((it, start) => withTerm(it, { id: prng.uuid(), start }), timeline)
const at = (timeline: Timeline, offset: number) => positionOf(imageWith(timeline), offset)

test('a position is proven only inside its own term', () => {
  const backup = elected(empty, 0, 50)
  const restored = imageWith(elected(backup, 100))
  assert.equal(verify(restored, at(backup, 99), 500), 'proven')
  assert.equal(verify(restored, at(backup, 100), 500), 'conflict')
  assert.equal(verify(restored, at(elected(backup, 100), 101), 500), 'conflict', 'another term at the same offset')
  assert.equal(verify(imageWith(backup), at(backup, 100), 100), 'conflict', 'beyond the end of the log')
  assert.equal(verify(restored, at(elected(empty, 0), 5), 500), 'conflict', 'another cluster')
})

test('a position before the listed terms is unknown, unless it has another origin', () => {
  const first = elected(empty, 10)
  const latest = elected(first, ...Array.from({ length: termsMax }, (_, index) => 10 ** 15 + index))
  assert.equal(latest.terms.length, termsMax)
  assert.ok((timelineRecord(latest).value ?? '').length < 32_767)
  const verdicts = [at(first, 20), at(empty, 5), at(elected(empty, 10), 20)].map((it) => verify(imageWith(latest), it, 2 * 10 ** 15))
  assert.deepEqual(verdicts, ['unknown', 'unknown', 'conflict'])
  assert.equal(verify(imageWith(first), at(empty, 10), 500), 'conflict', 'the broker would have seen the first term')
})

test('an acceptance covers the lost timeline, but neither a second restore nor an unrelated cluster', () => {
  const backup = elected(empty, 0)
  const [lost, adopted, unrelated] = [elected(backup, 200), elected(empty, 0), elected(empty, 0)]
  const accepted = withAccepted(elected(backup, 100), [at(backup, 150), at(adopted, 7)])
  const verdicts = [at(lost, 900), at(adopted, 900), at(unrelated, 7), at(accepted, 120)].map((it) => verify(imageWith(accepted), it, 130))
  assert.deepEqual(verdicts, ['accepted', 'accepted', 'conflict', 'proven'])

  const again = elected(backup, 100)
  assert.equal(verify(imageWith(again), at(accepted, 120), 130), 'conflict')
  assert.equal(verify(imageWith(withAccepted(again, [at(accepted, 120)])), at(accepted, 125), 130), 'accepted')
})

test('a malformed timeline proves nothing', () => {
  const timeline = elected(empty, 0)
  for (const text of ['', '{}', '0 short 0:x']) assert.equal(verify(imageWith(timeline, text), at(timeline, 5), 10), 'conflict')
})
