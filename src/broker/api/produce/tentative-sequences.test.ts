// @tier integration
// @needs only-cpu
// @seconds 2
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NO_UUID } from '../../../base/units.ts'
import { ManualClock } from '../../../sim/manual-clock.ts'
import { tentativeSequenceKeptMs, TentativeSequences, tentativeSequencesMax } from './tentative-sequences.ts'

test('tentative sequences are kept per epoch, expire, and are bounded', async () => {
  const clock = new ManualClock()
  const sequences = new TentativeSequences(clock)
  const lowest = (baseSequence: number, producerId = 0, producerEpoch = 0) =>
    sequences.lowestWith({ topicId: NO_UUID, partition: 0 }, { producerId, producerEpoch, baseSequence })
  assert.deepEqual([lowest(5), lowest(6), lowest(3), lowest(5), lowest(9, 0, 1)], [5, 5, 3, 3, 9])
  await clock.advance(tentativeSequenceKeptMs)
  assert.equal(lowest(5), 5)
  for (let producerId = 1; producerId <= tentativeSequencesMax; producerId += 1) lowest(0, producerId)
  assert.deepEqual([lowest(1, 1), lowest(6)], [0, 6])
})
