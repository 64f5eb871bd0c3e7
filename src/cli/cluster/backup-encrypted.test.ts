// @tier integration
// @needs only-cpu
// @seconds 6
// The output of `odradek backup` for encrypted backups, with and without their passphrase.
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { deleteTopic } from '../../admin/topic-changes.ts'
import { NO_UUID } from '../../base/units.ts'
import { create, list, listTopic, prune, verify } from './backup-actions.ts'
import { from, setUp } from './backup-fixture.test.ts'
import { restore } from './backup-restore.ts'

async function setUpEncrypted(t: TestContext, topics: readonly string[]) {
  const env: Record<string, string> = { ODRADEK_BACKUP_PASSPHRASE: 'first' }
  const cluster = await setUp(t, topics, { 'retention.ms': '-1' }, env)
  const usePassphrase = (passphrase: string | null): void => {
    if (passphrase === null) delete env['ODRADEK_BACKUP_PASSPHRASE']
    else env['ODRADEK_BACKUP_PASSPHRASE'] = passphrase
  }
  const remove = (name: string) => cluster.world.run(deleteTopic(cluster.context.client, { name, id: NO_UUID }))
  return { ...cluster, usePassphrase, remove }
}

test('without the passphrase, list, verify and prune work, keep dropped records, and show no name', async (t) => {
  const { bucket, context, run, write, backUp, trim, remove, usePassphrase, id } = await setUpEncrypted(t, ['orders', 'events', 'quiet'])
  await remove('events')
  const [, second = ''] = /Created backup (\S+)/.exec(await backUp()) ?? []
  await write('orders', 'new')
  await trim('orders', 1)
  const [, third = ''] = /Created backup (\S+)/.exec(await backUp()) ?? []
  await backUp()
  const [damaged = ''] = [...bucket.objects.keys()].filter((it) => it.includes(`objects/${third}`))
  const outputs = async () => {
    const intact = bucket.objects.get(damaged) ?? assert.fail()
    const listed = await run(list(context, { from }))
    const daily = await run(prune(context, [], { from, keepDaily: 1, dryRun: true }))
    const last = await run(prune(context, [], { from, keepLast: 1, dryRun: true }))
    bucket.objects.delete(damaged)
    const verified = await run(verify(context, [], { from, sample: 10 }))
    bucket.objects.set(damaged, intact)
    return { listed, daily, last, verified, topic: await run(listTopic(context, 'events', { from })) }
  }

  const open = await outputs()
  assert.match(open.listed, /Topic events was deleted/)
  assert.match(open.last, /removes the last copy of topic events/)
  assert.match(open.verified, /It holds offsets 1 to 1 of orders-0/)
  assert.match(open.topic, new RegExp(`--id ${id}[^]*status 0`))

  for (const passphrase of [null, 'wrong']) {
    usePassphrase(passphrase)
    const { topic, ...closed } = await outputs()
    assert.doesNotMatch(Object.values(closed).join(), /orders|events|quiet|offsets \d/)
    assert.match(closed.listed, /Topic encrypted-\w+ was deleted[^]*lost records[^]*pass --passphrase-file[^]*status 0/)
    for (const { daily } of [open, closed]) assert.match(daily, new RegExp(`${id} +keep\n${second} +keep\n${third} +delete[^]*status 0`))
    assert.match(closed.last, /removes the last copy of topic encrypted-[^]*pass --passphrase-file/)
    assert.match(closed.verified, /It holds records of encrypted-\w+-0[^]*status 1/)
    const refusal = passphrase === null ? /encrypted\. Pass --passphrase-file/ : /does not open[^]*Pass --passphrase-file/
    assert.match(topic, refusal)
    assert.match(topic, /status 1/)
    assert.match(await run(restore(context, ['events'], { from, dryRun: true })), refusal)
  }
})

test('after a change of the passphrase, a deleted topic stays protected, and needs the old passphrase', async (t) => {
  const { context, run, backUp, remove, usePassphrase, read, id } = await setUpEncrypted(t, ['orders', 'events', 'quiet'])
  await remove('events')
  await backUp()
  await remove('quiet')
  usePassphrase('second')
  const changed = await run(create(context, [], { to: from, newPassphrase: true, allowOmissions: true, dryRun: false }))
  assert.match(changed, /cannot decrypt backup[^]*status 0/)
  assert.equal(changed.match(/was deleted/g)?.length, 1)
  assert.doesNotMatch(await backUp(), /Warning/)
  assert.equal((await run(list(context, { from }))).match(/was deleted/g)?.length, 2)
  assert.match(await run(restore(context, ['events'], { from, dryRun: true })), /No readable backup has topic events.*does not open/)

  usePassphrase(null)
  assert.match(await run(prune(context, [], { from, keepDaily: 1, dryRun: false })), /Deleted 1 backup /)
  usePassphrase('first')
  assert.match(await run(restore(context, ['events'], { from, id, dryRun: false })), /is complete/)
  assert.deepEqual(await read('events'), ['0:old'])
})

test('the passphrase shows the topic patterns of a backup, and the reason why it is worse', async (t) => {
  const { context, run, backUp, remove, usePassphrase } = await setUpEncrypted(t, ['orders', 'events', 'quiet', 'kept'])
  await run(create(context, ['kept'], { to: from, dryRun: false }))
  for (const name of ['orders', 'events', 'quiet']) await remove(name)
  await backUp()
  assert.match(await run(list(context, { from })), /1 \(kept\)[^]*because 3 of 4 topics were deleted: /)
  usePassphrase(null)
  const listed = await run(list(context, { from }))
  assert.match(listed, /1 \(encrypted-\w+\)[^]*is worse than/)
  assert.doesNotMatch(listed, /orders|events|quiet|kept/)
})
