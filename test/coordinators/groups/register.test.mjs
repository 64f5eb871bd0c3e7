// Tests the linearizability checker on histories that are known to be valid or invalid.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { backwardSteps, linearizable } from './register.mjs'

/** @param {number} value @param {number} begin @param {number} [end] @returns {import('./register.mjs').Operation} */
const write = (value, begin, end = Infinity) => ({ kind: 'write', value, begin, end })
/** @param {number} value @param {number} begin @param {number} end @returns {import('./register.mjs').Operation} */
const read = (value, begin, end) => ({ kind: 'read', value, begin, end })
const fine = (...history) => assert.deepEqual(linearizable(history), { ok: true })
const broken = (...history) => assert.equal(linearizable(history).ok, false)

describe('the linearizability checker for committed offsets', () => {
  test('accepts sequential reads of the last write', () => {
    fine()
    fine(read(-1, 0, 1))
    fine(write(5, 0, 1), read(5, 2, 3), write(7, 4, 5), read(7, 6, 7))
  })

  test('detects a lost acknowledged commit', () => {
    broken(write(5, 0, 1), read(-1, 2, 3))
    broken(write(5, 0, 1), write(7, 2, 3), read(5, 4, 5))
  })

  test('detects a value that was never written', () => {
    broken(read(3, 0, 1))
    broken(write(5, 0, 1), read(6, 2, 3))
  })

  test('lets a read concurrent with a write see either value', () => {
    fine(write(5, 0, 1), write(7, 2, 10), read(5, 3, 4), read(7, 5, 6))
    fine(write(5, 0, 1), write(7, 2, 10), read(5, 3, 9))
  })

  test('detects a read of the old value after a read of the new one', () => {
    broken(write(5, 0, 1), write(7, 2, 10), read(7, 3, 4), read(5, 5, 6))
  })

  test('requires all reads to agree on the order of concurrent writes', () => {
    fine(write(5, 0, 10), write(7, 0, 10), read(5, 11, 12), read(5, 13, 14))
    fine(write(5, 0, 10), write(7, 0, 10), read(7, 11, 12))
    broken(write(5, 0, 10), write(7, 0, 10), read(5, 11, 12), read(7, 13, 14))
  })

  test('lets a write without a response take effect once or never', () => {
    fine(write(5, 0, 1), write(7, 2), read(5, 3, 4), read(7, 5, 6))
    fine(write(5, 0, 1), write(7, 2), read(5, 3, 4))
    fine(write(5, 0, 1), write(7, 2), write(9, 3, 4), read(9, 5, 6), read(7, 7, 8))
    broken(write(5, 0, 1), write(7, 2), read(7, 3, 4), write(9, 5, 6), read(7, 7, 8))
    broken(write(5, 0, 1), read(7, 2, 3), write(7, 4))
  })

  test('detects a stale replica that serves a read after a newer write', () => {
    broken(write(1, 0, 1), write(2, 2, 3), read(2, 4, 5), read(1, 6, 7))
    broken(write(1, 0, 1), write(2, 2, 3), write(3, 4, 5), read(2, 6, 7), read(3, 8, 9))
  })

  test('checks a long, highly concurrent history quickly', () => {
    const history = []
    for (let i = 0; i < 5000; i += 1) {
      const at = i * 10
      history.push(write(i, at, at + 14), read(i, at + 11, at + 18), read(i, at + 12, at + 17))
      if (i % 100 === 0) history.push(write(1_000_000 + i, at))
    }
    fine(...history)
    broken(...history, read(4000, 50_030, 50_040))
  })

  test('reports backward steps with the members that took them', () => {
    const by = (name, operation) => ({ ...operation, by: name })
    assert.deepEqual(backwardSteps([write(5, 0, 1), write(7, 2, 3), read(7, 4, 5)]), [])
    assert.deepEqual(backwardSteps([write(7, 0, 5), write(5, 1, 6)]), [])
    assert.deepEqual(backwardSteps([by('a', write(7, 0, 1)), by('b', write(5, 2, 3)), read(5, 4, 5)]), [
      'a write of 5 (b, at 2) after 7 (a, at 0) was acknowledged',
      'a read of 5 (at 4) after 7 (a, at 0) was acknowledged',
    ])
  })
})
