// @tier integration
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { deliveryRate, hasFlowedSince } from '../../../bench/share-groups.mjs'

/** Polls of 100 records each. @param {...number} times */
const polls = (...times) => times.map((at) => /** @type {const} */ ([at, 100]))

test('the delivery rate leaves out the wait for the first poll and the records beyond the limit', () => {
  assert.equal(deliveryRate(polls(5_000, 5_100, 5_200, 9_000), 200), 1_000)
  assert.throws(() => deliveryRate(polls(5_000), 200), /too few records/)
})

test('records that were in transit at the kill do not count as resumed delivery', () => {
  assert.equal(hasFlowedSince(polls(1_001, 1_002), 1_000), false)
  assert.equal(hasFlowedSince(polls(1_001, 10_000, 11_000), 1_000), false)
  assert.equal(hasFlowedSince(polls(1_001, 10_000, 11_000, 11_500), 1_000), true)
})
