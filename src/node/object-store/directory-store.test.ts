// @needs own-process
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import type { ObjectStore } from '../../base/object-store.ts'
import { keysOf, testStoreContract } from './contract-fixture.test.ts'
import { FileCalls } from './file-calls.ts'
import { openObjectStore } from './open.ts'

describe('the directory store', () => {
  const parent = mkdtempSync(join(tmpdir(), 'odradek-store-'))
  const newRoot = (): string => mkdtempSync(join(parent, 'a store-'))
  const open = (root = newRoot()): Promise<ObjectStore> => openObjectStore({ url: pathToFileURL(root).href })
  const bytes = Buffer.from('x')
  after(() => rmSync(parent, { recursive: true }))

  testStoreContract(open)

  test('does not mistake a missing mount for an empty store', async () => {
    const root = newRoot()
    const store = await open(root)
    await store.put('a/1', bytes)
    renameSync(root, `${root}.away`)
    await assert.rejects((await open(root)).put('a/2', bytes), { problem: 'no-bucket' })
    mkdirSync(root)
    const calls = [store.get('a/1'), store.list(''), store.put('a/2', bytes), store.delete(['a/1'])]
    await Promise.all(calls.map((it) => assert.rejects(it, { problem: 'no-bucket' })))
    assert.deepEqual(readdirSync(root), [])
    rmSync(root, { recursive: true })
    renameSync(`${root}.away`, root)
    assert.deepEqual(await keysOf(store, ''), ['a/1'])
  })

  test('deletes only old unfinished uploads', async () => {
    const root = newRoot()
    const drafts = join(root, '.odradek-store')
    mkdirSync(drafts)
    for (const name of ['old', 'new']) writeFileSync(join(drafts, name), '')
    utimesSync(join(drafts, 'old'), 1, 1)
    await (await open(root)).put('a', bytes)
    assert.deepEqual(readdirSync(drafts), ['new'])
  })

  test('refuses a key outside its directory', async () => {
    await assert.rejects((await open()).put('../a', bytes), { problem: 'access-denied' })
  })

  test('starts no call while another hangs, and recovers afterwards', async () => {
    const calls = new FileCalls('file:///store', 'reads', 1)
    let release = (): void => {}
    let count = 0
    const next = (): Promise<number> => calls.run(async () => (count += 1))
    const hung = calls.run(() => new Promise<void>((resolve) => (release = resolve)))
    const other = new FileCalls('file:///store', 'reads', 1)
    await Promise.all([hung, next(), other.run(async () => 0)].map((it) => assert.rejects(it, /has not responded/)))
    await assert.rejects(next(), /has not responded/)
    release()
    await new Promise(setImmediate)
    const last = next()
    other.close()
    assert.equal(await last, 1)
  })
})
