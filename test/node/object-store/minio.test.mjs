// @tier integration
// The S3 store against a real server.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, before, describe, test } from 'node:test'
import { probeStore } from '../../../dist/base/object-store-probe.js'
import { objectStoreSettings } from '../../../dist/config/object-store-settings.js'
import { keysOf, streamed, testStoreContract } from '../../../dist/node/object-store/contract-fixture.test.js'
import { openObjectStore } from '../../../dist/node/object-store/open.js'
import { without } from '../../rig/peers.mjs'
import { startS3Server } from '../../rig/s3-server.mjs'

describe('the S3 store on MinIO', { skip: without('minio') }, () => {
  let server
  before(async () => (server = await startS3Server()))
  after(() => server.stop())

  function open(changes = {}) {
    const own = Object.entries({ url: `${server.url}/${randomUUID()}`, ...changes }).map(([name, it]) => [
      `odradek.remote.storage.${name}`,
      it,
    ])
    return openObjectStore(objectStoreSettings(new Map([...Object.entries(server.properties), ...own])))
  }

  testStoreContract(open)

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
      [{ url: 's3://other' }, /the bucket other does not exist/],
      [{ 's3.access.key.id': 'other' }, /the access key is unknown/],
      [{ 's3.secret.access.key': 'other' }, /the secret access key is wrong/],
    ]) {
      const store = await open(changes)
      assert.match(await probeStore(store, 'probe'), message)
      await assert.rejects(store.put('a', streamed(Buffer.alloc(30_000_000))), message)
    }
  })
})
