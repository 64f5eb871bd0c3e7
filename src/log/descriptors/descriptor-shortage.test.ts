// @tier integration
// @needs only-cpu
// @seconds 7
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isOutOfFiles, type Log } from '../../base/ports.ts'
import { LogWorld, buildTestBatch, FixedClock } from '../../sim/log-world.ts'
import { MemoryDisk } from '../../sim/memory-disk.ts'
import { append, cleanerOptions, recordsOf, start } from '../compaction/fixture.test.ts'
import { topicId } from '../directory/fixture.test.ts'
import { defaultLogConfig } from '../log-config.ts'
import { LogDirectory } from '../log-directory.ts'
import { OpenFiles } from '../open-files.ts'
import { TailBudget } from '../tail.ts'

const config = { ...defaultLogConfig, segmentBytes: 300, indexIntervalBytes: 100, cleanupCompact: true, cleanupDelete: false }

/** Repeats an operation after EMFILE or ENFILE, as its caller in a broker does. */
async function retried<T>(operation: () => T | Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await operation()
    } catch (error) {
      if (!isOutOfFiles(error)) throw error
    }
  }
}

/** Runs every operation of a log directory that opens a file, and returns what a client and an operator can observe. */
async function lifeOfPartition(disk: MemoryDisk): Promise<unknown> {
  const complaints: string[] = []
  const write: Log['write'] = (level, event) => {
    if (level !== 'debug' && level !== 'info' && event !== 'flush-waits-for-files') complaints.push(event)
  }
  const open = async (): Promise<LogDirectory> => {
    disk.kill()
    const shared = { files: new OpenFiles(disk, 4), tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, disk) }
    const options = { path: 'data', shared, producerIdExpirationMs: 2 ** 50, openConcurrency: 2 } as const
    const opened = LogDirectory.open({ clock: new FixedClock(), disk, log: { write } }, options)
    assert.deepEqual((await opened.openAll(() => config)).failed, [])
    return opened
  }
  disk.makeDirectory('data')
  let directory = await open()
  let log = await directory.create('t', 0, topicId, config)
  const produce = async (from: number, to: number, epoch: number): Promise<void> => {
    for (let i = from; i < to; i++) await retried(() => append(log, [`k${i % 7}=${i}`], { producerId: 7, baseSequence: i, epoch }))
  }
  await produce(0, 20, 1)
  await log.flush()
  await retried(() => directory.writeCheckpoints(() => 20))
  await retried(() => log.truncateTo(10))
  await produce(10, 24, 2)
  await retried(() => log.scrub({ pause: () => Promise.resolve(), isStopped: () => false }))
  await retried(() => log.roll(start))
  await retried(async () => {
    const outcome = await log.clean(cleanerOptions(), log.logEndOffset, start)
    if (outcome.kind === 'failed') throw outcome.error
  })
  await retried(() => directory.checkpointCleanedOffset(log))
  await retried(() => log.advanceLogStartOffset(18))
  await retried(() => directory.writeCheckpoints(() => 24))
  const emptied = await directory.create('u', 0, topicId, config)
  await retried(() => emptied.truncateFullyAndStartAt(5))
  await produce(24, 28, 2)
  const seen = []
  // The first restart follows a crash, the second a clean shutdown.
  for (const _restart of [1, 2]) {
    assert.equal(directory.failure, null)
    directory = await open()
    log = await directory.create('t', 0, topicId, config)
    const records = await retried(() => recordsOf(log))
    const producers = log.describeProducers().map(({ producerId, lastSequence }) => [producerId, lastSequence])
    const ends = [...directory.logs.values()].map((it) => `${it.name} ${it.topicId} ${it.logStartOffset}-${it.logEndOffset}`).sort()
    seen.push({ records, producers, ends, suspectedCorruption: log.suspectedCorruption, epoch: log.epochForOffset(20) })
    // A shutdown that cannot open its files leaves no clean shutdown file, and the next startup recovers.
    await directory.closeCleanly(() => null, 1).catch((error: unknown) => assert.ok(isOutOfFiles(error)))
  }
  return { seen, complaints }
}

for (const [code, failures] of [
  ['EMFILE', 1],
  ['ENFILE', 5],
] as const) {
  test(`${code} ${failures} times in a row, at each point where a file is opened, fails nothing and loses nothing`, async () => {
    const healthy = new MemoryDisk()
    let opens = 0
    healthy.descriptorFault = () => (++opens < 0 ? code : null)
    const expected = await lifeOfPartition(healthy)
    assert.ok(opens > 100)
    for (let first = 0; first < opens; first++) {
      const disk = new MemoryDisk()
      let at = -1
      disk.descriptorFault = () => (++at >= first && at < first + failures ? code : null)
      assert.deepEqual(await lifeOfPartition(disk), expected, `from open ${first}`)
    }
  })
}

test('a truncation that cannot get descriptors is refused before it changes anything, and does not block', async () => {
  const world = new LogWorld()
  const log = await world.open()
  for (let i = 0; i < 5; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
  world.disk.descriptorFault = () => 'EMFILE'
  assert.throws(() => log.truncateTo(2), { code: 'EMFILE' })
  assert.throws(() => log.truncateFullyAndStartAt(9), { code: 'EMFILE' })
  assert.deepEqual([log.logEndOffset, log.failure, world.disk.descriptorWaits], [5, null, 0])
})

test('flushing and reading many logs at once stays within the limit on open files', async () => {
  const disk = new MemoryDisk()
  const shared = { files: new OpenFiles(disk, 16), tail: new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, disk) }
  const logs = []
  for (let i = 0; i < 100; i++) logs.push(await new LogWorld({}, disk).open({ shared, directory: `data/t-${i}`, partition: i }))
  for (const log of logs) append(log, ['a=1'])
  let most = 0
  disk.descriptorFault = () => {
    most = Math.max(most, shared.files.size)
    return null
  }
  await Promise.all(logs.flatMap((log) => [log.flush(), recordsOf(log)]))
  assert.ok(most <= 16, `${most} files were open`)
})
