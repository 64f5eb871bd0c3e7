import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkWork } from '../node/arguments.ts'
import { RateLimit } from './rate-limit.ts'

test('a permit returns one period after its start, or at once if its job does not start', () => {
  const limit = new RateLimit(2, 1_000)
  const [slow, lost] = [{}, {}]
  limit.reserve(slow)
  limit.reserve(lost)
  assert.equal(limit.permits(5_000), 0)
  limit.onStart(slow, 5_000)
  limit.release(slow)
  limit.release(lost)
  assert.deepEqual([limit.permits(5_999), limit.deadline, limit.permits(6_000)], [1, 6_000, 2])
})

test('the options of a worker take durations, and invalid ones are refused', () => {
  const check = (options: object) => checkWork({ queue: 'jobs', options, handler: null })
  const { rateLimit, timeout } = check({ rateLimit: { max: 3, per: '1m' }, timeout: '2s' })
  assert.deepEqual([rateLimit, timeout], [{ max: 3, per: 60_000 }, 2_000])
  assert.throws(() => check({ rateLimit: { max: 0, per: 1 } }), /rateLimit.max/)
  assert.throws(() => check({ rateLimit: { max: 1 } }), /rateLimit.per/)
  assert.throws(() => check({ timeout: 0 }), /timeout/)
  assert.throws(() => check({ moveTimers: false }), /moveTimers/)
})
