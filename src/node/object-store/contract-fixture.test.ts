// @needs own-process
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { probeStore } from '../../base/object-store-probe.ts'
import type { ObjectStore, StreamedBody } from '../../base/object-store.ts'

/** Reuses one buffer for all chunks, and throws `error` after the last one. */
export function streamed(bytes: Buffer, error?: Error): StreamedBody {
  return {
    sizeBytes: bytes.length,
    async *chunks() {
      const chunk = Buffer.alloc(700_000)
      for (let at = 0; at < bytes.length; at += chunk.length) yield chunk.subarray(0, bytes.copy(chunk, 0, at))
      if (error !== undefined) throw error
    },
  }
}

export async function keysOf(store: ObjectStore, prefix: string, options: Parameters<ObjectStore['list']>[1] = {}): Promise<string[]> {
  const { objects, next } = await store.list(prefix, options)
  return [...objects.map((it) => it.key), ...(next === null ? [] : await keysOf(store, prefix, { ...options, after: next }))]
}

/** The behaviour that all stores share. `open` returns an empty store. */
export function testStoreContract(open: () => Promise<ObjectStore>, { keepsEmptyFolders = false } = {}): void {
  const check = (name: string, run: (store: ObjectStore) => Promise<void>): void =>
    void test(name, async () => {
      const store = await open()
      await run(store).finally(() => store.close())
    })

  check('reads an object whole and in ranges', async (store) => {
    const bytes = randomBytes(1_500_000)
    await store.put('a/data', streamed(bytes))
    assert.ok(bytes.equals(await store.get('a/data')))
    assert.deepEqual(await store.get('a/data', { start: 699_990, length: 20 }), bytes.subarray(699_990, 700_010))
    assert.equal((await store.list('a/')).objects[0]?.sizeBytes, bytes.length)
    for (const start of [bytes.length - 1, bytes.length + 1])
      await assert.rejects(store.get('a/data', { start, length: 2 }), { problem: 'corrupt' })
    await assert.rejects(store.get('a/other'), { problem: 'no-object' })
    await store.put('a/data', Buffer.alloc(0))
    assert.equal((await store.get('a/data')).length, 0)
  })

  check('lists the ETag that the upload returned, which changes with the bytes', async (store) => {
    const first = await store.put('a', Buffer.from('one'))
    assert.equal((await store.list('a')).objects[0]?.etag, first.etag)
    const second = await store.put('a', streamed(Buffer.from('other')))
    assert.equal((await store.list('a')).objects[0]?.etag, second.etag)
    assert.notEqual(first.etag, second.etag)
  })

  check("reads into the caller's buffer, unless the read is cancelled", async (store) => {
    await store.put('a', Buffer.from('abcdef'))
    const into = Buffer.from('.....')
    const reading = new AbortController()
    const cancelled = store.get('a', { start: 0, length: 5, into, signal: reading.signal })
    reading.abort()
    await assert.rejects(cancelled, { problem: 'unavailable' })
    assert.equal(String(await store.get('a', { start: 1, length: 3, into })), 'bcd')
    assert.equal(String(into), 'bcd..')
  })

  check('stores nothing if the body fails after its last byte', async (store) => {
    const error = new Error('checksum mismatch')
    await assert.rejects(store.put('a/data', streamed(Buffer.alloc(800_000), error)), (it) => it === error)
    assert.deepEqual(await keysOf(store, ''), [])
  })

  check('lists in key order, and omits emptied folders', async (store) => {
    const keys = ['a-b/1', 'a/1', 'a/2/x', 'a/3', "b &+%='(é)"]
    for (const key of keys.toReversed()) await store.put(key, Buffer.from(key))
    assert.deepEqual(await keysOf(store, ''), keys)
    assert.deepEqual(await keysOf(store, 'a', { after: 'a/1' }), ['a/2/x', 'a/3'])
    assert.deepEqual(await keysOf(store, 'a/', { after: 'a' }), keys.slice(1, 4))
    assert.deepEqual(await keysOf(store, 'a/', { after: 'b' }), [])
    assert.deepEqual(await keysOf(store, 'a/', { isShallow: true }), ['a/1', 'a/2/', 'a/3'])
    assert.deepEqual(await keysOf(store, 'a/', { isShallow: true, after: 'a/2/' }), ['a/3'])
    await store.delete([...keys.slice(1), 'missing/key'])
    assert.deepEqual(await keysOf(store, ''), ['a-b/1'])
    if (!keepsEmptyFolders) assert.deepEqual(await keysOf(store, '', { isShallow: true }), ['a-b/'])
  })

  check('passes the probe, which leaves nothing behind', async (store) => {
    assert.equal(await probeStore(store, 'cluster/probe'), null)
    assert.deepEqual(await keysOf(store, ''), [])
  })

  check('fails a call in progress when it is closed', async (store) => {
    const put = store.put('a', Buffer.from('a'))
    store.close()
    await assert.rejects(put, { problem: 'unavailable' })
  })
}
