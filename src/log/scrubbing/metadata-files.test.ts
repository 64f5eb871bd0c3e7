import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { LogWorld, buildTestBatch } from '../../sim/log-world.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { ScrubControl } from './scrubber.ts'

const options: ScrubControl = { pause: () => Promise.resolve(), isStopped: () => false }
const directory = 'logs/t-0'

/**
 * Creates three rolled segments and an active one, with two leader epochs, one idempotent producer, and an index entry for every second
 * batch.
 */
async function filled() {
  const world = new LogWorld({ indexIntervalBytes: 100, segmentBytes: 1_000_000 }).withoutTail()
  const log = await world.open()
  for (let i = 0; i < 80; i++) {
    log.appendAsLeader(buildTestBatch({ timestamp: 1_000_000 + ((i * 7) % 50), producerId: 7, baseSequence: i }), i < 50 ? 1 : 4, 0)
    if (i % 20 === 19 && i < 70) log.roll(1_000_000)
  }
  await log.flush()
  return { world, log }
}

const contentOf = (world: LogWorld) =>
  new Map(world.disk.list(directory).map((name) => [name, world.disk.readSmall(`${directory}/${name}`)]))

function corruptFile(world: LogWorld, name: string, prng: Prng): void {
  const path = `${directory}/${name}`
  const before = world.disk.readSmall(path)
  const content = Buffer.from(before)
  while (content.equals(before)) {
    const at = prng.below(content.length)
    content.fill(prng.below(256), at, Math.min(content.length, at + prng.between(1, 40)))
  }
  const file = world.disk.open(path, { create: false })
  file.truncate(prng.chance(0.3) ? prng.below(content.length) : content.length)
  file.write(0, [content.subarray(0, file.size())])
  file.close()
}

test('the scrubber restores any corrupt index or metadata file, and deletes a corrupt producer snapshot', async () => {
  for (let seed = 1; seed <= 150; seed++) {
    const prng = new Prng(seed)
    const { world, log } = await filled()
    const before = contentOf(world)
    const active = `${String(log.activeBaseOffset).padStart(20, '0')}.`
    const name = prng.pick([...before.keys()].filter((it) => !it.endsWith('.log') && (!it.startsWith(active) || it.endsWith('.snapshot'))))
    corruptFile(world, name, prng)
    assert.deepEqual((await log.scrub(options)).corruption, null)
    if (name.endsWith('.snapshot')) before.delete(name)
    assert.deepEqual(contentOf(world), before, `seed ${seed}: ${name}`)
    assert.ok(world.warnings.length > 0, `seed ${seed}: ${name} is logged`)
    const warningCount = world.warnings.length
    await log.scrub(options)
    assert.equal(world.warnings.length, warningCount, 'once')
  }
})

test('the scrubber accepts a missing epoch file of an emptied log, and repairs a corrupt one', async () => {
  const world = new LogWorld()
  const log = await world.open({ logStartOffset: 50 })
  await log.scrub(options)
  assert.equal(world.warnings.length, 0)
  const path = `${directory}/leader-epoch-checkpoint`
  world.disk.replaceSmallSync(path, '0\n1\n7 3\n')
  await log.scrub(options)
  assert.deepEqual([world.disk.readSmall(path).toString(), world.warnings.length], ['0\n0\n', 1])
})

test('the scrubber rebuilds a time index that was truncated while the broker was down', async () => {
  const { world, log } = await filled()
  await log.close()
  const path = `${directory}/${'0'.repeat(20)}.timeindex`
  const file = world.disk.open(path, { create: false })
  file.truncate(12)
  file.close()
  const again = await world.open({ recoveryPoint: 80, cleanShutdown: true })
  await again.scrub(options)
  assert.equal((await again.offsetForTimestamp(1_000_049))?.offset, 7)
})

test('the scrubber repairs nothing in a valid log, after any sequence of operations', async () => {
  for (let seed = 1; seed <= 100; seed++) {
    const prng = new Prng(seed)
    const world = new LogWorld({ indexIntervalBytes: prng.pick([0, 100, 700]), segmentBytes: 3000 }).withoutTail()
    const leaders = { epoch: 1 }
    let log = await world.open()
    for (let step = 0; step < 60; step++) log = await someChange(world, log, prng, leaders)
    world.warnings.length = 0
    assert.deepEqual([(await log.scrub(options)).corruption, world.warnings], [null, []], `seed ${seed}`)
  }
})

/** Applies a random operation. `leaders.epoch` never decreases, even after a truncation. */
async function someChange(world: LogWorld, log: PartitionLog, prng: Prng, leaders: { epoch: number }): Promise<PartitionLog> {
  const { logStartOffset: start, logEndOffset: end } = log
  if (prng.chance(0.1)) leaders.epoch += 1
  switch (prng.chance(0.8) ? 'append' : prng.pick(['truncate', 'roll', 'delete', 'lead', 'close', 'die'] as const)) {
    case 'append': {
      const batch = { timestamp: 1_000_000 + prng.below(1000), records: prng.between(1, 5), valueBytes: prng.below(200) }
      log.appendAsLeader(buildTestBatch(batch), leaders.epoch, world.clock.now)
      return log
    }
    case 'truncate':
      log.truncateTo(prng.between(start, end))
      return log
    case 'roll':
      log.roll(world.clock.now)
      return log
    case 'delete':
      log.advanceLogStartOffset(prng.between(start, end))
      return log
    case 'lead':
      // The new leader may never append anything.
      leaders.epoch += 1
      log.assignEpochStart(leaders.epoch, end)
      if (prng.chance(0.5)) log.saveEpochs()
      return log
    case 'close':
      await log.close()
      world.recoveryPoint = log.recoveryPoint
      return world.open({ cleanShutdown: true, logStartOffset: start })
    case 'die':
      log.abandon()
      return world.open({ logStartOffset: start, pageCacheSurvived: true })
  }
}
