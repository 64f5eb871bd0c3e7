import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AssertionError } from '../../../base/assert.ts'
import { assertWithinLimits, classifyFetch, type FetchFacts, fetchLimitOf } from './fetch-limit.ts'

const incompleteMax = 6
const firstNewOffset = 100

/** The records of a share-partition. Its counts may exceed the limits, as after a changed setting. */
interface Truth {
  readonly locksMax: number
  readonly inFlight: number
  readonly waiting: number
  /** The new records that the fetch has found to be delayed. They wait, and use no lock. */
  readonly delayed: number
  /** The compacted offsets before them. They are in flight until their completion is stored. */
  readonly compacted: number
}

function* truths(): Generator<Truth> {
  for (let locksMax = 1; locksMax <= 7; locksMax++)
    for (let inFlight = 0; inFlight <= 7; inFlight++)
      for (let waiting = 0; waiting <= 4; waiting++)
        for (const delayed of [0, 1, 2]) for (const compacted of [0, 1, 7]) yield { locksMax, inFlight, waiting, delayed, compacted }
}

function factsOf({ locksMax, inFlight, waiting, delayed, compacted }: Truth, recordLimit: boolean, maxRecords: number): FetchFacts {
  const freeCapacity = incompleteMax - inFlight - waiting
  return {
    maxRecords,
    recordLimit,
    endOffset: firstNewOffset + compacted + delayed,
    freeLocks: Math.min(locksMax - inFlight, freeCapacity),
    locksEnd: firstNewOffset + locksMax - inFlight + delayed,
    capacityEnd: firstNewOffset + freeCapacity,
  }
}

test('a fetch gets every record that the limits allow, and no other', () => {
  const situations = new Set<string>()
  for (const truth of truths()) {
    const hasLocksFor = (count: number) => truth.inFlight + truth.compacted + count <= truth.locksMax
    const hasCapacityFor = (count: number) => truth.inFlight + truth.compacted + truth.waiting + truth.delayed + count <= incompleteMax
    for (const recordLimit of [true, false]) {
      for (const maxRecords of [1, 10]) {
        const facts = factsOf(truth, recordLimit, maxRecords)
        const limit = fetchLimitOf(facts)
        const situation = classifyFetch(facts)
        const label = JSON.stringify(facts)
        situations.add(situation)

        // The log has one endless batch. Kafka finishes it in `batch_optimized` mode if it had a lock to start it.
        const mayFinishBatch = !recordLimit && truth.inFlight < truth.locksMax
        const mayAdd = (count: number) => hasCapacityFor(count) && (mayFinishBatch || hasLocksFor(count))
        const added = limit.endOffset - facts.endOffset
        assert.ok(added >= 0, `a redelivery is blocked: ${label}`)
        assert.ok(added === 0 || mayAdd(added), `a limit is passed: ${label}`)
        assert.ok(!mayAdd(added + 1), `a record waits without a reason: ${label}`)
        assert.ok(limit.maxRecords >= 1 && limit.maxRecords <= maxRecords, label)

        // With batches of one record, there is no batch to finish.
        const count = Math.min(added, limit.maxRecords)
        assert.ok(count === 0 || truth.inFlight + count <= truth.locksMax, `too many locks: ${label}`)
        assert.ok(count >= Math.min(added, maxRecords, truth.locksMax - truth.inFlight), `too few locks: ${label}`)
        if (situation !== 'whole-batches') assert.equal(situation === 'no-new-records', added === 0, label)

        const lastOffset = facts.endOffset + (recordLimit ? count : added) - 1
        assertWithinLimits(facts, [{ firstOffset: Math.min(facts.endOffset, lastOffset), lastOffset }])
      }
    }
  }
  assert.deepEqual(situations, new Set(['whole-batches', 'up-to-limit', 'no-new-records']))
})

test('the assertion notices a fetch that passes a limit by one record', () => {
  const facts = { maxRecords: 3, recordLimit: true, endOffset: 10, freeLocks: 1, locksEnd: 11, capacityEnd: 20 }
  const cases = [
    [facts, 0, 3, /its record limit/],
    [facts, 11, 11, /record locks/],
    [{ ...facts, recordLimit: false }, 10, 20, /incomplete records/],
    [{ ...facts, capacityEnd: 10 }, 10, 10, /incomplete records/],
  ] as const
  for (const [given, firstOffset, lastOffset, message] of cases)
    assert.throws(() => assertWithinLimits(given, [{ firstOffset, lastOffset }]), { name: AssertionError.name, message })
  const redelivered = { firstOffset: 0, lastOffset: 0 }
  assert.throws(() => assertWithinLimits(facts, [redelivered, redelivered, { firstOffset: 11, lastOffset: 11 }]), /record locks/)
  assertWithinLimits(facts, [])
})
