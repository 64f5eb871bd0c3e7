import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkConsume, checkWork } from './arguments.ts'

test('consumers and workers take timeout, and refuse handlerTimeout', () => {
  const checks = [
    (it: object) => checkConsume({ topics: ['t'], ...it }),
    (options: object) => checkWork({ queue: 'q', options, handler: () => {} }),
  ]
  for (const check of checks) {
    assert.equal(check({ timeout: '2s' }).timeout, 2_000)
    assert.throws(() => check({ handlerTimeout: '3s' }), { code: 'INVALID_ARGUMENT', message: /handlerTimeout/ })
    assert.throws(() => check({ timeout: 0 }), { code: 'INVALID_ARGUMENT', message: /timeout/ })
  }
})
