// @tier integration
// @needs only-cpu
// @seconds 3
// The adoption of a plain topic, the timer topic in the creation, purge and deletion of a queue, and the pause.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { captureSettings } from '../../../admin/backup/cluster-settings.ts'
import { listGroups } from '../../../admin/groups/list-groups.ts'
import { applyReset } from '../../../admin/groups/reset-offsets.ts'
import { alterShareOffsets } from '../../../admin/groups/share-offsets.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../../admin/queues/delete-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { isGroupPaused, setGroupPaused, setQueuePaused } from '../../../admin/queues/pause-queue.ts'
import { previewPurge, purgeQueue } from '../../../admin/queues/purge-queue.ts'
import { type NewQueue, Settings } from '../../../admin/queues/queue.ts'
import { planDeletion } from '../../../admin/records/delete-records.ts'
import { createTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { describeTopic, describeTopics } from '../../../admin/topics.ts'
import { openClient } from '../../../client/client.ts'
import { ResourceType } from '../../../metadata/configs-image.ts'
import { pausedKey, timersKey } from '../../../protocol/queues/job-timers.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { createQueueWithoutTimers } from '../../../client/fixture.test.ts'

const name = 'jobs'
const movers = 'jobs:timers'
const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
const ones = [
  ...internal.flatMap((it) => [`${it}.num.partitions`, `${it}.replication.factor`]),
  ...internal.slice(1).map((it) => `${it}.min.isr`),
]

async function start(properties: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(1, 1, {
    ...Object.fromEntries([...ones, 'num.partitions', 'default.replication.factor'].map((it) => [it, '1'])),
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    ...properties,
  })
  await world.startAll()
  const admin = world.admin()
  const run = <T>(promise: Promise<T>): Promise<T> => world.run(promise, 60_000)
  const errors: string[] = []
  const jobs: string[] = []
  const reporter = { emit() {}, onError: (it: Error) => errors.push(it.message) }
  const client = await run(openClient(world.clientPorts(), { bootstrap: world.endpoints, reporter }))
  const deny = (
    operation: 'DELETE' | 'DESCRIBE' | 'DESCRIBE_CONFIGS' | 'ALL',
    resourceType: 'TOPIC' | 'GROUP' | 'CLUSTER',
    resourceName: string,
  ) => {
    const entry = { principal: 'User:ANONYMOUS', host: '*', patternType: 'LITERAL', resourceType, resourceName } as const
    return run(
      createAcls(admin, [
        { ...entry, permission: 'ALLOW', operation: 'ALL' },
        { ...entry, permission: 'DENY', operation },
      ]),
    )
  }
  return {
    world,
    admin,
    client,
    run,
    errors,
    jobs,
    deny,
    create: (options: Partial<NewQueue> = {}) => run(createQueue(admin, { name, ...options })),
    describe: () => run(describeQueue(admin, name)),
    remove: async () => run(deleteQueue(admin, await run(planQueueDeletion(admin, name)))),
    work: () => client.work(name, ({ value }) => void jobs.push(String(value))),
    topics: async () => (await run(describeTopics(admin, null))).filter((it) => !it.isInternal).map((it) => it.name),
  }
}

test("an existing queue gets a timer topic, with its own topic's settings", async () => {
  const { admin, run, create } = await start()
  await run(createQueueWithoutTimers(admin, { name, keepFinishedMs: 5_000 }))
  const added = await create()
  assert.deepEqual([added.created, added.timerTopic], [true, 'jobs.timers'])
  assert.equal((await create()).created, false)
  await run(changeConfigs(admin, { type: 'topic', name, changes: [{ name: 'max.message.bytes', value: '5000000', operation: 'set' }] }))
  const results = await run(Promise.all([1, 2].map(() => createQueue(admin, { name, jobDelays: true }))))
  for (const { timerTopic } of results) assert.equal(timerTopic, 'jobs.timers')
  const settings = await run(Settings.of(admin, 'topic', 'jobs.timers'))
  assert.deepEqual(
    [timersKey, 'max.message.bytes', 'retention.ms'].map((it) => settings.get(it)),
    ['5000', '5000000', '-1'],
  )
  assert.equal((await create({ jobDelays: true })).created, false)
})

test('a queue adopts the plain topic that an early job has created, and runs that job', async () => {
  const { world, admin, client, run, create, describe, work, jobs, topics } = await start()
  await run(client.send(name, { value: 'early' }))
  work()
  await world.clock.advance(5_000)
  assert.match((await run(createQueue(admin, { name }, { validateOnly: true }))).warning ?? '', /adopts .* jobs, which has 1 record\./)
  assert.deepEqual(await topics(), [name])
  assert.equal((await create()).created, true)
  await run(client.send(name, { value: 'delayed', delay: '1s' }))
  await world.clock.advance(20_000)
  assert.deepEqual(jobs, ['early', 'delayed'])
  assert.equal((await describe()).settings.keepFinishedMs, 7 * 86_400_000)
  const again = await create()
  assert.deepEqual([again.created, again.warning], [false, undefined])
})

test('a plain topic is not adopted while a group reads it, or may do so', async () => {
  const { admin, client, run, create, topics, deny } = await start()
  await run(client.send(name, { value: 'event' }))
  await run(client.consume({ group: 'live', topics: [name], from: 'end' }, () => {}).ready)
  await run(applyReset(admin, { groupId: 'stopped', changes: [{ topic: name, partition: 0, newOffset: 1 }] }))
  await run(alterShareOffsets(admin, name, [{ topic: name, partition: 0, newOffset: 1 }]))
  await assert.rejects(create(), /It is read by 3 groups: jobs, live, stopped\./)
  await deny('ALL', 'GROUP', 'live')
  await assert.rejects(create(), /It may have readers\..*live/)
  await deny('DESCRIBE', 'CLUSTER', 'kafka-cluster')
  await assert.rejects(create(), /You need Describe on the cluster/)
  assert.deepEqual([await topics(), (await run(Settings.of(admin, 'topic', name))).ownKeys], [[name], []])
})

test('an invalid name is refused with the rule for names', async () => {
  const { create } = await start()
  await assert.rejects(create({ name: 'email:send' }), { code: 'INVALID_TOPIC_EXCEPTION', message: /email:send.*ASCII letters, digits/ })
})

test("an unrelated topic and group with the timers' names are neither used nor deleted", async () => {
  const { admin, client, run, create, remove, topics } = await start()
  await run(createTopic(admin, { name: 'jobs.timers', partitions: 26 }))
  const ends = await run(planDeletion(admin, { topic: 'jobs.timers' }, { type: 'end' }))
  await run(applyReset(admin, { groupId: movers, changes: ends.map((it) => ({ ...it, newOffset: 0 })) }))
  await assert.rejects(create({ jobDelays: true }), /is no timer topic.*omit --job-delays/)
  assert.deepEqual(await topics(), ['jobs.timers'])
  const { created, timerTopic, missing } = await create()
  assert.deepEqual([created, timerTopic], [true, null])
  assert.match(missing[0]?.message ?? '', /is no timer topic/)
  await assert.rejects(run(client.send(name, [{ value: 'a' }, { value: 'b', delay: 1 }])), { code: 'DELAY_UNSUPPORTED', stored: 'no' })
  await remove()
  assert.ok((await run(listGroups(admin))).some((it) => it.groupId === movers))
  assert.deepEqual(await topics(), ['jobs.timers'])
})

test('a queue that cannot have a timer topic works without it, and its creation names the reason', async () => {
  const { create, describe, remove, deny } = await start({ 'transaction.state.log.replication.factor': '3' })
  await deny('ALL', 'TOPIC', 'jobs.timers')
  await deny('ALL', 'GROUP', movers)
  const reasons = { jobs: /authoriz/i, ['x'.repeat(244)]: /249/, other: /Transactions are unavailable/ }
  for (const [queue, reason] of Object.entries(reasons)) {
    const { created, timerTopic, missing } = await create({ name: queue })
    assert.deepEqual([created, timerTopic, missing.length], [true, null, 1])
    assert.match(missing[0]?.message ?? '', reason)
  }
  assert.equal((await describe()).delayed, 0)
  await remove()
})

test('a purge removes jobs that are on the move, keeps the pause, and reports no loss', async () => {
  const { world, admin, client, run, create, describe, work, jobs, errors } = await start()
  await create()
  assert.deepEqual(await run(setQueuePaused(admin, name, true)), { changed: true })
  await run(work().ready)
  await run(
    client.send(
      name,
      Array.from({ length: 40 }, (_, at) => ({ value: 'old', delay: at * 500 })),
    ),
  )
  await world.clock.advance(3_000)
  assert.ok((await describe()).waiting)
  assert.equal((await run(purgeQueue(admin, name))).records, 40)
  const { waiting, delayed, paused } = await describe()
  assert.deepEqual([waiting, delayed, paused], [0, 0, true])
  await run(client.send(name, { value: 'new', delay: '1s' }))
  await run(setQueuePaused(admin, name, false))
  await world.clock.advance(20_000)
  const { lost, members, totals } = await describe()
  assert.deepEqual([jobs, errors, lost, members.length], [['new'], [], 0, 1])
  assert.ok(totals !== null && totals.added > 0 && totals.finished === totals.added)
})

for (const waitMs of [0, 6_000])
  test(`a purge ${waitMs} ms after its preview spares later jobs, and repeats none that has moved`, async () => {
    const { world, admin, client, run, create, work, jobs, errors } = await start()
    await create()
    await run(setQueuePaused(admin, name, true))
    await run(work().ready)
    const send = (value: string, delays: readonly number[]) =>
      run(
        client.send(
          name,
          delays.map((delay) => ({ value: `${value} ${delay}`, delay })),
        ),
      )
    await send('old', [0, 5_000, 60_000])
    await world.clock.advance(100)
    const { loss, bound } = await run(previewPurge(admin, name))
    await send('new', [0, 5_000, 60_000])
    await world.clock.advance(waitMs)
    const purged = await run(purgeQueue(admin, name, bound))
    assert.deepEqual([loss.records, purged.records], [3, 3])
    assert.match(purged.message, /after the preview stay/)
    await run(setQueuePaused(admin, name, false))
    await world.clock.advance(70_000)
    const moved = waitMs === 0 ? [] : ['old 5000']
    assert.deepEqual([jobs.toSorted(), errors], [['new 0', 'new 5000', 'new 60000', ...moved], []])
  })

test('a purge that is interrupted, killed or refused leaves the delayed jobs to run', async () => {
  const { world, admin, client, run, create, work, jobs, deny } = await start()
  await create()
  await run(work().ready)
  await run(client.send(name, { value: 'kept', delay: '10s' }))
  await world.clock.advance(2_000)
  const abort = new AbortController()
  const interrupted = assert.rejects(purgeQueue(admin.fork(abort.signal), name), { code: 'CANCELLED' })
  await world.until(() => world.image().configs.of(ResourceType.GROUP, movers).has(pausedKey), 500)
  abort.abort()
  await run(interrupted)
  assert.equal(await run(isGroupPaused(admin, movers)), false)

  await run(setGroupPaused(admin, movers, true))
  assert.deepEqual(await run(setQueuePaused(admin, name, false)), { changed: true })
  assert.equal(await run(isGroupPaused(admin, movers)), false)

  await deny('DELETE', 'TOPIC', 'jobs.timers')
  await assert.rejects(run(purgeQueue(admin, name)), { code: 'TOPIC_AUTHORIZATION_FAILED' })
  await world.clock.advance(15_000)
  assert.deepEqual(jobs, ['kept'])
})

test("a backup keeps the pause of a queue, but not a purge's pause of its movers", async () => {
  const { admin, run, create } = await start()
  await create()
  for (const groupId of [name, movers]) await run(setGroupPaused(admin, groupId, true))
  const { settings } = await run(captureSettings(admin, { topics: [name], isWhole: false }))
  assert.deepEqual(
    settings.groups.map((it) => [it.groupId, it.configs[pausedKey]]),
    [[name, 'true']],
  )
})

test('a deletion leaves nothing to the next queue of that name', async () => {
  const { world, admin, client, run, create, remove, work, topics, jobs } = await start()
  await create()
  const worker = work()
  await run(client.send(name, { value: 'moved', delay: '1s' }))
  await world.until(() => jobs.length === 1, 30_000)
  await run(worker.close())
  for (const groupId of [name, movers]) await run(setGroupPaused(admin, groupId, true))
  await remove()
  assert.deepEqual([jobs, await topics(), await run(listGroups(admin))], [['moved'], [], []])
  for (const groupId of [name, movers]) assert.equal(await run(isGroupPaused(admin, groupId)), false)
})

test('a deletion and a creation warn of a timer topic that the user may not describe', async () => {
  const { admin, client, run, create, remove, deny } = await start()
  await create()
  assert.equal((await run(planQueueDeletion(admin, name))).warning, undefined)
  await deny('DESCRIBE_CONFIGS', 'TOPIC', 'jobs.timers')
  await run(client.send(name, { value: 'old', delay: '1h' }))
  assert.match((await run(planQueueDeletion(admin, name))).warning ?? '', /jobs.timers.*it stays/)
  await remove()
  assert.match((await create()).warning ?? '', /may not describe.*inherits/)
})

test('a new queue warns of a leftover timer topic only if that has been used', async () => {
  const { admin, client, run, create } = await start()
  const recreate = async () => {
    await run(deleteTopic(admin, await run(describeTopic(admin, name))))
    return create()
  }
  await create({ jobDelays: true })
  assert.equal((await recreate()).warning, undefined)
  await run(client.send(name, { value: 'old', delay: '1h' }))
  assert.match((await recreate()).warning ?? '', /inherits.*queue purge jobs/)
  assert.equal((await create()).warning, undefined)
})
