// @tier integration
// @needs only-cpu
// A queue gets its timer topic when a job first needs it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAcls } from '../../../admin/acls.ts'
import { takeCutWithoutNewTopics } from '../../../admin/backup/cut.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { createLink } from '../../../admin/mirrors/links.ts'
import { promote } from '../../../admin/mirrors/switch-over.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { deleteQueue, planQueueDeletion } from '../../../admin/queues/delete-queue.ts'
import { deleteRecords } from '../../../admin/records/delete-records.ts'
import { createTopic, deleteTopic } from '../../../admin/topic-changes.ts'
import { describeTopic } from '../../../admin/topics.ts'
import { openClient } from '../../../client/client.ts'
import { mirrorOf } from '../../../metadata/mirrors.ts'
import { hasPendingTimers } from '../../../metadata/timer-topics.ts'
import { earliestTimestamp, listOffsets } from '../../../network/client/offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'
import { movedJob } from './moved-job-fixture.test.ts'
import { createQueueWithoutTimers } from '../../../client/fixture.test.ts'

const [name, timers] = ['jobs', 'jobs.timers']
const syncMs = 5_000
const properties = {
  ...Object.fromEntries(
    ['transaction.state.log', 'share.coordinator.state.topic'].flatMap((topic) =>
      ['num.partitions', 'replication.factor', 'min.isr'].map((key) => [`${topic}.${key}`, '1'] as const),
    ),
  ),
  'offsets.topic.num.partitions': '1',
  'offsets.topic.replication.factor': '1',
  'default.replication.factor': '1',
  'auto.create.topics.enable': 'true',
}

const partitionCount = (world: ClusterWorld): number => world.image().topics.byName(timers)?.partitions.length ?? 0

/** Asks as Kafka's producer does, and returns the number of partitions. */
async function lookUp(world: ClusterWorld, allowAutoTopicCreation = true): Promise<number | undefined> {
  const body = { topics: [{ name: timers }], allowAutoTopicCreation }
  return (await world.run(world.admin().toAny(apis.metadata, body))).topics[0]?.partitions.length
}

async function start(count = 1, more: Readonly<Record<string, string>> = {}) {
  const world = new ClusterWorld(count, 1, { ...properties, ...more })
  await world.startAll()
  const admin = world.admin()
  const run = <T>(promise: Promise<T>): Promise<T> => world.run(promise, 300_000)
  const create = () => run(createQueue(admin, { name, partitions: 1, replicationFactor: count }))
  const client = await run(
    openClient(world.clientPorts(), { bootstrap: world.endpoints, sendTimeoutMs: 15_000, reporter: { emit() {}, onError() {} } }),
  )
  return { world, admin, run, create, client, delay: (value = 'job') => run(client.send(name, { value, delay: '1h' })) }
}

test('plain jobs, workers and admin clients create no timer topic, and a producer does without auto-creation', async () => {
  const { world, run, create, client } = await start(1, { 'auto.create.topics.enable': 'false' })
  for (const created of [true, false]) assert.deepEqual(await create().then((it) => [it.created, it.timerTopic]), [created, timers])
  await run(client.send(name, { value: 'plain' }))
  await run(new Promise((resolve) => client.work(name, resolve)))
  await world.clock.advance(syncMs)
  assert.deepEqual([await lookUp(world, false), await lookUp(world)], [0, 26])
})

test('a queue without job delays gets no topic of that name', async () => {
  const { world, admin, run, delay } = await start()
  await run(createQueueWithoutTimers(admin, { name, partitions: 1 }))
  await assert.rejects(delay(), { code: 'DELAY_UNSUPPORTED' })
  assert.equal(await lookUp(world), 0)
})

test('a user who may not write jobs creates no timer topic', async () => {
  const { world, admin, run, create } = await start(1, {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  })
  await create()
  const entry = { principal: 'User:ANONYMOUS', host: '*', patternType: 'LITERAL', resourceType: 'TOPIC', resourceName: name } as const
  const allow = (operation: 'READ' | 'WRITE') => run(createAcls(admin, [{ ...entry, permission: 'ALLOW', operation }]))
  await allow('READ')
  assert.equal(await lookUp(world), 0)
  await allow('WRITE')
  assert.equal(await lookUp(world), 26)
})

test('the first delayed job waits for a new controller, and its topic has all replicas although a broker is away', async () => {
  const { world, create, delay } = await start(3)
  await create()
  world.freeze(world.activeController() ?? 1)
  await delay()
  assert.equal(world.partition(timers, 25)?.replicas.length, 3)
})

test("a delayed job can be as large as the queue's current limit", async () => {
  const { admin, run, create, delay } = await start()
  await create()
  const limit = (value: string) =>
    run(changeConfigs(admin, { type: 'topic', name, changes: [{ name: 'max.message.bytes', value, operation: 'set' }] }))
  await limit('70')
  await assert.rejects(delay(), { code: 'MESSAGE_TOO_LARGE' })
  await limit('1000')
  await delay()
})

test("a running sender leaves no topic behind its queue's deletion, and works with the next queue", async () => {
  const { world, admin, run, create, delay } = await start()
  await create()
  const plan = await run(planQueueDeletion(admin, name))
  await delay()
  await run(deleteQueue(admin, plan))
  await assert.rejects(delay())
  assert.equal(partitionCount(world), 0)
  await create()
  await delay()
  await run(deleteTopic(admin, await run(describeTopic(admin, timers))))
  assert.equal(await lookUp(world), 0)
})

test("a sender drops an earlier job's headers", async () => {
  const { world, run, create, client } = await start()
  await create()
  const job = { value: 'next', headers: { '__job.attempts': '9', '__job.origin': '0-0-1', __jobless: '' } }
  const [, delayed] = await run(client.send(name, [job, { ...job, delay: '1h' }]))
  const keysIn = (topic: string, partition = 0) => world.recordsOf(1, topic, partition)[0]?.headers.map((it) => String(it.key))
  assert.deepEqual([keysIn(name), keysIn(timers, delayed?.partition)], [['__jobless'], ['__jobless', '__job.delay.ms']])
})

test("a backup's cut that leaves out new topics does not leave out a new timer topic", async () => {
  const { admin, run, create, delay } = await start()
  await create()
  const topics = [{ name, topicId: (await run(describeTopic(admin, name))).id, partitionCount: 1 }]
  const isVoid = async () =>
    'retryReason' in (await run(takeCutWithoutNewTopics(admin, topics, () => true, { unreadable: [], deleted: null })))
  await run(createTopic(admin, { name: 'other.timers' }))
  assert.equal(await isVoid(), false)
  await delay()
  assert.equal(await isVoid(), true)
})

async function mirrored(excludedTopics: string[] = []) {
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  await east.run(createQueue(east.admin(), { name, partitions: 1 }))
  await produceRaw(east, 1, { topic: name, partition: 0 }, batchOf('job'))
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: [name], excludedTopics }))
  await west.clock.advance(syncMs)
  return { east, west }
}

test('only the active site creates the timer topic, and a failback copies it', async () => {
  const { east, west } = await mirrored()
  assert.equal(await lookUp(west), 0)
  await west.run(promote(west.admin(), 'east'))
  assert.deepEqual([await lookUp(east), await lookUp(west)], [0, 26])
  await east.run(failback(east.admin(), await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))))
  await east.clock.advance(syncMs)
  assert.deepEqual((await east.run(promote(east.admin(), 'west'))).topics.toSorted(), ['dlq.jobs', name, timers])
})

for (const isWholeLink of [true, false])
  test(`the promotion of a ${isWholeLink ? 'link' : 'queue'} does not leave behind a timer topic that appears just before its fence`, async () => {
    const { east, west } = await mirrored()
    const begin = () => promote(west.admin(), 'east', isWholeLink ? {} : { topics: [name] })
    const promotion = begin()
    await west.until(() => mirrorOf(west.image(), name)?.state === 'promoting', syncMs)
    assert.equal(await lookUp(east), 26)
    assert.equal((await produceRaw(east, 1, { topic: timers, partition: 9 }, movedJob())).errorCode, ErrorCode.NONE)
    if (!isWholeLink) await assert.rejects(west.run(promotion), /cancelled.*would be on different sites/)
    await west.run(isWholeLink ? promotion : begin())
    assert.deepEqual(
      [east, west].map((it) => mirrorOf(it.image(), timers)?.state),
      ['fenced', 'stopped'],
    )
    assert.ok(west.recordsOf(1, timers, 9).length > 0)
  })

test('a redirect waits for a timer topic that the link has yet to mirror', async () => {
  const { east, west } = await mirrored()
  // The arrival of a setting marks a round of the link, so the check of the redirect precedes the next round.
  const setting = { name: 'segment.ms', operation: 'set', value: '7200000' } as const
  await east.run(changeConfigs(east.admin(), { type: 'topic', name, changes: [setting] }))
  await west.until(() => west.image().configs.ofTopic(name).get(setting.name) === setting.value, syncMs)
  assert.deepEqual([await lookUp(east), partitionCount(west)], [26, 0])
  const progress: string[] = []
  const { topics } = await west.run(promote(west.admin(), 'east', { redirects: true, onProgress: (it) => void progress.push(it) }))
  assert.match(progress[0] ?? '', /^Waiting to start: jobs\.timers.*yet to create the mirror topic/)
  assert.deepEqual(topics.toSorted(), ['dlq.jobs', name, timers])
})

test("a mirror deletes no job before it has the source's new timer topic", async () => {
  const { east, west } = await mirrored()
  const first = { topic: name, partition: 0 }
  const logStartLater = async () => {
    await west.clock.advance(syncMs)
    return (await west.run(listOffsets(west.admin(), [first], earliestTimestamp)))[0]?.offset
  }
  // This name collides with the timer topic's, so the link cannot create that.
  await west.run(createTopic(west.admin(), { name: 'jobs_timers' }))
  await lookUp(east)
  await east.run(deleteRecords(east.admin(), [{ ...first, offset: 1, logStartOffset: 0, endOffset: 1 }]))
  assert.equal(await logStartLater(), 0)
  await west.run(deleteTopic(west.admin(), await west.run(describeTopic(west.admin(), 'jobs_timers'))))
  assert.deepEqual([await logStartLater(), partitionCount(west)], [1, 26])
})

test("a mirror without the source's timer topic can still get its own", async () => {
  const { east, west } = await mirrored([timers])
  await lookUp(east)
  await west.clock.advance(2 * syncMs)
  assert.equal(hasPendingTimers(west.image(), name), true)
})
