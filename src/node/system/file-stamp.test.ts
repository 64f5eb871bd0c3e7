// @needs own-process
import assert from 'node:assert/strict'
import fs, { chmodSync, copyFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileStamp } from './file-stamp.ts'

test('a file keeps its stamp when it is renamed or its mode changes, and a copy has another', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'odradek-stamp-'))
  t.after(() => rmSync(directory, { recursive: true }))
  const path = (name: string): string => join(directory, name)
  writeFileSync(path('a'), 'content')
  const stamp = fileStamp(path('a'))
  assert.match(stamp, /^\d+\.\d+@\d*$/)
  copyFileSync(path('a'), path('copy'))
  renameSync(path('a'), path('b'))
  chmodSync(path('b'), 0o600)
  assert.equal(fileStamp(path('b')), stamp)
  assert.notEqual(fileStamp(path('copy')), stamp)
  assert.equal(fileStamp(path('a')), '')
})

test("a sandbox may hide the device's number, but any other failure to read it is an error", (t) => {
  let code = 'EACCES'
  t.mock.method(fs, 'readFileSync', () => {
    throw Object.assign(new Error(code), { code })
  })
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  assert.match(fileStamp(tmpdir()), /^\d+\.\d+@$/)
  code = 'ENOMEM'
  assert.throws(() => fileStamp(tmpdir()), { code })
})
