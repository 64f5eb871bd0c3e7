import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../../protocol/errors.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { LogWorld } from '../../sim/log-world.ts'
import type { AppendOutcome } from '../outcomes.ts'
import { unreplicatedChangesMax } from '../producers/unreplicated-changes.ts'
import { abortedAt, appendData, appendMarker, now } from './fixture.test.ts'

function resultOf(outcome: AppendOutcome): ErrorCode | string {
  return outcome.kind === 'refused' ? outcome.error : outcome.kind
}

test('a transaction is unstable until the high watermark passes its marker', async () => {
  const log = await new LogWorld().open()
  for (const producerId of [-1, 7, 8, 9]) appendData(log, producerId)
  for (const producerId of [8, 7, 9]) appendMarker(log, 'COMMIT', producerId)
  const stable = [0, 1, 2, 3, 4, 5, 6, 7].map((highWatermark) => {
    log.onHighWatermark(highWatermark)
    return log.lastStableOffset(highWatermark)
  })
  assert.deepEqual(stable, [0, 1, 1, 1, 1, 1, 3, 7])
})

test('an open transaction whose first records were deleted holds the last stable offset at the log start, also after a crash', async () => {
  const world = new LogWorld()
  const log = await world.open()
  appendData(log, 7)
  log.roll(now)
  appendData(log, -1)
  appendData(log, 7)
  log.advanceLogStartOffset(1)
  log.expireProducers(now + 1e9)
  assert.equal(log.lastStableOffset(3), 1)
  world.disk.kill()
  const again = await world.open()
  assert.deepEqual([again.lastStableOffset(3), again.hasOngoingTransaction(7, 0), again.hasOngoingTransaction(7, 1)], [1, true, false])
  appendMarker(again, 'ABORT', 7)
  assert.deepEqual(await abortedAt(again, 1), ['7:0-3'])
})

test('a truncation above the high watermark reopens a transaction without reading a snapshot', async () => {
  const world = new LogWorld()
  const log = await world.open()
  appendData(log, 7)
  log.roll(now)
  appendData(log, 7)
  log.onHighWatermark(2)
  const before = log.describeProducers()
  appendMarker(log, 'ABORT', 7, { producerEpoch: 1, coordinatorEpoch: 3 })
  appendData(log, 8)
  world.disk.calls.clear()
  log.truncateTo(2)
  assert.equal(world.disk.calls.get('readSmall'), undefined)
  assert.deepEqual([log.describeProducers(), log.lastStableOffset(2)], [before, 0])
  appendMarker(log, 'COMMIT', 7)
  assert.deepEqual(await abortedAt(log, 0), [])
})

test('more unreplicated transactions than are retained only lower the last stable offset', async () => {
  const log = await new LogWorld({ segmentBytes: 1 << 24 }).open()
  for (let i = 0; i < unreplicatedChangesMax + 10; i++) {
    appendData(log, 7)
    appendMarker(log, 'COMMIT', 7)
  }
  assert.deepEqual(
    [5, 101, log.logEndOffset].map((offset) => log.lastStableOffset(offset)),
    [0, 100, log.logEndOffset],
  )
  log.truncateTo(101)
  assert.equal(log.lastStableOffset(101), 100)
})

test('markers are checked against the producer epoch, by transaction version, and against the coordinator epoch', async () => {
  const { INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED } = ErrorCode
  const cases = [
    [0, 5, 4, INVALID_PRODUCER_EPOCH],
    [1, 5, 5, 'appended'],
    [1, 5, 6, 'appended'],
    [2, 5, 4, INVALID_PRODUCER_EPOCH],
    [2, 5, 5, INVALID_PRODUCER_EPOCH],
    [2, 5, 6, 'appended'],
    [2, 0x7fff, 0x7fff, 'appended'],
  ] as const
  for (const [transactionVersion, dataEpoch, producerEpoch, expected] of cases) {
    const log = await new LogWorld().open()
    appendData(log, 7, dataEpoch)
    const mark = (coordinatorEpoch: number): ErrorCode | string =>
      resultOf(appendMarker(log, 'COMMIT', 7, { transactionVersion, producerEpoch, coordinatorEpoch }))
    assert.equal(mark(2), expected)
    if (expected === 'appended') assert.deepEqual([mark(2), mark(1)], ['appended', TRANSACTION_COORDINATOR_FENCED])
  }
})

test('a marker with coordinator epoch -1 ends its transaction', async () => {
  const log = await new LogWorld().open()
  appendData(log, 7)
  appendMarker(log, 'ABORT', 7, { coordinatorEpoch: -1 })
  assert.deepEqual(await abortedAt(log, 0), ['7:0-1'])
})

test("a coordinator's batches are checked for their epoch, but not for sequences or duplicates", async () => {
  const log = await new LogWorld().open()
  const results = [1, 1, 0].map((producerEpoch) => {
    const options = { timestamp: now, producerId: 7, producerEpoch, baseSequence: 0, isTransactional: true }
    const batch = buildBatch(options, [{ key: null, value: null }])
    return resultOf(log.appendAsLeader(batch, 0, now, false, { kind: 'coordinator', transactionVersion: 2 }))
  })
  assert.deepEqual(results, ['appended', 'appended', ErrorCode.INVALID_PRODUCER_EPOCH])
})
