import assert from 'node:assert/strict'
import { test } from 'node:test'
import { awaitedEnds, hasReached } from './queue-ends.ts'

test('a position waits for a job that moved on, and was skipped, between the reads of both sites', () => {
  const endsAt = (jobs: number) => new Map(Object.entries({ 'jobs-0': jobs, 'timers-0': 5 }))
  const topics = ['jobs', 'timers'].map((name) => ({ name, partitionCount: 1 }))
  const ends = { mirrored: new Set(['jobs', 'timers']), source: endsAt(0), local: endsAt(0), sourceAfterSkips: endsAt(1) }
  const { names, sourceEnds } = awaitedEnds({ ...ends, skips: new Map([['timers-0', 'gap']]) }, topics, undefined)
  assert.deepEqual([hasReached(endsAt(0), sourceEnds, names), hasReached(endsAt(1), sourceEnds, names)], [false, true])
})
