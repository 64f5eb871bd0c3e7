// @needs own-process
import assert from 'node:assert/strict'
import fs, { mkdtempSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { failureOf } from '../failures.ts'
import { systemCodeOf } from './file-errors.ts'
import { isReachable, makeDirectories, makeDirectoriesAsync, pathExists, removeTree } from './files.ts'

const skip = process.platform !== 'linux' && 'needs the error numbers and file names of Linux'

function newRoot(t: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), 'odradek-files-'))
  t.after(() => rmSync(root, { recursive: true, force: true }))
  writeFileSync(join(root, 'file'), '')
  return root
}

/** An error as Node builds it if libuv has no name for its number. */
function unnamedError(errno: number): Error {
  const code = `Unknown system error ${errno}`
  return Object.assign(new Error(`${code}: ${code}, write`), { code, errno, syscall: 'write' })
}

test('an error is named by its number', { skip }, () => {
  const names = [-122, -117, -116, -11, -95, -999].map((it) => systemCodeOf(unnamedError(it)))
  assert.deepEqual(names, ['EDQUOT', 'EUCLEAN', 'ESTALE', 'EAGAIN', 'ENOTSUP', 'ERRNO_999'])
  assert.equal(systemCodeOf(Object.assign(new TypeError(), { code: 'ERR_INVALID_ARG_TYPE' })), null)
  assert.equal(failureOf(unnamedError(-122)).message, 'EDQUOT: write.')
})

test('a failed lookup does not count as a missing path', { skip }, (t) => {
  const root = newRoot(t)
  const loop = join(root, 'loop')
  symlinkSync(loop, loop)
  assert.deepEqual(
    ['file', 'missing', 'file/below'].map((it) => pathExists(join(root, it))),
    [true, false, false],
  )
  assert.throws(() => pathExists(loop), { code: 'ELOOP' })
  assert.equal(isReachable(loop), false)
})

for (const [name, make] of Object.entries({ makeDirectories, makeDirectoriesAsync })) {
  test(`${name} gives each new directory the mode, and refuses a file`, { skip }, async (t) => {
    const root = newRoot(t)
    for (let run = 0; run < 2; run++) await make(join(root, 'a/b/c'), 0o700)
    for (const it of ['a', 'a/b', 'a/b/c']) assert.equal(statSync(join(root, it)).mode & 0o777, 0o700)
    await assert.rejects(async () => make(join(root, 'file')), { code: 'EEXIST' })
    await assert.rejects(async () => make(join(root, 'file/a/b')), { code: 'ENOTDIR' })
  })

  test(`${name} creates a directory that another process deletes at the same time`, { skip }, async (t) => {
    const path = join(newRoot(t), 'a')
    const taken = Object.assign(new Error('EEXIST'), { code: 'EEXIST' })
    t.mock.method(fs, 'mkdirSync').mock.mockImplementationOnce(() => assert.fail(taken))
    t.mock.method(fs.promises, 'mkdir').mock.mockImplementationOnce(() => Promise.reject<never>(taken))
    syncBuiltinESMExports()
    t.after(() => {
      t.mock.restoreAll()
      syncBuiltinESMExports()
    })
    await make(path)
    assert.ok(statSync(path).isDirectory())
  })
}

test('removeTree deletes names in any encoding, and follows no link', { skip }, (t) => {
  const root = newRoot(t)
  const tree = join(root, 'tree')
  makeDirectories(join(tree, 'inner'))
  writeFileSync(Buffer.concat([Buffer.from(`${tree}/inner/`), Buffer.from([0xe4])]), '')
  symlinkSync(root, join(tree, 'link'))
  removeTree(tree)
  removeTree(tree)
  assert.deepEqual(readdirSync(root), ['file'])
})
