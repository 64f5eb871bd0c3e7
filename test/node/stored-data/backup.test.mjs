// @tier integration
// @always stored data
// This build lists, verifies, prunes and restores a location of each backup format.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { apis, load } from '../../rig/build.mjs'
import { temporaryDirectory } from '../../rig/processes.mjs'
import { readArchive } from './archive.mjs'
import { backupSettings, committed, notes, passphrase } from './backup.mjs'
import { acl, FeatureClient, quota, user } from './features.mjs'
import { openRegistry, schemas } from './schemas.mjs'

const { ClusterWorld } = await load('sim/cluster-world.js')
const { ManualClock } = await load('sim/manual-clock.js')
const { MemoryBucket } = await load('sim/tiered-storage/memory-bucket.js')
const requests = await load('sim/cluster-requests.js')
const { DirectoryStore } = await load('node/object-store/directory-store.js')
const { listBackups } = await load('admin/backup/list.js')
const { planPrune, pruneBackups } = await load('admin/backup/prune.js')
const { planBackupRestore } = await load('admin/backup/restore-plan.js')
const { runBackupRestore } = await load('admin/backup/restore.js')
const { Repository } = await load('admin/backup/repository.js')
const { BackupRun } = await load('admin/backup/run.js')
const { verifyBackups } = await load('admin/backup/verify.js')
const { readRecords } = await load('admin/records/read-records.js')

const fixtures = {
  1: readArchive(1, 'backup'),
  2: readArchive(2, 'backup'),
  '2 of release 0.6.0': readArchive(2, 'backup-0.6.0'),
  '2 of release 0.7.0': readArchive(2, 'backup-0.7.0'),
  '2 of release 0.8.0': readArchive(2, 'backup-0.8.0'),
  3: readArchive(3, 'backup'),
}

/** Adds one note to the last backup. The fixtures lack their cluster, so the record does not come from a broker. */
async function continueSeries(repository, note, options) {
  repository.passphrase = passphrase
  const { clusterId, selection, topics, settings } = await repository.readManifest((await repository.backupIds()).at(-1))
  const run = await BackupRun.start(repository, { clusterId, selection, ...options })
  const topic = topics.find((it) => it.name === committed.topic)
  const previous = run.previous(topic, 0)
  assert.deepEqual(previous, topic.partitions[0], 'the run reuses the stored objects')
  const batch = requests.batchOf(note)
  batch.writeBigInt64BE(BigInt(previous.endOffset))
  batch.writeInt32BE(previous.continuation.leaderEpoch, 12)
  const added = await run.putObject(batch, previous.endOffset, previous.endOffset + 1)
  topic.partitions[0] = { ...previous, endOffset: added.nextOffset, objects: [...previous.objects, added] }
  return run.finish({ cutAt: run.startedAt, copiedBytes: added.sizeBytes, topics, groupOffsets: [], settings, omissions: [] })
}

for (const [format, stored] of Object.entries(fixtures)) {
  const files = Object.entries(stored.files).map(([key, data]) => ({ key, bytes: Buffer.from(data, 'base64') }))

  test(`format ${format}: a copy in a directory with other files is listed, verified and pruned`, async (t) => {
    const root = temporaryDirectory('stored-backup')
    const others = ['.odradek-store/unfinished-upload', 'odradek-backup/objects/.DS_Store', 'cluster/topic.json']
    for (const { key, bytes } of [...files, ...others.map((it) => ({ key: it, bytes: 'other' }))]) {
      mkdirSync(dirname(join(root, key)), { recursive: true })
      writeFileSync(join(root, key), bytes)
    }
    const store = new DirectoryStore(pathToFileURL(root).href, 60_000)
    t.after(() => store.close())
    const deps = { ports: { clock: new ManualClock(0, stored.stoppedAt) }, sleep }
    const intact = async () => (await verifyBackups(store, deps)).backups.filter((it) => it.isIntact).map((it) => it.id)
    assert.deepEqual(
      (await listBackups(store, deps)).backups.map((it) => it.id),
      stored.ids,
    )
    assert.deepEqual(await intact(), stored.ids)
    await pruneBackups(store, deps, await planPrune(store, deps, { keepLast: 1 }))
    assert.deepEqual(await intact(), stored.ids.slice(1))
    assert.deepEqual(
      others.filter((it) => existsSync(join(root, it))),
      others,
    )
  })

  test(`format ${format}: a restore brings back records, transactions, offsets, schemas and settings, and the series continues`, async (t) => {
    const single = ['offsets.topic', 'share.coordinator.state.topic', 'transaction.state.log'].map((it) => [
      `${it}.replication.factor`,
      '1',
    ])
    const world = new ClusterWorld(1, 2, { ...backupSettings, ...Object.fromEntries(single) })
    await world.clock.advance(stored.stoppedAt - world.clock.wall())
    await world.startAll()
    const registry = await openRegistry(load, world)
    t.after(registry.close)
    const bucket = new MemoryBucket(world.clock)
    for (const { key, bytes } of files) bucket.objects.set(key, { bytes, modifiedAt: 0 })
    const [admin, store] = [world.admin(), bucket.open()]
    const plan = await world.run(planBackupRestore(admin, store, { passphrase }), 60_000)
    assert.deepEqual((await world.run(runBackupRestore(admin, store, plan, {}), 60_000)).failed, [])

    const read = async (topic) => {
      const texts = []
      for await (const { records } of readRecords(admin, { topic, from: { type: 'start' }, toEnd: true, readCommitted: true }))
        texts.push(...requests.textsOf(records))
      return texts
    }
    assert.deepEqual(await world.run(read(committed.topic)), notes)
    assert.deepEqual(await world.run(read('payments')), ['committed'])

    const client = new FeatureClient(world, requests, apis)
    const groups = [{ groupId: committed.groupId, topics: [{ name: committed.topic, partitionIndexes: [0] }] }]
    assert.equal((await client.ask(1, 'offsetFetch', { groups }, 9)).groups[0].topics[0].partitions[0].committedOffset, committed.offset)
    const shares = await client.ask(1, 'describeShareGroupOffsets', { groups: [{ groupId: 'workers', topics: null }] }, 0)
    assert.equal(shares.groups[0].topics[0].partitions[0].startOffset, 1)

    for (const [at, { subject }] of schemas.entries())
      assert.deepEqual(await registry.call('GET', `/subjects/${subject}/versions/${stored.versions[at].version}`), stored.versions[at])

    const { name, serverKey } = [...world.image().toRecords()].find((it) => it.type === 'userScramCredential').message
    assert.deepEqual([name, serverKey], [user.name, createHmac('sha256', user.saltedPassword).update('Server Key').digest()])
    const anyAcl = { resourceTypeFilter: 1, resourceNameFilter: null, patternTypeFilter: 1, principalFilter: null, hostFilter: null }
    assert.deepEqual((await client.ask(1, 'describeAcls', { ...anyAcl, operation: 1, permissionType: 1 })).resources[0].acls, [acl])
    assert.deepEqual((await client.ask(1, 'describeClientQuotas', { components: [] })).entries, [quota])

    const hasMacs = ['2 of release 0.7.0', '2 of release 0.8.0', '3'].includes(format)
    assert.equal(/Not authenticated/.test(plan.warnings.join()), format !== '1' && !hasMacs)
    const next = (note, options) => world.run(continueSeries(new Repository(store, admin), note, options))
    const restore = async (name, key) => {
      const options = { passphrase: key, topics: [committed.topic], renames: new Map([[committed.topic, name]]) }
      const later = await world.run(planBackupRestore(admin, store, options), 60_000)
      assert.deepEqual((await world.run(runBackupRestore(admin, store, later, {}), 60_000)).failed, [])
      return world.run(read(name))
    }
    // The records of format 1 are plain, and only a plain run can reuse them.
    const { id } = await next('third', { passphrase, ...(format === '1' && { encrypts: false }) })
    assert.deepEqual(await restore('continued', passphrase), [...notes, 'third'])
    if (format === '1') return
    assert.deepEqual((await world.run(verifyBackups(store, admin, { passphrase }))).authenticated, hasMacs ? [...stored.ids, id] : [id])
    await assert.rejects(next('plain', { selection: [committed.topic] }), /location is encrypted/)
    await next('fourth', { passphrase: 'changed', isNewPassphrase: true, oldPassphrase: passphrase })
    assert.deepEqual(await restore('rewrapped', 'changed'), [...notes, 'third', 'fourth'])
  })
}
