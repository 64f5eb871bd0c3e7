import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { buildTestBatch } from '../../sim/log-world.ts'
import { config, topicId, World } from './fixture.test.ts'

const indexed = { ...config, indexIntervalBytes: 0 }
const first = `data/t-0/${'0'.repeat(20)}`

function kill(world: World): void {
  world.disk.kill()
  world.files.closeAll()
}

/** Creates a log of three batches whose recovery point is its end: the broker shuts down cleanly, restarts, and is killed while idle. */
async function idleLog(): Promise<World> {
  const world = new World()
  const directory = await world.opened()
  const log = await directory.create('t', 0, topicId, indexed)
  for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
  await directory.closeCleanly(() => null, 5)
  await (await world.opened()).writeCheckpoints(() => null)
  kill(world)
  return world
}

/** Starts the directory, shuts it down cleanly, and returns the error with which the log failed to open. */
async function refusalOf(world: World): Promise<string> {
  const directory = world.open()
  const { failed } = await directory.openAll(() => indexed)
  await directory.closeCleanly(() => null, 5)
  world.files.closeAll()
  return failed[0]?.error.message ?? ''
}

describe('a log that failed to open', () => {
  test('because of a corrupt base offset fails again after a clean shutdown', async () => {
    const world = await idleLog()
    const file = world.disk.open(`${first}.log`, { create: false })
    const offset = Buffer.alloc(8)
    offset.writeBigInt64BE(7n)
    file.write(file.size() / 3, [offset])
    for (let start = 1; start <= 3; start++) assert.match(await refusalOf(world), /below the recovery point 3/, `start ${start}`)
  })

  test('for lack of space gets complete indexes once space is free, even after a clean shutdown', async () => {
    const world = await idleLog()
    const size = world.disk.sizeOf(`${first}.index`)
    world.disk.fault = (action, path) => (action === 'write' && path.endsWith('index') ? 'ENOSPC' : null)
    assert.match(await refusalOf(world), /ENOSPC/)
    world.disk.fault = () => null
    assert.equal(await refusalOf(world), '')
    assert.deepEqual([size > 0, world.disk.sizeOf(`${first}.index`)], [true, size])
  })

  test('because of corruption at the end of a rolled segment fails again after any crash', async () => {
    for (let seed = 0; seed <= 8; seed++) {
      const world = new World()
      const directory = await world.opened()
      await directory.markRunning(5)
      const log = await directory.create('t', 0, topicId, config)
      for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
      log.roll(0)
      log.appendAsLeader(buildTestBatch(), 1, 0)
      await log.flush()
      kill(world)
      const file = world.disk.open(`${first}.log`, { create: false })
      file.write(file.size() - 5, [Buffer.from('bad')])
      file.syncNow()
      const again = world.open()
      assert.match((await again.openAll(() => config)).failed[0]?.error.message ?? '', /which a process crash cannot cause/)
      await again.writeCheckpoints(() => null)
      // Seed 0 is a process crash. The other seeds are power failures that each lose different writes.
      if (seed === 0) world.disk.kill()
      else world.disk.crash(new Prng(seed))
      world.files.closeAll()
      assert.match(await refusalOf(world), /below the recovery point 3/, `seed ${seed}`)
    }
  })
})

test('after a clean shutdown, a log without a stored recovery point is recovered from its last segment only', async () => {
  const world = new World()
  const directory = await world.opened()
  const log = await directory.create('t', 0, topicId, config)
  for (let i = 0; i < 3; i++) log.appendAsLeader(buildTestBatch(), 1, 0)
  log.roll(0)
  log.appendAsLeader(buildTestBatch(), 1, 0)
  await directory.closeCleanly(() => null, 5)
  world.files.closeAll()
  // Apache Kafka's cleaner leaves such gaps between segments.
  const file = world.disk.open(`${first}.log`, { create: false })
  file.truncate((file.size() / 3) * 2)
  world.disk.replaceSmallSync('data/recovery-point-offset-checkpoint', 'nonsense')
  const found = (await world.opened()).logs.get('t-0')
  assert.deepEqual([found?.logStartOffset, found?.logEndOffset], [0, 4])
  assert.equal(world.disk.exists(`data/t-0/${'3'.padStart(20, '0')}.log`), true)
})
