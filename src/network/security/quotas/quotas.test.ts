import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Prng } from '../../../base/prng.ts'
import { QuotasImage } from '../../../metadata/quotas-image.ts'
import { ByteRate } from './byte-rate.ts'
import { QuotaTable } from './quota-table.ts'
import { inactiveMsMin, quotaGroupsMax, quotaNameCharsMax, QuotaUsage } from './quota-usage.ts'
import { SampledRate } from './sampled-rate.ts'
import { TokenBucket } from './token-bucket.ts'

const window = { samples: 11, sampleMs: 1_000 }

type Entity = Readonly<Record<string, string | null>>

function tableOf(entries: readonly (readonly [Entity, number])[]): QuotaTable {
  const image = new QuotasImage()
  for (const [names, value] of entries) {
    const entity = Object.entries(names).map(([entityType, entityName]) => ({ entityType, entityName }))
    image.set({ entity, key: 'producer_byte_rate', value, remove: false })
  }
  return new QuotaTable(image, 'producer_byte_rate')
}

describe('the quota table', () => {
  const byPrecedence: readonly (readonly [Entity, 'both' | 'user' | 'client id'])[] = [
    [{ user: 'alice', 'client-id': 'app' }, 'both'],
    [{ user: 'alice', 'client-id': null }, 'both'],
    [{ user: 'alice' }, 'user'],
    [{ user: null, 'client-id': 'app' }, 'both'],
    [{ user: null, 'client-id': null }, 'both'],
    [{ user: null }, 'user'],
    [{ 'client-id': 'app' }, 'client id'],
    [{ 'client-id': null }, 'client id'],
  ]

  test("the most specific of Kafka's eight entities applies, and decides who shares the quota", () => {
    const entries = byPrecedence.map(([entity], at) => [entity, at + 1] as const)
    for (const [at, [, sharedBy]] of byPrecedence.entries()) {
      const table = tableOf(entries.slice(at))
      const quota = table.ofClient('alice', 'app')
      assert.equal(quota?.bound, at + 1)
      assert.equal(table.ofClient('alice', 'other')?.group === quota.group, sharedBy === 'user')
      assert.equal(table.ofClient('bob', 'app')?.group === quota.group, sharedBy === 'client id')
    }
  })

  test('other users, and values that are not positive, have no quota', () => {
    const table = tableOf([
      [{ user: 'alice' }, 1],
      [{ user: 'bob' }, 0],
      [{ user: 'carol' }, NaN],
    ])
    for (const user of ['bob', 'carol', 'dave']) assert.equal(table.ofClient(user, 'app'), undefined)
  })

  test('an empty client id does not escape the default', () => {
    assert.equal(tableOf([[{ 'client-id': null }, 5]]).ofClient('alice', '')?.bound, 5)
  })

  test('groups are short and distinct, whatever the names contain', () => {
    const table = tableOf([[{ user: null, 'client-id': null }, 1]])
    const long = 'x'.repeat(30_000)
    const clients = [
      ['a/b', 'c'],
      ['a', 'b/c'],
      ['a', `${long}1`],
      ['a', `${long}2`],
    ] as const
    const groups = clients.map(([user, clientId]) => table.ofClient(user, clientId)?.group ?? long)
    assert.equal(new Set(groups).size, clients.length)
    assert.ok(groups.every((group) => group.length <= 128))
  })

  test('an address matches in any notation, and overrides the default', () => {
    const table = tableOf([
      [{ ip: '::1' }, 1],
      [{ ip: null }, 2],
    ])
    assert.deepEqual([table.ofIp('0:0:0:0:0:0:0:1')?.bound, table.ofIp('10.0.0.1')?.bound], [1, 2])
  })
})

describe('quota usage', () => {
  const quota = { bound: 1, group: 'steady' }

  test('many client ids neither exceed the limit nor evict an active client', () => {
    const usage = new QuotaUsage(() => ({}))
    const meter = usage.meterOf(quota, 0)
    for (let id = 0; id < 4 * quotaGroupsMax; id += 1) {
      usage.meterOf({ bound: 1, group: String(id) }, 0)
      if (id % 10_000 === 0) assert.equal(usage.meterOf(quota, 0), meter)
      assert.ok(usage.size <= quotaGroupsMax)
    }
  })

  test('fewer groups are kept if their names are long', () => {
    const usage = new QuotaUsage(() => ({}))
    for (let id = 0; id < 2_000; id += 1) usage.meterOf({ bound: 1, group: String(id).padEnd(10_000) }, 0)
    assert.equal(usage.size, quotaNameCharsMax / 10_000)
  })

  test('an inactive group expires, and a changed quota starts again', () => {
    const usage = new QuotaUsage(() => ({}))
    const meter = usage.meterOf(quota, 0)
    usage.meterOf({ bound: 1, group: 'inactive' }, 0)
    for (const hours of [1, 2]) assert.equal(usage.meterOf(quota, hours * inactiveMsMin), meter)
    assert.equal(usage.size, 1)
    assert.notEqual(usage.meterOf({ ...quota, bound: 2 }, 2 * inactiveMsMin), meter)
  })
})

describe('meters', () => {
  test("the sampled rate gives Kafka's delay, and forgets expired samples", () => {
    const rate = new SampledRate(window)
    for (let second = 0; second < 10; second += 1) rate.record(400, second * 1_000)
    assert.equal(rate.delayMs(500, 10_000), 0)
    rate.record(2_300, 10_500)
    assert.equal(rate.delayMs(500, 10_500), 2_100)
    assert.equal(rate.total(21_500), 0)
  })

  test('a bursty client within the sampled rate is never throttled', () => {
    const random = new Prng(1)
    const [sampled, meter] = [new SampledRate(window), new ByteRate(1_000, window)]
    for (let now = 0; now < 3_000_000; now += random.uint32() % 4_000) {
      const bytes = random.uint32() % 9_000
      if (sampled.delayMs(1_000, now, bytes) > 0) continue
      sampled.record(bytes, now)
      meter.record(bytes, now)
      assert.equal(meter.throttle(now), 0)
    }
  })

  for (const bytes of [10, 1_000, 5_000, 9_000, 25_000]) {
    test(`transfers of ${bytes} bytes keep to 1000 bytes per second, charged before or after their delay`, () => {
      const [producer, consumer] = [new ByteRate(1_000, window), new ByteRate(1_000, window)]
      let [producedUntil, consumedUntil] = [0, 0]
      const total = 500_000
      for (let sent = 0; sent < total; sent += bytes) {
        producer.record(bytes, producedUntil)
        producedUntil += producer.throttle(producedUntil)
        for (let delayMs = 1; delayMs > 0; consumedUntil += delayMs) delayMs = consumer.throttle(consumedUntil, bytes)
        consumer.record(bytes, consumedUntil)
      }
      for (const tookMs of [producedUntil, consumedUntil]) assert.ok(Math.abs(tookMs / total - 1) < 0.05, `${tookMs} ms`)
    })
  }

  test('a client has its burst again one window after its last delay', () => {
    const meter = new ByteRate(1_000, window)
    meter.record(12_000, 0)
    assert.equal(meter.throttle(0), 2_000)
    assert.equal(meter.throttle(13_000, 10_000), 0)
  })

  test('the token bucket allows one window as a burst, and refills at its rate', () => {
    const bucket = new TokenBucket(5, window)
    bucket.take(55, 0)
    assert.equal(bucket.delayMs(0), 0)
    bucket.take(10, 0)
    assert.deepEqual([bucket.delayMs(0), bucket.delayMs(1_500)], [2_000, 500])
    bucket.take(56, 1_000_000)
    assert.equal(bucket.delayMs(1_000_000), 200)
  })
})
