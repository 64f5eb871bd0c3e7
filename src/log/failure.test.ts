import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DiskError } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import { MemoryDisk } from '../sim/memory-disk.ts'
import { LogWorld, buildTestBatch, readAll } from '../sim/log-world.ts'

describe('disk failures', () => {
  test('ENOSPC during an append leaves the log unchanged, and appends resume once space is free', async () => {
    const world = new LogWorld({ segmentBytes: 1 << 20 })
    const log = await world.open()
    for (let i = 0; i < 20; i++) log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: i }), 1, 0)
    const before = { content: await readAll(log), described: log.describe(), producers: log.describeProducers() }
    world.disk.spaceBytes = (world.disk.space().total === Infinity ? before.content.length : 0) + 150
    assert.throws(
      () => log.appendAsLeader(buildTestBatch({ valueBytes: 5000, producerId: 7, baseSequence: 20 }), 2, 0),
      (error) => error instanceof DiskError && error.code === 'ENOSPC',
    )
    assert.deepEqual(log.describe(), before.described)
    assert.deepEqual(log.describeProducers(), before.producers)
    assert.equal(log.failure, null)
    assert.deepEqual(await readAll(log), before.content)
    world.disk.spaceBytes = Infinity
    assert.equal(log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: 20 }), 2, 0).kind, 'appended')
    world.disk.kill()
    assert.equal((await world.open()).logEndOffset, 21)
  })

  test('a failed lookup of the directory fails the opening, and keeps the records', async () => {
    const world = new LogWorld()
    ;(await world.open()).appendAsLeader(buildTestBatch(), 1, 0)
    world.disk.kill()
    world.disk.callFault = (call) => (call === 'exists' ? 'EIO' : null)
    await assert.rejects(world.open(), { code: 'EIO' })
    world.disk.callFault = () => null
    assert.equal((await world.open()).logEndOffset, 1)
  })

  test('a log that is taken for a new one does not write to a segment with bytes', async (t) => {
    const world = new LogWorld()
    const log = await world.open()
    log.appendAsLeader(buildTestBatch({ records: 3 }), 1, 0)
    const content = await readAll(log)
    world.disk.kill()
    const exists = t.mock.method(world.disk, 'exists', () => false)
    await assert.rejects(async () => (await world.open()).appendAsLeader(buildTestBatch(), 1, 0), { code: 'EEXIST' })
    exists.mock.restore()
    world.disk.kill()
    assert.deepEqual(await readAll(await world.open()), content)
  })

  test('a producer snapshot stays if its read fails for a reason other than its content', async () => {
    const world = new LogWorld()
    const log = await world.open()
    log.appendAsLeader(buildTestBatch({ producerId: 7 }), 1, 0)
    log.roll(world.clock.wall())
    await log.flush()
    world.recoveryPoint = log.recoveryPoint
    world.disk.kill()
    const snapshots = () => world.disk.list(log.directory).filter((it) => it.endsWith('.snapshot'))
    world.disk.readFault = (path) => (path.endsWith('.snapshot') ? 'ENOMEM' : null)
    await assert.rejects(world.open(), { code: 'ENOMEM' })
    assert.equal(snapshots().length, 1)
  })

  test('a write that cannot be rolled back fails the log, and is reported once', async () => {
    const disk = new MemoryDisk()
    const world = new LogWorld({}, disk)
    const failures: string[] = []
    const log = await world.open({ onFailure: (error) => failures.push(error.code) })
    log.appendAsLeader(buildTestBatch(), 1, 0)
    disk.fault = (action, path) => (path.endsWith('.log') && (action === 'write' || action === 'truncate') ? 'EIO' : null)
    assert.throws(() => log.appendAsLeader(buildTestBatch(), 1, 0), { code: 'EIO' })
    disk.fault = () => null
    assert.throws(() => log.appendAsLeader(buildTestBatch(), 1, 0), { code: 'EIO' })
    assert.deepEqual(failures, ['EIO'])
    assert.equal(log.logEndOffset, 1)
  })

  test('a failed fsync after recovery has deleted segments is reported', async () => {
    const world = new LogWorld()
    const log = await world.open()
    for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 3000 }), 1, 0)
    const segment = (baseOffset: number): string => `${log.directory}/${String(baseOffset).padStart(20, '0')}.log`
    world.disk.kill()
    world.disk.remove(segment(1))
    world.disk.fault = (action, path) => (action === 'sync' && path === log.directory && !world.disk.exists(segment(2)) ? 'ENOSPC' : null)
    const failures: string[] = []
    await assert.rejects(world.open({ onFailure: (error) => failures.push(error.code) }), { code: 'ENOSPC' })
    assert.deepEqual(failures, ['ENOSPC'])
  })

  test('a failed fsync is never retried, and does not advance the flushed offset', async () => {
    const disk = new MemoryDisk()
    const world = new LogWorld({}, disk)
    const log = await world.open()
    log.appendAsLeader(buildTestBatch(), 1, 0)
    disk.fault = (action) => (action === 'sync' ? 'EIO' : null)
    await assert.rejects(log.flush(), { code: 'EIO' })
    disk.fault = () => null
    await assert.rejects(log.flush(), { code: 'EIO' })
    assert.throws(() => log.appendAsLeader(buildTestBatch(), 1, 0), { code: 'EIO' })
    assert.equal(log.flushedOffset, 0)
  })

  test('a flush waits out EMFILE, and then syncs every file', async () => {
    for (let failing = 0, wasReached = true; wasReached; failing++) {
      const disk = new MemoryDisk()
      const world = new LogWorld({ segmentBytes: 300 }, disk)
      const log = await world.open()
      for (let i = 0; i < 5; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
      wasReached = false
      let syncs = 0
      disk.fault = (action) => {
        if (action !== 'sync' || syncs++ !== failing) return null
        wasReached = true
        return 'EMFILE'
      }
      await log.flush()
      assert.deepEqual([log.failure, log.flushedOffset], [null, 5])
      disk.fault = () => null
      disk.crash(new Prng(failing))
      assert.equal((await world.open()).logEndOffset, 5, `sync ${failing}`)
    }
  })

  test('an I/O error during a truncation fails the log, and the next startup recovers it', async () => {
    const disk = new MemoryDisk()
    const world = new LogWorld({}, disk)
    const log = await world.open()
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    disk.fault = (action) => (action === 'truncate' ? 'EIO' : null)
    assert.throws(() => log.truncateTo(30), { code: 'EIO' })
    disk.fault = () => null
    assert.throws(() => log.appendAsLeader(buildTestBatch(), 2, 0), { code: 'EIO' })
    disk.kill()
    const again = await world.open()
    assert.ok(again.logEndOffset >= 30 && again.logEndOffset <= 100)
  })

  test('ENOSPC during a roll rejects the append and keeps the active segment', async () => {
    const disk = new MemoryDisk()
    const world = new LogWorld({ segmentBytes: 400 }, disk)
    const log = await world.open()
    log.appendAsLeader(buildTestBatch({ valueBytes: 250 }), 1, 0)
    disk.fault = (action, path) => (action === 'create' && path.endsWith('.log') ? 'ENOSPC' : null)
    assert.throws(() => log.appendAsLeader(buildTestBatch({ valueBytes: 250 }), 1, 0), { code: 'ENOSPC' })
    assert.equal(log.segmentCount, 1)
    disk.fault = () => null
    assert.equal(log.appendAsLeader(buildTestBatch({ valueBytes: 250 }), 1, 0).kind, 'appended')
    assert.equal(log.segmentCount, 2)
  })
})

describe('invalid bytes on disk', () => {
  test('are truncated above the recovery point; below it the log fails to open', async () => {
    const world = new LogWorld({ segmentBytes: 1 << 20 })
    const log = await world.open()
    for (let i = 0; i < 10; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
    const batchBytes = log.sizeBytes / 10
    await log.flush()
    world.disk.kill()
    world.disk.open('logs/t-0/00000000000000000000.log', { create: false }).write(5 * batchBytes + 70, [Buffer.from('bad')])
    world.recoveryPoint = 3
    assert.equal((await world.open({ onCorruption: 'refuse' })).logEndOffset, 5)
    world.recoveryPoint = 8
    await assert.rejects(world.open({ onCorruption: 'refuse' }), { name: 'CorruptLogError', validUntil: 5 })
  })

  test('in an index cause a rebuild, even after a clean shutdown', async () => {
    const world = new LogWorld()
    const log = await world.open()
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    const content = await readAll(log)
    await log.close()
    for (const name of world.disk.list('logs/t-0')) {
      if (!name.endsWith('index')) continue
      const file = world.disk.open(`logs/t-0/${name}`, { create: false })
      file.write(file.size() - (file.size() % 12), [Buffer.alloc(24, 0x7f)])
    }
    const again = await world.withoutTail().open({ cleanShutdown: true })
    assert.deepEqual(await readAll(again), content)
  })
})
