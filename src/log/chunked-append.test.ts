// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { LogWorld, buildTestBatch, readAll } from '../sim/log-world.ts'
import type { PartitionLog } from './partition-log.ts'

const chunkBytes = 300
const long = (): Buffer => buildTestBatch({ valueBytes: 2000 })

async function opened(): Promise<{ readonly world: LogWorld; readonly log: PartitionLog }> {
  const world = new LogWorld({ segmentBytes: 100_000 }).withoutTail()
  const log = await world.open()
  for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
  return { world, log }
}

/** Reopens the log after kill -9. Opening fails if recovery takes the leftover chunks for corruption. */
async function afterCrash(world: LogWorld): Promise<PartitionLog> {
  world.disk.kill()
  return world.open({ pageCacheSurvived: true })
}

describe('a chunked append', () => {
  test('writes the same bytes as a single write, on a leader and on a follower', async () => {
    const [plain, leader, follower] = await Promise.all([opened(), opened(), opened()])
    plain.log.appendAsLeader(long(), 1, 0)
    const expected = await readAll(plain.log)

    const records = long()
    while (!leader.log.writeChunkAsLeader(records, 1, 0, chunkBytes));
    leader.log.appendAsLeader(records, 1, 0)

    const copies = buildTestBatch({ valueBytes: 2000, baseOffset: 3, leaderEpoch: 1 })
    while (!follower.log.writeChunkAsFollower(copies, 1, chunkBytes));
    follower.log.appendAsFollower(copies, 1)

    for (const { world, log } of [leader, follower]) {
      assert.deepEqual(await readAll(log), expected)
      assert.equal(log.segmentCount, 1)
      assert.deepEqual(await readAll(await afterCrash(world)), expected)
    }
  })

  test('is invisible until it completes, even after a crash between any two chunks', async () => {
    for (let pieces = 1; pieces < 9; pieces++) {
      const { world, log } = await opened()
      const records = long()
      for (let i = 0; i < pieces; i++) log.writeChunkAsLeader(records, 1, 0, chunkBytes)
      assert.equal(log.logEndOffset, 3)
      assert.equal((await readAll(log)).length, 3 * buildTestBatch().length)
      assert.equal((await afterCrash(world)).logEndOffset, 3, `${pieces} chunks`)
    }
  })

  const meanwhile: readonly (readonly [string, (log: PartitionLog) => unknown])[] = [
    ['another append', (log) => log.appendAsLeader(buildTestBatch({ fill: 0x62 }), 1, 0)],
    ['a truncation', (log) => log.truncateTo(2)],
    ['a full truncation', (log) => log.truncateFullyAndStartAt(100)],
    ['a roll', (log) => log.roll(0)],
    ['the deletion of all records', (log) => log.advanceLogStartOffset(3)],
    ['an explicit abort', (log) => log.abortChunkedAppend()],
  ]
  for (const [name, change] of meanwhile) {
    test(`starts over after ${name}`, async () => {
      const { world, log } = await opened()
      const records = long()
      for (let i = 0; i < 4; i++) log.writeChunkAsLeader(records, 1, 0, chunkBytes)
      change(log)
      const before = await readAll(log)
      while (!log.writeChunkAsLeader(records, 2, 0, chunkBytes));
      const outcome = log.appendAsLeader(records, 2, 0)
      assert.equal(outcome.kind, 'appended')
      assert.deepEqual(await readAll(log), Buffer.concat([before, records]))
      const found = await afterCrash(world)
      assert.deepEqual((await readAll(found)).subarray(-records.length), records)
    })
  }

  test('leaves no chunks behind after a clean shutdown', async () => {
    const { world, log } = await opened()
    const records = long()
    for (let i = 0; i < 4; i++) log.writeChunkAsLeader(records, 1, 0, chunkBytes)
    await log.close()
    world.disk.kill()
    const again = await world.open({ cleanShutdown: true, recoveryPoint: 3 })
    assert.equal(again.logEndOffset, 3)
    assert.deepEqual(world.warnings, [])
  })

  test('is rejected by the final append, and leaves the log unchanged', async () => {
    const { log } = await opened()
    const records = buildTestBatch({ valueBytes: 2000, producerId: 5, baseSequence: 7 })
    log.appendAsLeader(buildTestBatch({ producerId: 5 }), 1, 0)
    assert.equal(log.writeChunkAsLeader(records, 1, 0, chunkBytes), true)
    assert.equal(log.appendAsLeader(records, 1, 0).kind, 'refused')
    assert.equal(log.logEndOffset, 4)
  })

  test('with a CRC mismatch is rejected by a follower, and leaves no chunks behind', async () => {
    for (const at of [100, 1_900]) {
      const { world, log } = await opened()
      const before = await readAll(log)
      const records = buildTestBatch({ valueBytes: 2000, baseOffset: 3, leaderEpoch: 1 })
      records[at] = (records[at] ?? 0) ^ 1
      while (!log.writeChunkAsFollower(records, 1, chunkBytes));
      assert.equal(log.appendAsFollower(records, 1).kind, 'refused')
      log.abortChunkedAppend()
      assert.deepEqual(await readAll(log), before)
      assert.deepEqual(await readAll(await afterCrash(world)), before)
    }
  })

  test('leaves no chunks behind on a full disk, and can be retried', async () => {
    const { world, log } = await opened()
    const records = long()
    log.writeChunkAsLeader(records, 1, 0, chunkBytes)
    world.disk.fault = (action) => (action === 'write' ? 'ENOSPC' : null)
    assert.throws(() => log.writeChunkAsLeader(records, 1, 0, chunkBytes), { code: 'ENOSPC' })
    world.disk.fault = () => null
    while (!log.writeChunkAsLeader(records, 1, 0, chunkBytes));
    log.appendAsLeader(records, 1, 0)
    assert.equal((await afterCrash(world)).logEndOffset, 4)
  })

  test('is discarded by the next append if a full disk prevented the abort', async () => {
    const { world, log } = await opened()
    const [records, other] = [long(), buildTestBatch()]
    for (let i = 0; i < 4; i++) log.writeChunkAsLeader(records, 1, 0, chunkBytes)
    world.disk.fault = (action) => (action === 'write' ? 'ENOSPC' : null)
    assert.throws(() => log.abortChunkedAppend(), { code: 'ENOSPC' })
    assert.throws(() => log.appendAsLeader(other, 1, 0), { code: 'ENOSPC' })
    world.disk.fault = () => null
    const before = await readAll(log)
    log.appendAsLeader(other, 1, 0)
    assert.deepEqual(await readAll(await afterCrash(world)), Buffer.concat([before, other]))
  })
})
