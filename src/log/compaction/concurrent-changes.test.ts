// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { buildTestBatch } from '../../sim/log-world.ts'
import type { PartitionLog } from '../partition-log.ts'
import { append, clean, compactedWorld, endTransaction, recordsOf, start, tryToClean } from './fixture.test.ts'

test('a read in progress is retried when the cleaner replaces its segment', async () => {
  const world = compactedWorld()
  const log = await world.open()
  for (let i = 0; i < 40; i++) append(log, ['a=1', `k${i}=1`])
  log.roll(start)
  append(log, ['z=1'])
  const cleaning = clean(world, log)
  let reads = 0
  let ended = false
  void cleaning.then(() => (ended = true))
  while (!ended) {
    const offset = (reads * 7) % 80
    const outcome = await log.read(offset, 200, log.logEndOffset, true)
    assert.ok(outcome.kind === 'read' && outcome.sizeBytes > 0)
    const [first] = batchHeaders(Buffer.concat(outcome.records))
    assert.ok(first !== undefined && first.header.lastOffset >= offset)
    reads += 1
  }
  assert.ok(reads > 5)
})

for (const [what, disturb] of [
  ['a truncation', (log: PartitionLog) => log.truncateTo(30)],
  ['a full truncation', (log: PartitionLog) => log.truncateFullyAndStartAt(500)],
  ['a close', (log: PartitionLog) => log.abandon()],
] as const) {
  test(`${what} at any point aborts a cleaning pass, which leaves no files behind`, async () => {
    for (let after = 0, ended = false; !ended; after++) {
      const world = compactedWorld({ segmentBytes: 400 })
      const log = await world.open()
      for (let i = 0; i < 4; i++) append(log, ['a=1', `k${i}=1`, `j${i % 3}=1`, 'b=1', ...Array.from({ length: 8 }, (_, n) => `n${n}=1`)])
      log.roll(start)
      append(log, ['z=1'])
      const cleaning = tryToClean(world, log, { ioBufferBytes: 4096 })
      void cleaning.then(() => (ended = true))
      for (let i = 0; i < after; i++) await Promise.resolve()
      if (!ended) disturb(log)
      const wasOver: boolean = ended
      const outcome = await cleaning
      ended = wasOver
      assert.ok(outcome.kind === 'aborted' || outcome.kind === 'cleaned', outcome.kind)
      if (what === 'a close') continue
      assert.deepEqual(
        world.disk.list('logs/t-0').filter((it) => /cleaned|swap/.test(it)),
        [],
      )
      assert.ok((log.cleanedOffset ?? 0) <= log.logEndOffset)
      log.appendAsLeader(buildTestBatch(), 1, start)
      const described = { ...log.describe(), flushed: 0 }
      world.disk.kill()
      assert.deepEqual({ ...(await world.open({ logStartOffset: log.logStartOffset })).describe(), flushed: 0 }, described)
    }
  })
}

for (const [layout, segmentBytes] of [
  ['one group', 1 << 20],
  ['a group per segment', 400],
] as const)
  test(`a pass survives the deletion of segments at any point (${layout})`, async () => {
    for (let after = 0, ended = false; !ended; after += 1) {
      const world = compactedWorld({ segmentBytes })
      const log = await world.open()
      // Each segment aborts the transaction that the previous one began.
      for (let i = 0; i < 4; i++) {
        endTransaction(log, 'ABORT', i)
        append(log, [`a=${i}`, `k${i}=1`])
        if (i < 3) append(log, [`k${i}=aborted`], { producerId: i + 1, transactional: true })
        log.roll(start)
      }
      const cleaning = clean(world, log, { ioBufferBytes: 100 })
      void cleaning.finally(() => (ended = true))
      for (let i = 0; i < after; i++) await Promise.resolve()
      const wasOver: boolean = ended
      log.advanceLogStartOffset(8)
      assert.equal((await cleaning).cleanedOffset, 15)
      ended = wasOver
      const expected = ['8 ABORT', '10 k2=1', '12 ABORT', '13 a=3', '14 k3=1']
      assert.deepEqual(await recordsOf(log), expected)
      assert.doesNotMatch(world.disk.list('logs/t-0').join(), /cleaned|swap/)
      world.disk.kill()
      assert.deepEqual(await recordsOf(await world.open({ logStartOffset: 8 })), expected)
    }
  })

test('frequent passes do not keep old records from expiring', async () => {
  const world = compactedWorld({ cleanupDelete: true, retentionMs: 3_000 })
  const log = await world.open()
  for (let i = 0; i < 10; i++) {
    const timestamp = start + i * 1_000
    append(log, [`k${i}=1`], { timestamp })
    log.roll(timestamp)
    await clean(world, log)
    log.deleteOldSegments(log.logEndOffset, timestamp)
  }
  assert.equal((await recordsOf(log))[0], '4 k4=1')
})

test('a segment that compaction has emptied does not delay retention after a restart', async () => {
  const world = compactedWorld({ cleanupDelete: true, retentionMs: 3_000 })
  const log = await world.open()
  for (const timestamp of [start, start + 5_000]) {
    append(log, ['a=1'], { timestamp })
    log.roll(timestamp)
  }
  await clean(world, log)
  log.confirmArrivals(world.clock.now)
  await log.close()
  world.clock.now = start + 9_000
  assert.equal((await world.open()).deleteOldSegments(2, world.clock.now), 2)
})
