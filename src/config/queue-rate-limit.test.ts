import assert from 'node:assert/strict'
import { test } from 'node:test'
import { validateGroupConfigs } from './group-rules.ts'
import { parseRateLimit, rateLimitKey, rateLimitText } from './queue-rate-limit.ts'

test('a rate limit is a count and a period with a unit', () => {
  const texts = ['10/60s', ' 1000/d ', '5/1.5s'].map((it) => rateLimitText(parseRateLimit(it) ?? assert.fail(it)))
  assert.deepEqual(texts, ['10/1m', '1000/1d', '5/1500ms'])
  for (const text of ['', '10', '10/', '10/60', '0/1s', '-1/1s', '1.5/1s', '1/0s', '1/367d', '1/1M', '1000000001/1s'])
    assert.match(validateGroupConfigs(new Map([[rateLimitKey, text]]), new Map()) ?? text, /such as 10\/1m/)
})
