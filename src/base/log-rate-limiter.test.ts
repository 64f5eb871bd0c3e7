import assert from 'node:assert/strict'
import { test } from 'node:test'
import { limiterPerKind, LogRateLimiter } from './log-rate-limiter.ts'

test('an interval starts with its first line, and lines over the limit are counted', () => {
  const limiter = new LogRateLimiter(100, 2)
  const admitted = [50, 60, 70, 149, 150, 151, 152].filter((now) => limiter.admit(now))
  assert.deepEqual(admitted, [50, 60, 150, 151])
  assert.deepEqual([limiter.takeSuppressed(), limiter.takeSuppressed()], [3, 0])
  limiter.endInterval()
  assert.ok(limiter.admit(153))
})

test('a repeated key does not use up the lines of other keys', () => {
  const limiter = new LogRateLimiter(100, 2)
  const admitted = ['a', 'a', 'b', 'c'].filter((key) => limiter.admit(0, key))
  assert.deepEqual(admitted, ['a', 'b'])
  assert.ok(limiter.admit(100, 'a'))
})

test('each kind has its own interval', () => {
  const limiterOf = limiterPerKind(100)
  assert.deepEqual([limiterOf('a').admit(0), limiterOf('b').admit(50)], [true, true])
  assert.deepEqual([limiterOf('a').admit(100), limiterOf('b').admit(100)], [true, false])
})
