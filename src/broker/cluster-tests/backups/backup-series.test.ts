// @tier integration
// @needs only-cpu
// @seconds 1
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type BackupProgress, createBackup } from '../../../admin/backup/create.ts'
import { catalogKey } from '../../../admin/backup/keys.ts'
import { start } from './backup-restore-fixture.test.ts'

/** Topic u is whole, and topic t is read-only. */
async function halfRestored() {
  const fixture = await start()
  const { world, bucket, store, backUp, restore, data } = fixture
  const logs = [{ batches: [data(0, ['a']), data(1, ['b'])] }]
  const topics = [{ logs }, { name: 'u', logs }]
  const good = await backUp(topics)
  const create = () => world.run(createBackup(world.admin(), store))
  assert.equal((await create()).worseThan?.[0]?.id, good.id)
  const key = good.topics[0]?.partitions[0]?.objects[0]?.key ?? ''
  const intact = bucket.objects.get(key) ?? assert.fail()
  bucket.objects.set(key, { ...intact, bytes: Buffer.from(intact.bytes) })
  bucket.damage(key, 'corrupted')
  assert.equal((await restore()).failed.length, 1)
  bucket.objects.set(key, intact)
  return { ...fixture, topics, good, create }
}

test('a backup during a restore omits the unfinished topic, and the first one afterwards is good', async () => {
  const { good, create, restore, read } = await halfRestored()
  const { topicCount, omissions, worseThan } = await create()
  assert.deepEqual(
    [topicCount, worseThan?.map((it) => [it.id, it.reason])],
    [1, [[good.id, 'the restore of these topics has not finished: t']]],
  )
  assert.match(omissions.join(), /restore had not finished: t\./)
  assert.equal((await restore()).plan.backupId, good.id)
  assert.deepEqual(await read(), ['0:a', '1:b'])
  const after = await create()
  assert.deepEqual([after.topicCount, after.omissions, after.worseThan], [2, [], []])
})

test('a restore whose backup was removed does not advise its id', async () => {
  const { bucket, topics, good, backUp, restore } = await halfRestored()
  await backUp(topics)
  bucket.damage(catalogKey(good.id, 'manifest'), 'removed')
  await assert.rejects(restore(), new RegExp(`delete them first.* no longer has backup ${good.id}`))
})

test('a run whose client moves to another, empty cluster writes no backup', async (t) => {
  const { world, bucket, store } = await start()
  const admin = world.admin()
  const onProgress = ({ phase }: BackupProgress): void => {
    if (phase === 'finish') t.mock.getter(admin, 'clusterId', () => 'other')
  }
  await assert.rejects(world.run(createBackup(admin, store, { onProgress })), { code: 'INCONSISTENT_CLUSTER_ID' })
  assert.ok(![...bucket.objects.keys()].some((it) => it.endsWith('.manifest')))
})
