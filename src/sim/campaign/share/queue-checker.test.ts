import assert from 'node:assert/strict'
import { test } from 'node:test'
import { farFutureMs } from '../clients/producer.ts'
import type { Delivery } from './checker.ts'
import { type Acquisition, checkBackoffs, checkDelays, checkDeletions } from './queue-checker.ts'

const backoff = { backoffMs: 1_000, backoffMsMax: 3_000 }

/** The record has timestamp 0, and the wall clock equals the monotonic one. */
function acquired(at: number, deliveryCount: number, rest: Partial<Acquisition> = {}): Acquisition {
  const exchange = { sentAt: at, receivedAt: at, firstEpoch: 0, lastEpoch: 0, wall: at, wallAheadMs: 0 }
  const record = { partition: 0, offset: 0, value: 'v', timestamp: 0 }
  return { ...exchange, ...record, consumer: 'c', member: { closedSessionAt: -Infinity }, deliveryCount, release: null, ...rest }
}

const releasedAt = (at: number) => ({ release: { requestedAt: at, storedAt: at } })
const newLeader = { firstEpoch: 1, lastEpoch: 1 }

test('a back-off counts from the release, doubles up to its maximum, and outlives the leader', () => {
  for (const [attempt, dueAt] of [1_500, 2_500, 3_000].entries()) {
    const failed = acquired(0, attempt + 1, releasedAt(500))
    checkBackoffs([[failed, acquired(dueAt, attempt + 2)]], backoff)
    for (const leader of [{}, newLeader])
      assert.throws(() => checkBackoffs([[failed, acquired(dueAt - 100, attempt + 2, leader)]], backoff), { rule: 'Q-7' })
  }
})

test('a back-off follows a lost connection, but not a closed session or an unstarted job', () => {
  assert.throws(() => checkBackoffs([[acquired(0, 1), acquired(20, 2)]], backoff), { rule: 'Q-7' })
  checkBackoffs([[acquired(0, 1, { member: { closedSessionAt: 10 } }), acquired(20, 2)]], backoff)
  checkBackoffs([[acquired(0, 1, releasedAt(10)), acquired(20, 1)]], backoff)
})

test('later records may overtake a failed one only until its back-off has ended, which a new leader starts again', () => {
  const check = (times: number[], leader = {}) => {
    const later = times.map((at, index) => [acquired(at, 1, { ...leader, offset: index + 1 })])
    checkBackoffs([[acquired(0, 1, releasedAt(0)), acquired(9_000, 2, leader)], ...later], backoff)
  }
  check([1_000, 1_200])
  assert.throws(() => check([1_300, 1_400]), { rule: 'Q-7' })
  check([5_000, 6_000, 6_200], newLeader)
  assert.throws(() => check([5_000, 6_300, 6_400], newLeader), { rule: 'Q-7' })
})

test('a delay counts from the timestamp, or from the creation of a record with a future timestamp', () => {
  for (const timestamp of [0, farFutureMs]) {
    checkDelays([[acquired(1_000, 1, { timestamp })]], { deliveryDelayMs: 1_000 })
    assert.throws(() => checkDelays([[acquired(900, 1, { timestamp })]], { deliveryDelayMs: 1_000 }), { rule: 'Q-8' })
  }
})

test('a record may be deleted only after its acceptance, or with a dead letter', () => {
  const deletion = { partition: 0, offset: 0, seenAt: 100 }
  const options = { finishedRetentionMs: 0 }
  const acceptedAt = (sentAt: number): Delivery[] => [
    { ...acquired(0, 1), session: { aliveAt: 0 }, lockedUntil: 0, outcome: { type: 'accept', sentAt, confirmed: null } },
  ]
  checkDeletions([deletion], acceptedAt(50), [], options)
  checkDeletions([deletion], [], [deletion], options)
  assert.throws(() => checkDeletions([deletion], [], [], options), { rule: 'Q-9' })
  assert.throws(() => checkDeletions([deletion], acceptedAt(150), [], options), { rule: 'Q-9' })
  assert.throws(() => checkDeletions([deletion], acceptedAt(50), [], { finishedRetentionMs: -1 }), { rule: 'Q-9' })
})
