import assert from 'node:assert/strict'
import { test } from 'node:test'
import { divergence, truncationOffset } from './truncation.ts'

const end = (epoch: number, endOffset: number) => ({ epoch, endOffset })

test("a leader detects where a replica's log diverges", () => {
  assert.equal(divergence(-1, 10, end(-1, -1), end(5, 20)), null, 'the replica sends no epoch')
  assert.equal(divergence(3, 10, end(3, 10), end(5, 20)), null)
  assert.equal(divergence(3, 10, end(3, 15), end(5, 20)), null)
  assert.deepEqual(divergence(3, 10, end(3, 8), end(5, 20)), end(3, 8), 'the replica has more records of the epoch')
  assert.deepEqual(divergence(3, 10, end(2, 12), end(5, 20)), end(2, 12), 'the replica has an epoch that the leader lacks')
  assert.equal(divergence(4, 10, end(-1, -1), end(5, 20)), 'out of range', 'the epoch is unknown to the leader')
  assert.equal(divergence(9, 10, end(-1, -1), end(-1, -1)), 'out of range', 'the leader has no epochs')
  assert.deepEqual(divergence(9, 10, end(-1, -1), end(5, 20)), end(5, 20), 'the epoch never had a leader')
})

test('a follower truncates to the end of the last common epoch', () => {
  assert.equal(truncationOffset(end(3, 8), end(3, 10), 10), 8)
  assert.equal(truncationOffset(end(3, 12), end(3, 10), 14), 10)
  assert.equal(
    truncationOffset(end(3, 12), end(2, 6), 14),
    6,
    'the follower lacks that epoch, so it truncates to the end of an earlier one',
  )
  assert.equal(truncationOffset(end(3, 12), end(-1, -1), 10), 10, 'the follower has no epochs')
})

test('epoch 0 and offset 0 are known values', () => {
  assert.deepEqual(divergence(0, 10, end(0, 8), end(5, 20)), end(0, 8))
  assert.deepEqual(divergence(3, 10, end(2, 0), end(5, 20)), end(2, 0))
  assert.deepEqual(divergence(9, 10, end(-1, -1), end(0, 20)), end(0, 20))
  assert.equal(truncationOffset(end(0, 12), end(0, 10), 14), 10)
  assert.equal(truncationOffset(end(3, 12), end(2, 0), 14), 0)
})

test('a lookup that lacks its epoch or its end offset is unknown', () => {
  for (const unknown of [end(-1, 5), end(3, -1)]) {
    assert.equal(divergence(5, 10, unknown, end(5, 20)), 'out of range')
    assert.equal(truncationOffset(end(3, 12), unknown, 14), 12)
  }
})

test("a follower that lacks the leader's epoch keeps its earlier one until the next fetch", () => {
  assert.equal(truncationOffset(end(3, 8), end(2, 10), 14), 10)
})
