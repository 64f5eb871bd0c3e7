// @needs own-process
import assert from 'node:assert/strict'
import fs, { chmodSync, mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, test, type TestContext } from 'node:test'
import { closeLogDirectories } from './private-logs.ts'
import { SystemDisk } from './system/disk.ts'
import { skipOnWindows } from './system/platform-fixture.test.ts'

const digits = '0'.repeat(32)
const logs = ['orders-0', 'orders-0+1', `orders-1.${digits}-stray`, `orders-2.${digits}-delete`, `orders-3.${digits}-future`]
const journals = ['.odradek_journal', 'odradek-journal', 'odradek-journal.17.set-aside']

const modeOf = (...path: string[]): string => (statSync(join(...path)).mode & 0o7777).toString(8)

/** A log directory whose entries everybody can read. */
function logDirectory(t: TestContext, mode: number): string {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-private-'))
  const umask = process.umask(0o022)
  t.after(() => {
    process.umask(umask)
    rmSync(directory, { recursive: true })
  })
  for (const name of [...logs, 'unrelated']) mkdirSync(join(directory, name))
  for (const name of [...journals, '.lock']) writeFileSync(join(directory, name), '')
  chmodSync(directory, mode)
  return directory
}

function warningsOfClosing(directory: string): string[] {
  const warnings: string[] = []
  closeLogDirectories([directory], { write: (_level, _event, message) => void warnings.push(message) })
  return warnings
}

function replaceChmod(t: TestContext, chmod: typeof chmodSync): void {
  const replaced = t.mock.method(fs, 'chmodSync', chmod)
  syncBuiltinESMExports()
  t.after(() => {
    replaced.mock.restore()
    syncBuiltinESMExports()
  })
}

function assertClosesOnlyEntries(directory: string, mode: string): void {
  assert.deepEqual(warningsOfClosing(directory), [])
  assert.deepEqual([modeOf(directory), modeOf(directory, 'unrelated')], [mode, '755'])
  for (const name of logs) assert.equal(modeOf(directory, name), '700', name)
  for (const name of journals) assert.equal(modeOf(directory, name), '600', name)
}

describe('closing the log directories', skipOnWindows('it has no modes'), () => {
  for (const [name, before, after] of [
    ['the usual umask', 0o755, '700'],
    ["an operator's group of readers", 0o750, '750'],
    ["OpenShift's group 0", 0o775, '770'],
    ['the root of a volume with fsGroup', 0o2775, '2770'],
    ['a directory below that root', 0o2755, '2750'],
  ] as const)
    test(`${name} gets mode ${after}`, (t) => {
      const directory = logDirectory(t, before)
      assert.deepEqual([warningsOfClosing(directory), modeOf(directory)], [[], after])
    })

  test('a directory like /tmp stays open, and its logs and journals are closed', (t) => {
    assertClosesOnlyEntries(logDirectory(t, 0o1777), '1777')
  })

  test("in another user's directory, the logs and journals are closed", (t) => {
    const [directory, chmod] = [logDirectory(t, 0o777), fs.chmodSync]
    replaceChmod(t, (path, mode) => {
      if (path === directory) throw Object.assign(new Error('operation not permitted'), { code: 'EPERM' })
      chmod(path, mode)
    })
    assertClosesOnlyEntries(directory, '777')
  })

  test('a link in a directory that others can write is reported, and not followed', (t) => {
    const directory = logDirectory(t, 0o1777)
    symlinkSync(join(directory, 'unrelated'), join(directory, 'linked-0'))
    assert.match(warningsOfClosing(directory).join(), /linked-0/)
    assert.equal(modeOf(directory, 'unrelated'), '755')
  })

  test('a file system that ignores modes is reported before it has records', (t) => {
    const directory = logDirectory(t, 0o777)
    for (const name of [...logs, ...journals]) rmSync(join(directory, name), { recursive: true })
    replaceChmod(t, () => {})
    assert.match(warningsOfClosing(directory).join(), /^Other local accounts can read the logs in .* restrict the mount/)
  })

  test('a missing directory is left to the broker', (t) => {
    assert.deepEqual(warningsOfClosing(join(logDirectory(t, 0o755), 'missing')), [])
  })

  test('a new segment or journal is closed, wherever it is', (t) => {
    const path = join(logDirectory(t, 0o1777), 'unrelated', '0.log')
    new SystemDisk().open(path, { create: true }).close()
    assert.equal(modeOf(path), '640')
  })
})
