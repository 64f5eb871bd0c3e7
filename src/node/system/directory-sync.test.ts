// @needs own-process
import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { DirectorySync } from './directory-sync.ts'
import { skipOutsideLinux } from './platform-fixture.test.ts'

const missing = join(tmpdir(), 'odradek-no-such-directory')

test('a directory is opened for fsync on every platform except Windows', async () => {
  const log = { write: () => assert.fail('nothing is logged') }
  const windows = new DirectorySync(log, 'win32')
  assert.doesNotThrow(() => windows.syncNow(missing))
  await assert.doesNotReject(windows.sync(missing))
  const linux = new DirectorySync(log, 'linux')
  assert.throws(() => linux.syncNow(missing), { code: 'ENOENT' })
  await assert.rejects(linux.sync(missing), { code: 'ENOENT' })
})

test('a file system without directory fsync, such as /proc, causes one warning', skipOutsideLinux('needs /proc'), async () => {
  const events: string[] = []
  const directorySync = new DirectorySync({ write: (_level, event) => void events.push(event) })
  directorySync.syncNow('/proc')
  await directorySync.sync('/proc')
  assert.deepEqual(events, ['directory-fsync-unsupported'])
})
