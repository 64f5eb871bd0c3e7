// @needs own-process
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { Ballast, ballastFileName } from '../../log/ballast/ballast.ts'
import { loadArrival, storeArrival } from '../../log/segments/stored-arrival.ts'
import { writeSmall } from '../../log/small-file.ts'
import { SystemClock } from './clock.ts'
import { SystemDisk } from './disk.ts'
import { skipOnWindows, skipWithoutJunctions } from './platform-fixture.test.ts'

function temporaryDirectory(t: TestContext): string {
  const path = mkdtempSync(join(tmpdir(), 'odradek-disk-'))
  t.after(() => rmSync(path, { recursive: true, force: true }))
  return path
}

const disk = new SystemDisk()

test('synchronous and asynchronous reads and writes use the given positions', async (t) => {
  const file = disk.open(join(temporaryDirectory(t), 'f'), { create: true })
  file.write(0, [Buffer.from('hello '), Buffer.from('world')])
  await file.writeAsync(11, [Buffer.from('!'), Buffer.alloc(0), Buffer.from('?')])
  await file.sync()
  file.syncNow()
  assert.equal(file.size(), 13)
  const into = Buffer.alloc(20)
  assert.equal(file.read(6, into), 7)
  assert.equal(into.toString('utf8', 0, 7), 'world!?')
  assert.equal(await file.readAsync(0, into.subarray(0, 5)), 5)
  assert.equal(into.toString('utf8', 0, 5), 'hello')
  assert.equal(await file.readAsync(100, into), 0)
  file.truncate(3)
  assert.equal(file.size(), 3)
  file.close()
})

test("a file's modification time holds the mark of an arrival", (t) => {
  const path = join(temporaryDirectory(t), 'f')
  writeFileSync(path, 'records')
  for (const isConfirmed of [true, false]) {
    assert.ok(storeArrival(disk, path, { time: 1_800_000_000_123, isConfirmed }))
    const { modifiedAt } = disk.timesOf(path)
    assert.deepEqual(loadArrival(disk, path, modifiedAt, !isConfirmed), { time: 1_800_000_001_000, isConfirmed })
  }
})

test('a file without write permission can be opened for reading only', (t) => {
  const path = join(temporaryDirectory(t), 'f')
  writeFileSync(path, 'snapshot', { mode: 0o444 })
  const file = disk.open(path, { create: false, readOnly: true })
  assert.equal(file.read(0, Buffer.alloc(20)), 8)
  // Root ignores the permission, so the failing write shows how the file was opened.
  assert.throws(() => file.write(0, [Buffer.from('x')]), DiskError)
  file.close()
})

test('a write of more buffers than one system call accepts is complete', (t) => {
  const file = disk.open(join(temporaryDirectory(t), 'f'), { create: true })
  const parts = Array.from({ length: 5_000 }, (_, at) => Buffer.from([at & 0xff]))
  file.write(0, parts)
  const back = Buffer.alloc(5_000)
  assert.equal(file.read(0, back), 5_000)
  assert.deepEqual(back, Buffer.concat(parts))
  file.close()
})

test('failures are DiskErrors with the system error code', (t) => {
  const path = temporaryDirectory(t)
  const code = (run: () => unknown): string => {
    try {
      run()
    } catch (error) {
      return error instanceof DiskError ? error.code : String(error)
    }
    return 'none'
  }
  assert.equal(
    code(() => disk.open(join(path, 'no'), { create: false })),
    'ENOENT',
  )
  assert.equal(
    code(() => disk.list(join(path, 'no'))),
    'ENOENT',
  )
  assert.equal(
    code(() => disk.readSmall(join(path, 'no'))),
    'ENOENT',
  )
  assert.equal(
    code(() => disk.remove(join(path, 'no'))),
    'none',
  )
  assert.equal(
    code(() => disk.removeTree(join(path, 'no'))),
    'none',
  )
  const file = disk.open(join(path, 'f'), { create: true })
  file.close()
  assert.equal(
    code(() => file.write(0, [Buffer.from('x')])),
    'EBADF',
  )
})

test('a full disk causes ENOSPC', { skip: !existsSync('/dev/full') && 'needs /dev/full' }, async () => {
  const file = disk.open('/dev/full', { create: false })
  assert.throws(() => file.write(0, [Buffer.from('x')]), { name: 'DiskError', code: 'ENOSPC' })
  await assert.rejects(file.writeAsync(0, [Buffer.from('x')]), { name: 'DiskError', code: 'ENOSPC' })
  file.close()
})

test('a file that is closed during a read keeps its descriptor until the read completes', async (t) => {
  const path = temporaryDirectory(t)
  const file = disk.open(join(path, 'a'), { create: true })
  file.write(0, [Buffer.alloc(100_000, 1)])
  const into = Buffer.alloc(100_000)
  const reading = file.readAsync(0, into)
  file.close()
  const other = disk.open(join(path, 'b'), { create: true })
  other.write(0, [Buffer.alloc(100_000, 2)])
  await reading
  assert.ok(into.every((byte) => byte === 1))
  other.close()
})

test('a small file is replaced atomically, and the latest content wins', async (t) => {
  const path = temporaryDirectory(t)
  const target = join(path, 'small')
  const all = [1, 2, 3, 4, 5].map((n) => disk.replaceSmall(target, `async ${n}`))
  disk.replaceSmallSync(target, 'now')
  await Promise.all(all)
  assert.equal(disk.readSmall(target).toString(), 'now')
  await disk.replaceSmall(target, Buffer.from('later'))
  assert.equal(disk.readSmall(target).toString(), 'later')
  assert.deepEqual(disk.list(path), ['small'])
})

test('a lock excludes this process and others, and is free again after release', (t) => {
  const path = join(temporaryDirectory(t), '.lock')
  const lock = disk.lock(path)
  assert.throws(() => disk.lock(path), { code: 'EAGAIN' })
  assert.throws(() => new SystemDisk().lock(path), { code: 'EAGAIN' })
  lock.release()
  disk.lock(path).release()
  assert.equal(disk.exists(path), false)
})

test('a lock taken early has one user at a time, and outlasts that user', (t) => {
  const directory = temporaryDirectory(t)
  const path = join(directory, '.lock')
  const own = new SystemDisk()
  own.lockEarly(path)
  const lock = own.lock(`${directory}//.lock`)
  assert.throws(() => own.lock(path), { code: 'EAGAIN' })
  lock.release()
  assert.throws(() => disk.lock(path), { code: 'EAGAIN' }, 'the controller may still be running')
  own.releaseEarlyLocks()
  disk.lock(path).release()
})

test('space is reported in bytes', (t) => {
  const { free, total } = disk.space(temporaryDirectory(t))
  assert.ok(total > 0 && free >= 0 && free <= total)
})

test('writeSmall and a concurrent replaceSmall of the same file do not corrupt it', async (t) => {
  const path = join(temporaryDirectory(t), 'leader-epoch-checkpoint')
  writeSmall(disk, path, 'first')
  for (let n = 0; n < 50; n += 1) {
    const replacing = disk.replaceSmall(path, `replaced ${n}`)
    for (let round = 0; round < n % 7; round += 1) await new Promise((resolve) => setImmediate(resolve))
    writeSmall(disk, path, `written ${n}`)
    await replacing
    assert.ok([`replaced ${n}`, `written ${n}`].includes(readFileSync(path, 'utf8')))
  }
})

const defersFreeing = skipOnWindows('Windows frees the blocks of a deleted file in the calling thread')

/** The number of pending thread pool calls. */
const pendingCalls = (): number => process.getActiveResourcesInfo().filter((it) => it === 'FSReqCallback').length

async function waitForIdlePool(): Promise<void> {
  do await new Promise((resolve) => void setImmediate(resolve))
  while (pendingCalls() > 0)
}

test('a file is unlinked immediately, and its blocks are freed in the thread pool', defersFreeing, async (t) => {
  const directory = temporaryDirectory(t)
  const path = join(directory, 'f')
  const whileRead = (): void => {
    const file = disk.open(path, { create: false })
    unlinkSync(path)
    file.close()
  }
  const ways = [
    { go: () => disk.remove(path), left: [] },
    { go: whileRead, left: [] },
    { go: () => writeSmall(disk, path, 'new'), left: ['f'] },
    { go: () => disk.replaceSmallSync(path, 'new'), left: ['f'] },
  ]
  for (const { go, left } of ways) {
    await waitForIdlePool()
    writeFileSync(path, 'old')
    go()
    assert.deepEqual([readdirSync(directory), pendingCalls()], [left, 1])
  }
})

test('deleted files hold a bounded number of descriptors, and release all of them', defersFreeing, async (t) => {
  const path = join(temporaryDirectory(t), 'f')
  await waitForIdlePool()
  const before = readdirSync('/dev/fd').length
  for (let n = 0; n < 600; n += 1) {
    writeFileSync(path, 'x')
    disk.remove(path)
  }
  assert.ok(readdirSync('/dev/fd').length <= before + 256)
  await waitForIdlePool()
  assert.ok(readdirSync('/dev/fd').length <= before)
})

test('the ballast is freed synchronously, because its space is needed immediately', async (t) => {
  const path = temporaryDirectory(t)
  const bytes = 16 * 1024 * 1024
  writeFileSync(join(path, ballastFileName), Buffer.alloc(bytes))
  await waitForIdlePool()
  new Ballast({ disk, clock: new SystemClock(), log: { write: () => {} } }, path, bytes).release(new DiskError('ENOSPC', path, 'write'))
  assert.deepEqual([readdirSync(path), pendingCalls()], [[], 0])
})

test('discardTree deletes recursively in the thread pool, without following links', skipWithoutJunctions(), async (t) => {
  const [path, other] = [temporaryDirectory(t), temporaryDirectory(t)]
  const doomed = join(path, 'd')
  disk.makeDirectory(join(doomed, 'e'))
  for (const file of [join(doomed, 'f'), join(doomed, 'e', 'f'), join(other, 'kept')]) writeFileSync(file, 'x')
  symlinkSync(other, join(doomed, 'link'), 'junction')
  const going = disk.discardTree(doomed)
  assert.deepEqual(disk.list(doomed), ['e', 'f', 'link'])
  await going
  assert.deepEqual([readdirSync(path), readdirSync(other)], [[], ['kept']])
  await disk.discardTree(doomed)
  await disk.discardTree(join(other, 'kept', 'below'))
  // Windows reports an invalid name as missing.
  if (process.platform !== 'win32')
    await assert.rejects(disk.discardTree(join(other, 'x'.repeat(256))), { name: 'DiskError', code: 'ENAMETOOLONG' })
})
