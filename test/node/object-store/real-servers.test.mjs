// @tier integration
// @seconds 25
// The S3 store against real servers.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import { probeStore } from '../../../dist/base/object-store-probe.js'
import { objectStoreSettings } from '../../../dist/config/object-store-settings.js'
import { keysOf, streamed, testStoreContract } from '../../../dist/node/object-store/contract-fixture.test.js'
import { openObjectStore } from '../../../dist/node/object-store/open.js'
import { S3Store } from '../../../dist/node/object-store/s3-store.js'
import { SystemClock } from '../../../dist/node/system/clock.js'
import { without } from '../../rig/peers.mjs'
import { kmsKeyId, startS3Server } from '../../rig/s3-server.mjs'

for (const kind of ['minio', 'seaweedfs']) describe(`the S3 store on ${kind}`, { skip: without(kind) }, () => testServer(kind))

function testServer(kind) {
  let server
  before(async () => (server = await startS3Server(kind)))
  after(() => server.stop())

  function open(changes = {}) {
    const own = Object.entries({ url: `${server.url}/${randomUUID()}`, ...changes }).map(([name, it]) => [
      `odradek.remote.storage.${name}`,
      it,
    ])
    return openObjectStore(objectStoreSettings(new Map([...Object.entries(server.properties), ...own])))
  }

  testStoreContract(open, { keepsEmptyFolders: kind === 'seaweedfs' })

  test('lists and deletes more objects than fit in one request', async () => {
    const store = await open()
    const keys = Array.from({ length: 1_005 }, (_, at) => `${10_000 + at}/a`)
    await Promise.all(keys.map((key) => store.put(key, Buffer.from(key))))
    assert.deepEqual(await keysOf(store, ''), keys)
    assert.equal((await keysOf(store, '', { isShallow: true })).length, keys.length)
    await store.delete(keys)
    assert.deepEqual(await keysOf(store, ''), [])
  })

  test('names a wrong bucket, key and secret, also during a large upload', async () => {
    for (const [changes, message] of [
      // SeaweedFS creates a missing bucket for an administrator.
      ...(kind === 'minio' ? [[{ url: 's3://other' }, /the bucket other does not exist/]] : []),
      [{ 's3.access.key.id': 'other' }, /the access key is unknown/],
      [{ 's3.secret.access.key': 'other' }, /the secret access key is wrong/],
    ]) {
      const store = await open(changes)
      assert.match(await probeStore(store, 'probe'), message)
      await assert.rejects(store.put('a', streamed(Buffer.alloc(30_000_000))), message)
    }
  })

  test('the server applies the encryption and the storage class', async () => {
    const kms = { 's3.sse': 'aws:kms', 's3.sse.kms.key.id': kmsKeyId, 's3.sse.bucket.key.enable': 'true' }
    // SeaweedFS has no KMS of its own.
    for (const encryption of [{ 's3.sse': 'AES256' }, ...(kind === 'minio' ? [kms] : [])]) {
      const store = await open({ url: server.url, 's3.storage.class': 'REDUCED_REDUNDANCY', ...encryption })
      assert.equal(await probeStore(store, 'probe'), null)
      const { etag } = await store.put('encrypted', streamed(Buffer.alloc(9_000_000)))
      assert.equal((await store.list('encrypted')).objects[0].etag, etag)
      const { headers } = await server.request('HEAD', '/odradek/tiered/encrypted')
      assert.equal(headers.get('x-amz-server-side-encryption'), encryption['s3.sse'])
      assert.equal(headers.get('x-amz-storage-class'), 'REDUCED_REDUNDANCY')
    }
  })

  test('works with a clock that is an hour ahead or behind', async (t) => {
    const realNow = Date.now
    for (const skewMs of [3_600_000, -3_600_000]) {
      t.mock.method(Date, 'now', () => realNow() + skewMs)
      const warnings = []
      const log = { write: (_level, _event, message) => warnings.push(message) }
      const deps = { environment: {}, clock: Object.assign(new SystemClock(), { wall: Date.now }), log }
      const store = new S3Store(objectStoreSettings(new Map(Object.entries(server.properties))), deps)
      assert.equal(await probeStore(store, 'skewed'), null)
      assert.match(warnings.join(), skewMs > 0 ? /s ahead of the S3 server/ : /s behind the S3 server/)
      t.mock.restoreAll()
    }
  })
}
