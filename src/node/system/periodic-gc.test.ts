// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { LargeFrames } from '../../protocol/large-frames.ts'
import { ManualClock } from '../../sim/manual-clock.ts'
import { collectPeriodically } from './periodic-gc.ts'

test('an almost idle thread collects its garbage periodically, without a warning', async () => {
  const clock = new ManualClock()
  collectPeriodically(clock)
  const warnings: Error[] = []
  process.removeAllListeners('warning').on('warning', (warning) => warnings.push(warning))
  let collected = 0
  // Only a full collection notifies a registry.
  const registry = new FinalizationRegistry(() => (collected += 1))
  for (let round = 1; round <= 5; round += 1) {
    registry.register({}, round)
    for (let waits = 0; waits < 100; waits += 1) {
      await clock.advance(120_000)
      await sleep(50)
      if (collected === round) break
    }
    assert.equal(collected, round)
  }
  process.emitWarning('an unrelated warning')
  await sleep(0)
  assert.deepEqual(
    warnings.map(({ message }) => message),
    ['an unrelated warning'],
  )
})

test('the block of a large frame is freed, even if it is allocated after the first checks', async () => {
  const clock = new ManualClock()
  const frames = new LargeFrames()
  collectPeriodically(clock, () => frames.hasUncounted)
  await clock.advance(300_000)
  frames.release(frames.take(20_000_000))
  assert.equal(frames.hasUncounted, true)
  for (let waits = 0; waits < 100 && frames.hasUncounted; waits += 1) {
    await clock.advance(120_000)
    await sleep(50)
  }
  assert.equal(frames.hasUncounted, false)
})
