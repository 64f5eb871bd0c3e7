// @needs own-process
import assert from 'node:assert/strict'
import { describe, mock, test } from 'node:test'
import { BackgroundBudget } from '../base/concurrency/background-budget.ts'
import { DiskError } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import { buildTestBatch } from '../sim/log-world.ts'
import { config, topicId, World } from './directory/fixture.test.ts'

const identity = { clusterId: 'Cluster:1 = x', nodeId: 2, directoryId: 'DirectoryIdDirectoryIA' }

describe('a log directory', () => {
  test('is locked for one process and belongs to one node of one cluster', () => {
    const world = new World()
    const directory = world.open()
    assert.throws(() => world.open(), { code: 'EAGAIN' })
    assert.equal(directory.identity, null)
    directory.format(identity)
    directory.abandon()
    const again = world.open()
    assert.deepEqual(again.identity, identity)
    assert.throws(() => again.format({ ...identity, nodeId: 3 }), /belongs to node 2/)
  })

  test('does not reuse an unopened log for a recreated topic of the same name', async () => {
    const world = new World()
    const directory = await world.opened()
    const old = await directory.create('a', 0, 'dG9waWMtaWQtb25lLS0tLQ', config)
    old.appendAsLeader(buildTestBatch({}), 1, 0)
    await old.close()
    directory.abandon()
    const again = world.open()
    const recreated = await again.create('a', 0, 'dG9waWMtaWQtdHdvLS0tLQ', config)
    assert.deepEqual([recreated.topicId, recreated.logEndOffset], ['dG9waWMtaWQtdHdvLS0tLQ', 0])
  })

  test('writes a checkpoint file only when its content changes', async () => {
    const world = new World()
    const directory = await world.opened()
    const log = await directory.create('t', 0, topicId, config)
    const replace = mock.method(world.disk, 'replaceSmall')
    const writesWith = async (highWatermark: number): Promise<number> => {
      const before = replace.mock.callCount()
      await directory.writeCheckpoints(() => highWatermark)
      return replace.mock.callCount() - before
    }
    assert.equal(await writesWith(0), 3)
    assert.equal(await writesWith(0), 0)
    log.appendAsLeader(buildTestBatch({}), 4, 0)
    assert.equal(await writesWith(1), 1)
    assert.equal(await writesWith(1), 0)
    directory.abandon()
    assert.equal((await world.opened()).checkpointedHighWatermark('t', 0), 1)
  })

  test('writes no checkpoint after it has released its lock during a pause', async (t) => {
    t.mock.method(BackgroundBudget.prototype, 'mustWait', () => true)
    const pauses = t.mock.method(BackgroundBudget.prototype, 'nextSlice', () => Promise.resolve())
    for (const pause of [0, 1, 2, 3]) {
      const world = new World()
      const directory = await world.opened()
      await directory.create('t', 0, topicId, config)
      const replace = t.mock.method(world.disk, 'replaceSmall')
      const abandon = () => {
        directory.abandon()
        return Promise.resolve(replace.mock.resetCalls())
      }
      pauses.mock.mockImplementationOnce(abandon, pauses.mock.callCount() + pause)
      await directory.closeCleanly(() => 0, 1)
      assert.equal(replace.mock.callCount(), 0, `pause ${pause}`)
      assert.equal((await world.opened()).cleanShutdown, false)
    }
  })

  test('finds its partitions, checkpoints and topic ids again after a clean shutdown', async () => {
    const world = new World()
    const directory = await world.opened()
    assert.equal(directory.cleanShutdown, false)
    const log = await directory.create('a.b-1', 3, topicId, config)
    for (let i = 0; i < 100; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 4, 0)
    log.advanceLogStartOffset(10)
    await directory.create('empty', 0, topicId, config)
    await directory.closeCleanly(() => 77, 12)
    assert.equal(world.files.size, 0)
    const again = await world.opened()
    assert.deepEqual([again.cleanShutdown, again.previousBrokerEpoch], [true, 12])
    const found = again.logs.get('a.b-1-3')
    assert.deepEqual([found?.logStartOffset, found?.logEndOffset, found?.topicId, found?.latestEpoch], [10, 100, topicId, 4])
    assert.equal(again.checkpointedHighWatermark('a.b-1', 3), 77)
    assert.equal(again.logs.size, 2)
    again.abandon()
    assert.equal((await world.opened()).cleanShutdown, false, 'the clean shutdown file is valid only once')
  })

  test('keeps flushed data and checkpoints across a power failure', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const world = new World()
      const directory = await world.opened()
      const log = await directory.create('t', 0, topicId, config)
      for (let i = 0; i < 60; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
      await directory.flushRolled()
      await directory.writeCheckpoints(() => 50)
      const { flushedOffset } = log
      assert.ok(flushedOffset > 0)
      world.disk.crash(new Prng(seed))
      world.files.closeAll()
      const again = await world.opened()
      assert.ok((again.logs.get('t-0')?.logEndOffset ?? 0) >= flushedOffset)
      assert.equal(again.logs.get('t-0')?.topicId, topicId)
      assert.equal(again.checkpointedHighWatermark('t', 0), 50)
    }
  })

  test('does not report a truncation below the stored recovery point as data loss at the next startup', async () => {
    const world = new World()
    const directory = await world.opened()
    const log = await directory.create('t', 0, topicId, config)
    for (let i = 0; i < 60; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    await log.flush()
    await directory.writeCheckpoints(() => null)
    log.truncateTo(20)
    world.disk.kill()
    world.files.closeAll()
    const again = world.open()
    const opened = await again.openAll(() => config)
    assert.deepEqual(opened.failed, [])
    assert.equal(again.logs.get('t-0')?.logEndOffset, 20)
  })

  test("starts a recreated partition without the old one's checkpoints, even after a crash", async () => {
    const world = new World()
    const directory = await world.opened()
    const log = await directory.create('t', 0, topicId, config)
    for (let i = 0; i < 60; i++) log.appendAsLeader(buildTestBatch({ valueBytes: 100 }), 1, 0)
    await log.flush()
    await directory.writeCheckpoints(() => 60)
    directory.remove('t', 0)
    const other = await directory.create('t', 0, 'ZzCdEfGhIjKlMnOpQrStUv', config)
    assert.deepEqual([other.logEndOffset, directory.checkpointedHighWatermark('t', 0)], [0, 0])
    world.disk.kill()
    world.files.closeAll()
    const again = await world.opened()
    assert.deepEqual([again.logs.get('t-0')?.logEndOffset, again.checkpointedHighWatermark('t', 0)], [0, 0])
    assert.equal(await again.removeDeleted(), true)
    assert.equal(await again.removeDeleted(), false)
    assert.deepEqual(
      world.disk.list('data').filter((name) => name.startsWith('t-')),
      ['t-0'],
    )
  })

  test('ignores unrelated directories and rejects invalid topic names', async () => {
    const world = new World()
    for (const name of ['lost+found', '__cluster_metadata-0', 't-01', 'x-0.00-stray', 'no-partition-'])
      world.disk.makeDirectory(`data/${name}`)
    const directory = await world.opened()
    assert.equal(directory.logs.size, 0)
    for (const name of ['../x', '..', '', 'a/b', 'x'.repeat(250), 'ü']) {
      await assert.rejects(directory.create(name, 0, topicId, config), RangeError)
    }
    await assert.rejects(directory.create('t', -1, topicId, config), RangeError)
  })

  test('goes offline at the first failed fsync', async () => {
    const world = new World()
    const directory = await world.opened()
    const log = await directory.create('t', 0, topicId, config)
    log.appendAsLeader(buildTestBatch(), 1, 0)
    world.disk.fault = (action) => (action === 'sync' ? 'EIO' : null)
    await assert.rejects(log.flush(), { code: 'EIO' })
    world.disk.fault = () => null
    assert.equal(world.offline?.code, 'EIO')
    await assert.rejects(
      directory.writeCheckpoints(() => null),
      { code: 'EIO' },
    )
    await assert.rejects(
      directory.closeCleanly(() => null, 5),
      { code: 'EIO' },
    )
    assert.equal((await world.opened()).cleanShutdown, false)
  })

  test('opens the other partitions when one is corrupt', async () => {
    const world = new World()
    const directory = await world.opened()
    for (const topic of ['a', 'b']) {
      const log = await directory.create(topic, 0, topicId, config)
      for (let i = 0; i < 10; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
      await log.flush()
    }
    await directory.writeCheckpoints(() => null)
    world.disk.kill()
    world.files.closeAll()
    world.disk.open('data/a-0/00000000000000000000.log', { create: false }).write(200, [Buffer.from('bad')])
    const again = world.open()
    const { logs, failed } = await again.openAll(() => config)
    assert.deepEqual([logs.length, failed.length, failed[0]?.topic, failed[0]?.error.name], [1, 1, 'a', 'CorruptLogError'])
  })

  test('rejects a corrupt log at every startup, after a clean shutdown or a crash', async () => {
    for (const stop of ['clean', 'crash'] as const) {
      const world = new World()
      const directory = await world.opened()
      const log = await directory.create('t', 0, topicId, config)
      for (let i = 0; i < 10; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
      await log.flush()
      await directory.writeCheckpoints(() => null)
      log.roll(0)
      log.appendAsLeader(buildTestBatch(), 1, 0)
      world.disk.kill()
      world.files.closeAll()
      const file = world.disk.open('data/t-0/00000000000000000000.log', { create: false })
      file.write(200, [Buffer.from('bad')])
      file.syncNow()
      for (let start = 1; start <= 3; start++) {
        const again = world.open()
        const { failed } = await again.openAll(() => config)
        assert.match(failed[0]?.error.message ?? '', /below the recovery point 9/, `start ${start} after a ${stop} stop`)
        await again.writeCheckpoints(() => null)
        if (stop === 'clean') await again.closeCleanly(() => null, 5)
        else world.disk.crash(new Prng(start))
        world.files.closeAll()
      }
    }
  })

  test('does not truncate corruption found above the recovery point, even after a later power failure', async () => {
    const world = new World()
    const directory = await world.opened()
    await directory.markRunning(5)
    const log = await directory.create('t', 0, topicId, config)
    await directory.writeCheckpoints(() => null)
    for (let i = 0; i < 10; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
    await log.flush()
    world.disk.kill()
    world.files.closeAll()
    const file = world.disk.open('data/t-0/00000000000000000000.log', { create: false })
    file.write(200, [Buffer.from('bad')])
    file.syncNow()
    const again = world.open()
    assert.match((await again.openAll(() => config)).failed[0]?.error.message ?? '', /which a process crash cannot cause/)
    world.disk.crash(new Prng(1))
    world.files.closeAll()
    assert.match((await world.open().openAll(() => config)).failed[0]?.error.message ?? '', /below the recovery point 3/)
  })

  test('keeps the checkpoints of a log that failed to open for lack of space', async () => {
    const world = new World()
    const directory = await world.opened()
    for (const topic of ['t', 'u']) {
      const log = await directory.create(topic, 0, topicId, config)
      for (let i = 0; i < 10; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
      log.advanceLogStartOffset(5)
      log.markCopyOfCompactedLog(3)
      await directory.checkpointCleanedOffset(log)
      await log.flush()
    }
    await directory.writeCheckpoints(() => 8)
    world.disk.kill()
    world.files.closeAll()
    world.disk.removeTree('data/t-0/00000000000000000000.index')
    world.disk.fault = (_action, path) => (path.startsWith('data/t-0/') ? 'ENOSPC' : null)
    const again = world.open()
    assert.equal((await again.openAll(() => config)).failed.length, 1)
    world.disk.fault = () => null
    await again.writeCheckpoints(() => null)
    again.remove('u', 0)
    await again.create('u', 0, topicId, config)
    const log = await again.create('t', 0, topicId, config)
    assert.deepEqual([log.logStartOffset, log.logEndOffset, log.cleanedOffset], [5, 10, 3])
    assert.equal(again.checkpointedHighWatermark('t', 0), 8)
  })

  test('keeps high watermarks if the broker stops before it has loaded its partitions', async () => {
    const world = new World()
    const directory = await world.opened()
    await directory.create('t', 0, topicId, config)
    await directory.closeCleanly(() => 77, 12)
    await (await world.opened()).closeCleanly(() => null, -1)
    assert.equal((await world.opened()).checkpointedHighWatermark('t', 0), 77)
  })

  test('goes offline if opening a log fails with EIO, but not with ENOSPC', async () => {
    for (const [code, isOffline] of [
      ['EIO', true],
      ['ENOSPC', false],
    ] as const) {
      const world = new World()
      const directory = await world.opened()
      const log = await directory.create('t', 0, topicId, config)
      log.appendAsLeader(buildTestBatch(), 0, 0)
      directory.abandon()
      world.disk.kill()
      world.disk.removeTree('data/t-0/00000000000000000000.index')
      world.disk.fault = (_action, path) => (path.startsWith('data/t-0/') ? code : null)
      const { failed } = await world.open().openAll(() => config)
      assert.equal(failed.length, 1)
      assert.equal(world.offline?.code ?? null, isOffline ? code : null)
    }
  })

  test('stays online when a checkpoint write fails with EMFILE, and writes the checkpoint later', async () => {
    const world = new World()
    const directory = await world.opened()
    await directory.create('t', 0, topicId, config)
    const replace = mock.method(world.disk, 'replaceSmall', (path: string) => Promise.reject(new DiskError('EMFILE', path, 'replace')))
    await assert.rejects(
      directory.writeCheckpoints(() => 7),
      { code: 'EMFILE' },
    )
    assert.equal(directory.failure, null)
    replace.mock.restore()
    await directory.writeCheckpoints(() => 7)
    directory.abandon()
    assert.equal((await world.opened()).checkpointedHighWatermark('t', 0), 7)
  })

  test('creates a thousand empty partitions with few disk calls, no open file and no fsync', async () => {
    const world = new World()
    const directory = await world.opened()
    world.disk.calls.clear()
    for (let i = 0; i < 1000; i++) (await directory.create('many', i, topicId, config)).assignEpochStart(0, 0)
    const calls = [...world.disk.calls.values()].reduce((sum, count) => sum + count, 0)
    assert.ok(calls <= 10_000, `${calls} calls`)
    assert.equal(world.files.size, 0)
    for (let i = 0; i < 1000; i++) directory.logs.get(`many-${i}`)?.appendAsLeader(buildTestBatch(), 1, 0)
    assert.ok(world.files.size <= 50)
  })
})

describe('a failed fsync takes the directory offline', () => {
  test('when recovery truncates a torn write, and the log is not opened again', async () => {
    const world = new World()
    const directory = await world.opened()
    const log = await directory.create('t', 0, topicId, config)
    log.appendAsLeader(buildTestBatch(), 1, 0)
    await log.flush()
    const file = world.disk.open('data/t-0/00000000000000000000.log', { create: false })
    file.write(file.size(), [Buffer.alloc(30, 1)])
    world.disk.kill()
    world.files.closeAll()
    world.disk.fault = (action, path) => (action === 'sync' && path.endsWith('.log') ? 'EIO' : null)
    const again = world.open()
    const { failed } = await again.openAll(() => config)
    assert.equal(failed.length, 1)
    assert.equal(world.offline?.code, 'EIO')
    world.disk.fault = () => null
    await assert.rejects(again.create('t', 0, topicId, config), { code: 'EIO' })
  })

  test('when a deleted partition is dropped from a checkpoint', async () => {
    const world = new World()
    const directory = await world.opened()
    const log = await directory.create('t', 0, topicId, config)
    log.appendAsLeader(buildTestBatch(), 1, 0)
    log.roll(0)
    await log.flush()
    await directory.writeCheckpoints(() => 1)
    directory.remove('t', 0)
    world.disk.fault = (action, path) => (action === 'sync' && path.includes('checkpoint') ? 'EIO' : null)
    await assert.rejects(directory.create('t', 0, topicId, config), { code: 'EIO' })
    assert.equal(world.offline?.code, 'EIO')
  })
})
