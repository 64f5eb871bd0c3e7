// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
import { batchHeaders } from '../../protocol/records/batch-header.ts'
import { type LogWorld, readAll } from '../../sim/log-world.ts'
import type { PartitionLog } from '../partition-log.ts'
import { append, clean, compactedWorld, recordsOf, start, tryToClean } from './fixture.test.ts'
import { latestIn, RandomWriter } from './model-fixture.test.ts'

interface Scenario {
  readonly world: LogWorld
  readonly log: PartitionLog
  readonly writer: RandomWriter
}

/** Builds a fully flushed log of several segments, some of them already cleaned. The same seed gives the same log. */
async function begin(seed: number): Promise<Scenario> {
  const world = compactedWorld({ segmentBytes: 1200, deleteRetentionMs: 1000, indexIntervalBytes: 200 })
  const log = await world.open()
  const writer = new RandomWriter(new Prng(seed))
  for (let i = 0; i < 24; i++) writer.write(log)
  writer.endAll(log)
  log.roll(start)
  assert.equal((await tryToClean(world, log)).kind, 'cleaned')
  for (let i = 0; i < 14; i++) writer.write(log)
  writer.endAll(log)
  log.roll(start)
  world.clock.now += 1500
  await log.flush()
  world.recoveryPoint = log.recoveryPoint
  return { world, log, writer }
}

async function ignoringDiskError<T>(work: () => Promise<T>): Promise<T | null> {
  try {
    return await work()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return null
  }
}

function stop(world: LogWorld, prng: Prng | null): void {
  if (prng === null) world.disk.kill()
  else world.disk.crash(prng)
}

async function check({ world, writer }: Scenario, log: PartitionLog, end: number): Promise<void> {
  assert.equal(log.logEndOffset, end)
  const content = await readAll(log)
  let next = 0
  for (const { header } of batchHeaders(content)) {
    assert.ok(header.baseOffset >= next, `batch at ${header.baseOffset} after ${next - 1}`)
    next = header.lastOffset + 1
  }
  assert.deepEqual(await latestIn(log, writer.model.abortedOffsets), writer.model.latest, 'after recovery')
  assert.deepEqual(
    world.disk.list('logs/t-0').filter((it) => /cleaned|swap|deleted/.test(it)),
    [],
  )
  const outcome = await tryToClean(world, log)
  assert.ok(outcome.kind === 'cleaned' || outcome.kind === 'nothing', outcome.kind)
  assert.deepEqual(await latestIn(log), writer.model.latest, 'after another cleaning pass')
  assert.equal(log.logEndOffset, end)
}

/**
 * Crashes at disk operation `at` of the cleaning pass and then, unless `again` is 0, at operation `again` of recovery. Returns false if the
 * pass finished before the crash.
 */
async function crashAt(seed: number, at: number, again: number, powerFailure: boolean): Promise<boolean> {
  const scenario = await begin(seed)
  const { world } = scenario
  const prng = powerFailure ? new Prng(seed * 1000 + at * 10 + again) : null
  const end = scenario.log.logEndOffset
  world.disk.crashAfter(world.disk.changes + at)
  const outcome = await tryToClean(world, scenario.log)
  const finished = outcome.kind === 'cleaned'
  stop(world, prng)
  if (again > 0) {
    world.disk.crashAfter(world.disk.changes + again)
    await ignoringDiskError(() => world.open())
    stop(world, prng)
  }
  const reopened = await world.open()
  await check(scenario, reopened, end)
  return !finished
}

for (const powerFailure of [false, true]) {
  test(`${powerFailure ? 'a power failure' : 'a process crash'} at any disk operation of a cleaning pass loses no value and no offset`, async () => {
    for (let seed = 1; seed <= 2; seed++) {
      let at = 0
      while (await crashAt(seed, at, 0, powerFailure)) at += 1
      assert.ok(at > 10, `only ${at} changes`)
    }
  })

  test(`${powerFailure ? 'a power failure' : 'a process crash'} during the subsequent recovery loses nothing either`, async () => {
    for (const again of [1, 3, 6]) {
      let at = 0
      while (await crashAt(5, at, again, powerFailure)) at += 1
    }
  })
}

test('a crash between two cleaning passes does not restore deleted values', async () => {
  for (let seed = 1; seed <= 25; seed++) {
    const prng = new Prng(seed)
    const scenario = await begin(seed)
    const { world, writer } = scenario
    let { log } = scenario
    let end = log.logEndOffset
    for (let round = 0; round < 4; round++) {
      world.disk.crashAfter(world.disk.changes + prng.pick([prng.between(1, 40), 100_000]))
      await tryToClean(world, log)
      const { cleanedOffset } = log
      const lowered: number[] = []
      world.disk.crash(prng)
      log = await world.open({ cleanedOffset, beforeLoweringCleanedOffset: (offset) => lowered.push(offset) })
      assert.equal(log.logEndOffset, end)
      for (let i = 0; i < 10; i++) writer.write(log)
      writer.endAll(log)
      log.roll(start)
      world.clock.now += 700
      await log.flush()
      world.recoveryPoint = log.recoveryPoint
      end = log.logEndOffset
    }
    const outcome = await tryToClean(world, log)
    assert.equal(outcome.kind, 'cleaned')
    assert.deepEqual(await latestIn(log), writer.model.latest, `seed ${seed}`)
  }
})

test('recovery keeps the leader epochs whose batches were compacted', async () => {
  const world = compactedWorld()
  const log = await world.open()
  append(log, ['a=1'])
  for (const epoch of [2, 2, 4, 4]) append(log, ['b=1'], { epoch })
  log.roll(start)
  await clean(world, log)
  world.disk.kill()
  const recovered = await world.open()
  assert.deepEqual(await recordsOf(recovered), ['0 a=1', '4 b=1'])
  assert.deepEqual(
    [0, 1, 2, 3, 4].map((it) => recovered.epochForOffset(it)),
    [0, 2, 2, 4, 4],
  )
})
