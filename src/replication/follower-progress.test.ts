import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FollowerProgress } from './follower-progress.ts'

const lagMs = 10_000

/** The leader gets a record each millisecond, the follower fetches every hundredth. When it first counts as behind, within a minute. */
function behindAt(offsetAt: (now: number) => number): number | null {
  const follower = new FollowerProgress(2, true, 0)
  for (let now = 0; now < 60_000; now += 100) {
    follower.fetched(now, Math.max(0, offsetAt(now)), 1, now)
    if (!follower.isCaughtUp(now, now, lagMs)) return now
  }
  return null
}

test('a follower that is always some fetches behind, but never for long, stays in sync', () => {
  assert.equal(
    behindAt((now) => now - 500),
    null,
  )
})

test('a follower that falls behind is out of sync by the time it lacks what is as old as the limit', () => {
  assert.equal(
    behindAt(() => 0),
    lagMs,
  )
  assert.ok((behindAt((now) => now / 2) ?? Infinity) <= 2 * lagMs)
})

test('what a follower had set out for before it left does not count afterwards', () => {
  const follower = new FollowerProgress(2, true, 0)
  follower.fetched(100, 0, 1, 50)
  follower.left()
  follower.fetched(200, 50, 1, 90)
  assert.equal(follower.isCaughtUp(200, 90, lagMs), false)
})
