import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogWorld, buildTestBatch } from '../sim/log-world.ts'
import { writeSmall } from './small-file.ts'
import { abortedAt, appendData, appendMarker, now } from './transactions/fixture.test.ts'

test('a snapshot of batches lost in a power failure is not loaded after the log has grown past its offset', async () => {
  const world = new LogWorld()
  const log = await world.open()
  log.appendAsLeader(buildTestBatch({ records: 5, producerId: 7, baseSequence: 0 }), 1, 0)
  log.roll(0)
  world.disk.kill()
  for (const name of world.disk.list('logs/t-0')) if (name.endsWith('.log')) world.disk.remove(`logs/t-0/${name}`)
  const empty = await world.open()
  assert.equal(empty.logEndOffset, 0)
  empty.appendAsLeader(buildTestBatch({ records: 9, producerId: 8, baseSequence: 0 }), 2, 0)
  empty.roll(0)
  await empty.flush()
  world.recoveryPoint = empty.recoveryPoint
  world.disk.kill()
  world.disk.remove('logs/t-0/00000000000000000009.snapshot')
  const again = await world.open()
  assert.deepEqual(
    again.describeProducers().map((it) => it.producerId),
    [8],
  )
})

test('startup reports corruption that prevents it from rebuilding the producer state', async () => {
  for (const isDamaged of [false, true]) {
    const world = new LogWorld()
    const log = await world.open()
    for (let baseSequence = 0; baseSequence < 12; baseSequence += 1)
      log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence }), 1, 0)
    await log.close()
    world.disk.remove('logs/t-0/00000000000000000012.snapshot')
    const batchBytes = buildTestBatch().length
    const file = world.disk.open('logs/t-0/00000000000000000000.log', { create: false })
    if (isDamaged) file.write(batchBytes, [Buffer.alloc(batchBytes)])
    file.close()
    const again = await world.open({ cleanShutdown: true, recoveryPoint: 12 })
    assert.deepEqual([again.logEndOffset, again.suspectedCorruption?.position], [12, isDamaged ? batchBytes : undefined])
  }
})

/** The snapshot at offset 1 has an open transaction, whose marker is in the segment at that offset. */
async function withMarkerAfterSnapshot() {
  const world = new LogWorld()
  const log = await world.open()
  appendData(log, 7)
  log.roll(now)
  appendMarker(log, 'COMMIT', 7)
  await log.flush()
  return { world, log }
}

test('a snapshot that has outlived its segment does not reopen a transaction', async () => {
  const { world, log } = await withMarkerAfterSnapshot()
  log.roll(now)
  appendData(log, -1)
  const path = 'logs/t-0/00000000000000000001.snapshot'
  const stale = world.disk.readSmall(path)
  log.advanceLogStartOffset(2)
  assert.equal(log.segmentCount, 1)
  // A power failure undoes the last deletion, and tears the next snapshot, which is never fsynced.
  world.disk.kill()
  const file = world.disk.open(path, { create: true })
  file.write(0, [stale])
  file.close()
  writeSmall(world.disk, 'logs/t-0/00000000000000000002.snapshot', '')
  const again = await world.open()
  assert.equal(again.lastStableOffset(again.logEndOffset), 3)
  appendData(again, 7)
  appendMarker(again, 'ABORT', 7)
  assert.deepEqual(await abortedAt(again, 2), ['7:3-4'])
})

test('a log that is emptied because it ends below its start offset keeps no snapshot of its old batches', async () => {
  const { world } = await withMarkerAfterSnapshot()
  world.disk.kill()
  const emptied = await world.open({ logStartOffset: 5 })
  const snapshots = world.disk.list('logs/t-0').filter((it) => it.endsWith('.snapshot'))
  appendData(emptied, -1)
  world.disk.kill()
  const again = await world.open({ logStartOffset: 5 })
  assert.equal(again.lastStableOffset(again.logEndOffset), 6)
  assert.deepEqual(snapshots, [])
})
