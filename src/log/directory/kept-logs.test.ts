import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DiskError } from '../../base/ports.ts'
import { Prng } from '../../base/prng.ts'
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

/** Topic t is deleted, and the logs of its partitions are kept durably. */
async function withKeptLogs(count: number) {
  const world = new World()
  const directory = await world.opened()
  for (let partition = 0; partition < count; partition++) {
    await directory.create('t', partition, topicId, config)
    directory.remove('t', partition, unknownMetadata)
  }
  await directory.kept.sync()
  const keptPaths = (of = directory) => of.kept.all().map((it) => it.path)
  return { world, disk: world.disk, directory, keptPaths }
}

/** The stray log has a manifest, as after a dry run of a restore. */
async function withStrayLog() {
  const { world, disk, directory: earlier, keptPaths } = await withKeptLogs(1)
  const path = `data/t-0.${'f'.repeat(32)}-stray`
  earlier.abandon()
  disk.rename(keptPaths().join(), path)
  disk.syncDirectoryNow('data')
  return { world, disk, directory: await world.opened(), keptPaths, path }
}

test('a clean shutdown removes the manifests of erased logs', async () => {
  const { directory, hasManifest } = await withErasedLog()
  await directory.closeCleanly(() => 0, 1)
  assert.ok(!hasManifest())
})

test('an erasure is durable after a sync that follows a failed one', async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const { world, disk, directory, keptPaths } = await withKeptLogs(2)
    for (const path of keptPaths()) directory.erase(path)
    disk.fault = (action) => (action === 'sync' ? 'EIO' : null)
    await assert.rejects(directory.kept.sync(), DiskError)
    disk.fault = () => null
    await directory.kept.sync()
    directory.abandon()
    disk.crash(new Prng(seed))
    assert.deepEqual(keptPaths(await world.opened()), [])
  }
})

test('a power loss does not bring back an erased stray log', async () => {
  for (let seed = 1; seed <= 10; seed++) {
    const { world, disk, directory, keptPaths, path } = await withStrayLog()
    directory.erase(path)
    await directory.kept.sync()
    directory.abandon()
    disk.crash(new Prng(seed))
    assert.deepEqual(keptPaths(await world.opened()), [])
  }
})

test('a stray log that could not be erased keeps its manifest', async () => {
  const { disk, directory, keptPaths, path } = await withStrayLog()
  disk.fault = (action) => (action === 'remove' ? 'EACCES' : null)
  assert.throws(() => directory.erase(path), DiskError)
  disk.fault = () => null
  await directory.kept.sync()
  assert.ok(disk.exists(`${path}/${manifestName}`))
  assert.deepEqual(keptPaths(directory), [path])
})

for (const isFull of [false, true]) {
  test(`a manifest that cannot be removed blocks neither other deletions nor a clean shutdown${isFull ? ' of a full directory' : ''}`, async () => {
    const { disk, directory, keptPaths } = await withKeptLogs(2)
    const [stuck = '', other = ''] = keptPaths()
    disk.fault = (action, path) => (action === 'remove' && path.startsWith(stuck) ? 'EACCES' : null)
    directory.isFull = isFull
    for (const path of [stuck, other]) directory.erase(path)
    assert.ok(directory.hasPendingDeletions)
    while (await directory.removeDeleted());
    assert.deepEqual([keptPaths(), disk.exists(other), directory.hasPendingDeletions], [[stuck], false, false])
    directory.erase(stuck)
    await directory.closeCleanly(() => 0, 1)
  })
}

test('the files of a log that is erased during a sync are deleted only when the removal of its manifest is durable', async (t) => {
  const { disk, directory, keptPaths } = await withKeptLogs(1)
  const [erased = ''] = keptPaths()
  await directory.create('t', 1, topicId, config)
  directory.remove('t', 1, unknownMetadata)
  const steps: string[] = []
  disk.onChange = (action, path) => {
    if (keptPaths().includes(erased)) directory.erase(erased)
    if (path.startsWith(erased)) steps.push(action + path.slice(erased.length))
  }
  t.mock.method(disk, 'discardTree', () => Promise.resolve(void steps.push('discard')))
  do await directory.removeDeleted()
  while (directory.hasPendingDeletions)
  assert.deepEqual(steps, [`remove/${manifestName}`, 'sync', 'discard'])
})
