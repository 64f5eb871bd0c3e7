import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { ManualClock } from '../../sim/manual-clock.ts'
import { collectNowAndThen } from './collecting.ts'

test('a thread that makes next to no garbage gets rid of it all the same, again and again', async () => {
  const clock = new ManualClock()
  collectNowAndThen(clock)
  let collected = 0
  // Only a full collection tells a registry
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
})
