import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryDisk } from '../sim/memory-disk.ts'
import { asRead, LogWorld, buildTestBatch, readAll, FixedClock } from '../sim/log-world.ts'
import { OpenFiles } from './open-files.ts'
import { TailBudget } from './tail.ts'
import { yieldToEventLoop } from '../base/time-slices.ts'

test('OpenFiles respects its limit, but keeps a pinned file open until it is unpinned', async () => {
  const disk = new MemoryDisk()
  const files = new OpenFiles(disk, 2)
  for (const path of ['a', 'b', 'c']) files.use(path, true).write(0, [Buffer.from(path)])
  assert.equal(files.size, 2)
  const into = Buffer.alloc(1)
  const pinned = files.pinned('a', async (file) => {
    files.use('b')
    files.use('c')
    files.forget('a')
    await Promise.resolve()
    return file.read(0, into)
  })
  assert.equal(await pinned, 1)
  assert.equal(into.toString(), 'a')
  assert.ok(files.size <= 2)
})

test('OpenFiles keeps a frequently used file open', () => {
  const disk = new MemoryDisk()
  const files = new OpenFiles(disk, 3)
  const first = files.use('often', true)
  for (let i = 0; i < 20; i += 1) {
    files.use(`once-${i}`, true)
    assert.equal(files.use('often'), first)
  }
  assert.equal(files.size, 3)
})

async function yieldTimes(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await yieldToEventLoop(new FixedClock())
}

test('OpenFiles closes cached files on EMFILE, and fails only when it has none left', () => {
  const disk = new MemoryDisk()
  disk.openFilesMax = 10
  const files = new OpenFiles(disk, 100)
  for (let i = 0; i < 30; i += 1) files.use(`file-${i}`, true)
  assert.ok(files.size > 0 && files.size <= 10)
  files.closeAll()
  disk.openFilesMax = 0
  assert.throws(() => files.use('a'), /EMFILE/)
})

test('a log can be truncated and flushed while cached files hold all descriptors', async () => {
  const disk = new MemoryDisk()
  const world = new LogWorld({}, disk)
  const files = new OpenFiles(disk, 100)
  const tail = new TailBudget({ tailBytesMax: 0, tailBytesPerLogMax: 0 }, disk)
  const log = await world.open({ shared: { files, tail } })
  for (let i = 0; i < 30; i++) log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: i }), 1, 0)
  const holdAll = (): void => {
    disk.openFilesMax = Infinity
    for (let i = 0; i < 20; i++) files.use(`held-${i}`, true)
    disk.openFilesMax = disk.openFiles
  }
  holdAll()
  log.truncateTo(12)
  assert.deepEqual([log.logEndOffset, log.failure], [12, null])
  holdAll()
  log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: 12 }), 2, 0)
  const flushed = log.flush().catch(() => undefined)
  await Promise.race([flushed, yieldTimes(100)])
  log.abandon()
  assert.deepEqual([log.flushedOffset, disk.descriptorWaits], [13, 0])
})

test('startup completes or removes the files of an interrupted compaction or deletion', async () => {
  const world = new LogWorld()
  const log = await world.open()
  for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
  await log.close()
  const [first, second] = world.disk.list('logs/t-0').filter((name) => name.endsWith('.log'))
  assert.ok(first !== undefined && second !== undefined)
  const kept = world.disk.readSmall(`logs/t-0/${first}`)
  const put = (name: string, content: Buffer): void => world.disk.open(`logs/t-0/${name}`, { create: true }).write(0, [content])
  // The first segment has a finished compaction that kept its second half, the second an unfinished one. A deletion is half done.
  const half = kept.subarray(kept.length / 2)
  put(`${first}.swap`, half)
  put(`${second}.cleaned`, Buffer.from('unfinished'))
  put('00000000000000009999.index.deleted', Buffer.alloc(8))
  put('00000000000000009999.index', Buffer.alloc(8))
  const before = await readAll(await world.open({ cleanShutdown: true, config: { ...world.config, cleanupCompact: true } }))
  const names = world.disk.list('logs/t-0')
  assert.ok(!names.some((name) => /swap|cleaned|deleted|9999/.test(name)))
  assert.deepEqual(before.subarray(0, half.length), half)
})

test('a timestamp lookup finds the first record at or after the timestamp, even if timestamps are out of order', async () => {
  const log = await new LogWorld({ indexIntervalBytes: 200 }).open()
  const times: number[] = []
  for (let i = 0; i < 200; i++) {
    const timestamp = 1_000_000 + ((i * 37) % 100) + i * 5
    log.appendAsLeader(buildTestBatch({ timestamp, records: 2 }), 3, 0)
    times.push(timestamp, timestamp + 1)
  }
  for (let wanted = 1_000_000; wanted < 1_001_120; wanted += 13) {
    const offset = times.findIndex((time) => time >= wanted)
    const expected = offset < 0 ? null : { offset, timestamp: times[offset], leaderEpoch: 3 }
    assert.deepEqual(await log.offsetForTimestamp(wanted), expected)
  }
  const greatest = Math.max(...times)
  assert.deepEqual(await log.offsetOfMaxTimestamp(), { offset: times.indexOf(greatest), timestamp: greatest, leaderEpoch: 3 })
  log.advanceLogStartOffset(120)
  assert.equal((await log.offsetForTimestamp(0))?.offset, 120)
})

test('an index lookup finds the same batch as a full scan for every offset', async () => {
  const world = new LogWorld({ indexIntervalBytes: 200 }).withoutTail()
  const log = await world.open()
  const bases: number[] = []
  for (let i = 0; i < 150; i++) {
    const base = log.logEndOffset + (i % 9 === 0 ? 4 : 0)
    log.appendAsFollower(buildTestBatch({ baseOffset: base, leaderEpoch: 1, records: 1 + (i % 5), valueBytes: i % 50 }), 1)
    for (let offset = bases.length; offset < log.logEndOffset; offset++) bases.push(base)
  }
  for (let offset = 0; offset < log.logEndOffset; offset++) {
    assert.equal(asRead(await log.read(offset, 1, log.logEndOffset, true)).startOffset, bases[offset], `offset ${offset}`)
  }
})
