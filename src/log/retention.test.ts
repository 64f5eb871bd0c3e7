import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogWorld, buildTestBatch } from '../sim/log-world.ts'

/** A log of three full segments, the first of which Apache Kafka's cleaner has emptied. */
async function emptiedByKafka() {
  const world = new LogWorld({ segmentBytes: 1_000_000, retentionMs: 1000 })
  const log = await world.open()
  for (let i = 0; i < 3; i++) {
    log.appendAsLeader(buildTestBatch({ timestamp: 1_000_000 }), 1, 0)
    log.roll(0)
  }
  await log.close()
  for (const suffix of ['log', 'index', 'timeindex']) {
    const file = world.disk.open(`logs/t-0/${'0'.repeat(20)}.${suffix}`, { create: false })
    file.truncate(0)
    file.close()
  }
  return world.open({ recoveryPoint: 3, cleanShutdown: true })
}

test('an empty segment is deleted together with the next segment, and not before', async () => {
  const log = await emptiedByKafka()
  assert.equal(log.segmentCount, 4)
  assert.equal(log.deleteOldSegments(3, 1_000_500), 0)
  assert.equal(log.logStartOffset, 0)
  assert.equal(log.deleteOldSegments(3, 1_002_000), 3)
  assert.equal(log.logStartOffset, 3)
})
