// @tier integration, full
// @needs only-cpu
// @seconds 55
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { checkLog, CrashWorld, powerSeeds, recoveryStride } from './fixture.test.ts'
import { type Operation, operations } from './operations.test.ts'

interface Point {
  readonly change: number
  readonly sectors: number
}

/** Lists the crash points of `work`: every disk operation, and every sector boundary within a write. */
async function pointsOf(world: CrashWorld, work: () => Promise<unknown>): Promise<readonly Point[]> {
  const points: Point[] = []
  const first = world.disk.changes
  world.disk.onChange = (action, _path, sectors) => {
    const change = world.disk.changes - first
    for (let torn = 0; torn < (action === 'write' ? sectors : 1); torn++) points.push({ change, sectors: torn })
  }
  await work()
  world.disk.onChange = () => undefined
  // One more point lies after the last operation.
  return [...points, { change: world.disk.changes - first, sectors: 0 }]
}

async function prepared(operation: Operation): Promise<CrashWorld> {
  const world = new CrashWorld(operation.config ?? {})
  await world.open()
  world.knownOf('t')
  await operation.prepare(world)
  return world
}

/** Runs `work` with a crash at `point`. Returns false if the crash interrupted it. */
async function runWithCrash(world: CrashWorld, point: Point, work: () => Promise<unknown>): Promise<boolean> {
  world.disk.crashAfter(world.disk.changes + point.change, point.sectors)
  try {
    await work()
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return false
  }
}

async function check(world: CrashWorld, isProcessCrash: boolean): Promise<void> {
  const directory = await world.open()
  while (await directory.removeDeleted());
  assert.deepEqual(
    world.disk.list('data').filter((name) => name.endsWith('-delete')),
    [],
  )
  await checkLogs(world, isProcessCrash)
  await checkWithoutIndexes(world)
  await checkLogs(world, isProcessCrash)
  await checkUsable(world)
}

async function checkLogs(world: CrashWorld, isProcessCrash: boolean): Promise<void> {
  for (const [topic, known] of world.known) {
    const log = world.directory.logs.get(`${topic}-0`)
    if (log === undefined || log.topicId === null) {
      assert.ok(!known.mustExist || (known.durable === 0 && !isProcessCrash) || known.end === 0, `${topic} is missing`)
      continue
    }
    if (known.mustExist || log.logEndOffset > 0) await checkLog(log, known, isProcessCrash)
    const leftovers = world.disk.list(log.directory).filter((name) => /\.(deleted|cleaned|swap|tmp)$/.test(name))
    assert.deepEqual(leftovers, [])
  }
}

/** Indexes are derived data: the log must open in the same state without them (S-3). */
async function checkWithoutIndexes(world: CrashWorld): Promise<void> {
  const described = describeAll(world)
  world.crash(null)
  for (const topic of world.known.keys()) {
    const path = `data/${topic}-0`
    if (!world.disk.exists(path)) continue
    for (const name of world.disk.list(path)) if (name.endsWith('index')) world.disk.remove(`${path}/${name}`)
  }
  await world.open()
  assert.deepEqual(describeAll(world), described, 'the log is the same without its indexes')
}

/** Leaves out the epochs, which `checkLog` compares with the batches. */
function describeAll(world: CrashWorld): readonly unknown[] {
  const logs = [...world.directory.logs].sort(([a], [b]) => (a < b ? -1 : 1))
  return logs.map(([, log]) => ({ ...log.describe(), flushed: 0, epochs: [] }))
}

/** Checks that the logs accept appends, shut down cleanly, and reopen in the same state. */
async function checkUsable(world: CrashWorld): Promise<void> {
  for (const log of world.directory.logs.values()) {
    const known = world.knownOf(log.topic)
    known.epoch = log.latestEpoch + 1
    known.append(log, { records: 3 })
  }
  const described = describeAll(world)
  await world.directory.closeCleanly((log) => log.logEndOffset, 1)
  world.crash(null)
  await world.open()
  assert.deepEqual(describeAll(world), described, 'the log is the same after a clean restart')
}

/** Crashes at `point` and, if `again` is given, once more during recovery. Without `again`, returns the crash points of the recovery. */
async function oneCrash(operation: Operation, point: Point, seed: number | null, again: Point | null): Promise<readonly Point[]> {
  const world = await prepared(operation)
  await runWithCrash(world, point, () => operation.run(world))
  world.crash(seed)
  if (again !== null) {
    await runWithCrash(world, again, () => world.open())
    world.crash(seed)
    await check(world, seed === null)
    return []
  }
  const points = await pointsOf(world, () => world.open())
  world.crash(null)
  await check(world, seed === null)
  return points
}

interface Row {
  readonly name: string
  readonly points: number
  readonly torn: number
  crashes: number
  inRecovery: number
}

async function enumerate(operation: Operation): Promise<Row> {
  const whole = await prepared(operation)
  const points = await pointsOf(whole, () => operation.run(whole))
  const row = {
    name: operation.name,
    points: points.length,
    torn: points.filter(({ sectors }) => sectors > 0).length,
    crashes: 0,
    inRecovery: 0,
  }
  const seeds: readonly (number | null)[] = [null, ...Array.from({ length: powerSeeds }, (_, i) => i + 1)]
  // The stride counts from the middle, so that an operation with few points is also recovered from a half-finished state.
  const middle = points.length >> 1
  for (const [i, point] of points.entries()) {
    for (const seed of seeds) {
      const where = `${operation.name}: ${seed === null ? 'process crash' : `power failure ${seed}`} at change ${point.change}+${point.sectors}`
      const recovery = await withContext(where, () => oneCrash(operation, point, seed, null))
      row.crashes += 1
      // Recovery is crashed only after the process crash and the first power failure.
      if ((seed !== null && seed > 1) || (i - middle) % recoveryStride !== 0) continue
      for (const again of recovery) {
        await withContext(`${where}, then ${again.change}+${again.sectors} of the recovery`, () => oneCrash(operation, point, seed, again))
        row.inRecovery += 1
      }
    }
  }
  return row
}

async function withContext<T>(where: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work()
  } catch (error) {
    throw new Error(`${where}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
  }
}

describe('a log directory is consistent after a crash at any point of an operation or of the subsequent recovery', () => {
  const rows: Row[] = []
  for (const operation of operations) {
    test(operation.name, async () => {
      const row = await enumerate(operation)
      rows.push(row)
      assert.ok(row.points > 2)
    })
  }
  after(() => {
    const lines = rows.map(
      ({ name, points, torn, crashes, inRecovery }) => `| ${name} | ${points} | ${torn} | ${crashes} | ${inRecovery} |`,
    )
    console.log(
      ['| operation | points | of these within a write | crashes | crashes in the recovery |', '|---|---|---|---|---|', ...lines].join(
        '\n',
      ),
    )
  })
})
