// The files that a killed process leaves are not reported as corrupt.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import { buildTestBatch, LogWorld } from '../sim/log-world.ts'
import type { PartitionLog } from './partition-log.ts'

test('a kill at any step of the creation of a log', async () => {
  for (let changes = 1; changes <= 8; changes += 1) {
    const world = new LogWorld()
    world.disk.crashAfter(world.disk.changes + changes)
    await world.open().catch((error: unknown) => assert.ok(error instanceof DiskError))
    world.disk.kill()
    world.disk.crashAfter(Infinity)
    await world.open()
    assert.deepEqual(world.warnings, [], `after ${changes} changes`)
  }
})

test('a kill after the leader epochs have a new log start offset, and before its checkpoint has', async () => {
  const world = new LogWorld({ segmentBytes: 1024 })
  const log = await world.open()
  for (let count = 0; count < 20; count += 1) log.appendAsLeader(buildTestBatch({ valueBytes: 200 }), 3, 0)
  await log.flush()
  world.recoveryPoint = log.recoveryPoint
  world.disk.replaceSmallSync('logs/t-0/leader-epoch-checkpoint', '0\n1\n3 1\n')
  world.disk.kill()
  assert.deepEqual((await world.open()).describe()['epochs'], [{ epoch: 3, startOffset: 0 }])
  assert.deepEqual(world.warnings, [])
})

test('a kill after the checkpoint has the start offset of an emptied log, and before its copy has', async () => {
  const world = new LogWorld()
  ;(await world.open()).truncateFullyAndStartAt(50)
  world.disk.kill()
  assert.equal((await world.open({ logStartOffset: 50, copiedLogStart: 0 })).logStartOffset, 50)
  assert.deepEqual(world.warnings, [])
})

/** One step of a follower or mirror whose source has offset gaps. */
function follow(prng: Prng, log: PartitionLog): void {
  const append = (): void => {
    const baseOffset = log.logEndOffset + prng.pick([0, 0, 1, 7])
    const batches = [baseOffset, baseOffset + 2].map((it) => buildTestBatch({ baseOffset: it, leaderEpoch: 1, records: 2 }))
    log.appendAsFollower(Buffer.concat(batches), 1)
  }
  const truncate = () => log.truncateTo(prng.between(log.logStartOffset, log.logEndOffset))
  const startLater = () => log.truncateFullyAndStartAt(log.logEndOffset + 5)
  const deleteOld = () => log.deleteOldSegments(log.logEndOffset, 0, { retentionBytes: 500, retentionMs: -1 })
  prng.pick([append, append, append, append, append, () => log.roll(0), truncate, truncate, deleteOld, startLater])()
}

test('a kill at any step of a follower with offset gaps leaves no gap between its segments', async () => {
  for (let seed = 0; seed < 200; seed += 1) {
    const prng = new Prng(seed)
    const world = new LogWorld({ segmentBytes: 400 })
    const log = await world.open()
    world.disk.crashAfter(world.disk.changes + 1 + prng.below(200))
    assert.throws(() => {
      for (;;) follow(prng, log)
    }, DiskError)
    world.disk.kill()
    world.disk.crashAfter(Infinity)
    await world.open({ pageCacheSurvived: true, onCorruption: 'refuse' }).catch((error: unknown) => {
      // A last batch after the only gap looks like a misdirected write (recovery/batch-order.ts).
      assert.match(String(error), /found offset \d+, expected/, `seed ${seed}`)
    })
    assert.ok(!world.warnings.includes('segment-dropped'), `seed ${seed}`)
  }
})
