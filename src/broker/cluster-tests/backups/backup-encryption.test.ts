// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup } from '../../../admin/backup/create.ts'
import { catalogKey } from '../../../admin/backup/keys.ts'
import { encodeManifest } from '../../../admin/backup/manifest.ts'
import { Repository } from '../../../admin/backup/repository.ts'
import { planBackupRestore } from '../../../admin/backup/restore-plan.ts'
import { runBackupRestore } from '../../../admin/backup/restore.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { NO_UUID } from '../../../base/units.ts'
import { batchOf, createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { MemoryBucket } from '../../../sim/tiered-storage/memory-bucket.ts'
import { start } from './backup-restore-fixture.test.ts'

test('encrypted records stay unreadable through packing and merging, and only the passphrase restores them', async () => {
  const { world, read } = await start(1)
  const bucket = new MemoryBucket(world.clock)
  const [admin, store] = [world.admin(), bucket.open()]
  await createTopic(world, 't', 1)
  await createTopic(world, 'other', 1)
  const values = Array.from({ length: 6 }, (_, run) => `secret-${run}`)
  const options = { passphrase: 'right' }
  let objectCount = 0
  for (const value of values) {
    for (const topic of ['t', 'other']) await produceRaw(world, 1, { topic, partition: 0 }, batchOf(value))
    objectCount = (await world.run(createBackup(admin, store, options))).objectCount
  }
  assert.ok(objectCount < 2 * values.length, 'pieces are merged')
  assert.ok([...bucket.objects.values()].every((it) => !it.bytes.includes('secret-')))
  await world.run(deleteTopic(admin, { name: 't', id: NO_UUID }))
  const plan = (passphrase: string) => world.run(planBackupRestore(admin, store, { topics: ['t'], passphrase }))
  await assert.rejects(plan('wrong'), /does not open/)
  const { backupId, warnings } = await plan('right')
  assert.doesNotMatch(warnings.join(), /Not authenticated/)
  const key = catalogKey(backupId, 'manifest')
  const original = await world.run(store.get(key))
  const manifest = await world.run(new Repository(store, admin).withPassphrase('right').readManifest(backupId))
  await world.run(store.put(key, encodeManifest({ ...manifest, excluded: ['added'] })))
  await assert.rejects(plan('right'), /fails authentication/)
  await world.run(store.put(key, encodeManifest({ ...manifest, encryption: undefined })))
  assert.match((await plan('right')).warnings.join(), /Not authenticated/)
  await world.run(store.put(key, original))
  assert.deepEqual((await world.run(runBackupRestore(admin, store, await plan('right')))).failed, [])
  assert.deepEqual(
    await read(),
    values.map((it, offset) => `${offset}:${it}`),
  )
})

test('a plain location gives no warning about authentication, and goes on after its only manifest is damaged', async () => {
  const { world, store } = await start(1)
  const admin = world.admin()
  await createTopic(world, 't', 1)
  await produceRaw(world, 1, { topic: 't', partition: 0 }, batchOf('plain'))
  const { id } = await world.run(createBackup(admin, store))
  const plan = await world.run(planBackupRestore(admin, store, { topics: ['t'], renames: new Map([['t', 'copy']]), passphrase: 'users' }))
  assert.deepEqual(plan.warnings, [])
  await world.run(store.put(catalogKey(id, 'manifest'), Buffer.from('damaged')))
  assert.equal((await world.run(createBackup(admin, store))).objectCount, 1)
  const encrypted = await world.run(createBackup(admin, store, { passphrase: 'right' }))
  await world.run(store.put(catalogKey(encrypted.id, 'manifest'), Buffer.from('damaged')))
  assert.notEqual((await world.run(createBackup(admin, store, { passphrase: 'right' }))).keyId, undefined)
})
