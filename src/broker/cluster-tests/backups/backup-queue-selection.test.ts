// @tier integration
// @needs only-cpu
// @seconds 3
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup } from '../../../admin/backup/create.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../../admin/queues/delete-queue.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { listDeadJobs } from '../../../admin/queues/list-dead-jobs.ts'
import { deliveryDelayKey, Settings } from '../../../admin/queues/queue.ts'
import { discardDeadJobs, retryQueue } from '../../../admin/queues/retry-queue.ts'
import { deleteTopic } from '../../../admin/topic-changes.ts'
import { openClient } from '../../../client/client.ts'
import { deadLetterKeys } from '../../../config/dead-letter-configs.ts'
import { commitCopiedOffsets } from '../../../network/client/copied-offsets.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { createTopic, produceRaw } from '../../../sim/cluster-requests.ts'
import { start } from './backup-restore-fixture.test.ts'

test("a backup and a restore that name only a queue's topic bring the whole queue", async () => {
  const { world, store, restore, read, produce } = await start(1, { 'share.coordinator.state.topic.min.isr': '1' })
  const admin = world.admin()
  const queue = { name: 'jobs', attempts: 3, backoffMs: 700, config: new Map([[deliveryDelayKey, '60000']]) }
  await world.run(createQueue(admin, queue))
  await produce('dlq.jobs')
  await world.run(createBackup(admin, store, { topics: ['jobs'] }))
  await world.run(deleteQueue(admin, await world.run(planQueueDeletion(admin, 'jobs'))))
  assert.deepEqual((await restore({ topics: ['jobs'] })).failed, [])
  assert.equal((await world.run(createQueue(admin, queue))).created, false)
  assert.deepEqual(await read('dlq.jobs'), ['0:new'])
})

/** Queue `jobs` has one delayed job, one dead job, and a discarded one behind it. */
async function withQueue() {
  const fixture = await start(1, { 'share.coordinator.state.topic.min.isr': '1', 'transaction.state.log.min.isr': '1' })
  const { world, store, restore } = fixture
  const admin = world.admin()
  const create = (name: string) => world.run(createQueue(admin, { name, partitions: 1, jobDelays: true }))
  const addLetter = (value: string, { topic = 'jobs', group = topic, to = 'dlq.jobs' }: Partial<Record<string, string>> = {}) => {
    const context = Object.entries({ topic, group, partition: '0', offset: '0' })
    const headers = context.map(([key, text]) => ({ key: `__dlq.errors.${key}`, value: Buffer.from(text) }))
    const batch = buildBatch({ timestamp: Math.floor(world.clock.wall()) }, [{ value: Buffer.from(value), headers }])
    return produceRaw(world, 1, { topic: to, partition: 0 }, batch)
  }
  await create('jobs')
  const client = await world.run(openClient(world.clientPorts(), { bootstrap: world.endpoints, reporter: { emit() {}, onError() {} } }))
  await world.run(client.send('jobs', { value: 'later', delay: '1h' }))
  for (const value of ['dead', 'discarded']) await addLetter(value)
  await world.run(discardDeadJobs(admin, 'jobs', { match: 'discarded' }))
  return {
    ...fixture,
    admin,
    create,
    addLetter,
    backUp: () => world.run(createBackup(admin, store)),
    restoreAs: (renames: Record<string, string>, topics = ['jobs'], exclude: string[] = []) =>
      restore({ topics, exclude, renames: new Map(Object.entries(renames)) }),
    remove: async (name: string) => world.run(deleteQueue(admin, await world.run(planQueueDeletion(admin, name)))),
    removeTopic: (name: string) => world.run(deleteTopic(admin, { name, id: world.image().topics.byName(name)?.id ?? '' })),
    setDeadLetterTopic: (name: string, value: string) =>
      world.run(changeConfigs(admin, { type: 'group', name, changes: [{ name: deadLetterKeys.topicName, value, operation: 'set' }] })),
    dead: async (name: string) => (await world.run(listDeadJobs(admin, name))).jobs.map((it) => it.value),
    delayed: async (name: string) => (await world.run(describeQueue(admin, name))).delayed,
  }
}

const namesOf = (topics: readonly { name: string }[]) => topics.map((it) => it.name).sort()

test('a queue is refused while any of its topics exists, and an exclusion leaves out all of them', async () => {
  const { world, backUp, restore, create, remove, removeTopic, dead, delayed } = await withQueue()
  await backUp()
  await remove('jobs')
  await create('jobs')
  await assert.rejects(restore({ topics: ['jobs'] }), /--rename jobs=NAME.*"odradek queue delete jobs" first, which deletes all the jobs/)
  const { plan } = await restore({ exclude: ['jobs'] })
  assert.deepEqual(plan.topics, [])
  assert.match(plan.warnings.join(), /excluded with their queues: dlq.jobs, jobs.timers/)
  await removeTopic('jobs')
  for (const topics of [['jobs'], ['j.bs'], []])
    await assert.rejects(restore({ topics }), { code: 'TOPIC_ALREADY_EXISTS', message: /: dlq.jobs, jobs.timers\. .*queue delete jobs/ })
  assert.equal(world.image().topics.byName('jobs'), undefined)
  await remove('jobs')
  await restore({ topics: ['jobs'] })
  assert.deepEqual([await dead('jobs'), await delayed('jobs')], [['dead'], 1])
})

test('the commands for a recreated queue restore the queue, and not one of its parts', async () => {
  const { world, backUp, restore, create, remove, produce } = await withQueue()
  // A backup that has lost every topic is worse, and a restore skips it.
  await createTopic(world, 't', 1)
  await produce('t')
  await backUp()
  await remove('jobs')
  await create('jobs')
  await backUp()
  await assert.rejects(
    restore({ topics: ['jobs'] }),
    /created again.*restore jobs [^"]*--rename jobs=jobs-restored".*restore jobs [^"]*--rename jobs=jobs-restored-2"/,
  )
})

test('a queue that is renamed twice lists its dead jobs, and retries them into its own topics', async () => {
  const { world, admin, backUp, restoreAs, addLetter, removeTopic, dead, delayed, read, committed } = await withQueue()
  await addLetter('timer', { topic: 'jobs.timers', group: 'jobs:timers' })
  await backUp()
  assert.deepEqual(namesOf((await restoreAs({ jobs: 'old' })).restored), ['dlq.old', 'old', 'old.timers'])
  assert.deepEqual(await world.run(listDeadJobs(admin, 'old')), await world.run(listDeadJobs(admin, 'jobs')))
  assert.deepEqual([await delayed('old'), await committed('jobs:retry', 'dlq.old'), await committed('old:retried', 'dlq.old')], [1, -1, 0])
  assert.deepEqual((await restoreAs({ jobs: 'old' })).restored, [])
  await removeTopic('old')
  assert.deepEqual(namesOf((await restoreAs({ jobs: 'old' })).restored), ['old'], 'a repeated command completes the queue')

  await addLetter('second', { topic: 'old', to: 'dlq.old' })
  await backUp()
  await restoreAs({ old: 'bare' }, ['old'], ['dlq.old'])
  assert.deepEqual(await dead('bare'), [], 'the letters in the original topic stay with the original queue')
  await restoreAs({ old: 'older' }, ['old'])
  assert.equal((await world.run(retryQueue(admin, 'older'))).retried, 3)
  await world.clock.advance(1_000)
  assert.match((await read('older')).join(), /dead.*second/)
  assert.match((await read('older.timers')).join(), /timer/)
  assert.deepEqual([await read('jobs'), await read('old'), await dead('older')], [[], [], []])
  assert.deepEqual(await dead('old'), ['dead', 'timer', 'second'])
})

test('a queue gets its own copy of a shared dead-letter topic', async () => {
  const { backUp, restoreAs, create, remove, removeTopic, setDeadLetterTopic, addLetter, dead, committed } = await withQueue()
  await create('mail')
  await setDeadLetterTopic('mail', 'dlq.jobs')
  await addLetter('bounced', { topic: 'mail' })
  await backUp()
  await remove('mail')
  await assert.rejects(restoreAs({}, ['mail']), /--rename dlq.jobs=dlq.NAME if other queues use that topic/)
  await assert.rejects(restoreAs({ jobs: 'mail', 'dlq.jobs': 'dlq.x' }), /dead jobs of another queue of that name/)
  await restoreAs({ 'dlq.jobs': 'dlq.own' }, ['mail'])
  assert.deepEqual([await dead('mail'), await committed('jobs:retry', 'dlq.own')], [['bounced'], -1])
  await removeTopic('dlq.jobs')
  await assert.rejects(restoreAs({ jobs: 'a', mail: 'b' }, ['jobs', 'mail']), /Also pass --rename dlq.jobs=dlq.NAME/)
  await restoreAs({ jobs: 'a', mail: 'b', 'dlq.jobs': 'dlq.both' }, ['jobs', 'mail'])
  assert.deepEqual([await dead('a'), await dead('b')], [['dead'], ['bounced']])
})

test('a new name is refused if a topic or group of the queue cannot take it', async () => {
  const { world, admin, backUp, restoreAs, setDeadLetterTopic } = await withQueue()
  await backUp()
  await createTopic(world, 'dlq.taken', 1)
  await setDeadLetterTopic('left', 'dlq.left')
  await world.run(commitCopiedOffsets(admin, null, [{ topic: 'jobs', partition: 0, group: 'reader', offset: 0, metadata: '' }], {}))
  await assert.rejects(restoreAs({ jobs: 'taken' }), /never overwrites a topic: dlq.taken\./)
  await assert.rejects(restoreAs({ jobs: 'x'.repeat(244) }), /x.timers is invalid or reserved. Pass --rename jobs=NAME/)
  await assert.rejects(restoreAs({ jobs: 'left' }), /group left has other settings/)
  await assert.rejects(restoreAs({ jobs: 'reader' }), /group reader is not a share group/)
})

test("settings that delete records apply to none of a queue's topics", async () => {
  const { world, admin, backUp, restore, remove, removeTopic } = await withQueue()
  await createTopic(world, 't', 1)
  await backUp()
  await remove('jobs')
  await removeTopic('t')
  const given = { 'retention.ms': '1', 'retention.bytes': '1', 'cleanup.policy': 'compact', 'flush.ms': '5' }
  const configs = Object.entries(given).map(([name, value]) => ({ name, value }))
  const { plan } = await restore({ configs })
  assert.equal(plan.topics.length, 4)
  for (const { name, warnings } of plan.topics) {
    const settings = await world.run(Settings.of(admin, 'topic', name))
    assert.equal(configs.map((it) => settings.get(it.name)).join(), name === 't' ? '1,1,compact,5' : '-1,-1,delete,5')
    assert.equal(/ignores -c for retention.ms, retention.bytes, cleanup.policy,/.test(warnings.join()), name !== 't')
  }
  assert.deepEqual((await restore({ configs })).plan.findings, [], 'a repeated command does not advise setting them')
})

test('a second command cannot join a queue and a dead-letter topic that were restored apart', async () => {
  const { backUp, restoreAs, dead } = await withQueue()
  await backUp()
  await restoreAs({ jobs: 'bare' }, ['jobs'], ['dlq.jobs'])
  await assert.rejects(restoreAs({ jobs: 'bare' }), /group bare has other settings/)
  await restoreAs({ 'dlq.jobs': 'dlq.old' }, ['dlq.jobs'])
  await assert.rejects(restoreAs({ jobs: 'old' }), /restored dlq.old without its retry progress/)
  await restoreAs({ jobs: 'old', 'dlq.jobs': 'dlq.other' })
  assert.deepEqual(await dead('old'), ['dead'])
})
