// @needs own-process
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { getHeapStatistics } from 'node:v8'
import { heapLimitBytes } from './heap-limit.ts'

test("the heap limit is the last --max-old-space-size, or else V8's limit", () => {
  assert.equal(heapLimitBytes('--max-old-space-size=40 --max_old_space_size=80'), 80 * 2 ** 20)
  for (const flags of ['', '--max-old-space-size=0']) assert.equal(heapLimitBytes(flags), getHeapStatistics().heap_size_limit)
})
