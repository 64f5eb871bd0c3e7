// @tier integration
// @needs only-cpu
// @seconds 4
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../base/time-slices.ts'
import { buildTestBatch } from '../sim/log-world.ts'
import { ManualClock } from '../sim/manual-clock.ts'
import { Slots } from '../base/concurrency/slots.ts'
import { config, topicId, World } from './directory/fixture.test.ts'
import { type JournalLimits, journalLimitsOf } from './journal/types.ts'
import type { PartitionLog } from './partition-log.ts'

/** New logs on a disk that runs eight fsyncs at a time. */
async function setUp(count: number, syncMs: number, limits: Partial<JournalLimits> = {}) {
  const clock = new ManualClock()
  const world = new World()
  const directory = world.open({ journal: { ...journalLimitsOf(4 << 20), ...limits } }, clock)
  directory.format({ clusterId: 'cluster', nodeId: 1, directoryId: topicId })
  await directory.openAll(() => config)
  const logs = await Promise.all(Array.from({ length: count }, (_, partition) => directory.create('t', partition, topicId, config)))
  const threads = new Slots(8)
  const disk = { syncMs, syncs: new Array<string>() }
  world.disk.slowSyncs = {
    block: (path) => assert.fail(`a blocking fsync of ${path}`),
    wait: (path) => {
      disk.syncs.push(path)
      return threads.run(() => sleep(clock, disk.syncMs))
    },
  }
  const append = (log: PartitionLog) => log.appendAsLeader(buildTestBatch(), 1, 0)
  const commitAll = async (): Promise<void> => {
    logs.forEach(append)
    for (const log of logs) void log.commit()
    await clock.advance(1000)
    assert.ok(logs.every((it) => it.flushedOffset === it.logEndOffset))
  }
  return { clock, directory, logs, disk, append, commitAll }
}

for (const [count, syncMs, flushMs, hasJournal] of [
  [2000, 3, 1000, true],
  [400, 20, 1000, true],
  [400, 50, 1000, false],
  [400, 20, 10_000, false],
] as const) {
  test(`flush.ms=${flushMs} holds for ${count} new logs and fsyncs of ${syncMs} ms, ${hasJournal ? 'with' : 'without'} a journal`, async () => {
    const { clock, logs, append } = await setUp(count, syncMs, hasJournal ? {} : { capacityBytes: 0 })
    let acknowledged = 0
    let late = 0
    for (let round = 0; round < 5; round++) {
      logs.forEach(append)
      const admitted = logs.filter((it) => it.commitWithin(flushMs))
      clock.after(flushMs + 2000, () => (late += admitted.filter((it) => it.flushedOffset <= round).length))
      acknowledged = admitted.length
      await clock.advance(1.5 * flushMs)
    }
    await clock.advance(2000)
    assert.equal(late, 0)
    // Only the slowest disk cannot keep up.
    assert.equal(acknowledged === count, syncMs < 50)
  })
}

test('flush.ms holds for logs that fit the journal one by one, but not together', async () => {
  const { clock, logs } = await setUp(400, 80, journalLimitsOf(1 << 18))
  for (const log of logs) void log.flush()
  await clock.advance(30_000)
  for (const records of [1, 100]) {
    for (const log of logs) log.appendAsLeader(buildTestBatch({ records }), 1, 0)
    assert.ok(logs.every((it) => it.commitWithin(20_000)))
    await clock.advance(22_000)
    assert.equal(logs.filter((it) => it.flushedOffset < it.logEndOffset).length, 0, `${records} records each`)
  }
})

test('the deadlines of a few logs start no journal, and no flush long before its time', async () => {
  const { clock, directory, logs, append } = await setUp(10, 1)
  for (let round = 0; round < 10; round++) {
    logs.forEach(append)
    assert.ok(logs.every((it) => it.commitWithin(5000)))
    await clock.advance(4500)
    assert.ok(logs.every((it) => it.flushedOffset === round))
    await clock.advance(1000)
  }
  assert.deepEqual(directory.journalCounts, { commits: 0, fallbacks: 100, groups: 0 })
})

test('a stalled disk gets no further deadlines', async () => {
  const { clock, logs, disk, append, commitAll } = await setUp(1, 1, { activationCommits: 0 })
  for (let round = 0; round < 2; round++) await commitAll()
  disk.syncMs = 60_000
  const admitted = []
  for (let round = 0; round < 3; round++) {
    logs.forEach(append)
    admitted.push(logs[0]?.commitWithin(1000))
    await clock.advance(1500)
  }
  assert.deepEqual(admitted, [true, true, false])
})

test('commits that exceed one group wait for the next, and flush no segment', async () => {
  const { disk, commitAll } = await setUp(100, 1, { groupBytesMax: 4096 })
  for (let round = 0; round < 2; round++) await commitAll()
  assert.ok(disk.syncs.splice(0).filter((it) => it === 'data').length < 50, 'new logs share the fsyncs of their parent')
  await commitAll()
  assert.ok(disk.syncs.length > 1 && disk.syncs.length < 10 && disk.syncs.every((it) => it.endsWith('journal')), disk.syncs.join())
})
