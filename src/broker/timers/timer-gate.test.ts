import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '../../sim/manual-clock.ts'
import { dueTimeOf } from '../../protocol/queues/job-times.ts'
import { TimerGate } from './timer-gate.ts'
import { jobHeader } from '../../protocol/queues/job-headers.ts'

test("a mover has the cluster's time for three seconds after a heartbeat", async () => {
  const clock = new ManualClock()
  const startedAt = clock.mono()
  const gate = new TimerGate(clock, () => 50_000 + clock.mono() - startedAt)
  assert.equal(gate.now(), null)
  gate.onBrokerTime(50_000)
  await clock.advance(3_000)
  assert.equal(gate.now(), 53_000)
  await clock.advance(1)
  assert.equal(gate.now(), null)
  gate.onBrokerTime(52_000)
  assert.equal(gate.now(), 53_001)
  gate.onBrokerTime(null)
  assert.equal(gate.now(), null)
})

test('with a delay and a due time, the later one counts', () => {
  const record = { partition: 0, offset: 0, timestamp: 0, headers: [jobHeader('delay', 100), jobHeader('due', 500)] }
  assert.deepEqual([dueTimeOf(record, 0), dueTimeOf(record, 1_000)], [500, 1_101])
})

test('records from the future age together from their first sight, until the leader changes', async () => {
  const clock = new ManualClock()
  const startedAt = clock.mono()
  const gate = new TimerGate(clock, () => clock.mono() - startedAt)
  const at = { topic: 'jobs.timers', topicId: 'id', partition: 3 }
  const releases = () => [0, 1, 2].map((offset) => gate.releaseAt({ ...at, offset, timestamp: 9e6, headers: [jobHeader('delay', 9_000)] }))
  gate.onBrokerTime(0)
  gate.onEndOffset(at, 2, 0)
  await clock.advance(1_000)
  gate.onEndOffset(at, 3, 0)
  await clock.advance(1_000)
  gate.now()
  assert.deepEqual(releases(), [4_000, 4_000, 5_000])
  gate.onEndOffset(at, 3, 1)
  assert.deepEqual(releases(), [6_000, 6_000, 6_000])
})
