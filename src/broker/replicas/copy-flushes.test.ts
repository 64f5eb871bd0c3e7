import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CopyFlushes, copyFlushIntervalBytes } from './copy-flushes.ts'

test('a copy is flushed at intervals, when it has caught up, and again for a new leader', () => {
  const flushes = new CopyFlushes()
  const isDue = (logEndOffset: number, leaderEpoch = 0) => {
    const log = { logEndOffset, latestEpoch: 0, sizeBytes: (logEndOffset * copyFlushIntervalBytes) / 4 }
    return flushes.takeDue({ log, replica: { leaderEpoch }, leaderHighWatermark: 10, matchedEpoch: 0, extension: { hasOwnEpochs: true } })
  }
  const flushedAt = [...Array(20).keys()].filter((offset) => isDue(offset))
  assert.deepEqual(flushedAt, [4, 8, 10])
  assert.ok(isDue(9, 1), "the former leader's high watermark does not count")
})
