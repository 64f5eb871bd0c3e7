import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { TimerGate } from './timer-gate.ts'

test("a mover uses the coordinator's time for three seconds, and then has no time until the next heartbeat", async () => {
  const clock = new ManualClock()
  const gate = new TimerGate(clock)
  assert.equal(gate.now(), null)
  gate.onBrokerTime(50_000)
  await clock.advance(3_000)
  assert.equal(gate.now(), 53_000)
  await clock.advance(1)
  assert.equal(gate.now(), null)
  gate.onBrokerTime(52_000)
  assert.equal(gate.now(), 52_000)
})
