import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LogWorld, buildTestBatch } from '../sim/log-world.ts'

/** Builds a crashed log of ten equal-sized batches in one segment, in which batch `from` has overwritten batch `to`. */
async function crashed(from: number, to: number, keep = 10) {
  const world = new LogWorld()
  const log = await world.open({ config: { ...world.config, segmentBytes: 1_000_000 } })
  for (let i = 0; i < 10; i++) log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: i }), 1, 0)
  log.abandon()
  const [name] = world.disk.list('logs/t-0').filter((it) => it.endsWith('.log'))
  const file = world.disk.open(`logs/t-0/${name ?? ''}`, { create: false })
  const content = Buffer.alloc(file.size())
  file.read(0, content)
  const size = content.length / 10
  content.copy(content, to * size, from * size, (from + 1) * size)
  file.truncate(keep * size)
  file.write(0, [content.subarray(0, keep * size)])
  file.close()
  return world
}

test('recovery truncates the log at a batch that a misdirected write has overwritten', async () => {
  for (const [from, to, keep, end] of [
    [5, 4, 10, 4],
    [8, 2, 10, 2],
    [9, 8, 9, 8],
    [2, 6, 10, 6],
  ] as const) {
    const world = await crashed(from, to, keep)
    const log = await world.open({ recoveryPoint: 0 })
    assert.deepEqual([log.logStartOffset, log.logEndOffset], [0, end], `batch ${from} over batch ${to}`)
    assert.equal(log.describeProducers()[0]?.lastSequence, end - 1, 'the producer state matches the log end')
    assert.equal(log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: end }), 1, 0).kind, 'appended')
  }
})

test('a misdirected write below the recovery point is corruption, and nothing is truncated', async () => {
  for (const [from, to] of [
    [5, 4],
    [2, 6],
  ] as const) {
    const world = await crashed(from, to)
    await assert.rejects(world.open({ recoveryPoint: 9, onCorruption: 'refuse' }), /below the recovery point 9/)
  }
})

/** Builds a log of three batches and changes the base offset of the last one, which the CRC does not cover. */
async function renumbered(baseOffset: bigint, stop: 'crash' | 'clean') {
  const world = new LogWorld()
  const log = await world.open({ config: { ...world.config, segmentBytes: 1_000_000 } })
  for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch({ producerId: 7, baseSequence: i }), 1, 0)
  if (stop === 'clean') await log.close()
  else log.abandon()
  const [name] = world.disk.list('logs/t-0').filter((it) => it.endsWith('.log'))
  const file = world.disk.open(`logs/t-0/${name ?? ''}`, { create: false })
  const bytes = Buffer.alloc(8)
  bytes.writeBigInt64BE(baseOffset)
  file.write((file.size() / 3) * 2, [bytes])
  file.close()
  return world
}

test('a batch with a corrupt base offset is truncated above the recovery point, and is corruption below it', async () => {
  for (const offset of [9n, 1n << 40n, (1n << 62n) + 2n]) {
    const world = await renumbered(offset, 'crash')
    const config = { ...world.config, indexIntervalBytes: 0 }
    assert.equal((await world.open({ recoveryPoint: 0, config })).logEndOffset, 2, `${offset}`)
    const corrupt = await renumbered(offset, 'crash')
    await assert.rejects(corrupt.open({ recoveryPoint: 3, onCorruption: 'refuse' }), /below the recovery point 3/)
  }
})

test('a corrupt base offset is also detected after a clean shutdown', async () => {
  for (const offset of [9n, 1n << 40n]) {
    const world = await renumbered(offset, 'clean')
    await assert.rejects(world.open({ recoveryPoint: 3, cleanShutdown: true, onCorruption: 'refuse' }), /below the recovery point 3/)
  }
})

test('an emptied segment is reported as corruption, not skipped as an offset gap', async () => {
  const world = new LogWorld({ segmentBytes: 1_000_000 }).withoutTail()
  const log = await world.open()
  for (let i = 0; i < 3; i++) {
    log.appendAsLeader(buildTestBatch(), 1, 0)
    log.roll(0)
  }
  log.appendAsLeader(buildTestBatch(), 1, 0)
  await log.close()
  const file = world.disk.open(`logs/t-0/${'1'.padStart(20, '0')}.log`, { create: false })
  file.truncate(0)
  file.close()
  const again = await world.open({ recoveryPoint: 4, cleanShutdown: true })
  await assert.rejects(async () => again.read(1, 1000, 4, true), /the segment ends at offset 1, not at 2/)
  const { corruption } = await again.scrub({ pause: () => Promise.resolve(), isStopped: () => false })
  assert.match(corruption?.message ?? '', /the segment ends at offset 1, not at 2/)
})

test('a new log without a segment file passes the scrubber', async () => {
  const world = new LogWorld()
  const log = await world.open()
  assert.deepEqual(await log.scrub({ pause: () => Promise.resolve(), isStopped: () => false }), { bytes: 0, corruption: null })
})

test('recovery accepts the offset gaps that a follower has copied from a compacted log', async () => {
  const world = new LogWorld()
  const log = await world.open()
  for (const baseOffset of [0, 10, 20, 30])
    assert.equal(log.appendAsFollower(buildTestBatch({ baseOffset, leaderEpoch: 1 }), 1).kind, 'appended')
  world.disk.kill()
  assert.equal((await world.open({ pageCacheSurvived: true })).logEndOffset, 31)
})

test('recovery ends the log at a rolled segment that has lost its last batch, even in a compacted topic', async () => {
  const world = new LogWorld({ cleanupCompact: true, segmentBytes: 1_000_000 })
  const log = await world.open()
  for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
  log.roll(0)
  log.appendAsLeader(buildTestBatch(), 1, 0)
  world.disk.kill()
  const file = world.disk.open(`logs/t-0/${'0'.repeat(20)}.log`, { create: false })
  file.truncate((file.size() / 3) * 2)
  assert.equal((await world.open()).logEndOffset, 2)
})

test('recovery accepts a gap that is wider than the offset range of a segment', async () => {
  const world = new LogWorld()
  const log = await world.open()
  for (const baseOffset of [0, 2 ** 32]) log.appendAsFollower(buildTestBatch({ baseOffset, leaderEpoch: 1 }), 1)
  world.disk.kill()
  assert.equal((await world.open()).logEndOffset, 2 ** 32 + 1)
})
