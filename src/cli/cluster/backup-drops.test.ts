// @tier integration
// @needs only-cpu
// @seconds 4
// The output of `odradek backup` after a loss, on a simulated cluster.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { applyReset } from '../../admin/groups/reset-offsets.ts'
import { createQueue } from '../../admin/queues/create-queue.ts'
import { purgeQueue } from '../../admin/queues/purge-queue.ts'
import { deleteRecords, planDeletion } from '../../admin/records/delete-records.ts'
import { deleteTopic } from '../../admin/topic-changes.ts'
import { NO_UUID } from '../../base/units.ts'
import { alterConfigs } from '../../network/client/configs.ts'
import { jobDelayMsMax, jobHeaders, timerPartitionFor } from '../../protocol/queues/job-timers.ts'
import { buildBatch } from '../../protocol/records/batch-builder.ts'
import { produceRaw } from '../../sim/cluster-requests.ts'
import { list, listTopic, prune } from './backup-actions.ts'
import { restore } from './backup-restore.ts'
import { from, setUp } from './backup-fixture.test.ts'

test('after a wrong deletion of records, every command names the backup that has them', async (t) => {
  const { world, context, run, write, backUp, read, id } = await setUp(t, ['orders', 'quiet', 'events'])
  const { client } = context
  for (const topic of ['orders', 'quiet'])
    await world.run(planDeletion(client, { topic }, { type: 'offset', offset: 1 }).then((plan) => deleteRecords(client, plan)))
  await write('orders', 'new')
  const dropOf = (topic: string) => new RegExp(`Topic ${topic} lost records that had not expired .* ${id} has offsets 0 to 0 of ${topic}-0`)
  const [first, second] = [await backUp(), await backUp()]
  assert.match(first, /status 0$/)
  assert.doesNotMatch(second, /lost records/)
  const restoreCopy = (topic: string, flags = {}) =>
    run(restore(context, [topic], { from, rename: new Map([[topic, 'copy']]), dryRun: false, ...flags }))
  for (const topic of ['orders', 'quiet']) {
    const advice = [await restoreCopy(topic), await run(listTopic(context, topic, { from }))]
    const others = [await run(list(context, { from })), await run(prune(context, [], { from, keepLast: 1, dryRun: true }))]
    for (const it of [first, ...advice, ...others]) assert.match(it, dropOf(topic))
    for (const it of advice) assert.ok(it.includes(`--id ${id}`), it)
  }
  assert.match(await run(prune(context, [], { from, keepDaily: 1, dryRun: false })), new RegExp(`${id} +keep`))
  assert.match(await restoreCopy('orders', { id }), /is complete/)
  assert.deepEqual(await read('copy'), ['0:old'])
  await backUp()
  assert.doesNotMatch(await run(list(context, { from })), dropOf('orders'))
})

test('a backup without nine of ten topics is worse, and a restore takes the earlier one', async (t) => {
  const topics = Array.from({ length: 10 }, (_, index) => `t${index}`)
  const { world, context, run, backUp, id } = await setUp(t, topics)
  for (const name of topics.slice(1)) await world.run(deleteTopic(context.client, { name, id: NO_UUID }))
  assert.match(await backUp(), new RegExp(`Topic t9 was deleted.*worse than ${id}, because 9 of 10 topics were deleted.*status 3$`, 's'))
  assert.match(await run(restore(context, [], { from, exclude: ['t0'], dryRun: false })), new RegExp(`topic t9.*${id} is complete`, 's'))
})

test('expiry is no drop, unless the earlier object with its timestamps is damaged', async (t) => {
  const { world, bucket, context, backUp } = await setUp(t, ['a', 'b'])
  const expire = async (topic: string): Promise<string> => {
    await world.run(planDeletion(context.client, { topic }, { type: 'offset', offset: 1 }).then((it) => deleteRecords(context.client, it)))
    return backUp()
  }
  const { clock } = context.client.ports
  const later = clock.wall() + 8 * 24 * 3_600_000
  t.mock.method(clock, 'wall', () => later + clock.mono())
  assert.doesNotMatch(await expire('a'), /lost records/)
  for (const key of bucket.objects.keys()) if (key.endsWith('.batches')) bucket.damage(key, 'corrupted', 0.99)
  assert.match(await expire('b'), /Topic b lost records/)
})

test('a wrong deletion in a compact,delete topic is a drop', async (t) => {
  const { backUp, trim, planOfPrune, id } = await setUp(t, ['prices'], { 'cleanup.policy': 'compact,delete' })
  await trim('prices', 1)
  for (const text of [await backUp(), await planOfPrune()]) assert.match(text, new RegExp(`Topic prices lost records .* ${id} has`))
})

for (const keepFinishedMs of [0, 86_400_000])
  test(`a purge is a drop, and finished jobs are none, if they stay for ${keepFinishedMs} ms`, async (t) => {
    const { world, context, run, write, backUp, read } = await setUp(t, [])
    const { client } = context
    await world.run(createQueue(client, { name: 'jobs', partitions: 1, jobDelays: true, keepFinishedMs }))
    const sendJobs = async (delayMs: number) => {
      const delayed = { key: null, value: Buffer.from('delayed'), headers: [{ key: jobHeaders.delay, value: Buffer.from(`${delayMs}`) }] }
      const timers = { topic: 'jobs.timers', partition: timerPartitionFor(delayMs) }
      await write('jobs', 'waiting')
      await produceRaw(world, 1, timers, buildBatch({ timestamp: world.clock.wall() }, [delayed]))
    }
    await sendJobs(500)
    await backUp()
    await world.clock.advance(10_000)
    await world.run(applyReset(client, { groupId: 'jobs', isShare: true, changes: [{ topic: 'jobs', partition: 0, newOffset: 2 }] }))
    await world.clock.advance(10_000)
    for (const topic of ['jobs', 'jobs.timers']) assert.equal((await read(topic)).length > 0, keepFinishedMs > 0, topic)
    await sendJobs(jobDelayMsMax)
    const quiet = await backUp()
    assert.doesNotMatch(quiet, /lost records/)
    const [, id = ''] = /Created backup (\S+)/.exec(quiet) ?? []
    await world.run(purgeQueue(client, 'jobs'))
    const drops = new RegExp(`Topic jobs lost records .* ${id} has.*Topic jobs.timers lost records .* ${id} has`, 's')
    assert.match(await backUp(), drops)
    const refusal = await run(restore(context, ['jobs'], { from, rename: new Map([['jobs', 'copy']]), dryRun: false }))
    assert.match(refusal, new RegExp(`Topic jobs lost records .* --id ${id}`))
  })

test('repeated deletions take one line, until --trimmed names the topic', async (t) => {
  const { context, run, write, backUp, trim, planOfPrune, id } = await setUp(t, ['events'])
  const trimAndBackUp = async (offset: number, trimmed?: readonly string[]) => {
    await write('events', 'new')
    await trim('events', offset)
    return backUp(trimmed)
  }
  assert.doesNotMatch(await trimAndBackUp(1), /--trimmed/)
  for (let offset = 2; offset <= 4; offset += 1) await trimAndBackUp(offset)
  const outputs = [await trimAndBackUp(5), await run(list(context, { from })), await planOfPrune()]
  outputs.push(await run(restore(context, ['events'], { from, rename: new Map([['events', 'copy']]), dryRun: false })))
  for (const text of outputs) {
    assert.equal(text.match(/lost records/g)?.length, 1, text)
    assert.match(text, new RegExp(`earlier drops are in .*${id}.* --trimmed=events`))
  }
  assert.match(await run(listTopic(context, 'events', { from })), new RegExp(`To restore them: .* --id ${id}`))
  assert.match(await backUp(['(']), /pattern '\(' is invalid/)
  assert.match(await trimAndBackUp(6, ['ev.*', 'typo']), /^(?!.*lost records).*--trimmed 'typo' matches no topic/s)
  assert.match(await planOfPrune(), /^(?!.*lost records).*deleted records of: events\./s)
})

test('prune names a topic whose drop is in a damaged backup', async (t) => {
  const { bucket, write, backUp, trim, planOfPrune } = await setUp(t, ['orders'])
  const [, holderId] = /Created backup (\S+)/.exec(await backUp()) ?? []
  await write('orders', 'new')
  await trim('orders', 1)
  await backUp()
  assert.doesNotMatch(await planOfPrune(), /deleted records of/)
  for (const key of bucket.objects.keys()) if (key.endsWith(`${holderId}.manifest`)) bucket.damage(key, 'corrupted', 0.99)
  assert.match(await planOfPrune(), /deleted records of: orders\./)
})

test('the printed command keeps the records that a lower retention.bytes has deleted', async (t) => {
  const { world, context, run, backUp, read } = await setUp(t, ['orders'])
  await world.run(
    alterConfigs(context.client, [{ type: 'topic', name: 'orders', changes: [{ name: 'retention.bytes', operation: 'set', value: '0' }] }]),
  )
  await backUp()
  await world.clock.advance(60_000)
  assert.deepEqual(await read('orders'), [])
  await backUp()
  const printed = /To restore them: .* --id (\S+) .* -c (\S+) -c (\S+)/.exec(await run(listTopic(context, 'orders', { from })))
  const [, id = '', ...config] = printed ?? assert.fail()
  const flags = {
    from,
    id,
    rename: new Map([['orders', 'copy']]),
    config,
    dryRun: false,
  }
  assert.match(await run(restore(context, ['orders'], flags)), /is complete/)
  await world.clock.advance(60_000)
  assert.deepEqual(await read('copy'), ['0:old'])
})
