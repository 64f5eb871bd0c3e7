import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import { asRead, LogWorld, readAll } from '../../sim/log-world.ts'
import { clean, compactedWorld, tryToClean } from '../compaction/fixture.test.ts'
import { CorruptLogError } from '../outcomes.ts'
import type { PartitionLog } from '../partition-log.ts'
import { abortedAt, appendData, appendMarker, now, TransactionModel } from './fixture.test.ts'

const first = 'logs/t-0/00000000000000000000'
const unthrottled = { pause: () => Promise.resolve(), isStopped: () => false }

function transactionFiles(world: LogWorld): readonly string[] {
  return world.disk.list('logs/t-0').filter((name) => name.includes('.txn'))
}

function abort(log: PartitionLog, producerId: number): void {
  appendData(log, producerId)
  appendMarker(log, 'ABORT', producerId)
}

/** `whileClosed` may change the files. */
async function restart(world: LogWorld, log: PartitionLog, whileClosed = (): void => undefined): Promise<PartitionLog> {
  await log.close()
  world.recoveryPoint = log.recoveryPoint
  whileClosed()
  return world.open({ cleanShutdown: true })
}

test("an abort is indexed in Kafka's format, on the leader and on a follower", async () => {
  const [world, other] = [new LogWorld(), new LogWorld()]
  const [log, follower] = [await world.open(), await other.open()]
  appendData(log, 8)
  abort(log, 7)
  appendMarker(log, 'ABORT', 9)
  appendMarker(log, 'COMMIT', 8)
  follower.appendAsFollower(await readAll(log), 0)
  const entry = '0000' + '0000000000000007' + '0000000000000001' + '0000000000000002' + '0000000000000000'
  for (const { disk } of [world, other]) assert.equal(disk.readSmall(`${first}.txnindex`).toString('hex'), entry)
  assert.deepEqual(await abortedAt(follower, 0), ['7:1-2'])
})

test('a log without transactions has no index files and is never scanned, even when transactions begin after a restart', async () => {
  const world = new LogWorld({ segmentBytes: 1000 })
  let log = await world.open()
  for (let i = 0; i < 40; i++) appendData(log, -1)
  log = await restart(world, log)
  for (const offset of [0, 39]) assert.deepEqual(log.abortedTransactions(asRead(await log.read(offset, 1000, 40, true))), [])
  await log.scrub(unthrottled)
  assert.deepEqual(transactionFiles(world), [])
  abort(log, 7)
  log = await restart(world, log)
  const found = log.abortedTransactions(asRead(await log.read(40, 1000, 42, true)))
  assert.deepEqual(found, [{ producerId: 7, firstOffset: 40, lastOffset: 41, lastStableOffset: 42 }])
})

test('a lookup uses only the segments up to the end of the transactions in the read, and persists a rebuilt index', async () => {
  const world = new LogWorld()
  let log = await world.open()
  appendData(log, 7)
  log.roll(now)
  appendMarker(log, 'ABORT', 7)
  log.roll(now)
  abort(log, 8)
  log.roll(now)
  const before = transactionFiles(world)
  log = await restart(world, log, () => before.forEach((name) => world.disk.remove(`logs/t-0/${name}`)))
  assert.deepEqual(await abortedAt(log, 0), ['7:0-1'])
  assert.deepEqual(transactionFiles(world), before.slice(0, 3))
  log = await restart(world, log)
  const { changes } = world.disk
  assert.deepEqual(await abortedAt(log, 0), ['7:0-1'])
  assert.equal(world.disk.changes, changes)
})

test('a rebuild without producer snapshots finds a transaction that began in an earlier segment', async () => {
  const world = new LogWorld()
  let log = await world.open()
  appendData(log, 7)
  log.roll(now)
  appendMarker(log, 'ABORT', 7)
  log.roll(now)
  log = await restart(world, log, () => ['snapshot', 'txnindex'].forEach((suffix) => world.disk.remove(`${first.slice(0, -1)}1.${suffix}`)))
  assert.deepEqual(await abortedAt(log, 0), ['7:0-1'])
})

test('an index that another broker version did not maintain is rebuilt', async () => {
  for (const isRolled of [false, true]) {
    const world = new LogWorld()
    let log = await world.open()
    abort(log, 7)
    log = await restart(world, log)
    const stale = ['txnindex', 'txnchecksum'].map((suffix) => [`${first}.${suffix}`, world.disk.readSmall(`${first}.${suffix}`)] as const)
    abort(log, 8)
    if (isRolled) log.roll(now)
    log = await restart(world, log, () => stale.forEach(([path, content]) => world.disk.replaceSmallSync(path, content)))
    assert.deepEqual(await abortedAt(log, 0), ['7:0-1', '8:2-3'])
  }
})

test('a rebuild of the active segment includes the aborts that are appended meanwhile', async () => {
  const world = new LogWorld({ segmentBytes: 1 << 20 })
  const log = await world.open()
  abort(log, 7)
  world.disk.fileAt(`${first}.txnindex`)?.dropTail(0)
  let isDone = false
  const lookup = abortedAt(log, 0).finally(() => (isDone = true))
  let aborts = 1
  for (const isRunning = (): boolean => !isDone; isRunning(); aborts++) {
    abort(log, 7)
    await new Promise(setImmediate)
  }
  assert.equal((await lookup)?.[0], '7:0-1')
  assert.ok(aborts > 2)
  assert.equal((await abortedAt(log, 0))?.length, aborts)
})

test('a lookup fails if the index is lost and the marker is corrupt, and returns null if the segment is deleted meanwhile', async () => {
  const world = new LogWorld()
  let log = await world.open()
  abort(log, 7)
  log.roll(now)
  log = await restart(world, log, () => world.disk.remove(`${first}.txnindex`))
  world.disk.fileAt(`${first}.log`)?.corrupt(world.disk.sizeOf(`${first}.log`) - 9, Buffer.from([1]))
  const read = asRead(await log.read(0, 1, 1, true))
  await assert.rejects(async () => log.abortedTransactions(read), CorruptLogError)
  const lookup = log.abortedTransactions(read)
  log.advanceLogStartOffset(2)
  assert.equal(await lookup, null)
  assert.deepEqual(transactionFiles(world), [])
})

test('a full disk fails a marker without a trace, and never loses the entry of a written marker', async () => {
  const world = new LogWorld()
  let log = await world.open()
  appendData(log, 7)
  world.disk.fault = (action) => (action === 'write' ? 'ENOSPC' : null)
  assert.throws(() => appendMarker(log, 'ABORT', 7), DiskError)
  assert.equal(log.lastStableOffset(1), 0)
  world.disk.fault = (_action, path) => (path.includes('.txn') ? 'ENOSPC' : null)
  appendMarker(log, 'ABORT', 7)
  assert.deepEqual(await abortedAt(log, 0), ['7:0-1'])
  assert.throws(() => log.roll(now), DiskError)
  world.disk.fault = () => null
  log = await restart(world, log)
  assert.deepEqual(await abortedAt(log, 0), ['7:0-1'])
})

test('the scrubber rebuilds a corrupt index', async () => {
  const world = new LogWorld()
  const log = await world.open()
  abort(log, 7)
  log.roll(now)
  await log.scrub(unthrottled)
  assert.deepEqual(world.warnings, [])
  world.disk.fileAt(`${first}.txnindex`)?.corrupt(9, Buffer.from([8]))
  assert.equal((await log.scrub(unthrottled)).corruption, null)
  assert.deepEqual(world.warnings, ['index-rotten'])
  assert.deepEqual(await abortedAt(log, 0), ['7:0-1'])
})

test('a lookup rebuilds an index that is corrupted while it is in use', async () => {
  for (const byte of [9, 17, 25, 33]) {
    const world = new LogWorld({ segmentBytes: 1 << 24 })
    const log = await world.open()
    for (let i = 0; i < 300; i++) abort(log, 7)
    world.disk.fileAt(`${first}.txnindex`)?.corrupt(byte, Buffer.from([200]))
    assert.deepEqual((await abortedAt(log, 0, 300))?.slice(0, 2), ['7:0-1', '7:2-3'], `byte ${byte}`)
  }
})

test('an index stays valid after a truncation within or between its blocks', async () => {
  for (const kept of [0, 100, 256, 299]) {
    const world = new LogWorld({ segmentBytes: 1 << 24 })
    let log = await world.open()
    for (let i = 0; i < 300; i++) abort(log, 7)
    log.truncateTo(2 * kept)
    abort(log, 8)
    assert.equal((await abortedAt(log, 0))?.filter((it) => it.startsWith('7:')).length, kept)
    assert.deepEqual(await abortedAt(log, 2 * kept), [`8:${2 * kept}-${2 * kept + 1}`])
    log = await restart(world, log)
    const lookup = log.abortedTransactions(asRead(await log.read(2 * kept, 1 << 20, log.logEndOffset, true)))
    assert.deepEqual(lookup, [{ producerId: 8, firstOffset: 2 * kept, lastOffset: 2 * kept + 1, lastStableOffset: 2 * kept + 2 }])
    assert.deepEqual(world.warnings, [])
  }
})

test('a lookup among many aborts reads few entries, and yields while a long transaction prevents an early end', async () => {
  const world = new LogWorld({ segmentBytes: 1 << 24 })
  const log = await world.open()
  for (let i = 0; i < 1000; i++) abort(log, 7)
  appendData(log, 8)
  for (let i = 0; i < 4000; i++) abort(log, 7)
  appendMarker(log, 'ABORT', 8)
  const [early, late] = [asRead(await log.read(500, 1, 501, true)), asRead(await log.read(2000, 1, 2001, true))]
  let reads = 0
  world.disk.readFault = () => (void (reads += 1), null)
  assert.deepEqual(log.abortedTransactions(early), [{ producerId: 7, firstOffset: 500, lastOffset: 501, lastStableOffset: 502 }])
  assert.ok(reads <= 8, `${reads} reads`)
  const lookup = log.abortedTransactions(late)
  assert.ok(lookup instanceof Promise)
  assert.deepEqual(await lookup, [{ producerId: 8, firstOffset: 2000, lastOffset: 10_001, lastStableOffset: 10_002 }])
})

test('the cleaner keeps an entry for one pass after its data, and removes it before its marker', async () => {
  const world = compactedWorld({ deleteRetentionMs: 0 })
  const log = await world.open()
  abort(log, 7)
  appendData(log, 7)
  appendMarker(log, 'COMMIT', 7)
  const entries: number[] = []
  for (let pass = 0; pass < 3; pass++) {
    appendData(log, -1, 0, `key ${pass}`)
    log.roll(now)
    await clean(world, log)
    entries.push(world.disk.exists(`${first}.txnindex`) ? world.disk.sizeOf(`${first}.txnindex`) / 34 : 0)
  }
  assert.deepEqual(entries, [1, 0, 0])
  assert.deepEqual(await abortedAt(log, 0), [])
})

test('a crash or power loss at any disk change of appends, a truncation and a cleaning pass leaves a usable index', async () => {
  for (let at = 1, hasCrashed = true; hasCrashed; at++) {
    const world = compactedWorld({ segmentBytes: 700 })
    const model = new TransactionModel(new Prng(4))
    const log = await world.open()
    world.disk.crashAfter(at)
    try {
      for (let i = 0; i < 18; i++) model.write(log)
      log.truncateTo(14)
      await log.flush()
      for (let producerId = 0; producerId < 4; producerId++) model.end(log, producerId, 'ABORT')
      log.roll(now)
      await log.flush()
      world.recoveryPoint = log.recoveryPoint
      hasCrashed = (await tryToClean(world, log)).kind !== 'cleaned'
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
    if (at % 2 === 0) world.disk.kill()
    else world.disk.crash(new Prng(at))
    await model.check(await world.open(), false)
    assert.ok(at < 1000, 'the operations complete without a crash')
  }
})
