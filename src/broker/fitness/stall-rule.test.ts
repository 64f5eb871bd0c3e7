import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Millis } from '../../base/units.ts'
import { FlushComparison } from '../replication/flush-comparison.ts'
import { stallSituationOf } from './stall-rule.ts'

const limits = { slowSyncMs: 2_000, lagMsMax: 10_000 }
const idleProbes = { runningMs: 0, previousMs: 1 }
const tickMs: Millis = 10

/** A replica that flushes its whole log, one fsync at a time. */
class Flusher {
  durableOffset = 0
  private running: { readonly offset: number; readonly endsAt: Millis } | null = null

  tick(now: Millis, logEndOffset: number, syncMs: Millis): void {
    if (this.running !== null && now >= this.running.endsAt) {
      this.durableOffset = this.running.offset
      this.running = null
    }
    if (this.durableOffset < logEndOffset) this.running ??= { offset: logEndOffset, endsAt: now + syncMs }
  }
}

/** When the leader leaves, or null. Its followers get their first record late, so their fsyncs are out of step with the leader's. */
function leavesAt(leaderSyncMs: Millis, followerSyncMs: Millis, appendEveryMs: Millis, followersFrom: Millis = 0): Millis | null {
  const [leader, followers, comparison] = [new Flusher(), new Flusher(), new FlushComparison()]
  for (let now = 0; now < 200_000; now += tickMs) {
    const logEndOffset = Math.floor(now / appendEveryMs) + 1
    leader.tick(now, logEndOffset, leaderSyncMs)
    if (now >= followersFrom) followers.tick(now, logEndOffset, followerSyncMs)
    comparison.onLeaderOffsets(now, logEndOffset, leader.durableOffset)
    if (comparison.awaitsFollowers && followers.durableOffset >= comparison.goalOffset) comparison.onFollowersDone(now)
    if (stallSituationOf({ role: 'leader', probes: idleProbes, flush: comparison.timesAt(now) }, limits) === 'stalled-leader') return now
  }
  return null
}

test('a leader never leaves for followers whose disks are as slow as its own', () => {
  for (const syncMs of [10, 1_500, 3_000, 9_000, 40_000]) {
    for (const appendEveryMs of [10, 700, 5_000, 33_000]) {
      for (const share of [0, 0.1, 0.5, 0.9]) assert.equal(leavesAt(syncMs, syncMs, appendEveryMs, share * syncMs), null)
    }
  }
  assert.equal(leavesAt(3_900, 1_000, 10), null)
})

test('a stalled leader leaves after the limit, with or without further records, and at most the maximum lag after slow followers', () => {
  assert.deepEqual([leavesAt(Infinity, 10, 10), leavesAt(Infinity, 10, Infinity)], [2_010, 2_010])
  assert.equal(leavesAt(Infinity, 1_000, 10), 4_000)
  assert.equal(leavesAt(Infinity, 60_000, 10), 70_000)
})

test('a leader on a disk that had stalled before leaves at its first record, but only if the followers have flushed it', () => {
  const probes = { runningMs: 5_000, previousMs: 1 }
  assert.equal(stallSituationOf({ role: 'leader', probes, flush: { leaderMs: 50, followersMs: 5 } }, limits), 'stalled-leader')
  assert.equal(stallSituationOf({ role: 'leader', probes, flush: null }, limits), 'needed')
})

test('a follower leaves at a sudden stall, if the minimum ISR and at least two members remain', () => {
  const situation = (runningMs: Millis, previousMs: Millis, otherMembers = 2, minIsr = 2) =>
    stallSituationOf({ role: 'follower', probes: { runningMs, previousMs }, otherMembers, minIsr }, limits)
  assert.deepEqual([situation(1_999, 1), situation(2_000, 1)], ['keeping-up', 'stalled-follower'])
  assert.deepEqual([situation(3_999, 1_000), situation(4_000, 1_000)], ['keeping-up', 'stalled-follower'])
  assert.deepEqual([situation(9_000, 1, 2, 3), situation(9_000, 1, 1, 1)], ['needed', 'needed'])
})
