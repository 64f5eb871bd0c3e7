import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../base/ports.ts'
import { Prng } from '../base/prng.ts'
import type { Offset } from '../base/units.ts'
import { LogWorld, buildTestBatch, readAll } from '../sim/log-world.ts'
import type { PartitionLog } from './partition-log.ts'

async function drainMicrotasks(): Promise<void> {
  for (let i = 0; i < 20; i++) await Promise.resolve()
}

test('a second flush does not report data as durable while the first is still syncing it', async () => {
  const world = new LogWorld()
  const log = await world.open()
  const waiting: (() => void)[] = []
  world.disk.completion = () => new Promise((resolve) => waiting.push(resolve))
  log.appendAsLeader(buildTestBatch(), 1, 0)
  const first = log.flush()
  await drainMicrotasks()
  log.appendAsLeader(buildTestBatch(), 1, 0)
  const second = log.flush()
  let firstIsOver = false
  void first.then(() => (firstIsOver = true))
  for (let steps = 0; !firstIsOver; steps++) {
    assert.ok(steps < 20)
    assert.equal(log.flushedOffset, 0, `after ${steps} fsyncs of the first flush`)
    waiting.shift()?.()
    await drainMicrotasks()
  }
  assert.equal(log.flushedOffset, 1)
  world.disk.completion = () => Promise.resolve()
  for (const go of waiting) go()
  await second
  assert.equal(log.flushedOffset, 2)
})

test('a blocking flush syncs everything itself while an asynchronous flush is in progress', async () => {
  const world = new LogWorld()
  const log = await world.open()
  let go = (): void => {}
  world.disk.completion = () => new Promise((resolve) => (go = resolve))
  world.disk.syncsLate = true
  log.appendAsLeader(buildTestBatch(), 1, 0)
  const slow = log.flush().catch(() => {})
  await drainMicrotasks()
  log.flushNow()
  assert.equal(log.flushedOffset, 1)
  world.disk.crash(new Prng(1))
  world.disk.completion = () => Promise.resolve()
  go()
  await slow
  assert.equal((await world.open()).logEndOffset, 1)
})

test('after a failed fsync, no flush, close or append touches the disk', async () => {
  const world = new LogWorld()
  const log = await world.open()
  log.appendAsLeader(buildTestBatch(), 1, 0)
  world.disk.fault = (action) => (action === 'sync' ? 'EIO' : null)
  const beside = log.flush()
  await Promise.all([assert.rejects(log.flush(), { code: 'EIO' }), assert.rejects(beside, { code: 'EIO' })])
  world.disk.fault = () => null
  const { changes } = world.disk
  await assert.rejects(log.flush(), { code: 'EIO' })
  await assert.rejects(log.flushRolled(), { code: 'EIO' })
  await assert.rejects(log.close(), { code: 'EIO' })
  assert.throws(() => log.flushNow(), { code: 'EIO' })
  assert.throws(() => log.appendAsLeader(buildTestBatch(), 1, 0), { code: 'EIO' })
  assert.equal(world.disk.changes, changes, 'nothing more was written')
})

/**
 * Appends and flushes as with `flush.messages=1`, with some appends during a flush. Returns the flushed offset at the time of the crash.
 */
async function durableWork(log: PartitionLog, prng: Prng): Promise<Offset> {
  let durable = 0
  let failed = false
  const flushes: Promise<void>[] = []
  for (let i = 0; i < 24 && !failed; i++) {
    try {
      log.appendAsLeader(buildTestBatch({ valueBytes: 150, fill: i }), 1 + Math.floor(i / 9), 0)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      break
    }
    const flushed = log.flush().then(
      () => void (durable = Math.max(durable, log.flushedOffset)),
      () => void (failed = true),
    )
    flushes.push(flushed)
    if (prng.chance(0.6)) await flushed
  }
  await Promise.all(flushes)
  return durable
}

test('flushed data survives a power failure at any disk operation, across rolls and leader epochs', async () => {
  let points = 0
  let survived = 0
  for (let seed = 1; seed <= 3; seed++) {
    for (let at = 1; ; at++) {
      const world = new LogWorld({ segmentBytes: 700, indexIntervalBytes: 200 }).withoutTail()
      world.disk.syncsLate = true
      const log = await world.open()
      const before = world.disk.changes
      world.disk.crashAfter(before + at)
      const durable = await durableWork(log, new Prng(seed))
      const whole = world.disk.changes < before + at
      world.disk.crash(new Prng(seed * 1_000 + at))
      const recovered = await world.open()
      assert.ok(recovered.logEndOffset >= durable, `seed ${seed}, change ${at}: ${recovered.logEndOffset} of ${durable}`)
      assert.ok((await readAll(recovered)).length > 0 || durable === 0)
      points += 1
      survived += durable
      if (whole) break
    }
  }
  assert.ok(points > 200 && survived > 1_000, `${points} points, ${survived} batches durable`)
})

test('unflushed records below the log start offset do not count as flushed after a process crash', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const world = new LogWorld()
    const log = await world.open()
    for (let i = 0; i < 5; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
    world.disk.kill()
    world.recoveryPoint = (await world.open({ logStartOffset: 4 })).recoveryPoint
    world.disk.crash(new Prng(seed))
    await assert.doesNotReject(world.open({ logStartOffset: 4 }), `seed ${seed}`)
    assert.equal(world.recoveryPoint, 0)
  }
})

test('a segment that a recovery has deleted does not return after a power loss', async () => {
  const segment = (base: Offset) => `logs/t-0/${String(base).padStart(20, '0')}.log`
  for (let seed = 1; seed <= 20; seed++) {
    const world = new LogWorld()
    const log = await world.open()
    log.appendAsLeader(buildTestBatch(), 1, 0)
    const shorter = Buffer.from(world.disk.readSmall(segment(0)))
    log.appendAsLeader(buildTestBatch(), 1, 0)
    log.roll(0)
    log.appendAsLeader(buildTestBatch(), 1, 0)
    await log.close()
    world.disk.replaceSmallSync(segment(0), shorter)
    assert.equal((await world.open()).logEndOffset, 1)
    world.disk.crash(new Prng(seed))
    assert.equal(world.disk.exists(segment(2)), false, `seed ${seed}`)
  }
})
