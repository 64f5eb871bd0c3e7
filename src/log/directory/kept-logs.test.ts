import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { manifestName, unknownMetadata } from './deletion-manifest.ts'
import { config, topicId, World } from './fixture.test.ts'

/** One kept log is queued for erasure, and still has its manifest. */
async function withErasedLog() {
  const world = new World()
  const directory = await world.opened()
  await directory.create('t', 0, topicId, config)
  directory.remove('t', 0, unknownMetadata)
  const { path } = directory.kept.all()[0] ?? assert.fail('the log is not kept')
  directory.erase(path)
  return { disk: world.disk, directory, hasManifest: () => world.disk.exists(`${path}/${manifestName}`) }
}

test('a full directory removes the manifest of a kept log before its other files', async (t) => {
  const { disk, directory, hasManifest } = await withErasedLog()
  const discardTree = t.mock.method(disk, 'discardTree', () => Promise.resolve(assert.ok(!hasManifest())))
  directory.isFull = true
  await directory.removeDeleted()
  assert.equal(discardTree.mock.callCount(), 1)
})

test("no manifest is removed after the directory's lock is released", async () => {
  const { directory, hasManifest } = await withErasedLog()
  const synced = directory.kept.sync()
  directory.abandon()
  await assert.rejects(synced, DiskError)
  assert.ok(hasManifest())
})
