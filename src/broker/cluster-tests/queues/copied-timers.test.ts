// @tier integration
// @needs only-cpu
// The delayed jobs of a queue go through mirrors and backups. The tests make the moves, so that they decide the order.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup } from '../../../admin/backup/create.ts'
import { Repository } from '../../../admin/backup/repository.ts'
import { planTimers } from '../../../admin/backup/restore-timers.ts'
import { alterShareOffsets } from '../../../admin/groups/share-offsets.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { createLink, type LinkChanges } from '../../../admin/mirrors/links.ts'
import { alterMirror } from '../../../admin/mirrors/requests.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import { changeConfigs } from '../../../admin/propagation.ts'
import { createQueue } from '../../../admin/queues/create-queue.ts'
import { deleteRecords } from '../../../admin/records/delete-records.ts'
import { createTopic } from '../../../admin/topic-changes.ts'
import { commitCopiedOffsets } from '../../../network/client/copied-offsets.ts'
import { fetchOffsets } from '../../../network/client/group-offsets.ts'
import { earliestTimestamp, listOffsets } from '../../../network/client/offsets.ts'
import { fetchShareProgress } from '../../../network/client/share-progress.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { batchOf, produceRaw } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'
import { timerTopicOfQueue } from '../../metadata/queues.ts'
import { start } from '../backups/backup-restore-fixture.test.ts'
import { openClient } from '../../../client/client.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { movedJob, withoutMovers } from './moved-job-fixture.test.ts'

const syncMs = 5_000
const timers = { topic: 'jobs.timers', partition: 0 }
const properties = Object.fromEntries(
  ['transaction.state.log', 'share.coordinator.state.topic'].flatMap((topic) =>
    ['num.partitions', 'replication.factor', 'min.isr'].map((key) => [`${topic}.${key}`, '1'] as const),
  ),
)

async function append(world: ClusterWorld, topic: string, partition = 0, batch = batchOf('job')): Promise<void> {
  assert.equal((await produceRaw(world, 1, { topic, partition }, batch)).errorCode, ErrorCode.NONE)
}

/** Creates the queue with one job in each of its two topics. */
async function addQueue(world: ClusterWorld): Promise<void> {
  await world.run(createQueue(world.admin(), { name: 'jobs', partitions: 1, jobDelays: true }))
  for (const topic of ['jobs', timers.topic]) await append(world, topic)
}

/** Writes a successor, and moves both groups past their first jobs. */
async function moveTo(world: ClusterWorld, topic: string, partition = 0): Promise<void> {
  await append(world, topic, partition, movedJob())
  await world.run(alterShareOffsets(world.admin(), 'jobs', [{ topic: 'jobs', partition: 0, newOffset: 1 }]))
  await world.run(commitCopiedOffsets(world.admin(), null, [{ ...timers, group: 'jobs:timers', offset: 1, metadata: '' }], {}))
  await world.clock.advance(syncMs)
}

async function positions(world: ClusterWorld, queue = 'jobs') {
  const [moved] = await world.run(fetchOffsets(world.admin(), `${queue}:timers`))
  const [group] = await world.run(fetchShareProgress(world.admin(), 1, [queue], null))
  return { movers: moved?.offset, workers: group?.topics[0]?.partitions[0]?.committedOffset }
}

async function mirrored(changes: LinkChanges = {}, prepare?: (west: ClusterWorld) => Promise<unknown>) {
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  await addQueue(east)
  await prepare?.(west)
  const link = { bootstrapServers: bootstrapServersOf(east), topics: ['jobs'], groups: ['jobs'], ...changes }
  await west.run(createLink(west.admin(), 'east', link))
  await west.clock.advance(syncMs)
  const alter = async (operation: 'pause' | 'resume', name: string): Promise<void> => {
    await west.run(alterMirror(west.admin(), { operation, link: 'east', topics: [{ name }] }))
    await west.clock.advance(syncMs)
  }
  return { east, west, alter }
}

test("a mirror keeps a delayed job and the movers' position until the moved job has arrived", async (t) => {
  withoutMovers(t)
  const { east, west, alter } = await mirrored()
  const logStart = async () => (await west.run(listOffsets(west.admin(), [timers], earliestTimestamp)))[0]?.offset
  await alter('pause', 'jobs')
  await moveTo(east, 'jobs')
  await east.run(deleteRecords(east.admin(), [{ ...timers, offset: 1, logStartOffset: 0, endOffset: 1 }]))
  await west.clock.advance(syncMs)
  assert.deepEqual([(await positions(west)).movers, await logStart()], [0, 0])
  await alter('resume', 'jobs')
  assert.deepEqual([(await positions(west)).movers, await logStart()], [1, 1])
})

test('progress waits for every timer partition, and a promotion keeps the queue together', async (t) => {
  withoutMovers(t)
  const { east, west, alter } = await mirrored()
  await alter('pause', timers.topic)
  await moveTo(east, timers.topic, 25)
  const { movers = 0, workers } = await positions(west)
  assert.deepEqual([movers, workers], [0, 0])
  await alter('resume', timers.topic)
  await assert.rejects(west.run(promote(west.admin(), 'east', { topics: [timers.topic] })), /jobs \(queue-incomplete\)/)
  await west.run(promote(west.admin(), 'east', { topics: ['jobs'] }))
  assert.deepEqual(await positions(west), { movers: 1, workers: 1 })
  assert.equal(timerTopicOfQueue(west.image(), 'jobs'), timers.topic)
  await append(west, timers.topic)
})

test('a missing timer topic is reported, and holds the progress unless the link excludes it', async (t) => {
  withoutMovers(t)
  for (const isExcluded of [false, true]) {
    const { east, west } = await (isExcluded
      ? mirrored({ excludedTopics: [timers.topic] })
      : mirrored({}, (site) => site.run(createTopic(site.admin(), { name: timers.topic }))))
    await moveTo(east, timers.topic)
    assert.equal((await positions(west)).workers, isExcluded ? 1 : 0)
    await assert.rejects(west.run(promote(west.admin(), 'east')), /jobs \(queue-incomplete\)/)
  }
})

test('a restore renames the timer topic and its group with the queue, and repeats the moves to an incomplete topic', async (t) => {
  withoutMovers(t)
  const { world, store, restore } = await start(1, properties)
  await addQueue(world)
  await append(world, 'jobs')
  await moveTo(world, timers.topic)
  await world.run(createBackup(world.admin(), store, { topics: ['jobs'] }))
  const { plan, failed } = await restore({ topics: ['jobs'], renames: new Map([['jobs', 'old']]) })
  assert.deepEqual(failed, [])
  assert.equal(timerTopicOfQueue(world.image(), 'old'), 'old.timers')
  assert.deepEqual(await positions(world, 'old'), { movers: 1, workers: 1 })
  const original = world.wholeLog(1, timers.topic, 0)
  assert.deepEqual(world.wholeLog(1, 'old.timers', 0).subarray(0, original.length), original, 'the append times are kept')

  const partial = await restore({ topics: ['jobs'], exclude: [timers.topic], renames: new Map([['jobs', 'bare']]) })
  assert.match(partial.plan.warnings.join(), /Queue bare lacks the backup's delayed jobs/)

  const manifest = await world.run(new Repository(store, world.admin()).readManifest(plan.backupId))
  const offsetsWithout = (unreadable: string) => {
    const targets = manifest.topics.map(({ name, partitions, ...rest }) => ({
      name,
      source: { ...rest, name, partitions: partitions.map((it) => ({ ...it, isUnreadable: name === unreadable })) },
    }))
    const { offsets, warnings } = planTimers(manifest, targets)
    assert.match(warnings.join(), /several times/)
    return Object.fromEntries(offsets.map((it) => [it.group, it.offset]))
  }
  assert.deepEqual(offsetsWithout('jobs'), { jobs: 1, 'jobs:timers': 0 })
  assert.deepEqual(offsetsWithout(timers.topic), { jobs: 0, 'jobs:timers': 0 })
})

async function sendDelayed(world: ClusterWorld, value: string, delays: readonly number[]) {
  const client = await world.run(openClient(world.clientPorts(), { bootstrap: world.endpoints, reporter: { emit() {}, onError() {} } }))
  const jobs = delays.map((delay) => ({ value, delay }))
  await world.run(client.send('jobs', jobs))
  return client
}

/** Leaves one job moved, and one due in 13 s. */
async function addDelayedJobs(world: ClusterWorld): Promise<void> {
  await world.run(createQueue(world.admin(), { name: 'jobs', partitions: 1, jobDelays: true }))
  await sendDelayed(world, 'job', [1, 15_000])
  await world.clock.advance(2_000)
}

async function waitingAndDelayed(world: ClusterWorld, queue = 'jobs') {
  const { waiting, delayed } = await world.run(describeQueue(world.admin(), queue))
  return [waiting, delayed]
}

test('brokers move jobs only on the writable site, and a promotion repeats no move', async () => {
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  await addDelayedJobs(east)
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['jobs'], groups: ['jobs'] }))
  await west.clock.advance(syncMs)
  await west.run(promote(west.admin(), 'east'))
  await west.clock.advance(10_000)
  assert.deepEqual(await waitingAndDelayed(west), [2, 0])
  assert.match(east.lines.findLast((it) => it.includes('queue-mover')) ?? '', /queue-mover-stopped/)
})

test('a broker continues the moves of a restored queue at the restored position', async () => {
  const { world, store, restore } = await start(1, properties)
  await addDelayedJobs(world)
  await world.run(createBackup(world.admin(), store, { topics: ['jobs'] }))
  assert.deepEqual((await restore({ topics: ['jobs'], renames: new Map([['jobs', 'old']]) })).failed, [])
  await world.clock.advance(14_000)
  assert.deepEqual(await waitingAndDelayed(world, 'old'), [2, 0])
})

for (const isShared of [true, false])
  test(`a failback saves only the lost jobs, once each, from ${isShared ? 'a mirrored' : "the site's own"} timer topic`, async () => {
    const { east, west } = await startSites({ east: { properties }, west: { properties } })
    await east.run(createQueue(east.admin(), { name: 'jobs', partitions: 1 }))
    if (isShared) await sendDelayed(east, 'kept', [11_000, 3_600_000])
    await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['jobs'] }))
    await west.clock.advance(syncMs)
    await west.run(failover(west.admin(), 'east', { fencesSource: false }))
    if (!isShared) await sendDelayed(west, 'kept', [3_000, 3_600_000])
    const client = await sendDelayed(east, 'lost', [3_000, 3_000, 3_600_000])
    const forwarded = { value: 'twin', partition: 0, headers: { '__job.origin': '0-0-1', '__job.delay.ms': '3600000' } }
    await east.run(client.send(timers.topic, [forwarded, forwarded]))
    await east.clock.advance(8_000)

    const plan = await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))
    const saved = await east.run(failback(east.admin(), plan))
    assert.deepEqual(Object.fromEntries(saved.map((it) => [it.name, it.records])), { 'dlq.jobs': 0, jobs: 2, 'jobs.timers': 3 })
    const values = east.recordsOf(1, saved[1]?.savedTo ?? '', 0).map((it) => String(it.value))
    assert.deepEqual(values, ['lost', 'lost'])
    await sendDelayed(west, 'later', [7_000])
    await east.clock.advance(syncMs)
    await east.run(promote(east.admin(), 'west'))
    await east.clock.advance(syncMs)
    assert.deepEqual(await waitingAndDelayed(east), [2, 1])
  })

test('a failback does not leave out a timer topic that only the returning site has', async () => {
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  await east.run(createQueue(east.admin(), { name: 'jobs', partitions: 1 }))
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['jobs'] }))
  await west.clock.advance(syncMs)
  await west.run(failover(west.admin(), 'east', { fencesSource: false }))
  await sendDelayed(east, 'lost', [3_600_000])
  const plan = () => east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))
  await assert.rejects(plan(), /queue create jobs --job-delays/)

  await west.run(createQueue(west.admin(), { name: 'jobs', jobDelays: true }))
  const saved = await east.run(failback(east.admin(), await plan()))
  assert.equal(saved.find((it) => it.name === timers.topic)?.records, 1)
  await sendDelayed(west, 'later', [3_600_000, 3_600_000])
  await east.clock.advance(syncMs)
  await east.run(failover(east.admin(), 'west'))
  assert.deepEqual(await waitingAndDelayed(east), [0, 2])
})

test('a mirror and a restore take a moved job that exceeds max.message.bytes', async () => {
  const moveLargeJob = async (world: ClusterWorld): Promise<void> => {
    await world.run(createQueue(world.admin(), { name: 'jobs', partitions: 1 }))
    await sendDelayed(world, 'job', [1_500])
    const changes = [{ name: 'max.message.bytes', value: '80', operation: 'set' }] as const
    await world.run(changeConfigs(world.admin(), { type: 'topic', name: 'jobs', changes }))
    await world.clock.advance(3_000)
  }
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  await moveLargeJob(east)
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['jobs'] }))
  await west.clock.advance(syncMs)
  await west.run(promote(west.admin(), 'east'))
  assert.deepEqual(await waitingAndDelayed(west), [1, 0])

  const { world, store, restore } = await start(1, properties)
  await moveLargeJob(world)
  await world.run(createBackup(world.admin(), store, { topics: ['jobs'] }))
  assert.deepEqual((await restore({ topics: ['jobs'], renames: new Map([['jobs', 'old']]) })).failed, [])
  assert.deepEqual(await waitingAndDelayed(world, 'old'), [1, 0])
})
