import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogWorld, buildTestBatch } from '../sim/log-world.ts'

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
