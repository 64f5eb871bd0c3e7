// Tests the workload checker on histories with known violations.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { WorkloadHistory } from './workload-history.mjs'

/** The history of two members of one group after these events. @param {...any} events */
function historyOf(...events) {
  const it = new WorkloadHistory()
  it.open('a', 'g')
  it.open('b', 'g')
  for (const event of events) it.take(event)
  return it
}

const assigned = (member, at, generation = 1, partitions = [0]) => ({ event: 'assigned', member, at, generation, partitions })
const released = (event, member, at, generation = 1, partitions = [0]) => ({ event, member, at, generation, partitions })
const delivered = (member, at, first, last) => ({ event: 'delivered', member, at, batches: [[0, first, last]] })

let ids = 0
/**
 * A commit and its response.
 * @param {string} member @param {number} begin @param {number} end @param {number} offset
 * @param {{ generation?: number, error?: string, once?: boolean }} [options]
 */
function committed(member, begin, end, offset, { generation = 1, error, once = false } = {}) {
  const id = (ids += 1)
  const request = { event: 'commit', member, id, at: begin, offsets: { 0: offset }, generation, memberId: `id-${member}` }
  return [request, { event: 'committed', member, id, at: end, generation, once, ...(error === undefined ? {} : { error }) }]
}

/** @param {RegExp} pattern @param {...any} events */
function assertViolation(pattern, ...events) {
  const found = historyOf(...events.flat()).violations('g', [0])
  assert.ok(
    found.some((it) => pattern.test(it)),
    JSON.stringify(found),
  )
}

describe('the workload checker', () => {
  test('accepts a correct history', () => {
    const it = historyOf(
      ...[assigned('a', 10), delivered('a', 11, 0, 4), committed('a', 12, 13, 5), released('revoked', 'a', 20)].flat(),
      ...[assigned('b', 21, 2), delivered('b', 22, 5, 9), committed('b', 23, 24, 10, { generation: 2 })].flat(),
    )
    assert.deepEqual(it.violations('g', [0]), [])
    assert.deepEqual(it.missing('g', { 0: 10 }), [])
    assert.equal(it.repeated('g'), 0)
  })

  test('counts a partition as committed only by a commit that was sent after its assignment', () => {
    const hasCommittedAll = (...events) => historyOf(assigned('a', 10), ...events.flat()).hasCommittedAllSince('a', 11)
    assert.equal(hasCommittedAll(committed('a', 12, 13, 5)), true)
    assert.equal(hasCommittedAll(committed('a', 11, 13, 5)), false)
    assert.equal(hasCommittedAll(assigned('a', 12, 2, [1]), committed('a', 13, 14, 5)), false)
    assert.equal(hasCommittedAll(committed('a', 12, 13, 5), released('lost', 'a', 14), assigned('a', 15, 2)), false)
  })

  test('detects two owners at once', () => {
    assertViolation(/assigned to b at 15 while a had it/, assigned('a', 10), assigned('b', 15, 2))
    assertViolation(/assigned to b at 15 while a had it/, assigned('a', 10), assigned('b', 15, 2), released('revoked', 'a', 20))
  })

  test('ends ownership when a member is paused or killed, and lets a fenced member learn it late', () => {
    const stopped = historyOf(assigned('a', 10))
    stopped.paused('a', 12)
    stopped.take(assigned('b', 15, 2))
    stopped.take(released('lost', 'a', 30))
    assert.deepEqual(stopped.violations('g', [0]), [])
    const early = historyOf(assigned('a', 10), assigned('b', 11, 2))
    early.exited('a', 12)
    assert.equal(early.violations('g', [0]).length, 1)
    assert.deepEqual(historyOf(assigned('a', 10), assigned('b', 15, 2), released('lost', 'a', 20)).violations('g', [0]), [])
  })

  test('detects commits by two members in one generation, and a commit from an older generation', () => {
    assertViolation(/both committed in generation 1/, committed('a', 1, 2, 5), committed('b', 3, 4, 6))
    assertViolation(/a committed in generation 1 after b had in 2/, committed('b', 1, 2, 5, { generation: 2 }), committed('a', 3, 4, 6))
  })

  test('detects a commit that moves back, and a member that starts before the committed offset', () => {
    assertViolation(/a write of 4 .* after 5/, committed('a', 1, 2, 5), committed('a', 3, 4, 4))
    assertViolation(/a read of 3 .* after 5/, committed('a', 1, 2, 5), assigned('b', 3, 2), delivered('b', 4, 3, 9))
    assertViolation(/a read of -1 .* after 5/, committed('a', 1, 2, 5), assigned('b', 3, 2), delivered('b', 4, 0, 9))
  })

  test('detects a read of a rejected commit, and accepts a read of a commit with an unknown outcome', () => {
    const refused = (once) => [
      committed('a', 1, 2, 5),
      committed('a', 3, 4, 7, { error: 'ILLEGAL_GENERATION', once }),
      assigned('b', 5, 2),
      delivered('b', 6, 7, 9),
    ]
    assertViolation(/no order of its commits and reads/, ...refused(true))
    assert.deepEqual(historyOf(...refused(false).flat()).violations('g', [0]), [])
  })

  test('detects reordered, missing and duplicate records', () => {
    assertViolation(/a got 7 after 4/, assigned('a', 1), delivered('a', 2, 0, 4), delivered('a', 3, 7, 9))
    assertViolation(/a got 3 after 4/, assigned('a', 1), delivered('a', 2, 0, 4), delivered('a', 3, 3, 9))
    const it = historyOf(assigned('a', 1), delivered('a', 2, 0, 4), delivered('b', 3, 2, 6))
    assert.match(it.missing('g', { 0: 9 })[0] ?? '', /record 7 of 9 was never delivered \(and 1 more\)/)
    assert.equal(it.repeated('g'), 3)
  })

  test('detects a decreasing generation, and errors that a member reports', () => {
    assertViolation(
      /a was in generation 3 and then in 2/,
      committed('a', 1, 2, 5, { generation: 3 }),
      committed('a', 3, 4, 6, { generation: 2 }),
    )
    assertViolation(/a reported .*0: 7 after 5/, { event: 'broken', member: 'a', what: '0: 7 after 5' })
  })
})
