import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../base/prng.ts'
import { buildBatch } from '../protocol/records/batch-builder.ts'
import { LogWorld } from '../sim/log-world.ts'
import type { LogConfig } from './log-config.ts'
import type { PartitionLog } from './partition-log.ts'

const hourMs = 3_600_000
const retentionMs = 24 * hourMs

async function start(config: Partial<LogConfig> = {}) {
  const world = new LogWorld({ retentionMs, ...config })
  world.clock.now = 1_000 * retentionMs
  return { world, clock: world.clock, log: await world.open() }
}

function append(log: PartitionLog, now: number, timestamp = 1): void {
  const batch = buildBatch({ timestamp }, [{ key: Buffer.from('k'), value: Buffer.from('v') }])
  assert.equal(log.appendAsLeader(batch, 0, now).kind, 'appended')
}

/** The log keeps its first record until `time`, and no longer. */
function assertExpiresAfter(log: PartitionLog, time: number): void {
  assert.equal(log.deleteOldSegments(log.logEndOffset, time), 0)
  assert.notEqual(log.deleteOldSegments(log.logEndOffset, time + 1), 0)
}

for (const timestamp of [-1, 1])
  for (const event of ['nothing', 'a restart', 'a kill', 'a power loss'])
    test(`a record with timestamp ${timestamp} stays for the retention after its arrival, through ${event}`, async () => {
      const { world, clock, log } = await start()
      const arrivedAt = clock.now
      append(log, arrivedAt, timestamp)
      await log.flush()
      clock.now += hourMs
      if (event === 'a restart') await log.close()
      if (event === 'a kill') world.disk.kill()
      if (event === 'a power loss') world.disk.crash(new Prng(1))
      assertExpiresAfter(event === 'nothing' ? log : await world.open({ cleanShutdown: event === 'a restart' }), arrivedAt + retentionMs)
    })

test('a later timestamp counts instead of the arrival', async () => {
  const { clock, log } = await start()
  append(log, clock.now, clock.now + 1_000)
  assertExpiresAfter(log, clock.now + 1_000 + retentionMs)
})

test('timestamps that do not advance do not keep a segment open, even across restarts', async () => {
  const { world, clock, log: first } = await start({ segmentMs: 2.5 * hourMs })
  let log = first
  for (let hour = 0; hour < 7; hour++) {
    append(log, clock.now)
    await log.close()
    clock.now += hourMs
    log = await world.open({ cleanShutdown: true })
  }
  assert.deepEqual(
    log.closedSegments().map((it) => it.endOffset),
    [3, 6],
  )
})

test('a truncation does not restart the retention', async () => {
  const { world, clock, log } = await start()
  const arrivedAt = clock.now
  for (let count = 0; count < 2; count++) append(log, arrivedAt)
  log.confirmArrivals(arrivedAt)
  clock.now += hourMs
  log.truncateTo(1)
  await log.close()
  assertExpiresAfter(await world.open({ cleanShutdown: true }), arrivedAt + retentionMs)
})

test('a copy has the arrival of its source, once that is confirmed', async () => {
  const [source, copy] = [await start(), await start()]
  const arrivedAt = source.clock.now
  append(source.log, arrivedAt)
  assert.equal(source.log.arrivalOf(0, 1), null)
  source.log.confirmArrivals(arrivedAt)
  const read = await source.log.read(0, 1_000, 1, true)
  assert.ok(read.kind === 'read')
  copy.clock.now += hourMs
  copy.log.appendAsFollower(Buffer.concat(read.records), 0, source.log.arrivalOf(0, 1))
  copy.log.confirmArrivals(copy.clock.now)
  await copy.log.close()
  assertExpiresAfter(await copy.world.open({ cleanShutdown: true }), arrivedAt + retentionMs)
})

for (const [mistake, errorMs, lateMs] of [
  ['behind', -10 * retentionMs, 0],
  ['ahead', 10 * retentionMs, 60_000],
] as const)
  test(`the cluster's time corrects an arrival that a clock dated which was ${mistake}`, async () => {
    const { world, clock, log } = await start()
    const arrivedAt = clock.now
    append(log, arrivedAt + errorMs)
    clock.now += hourMs
    log.confirmArrivals(clock.now)
    world.disk.kill()
    assertExpiresAfter(await world.open(), arrivedAt + lateMs + retentionMs)
  })

test('an agreed time that is out of date ages no record', async () => {
  const { clock, log } = await start()
  append(log, clock.now)
  clock.now += retentionMs - 1
  assert.equal(log.deleteOldSegments(1, clock.now - hourMs, { retentionMs: retentionMs - hourMs, retentionBytes: -1 }), 0)
})

test('a file from the future expires when the process has had it for the retention', async () => {
  const { world, clock, log } = await start()
  append(log, clock.now + 100 * retentionMs)
  await log.close()
  const reopened = await world.open({ cleanShutdown: true })
  clock.now += retentionMs
  assert.equal(reopened.deleteOldSegments(1, clock.now), 0)
  clock.now += 1
  assert.equal(reopened.deleteOldSegments(1, clock.now), 1)
})
