// @tier integration
// @needs only-cpu
// Finished jobs stay finished through mirrors and backups, and no other job counts as finished.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createBackup } from '../../../admin/backup/create.ts'
import { alterShareOffsets } from '../../../admin/groups/share-offsets.ts'
import { failback, planFailback } from '../../../admin/mirrors/failback.ts'
import { createLink } from '../../../admin/mirrors/links.ts'
import { alterMirror } from '../../../admin/mirrors/requests.ts'
import { failover, promote } from '../../../admin/mirrors/switch-over.ts'
import { countDeadJobs } from '../../../admin/queues/dead-jobs.ts'
import { describeQueue } from '../../../admin/queues/describe-queue.ts'
import { countSelectedJobs } from '../../../admin/queues/list-dead-jobs.ts'
import { discardDeadJobs, retryQueue } from '../../../admin/queues/retry-queue.ts'
import { deleteRecords } from '../../../admin/records/delete-records.ts'
import { AcknowledgeType } from '../../../coordinators/share/partition/types.ts'
import { fetchOffsets } from '../../../network/client/group-offsets.ts'
import { earliestTimestamp, listOffsets } from '../../../network/client/offsets.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { buildBatch } from '../../../protocol/records/batch-builder.ts'
import { ask, createTopic, produceRaw, recordsIn } from '../../../sim/cluster-requests.ts'
import type { ClusterWorld } from '../../../sim/cluster-world.ts'
import { bootstrapServersOf, startSites } from '../../../sim/scenario/sites.ts'
import { OffsetSync } from '../../mirroring/sync/offset-sync.ts'
import { start } from '../backups/backup-restore-fixture.test.ts'
import { createQueueWithoutTimers } from '../../../client/fixture.test.ts'

const { ACCEPT, RELEASE, REJECT } = AcknowledgeType
const syncMs = 5_000
const properties = {
  'transaction.state.log.num.partitions': '1',
  'transaction.state.log.replication.factor': '1',
  'transaction.state.log.min.isr': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
}

async function send(world: ClusterWorld, ...jobs: string[]): Promise<void> {
  const records = jobs.map((it) => ({ value: Buffer.from(it) }))
  const batch = buildBatch({ timestamp: Math.floor(world.clock.wall()) }, records)
  assert.equal((await produceRaw(world, world.leaderOf('jobs', 0), { topic: 'jobs', partition: 0 }, batch)).errorCode, ErrorCode.NONE)
}

/** Runs the available jobs, and returns them. The job `fails` waits for a retry, and `dies` becomes a dead letter. */
async function work(world: ClusterWorld, queue = 'jobs', groupId = queue): Promise<string[]> {
  const peer = world.peer(world.leaderOf(queue, 0))
  const topicId = world.image().topics.byName(queue)?.id ?? assert.fail('no topic')
  const bounds = { maxWaitMs: 500, minBytes: 1, maxRecords: 500, batchSize: 500, forgottenTopicsData: [] }
  const ran: string[] = []
  let acknowledgementBatches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[] = []
  for (let shareSessionEpoch = 0; shareSessionEpoch === 0 || acknowledgementBatches.length > 0; shareSessionEpoch += 1) {
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    const request = { groupId, memberId: 'member', shareSessionEpoch, topics, ...bounds }
    const { responses } = await world.run(peer.request(apis.shareFetch, 2, request, { timeoutMs: 30_000 }))
    acknowledgementBatches = []
    for (const { errorCode, records, acquiredRecords } of responses.flatMap((it) => it.partitions)) {
      assert.equal(errorCode, ErrorCode.NONE)
      const values = new Map(recordsIn(records).map((it) => [it.offset, String(it.value)]))
      for (const { firstOffset, lastOffset } of acquiredRecords) {
        const jobs = Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => values.get(firstOffset + at) ?? '')
        // A marker has no text.
        ran.push(...jobs.filter((it) => /^\w+$/.test(it)))
        const acknowledgeTypes = jobs.map((it) => (it === 'fails' ? RELEASE : it.startsWith('dies') ? REJECT : ACCEPT))
        acknowledgementBatches.push({ firstOffset, lastOffset, acknowledgeTypes })
      }
    }
  }
  peer.close()
  return ran
}

async function run(world: ClusterWorld, ...jobs: string[]): Promise<void> {
  await send(world, ...jobs)
  assert.deepEqual(await work(world), jobs)
  await world.clock.advance(syncMs)
}

async function startGroup(world: ClusterWorld): Promise<void> {
  await world.run(alterShareOffsets(world.admin(), 'jobs', [{ topic: 'jobs', partition: 0, newOffset: 0 }]))
}

async function addQueue(world: ClusterWorld): Promise<void> {
  await world.run(createQueueWithoutTimers(world.admin(), { name: 'jobs', partitions: 1, backoffMs: 300_000 }))
  await startGroup(world)
}

async function mirrored(settings: { keepsDeletedRecords?: boolean; bytesPerSecond?: number } = {}) {
  const { east, west } = await startSites({ east: { properties }, west: { properties } })
  await addQueue(east)
  await west.run(createLink(west.admin(), 'east', { bootstrapServers: bootstrapServersOf(east), topics: ['.*'], ...settings }))
  await west.clock.advance(syncMs)
  const alter =
    (operation: 'pause' | 'resume') =>
    async (name: string): Promise<void> => {
      await west.run(alterMirror(west.admin(), { operation, link: 'east', topics: [{ name }] }))
      await west.clock.advance(1_000)
    }
  return { east, west, pause: alter('pause'), resume: alter('resume') }
}

async function logStart(world: ClusterWorld, topic: string) {
  return (await world.run(listOffsets(world.admin(), [{ topic, partition: 0 }], earliestTimestamp)))[0]?.offset
}

function deadJobs(world: ClusterWorld): Promise<number> {
  return world.run(countDeadJobs(world.admin(), { name: 'jobs', deadLetterTopic: 'dlq.jobs' }))
}

test('finished jobs stay finished through a promotion and a failback', async () => {
  const { east, west } = await mirrored()
  await run(east, 'fails', 'a', 'dies', 'b')
  await send(east, 'waits')
  await west.run(promote(west.admin(), 'east'))
  assert.deepEqual(await work(west), ['fails', 'waits'])
  await run(west, 'c')
  const plan = await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))
  await east.run(failback(east.admin(), plan))
  await east.clock.advance(syncMs)
  await east.run(promote(east.admin(), 'west'))
  await send(east, 'new')
  assert.deepEqual(await work(east), ['fails', 'new'])
})

test('a job runs again after a failover if its dead letter has not arrived, and the link reports the wait', async () => {
  const { east, west, pause } = await mirrored()
  await run(east, 'a')
  await pause('dlq.jobs')
  await run(east, 'dies')
  await west.clock.advance(35_000)
  const { links } = await ask(west, 1, apis.describeMirrors, { topics: null })
  assert.match(JSON.stringify(links[0]?.coordinator?.problems), /wait for the mirror of its dead-letter topic dlq\.jobs/)
  await west.run(failover(west.admin(), 'east'))
  assert.deepEqual(await work(west), ['dies'])
})

test('a retried job stays dead in a mirror until the resent job has arrived', async () => {
  const { east, west, pause, resume } = await mirrored()
  await run(east, 'dies')
  await pause('jobs')
  await east.run(retryQueue(east.admin(), 'jobs'))
  await west.clock.advance(syncMs)
  assert.equal(await deadJobs(west), 1)
  await resume('jobs')
  await west.clock.advance(syncMs)
  assert.equal(await logStart(west, 'dlq.jobs'), 1)
  await west.run(promote(west.admin(), 'east'))
  assert.deepEqual(await work(west), ['dies'])
})

test('a mirror keeps a deleted job while its dead letter is missing', async () => {
  const { east, west, pause } = await mirrored()
  await pause('dlq.jobs')
  await run(east, 'dies')
  await east.run(deleteRecords(east.admin(), [{ topic: 'jobs', partition: 0, offset: 1, logStartOffset: 0, endOffset: 1 }]))
  assert.equal(await logStart(east, 'jobs'), 1)
  await west.clock.advance(syncMs)
  await west.run(failover(west.admin(), 'east'))
  assert.deepEqual(await work(west), ['dies'])
})

test('the finished jobs that a mirror has deleted before the copy of their progress do not count as lost after a failover', async (t) => {
  const { east, west } = await mirrored()
  await run(east, 'a')
  t.mock.method(OffsetSync.prototype, 'copy', () => Promise.resolve([]))
  await run(east, 'b', 'c')
  await east.run(deleteRecords(east.admin(), [{ topic: 'jobs', partition: 0, offset: 3, logStartOffset: 0, endOffset: 3 }]))
  await west.clock.advance(syncMs)
  assert.equal(await logStart(west, 'jobs'), 3)
  await west.run(failover(west.admin(), 'east'))
  await run(west, 'd')
  assert.equal((await west.run(describeQueue(west.admin(), 'jobs'))).lost, 0)
})

test('a promotion does not wait for dead letters that a retry deleted before their copy', async () => {
  const { east, west, pause, resume } = await mirrored({ keepsDeletedRecords: true })
  await run(east, 'dies')
  await pause('dlq.jobs')
  await run(east, 'dies')
  await east.run(retryQueue(east.admin(), 'jobs'))
  await resume('dlq.jobs')
  await west.clock.advance(syncMs)
  await west.run(promote(west.admin(), 'east', { allowLoss: true }))
  assert.deepEqual(await work(west), ['dies', 'dies'])
})

const selection = { match: 'selected' }
const selectiveActions = {
  retry: (world: ClusterWorld, compact: boolean): Promise<unknown> => retryQueue(world.admin(), 'jobs', { selection, compact }),
  discard: (world: ClusterWorld, compact: boolean): Promise<unknown> => discardDeadJobs(world.admin(), 'jobs', selection, { compact }),
}

function keptJobs(world: ClusterWorld, deadLetterTopic = 'dlq.jobs'): Promise<number> {
  return world.run(countSelectedJobs(world.admin(), { name: 'jobs', deadLetterTopic }, { match: 'dies_kept' }))
}

for (const [action, act] of Object.entries(selectiveActions)) {
  for (const hasOldLetters of [true, false]) {
    test(`a failover loses no job outside a compacting ${action}, ${hasOldLetters ? 'with' : 'without'} the old letters in the mirror`, async () => {
      const { east, west, pause, resume } = await mirrored({ bytesPerSecond: 20 })
      if (!hasOldLetters) await pause('dlq.jobs')
      await run(east, 'dies_kept1', 'dies_selected', 'dies_kept2')
      await west.clock.advance(hasOldLetters ? 60_000 : syncMs)
      if (hasOldLetters) await pause('dlq.jobs')
      await east.run(act(east, true))
      assert.equal(await logStart(east, 'dlq.jobs'), 3)
      // The throttle admits the moved letters, but not their commit marker.
      await resume('dlq.jobs')
      await west.clock.advance(3 * syncMs)
      await west.run(failover(west.admin(), 'east'))
      const dead = await keptJobs(west)
      const repeated = (await work(west)).filter((it) => it.startsWith('dies_kept')).length
      assert.deepEqual([dead, repeated], hasOldLetters ? [2, 0] : [0, 2])
    })
  }

  test(`a backup during a compacting ${action} has the other dead jobs`, async () => {
    const { world, store, restore } = await start(1, properties)
    await addQueue(world)
    await run(world, 'dies_kept1', 'dies_kept2')
    const after = (ms: number) => world.admin().sleep(Math.max(0, ms))
    for (let leadMs = 0; leadMs <= 80; leadMs += 16) {
      await run(world, 'dies_selected')
      const backup = after(leadMs).then(() => createBackup(world.admin(), store))
      await world.run(Promise.all([backup, after(-leadMs).then(() => act(world, true))]))
      const copy = `dlq.copy${leadMs}`
      assert.deepEqual((await restore({ topics: ['dlq.jobs'], renames: new Map([['dlq.jobs', copy]]) })).failed, [])
      assert.equal(await keptJobs(world, copy), 2, copy)
      await work(world)
    }
  })
}

test('a mirror counts a job behind a dead one as retried only when the resent job has arrived', async () => {
  const { east, west, pause, resume } = await mirrored()
  await run(east, 'dies_kept')
  // The first round has no stored offset, and the second changes only the metadata.
  for (let round = 0; round < 2; round += 1) {
    await run(east, `dies_${round}`)
    await pause('jobs')
    const before = await deadJobs(west)
    await east.run(retryQueue(east.admin(), 'jobs', { selection: { match: `dies_${round}` } }))
    await west.clock.advance(syncMs)
    assert.equal(await deadJobs(west), before)
    await resume('jobs')
    await west.clock.advance(syncMs)
    assert.equal(await deadJobs(west), before - 1)
    await work(east)
  }
})

test('a failback drops the handled ranges of the truncated dead letters', async () => {
  const { east, west } = await mirrored()
  await run(east, 'dies_kept')
  await west.run(failover(west.admin(), 'east', { fencesSource: false }))
  await run(east, 'dies_selected')
  await east.run(selectiveActions.discard(east, false))
  await run(west, 'dies_kept')
  const plan = await east.run(planFailback(east.admin(), 'west', { bootstrapServers: bootstrapServersOf(west) }))
  await east.run(failback(east.admin(), plan))
  await east.clock.advance(syncMs)
  await east.run(promote(east.admin(), 'west'))
  assert.match((await east.run(fetchOffsets(east.admin(), 'jobs:retry')))[0]?.metadata ?? '', /handled none$/)
  assert.equal(await keptJobs(east), 2)
})

test('a restore keeps the handled ranges within its log, and no others', async () => {
  const { world, backUp, restore, data } = await start()
  const at = { topic: 'dlq.jobs', partition: 0 }
  // Without epochs, only the restore can limit the ranges.
  const metadata = '; handled 1,1+5'
  const topic = { name: at.topic, logs: [{ batches: [data(0, ['dead', 'discarded', 'dead'])] }] }
  await backUp([topic], [{ ...at, group: 'jobs:retry', offset: 0, metadata, isShare: false }])
  await restore()
  assert.equal(await deadJobs(world), 2)
  await produceRaw(world, 1, at, buildBatch({ timestamp: Math.floor(world.clock.wall()) }, [{ value: Buffer.from('dead') }]))
  assert.equal(await deadJobs(world), 3)
})

test('a restore keeps thousands of finished jobs behind one back-off', async () => {
  const { world, store, restore } = await start()
  await addQueue(world)
  await run(world, 'fails', 'dies')
  for (let count = 0; count < 2; count += 1) await run(world, ...Array<string>(1_500).fill('done'))
  await send(world, 'waits')
  await world.run(createBackup(world.admin(), store))
  const renames = new Map(Object.entries({ jobs: 'copy', 'dlq.jobs': 'dlq.copy' }))
  assert.deepEqual((await restore({ renames })).failed, [])
  assert.deepEqual(await work(world, 'copy'), ['fails', 'waits'])
})

test('a restore ignores finished ranges past the log, and dead jobs without their dead-letter topic', async () => {
  const { world, backUp, restore, data } = await start(3, { 'offsets.topic.num.partitions': '3' })
  // Each group has another coordinator, so two of them send their ranges to a remote share coordinator.
  const groups = ['a', 'b', 'c']
  const finished = [
    { firstOffset: 1, lastOffset: 1, isAccepted: false },
    { firstOffset: 2, lastOffset: 4, isAccepted: true },
  ]
  const progress = { offset: 0, finished, deadLetterTopic: { name: 'dlq.jobs', partitionCount: 1 } }
  const topic = { name: 'jobs', logs: [{ batches: [data(0, ['waits', 'dead', 'done'])] }] }
  await backUp(
    [topic],
    groups.map((group) => ({ group, topic: 'jobs', partition: 0, metadata: '', isShare: true, ...progress })),
  )
  await restore()
  await send(world, 'new')
  for (const group of groups) assert.deepEqual(await work(world, 'jobs', group), ['waits', 'dead', 'new'])
})

test('a backup does not count jobs as finished whose offsets an unclean election has reused', async () => {
  const { world, store, restore } = await start(3)
  await createTopic(world, 'jobs', 2, { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' })
  await startGroup(world)
  await run(world, 'a')
  const partition = () => world.partition('jobs', 0) ?? assert.fail('no partition')
  const { leader, replicas } = partition()
  const follower = replicas.find((it) => it !== leader) ?? assert.fail('no follower')
  await world.stop(follower)
  await world.until(() => partition().isr.length === 1, 60_000)
  await run(world, 'b', 'c')
  world.start(follower)
  world.kill(leader)
  await world.until(() => partition().leader === follower, 60_000)
  world.start(leader)
  await world.untilAllServe(30_000)
  await send(world, 'x', 'y', 'z')
  await world.run(createBackup(world.admin(), store))
  const { plan } = await restore({ renames: new Map([['jobs', 'copy']]) })
  assert.equal(plan.topics[0]?.groupOffsets[0]?.offset, 1)
})

for (const variant of ['its letter is mirrored', 'an empty mirror skips its letter', 'its letter is in a gap', 'its record is deleted too'])
  test(`a retried job survives a failover behind a backlog if ${variant}`, async () => {
    const hasLetter = variant === 'its letter is mirrored'
    const { east, west, pause, resume } = await mirrored({ bytesPerSecond: 200 })
    if (variant === 'its letter is in a gap') await run(east, 'dies')
    if (!hasLetter) await pause('dlq.jobs')
    await run(east, 'dies_kept')
    await pause('jobs')
    await send(east, 'x'.repeat(50_000))
    await east.run(retryQueue(east.admin(), 'jobs'))
    if (variant === 'its record is deleted too')
      await east.run(deleteRecords(east.admin(), [{ topic: 'jobs', partition: 0, offset: 1, logStartOffset: 0, endOffset: 4 }]))
    if (!hasLetter) await resume('dlq.jobs')
    await west.clock.advance(2_000)
    await resume('jobs')
    await west.clock.advance(syncMs)
    await west.run(failover(west.admin(), 'east'))
    const dead = await keptJobs(west)
    const ran = (await work(west)).filter((it) => it === 'dies_kept').length
    assert.deepEqual([dead, ran], hasLetter ? [1, 0] : [0, 1])
  })
