import assert from 'node:assert/strict'
import { test } from 'node:test'
import { catalogFolder, catalogKey, objectKey } from './keys.ts'
import { listBackups } from './list.ts'
import { Location, orders } from './location-fixture.test.ts'
import { type Manifest, objectsOf } from './manifest.ts'
import { verifyBackups } from './verify.ts'

const keysOf = (manifest: Manifest): string[] => [...objectsOf(manifest.topics)].map((it) => it.key)

test('a run continues the newest backup or checkpoint of its cluster, also after a backup of other topics', async () => {
  const at = new Location()
  const first = await at.backUp()
  await at.backUp({ clusterId: 'other' })
  await at.run(at.finish(await at.run(at.start({ selection: ['payments'] })), []))
  const interrupted = await at.run(at.start())
  await at.run(interrupted.checkpoint(await at.run(at.copy(interrupted))))
  await at.run(interrupted.abandon())
  const next = await at.backUp()
  assert.deepEqual(
    keysOf(next),
    [first.id, interrupted.id, next.id].map((it) => objectKey(it, 0)),
  )
  assert.equal(keysOf(await at.backUp({ isFull: true })).length, 1)
  assert.equal((await at.run(at.start())).previous({ ...orders, topicId: 'A'.repeat(22) }, 0), undefined)
})

test('a run publishes nothing if the store has lost an upload', async () => {
  for (const damage of ['missing', 'truncated'] as const) {
    const at = new Location()
    at.bucket.fault = ({ key }) => (key.endsWith('.batches') ? { damage } : null)
    await assert.rejects(at.backUp(), /was not written, because these objects are missing or damaged: odradek-backup/)
    assert.deepEqual(await at.run(at.repository.backupIds()), [])
  }
})

test('failed requests and corrupt downloads are repeated, but a wrong address fails at once', async () => {
  const at = new Location()
  at.bucket.fault = () => ({ problem: 'unavailable' })
  await assert.rejects(at.backUp(), { problem: 'unavailable' })
  assert.deepEqual([at.bucket.requests.list, at.bucket.requests.put], [1, 0])
  let requests = 0
  at.bucket.fault = () => [null, { problem: 'throttled' as const }, { wrongByteAt: 0.5 }][requests++ % 3] ?? null
  await at.backUp()
  assert.equal(keysOf(await at.backUp()).length, 2)
})

test('list reads only headers, and names unreadable manifests and unfinished runs', async () => {
  const at = new Location()
  const long = Array.from({ length: 1_000 }, (_, index) => `pattern-${index}`)
  const [a, b, c] = [await at.backUp({ selection: long }), await at.backUp(), await at.backUp()]
  at.bucket.damage(catalogKey(b.id, 'manifest'), 'corrupted', 0.1)
  await at.run(at.store.put(catalogKey(c.id, 'manifest'), Buffer.from('odradek-backup 4 x')))
  const large = await at.run(at.start({ isFull: true }))
  const written = await at.run(Promise.all(long.slice(0, 200).map((it) => large.putObject(Buffer.from(it), 0, 1))))
  const partitions = written.map((it) => ({ logStartOffset: 0, endOffset: 1, objects: [it], abortedMarkers: [], continuation: null }))
  await at.run(at.finish(large, [{ ...orders, partitions }]))
  const running = await at.run(at.start())
  const wholeReads: string[] = []
  const get: typeof at.store.get = (key, range) => (range === undefined && wholeReads.push(key), at.store.get(key, range))
  const list = await at.run(listBackups({ ...at.store, get }, at.deps))
  assert.deepEqual(
    list.backups.map((it) => [it.id, it.partitionCount]),
    [
      [a.id, 1],
      [large.id, 200],
    ],
  )
  assert.deepEqual(
    list.unreadable.map((it) => [it.id, it.code]),
    [
      [b.id, 'CORRUPT_MESSAGE'],
      [c.id, 'UNSUPPORTED_VERSION'],
    ],
  )
  assert.deepEqual(
    list.unfinished.map((it) => it.id),
    [running.id],
  )
  assert.ok(!wholeReads.includes(catalogKey(large.id, 'manifest')))
})

test('an id that is a path is refused without a request', async () => {
  const at = new Location()
  await assert.rejects(at.repository.readManifest('../../other'), { code: 'INVALID_ARGUMENT' })
  assert.equal(at.bucket.requests.get, 0)
})

test('verify reads each object once, and names damage with its offsets and backups', async () => {
  const at = new Location()
  await assert.rejects(at.run(verifyBackups(at.store, at.deps)), /has no backups/)
  const [a, b, c] = [await at.backUp(), await at.backUp(), await at.backUp()]
  const gets = at.bucket.requests.get
  assert.deepEqual((await at.run(verifyBackups(at.store, at.deps))).damaged, [])
  assert.equal(at.bucket.requests.get - gets, 3 + 3)
  at.bucket.damage(objectKey(b.id, 0), 'corrupted')
  at.bucket.damage(objectKey(c.id, 0), 'removed')
  const report = await at.run(verifyBackups(at.store, at.deps))
  assert.deepEqual(
    report.backups.map((it) => it.isIntact),
    [true, false, false],
  )
  assert.deepEqual(
    report.damaged.map((it) => [it.problem, it.topic, it.partition, it.baseOffset, it.nextOffset, it.backupIds]),
    [
      ['corrupt', 'orders', 0, 10, 20, [b.id, c.id]],
      ['missing', 'orders', 0, 20, 30, [c.id]],
    ],
  )
  assert.deepEqual((await at.run(verifyBackups(at.store, at.deps, { ids: [a.id] }))).backups, [{ id: a.id, isIntact: true }])
  await assert.rejects(at.run(verifyBackups(at.store, at.deps, { ids: ['typo'] })), /has no backup typo/)
  at.bucket.damage(catalogKey(a.id, 'manifest'), 'corrupted')
  assert.match(
    (await at.run(verifyBackups(at.store, at.deps))).unreadable[0]?.message ?? '',
    new RegExp(`${catalogFolder}${a.id}.* is damaged`),
  )
})

test('a run uses no object that verify has found corrupt, until it is repaired', async () => {
  const at = new Location()
  const key = objectKey((await at.backUp()).id, 0)
  const original = await at.run(at.store.get(key))
  const isReused = async (): Promise<boolean> => (await at.run(at.start())).previous(orders, 0) !== undefined
  at.bucket.damage(key, 'corrupted')
  at.bucket.fault = ({ operation }) => (operation === 'put' ? { problem: 'access-denied' } : null)
  assert.match((await at.run(verifyBackups(at.store, at.deps))).warnings.join(), /take the next backup with --full/)
  at.bucket.fault = () => null
  await at.run(verifyBackups(at.store, at.deps))
  assert.equal(await isReused(), false)
  await at.run(at.store.put(key, original))
  await at.run(verifyBackups(at.store, at.deps))
  assert.equal(await isReused(), true)
})
