import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogWorld, buildTestBatch } from '../../sim/log-world.ts'

const batches = 400

/** Appends one batch per millisecond. */
async function segmentsAfterAppends(segmentMs: number, segmentJitterMs: number): Promise<number> {
  const log = await new LogWorld({ segmentBytes: 1_000_000, segmentMs, segmentJitterMs }).open()
  for (let i = 0; i < batches; i++) log.appendAsLeader(buildTestBatch({ timestamp: 1_000_000 + i }), 1, 0)
  return log.segmentCount
}

test('segment.jitter.ms shortens each segment by a different share of segment.ms, however large it is', async () => {
  const withoutJitter = await segmentsAfterAppends(19, 0)
  assert.equal(withoutJitter, batches / 20)
  for (const jitterMs of [19, 2 ** 31 - 1, Number.MAX_SAFE_INTEGER]) {
    // A segment lasts half as long on average.
    const count = await segmentsAfterAppends(19, jitterMs)
    assert.ok(count > withoutJitter && count < 3 * withoutJitter, `${count} segments with a jitter of ${jitterMs} ms`)
  }
})

test('a segment does not roll when segment.ms and segment.jitter.ms are both unlimited', async () => {
  assert.equal(await segmentsAfterAppends(Number.MAX_SAFE_INTEGER, Number.MAX_SAFE_INTEGER), 1)
})
