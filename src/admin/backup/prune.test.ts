import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '../../base/prng.ts'
import { hasCode } from '../../network/client/admin-error.ts'
import { catalogKey, objectKey, objectsFolder, parseCatalogKey } from './keys.ts'
import { dayMs, Location } from './location-fixture.test.ts'
import { decodeManifest, objectsOf } from './manifest.ts'
import { planPrune, pruneBackups, type PruneOptions, type PrunePlan } from './prune.ts'
import { noSettings } from './settings-format.ts'
import { verifyBackups } from './verify.ts'

async function prune({ store, deps }: Location, options: PruneOptions = {}): Promise<PrunePlan> {
  return pruneBackups(store, deps, await planPrune(store, deps, options))
}

async function assertIntact(at: Location): Promise<void> {
  const { damaged, unreadable } = await at.run(verifyBackups(at.store, at.deps))
  assert.deepEqual([...damaged, ...unreadable], [])
}

test('prune does what it has planned, and keeps shared objects and foreign files', async () => {
  const at = new Location()
  const [a, b, c] = [await at.backUp(), await at.backUp(), await at.backUp({ objectsMax: 2 })]
  const foreign = [
    'cluster/orders-id/0/segment.log',
    'notes.txt',
    `${objectKey(a.id, 0)}.bak`,
    `${objectsFolder}x/0.batches`,
    `${catalogKey(a.id, 'manifest')}~`,
  ]
  for (const key of foreign) await at.run(at.store.put(key, Buffer.from('foreign')))
  const before = at.bucket.keys()
  const plan = await at.run(planPrune(at.store, at.deps, { keepLast: 1 }))
  assert.deepEqual([plan.removed, plan.kept, plan.objectCount, at.bucket.keys()], [[a.id, b.id], [c.id], 1, before])
  assert.deepEqual(await at.run(pruneBackups(at.store, at.deps, plan)), plan)
  assert.deepEqual(at.bucket.keys(), [...foreign, catalogKey(c.id, 'manifest'), objectKey(b.id, 0), objectKey(c.id, 0)].sort())
})

test('retention goes by the cut and not by file times, and keeps the last backup of each cluster and selection', async () => {
  const at = new Location()
  const others = [await at.backUp({ clusterId: 'other' }), await at.backUp({ selection: ['orders'] })].map((it) => it.id)
  const old = await at.backUp()
  await at.clock.advance(10 * dayMs)
  const recent = [await at.backUp(), await at.backUp()].map((it) => it.id)
  for (const [key, { bytes }] of at.bucket.objects) at.bucket.objects.set(key, { bytes, modifiedAt: at.clock.wall() })
  assert.deepEqual((await at.run(prune(at))).removed, [])
  assert.deepEqual((await at.run(prune(at, { keepLast: 3, keepWithinMs: dayMs }))).removed, [])
  assert.deepEqual((await at.run(prune(at, { keepLast: 1, keepWithinMs: dayMs }))).removed, [old.id])
  const { kept } = await at.run(prune(at, { keepWithinMs: 0 }))
  assert.deepEqual(kept, [...others, recent[1]])
  await assertIntact(at)
  await assert.rejects(at.run(prune(at, { keepLast: 0 })), { code: 'INVALID_ARGUMENT' })
  await assert.rejects(at.run(prune(at, { ids: ['../x'] })), { code: 'RESOURCE_NOT_FOUND' })
  await at.run(prune(at, { ids: kept }))
  assert.deepEqual(at.bucket.keys(), [])
})

test('a plan does not remove the last backup if the kept one has gone meanwhile', async () => {
  const at = new Location()
  const [a, b] = [await at.backUp(), await at.backUp()]
  const plan = await at.run(planPrune(at.store, at.deps, { keepLast: 1 }))
  await at.run(prune(at, { ids: [b.id] }))
  assert.deepEqual((await at.run(pruneBackups(at.store, at.deps, plan))).kept, [a.id])
})

test('a plan removes no backup or run that has expired after it was made', async () => {
  const at = new Location()
  const [a, b] = [await at.backUp(), await at.backUp()]
  const run = await at.run(at.start({ clusterId: 'other' }))
  const plan = await at.run(planPrune(at.store, at.deps, { keepLast: 1 }))
  await at.backUp()
  await at.clock.advance(2 * dayMs)
  const confirmed = await at.run(pruneBackups(at.store, at.deps, plan))
  assert.deepEqual([confirmed.removed, confirmed.abandonedRuns], [[a.id], []])
  const next = await at.run(prune(at, { keepLast: 1 }))
  assert.deepEqual([next.removed, next.abandonedRuns], [[b.id], [run.id]])
})

test('a damaged backup does not displace a whole one', async () => {
  const at = new Location()
  const [a, b, c] = [await at.backUp(), await at.backUp(), await at.backUp()]
  at.bucket.damage(objectKey(c.id, 0), 'removed')
  const { removed, kept, warnings } = await at.run(prune(at, { keepLast: 1 }))
  assert.deepEqual([removed, kept], [[a.id], [b.id, c.id]])
  assert.match(warnings.join(), new RegExp(`${c.id} does not count .* it is damaged`))
})

test('a backup from a clock that is ahead displaces no later backup', async () => {
  const at = new Location()
  const run = await at.run(at.start())
  const content = { copiedBytes: 0, topics: await at.run(at.copy(run)), groupOffsets: [], settings: noSettings, omissions: [] }
  await at.run(run.finish({ ...content, cutAt: at.clock.wall() + 365 * dayMs }))
  const [a, b] = [await at.backUp(), await at.backUp()]
  const { removed, kept, warnings } = await at.run(prune(at, { keepLast: 1 }))
  assert.deepEqual([removed, kept], [[a.id], [run.id, b.id]])
  assert.match(warnings.join(), new RegExp(`${run.id} does not count .* in the future`))
})

test('a prune whose clock is ahead keeps the period before the newest backup', async () => {
  const at = new Location()
  const old = await at.backUp()
  await at.clock.advance(2 * dayMs)
  for (const _ of [1, 2]) await at.backUp()
  await at.clock.advance(365 * dayMs)
  assert.deepEqual((await at.run(prune(at, { keepWithinMs: dayMs }))).removed, [old.id])
})

test('backups whose runs could not delete their files are named, and count after 30 days', async () => {
  const at = new Location()
  at.bucket.fault = ({ operation }) => (operation === 'delete' ? { problem: 'access-denied' } : null)
  const [a, b] = [await at.backUp(), await at.backUp()]
  at.bucket.fault = () => null
  await at.clock.advance(2 * dayMs)
  const { removed, warnings } = await at.run(prune(at, { keepLast: 1 }))
  assert.deepEqual(removed, [])
  assert.match(warnings.join(), new RegExp(`has not deleted .*${b.id}.reused`))
  await at.clock.advance(30 * dayMs)
  assert.deepEqual((await at.run(prune(at, { keepLast: 1 }))).removed, [a.id])
})

test('no object is deleted while the folder of the manifests is missing', async () => {
  const at = new Location()
  const { id } = await at.backUp()
  at.bucket.damage(catalogKey(id, 'manifest'), 'removed')
  assert.match((await at.run(prune(at))).warnings.join(), /has objects but no backups/)
  assert.deepEqual(at.bucket.keys(), [objectKey(id, 0)])
})

test('an unreadable manifest or a newer format stops the deletion of objects until it is removed by id', async () => {
  for (const text of ['garbage', 'odradek-backup 4 x']) {
    const at = new Location()
    const [a] = [await at.backUp(), await at.backUp({ isFull: true })]
    await at.run(at.store.put(catalogKey(a.id, 'manifest'), Buffer.from(text)))
    const { removed, objectCount, warnings, needsRepair } = await at.run(prune(at, { keepLast: 1 }))
    assert.equal(needsRepair, true)
    assert.deepEqual([removed, objectCount, at.bucket.keys(objectsFolder).length], [[], 0, 2])
    assert.match(warnings.join(), new RegExp(`No objects can be deleted.*${a.id}`))
    assert.equal((await at.run(prune(at, { ids: [a.id] }))).objectCount, 1)
  }
})

test('a run keeps its objects and those of a removed parent while it writes checkpoints', async () => {
  const at = new Location()
  await at.backUp()
  const parent = await at.backUp({ isFull: true })
  const run = await at.run(at.start())
  const topics = await at.run(at.copy(run))
  await at.clock.advance(8 * dayMs)
  await at.run(run.checkpoint(topics))
  assert.equal((await at.run(prune(at, { ids: await at.run(at.repository.backupIds()) }))).objectCount, 1)
  assert.deepEqual(at.bucket.keys(objectsFolder), [objectKey(parent.id, 0), objectKey(run.id, 0)])
  await at.run(at.finish(run, topics))
  await assertIntact(at)
})

test('an abandoned run is removed after a day, or a week if it can be continued, and fails if it continues', async () => {
  const at = new Location()
  const run = await at.run(at.start())
  const topics = await at.run(at.copy(run))
  await at.run(run.checkpoint(topics))
  const withoutCheckpoint = await at.run(at.start())
  await at.clock.advance(dayMs)
  assert.deepEqual((await at.run(prune(at))).abandonedRuns, [withoutCheckpoint.id])
  await at.clock.advance(6 * dayMs)
  assert.deepEqual((await at.run(prune(at))).abandonedRuns, [run.id])
  await assert.rejects(at.run(run.checkpoint(topics)), /run marker was deleted/)
  await assert.rejects(at.run(at.finish(run, topics)), /run marker was deleted/)
  await at.clock.advance(30 * dayMs)
  await at.run(prune(at))
  assert.deepEqual(at.bucket.keys(), [])
})

test('a run that is paused for days while it publishes withdraws its manifest, and displaces no backup', async () => {
  for (const effectAfterMs of [1, 3 * dayMs]) {
    const at = new Location()
    const { id } = await at.backUp()
    const run = await at.run(at.start())
    const topics = await at.run(at.copy(run))
    at.bucket.fault = ({ operation, key }) =>
      operation === 'put' && key.endsWith('.manifest') ? { delayMs: 3 * dayMs, effectAfterMs } : null
    const refused = assert.rejects(at.finish(run, topics), /run marker was deleted/)
    await at.clock.advance(2 * dayMs)
    for (const _ of [1, 2]) await at.run(prune(at, { keepLast: 1 }))
    await at.run(refused, dayMs)
    assert.deepEqual(await at.run(at.repository.backupIds()), [id])
    await assertIntact(at)
  }
})

test('a run that finishes between two pages of a listing keeps its objects', async () => {
  for (let page = 1, isReached = true; isReached; page += 1) {
    const at = new Location()
    const run = await at.run(at.start())
    const topics = await at.run(at.copy(run))
    const plan = await at.run(planPrune(at.store, at.deps))
    at.bucket.pageObjectsMax = 1
    let pages = 0
    const list: typeof at.store.list = async (prefix, options) => {
      if (++pages === page) await at.finish(run, topics)
      return at.store.list(prefix, options)
    }
    await at.run(pruneBackups({ ...at.store, list }, at.deps, plan))
    assert.deepEqual(at.bucket.keys(objectsFolder), [objectKey(run.id, 0)], `page ${page}`)
    isReached = pages >= page
  }
})

/** Two runs and two prunes at once, with slow requests, listings of several pages, and runs that die or pause for days. */
async function interleave(seed: number): Promise<number> {
  const at = new Location(seed)
  const { bucket, deps } = at
  const random = new Prng(seed + 1_000_000)
  const removesNewest = seed % 2 === 0
  await at.backUp()
  bucket.pageObjectsMax = random.pick([3, 1_000])
  bucket.fault = () => ({ delayMs: random.chance(0.005) ? 8 * dayMs : random.between(1, random.pick([10, 10, 1_000])) })
  const manifestKeys = (): string[] => bucket.keys().filter((it) => it.endsWith('.manifest'))
  const needs = new Map<string, readonly string[]>()
  const problems: string[] = []
  let deletedObjects = 0
  const published = new Set(manifestKeys())
  const check = (deleted: string | null): void => {
    for (const key of published) {
      const bytes = bucket.objects.get(key)?.bytes
      if (bytes === undefined) continue
      if (!needs.has(key))
        needs.set(
          key,
          [...objectsOf(decodeManifest(bytes, parseCatalogKey(key)?.id ?? '', key).topics)].map((it) => it.key),
        )
      if (needs.get(key)?.some((it) => it === deleted || !bucket.objects.has(it)) === true) problems.push(`${key} lacks an object`)
    }
  }
  bucket.onChange = (key, bytes) => {
    if (bytes !== null) return
    if (key.startsWith(objectsFolder)) deletedObjects += 1
    if (!removesNewest && manifestKeys().every((it) => it === key)) problems.push('the last backup was removed')
    check(key)
  }
  const backUp = async (): Promise<void> => {
    const run = await at.start({ isFull: random.chance(0.2) })
    try {
      const topics = await at.copy(run, 2)
      if (random.chance(0.5)) await run.checkpoint(topics)
      if (random.chance(0.15)) return
      published.add(catalogKey((await at.finish(run, topics)).id, 'manifest'))
      check(null)
    } catch (error) {
      // Only fencing may fail a run: no object that it needs is deleted before that.
      assert.match(String(error), /run marker was deleted/)
      await run.abandon()
    }
  }
  const pruneSome = async (): Promise<void> => {
    const options = removesNewest && random.chance(0.5) ? { ids: await at.repository.backupIds() } : { keepLast: 1 }
    await prune(at, options).catch((error: unknown) => assert.ok(hasCode(error, 'RESOURCE_NOT_FOUND'), String(error)))
  }
  const repeat = async (work: () => Promise<void>): Promise<void> => {
    for (let count = 0; count < 5; count += 1) await deps.sleep(random.below(1_000)).then(work)
  }
  await at.run(Promise.all([backUp, backUp, pruneSome, pruneSome].map(repeat)), dayMs)
  assert.deepEqual(problems, [], `seed ${seed}`)
  bucket.fault = () => null
  await at.clock.advance(8 * dayMs)
  await at.backUp()
  await at.run(prune(at, { keepLast: 1 }))
  await assertIntact(at)
  assert.equal((await at.run(verifyBackups(at.store, deps))).objectCount, bucket.keys(objectsFolder).length, `seed ${seed} leaves garbage`)
  return deletedObjects
}

test('concurrent runs and prunes never break a published backup', async () => {
  const seeds = Number(process.env['ODRADEK_SEEDS'] ?? 10)
  let deletedObjects = 0
  for (let seed = 1; seed <= seeds; seed += 1) deletedObjects += await interleave(seed)
  assert.ok(deletedObjects > seeds)
})
