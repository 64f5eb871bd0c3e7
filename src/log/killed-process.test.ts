// The files that a killed process leaves are not reported as corrupt.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../base/ports.ts'
import { buildTestBatch, LogWorld } from '../sim/log-world.ts'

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
