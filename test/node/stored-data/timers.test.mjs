// @tier integration
// @needs only-cpu
// @seconds 30
// This build starts on the disks and znodes of format versions 6 to 8, in the simulated cluster, and restores their backups. Its brokers
// move the delayed jobs that the workers of 0.6.0 and the brokers of later releases have left.
import assert from 'node:assert/strict'
import { before, describe, test } from 'node:test'
import { load } from '../../rig/build.mjs'
import { readArchive } from './archive.mjs'
import { connect } from './queues.mjs'
import { resourceSettings } from './resources.mjs'
import { startFromBackup, startOnDisks } from './stored-cluster.mjs'
import { activeQueue, backupLocation, jobPartition, pausedQueue, removedBroker, timerSettings } from './timers.mjs'

const { lastBackupAt } = await load('admin/backup/last-backup.js')
const { describeQueue } = await load('admin/queues/describe-queue.js')
const { listDeadJobs } = await load('admin/queues/list-dead-jobs.js')
const { setQueuePaused } = await load('admin/queues/pause-queue.js')
const { retryQueue } = await load('admin/queues/retry-queue.js')
const { readRemovedBrokers } = await load('admin/removed-brokers.js')

/** The time that a due job may take to start. */
const lateMsMax = 3_000

for (const [format, quorum, source] of [
  [6, 'kraft', 'disks'],
  [6, 'zookeeper', 'disks'],
  [6, 'kraft', 'backup'],
  [7, 'kraft', 'disks'],
  [7, 'zookeeper', 'disks'],
  [7, 'kraft', 'backup'],
  [8, 'kraft', 'disks'],
  [8, 'zookeeper', 'disks'],
  [8, 'kraft', 'backup'],
]) {
  describe(`the ${source} of a ${quorum} cluster of format version ${format}`, () => {
    const stored = readArchive(format, quorum)
    const errors = []
    const calls = []
    let world
    const brokerTime = () => world.node(1).clock.wall()

    async function stateOf(queue) {
      const { paused, waiting, delayed, running, dead, lost } = await world.run(describeQueue(world.admin(), queue.name))
      return { paused, unfinished: waiting + delayed + running, dead, lost }
    }

    /** Resolves with the jobs that have started since the last call. */
    async function jobsUntil(time) {
      await world.clock.advance(time - brokerTime())
      const started = calls.splice(0)
      for (const { job, at, partition } of started) {
        assert.ok(at >= stored.jobs[job].dueAt, `"${job}" started ${stored.jobs[job].dueAt - at} ms early`)
        assert.equal(partition, jobPartition, job)
      }
      return started
    }

    /** Sets the brokers' clocks to a moment before `time`, which costs less than simulating the wait. */
    function skipToJustBefore(time) {
      for (const { clock } of world.nodes.values()) clock.wallShiftMs = time - lateMsMax - world.clock.wall()
    }

    const labelsOf = (started) => started.map((it) => `${it.job}, attempt ${it.attempt}`).sort()

    before(async () => {
      const start = source === 'disks' ? startOnDisks : startFromBackup
      const settings = format === 6 ? timerSettings : resourceSettings
      world = await start(stored, settings, { quorum, onLine: (line) => line.level === 'error' && errors.push(line) })
    })

    if (source === 'disks')
      test('have the last backup and the removed broker', async () => {
        assert.equal((await world.run(lastBackupAt(world.admin(), backupLocation))).id, stored.backupId)
        assert.deepEqual(await world.run(readRemovedBrokers(world.admin())), [`${removedBroker.id}:${removedBroker.directoryId}`])
      })

    test('the queues have their counts and their pause', async () => {
      assert.deepEqual(await stateOf(activeQueue), { paused: false, unfinished: 5, dead: 2, lost: 0 })
      assert.deepEqual(await stateOf(pausedQueue), { paused: true, unfinished: 2, dead: 0, lost: 0 })
    })

    test('each delayed job runs when it is due, with its attempts and its idempotency key', async () => {
      const client = await connect(load, world)
      const handle = ({ value, attempt, partition, idempotencyKey }) =>
        void calls.push({ job: String(value), attempt, partition, idempotencyKey, at: brokerTime() })
      for (const { name } of [activeQueue, pausedQueue]) client.work(name, handle)
      const dueTimes = ['backed off', 'moved once', 'postponed'].map((it) => stored.jobs[it].dueAt)
      assert.deepEqual(labelsOf(await jobsUntil(brokerTime() + lateMsMax)), ['overdue, attempt 1'])
      skipToJustBefore(Math.min(...dueTimes))
      const started = await jobsUntil(Math.max(...dueTimes) + lateMsMax)
      assert.deepEqual(labelsOf(started), ['backed off, attempt 2', 'moved once, attempt 1', 'postponed, attempt 1'])
      for (const job of ['backed off', 'postponed'])
        assert.equal(started.find((it) => it.job === job).idempotencyKey, stored.jobs[job].idempotencyKey, job)
    })

    test('the resumed queue runs neither its finished job nor its purged one', async () => {
      await world.run(setQueuePaused(world.admin(), pausedQueue.name, false))
      assert.deepEqual(labelsOf(await jobsUntil(brokerTime() + pausedQueue.backoffMs + lateMsMax)), [
        // A backup does not hold the attempts of a job that waits in the queue.
        `failed before the pause, attempt ${source === 'disks' ? 2 : 1}`,
        'moved during the pause, attempt 1',
      ])
    })

    test('the dead jobs have their errors, and a retry omits the discarded one', async () => {
      const { jobs } = await world.run(listDeadJobs(world.admin(), activeQueue.name))
      assert.deepEqual(jobs.map((it) => it.error).sort(), ['dead is invalid', 'dead later is invalid'])
      await world.run(retryQueue(world.admin(), activeQueue.name))
      assert.deepEqual(labelsOf(await jobsUntil(brokerTime() + lateMsMax)), ['dead later, attempt 1', 'dead, attempt 1'])
    })

    test('a month later, the last job runs, and no other job repeats', async () => {
      const { dueAt } = stored.jobs['next month']
      skipToJustBefore(dueAt)
      assert.deepEqual(labelsOf(await jobsUntil(dueAt + lateMsMax)), ['next month, attempt 1'])
      for (const queue of [activeQueue, pausedQueue])
        assert.deepEqual(await stateOf(queue), { paused: false, unfinished: 0, dead: 0, lost: 0 })
    })

    test('no node has logged an error', () => assert.deepEqual(errors, []))
  })
}
