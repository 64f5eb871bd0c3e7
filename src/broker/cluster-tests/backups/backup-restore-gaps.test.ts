// @tier integration
// @needs only-cpu
// @seconds 1
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { catalogKey } from '../../../admin/backup/keys.ts'
import { encodeManifest, objectsOf } from '../../../admin/backup/manifest.ts'
import { planBackupRestore } from '../../../admin/backup/restore-plan.ts'
import { commitCopiedOffsets } from '../../../network/client/copied-offsets.ts'
import { offsetOf, start } from './backup-restore-fixture.test.ts'

test('a restore of everything names the topics that the backup has excluded', async () => {
  const { world, store, backUp, restore } = await start()
  const backup = await backUp([{ logs: [{ batches: [] }] }])
  await world.run(store.put(catalogKey(backup.id, 'manifest'), encodeManifest({ ...backup, excluded: ['big'] })))
  assert.match((await restore()).plan.warnings.join(), /taken with --exclude, and lacks these topics: big\./)
  assert.deepEqual((await restore({ topics: ['t'] })).plan.warnings, [])
})

test('a dead job is unfinished again if its dead letter may be in a hole', async () => {
  const { world, bucket, store, backUp, data } = await start()
  const finished = [1, 2].map((it) => ({ firstOffset: it, lastOffset: it, isAccepted: it === 2 }))
  const { topics } = await backUp(
    [{ logs: [{ batches: [data(0, ['a', 'b', 'c'])] }] }, { name: 'dead', logs: [{ batches: [data(0, ['b'])] }] }],
    [{ ...offsetOf('workers', 0, true), finished, deadLetterTopic: { name: 'dead', partitionCount: 1 } }],
  )
  const planned = async () =>
    (await world.run(planBackupRestore(world.admin(), store, { skipDamaged: true }))).topics[0]?.groupOffsets[0]?.finished
  assert.deepEqual(await planned(), finished)
  for (const { key } of objectsOf(topics.slice(1))) bucket.damage(key, 'corrupted')
  assert.deepEqual(await planned(), finished.slice(1))
})

test('a continued restore names the groups that it sets back', async () => {
  const { world, bucket, backUp, restore, data, committed } = await start()
  const batches = [0, 1, 2, 3, 4].map((it) => data(it, ['a']))
  const { topics } = await backUp([{ logs: [{ batches }] }], [offsetOf('early', 1), offsetOf('idle', 1)])
  bucket.fault = ({ key }) => (key === [...objectsOf(topics)][3]?.key ? { problem: 'access-denied' } : null)
  assert.equal((await restore()).failed.length, 1)
  await world.run(commitCopiedOffsets(world.admin(), null, [offsetOf('early', 2)], {}))
  bucket.fault = () => null
  assert.match((await restore()).warnings.join(), /records of t again: early\.$/)
  assert.equal(await committed('early'), 1)
})
