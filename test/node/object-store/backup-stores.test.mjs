// @tier integration
// @alone uses short timeouts
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { chmodSync, mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { openBackupStore, openObjectStore } from '../../../dist/node/object-store/open.js'
import { S3Store } from '../../../dist/node/object-store/s3-store.js'
import { SystemClock } from '../../../dist/node/system/clock.js'
import { bytes, defaults, error, reply, serve, stored } from '../../rig/scripted-s3.mjs'

async function bucket(t, steps, { isForBackups = true, clock = new SystemClock() } = {}) {
  const { requests, endpoint } = await serve(t, steps)
  const store = new S3Store(
    { url: 's3://b/p', stallTimeoutMs: 15_000, s3: { ...defaults, endpoint } },
    { environment: {}, clock },
    { isForBackups },
  )
  t.after(() => store.close())
  return { store, requests }
}

const denied = error(403, 'AccessDenied')

test('the files of a backup are private, unless a group shares the location', { skip: process.platform !== 'linux' }, async (t) => {
  const umask = process.umask(0o022)
  t.after(() => process.umask(umask))
  const large = randomBytes(1_500_000)
  for (const [open, rootMode, modes] of [
    [openBackupStore, 0o755, [0o700, 0o600]],
    [openBackupStore, 0o2755, [0o750, 0o640]],
    [openObjectStore, 0o755, [0o750, 0o640]],
  ]) {
    const root = mkdtempSync(join(tmpdir(), 'odradek-store-'))
    t.after(() => rmSync(root, { recursive: true }))
    chmodSync(root, rootMode)
    const store = await open({ url: pathToFileURL(root).href })
    await store.put('a/1', large)
    assert.deepEqual(
      ['a', 'a/1'].map((it) => statSync(join(root, it)).mode & 0o777),
      modes,
    )
    assert.ok(large.equals(await store.get('a/1')))
  }
})

test('a backup follows a policy that demands If-None-Match, and recognizes its own earlier attempt', async (t) => {
  const exists = [error(412, 'PreconditionFailed'), reply(bytes, 200, { etag: '"first"' })]
  const { store, requests } = await bucket(t, [denied, stored, ...exists, ...exists, denied])
  await store.put('a', bytes)
  assert.deepEqual(await store.put('a', bytes), { etag: 'first' })
  assert.deepEqual(
    requests.map((it) => it.headers['if-none-match']),
    [undefined, '*', '*', undefined],
  )
  await assert.rejects(store.put('a', Buffer.from('other')), { problem: 'access-denied', detail: 'exists' })
})

test('a server without conditional writes still reports the missing permission', async (t) => {
  const { store } = await bucket(t, [denied, error(501, 'NotImplemented')])
  await assert.rejects(store.put('a', bytes), /s3:PutObject/)
})

test('only the transfers of a backup may take over two minutes', async (t) => {
  let now = 0
  const clock = Object.assign(new SystemClock(), { mono: () => now })
  const slow = (response) => {
    now += 600_000
    error(500, 'InternalError')(response)
  }
  const steps = [slow, reply(bytes), slow, stored]
  const { store } = await bucket(t, steps, { clock })
  assert.deepEqual(await store.get('a'), bytes)
  await store.put('a', bytes)
  const tiered = await bucket(t, steps, { clock, isForBackups: false })
  await assert.rejects(tiered.store.get('a'), { problem: 'unavailable', detail: 'server-error' })
})

test('objects are deleted singly if a proxy refuses the size of DeleteObjects', async (t) => {
  const { store, requests } = await bucket(t, [reply('<html>', 413), reply('', 204)])
  await store.delete(['a', 'b'])
  assert.deepEqual(
    requests.slice(1).map((it) => `${it.method} ${it.url}`),
    ['DELETE /b/p/a', 'DELETE /b/p/b'],
  )
})

test('a listing shows the archive storage classes', async (t) => {
  const entries = ['DEEP_ARCHIVE', 'GLACIER', 'GLACIER_IR', 'STANDARD'].map(
    (it) => `<Contents><Key>p/${it}</Key><StorageClass>${it}</StorageClass></Contents>`,
  )
  const { store } = await bucket(t, [reply(`<ListBucketResult>${entries.join('')}</ListBucketResult>`)])
  assert.deepEqual(
    (await store.list('')).objects.map((it) => it.hasArchiveClass === true),
    [true, true, false, false],
  )
})
