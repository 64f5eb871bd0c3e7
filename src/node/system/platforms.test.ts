// @needs own-process
import assert from 'node:assert/strict'
import childProcess from 'node:child_process'
import fs from 'node:fs'
import { test } from 'node:test'
import { SystemDisk } from './disk.ts'
import { pretendPlatform } from './platform-fixture.test.ts'

function fail(code: string): never {
  throw Object.assign(new Error(code), { code })
}

test('on macOS the boot id comes from sysctl, once', (t) => {
  const uuid = '0A1B2C3D-0000-4000-8000-123456789ABC'
  const sysctl = t.mock.method(childProcess, 'execFileSync', () => `${uuid}\n`)
  pretendPlatform(t, 'darwin')
  const disk = new SystemDisk().allowEstimatedBootId()
  assert.deepEqual([disk.bootId(), disk.bootId(), sysctl.mock.callCount()], [uuid, uuid, 1])
})

for (const [situation, platform, read] of [
  ['on Windows', 'win32', () => fail('ENOENT')],
  ['without /proc', 'linux', () => fail('ENOENT')],
  ['with a masked boot_id file', 'linux', () => ''],
  ['if sysctl fails', 'darwin', () => fail('EPERM')],
] as const) {
  test(`${situation}, a server has no boot id, and a development cluster has an estimate`, (t) => {
    t.mock.method(fs, 'readFileSync', read)
    t.mock.method(childProcess, 'execFileSync', read)
    pretendPlatform(t, platform)
    assert.equal(new SystemDisk().bootId(), null)
    assert.match(new SystemDisk().allowEstimatedBootId().bootId() ?? '', /^booted at \d+$/)
  })
}

test('on Windows the rename of a file that is in use is retried, and then fails with EBUSY', (t) => {
  let refusals = 2
  const rename = t.mock.method(fs, 'renameSync', () => (refusals-- > 0 ? fail('EPERM') : undefined))
  t.mock.method(Atomics, 'wait', () => 'timed-out')
  pretendPlatform(t, 'win32')
  new SystemDisk().rename('a', 'b')
  assert.equal(rename.mock.callCount(), 3)
  refusals = Infinity
  assert.throws(() => new SystemDisk().rename('a', 'b'), { name: 'DiskError', code: 'EBUSY' })
})
