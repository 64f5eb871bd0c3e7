import assert from 'node:assert/strict'
import { test } from 'node:test'
import { damageMarkKey, objectsFolder } from './keys.ts'
import { Location, orders } from './location-fixture.test.ts'
import { verifyBackups, type VerifyOptions } from './verify.ts'

async function withBackups(count: number) {
  const at = new Location()
  const ids: string[] = []
  while (ids.length < count) ids.push((await at.backUp()).id)
  return {
    at,
    ids,
    keys: at.bucket.keys(objectsFolder),
    verify: (options?: VerifyOptions) => at.run(verifyBackups(at.store, at.deps, options)),
    marks: () => at.bucket.keys().filter((it) => it.endsWith('.damaged')),
  }
}

for (const problem of ['unavailable', 'access-denied', 'archived'] as const)
  test(`verify goes on after an object that is ${problem}, and no later backup uses it`, async () => {
    const { at, ids, keys, verify, marks } = await withBackups(3)
    const [, bad = '', corrupt = ''] = keys
    at.bucket.fault = ({ operation, key }) => (operation === 'get' && key === bad ? { problem } : null)
    at.bucket.damage(corrupt, 'corrupted')
    assert.deepEqual(
      (await verify()).damaged.map((it) => [it.key, it.problem, it.backupIds]),
      [
        [bad, problem === 'archived' ? problem : 'unreadable', ids.slice(1)],
        [corrupt, 'corrupt', ids.slice(2)],
      ],
    )
    // The second flip repairs the object.
    at.bucket.damage(corrupt, 'corrupted')
    await verify()
    assert.deepEqual(marks(), [damageMarkKey(bad)])
    assert.equal((await at.run(at.start())).previous(orders, 0), undefined)
  })

test('verify reports an unreadable manifest, and checks the other backups', async () => {
  const { at, ids, verify } = await withBackups(2)
  at.bucket.fault = ({ key }) => (key.endsWith(`${ids[0]}.manifest`) ? { problem: 'unavailable' } : null)
  assert.deepEqual(
    (await verify()).backups.map((it) => it.isIntact),
    [false, true],
  )
})

test('an outage marks nothing', async () => {
  const { at, keys, verify, marks } = await withBackups(3)
  const failReadsFor = (durationMs: number): void => {
    let until: number | undefined
    at.bucket.fault = ({ operation, key }) => {
      if (key === keys[1]) until ??= at.clock.mono() + durationMs
      return operation === 'get' && at.clock.mono() < (until ?? 0) ? { problem: 'unavailable' } : null
    }
  }
  failReadsFor(10_000)
  assert.deepEqual((await verify()).damaged, [])
  failReadsFor(Infinity)
  await assert.rejects(verify(), { problem: 'unavailable' })
  at.bucket.fault = ({ key }) => (keys.includes(key) ? { problem: 'access-denied' } : null)
  assert.match((await verify()).warnings.join(), /No object is readable/)
  assert.deepEqual(marks(), [])
})

test('a sample reads other objects each time, and always finds a missing one', async () => {
  const { at, keys, verify } = await withBackups(5)
  at.bucket.downloadedKeys.clear()
  for (let run = 0; run < 20; run += 1) {
    const { objectCount, skippedObjectCount } = await verify({ samplePercent: 40 })
    assert.deepEqual([objectCount, skippedObjectCount], [2, 3])
  }
  assert.ok(keys.every((it) => at.bucket.downloadedKeys.has(it)))
  for (const key of keys.slice(2)) at.bucket.damage(key, 'removed')
  assert.deepEqual(
    (await verify({ samplePercent: 1 })).damaged.map((it) => it.key),
    keys.slice(2),
  )
})

test('a pack keeps its mark while any backup needs a damaged range of it', async () => {
  const { at, verify, marks } = await withBackups(0)
  const run = await at.run(at.start())
  const pieces = await at.run(run.putPieces(['first', 'second'].map((it) => ({ bytes: Buffer.from(it), baseOffset: 0, nextOffset: 1 }))))
  const partitions = pieces.map(([, it]) => ({ logStartOffset: 0, endOffset: 1, objects: [it], abortedMarkers: [], continuation: null }))
  await at.run(at.finish(run, [{ ...orders, partitions }]))
  const { id } = await at.run(at.finish(await at.run(at.start()), [{ ...orders, partitions: partitions.slice(0, 1) }]))
  const [key = ''] = at.bucket.keys(objectsFolder)
  at.bucket.damage(key, 'corrupted')
  assert.deepEqual(
    (await verify()).damaged.map((it) => it.partition),
    [1],
  )
  assert.deepEqual([(await verify({ ids: [id] })).damaged, marks()], [[], [damageMarkKey(key)]])
  await at.run(at.store.put(key, Buffer.from('first')))
  assert.match((await verify({ ids: [id] })).damaged[0]?.message ?? '', /5 bytes instead of 11/)
})
