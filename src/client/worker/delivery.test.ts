/** Builds a log, damages it and the response, and compares the worker's decisions with the records that the log really has. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { OffsetRange } from '../../base/offset-ranges.ts'
import { Prng } from '../../base/prng.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { AcquiredRecords } from './acquired-records.ts'
import { assertMayHold, classifyDelivery, distinctRanges } from './delivery.ts'

const offsetCount = 6

/** A batch with one record. Only the test knows its name. */
interface TrueRecord {
  readonly name: string
  readonly offset: number
  readonly leaderEpoch: number
}

function logOf(leaderEpoch: number): TrueRecord[] {
  return Array.from({ length: offsetCount }, (_, offset) => ({ name: `record ${offset} of leader ${leaderEpoch}`, offset, leaderEpoch }))
}

function bytesOf({ name, offset, leaderEpoch }: TrueRecord, isCorrupt: boolean): Buffer {
  const batch = buildBatch({ timestamp: 1, baseOffset: offset, leaderEpoch }, [{ value: Buffer.from(name) }])
  return isCorrupt ? Buffer.concat([batch.subarray(0, -4), Buffer.from('oops')]) : batch
}

function offsetsOf({ firstOffset, lastOffset }: OffsetRange): number[] {
  return Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => firstOffset + at)
}

function randomWorld(prng: Prng) {
  const before = logOf(1)
  // An unclean election replaces the end of the log, and compaction removes records except the last.
  const divergesAt = prng.between(0, offsetCount)
  const elected = [...before.slice(0, divergesAt), ...logOf(2).slice(divergesAt)]
  const log = elected.filter((it) => it.offset === offsetCount - 1 || prng.chance(0.8))
  const corrupt = new Set(log.filter(() => prng.chance(0.1)))
  const sent = prng.chance(0.2) ? log.slice(0, prng.below(log.length)) : log
  const records = Buffer.concat(sent.map((it) => bytesOf(it, corrupt.has(it))))
  return { before, log, records, readable: sent.filter((it) => !corrupt.has(it)), sentEnd: (sent.at(-1)?.offset ?? -1) + 1 }
}

test('no job is archived as a gap, runs after its confirmation, or is finished by the outcome of another', () => {
  const situations = new Set<string>()
  for (let seed = 1; seed <= 1_000; seed++) {
    const prng = new Prng(seed)
    const { before, log, records, readable, sentEnd } = randomWorld(prng)
    const read = new AcquiredRecords({ topic: 'jobs', partition: 0 }).reader(records)
    // The ranges can overlap, be reversed, and have any order.
    const ranges = Array.from({ length: 4 }, () => ({ firstOffset: prng.below(offsetCount), lastOffset: prng.below(offsetCount) }))
    const offsets = distinctRanges(ranges).flatMap(offsetsOf)
    assert.deepEqual(
      offsets,
      [...new Set(ranges.flatMap(offsetsOf))].toSorted((a, b) => a - b),
      `seed ${seed}`,
    )
    for (const offset of offsets) {
      const earlier = before[offset] ?? null
      const record = log.find((it) => it.offset === offset)
      // The counts are a peer's, so any value is possible.
      const counts = [-1, 0, 1, 1, 1, 2]
      const deliveryCount = prng.pick(counts)
      const detached = prng.chance(0.6) ? { deliveryCount: prng.pick(counts), record: prng.chance(0.9) ? earlier : null } : undefined
      const facts = { isConfirmed: prng.chance(0.1), deliveryCount, found: read(offset), detached }
      const situation = classifyDelivery(facts)
      const label = `seed ${seed}, offset ${offset}: ${situation}`
      situations.add(situation)

      assert.equal(situation === 'already-finished', facts.isConfirmed, label)
      if (facts.isConfirmed) continue
      const isDelivered = situation === 'new-attempt' || situation === 'same-attempt'
      const isReadable = readable.some((it) => it === record)
      assert.equal(isDelivered, isReadable, label)
      if (situation === 'no-record') assert.equal(record, undefined, label)
      // Otherwise the offset would use up its attempts, and end as a dead letter without a record.
      if (record === undefined && offset < sentEnd) assert.equal(situation, 'no-record', label)
      const isRunning = `${detached?.record?.name} #${detached?.deliveryCount}` === `${record?.name} #${deliveryCount}`
      if (isDelivered) assert.equal(situation === 'same-attempt', isRunning, label)

      const outcome = situation === 'unreadable' ? 'retried' : 'gap'
      assertMayHold(facts, { deliveryCount, state: isDelivered ? 'waiting' : 'finished', outcome })
    }
  }
  assert.deepEqual(situations, new Set(['already-finished', 'same-attempt', 'new-attempt', 'no-record', 'unreadable']))
})

test('an offset that two ranges name keeps the delivery count of the first', () => {
  const first = { firstOffset: 0, lastOffset: 1, deliveryCount: 1 }
  const second = { firstOffset: 1, lastOffset: 2, deliveryCount: 2 }
  assert.deepEqual(distinctRanges([second, first]), [first, { ...second, firstOffset: 2 }])
})

test('the assertion notices a job that must not hold the lock', () => {
  const facts = { isConfirmed: false, deliveryCount: 2, found: new Error('corrupt'), detached: undefined }
  const job = { deliveryCount: 2, state: 'finished', outcome: 'retried' }
  assert.throws(() => assertMayHold({ ...facts, isConfirmed: true }, job), /after its confirmation/)
  assert.throws(() => assertMayHold(facts, { ...job, deliveryCount: 1 }), /another attempt/)
  assert.throws(() => assertMayHold(facts, { ...job, outcome: 'gap' }), /as a gap/)
})
