import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LoadTally } from './load-tally.ts'

/** Orders 1 to 3 are sent to partition 0, and order 4 to partition 1. */
function afterSending(acknowledged: readonly number[]): LoadTally {
  const tally = new LoadTally()
  for (const order of [1, 2, 3, 4]) tally.onSent(order >> 2, order)
  for (const order of acknowledged) tally.onAcknowledged(order >> 2, order)
  return tally
}

const counts = ({ read, lost, unread }: LoadTally) => ({ read, lost, unread })

test('an acknowledged record is lost once a later record of its partition is read', () => {
  const tally = afterSending([1, 2, 3, 4])
  tally.onRead(1, 4)
  assert.deepEqual(counts(tally), { read: 1, lost: 0, unread: 3 })
  tally.onRead(0, 2)
  assert.deepEqual(counts(tally), { read: 2, lost: 1, unread: 1 })
  tally.onEnd(0)
  assert.deepEqual(counts(tally), { read: 2, lost: 2, unread: 0 })
})

test('a record that is read before its acknowledgement counts once, when it is acknowledged', () => {
  const tally = afterSending([])
  tally.onRead(0, 1)
  tally.onRead(0, 3)
  assert.deepEqual(counts(tally), { read: 0, lost: 0, unread: 0 })
  for (const order of [1, 2, 3]) tally.onAcknowledged(0, order)
  tally.onRead(0, 3)
  assert.deepEqual(counts(tally), { read: 2, lost: 1, unread: 0 })
})

test('a record without an acknowledgement is never lost', () => {
  const tally = afterSending([3])
  tally.onAbandoned(0, 1)
  tally.onRead(0, 3)
  tally.onEnd(1)
  assert.deepEqual(counts(tally), { read: 1, lost: 0, unread: 0 })
})

test('truncation turns read records into lost ones', () => {
  const tally = afterSending([1, 2])
  tally.onRead(0, 1)
  tally.onRead(0, 2)
  tally.onTruncated(1)
  assert.deepEqual(counts(tally), { read: 1, lost: 1, unread: 0 })
})
