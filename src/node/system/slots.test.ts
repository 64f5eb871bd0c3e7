// @needs own-process
import assert from 'node:assert/strict'
import fs, { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { File } from '../../base/ports.ts'
import { OpenFiles } from '../../log/open-files.ts'
import { SystemDisk } from './disk.ts'
import { divideThreadPool, slotsOf } from './slots.ts'

const disk = new SystemDisk()
const never = (): Promise<void> => new Promise(() => {})

/** Log directories in which an fdatasync hangs until the test completes it, while `state.isHung`. */
function setUp(t: TestContext, poolSize: number, names: readonly string[]) {
  const root = mkdtempSync(join(tmpdir(), 'odradek-slots-'))
  const logDirs = names.map((name) => join(root, name))
  const metadataLog = join(logDirs[0] ?? root, '__cluster_metadata-0')
  for (const path of [...logDirs, metadataLog]) mkdirSync(path)
  divideThreadPool(poolSize, logDirs, metadataLog)
  const held: (() => void)[] = []
  const state = { isHung: true }
  const mock = t.mock.method(fs, 'fdatasync', (_: number, done: (error: null) => void) =>
    state.isHung ? held.push(() => done(null)) : done(null),
  )
  syncBuiltinESMExports()
  const files: File[] = []
  const syncs: Promise<void>[] = []
  t.after(async () => {
    state.isHung = false
    for (const complete of held) complete()
    await Promise.all(syncs)
    for (const file of files) file.close()
    mock.mock.restore()
    syncBuiltinESMExports()
    rmSync(root, { recursive: true, force: true })
  })
  const open = (name: string): File => {
    const file = disk.open(join(root, name, `${files.length}.log`), { create: true })
    files.push(file)
    return file
  }
  /** Requests more fsyncs than any pool here can run. Resolves with the number that have started in all directories. */
  const flood = async (name: string): Promise<number> => {
    const file = open(name)
    for (let count = 0; count < 100; count++) syncs.push(file.sync())
    await setImmediate()
    return held.length
  }
  return { root, held, state, open, flood }
}

for (const [poolSize, directoryCount, first, all] of [
  [1, 1, 1, 1],
  [4, 1, 3, 3],
  [4, 2, 2, 3],
  [16, 2, 4, 8],
  [64, 1, 32, 32],
  [64, 4, 8, 32],
  [64, 24, 2, 34],
] as const) {
  test(`${poolSize} threads run ${first} fsyncs for one of ${directoryCount} log directories, and ${all} for all`, async (t) => {
    const names = Array.from({ length: directoryCount }, (_, at) => `logs${at + 1}`)
    const { held, flood } = setUp(t, poolSize, names)
    assert.equal(await flood('logs1'), first)
    for (const name of names) await flood(name)
    assert.equal(held.length, all)
  })
}

test('hung fsyncs block neither reads, the metadata log, nor another log directory', async (t) => {
  const { root, state, open, flood } = setUp(t, 64, ['logs', 'logs2'])
  await flood('logs')
  const checkpoints = Array.from({ length: 10 }, () => slotsOf(join(root, 'logs')).opens.run(never))
  state.isHung = false
  const file = open('logs')
  file.write(0, [Buffer.from('record')])
  assert.equal(await file.readAsync(0, Buffer.alloc(10)), 6)
  await open('logs/__cluster_metadata-0').sync()
  await open('logs2').sync()
  await Promise.race([disk.replaceSmall(join(root, 'logs2', 'checkpoint'), '1'), ...checkpoints])
  await disk.discardTree(join(root, 'logs2', 'checkpoint'))
  assert.equal(disk.exists(join(root, 'logs2', 'checkpoint')), false)
})

test('hung reads take at most a quarter of the pool, and do not block another log directory', async (t) => {
  const { root, open } = setUp(t, 64, ['a', 'b'])
  let running = 0
  for (let count = 0; count < 100; count++) void slotsOf(join(root, 'a', 'f')).transfers.run(() => ((running += 1), never()))
  assert.equal(await open('b').readAsync(0, Buffer.alloc(1)), 0)
  assert.equal(running, 8)
})

test('a file that is closed while its reads wait for a slot stays readable for them', async (t) => {
  const file = setUp(t, 4, ['logs']).open('logs')
  file.write(0, [Buffer.from('x')])
  const reads = Array.from({ length: 20 }, () => file.readAsync(0, Buffer.alloc(1)))
  file.close()
  assert.deepEqual(await Promise.all(reads), Array(20).fill(1))
})

test('an urgent fsync overtakes the queue, but still waits for a hung disk', async (t) => {
  const { held, open, flood } = setUp(t, 64, ['logs'])
  await flood('logs')
  const probe = open('logs').sync(true)
  assert.equal(await Promise.race([probe, setImmediate('waiting')]), 'waiting')
  held.shift()?.()
  await setImmediate()
  held.pop()?.()
  await probe
})

test('the flushes of a hung log directory leave pinned files to the others', async () => {
  const files = new OpenFiles(disk, 32, 2)
  let running = 0
  for (let count = 0; count < 100; count++) void files.flushSlotsOf('/a').run(() => ((running += 1), never()))
  await files.flushSlotsOf('/b').run(() => Promise.resolve())
  assert.equal(running, 4)
})
