// @tier integration
// @needs only-cpu
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup } from '../../../admin/backup/create.ts'
import { objectKey, objectsFolder } from '../../../admin/backup/keys.ts'
import { planPrune, pruneBackups, type PruneOptions } from '../../../admin/backup/prune.ts'
import { Repository } from '../../../admin/backup/repository.ts'
import { deleteRecords, planDeletion } from '../../../admin/records/delete-records.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import type { ObjectStore } from '../../../base/object-store.ts'
import { NO_UUID } from '../../../base/units.ts'
import { AdminClient } from '../../../network/client/admin-client.ts'
import { batchOf, createTopic, produceRaw, recordsIn } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { MemoryBucket } from '../../../sim/tiered-storage/memory-bucket.ts'

const hourMs = 3_600_000
const topics = ['a', 'b', 'c']

/** Takes `runs` backups, each with one new record in every topic. The fifth run is the first to merge. */
async function setUp(runs: number) {
  const world = new ClusterWorld(1, 1)
  await world.startAll()
  for (const topic of topics) await createTopic(world, topic, 1)
  const bucket = new MemoryBucket(world.clock)
  const store = bucket.open()
  const { ports, options } = world.admin()
  const skew = { ms: 0 }
  const clock = Object.assign(Object.create(ports.clock) as typeof ports.clock, { wall: () => ports.clock.wall() + skew.ms })
  clock.after = ports.clock.after.bind(ports.clock)
  const admin = new AdminClient({ ...ports, clock }, options)
  const warnings: string[] = []
  const backUp = (to: ObjectStore = store) => world.run(createBackup(admin, to, { onWaiting: (it) => warnings.push(it) }), hourMs)
  const ids: string[] = []
  for (let run = 0; run < runs; run += 1) {
    for (const topic of topics) await produceRaw(world, 1, { topic, partition: 0 }, batchOf(`value-${topic}${run}`))
    ids.push((await backUp()).id)
  }
  const read = async (id: string): Promise<string[]> => {
    const repository = new Repository(store, admin)
    const objects = (await world.run(repository.readManifest(id))).topics.flatMap((it) => it.partitions[0]?.objects ?? [])
    const bytes = await world.run(Promise.all(objects.map((it) => repository.readObject(it))))
    return recordsIn(Buffer.concat(bytes)).map((it) => String(it.value))
  }
  const prune = async (choice: PruneOptions) => pruneBackups(store, admin, await planPrune(store, admin, choice))
  const values = topics.flatMap((topic) => ids.map((_, run) => `value-${topic}${run}`))
  return { world, bucket, store, admin, skew, warnings, ids, values, backUp, read, prune, firstPack: objectKey(ids[0] ?? '', 0) }
}

test('the pieces of many runs end in a few packs, and neither a run nor a reader touches the others', async () => {
  const { bucket, ids, values, backUp, read } = await setUp(17)
  const listed = new Set<string>()
  bucket.fault = ({ operation, key }) => (operation === 'list' && key.startsWith(objectsFolder) && listed.add(key), null)
  const { id } = await backUp()
  assert.deepEqual([...listed], [`${objectsFolder}${ids.at(-1)}/`])
  const gets = bucket.requests.get
  assert.deepEqual(await read(id), values)
  assert.equal(bucket.requests.get - gets, 1 + 2)
  assert.deepEqual(await read(ids[0] ?? ''), ['value-a0', 'value-b0', 'value-c0'])
})

test('deleted topics and expired records leave packs and merged pieces after a day', async () => {
  const { world, bucket, admin, skew, backUp, read, prune } = await setUp(5)
  await world.run(deleteTopic(admin, { name: 'a', id: NO_UUID }))
  await world.run(deleteRecords(admin, await world.run(planDeletion(admin, { topic: 'b' }, { type: 'offset', offset: 3 }))))
  const uploads = async () => bucket.keys(objectsFolder + (await backUp()).id)
  assert.deepEqual(await uploads(), [])
  skew.ms += 24 * hourMs
  const { id } = await backUp()
  await world.run(prune({ keepLast: 1 }))
  const live = ['b3', 'b4', 'c0', 'c1', 'c2', 'c3', 'c4'].map((it) => `value-${it}`)
  const stored = [...bucket.objects.values()].flatMap((it) => it.bytes.toString('latin1').match(/value-../g) ?? [])
  assert.deepEqual([stored.sort(), await read(id)], [live, live])
  skew.ms += 24 * hourMs
  assert.deepEqual(await uploads(), [])
})

test('a piece that is corrupt when it is merged costs a new copy of its partition only', async () => {
  const { bucket, values, warnings, backUp, read, firstPack } = await setUp(4)
  bucket.damage(firstPack, 'corrupted')
  const { id, copiedBytes, sizeBytes } = await backUp()
  assert.deepEqual([await read(id), copiedBytes], [values, sizeBytes / 3])
  assert.match(warnings.join(), /does not match its checksum\. Copying c-0 again/)
})

test('an unreadable pack is copied again, but without the right to read it the merge waits', async () => {
  const { bucket, values, warnings, backUp, read, firstPack } = await setUp(4)
  bucket.fault = ({ key }) => (key === firstPack ? { problem: 'access-denied' } : null)
  assert.equal((await backUp()).copiedBytes, 0)
  assert.match(warnings.join(), /Cannot merge small objects/)
  bucket.fault = ({ key }) => (key === firstPack ? { problem: 'unavailable' } : null)
  assert.deepEqual(await read((await backUp()).id), values)
})

test('a prune of all earlier backups during a merge deletes neither its sources nor its result', async () => {
  const { store, ids, values, backUp, read, prune, firstPack } = await setUp(4)
  const deleted: number[] = []
  const { id, copiedBytes } = await backUp({
    ...store,
    async get(key, range) {
      if (key === firstPack) deleted.push((await prune({ ids })).objectCount)
      return store.get(key, range)
    },
    async put(key, body) {
      const result = await store.put(key, body)
      if (key.startsWith(objectsFolder)) deleted.push((await prune({})).objectCount)
      return result
    },
  })
  assert.deepEqual([await read(id), copiedBytes, deleted], [values, 0, [0, 0]])
})
