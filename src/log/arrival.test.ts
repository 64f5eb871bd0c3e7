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

const restarts = ['a restart', 'a kill', 'a power loss'] as const

async function restart(world: LogWorld, log: PartitionLog, event: (typeof restarts)[number]): Promise<PartitionLog> {
  await log.flush()
  if (event === 'a restart') await log.close()
  if (event === 'a kill') world.disk.kill()
  if (event === 'a power loss') world.disk.crash(new Prng(1))
  return world.open({ cleanShutdown: event === 'a restart' })
}

for (const timestamp of [-1, 1])
  for (const event of ['nothing', 'a restart', 'a kill'] as const)
    test(`a record with timestamp ${timestamp} stays for the retention after its confirmed arrival, through ${event}`, async () => {
      const { world, clock, log } = await start()
      const arrivedAt = clock.now
      append(log, arrivedAt, timestamp)
      log.confirmArrivals(arrivedAt)
      clock.now += hourMs
      assertExpiresAfter(event === 'nothing' ? log : await restart(world, log, event), arrivedAt + retentionMs)
    })

for (const first of restarts)
  for (const second of restarts)
    test(`records that a slow clock has dated stay for the retention, through ${first} and ${second} before the next check`, async () => {
      const { world, clock, log } = await start()
      append(log, clock.now)
      log.roll(clock.now)
      append(log, clock.now)
      const reopened = await restart(world, log, first)
      clock.now += 10 * retentionMs
      const corrected = await restart(world, reopened, second)
      corrected.confirmArrivals(clock.now)
      assertExpiresAfter(corrected, clock.now + retentionMs)
    })

test('a power loss that undoes the correction of an arrival also undoes its confirmation', async () => {
  const { world, clock, log } = await start()
  append(log, clock.now)
  log.confirmArrivals(clock.now + 10 * retentionMs)
  clock.now += 10 * retentionMs
  assertExpiresAfter(await restart(world, log, 'a power loss'), clock.now + retentionMs)
})

test('a kill dates only the segments with unconfirmed records again', async () => {
  const { world, clock, log } = await start()
  const arrivedAt = clock.now
  append(log, arrivedAt)
  log.roll(arrivedAt)
  append(log, arrivedAt)
  log.confirmArrivals(arrivedAt)
  append(log, arrivedAt)
  clock.now += hourMs
  const reopened = await restart(world, log, 'a kill')
  assertExpiresAfter(reopened, arrivedAt + retentionMs)
  assertExpiresAfter(reopened, clock.now + retentionMs)
})

for (const check of ['confirmArrivals', 'boundArrivals'] as const)
  test(`a broker that is killed every hour deletes a record an hour late, with ${check}`, async () => {
    const { world, clock, log: first } = await start()
    let log = first
    const arrivedAt = clock.now
    append(log, arrivedAt)
    while (clock.now < arrivedAt + retentionMs) {
      clock.now += hourMs
      log = await restart(world, log, 'a kill')
      log[check](clock.now)
    }
    assertExpiresAfter(log, arrivedAt + hourMs + retentionMs)
  })

test('with tied clocks, a start counts from the later one', async () => {
  const { world, clock, log } = await start()
  append(log, clock.now)
  const arrivedAt = clock.now + 10 * retentionMs
  log.boundArrivals(arrivedAt)
  clock.now = arrivedAt + hourMs
  assertExpiresAfter(await restart(world, log, 'a kill'), arrivedAt + retentionMs)
})

test('the later of two tied clocks does not date the records that arrive after its reading', async () => {
  const { world, clock, log } = await start()
  append(log, clock.now)
  log.boundArrivals(clock.now)
  clock.now += hourMs
  append(log, clock.now)
  assertExpiresAfter(await restart(world, log, 'a restart'), clock.now + retentionMs)
})

test("the time of a file from Kafka's clean shutdown counts, also after a kill before the first check", async () => {
  const { world, clock, log } = await start()
  const arrivedAt = clock.now
  append(log, arrivedAt)
  await log.close()
  world.disk.setModifiedTime(log.activeLogPath, arrivedAt)
  clock.now += hourMs
  assertExpiresAfter(await restart(world, await world.open({ cleanShutdown: true }), 'a kill'), arrivedAt + retentionMs)
})

test('kills do not keep a record for ever on a file system that stores whole seconds', async () => {
  const { world, clock, log } = await start()
  const setModifiedTime = world.disk.setModifiedTime.bind(world.disk)
  world.disk.setModifiedTime = (path, time) => setModifiedTime(path, time - (time % 1_000))
  const arrivedAt = clock.now
  append(log, arrivedAt)
  log.confirmArrivals(arrivedAt)
  clock.now += hourMs
  assertExpiresAfter(await restart(world, await restart(world, log, 'a kill'), 'a kill'), arrivedAt + retentionMs)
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
  log.confirmArrivals(null)
  await log.close()
  const reopened = await world.open({ cleanShutdown: true })
  clock.now += retentionMs
  assert.equal(reopened.deleteOldSegments(1, clock.now), 0)
  clock.now += 1
  assert.equal(reopened.deleteOldSegments(1, clock.now), 1)
})
