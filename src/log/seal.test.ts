import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../protocol/errors.ts'
import { endTransactionBatch } from '../protocol/records/control-batches.ts'
import { buildTestBatch, LogWorld } from '../sim/log-world.ts'
import { clean, compactedWorld, recordsOf } from './compaction/fixture.test.ts'
import type { PartitionLog } from './partition-log.ts'
import { resetProducerId } from './producers/reset-marker.ts'
import { missingSealMarkers } from './seal.ts'
import { abortedAt, appendData, now } from './transactions/fixture.test.ts'

const promotionEpoch = 1_000_000
const firstBatch = { producerId: 1, producerEpoch: 0, baseSequence: 0, records: 1, timestamp: now }

/** Producer 1 is idempotent, and producers 7 and 8 have open transactions. */
async function sealedLog(world: LogWorld): Promise<PartitionLog> {
  const log = await world.open()
  log.appendUnchangedAsLeader(buildTestBatch(firstBatch), 0)
  appendData(log, 7)
  appendData(log, 8, 3)
  for (const marker of missingSealMarkers(log, promotionEpoch))
    log.appendAsLeader(endTransactionBatch(marker, now), promotionEpoch, now, false, { kind: 'coordinator', transactionVersion: 0 })
  return log
}

function missing(log: PartitionLog, epoch = promotionEpoch): number[] {
  return missingSealMarkers(log, epoch).map((it) => it.producerId)
}

test('a seal aborts open transactions, which stay unstable until their markers are replicated', async () => {
  const log = await sealedLog(new LogWorld())
  assert.deepEqual([log.lastStableOffset(3), log.lastStableOffset(6)], [1, 6])
  assert.deepEqual(await abortedAt(log, 0), ['7:1-3', '8:2-4'])
})

for (const restart of ['no restart', 'a crash', 'a clean shutdown']) {
  test(`after a seal and ${restart}, a batch is no duplicate of a mirrored one`, async () => {
    const world = new LogWorld()
    let log = await sealedLog(world)
    if (restart === 'a crash') world.disk.kill()
    if (restart === 'a clean shutdown') await log.close()
    if (restart !== 'no restart') log = await world.open({ recoveryPoint: log.recoveryPoint })
    assert.deepEqual([missing(log), log.describeProducers()], [[], []])
    const append = (): string => log.appendAsLeader(buildTestBatch(firstBatch), promotionEpoch, now).kind
    assert.deepEqual([append(), append()], ['appended', 'duplicate'])
  })
}

test('a truncated seal restores the producer state, and lacks only the removed markers', async () => {
  const log = await sealedLog(new LogWorld())
  log.truncateTo(4)
  assert.ok(log.hasProducer(1))
  assert.deepEqual(missing(log), [8, resetProducerId])
})

test('a seal outlives retention and producer expiry, but does not cover a later switch', async () => {
  const world = new LogWorld()
  const log = await sealedLog(world)
  log.roll(now)
  log.advanceLogStartOffset(log.logEndOffset)
  log.expireProducers(now + 1e12)
  await log.close()
  const again = await world.open()
  assert.deepEqual([missing(again), missing(again, 2 * promotionEpoch)], [[], [resetProducerId]])
})

test('compaction keeps the reset marker', async () => {
  const world = compactedWorld({ deleteRetentionMs: 1 })
  const log = await sealedLog(world)
  for (let pass = 0; pass < 5; pass++) {
    log.appendAsLeader(buildTestBatch(), promotionEpoch, now)
    log.roll(now)
    world.clock.now += 1000
    await clean(world, log)
  }
  assert.deepEqual(
    (await recordsOf(log)).filter((it) => it.endsWith('ABORT')),
    ['5 ABORT'],
  )
})

test("a replica that starts after the reset marker keeps the local producers' state", async () => {
  const log = await new LogWorld().open()
  log.truncateFullyAndStartAt(50)
  log.appendAsFollower(buildTestBatch({ ...firstBatch, baseOffset: 50, leaderEpoch: promotionEpoch }), promotionEpoch)
  assert.deepEqual(missing(log), [])
})

test('a client cannot use the reserved producer id', async () => {
  const log = await new LogWorld().open()
  const outcome = log.appendAsLeader(buildTestBatch({ ...firstBatch, producerId: resetProducerId }), 0, now)
  assert.equal(outcome.kind === 'refused' && outcome.error, ErrorCode.INVALID_RECORD)
})
