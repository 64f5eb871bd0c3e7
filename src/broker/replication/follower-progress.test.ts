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

test('nothing is known about a follower before its first fetch, or after it has left', () => {
  const follower = new FollowerProgress(2, false, 0)
  assert.deepEqual([follower.logEndOffset, follower.logStartOffset, follower.brokerEpoch], [-1, -1, -1])
  assert.equal(follower.isFetching(0, 1, lagMs), false)
  follower.fetched(100, 1, 1, 1)
  follower.left()
  assert.deepEqual([follower.isFetching(100, 1, lagMs), follower.isCaughtUp(100, 1, lagMs)], [false, false])
})

type Fetch = readonly [now: number, fetchOffset: number, leaderLogEndOffset: number]

function caughtUpTimeAfter(inIsr: boolean, fetches: readonly Fetch[], brokerEpoch = 1): number {
  const follower = new FollowerProgress(2, inIsr, 0)
  for (const [now, fetchOffset, leaderLogEndOffset] of fetches) follower.fetched(now, fetchOffset, brokerEpoch, leaderLogEndOffset)
  return follower.lastCaughtUpTime
}

// prettier-ignore
test("a fetch proves that the follower was caught up when the leader's log ended at its offset", () => {
  assert.equal(caughtUpTimeAfter(false, [[1_000, 50, 50]]), 1_000)
  assert.equal(caughtUpTimeAfter(false, [[1_000, 0, 50], [2_000, 50, 90]]), 1_000)
  for (const brokerEpoch of [-1, 1])
    assert.equal(caughtUpTimeAfter(true, [[1_000, 0, 50], [2_000, 10, 90], [3_000, 50, 120]], brokerEpoch), 1_000)
  assert.equal(caughtUpTimeAfter(false, [[1_000, 0, 50], [1_050, 10, 90], [1_100, 50, 120]]), 1_000)
  assert.equal(caughtUpTimeAfter(false, [[1_000, 0, 50], [1_050, 10, 90], [1_101, 50, 120]]), -Infinity, 'too slow to join')
})

test('the fetches of an earlier broker epoch prove nothing', () => {
  const follower = new FollowerProgress(2, true, 0)
  follower.fetched(100, 0, 1, 50)
  follower.fetched(200, 50, 2, 90)
  assert.equal(follower.lastCaughtUpTime, 0)
})

test('an idle follower at the log end is caught up and fetching, until the maximum lag after the next append', () => {
  const follower = new FollowerProgress(2, true, 0)
  follower.fetched(100, 50, 1, 50)
  assert.deepEqual([follower.isCaughtUp(60_000, 50, lagMs), follower.isFetching(60_000, 50, lagMs)], [true, true])
  assert.deepEqual([follower.isFetching(99 + lagMs, 51, lagMs), follower.isFetching(100 + lagMs, 51, lagMs)], [true, false])
  follower.leaderAppends(60_000, 50)
  follower.leaderAppends(61_000, 51)
  assert.equal(follower.lastCaughtUpTime, 60_000)
})

test('only joining the ISR starts a new lag period', () => {
  const follower = new FollowerProgress(2, false, 0)
  follower.isrCommitted(100, false)
  follower.fetched(200, 0, 1, 50)
  assert.equal(follower.lastCaughtUpTime, -Infinity)
  follower.isrCommitted(300, true)
  follower.isrCommitted(400, true)
  assert.deepEqual([follower.lastCaughtUpTime, follower.inMaximalIsr], [300, true])
})
