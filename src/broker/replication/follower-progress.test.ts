import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FollowerProgress } from './follower-progress.ts'

const lagMs = 10_000

/**
 * The leader appends a record every millisecond, and the follower fetches every 100 ms. Returns when it first lags, or null after a minute.
 */
function behindAt(offsetAt: (now: number) => number): number | null {
  const follower = new FollowerProgress(2, true, 0)
  for (let now = 0; now < 60_000; now += 100) {
    follower.fetched(now, Math.max(0, offsetAt(now)), 1, now)
    if (!follower.isCaughtUp(now, now, lagMs)) return now
  }
  return null
}

test('a follower that is always a few fetches behind, but never for long, stays in sync', () => {
  assert.equal(
    behindAt((now) => now - 500),
    null,
  )
})

test('a follower is out of sync once it lacks a record as old as the maximum lag', () => {
  assert.equal(
    behindAt(() => 0),
    lagMs,
  )
  assert.ok((behindAt((now) => now / 2) ?? Infinity) <= 2 * lagMs)
})

test('a catch-up target from before a follower left the ISR does not count afterwards', () => {
  const follower = new FollowerProgress(2, true, 0)
  follower.fetched(100, 0, 1, 50)
  follower.left()
  follower.fetched(200, 50, 1, 90)
  assert.equal(follower.isCaughtUp(200, 90, lagMs), false)
})

test('a follower outside the ISR counts as caught up only if it is close behind', () => {
  const isCaughtUp = (behindMs: number): boolean => {
    const follower = new FollowerProgress(2, false, 0)
    for (let now = 0; now <= 5_000; now += 10) follower.fetched(now, now, 1, now + behindMs)
    return follower.isCaughtUp(5_000, 5_000 + behindMs, lagMs)
  }
  assert.deepEqual([isCaughtUp(50), isCaughtUp(2_000)], [true, false])
})
