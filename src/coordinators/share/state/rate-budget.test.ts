import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Heap } from '../../../base/heap.ts'
import { Prng } from '../../../base/prng.ts'
import { type Millis, NEVER } from '../../../base/units.ts'
import { parseRateLimit, type QueueRateLimit } from '../../../config/queue-rate-limit.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { HeldPermits } from '../partition/held-permits.ts'
import { permitCommandOf } from './commands.ts'
import { key, Shard } from './fixture.test.ts'
import { type PermitRequest, RateBudget, rateBudgetBytesMax, rateBudgetField, type StoredBudget } from './rate-budget.ts'

interface Scenario {
  readonly limit: QueueRateLimit
  readonly partitions: number
  readonly periods: number
  readonly fetchRecords: number
  /** The probability of each kind of fault at each opportunity. */
  readonly faults: number
}

/** Leaders with endless backlogs and one coordinator. Returns the deliveries that were not refunded, in order. */
function simulate(prng: Prng, { limit, partitions, periods, fetchRecords, faults }: Scenario) {
  const events = new Heap<{ at: Millis; run(): void }>((a, b) => a.at - b.at)
  const deliveries = new Set<{ at: Millis; partition: number }>()
  let [now, ids, offset, coordinatorShift] = [0, 0, 0, 0]
  let budget = new RateBudget()
  let stored: StoredBudget = { time: 0, grants: [] }
  const after = (ms: Millis, run: () => void): void => events.push({ at: now + ms, run })
  const latency = (): Millis => prng.fraction() * (prng.chance(faults) ? 5_000 : 3)
  const store = (next: StoredBudget): void => budget.replay((stored = next), limit, now + coordinatorShift)

  function coordinate(request: PermitRequest) {
    if (prng.chance(faults / 4)) {
      budget = new RateBudget()
      coordinatorShift = prng.below(1e9)
      store(stored)
    }
    if (budget.checkpointAt <= now + coordinatorShift) store(budget.checkpoint(limit, now + coordinatorShift))
    const result = budget.decide(request, limit, now + coordinatorShift)
    if (result.stored !== null) store(result.stored)
    return result
  }

  function lead(partition: number): void {
    const permits = new HeldPermits(() => ++ids)
    let [busyUntil, timerAt, hasCrashed] = [0, NEVER, false]
    const step = (): void => {
      if (hasCrashed) return
      if ((hasCrashed = prng.chance(faults / 10))) return lead(partition)
      permits.onTime(now, prng.chance(faults))
      const count = now < busyUntil ? 0 : Math.min(fetchRecords, permits.available(fetchRecords, now))
      if (count > 0) deliver(count)
      const request = permits.takeRequest(now)
      if (request !== null) send({ ...key, partition, ...request })
      if (permits.deadline !== timerAt) events.push({ at: (timerAt = permits.deadline), run: step })
    }
    const deliver = (count: number): void => {
      permits.use('member', [{ firstOffset: offset, lastOffset: offset + count - 1 }], now)
      for (let left = count; left > 0; left--) {
        const [delivery, own] = [{ at: now, partition }, offset++]
        deliveries.add(delivery)
        if (prng.chance(faults)) permits.refund('another member', own)
        if (!prng.chance(faults)) continue
        deliveries.delete(delivery)
        for (const ms of [latency(), prng.below(500)]) after(ms, () => permits.refund('member', own))
      }
      events.push({ at: (busyUntil = now + latency()), run: step })
    }
    const send = (request: PermitRequest): void => {
      const respond = (result: Parameters<HeldPermits['onResponse']>[0]): void =>
        after(latency(), () => {
          permits.onResponse(result, now)
          step()
        })
      if (!prng.chance(faults)) return after(latency(), () => respond(coordinate(request)))
      respond(null)
      if (prng.chance(0.7)) after(prng.pick([0, 30, 3_000]), () => coordinate(request))
    }
    after(latency(), step)
  }

  for (let partition = 0; partition < partitions; partition++) lead(partition)
  for (let event = events.pop(); event !== undefined && event.at < periods * limit.perMs; event = events.pop()) {
    now = event.at
    event.run()
  }
  assert.ok((rateBudgetField.write(stored).unknownTags?.[0]?.bytes.length ?? Infinity) < rateBudgetBytesMax)
  return [...deliveries]
}

function assertWithin({ max, perMs }: QueueRateLimit, deliveries: readonly { at: Millis }[], label: string): void {
  const excess = deliveries.find((it, index) => it.at - (deliveries[index - max]?.at ?? -Infinity) < perMs)
  assert.equal(excess, undefined, label)
}

test('no period exceeds the limit, with late, lost and repeated messages, refunds, crashes and failovers', () => {
  for (let seed = 1; seed <= 150; seed++) {
    const prng = new Prng(seed)
    const limit = { max: prng.pick([1, 3, 10, 150]), perMs: prng.pick([300, 1_000, 5_000]) }
    const shape = { partitions: prng.between(1, 5), fetchRecords: prng.pick([1, 4, 500]), faults: prng.pick([0.01, 0.1]) }
    const deliveries = simulate(prng, { limit, periods: 20_000 / limit.perMs, ...shape })
    assertWithin(limit, deliveries, `seed ${seed}`)
    assert.ok(deliveries.length > 0, `seed ${seed}`)
  }
})

for (const [text, partitions, periods, fetchRecords] of [
  ['1/1s', 5, 50, 1],
  ['10/1m', 1, 5, 500],
  ['10/1m', 25, 10, 500],
  ['1000/1d', 1, 1.01, 500],
  ['5000/1s', 1, 5, 20],
  ['5000/1s', 50, 5, 20],
] as const)
  test(`all of ${text} is used, and shared among ${partitions} busy partition(s)`, () => {
    const limit = parseRateLimit(text) ?? assert.fail()
    const deliveries = simulate(new Prng(1), { limit, partitions, periods, fetchRecords, faults: 0 })
    assertWithin(limit, deliveries, text)
    assert.ok(deliveries.length >= 0.95 * limit.max * Math.ceil(periods), `${deliveries.length} deliveries`)
    const counts = Array.from({ length: partitions }, (_, partition) => deliveries.filter((it) => it.partition === partition).length)
    assert.ok(Math.min(...counts) >= deliveries.length / partitions / 2, counts.join())
  })

function limitedShard(text: string, updatesPerSnapshot?: number) {
  const shard = new Shard(updatesPerSnapshot)
  shard.rateLimit = parseRateLimit(text)
  shard.initialize(1, 0)
  let ids = 0
  const submit = (fields: Partial<PermitRequest>) =>
    shard.submit(permitCommandOf({ ...key, grantId: ++ids, wanted: 0, closed: [], ...fields }))
  /** Requests permits, and reports all of them as used. */
  const take = (wanted: number, partition = 0): number => {
    const used = submit({ wanted, partition }).permits?.granted ?? assert.fail()
    if (used > 0) submit({ partition, closed: [{ grantId: ids, used, idleMs: 0 }] })
    return used
  }
  return { shard, submit, take }
}

test('the used budget survives snapshots, an offset reset, pruning and a load, but not a deletion', () => {
  const { shard, take } = limitedShard('10/1d', 2)
  assert.equal(take(7), 7)
  for (let startOffset = 1; startOffset <= 5; startOffset++) shard.write({ startOffset })
  shard.initialize(2, 3)
  shard.prune()
  shard.reload()
  assert.deepEqual([take(7), take(7), shard.read().startOffset], [3, 0, 3])
  shard.submit({ api: 'delete', key })
  shard.initialize(3, 0)
  assert.equal(take(20), 10)
})

test('a new coordinator continues the period from the last checkpoint, and an empty budget writes nothing', () => {
  const { shard, take } = limitedShard('10/1h')
  const pass = (minutes: number): number => {
    shard.time += minutes * 60_000
    shard.read()
    return shard.log.length
  }
  take(10)
  pass(59)
  shard.reload()
  assert.equal(take(10), 0)
  assert.equal(pass(1), pass(600))
  assert.equal(take(10), 10)
})

test('merged grants count until the later one ends, whatever reports are repeated', () => {
  const { shard, submit, take } = limitedShard('200/200s')
  for (let second = 0; second < 200; second++, shard.time += 1_000) assert.equal(take(1), 1)
  submit({ closed: Array.from({ length: 400 }, (_, at) => ({ grantId: at + 1, used: 1, idleMs: 0 })) })
  for (let second = 1, taken = 0; second <= 100; second++, shard.time += 1_000) {
    taken += take(200)
    assert.ok(taken <= second && taken > second - 16, `${taken} after ${second} s`)
  }
})

test('a waiting partition is served first, but its reservation ends if it does not return', () => {
  const { shard, take } = limitedShard('1/1m')
  assert.deepEqual([take(1, 0), take(1, 1)], [1, 0])
  shard.time += 60_000
  assert.equal(take(1, 0), 0)
  shard.time += 250
  assert.equal(take(1, 0), 1)
})

test('an invalid request changes nothing', () => {
  const { submit, take } = limitedShard('1/1m')
  take(1)
  assert.equal(submit({ closed: [{ grantId: 1, used: -1, idleMs: 0 }] }).errorCode, ErrorCode.INVALID_REQUEST)
  assert.equal(submit({ partition: 2 }).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  assert.equal(take(1), 0)
})
