import assert from 'node:assert/strict'
import { test } from 'node:test'
import { timerDelayMs, timerPartitionCount, timerPartitionFor } from './job-timers.ts'

test('a job that waits the full delay of each partition is at most 500 ms late, after few moves', () => {
  for (let delayMs = 1; delayMs <= 366 * 86_400_000; delayMs = Math.ceil(delayMs * 1.01)) {
    let [remainingMs, moves] = [delayMs, 0]
    for (; remainingMs > 0; moves += 1) remainingMs -= timerDelayMs(timerPartitionFor(remainingMs))
    assert.ok(remainingMs >= -500 && moves <= timerPartitionCount, `${delayMs} ms: ${moves} moves, ${-remainingMs} ms late`)
  }
})

test('every time has a partition, and added partitions have the longest delay', () => {
  assert.deepEqual([-1e9, 0, NaN, 1_000, 600_000, Infinity].map(timerPartitionFor), [0, 0, 0, 1, 10, 25])
  assert.deepEqual([0, 10, 25, 40].map(timerDelayMs), [500, 512_000, 16_777_216_000, 16_777_216_000])
})
